//! Selects from all ingesters.

use crate::Inner;
use crate::members::Contact;
use futures::future::{BoxFuture, FutureExt};
use futures::stream::{self, StreamExt, TryStreamExt};
use skald_model::{DiskId, TenantId};
use skald_ring::Member;
use skald_rpc::{Came, Ingester, Replies, Reply, SelectError, SelectRequest, Selected, SelectedRows};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tracing::{Instrument, info_span};

/// A query to one ingester. Records its outcome when dropped, including on cancellation.
struct Question {
    ingester: String,
    contact: Arc<Contact>,
    replies: Replies,
    began: Duration,
    came: Came,
}

impl Question {
    fn end(mut self, came: Came) {
        self.came = came;
    }
}

impl Drop for Question {
    fn drop(&mut self) {
        let took = self.contact.note_time("select", self.began);
        self.replies.add(Reply { ingester: std::mem::take(&mut self.ingester), took, came: self.came });
    }
}

impl Inner {
    pub(crate) async fn select(&self, tenant: &TenantId, request: SelectRequest) -> Result<Selected, SelectError> {
        let time_left = request.time_left;
        // Every copy of an entry counts against the budget, since all are held until the result is built.
        let room = Arc::new(AtomicU64::new(request.room));
        let call = |member: &Member, contact: Arc<Contact>| -> BoxFuture<'static, Result<Whole, SelectError>> {
            let (began, replies) = (self.clock.monotonic(), request.replies.clone());
            let question = Question { ingester: member.id.clone(), contact, replies, began, came: Came::Nothing };
            let span = info_span!("select", otel.kind = "client", replica = member.id);
            let (tenant, request, room, disk) = (tenant.clone(), request.clone(), room.clone(), member.disk);
            let answer = async move {
                let answer = ask(&*question.contact.ingester, disk, &tenant, request, &room).await;
                question.end(answer.as_ref().map_or(Came::Failure, |(_, rows)| Came::Rows(entries_of(rows))));
                answer
            };
            answer.instrument(span).boxed()
        };
        let mut asked = self.ask_all(&call, time_left).await;
        // Every other member would return the same error.
        if let Some(at) = asked.errors.iter().position(|error| matches!(error, SelectError::Selector(_) | SelectError::NoRoom)) {
            return Err(asked.errors.swap_remove(at));
        }
        if asked.answers.is_empty() {
            let why = asked.missing.unwrap_or_else(|| "no ingester answered".to_owned());
            return Err(asked.errors.pop().unwrap_or(SelectError::Unavailable(why)));
        }
        self.members.follow(&asked.view);
        let since_change = self.changes.since(&asked.view, self.clock.monotonic());
        let (mut covered, mut missing, mut all) = (Vec::new(), Vec::from_iter(asked.missing), Vec::new());
        for (_, (selected, rows)) in asked.answers {
            covered.extend(selected.covered);
            missing.extend(selected.missing);
            all.extend(rows);
        }
        // A member that left has stored its objects but no longer reports them.
        covered.iter_mut().for_each(|by| by.reaches_back = by.reaches_back.min(since_change));
        Ok(Selected { covered, missing, rows: stream::iter(all.into_iter().map(Ok)).boxed() })
    }
}

/// An answer, with all of its rows.
type Whole = (Selected, Vec<SelectedRows>);

/// The whole answer of one ingester, if there is `room` for it.
pub(crate) async fn ask(
    ingester: &dyn Ingester,
    disk: DiskId,
    tenant: &TenantId,
    request: SelectRequest,
    room: &AtomicU64,
) -> Result<Whole, SelectError> {
    let mut selected = ingester.select(tenant, request).await?;
    // The ingester may have a new, empty disk, or another may have taken over its address.
    if selected.covered.iter().any(|covered| covered.disk != disk) {
        return Err(SelectError::Unavailable("another disk is at the address of the ingester".to_owned()));
    }
    let rows = std::mem::replace(&mut selected.rows, stream::empty().boxed());
    let rows = rows.try_fold(Vec::new(), |mut all, rows| {
        let bytes = bytes_of(&rows);
        let fits = room.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(bytes)).is_ok();
        all.push(rows);
        std::future::ready(if fits { Ok(all) } else { Err(SelectError::NoRoom) })
    });
    let rows = rows.await?;
    Ok((selected, rows))
}

fn entries_of(rows: &[SelectedRows]) -> u64 {
    rows.iter().flat_map(|rows| &rows.streams).flat_map(|stream| &stream.chunks).map(|chunk| chunk.len() as u64).sum()
}

fn bytes_of(rows: &SelectedRows) -> u64 {
    rows.streams.iter().flat_map(|stream| &stream.chunks).map(|chunk| chunk.heap_bytes() as u64).sum()
}

#[cfg(test)]
mod tests;
