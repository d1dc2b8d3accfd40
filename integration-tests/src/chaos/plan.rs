use crate::{Harm, Way};
use skald_testkit::SeededRandom;
use std::fmt::Display;
use std::time::Duration;

/// The processes in the order of [`crate::Cluster::all`]: three ingesters, two distributors, two queriers, a compactor.
const NODES: u64 = 8;
const INGESTERS: u64 = 3;

/// The target of a fault. For a network fault, this is the server side.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Who {
    Node(usize),
    Etcd,
    S3,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ill {
    Kill,
    Terminate,
    Freeze,
    /// Killed, and its disk replaced.
    EmptyDisk,
    /// Leaves this many bytes free.
    FillDisk(u64),
    /// Connections of one process, or of all.
    Cut(Option<usize>, Harm),
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Fault {
    pub(super) who: Who,
    pub(super) ill: Ill,
    pub(super) lasts: Duration,
}

/// One fault at a time, and every third time two. Never more than a cluster promises to survive.
pub(super) struct Plan {
    random: SeededRandom,
    longest: Duration,
    has_small_disk: bool,
    steps: usize,
}

impl Plan {
    pub(super) fn new(seed: u64, longest: Duration, has_small_disk: bool) -> Self {
        Plan { random: SeededRandom::new(seed), longest, has_small_disk, steps: 0 }
    }

    pub(super) fn next_faults(&mut self) -> Vec<Fault> {
        self.steps += 1;
        let first = self.fault();
        if !self.steps.is_multiple_of(3) {
            return vec![first];
        }
        loop {
            let second = self.fault();
            // Never lose two disks at once: they may hold the only two copies of some entries or of the ring.
            let lose = |fault: &Fault| fault.ill == Ill::EmptyDisk;
            if second.who != first.who && !(lose(&first) && lose(&second)) {
                return vec![first, second];
            }
        }
    }

    /// An ingester dies.
    pub(super) fn kill(&self) -> Fault {
        Fault { who: Who::Node(self.below(INGESTERS)), ill: Ill::Kill, lasts: self.time() }
    }

    fn time(&self) -> Duration {
        let millis = self.below(self.longest.as_millis() as u64) as u64;
        Duration::from_millis(millis.max(500))
    }

    fn fault(&self) -> Fault {
        let ingester = Who::Node(self.below(INGESTERS));
        let anybody = if self.below(2) == 0 { ingester } else { Who::Node(self.below(NODES)) };
        let server = if self.below(2) == 0 { Who::Etcd } else { Who::S3 };
        let (who, ill) = match self.below(16) {
            0..=3 => (anybody, Ill::Kill),
            4..=5 => (anybody, Ill::Terminate),
            6..=7 => (anybody, Ill::Freeze),
            8 => (server, Ill::Kill),
            9 => (server, Ill::Freeze),
            10 => (if self.below(4) == 0 { Who::Etcd } else { ingester }, Ill::EmptyDisk),
            11 if self.has_small_disk => (Who::Node(INGESTERS as usize - 1), Ill::FillDisk([0, 32 << 20][self.below(2)])),
            12 => (server, Ill::Cut(self.client(0..NODES), self.harm())),
            // Queriers forward pushes.
            13 => (Who::Node(self.below(2) + 3), Ill::Cut(self.client(5..7), self.harm())),
            _ => (ingester, Ill::Cut(self.client(3..7), self.harm())),
        };
        Fault { who, ill, lasts: self.time() }
    }

    fn client(&self, among: std::ops::Range<u64>) -> Option<usize> {
        let client = among.start as usize + self.below(among.end - among.start);
        (self.below(3) > 0).then_some(client)
    }

    fn harm(&self) -> Harm {
        let way = [Way::Both, Way::There, Way::Back][self.below(3)];
        [Harm::Refuse, Harm::Hold(way), Harm::Hold(way), Harm::Slow(way, Duration::from_millis(300))][self.below(4)]
    }

    fn below(&self, end: u64) -> usize {
        self.random.below(end) as usize
    }
}

impl Display for Ill {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Ill::Kill => write!(f, "killed"),
            Ill::Terminate => write!(f, "stopped"),
            Ill::Freeze => write!(f, "frozen"),
            Ill::EmptyDisk => write!(f, "killed, with a new disk"),
            Ill::FillDisk(free) => write!(f, "has {} MiB left on its disk", free >> 20),
            Ill::Cut(..) => write!(f, "cut off"),
        }
    }
}
