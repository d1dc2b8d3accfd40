//! Saying that a process is alive: a record that hangs on a lease.

use crate::Ring;
use crate::known::{Holder, Role};
use crate::records::{Change, Expected, Lease, RecordsError};
use futures::FutureExt;
use std::time::Duration;
use tokio::sync::watch;
use tracing::warn;

/// After this time of silence a process is away.
const TTL: Duration = Duration::from_secs(15);
/// How often it speaks.
pub(crate) const EVERY: Duration = Duration::from_secs(5);

/// The record of one process.
pub(crate) struct Presence {
    record: String,
    /// What no other process has as long as this one runs: a locked disk, a port.
    owns: Vec<u8>,
    /// Whether it was known to be alive before.
    was_known: bool,
    lease: Option<Lease>,
    /// When the lease was last kept, by the monotonic clock.
    kept: Duration,
    has_warned: bool,
}

impl Presence {
    pub(crate) fn new(role: Role, id: &str, owns: Vec<u8>) -> Self {
        Presence { record: role.record(id), owns, was_known: false, lease: None, kept: Duration::ZERO, has_warned: false }
    }

    /// The lease of an earlier process that had what this one has now: it is dead.
    fn of_the_dead(&self, ring: &Ring) -> Option<Lease> {
        let is_dead = |holder: &&Holder| Some(holder.lease) != self.lease && holder.owns == self.owns;
        ring.look(|known| known.holder(&self.record).filter(is_dead).map(|holder| holder.lease)).filter(|_| !self.was_known)
    }

    /// Whether another process is alive under this name, or one that ended just now.
    pub(crate) fn is_taken(&mut self, ring: &Ring) -> bool {
        let holder = ring.look(|known| known.holder(&self.record).map(|holder| holder.lease));
        let is_taken = holder.is_some() && holder != self.lease && self.of_the_dead(ring).is_none();
        if is_taken && !self.has_warned {
            warn!(record = self.record, "another process has this name, waiting until it is gone");
        }
        self.has_warned = is_taken;
        is_taken
    }

    /// Says that the process is alive, where that is due.
    pub(crate) async fn keep(&mut self, ring: &Ring) -> Result<(), RecordsError> {
        let (records, now) = (ring.records(), ring.seams().clock.monotonic());
        let is_seen = self.lease.is_some() && ring.look(|known| known.holder(&self.record).map(|holder| holder.lease)) == self.lease;
        if let Some(lease) = self.lease
            && (now >= self.kept + EVERY || !is_seen)
        {
            self.kept = now;
            if !records.keep_alive(lease).await? {
                self.lease = None;
            }
        }
        if is_seen && self.lease.is_some() || self.is_taken(ring) {
            return Ok(());
        }
        if let Some(dead) = self.of_the_dead(ring) {
            records.revoke(dead).await?;
        }
        let lease = match self.lease {
            Some(lease) => lease,
            None => records.grant(TTL).await?,
        };
        (self.lease, self.kept) = (Some(lease), now);
        let put = Change::Put { name: self.record.clone(), value: self.owns.clone(), lease: Some(lease) };
        self.was_known |= records.commit(&[Expected { name: &self.record, revision: 0 }], vec![put]).await?;
        Ok(())
    }

    /// Says that it is not any more.
    pub(crate) async fn end(&mut self, ring: &Ring) -> Result<(), RecordsError> {
        match self.lease.take() {
            Some(lease) => ring.records().revoke(lease).await,
            None => Ok(()),
        }
    }
}

/// Says that this process is alive, until dropped.
pub struct Announcement(watch::Sender<()>);

impl Announcement {
    /// Returns once the others are told that it ends, or cannot be: who stays in the ring is sent requests, which a machine that is gone leaves unanswered.
    pub async fn end(self) {
        self.0.send_replace(());
        self.0.closed().await;
    }
}

impl Ring {
    /// Counts this process among the distributors, which divide the limits of tenants. `address` is that of its HTTP port.
    pub fn announce_distributor(&self, id: &str, address: &str) -> Announcement {
        self.announce(Role::Distributor, id, address)
    }

    /// Counts this process among the rulers, which share the rules. `address` is that of its HTTP port.
    pub fn announce_ruler(&self, id: &str, address: &str) -> Announcement {
        self.announce(Role::Ruler, id, address)
    }

    /// Counts this process among the queriers, which share large queries. `address` is that of its gRPC port.
    pub fn announce_querier(&self, id: &str, address: &str) -> Announcement {
        self.announce(Role::Querier, id, address)
    }

    fn announce(&self, role: Role, id: &str, address: &str) -> Announcement {
        let (alive, mut end) = watch::channel(());
        let (ring, mut presence) = (self.clone(), Presence::new(role, id, address.as_bytes().to_vec()));
        let task = async move {
            let mut heard = ring.heard();
            loop {
                heard.mark_unchanged();
                // Whoever follows the ring says that etcd is away.
                let _ = presence.keep(&ring).await;
                tokio::select! {
                    biased;
                    _ = end.changed() => break,
                    _ = heard.changed() => {}
                    () = ring.seams().clock.sleep(EVERY) => {}
                }
            }
            let _ = presence.end(&ring).await;
        };
        self.seams().spawner.spawn("place in the ring", task.boxed());
        Announcement(alive)
    }
}
