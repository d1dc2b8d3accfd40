//! Divides tenant limits between the processes of a cluster.

use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use skald_config::{Limits, TenantLimits};
use skald_model::TenantId;
use std::sync::Arc;

/// Maximum tenants with cached limits.
const KEPT_MAX: usize = 10_000;

/// One process's share of each tenant's limits. Cached, and recomputed when the limits or the division change.
pub struct DividedLimits<D> {
    whole: Arc<dyn TenantLimits>,
    divide: D,
    kept: Mutex<FxHashMap<TenantId, Kept>>,
}

struct Kept {
    whole: Arc<Limits>,
    by: Division,
    part: Arc<Limits>,
}

/// How limits are divided at the moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Division {
    /// Processes that share the tenant's rate of pushes.
    pub distributors: usize,
    /// Ingesters that take pushes.
    pub ingesters: usize,
    /// How many of them keep each stream.
    pub copies: usize,
}

impl Division {
    /// For a standalone process.
    pub const NONE: Division = Division { distributors: 1, ingesters: 1, copies: 1 };

    fn of(self, whole: &Limits) -> Limits {
        // The streams of a small tenant all live on the same ingesters.
        let sets = crate::push::parts(whole) as usize;
        let holders = self.ingesters.min(sets.saturating_mul(self.copies)).max(1);
        let share = |streams: usize| (streams * self.copies.min(holders)).div_ceil(holders);
        Limits {
            ingestion_rate_mb: whole.ingestion_rate_mb / self.distributors.max(1) as f64,
            max_global_streams_per_user: share(whole.max_global_streams_per_user),
            ..whole.clone()
        }
    }
}

impl<D: Fn() -> Division + Send + Sync + 'static> DividedLimits<D> {
    pub fn new(whole: Arc<dyn TenantLimits>, divide: D) -> Self {
        DividedLimits { whole, divide, kept: Mutex::default() }
    }
}

impl<D: Fn() -> Division + Send + Sync + 'static> TenantLimits for DividedLimits<D> {
    fn limits(&self, tenant: &TenantId) -> Arc<Limits> {
        let (whole, by) = (self.whole.limits(tenant), (self.divide)());
        if by == Division::NONE {
            return whole;
        }
        let mut kept = self.kept.lock();
        if let Some(known) = kept.get(tenant).filter(|known| known.by == by && Arc::ptr_eq(&known.whole, &whole)) {
            return known.part.clone();
        }
        if kept.len() >= KEPT_MAX {
            kept.clear();
        }
        let part = Arc::new(by.of(&whole));
        kept.insert(tenant.clone(), Kept { whole, by, part: part.clone() });
        part
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(rate: f64, by: Division, want: (f64, usize)) {
        let whole = Limits { ingestion_rate_mb: rate, max_global_streams_per_user: 6000, ..Limits::default() };
        let part = by.of(&whole);
        assert_eq!((part.ingestion_rate_mb, part.max_global_streams_per_user), want, "{by:?}");
    }

    #[test]
    fn a_rate_is_divided_by_distributors_and_streams_by_those_who_hold_them() {
        let by = |distributors, ingesters| Division { distributors, ingesters, copies: 3 };
        check(4.0, by(2, 3), (2.0, 6000));
        // All streams of a small tenant are on the same three.
        check(4.0, by(1, 30), (4.0, 6000));
        check(400.0, by(4, 30), (100.0, 600));
        check(8.0, by(1, 30), (8.0, 3000));
        check(4.0, by(1, 2), (4.0, 6000));
    }

    #[test]
    fn what_was_divided_is_kept_until_something_changes() {
        let tenant = TenantId::parse("t").expect("valid");
        let whole: Arc<Limits> = Arc::default();
        struct Fixed(Arc<Limits>);
        impl TenantLimits for Fixed {
            fn limits(&self, _: &TenantId) -> Arc<Limits> {
                self.0.clone()
            }
        }
        let distributors = Arc::new(Mutex::new(2));
        let now = distributors.clone();
        let divide = move || Division { distributors: *now.lock(), ingesters: 3, copies: 3 };
        let limits = DividedLimits::new(Arc::new(Fixed(whole.clone())), divide);
        let first = limits.limits(&tenant);
        assert!(Arc::ptr_eq(&first, &limits.limits(&tenant)));
        *distributors.lock() = 1;
        assert_eq!(limits.limits(&tenant).ingestion_rate_mb, 2.0 * first.ingestion_rate_mb);
    }
}
