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

/// What an ingester says of itself when it joins.
#[derive(Debug, Clone)]
pub struct Registration {
    /// Its name, which it keeps when it starts again.
    pub id: String,
    /// `host:port` by which others reach its gRPC port.
    pub address: String,
    /// What fails together with it. Empty: nothing but itself.
    pub zone: String,
    /// Copies of each entry, where this one is the first of the ring.
    pub copies: usize,
    /// Where it keeps the last view, and who it is.
    pub data_dir: PathBuf,
    /// Identity of that directory.
    pub disk: DiskId,
}

/// The place of an ingester in the ring. A task makes the ring say what the ingester wants, whatever happens to etcd meanwhile; dropping this does not end it, only
/// [`Membership::leave`] and [`Membership::stop`] do.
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
    /// Takes a place in the ring, or that which this name and disk had before, and returns at once: with the view that was in force when the ingester ended, where it
    /// had one. The ingester is not asked for anything until [`Membership::serve`].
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

    /// Replay is done: the ingester answers from now on, and takes pushes as soon as a view that has it is on the disks of enough zones.
    pub fn serve(&self) {
        self.wanted.send_modify(|wanted| wanted.aim = Aim::Serve);
    }

    /// Takes no pushes from now on, and still answers.
    pub fn drain(&self) {
        self.wanted.send_modify(|wanted| wanted.aim = Aim::Drain);
    }

    /// Gives the place up, and returns once the ring says so. Everything that the ingester acknowledged must be in the object store before.
    pub async fn leave(&self) {
        self.end(Aim::Leave).await;
    }

    /// Is away from now on, and keeps its place. Returns once etcd knows, or does not answer.
    pub async fn stop(&self) {
        self.end(Aim::Stop).await;
    }

    /// Everything that the ingester acknowledged before it saw the view `number` is in the object store. Lost members are remembered until all others have said so of
    /// the view that tells of the loss.
    pub fn mark_stored(&self, number: u64) {
        self.wanted.send_modify(|wanted| wanted.stored = wanted.stored.max(number));
    }

    /// Replay lost records: the disk counts as lost, and the ingester goes on under a new identity.
    pub fn lose_records(&self) {
        self.wanted.send_modify(|wanted| wanted.has_lost_records = true);
    }

    /// The identity under which the ingester takes pushes. It changes when the ring calls the one before lost: what was acknowledged under that one is to be stored
    /// soon then.
    pub fn disk(&self) -> watch::Receiver<DiskId> {
        self.disk.clone()
    }

    /// The ring that this is a place in.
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
    /// What the counter was on the disk that the ingester found, until it was compared with that of the ring.
    counter_at_start: Option<u64>,
    /// When the counter was raised last.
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
            match self.tell().await {
                Ok(true) if self.me.aim == Aim::Leave => break,
                Ok(_) => {}
                // Whoever follows the ring says that etcd is away.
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

    /// Keeps on the disk what must be there before others hear of it.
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

    /// Makes the records say what the ingester wants. Whether they do.
    async fn tell(&mut self) -> Result<bool, RingError> {
        // This needs no etcd where the log lost records: nobody may take the disk for whole meanwhile.
        if self.has_lost_disk()
            && let Err(error) = self.renew().await
        {
            warn!(%error, "cannot begin anew under another identity");
            return Ok(false);
        }
        // Who it is must be on the disk before others hear of it. Another process may be alive under this name, or one that died just now: nothing is said of that.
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
        // All records are read again before a change: only if there is one.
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

    /// Goes on with a new identity. The ring calls the old one lost as soon as it hears of the new.
    async fn renew(&mut self) -> io::Result<()> {
        let disk = DiskId(self.ring.seams().random.next_id());
        self.become_known_as(Identity { disk, counter: 1 }).await?;
        warn!(lost = %self.me.disk, new = %disk, "the disk lost what was acknowledged, or its place in the ring: going on under a new identity");
        self.me.disk = disk;
        self.disk.send_replace(disk);
        self.wanted.send_modify(|wanted| wanted.has_lost_records = false);
        Ok(())
    }

    /// Puts the member's own record, where it has changed.
    async fn report(&self) -> Result<(), RingError> {
        let (view, wanted) = (self.ring.view(), *self.wanted.borrow());
        let disk = self.identity.disk;
        let progress = self.ring.look(|known| {
            let told = known.progress_of(&self.me.id).filter(|progress| progress.disk == disk);
            // What was stored before the last start still is.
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
