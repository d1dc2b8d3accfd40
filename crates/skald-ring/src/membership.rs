use crate::known::{Known, Progress, Role, progress_record};
use crate::presence::{EVERY, Presence};
use crate::put_back::{offer, put_back};
use crate::records::Change;
use crate::rules::{self, Aim, Me};
use crate::saved::{Identity, Saved};
use crate::{Ring, RingError};
use futures::FutureExt;
use skald_model::DiskId;
use skald_model::seam::run_blocking;
use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::watch;
use tracing::{debug, warn};

/// How often a member raises its counter.
const RAISE_EVERY: Duration = Duration::from_secs(60);

/// The details with which an ingester joins.
#[derive(Debug, Clone)]
pub struct Registration {
    /// Its name, stable across restarts.
    pub id: String,
    /// `host:port` by which others reach its gRPC port.
    pub address: String,
    /// Its failure domain. If empty, the member is its own zone.
    pub zone: String,
    /// The replication factor, used only if this member creates the ring.
    pub copies: usize,
    /// Where it saves the last view and its identity.
    pub data_dir: PathBuf,
    /// Identity of that directory.
    pub disk: DiskId,
}

/// An ingester's place in the ring. A background task reconciles the ring with the ingester's desired state, across any etcd failure. Only
/// [`Membership::leave`] and [`Membership::stop`] end the task; dropping this does not.
pub struct Membership {
    ring: Ring,
    wanted: watch::Sender<Wanted>,
    disk: watch::Receiver<DiskId>,
    ended: watch::Receiver<bool>,
}

#[derive(Debug, Clone, Copy)]
struct Wanted {
    aim: Aim,
    /// Number of a view: see [`Membership::mark_stored`].
    stored: u64,
    has_lost_records: bool,
}

impl Membership {
    /// Joins the ring, or resumes the place that this name and disk had. Returns immediately, with the last saved view if there is one. The
    /// ingester gets no requests until [`Membership::serve`].
    ///
    /// # Errors
    /// When the disk fails.
    pub fn join(ring: &Ring, registration: Registration) -> io::Result<Self> {
        let Registration { id, address, zone, copies, data_dir, disk } = registration;
        let registration_disk = disk;
        let saved = Saved::new(ring.seams().disk.clone(), &data_dir);
        let (identity, view) = saved.load(disk, ring.seams().random.as_ref())?;
        let saved_number = view.as_ref().map_or(0, |view| view.number);
        view.into_iter().for_each(|view| ring.adopt(view));
        let disk = identity.disk;
        let (wanted, wishes) = watch::channel(Wanted { aim: Aim::Join, stored: 0, has_lost_records: false });
        let (say_disk, disks) = watch::channel(disk);
        let (end, ended) = watch::channel(false);
        let task = Task {
            ring: ring.clone(),
            saved,
            saved_number,
            counter_at_start: Some(identity.counter),
            identity,
            raised: None,
            presence: Presence::new(Role::Ingester, &id, registration_disk.to_string().into_bytes()),
            me: Me { id, address, zone, disk, copies, aim: Aim::Join },
            wanted: wanted.clone(),
            disk: say_disk,
        };
        ring.seams().spawner.spawn("membership", task.run(wishes, end).boxed());
        Ok(Membership { ring: ring.clone(), wanted, disk: disks, ended })
    }

    /// Call after replay. The ingester serves queries from now on, and pushes once a view that includes it is saved in enough zones.
    pub fn serve(&self) {
        self.wanted.send_modify(|wanted| wanted.aim = Aim::Serve);
    }

    /// Stops taking pushes but keeps serving queries.
    pub fn drain(&self) {
        self.wanted.send_modify(|wanted| wanted.aim = Aim::Drain);
    }

    /// Leaves the ring and waits until the ring reflects that. All acknowledged entries must already be in the object store.
    pub async fn leave(&self) {
        self.end(Aim::Leave).await;
    }

    /// Marks the member as down but keeps its place. Returns once etcd is updated or fails to respond.
    pub async fn stop(&self) {
        self.end(Aim::Stop).await;
    }

    /// Reports that everything acknowledged before seeing view `number` is in the object store. A lost member stays in the ring until all
    /// others have reported this for the view that marked it lost.
    pub fn mark_stored(&self, number: u64) {
        self.wanted.send_modify(|wanted| wanted.stored = wanted.stored.max(number));
    }

    /// Reports that replay lost records. The disk counts as lost, and the ingester continues under a new identity.
    pub fn lose_records(&self) {
        self.wanted.send_modify(|wanted| wanted.has_lost_records = true);
    }

    /// The identity under which the ingester takes pushes. It changes when the ring marks the previous one lost. Entries acknowledged under
    /// the old identity should then be stored promptly.
    pub fn disk(&self) -> watch::Receiver<DiskId> {
        self.disk.clone()
    }

    pub fn ring(&self) -> &Ring {
        &self.ring
    }

    async fn end(&self, aim: Aim) {
        self.wanted.send_modify(|wanted| wanted.aim = aim);
        let _ = self.ended.clone().wait_for(|ended| *ended).await;
    }
}

struct Task {
    ring: Ring,
    saved: Saved,
    /// Number of the view on the disk.
    saved_number: u64,
    identity: Identity,
    /// The counter found on disk at startup. Cleared once it has been compared with the ring's.
    counter_at_start: Option<u64>,
    /// When the counter was last incremented.
    raised: Option<Duration>,
    presence: Presence,
    me: Me,
    wanted: watch::Sender<Wanted>,
    disk: watch::Sender<DiskId>,
}

impl Task {
    async fn run(mut self, mut wishes: watch::Receiver<Wanted>, end: watch::Sender<bool>) {
        let mut heard = self.ring.heard();
        loop {
            heard.mark_unchanged();
            self.me.aim = wishes.borrow_and_update().aim;
            if self.me.aim == Aim::Stop {
                break;
            }
            if let Err(error) = self.save().await {
                warn!(%error, "cannot save the ring");
            }
            if self.me.aim == Aim::Leave && !self.has_saved_leaving() {
                self.me.aim = Aim::Drain;
            }
            match self.tell().await {
                Ok(true) if self.me.aim == Aim::Leave => break,
                Ok(_) => {}
                // The task that watches the ring already warns when etcd is unreachable.
                Err(error) => debug!(error = &error as &dyn Error, "cannot tell the ring"),
            }
            tokio::select! {
                biased;
                _ = heard.changed() => {}
                _ = wishes.changed() => {}
                () = self.ring.seams().clock.sleep(EVERY) => {}
            }
        }
        let _ = self.presence.end(&self.ring).await;
        end.send_replace(true);
    }

    /// Whether a restart would refuse pushes, even without etcd. Only then may the member drop out of the ring.
    fn has_saved_leaving(&self) -> bool {
        let view = self.ring.view();
        view.number <= self.saved_number && view.state_of(self.me.disk) != Some(crate::MemberState::Active)
    }

    /// Persists the state that must be on disk before it is announced.
    async fn save(&mut self) -> io::Result<()> {
        let view = self.ring.view();
        if view.number > self.saved_number {
            let number = view.number;
            self.write(move |saved| saved.save_view(&view)).await?;
            self.saved_number = number;
        }
        let now = self.ring.seams().clock.monotonic();
        if self.raised.is_none_or(|raised| now >= raised + RAISE_EVERY) {
            let identity = Identity { counter: self.identity.counter + 1, ..self.identity };
            self.become_known_as(identity).await?;
            self.raised = Some(now);
        }
        Ok(())
    }

    async fn write(&self, job: impl FnOnce(&Saved) -> io::Result<()> + Send + 'static) -> io::Result<()> {
        let saved = self.saved.clone();
        run_blocking(self.ring.seams().spawner.as_ref(), move || job(&saved)).await.map_err(io::Error::other)?
    }

    async fn become_known_as(&mut self, identity: Identity) -> io::Result<()> {
        self.write(move |saved| saved.save_identity(&identity)).await?;
        self.identity = identity;
        Ok(())
    }

    /// Reconciles the records with the desired state. Returns whether they now match.
    async fn tell(&mut self) -> Result<bool, RingError> {
        // After WAL records were lost, renew without waiting for etcd, so that the disk is never treated as intact.
        if self.has_lost_disk()
            && let Err(error) = self.renew().await
        {
            warn!(%error, "cannot begin anew under another identity");
            return Ok(false);
        }
        // The identity must be on disk before it is announced. Also wait while another process, alive or just crashed, holds this name.
        if self.raised.is_none() || self.ring.look(|known| known.revision == 0) || self.presence.is_taken(&self.ring) {
            return Ok(false);
        }
        if matches!(self.me.aim, Aim::Serve | Aim::Drain) {
            self.presence.keep(&self.ring).await?;
        }
        self.counter_at_start = None;
        self.report().await?;
        if !self.ring.look(|known| known.includes(self.ring.view().name())) {
            if self.ring.look(|known| put_back(known).is_some()) {
                self.ring.replace(|known| Ok(put_back(known))).await?;
            }
            return Ok(false);
        }
        let (me, seams) = (self.me.clone(), self.ring.seams().clone());
        let next = |known: &Known| rules::next(known, &me, seams.clock.now(), seams.random.as_ref());
        // A change rereads all records, so first check that one is needed.
        if self.ring.look(|known| next(known).is_some()) {
            self.ring.change(|known| Ok(next(known))).await?;
        }
        Ok(true)
    }

    fn has_lost_disk(&self) -> bool {
        let (has_lost_records, counter) = (self.wanted.borrow().has_lost_records, self.counter_at_start);
        self.ring.look(|known| {
            let told = known.progress_of(&self.me.id).filter(|progress| progress.disk == self.identity.disk);
            let is_copy = told.zip(counter).is_some_and(|(told, counter)| told.counter > counter);
            let members = known.view.iter().flat_map(|view| &view.members);
            is_copy || has_lost_records || members.into_iter().any(|member| member.disk == self.me.disk && member.is_lost())
        })
    }

    /// Switches to a new identity. The ring marks the old one lost as soon as it sees the new one.
    async fn renew(&mut self) -> io::Result<()> {
        let disk = DiskId(self.ring.seams().random.next_id());
        self.become_known_as(Identity { disk, counter: 1 }).await?;
        warn!(lost = %self.me.disk, new = %disk, "the disk lost what was acknowledged, or its place in the ring: going on under a new identity");
        self.me.disk = disk;
        self.disk.send_replace(disk);
        self.wanted.send_modify(|wanted| wanted.has_lost_records = false);
        Ok(())
    }

    /// Writes the member's own record if it has changed.
    async fn report(&self) -> Result<(), RingError> {
        let (view, wanted) = (self.ring.view(), *self.wanted.borrow());
        let disk = self.identity.disk;
        let progress = self.ring.look(|known| {
            let told = known.progress_of(&self.me.id).filter(|progress| progress.disk == disk);
            // Keep the progress reported before the last restart.
            let stored = told.map_or(0, |told| told.stored).max(wanted.stored);
            let (counter, saved, offer) = (self.identity.counter, self.saved_number, offer(known, &view, disk));
            let progress = Progress { disk, counter, saved, stored, offer };
            (told != Some(&progress)).then_some(progress)
        });
        let Some(progress) = progress else { return Ok(()) };
        let value = serde_json::to_vec(&progress).expect("it is plain data");
        let put = Change::Put { name: progress_record(&self.me.id), value, lease: None };
        self.ring.records().commit(&[], vec![put]).await?;
        Ok(())
    }
}
