//! Process liveness, as a record attached to a lease.

use crate::Ring;
use crate::known::{Holder, Role};
use crate::records::{Change, Expected, Lease, RecordsError};
use futures::FutureExt;
use std::time::Duration;
use tokio::sync::watch;
use tracing::warn;

/// A process counts as down after this long without renewing its lease.
const TTL: Duration = Duration::from_secs(15);
/// Lease renewal interval.
pub(crate) const EVERY: Duration = Duration::from_secs(5);

/// The record of one process.
pub(crate) struct Presence {
    record: String,
    /// A resource exclusive to this process while it runs: a locked disk or a port.
    owns: Vec<u8>,
    /// Whether it was known to be alive before.
    was_known: bool,
    lease: Option<Lease>,
    /// Monotonic time of the last lease renewal.
    kept: Duration,
    has_warned: bool,
}

impl Presence {
    pub(crate) fn new(role: Role, id: &str, owns: Vec<u8>) -> Self {
        Presence { record: role.record(id), owns, was_known: false, lease: None, kept: Duration::ZERO, has_warned: false }
    }

    /// The lease of an earlier process that held our exclusive resource, and so must be dead.
    fn of_the_dead(&self, ring: &Ring) -> Option<Lease> {
        let is_dead = |holder: &&Holder| Some(holder.lease) != self.lease && holder.owns == self.owns;
        ring.look(|known| known.holder(&self.record).filter(is_dead).map(|holder| holder.lease)).filter(|_| !self.was_known)
    }

    /// Whether another process, alive or just exited, holds this name.
    pub(crate) fn is_taken(&mut self, ring: &Ring) -> bool {
        let holder = ring.look(|known| known.holder(&self.record).map(|holder| holder.lease));
        let is_taken = holder.is_some() && holder != self.lease && self.of_the_dead(ring).is_none();
        if is_taken && !self.has_warned {
            warn!(record = self.record, "another process has this name, waiting until it is gone");
        }
        self.has_warned = is_taken;
        is_taken
    }

    /// Creates or renews the liveness record if needed.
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

    /// Revokes the lease, which deletes the record.
    pub(crate) async fn end(&mut self, ring: &Ring) -> Result<(), RecordsError> {
        match self.lease.take() {
            Some(lease) => ring.records().revoke(lease).await,
            None => Ok(()),
        }
    }
}

/// Announces this process as alive until dropped.
pub struct Announcement(watch::Sender<()>);

impl Announcement {
    /// Withdraws the announcement and waits until that succeeds or fails. A process left in the ring would be sent requests that go
    /// unanswered once its machine is gone.
    pub async fn end(self) {
        self.0.send_replace(());
        self.0.closed().await;
    }
}

impl Ring {
    /// Announces this process as a distributor; distributors divide tenant limits between them. `address` is its HTTP address.
    pub fn announce_distributor(&self, id: &str, address: &str) -> Announcement {
        self.announce(Role::Distributor, id, address)
    }

    /// Announces this process as a ruler; rulers share the rules. `address` is its HTTP address.
    pub fn announce_ruler(&self, id: &str, address: &str) -> Announcement {
        self.announce(Role::Ruler, id, address)
    }

    /// Announces this process as a querier; queriers share large queries. `address` is its gRPC address.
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
                // The task that watches the ring already warns when etcd is unreachable.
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
