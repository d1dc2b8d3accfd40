//! Plans what retention removes, and why. Used by both the compactor and `skald retention --dry-run`.

use super::periods::Periods;
use crate::removals::{Effect, Removals};
use skald_config::{ByteSize, Config, TenantLimits, format_duration};
use skald_deletes::{Hold, InForce};
use skald_model::seam::CpuPool;
use skald_model::{Day, TenantId, Timestamp};
use skald_store::manifest::LoadError;
use skald_store::{Catalog, ReadError, TableId};
use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Makes retention decisions without applying them.
pub struct Planner<'a> {
    pub catalog: &'a Catalog,
    pub limits: &'a dyn TenantLimits,
    pub config: &'a Config,
    /// Has the legal holds.
    pub in_force: &'a InForce,
}

/// What happens to a day, or to one of its objects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    pub table: TableId,
    pub action: Action,
    /// Size of the day or object.
    pub bytes: u64,
    /// If several rules apply to an object, one of them.
    pub rule: Rule,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    RemoveDay,
    /// The whole object is dropped.
    Drop(String),
    /// The object of this name is rewritten without its expired entries.
    Rewrite(String),
    /// These holds block the rule for this day.
    Keep(Vec<Hold>),
}

/// The setting that causes a removal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rule {
    Period(Duration),
    /// With its selector.
    Stream(String, Duration),
    TenantSize(ByteSize),
    TotalSize(ByteSize),
}

/// Why part of a preview is missing.
#[derive(Debug, thiserror::Error)]
pub enum PreviewError {
    #[error("retention_stream of tenant '{0}': {1}")]
    Selector(TenantId, String),
    #[error(transparent)]
    Table(#[from] Arc<LoadError>),
    #[error(transparent)]
    Object(#[from] ReadError),
}

impl Planner<'_> {
    /// Everything that retention would do at `now`, by tenant and day, plus errors for the parts it could not check. Reads manifests and
    /// footers.
    pub async fn preview(&self, now: Timestamp, pool: &dyn CpuPool) -> (Vec<Verdict>, Vec<PreviewError>) {
        let (mut verdicts, mut errors) = (self.days(now).await, Vec::new());
        let removed: HashSet<TableId> =
            verdicts.iter().filter(|day| day.action == Action::RemoveDay).map(|day| day.table.clone()).collect();
        for tenant in self.catalog.tenants() {
            let periods = Arc::new(Periods::new(&self.limits.limits(&tenant), now).unwrap_or_else(|why| {
                errors.push(PreviewError::Selector(tenant.clone(), why));
                Periods::default()
            }));
            for id in self.tables_of(&tenant).iter().filter(|id| !removed.contains(id)) {
                let removals = Removals::new(id, self.in_force, &[], periods.clone());
                if !removals.is_nothing() {
                    errors.extend(self.objects(id, &removals, pool, &mut verdicts).await.err());
                }
            }
        }
        verdicts.sort_by(|one, two| one.table.cmp(&two.table));
        (verdicts, errors)
    }

    async fn objects(
        &self,
        id: &TableId,
        removals: &Removals,
        pool: &dyn CpuPool,
        verdicts: &mut Vec<Verdict>,
    ) -> Result<(), PreviewError> {
        let Some(table) = self.catalog.table(id).await else { return Ok(()) };
        table.problem.clone().map_or(Ok(()), Err)?;
        for object in &table.objects {
            let (action, rule) = match removals.effect_on(self.catalog, object, pool).await? {
                Effect::AllExpired(rule) => (Action::Drop(object.path.clone()), rule),
                Effect::SomeExpired(rule) => (Action::Rewrite(object.path.clone()), rule),
                Effect::MaybeDeleted | Effect::Nothing => continue,
            };
            verdicts.push(Verdict { table: id.clone(), action, bytes: object.size, rule });
        }
        Ok(())
    }

    /// The days to remove entirely, and those protected by holds. Applies age first, then each tenant's size, then total size.
    pub(crate) async fn days(&self, now: Timestamp) -> Vec<Verdict> {
        let mut verdicts = Vec::new();
        for tenant in self.catalog.tenants() {
            let (limits, tables) = (self.limits.limits(&tenant), self.tables_of(&tenant));
            let periods = Periods::new(&limits, now).unwrap_or_default();
            let mut of_tenant = Vec::new();
            for id in &tables {
                of_tenant.extend(self.by_age(id, &periods).await);
            }
            if limits.retention_size.0 > 0 {
                self.by_size(tables, limits.retention_size, Rule::TenantSize, Day::of(now), &mut of_tenant).await;
            }
            verdicts.extend(of_tenant);
        }
        if let Some(size) = self.config.compactor.retention_size {
            self.by_size(self.tables(), size, Rule::TotalSize, Day::of(now), &mut verdicts).await;
        }
        verdicts
    }

    async fn by_age(&self, id: &TableId, periods: &Periods) -> Option<Verdict> {
        let holds = self.in_force.holds(&id.tenant, id.day.range());
        let (expiry, action) = match holds.iter().map(|hold| hold.start.max(id.day.start())).min() {
            Some(first_held) => (periods.all().find(|expiry| first_held < expiry.cutoff)?, Action::Keep(holds)),
            None => (periods.longest().filter(|expiry| id.day.range().end <= expiry.cutoff)?, Action::RemoveDay),
        };
        let table = self.catalog.table(id).await.filter(|table| !table.objects.is_empty() || table.problem.is_some())?;
        Some(Verdict { table: id.clone(), action, bytes: table.bytes(), rule: expiry.rule.clone() })
    }

    /// Keeps the newest of `tables` that fit into `size`, and `today` in any case. Held days do not count: a hold must not push other days out.
    async fn by_size(&self, tables: Vec<TableId>, size: ByteSize, rule: fn(ByteSize) -> Rule, today: Day, verdicts: &mut Vec<Verdict>) {
        let decided: HashSet<TableId> = verdicts.iter().map(|day| day.table.clone()).collect();
        let mut newer = 0;
        for id in tables.into_iter().rev().filter(|id| !decided.contains(id)) {
            // Only the manifest shows which objects are live. A day whose manifest is unreadable does not count.
            let bytes = self.catalog.table(&id).await.filter(|table| table.problem.is_none()).map_or(0, |table| table.bytes());
            let (holds, is_excess) = (self.in_force.holds(&id.tenant, id.day.range()), newer + bytes > size.0);
            newer += if holds.is_empty() { bytes } else { 0 };
            if is_excess && bytes > 0 && id.day < today {
                let action = if holds.is_empty() { Action::RemoveDay } else { Action::Keep(holds) };
                verdicts.push(Verdict { table: id, action, bytes, rule: rule(size) });
            }
        }
    }

    /// The tables of all tenants, oldest first.
    pub(crate) fn tables(&self) -> Vec<TableId> {
        let mut tables: Vec<TableId> = self.catalog.tenants().iter().flat_map(|tenant| self.tables_of(tenant)).collect();
        tables.sort_by_key(|id| id.day);
        tables
    }

    fn tables_of(&self, tenant: &TenantId) -> Vec<TableId> {
        self.catalog.days(tenant).into_iter().map(|(day, _)| TableId { tenant: tenant.clone(), day }).collect()
    }
}

impl Rule {
    /// The name used in logs and metrics.
    pub(crate) fn reason(&self) -> &'static str {
        match self {
            Rule::Period(_) => "retention_period",
            Rule::Stream(..) => "retention_stream",
            Rule::TenantSize(_) | Rule::TotalSize(_) => "retention_size",
        }
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Rule::Period(period) => write!(f, "older than retention_period {}", format_duration(*period)),
            Rule::Stream(selector, period) => write!(f, "older than retention_stream {selector} {}", format_duration(*period)),
            Rule::TenantSize(size) => write!(f, "over the tenant's retention_size {size}"),
            Rule::TotalSize(size) => write!(f, "over compactor.retention_size {size}"),
        }
    }
}
