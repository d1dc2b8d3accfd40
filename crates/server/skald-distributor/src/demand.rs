//! Divides a tenant's rate among the distributors of a cluster, by how much each is sent (ADR 0048).

use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use skald_model::TenantId;
use std::collections::BTreeMap;
use std::time::Duration;

/// The part of a tenant's demand that is left after a round without pushes.
const DECAY: f64 = 0.75;
/// A demand below this part of an even share counts as none.
const NEGLIGIBLE: f64 = 1.0 / 32.0;
/// Above this part of an even share, a tenant may soon need more.
const HIGH: f64 = 0.5;

/// Bytes per second, by tenant.
type TenantDemands = BTreeMap<String, f64>;

/// What is being sent to one distributor, whether it takes it or not.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Demand {
    pub(crate) live: TenantDemands,
    pub(crate) backfill: TenantDemands,
}

/// This distributor's share of one kind of rate. Without other distributors it is the whole.
#[derive(Default)]
pub(crate) struct RateShare(Mutex<State>);

#[derive(Default)]
struct State {
    tenants: FxHashMap<TenantId, Offered>,
    /// Of the other distributors. One whose demand is not known may want everything.
    others: Vec<Option<TenantDemands>>,
}

#[derive(Default)]
struct Offered {
    /// In this round.
    bytes: u64,
    bytes_per_second: f64,
    whole: f64,
    even_share: f64,
}

impl RateShare {
    /// Notes a push, and returns this distributor's share of the tenant's `whole` rate.
    pub(crate) fn offer(&self, tenant: &TenantId, bytes: usize, whole: f64) -> f64 {
        let State { tenants, others } = &mut *self.0.lock();
        if others.is_empty() {
            return whole;
        }
        let offered = tenants.entry(tenant.clone()).or_default();
        offered.bytes += bytes as u64;
        offered.whole = whole;
        offered.even_share = whole / (others.len() + 1) as f64;
        let demand =
            |other: &Option<TenantDemands>| other.as_ref().map_or(whole, |known| known.get(tenant.as_str()).copied().unwrap_or(0.0));
        fair_share(whole, others.iter().map(demand).collect())
    }

    /// Ends a round of measuring. Returns whether a tenant may need more than an even share.
    pub(crate) fn measure(&self, round: Duration) -> bool {
        let tenants = &mut self.0.lock().tenants;
        tenants.retain(|_, offered| {
            let latest = std::mem::take(&mut offered.bytes) as f64 / round.as_secs_f64();
            // More than the whole rate would get no larger share, and take longer to fade.
            offered.bytes_per_second = latest.min(offered.whole).max(DECAY * offered.bytes_per_second);
            offered.bytes_per_second > (NEGLIGIBLE * offered.even_share).max(1.0)
        });
        tenants.values().any(|offered| offered.bytes_per_second > HIGH * offered.even_share)
    }

    pub(crate) fn demands(&self) -> TenantDemands {
        let state = self.0.lock();
        let measured = state.tenants.iter().filter(|(_, offered)| offered.bytes_per_second > 0.0);
        measured.map(|(tenant, offered)| (tenant.to_string(), offered.bytes_per_second)).collect()
    }

    pub(crate) fn set_others(&self, others: Vec<Option<TenantDemands>>) {
        self.0.lock().others = others;
    }
}

/// Max-min fairness: those of the `others` that want less than an even share get it, and we share the rest with those that want more.
fn fair_share(whole: f64, mut others: Vec<f64>) -> f64 {
    others.sort_by(f64::total_cmp);
    let mut left = whole;
    let mut takers = others.len() + 1;
    for demand in others {
        left -= demand.min(left / takers as f64);
        takers -= 1;
    }
    left
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn tenant() -> TenantId {
        TenantId::parse("t").expect("valid")
    }

    /// Three distributors share a rate of 900. Returns what each takes of what it is `sent`.
    fn taken(sent: [usize; 3]) -> [usize; 3] {
        let all = sent.map(|bytes| {
            let share = RateShare::default();
            share.set_others(vec![None; 2]);
            assert_eq!(share.offer(&tenant(), bytes, 900.0), 300.0, "the others may want everything");
            share.measure(SECOND);
            share
        });
        std::array::from_fn(|own| {
            all[own].set_others((0..3).filter(|other| *other != own).map(|other| Some(all[other].demands())).collect());
            sent[own].min(all[own].offer(&tenant(), sent[own], 900.0) as usize)
        })
    }

    #[test]
    fn a_tenant_gets_its_whole_rate_and_no_more_wherever_it_pushes() {
        assert_eq!(taken([5000, 0, 0]), [900, 0, 0]);
        assert_eq!(taken([700, 100, 100]), [700, 100, 100]);
        assert_eq!(taken([5000, 100, 600]), [400, 100, 400]);
        assert_eq!(taken([5000, 900, 400]), [300, 300, 300]);
    }

    #[test]
    fn the_demand_of_a_tenant_that_falls_silent_after_a_flood_is_soon_forgotten() {
        let share = RateShare::default();
        share.set_others(vec![None]);
        share.offer(&tenant(), 900_000, 900.0);
        assert_eq!((0..20).filter(|_| share.measure(SECOND)).count(), 5);
        assert_eq!(share.0.lock().tenants.len(), 0);
    }
}
