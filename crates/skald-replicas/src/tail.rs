//! Following streams on every ingester, while these come and go.

use crate::Inner;
use crate::members::Contact;
use futures::future::{BoxFuture, FutureExt, ready};
use futures::stream::{BoxStream, SelectAll, StreamExt, TryStreamExt, iter, once, unfold};
use skald_model::{DiskId, StreamChunks, StreamRows, TenantId, TimeRange};
use skald_ring::{Member, MemberState, View};
use skald_rpc::{Missed, Replies, SelectError, SelectRequest, SelectedRows, TailBatch, TailError, TailRequest, TailStream};
use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tracing::warn;

/// Time between attempts to follow an ingester again whose stream ended.
const RETRY_EVERY: Duration = Duration::from_secs(5);
/// The same for one that joins: soon it takes pushes.
const JOINS_SOON: Duration = Duration::from_millis(500);
/// Most bytes that an ingester which joined may hold by the time that it is followed.
const HELD_MAX: u64 = 64 << 20;

/// Follows a tenant's streams on all members, and on those that join later. Copies of an entry come as often as members send them.
///
/// A member whose stream ends is asked again every few seconds: the others have what it acknowledges meanwhile. When so many are missing that this no longer holds, the
/// stream ends with an error.
pub(crate) async fn follow(inner: Arc<Inner>, tenant: TenantId, request: TailRequest) -> Result<TailStream, TailError> {
    let wanted = Wanted { tenant, request };
    let call = |_: &Member, contact: Arc<Contact>| wanted.clone().open(contact);
    let mut asked = inner.ask_all(&call, None).await;
    if let Some(at) = asked.errors.iter().position(|error| matches!(error, TailError::Selector(_))) {
        return Err(asked.errors.swap_remove(at));
    }
    if let Some(missing) = asked.missing {
        return Err(asked.errors.pop().unwrap_or(TailError::Unavailable(missing)));
    }
    let known = asked.view.members.iter().map(|member| member.disk).collect();
    let mut following = Following { inner, wanted, view: asked.view.clone(), members: HashMap::new(), known, events: SelectAll::new() };
    for (disk, stream) in asked.answers {
        following.members.insert(disk, Source::Sends);
        following.add(disk, events(stream));
    }
    following.join(&asked.view);
    let batches = unfold(Some(following), |following| async move {
        let mut following = following?;
        match following.next().await {
            Ok(batch) => Some((Ok(batch), Some(following))),
            Err(error) => Some((Err(error), None)),
        }
    });
    Ok(batches.boxed())
}

#[derive(Clone)]
struct Wanted {
    tenant: TenantId,
    request: TailRequest,
}

/// How it is with a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    /// It is asked for the first time. What it acknowledges until then comes with the beginning of its stream.
    New,
    Sends,
    Silent,
}

impl Wanted {
    fn open(self, contact: Arc<Contact>) -> BoxFuture<'static, Result<TailStream, TailError>> {
        async move { contact.ingester.tail(&self.tenant, self.request).await }.boxed()
    }

    /// The same of an ingester that joined after the tail began: all that it has in memory comes first.
    async fn open_new(self, contact: Arc<Contact>) -> Result<TailStream, TailError> {
        let stream = self.clone().open(contact.clone()).await?;
        let request = SelectRequest {
            selectors: vec![self.request.selector],
            line_filters: String::new(),
            range: TimeRange::ALL,
            labels_only: false,
            with_objects: false,
            room: HELD_MAX,
            time_left: None,
            replies: Replies::default(),
        };
        let failed = |error: SelectError| TailError::Unavailable(error.to_string());
        let selected = contact.ingester.select(&self.tenant, request).await.map_err(failed)?;
        let parts: Vec<SelectedRows> = selected.rows.try_collect().await.map_err(failed)?;
        let of_stream =
            |stream: StreamChunks| stream.chunks.into_iter().map(move |rows| StreamRows { labels: stream.labels.clone(), rows });
        let rows: Vec<StreamRows> = parts.into_iter().flat_map(|part| part.streams).flat_map(of_stream).collect();
        let held = (!rows.is_empty()).then(|| Ok(TailBatch { rows, missed: Missed::default() }));
        Ok(iter(held).chain(stream).boxed())
    }
}

struct Following {
    inner: Arc<Inner>,
    wanted: Wanted,
    view: Arc<View>,
    members: HashMap<DiskId, Source>,
    /// Disks that were followed once, or were there when the tail began.
    known: HashSet<DiskId>,
    events: SelectAll<BoxStream<'static, (DiskId, Event)>>,
}

enum Event {
    Begun,
    Batch(TailBatch),
    Broken(TailError),
    /// The last.
    Ended,
}

fn events(stream: TailStream) -> BoxStream<'static, Event> {
    let event = |item| match item {
        Ok(batch) => Event::Batch(batch),
        Err(error) => Event::Broken(error),
    };
    stream.map(event).chain(once(ready(Event::Ended))).boxed()
}

impl Following {
    fn add(&mut self, disk: DiskId, events: BoxStream<'static, Event>) {
        self.events.push(events.map(move |event| (disk, event)).boxed());
    }

    /// Follows the members of `view` that are not followed yet.
    fn join(&mut self, view: &Arc<View>) {
        self.view = view.clone();
        let disks: BTreeSet<DiskId> = view.members.iter().filter(|member| !member.is_lost()).map(|member| member.disk).collect();
        self.members.retain(|disk, _| disks.contains(disk));
        for disk in disks {
            if let Entry::Vacant(place) = self.members.entry(disk) {
                place.insert(Source::New);
                self.open(disk, Duration::ZERO);
            }
        }
    }

    /// Asks a member after a pause.
    fn open(&mut self, disk: DiskId, pause: Duration) {
        let Some(member) = self.view.members.iter().find(|member| member.disk == disk && !member.is_lost()) else { return };
        let (inner, wanted, address) = (self.inner.clone(), self.wanted.clone(), member.address.clone());
        let is_known = self.known.contains(&disk);
        let open = async move {
            inner.clock.sleep(pause).await;
            let contact = inner.members.contact(&address).map_err(TailError::Unavailable)?;
            if is_known { wanted.open(contact).await } else { wanted.open_new(contact).await }
        };
        let events = once(open).flat_map(|opened: Result<TailStream, TailError>| match opened {
            Ok(stream) => once(ready(Event::Begun)).chain(events(stream)).boxed(),
            // It was said when it broke off that it is away.
            Err(_) => once(ready(Event::Ended)).boxed(),
        });
        self.add(disk, events.boxed());
    }

    /// The next batch of any member. Nothing is lost when this is given up.
    async fn next(&mut self) -> Result<TailBatch, TailError> {
        loop {
            // Who left is not missing, though its stream may end before that is heard.
            let newest = self.inner.views.view();
            if !Arc::ptr_eq(&newest, &self.view) {
                self.join(&newest);
            }
            let silent = self.view.members.iter().filter(|member| matches!(self.members.get(&member.disk), None | Some(Source::Silent)));
            let silent: Vec<&str> = silent.map(|member| member.id.as_str()).collect();
            if !self.view.is_complete(&silent) {
                return Err(TailError::Unavailable(format!("too few ingesters can be followed, no answer from {}", silent.join(", "))));
            }
            let inner = self.inner.clone();
            tokio::select! {
                biased;
                event = self.events.next() => match event {
                    Some((disk, Event::Begun)) => {
                        self.known.insert(disk);
                        self.members.insert(disk, Source::Sends);
                    }
                    Some((_, Event::Batch(batch))) => return Ok(batch),
                    Some((disk, Event::Broken(error))) => warn!(tenant = %self.wanted.tenant, %disk, %error, "the stream of an ingester broke off"),
                    Some((disk, Event::Ended)) => {
                        // Who joins has acknowledged nothing yet.
                        let joins = self.view.members.iter().any(|member| member.disk == disk && member.state == MemberState::Joining);
                        let (source, pause) = if joins { (Source::New, JOINS_SOON) } else { (Source::Silent, RETRY_EVERY) };
                        self.members.entry(disk).and_modify(|known| *known = source);
                        self.open(disk, pause);
                    }
                    None => return Err(TailError::Unavailable("no ingester can be followed".to_owned())),
                },
                view = inner.views.changed(&self.view) => self.join(&view),
            }
        }
    }
}

#[cfg(test)]
mod tests;
