use super::verdict::Cause;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;

/// How often a client logs a persistent failure.
const NOTICE_EVERY: Duration = Duration::from_secs(30);

/// Limits logging during an outage to one line per cause and interval, plus one on recovery.
#[derive(Debug, Default)]
pub(crate) struct Notices(Mutex<BTreeMap<Cause, Notice>>);

#[derive(Debug)]
struct Notice {
    said_at: Duration,
    unsaid: u64,
}

impl Notices {
    /// Records a failure. If it should be logged now, returns how many were suppressed before it.
    pub fn failed(&self, cause: Cause, now: Duration) -> Option<u64> {
        let mut notices = self.0.lock();
        match notices.get_mut(&cause) {
            Some(notice) if now.saturating_sub(notice.said_at) < NOTICE_EVERY => {
                notice.unsaid += 1;
                None
            }
            known => {
                let unsaid = known.map_or(0, |notice| notice.unsaid);
                notices.insert(cause, Notice { said_at: now, unsaid: 0 });
                Some(unsaid)
            }
        }
    }

    /// Records a success after failures with this cause. Returns whether to log it.
    pub fn recovered(&self, cause: Cause) -> bool {
        self.0.lock().remove(&cause).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_is_said_once_in_a_while() {
        let (notices, second) = (Notices::default(), Duration::from_secs);
        assert_eq!(notices.failed(Cause::Server, second(0)), Some(0));
        assert_eq!(notices.failed(Cause::Server, second(1)), None);
        assert_eq!(notices.failed(Cause::RateLimited, second(2)), Some(0));
        assert_eq!(notices.failed(Cause::Server, second(29)), None);
        assert_eq!(notices.failed(Cause::Server, second(30)), Some(2));
        assert!(notices.recovered(Cause::Server));
        assert!(!notices.recovered(Cause::Server));
        assert_eq!(notices.failed(Cause::Server, second(31)), Some(0));
    }
}
