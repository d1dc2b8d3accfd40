//! Distributes metric queries over several queriers.
//!
//! The querier that receives the query decides which rows count. Each object with enough data to read is assigned to the querier with the
//! highest weight for its name, so each cache holds a share of the store. Anything a peer fails to evaluate is evaluated locally.

mod serve;

use crate::evaluate::counting::{Counting, MetricState};
use crate::evaluate::operator::{Evaluation, Operator};
use crate::evaluate::{Outcome, Reading};
use crate::queries::querier::Querier;
use crate::request::budget::MemoryReservation;
use crate::request::caller::Caller;
use crate::request::error::QueryError;
use crate::request::stats::QueryStats;
use crate::sources::unit::Unit;
use futures::future::{try_join, try_join_all};
use futures::{StreamExt, stream};
use skald_block::Codec;
use skald_logql::exec::{LeafState, Reduction};
use skald_rpc::{CountedFragment, Fragment, FragmentCounter, FragmentQuery, FragmentRun};
use skald_store::DataObject;
use std::collections::BTreeMap;
use std::sync::Arc;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Maximum in-flight fragments per query and peer: one is evaluated while the next is in transit.
pub(crate) const FRAGMENTS_AT_ONCE: usize = 2;

/// A live querier.
#[derive(Clone)]
pub struct Peer {
    /// The same in every process.
    pub name: String,
    /// `None` for the local querier.
    pub counter: Option<Arc<dyn FragmentCounter>>,
}

/// Lists all queriers.
pub type Peers = Arc<dyn Fn() -> Vec<Peer> + Send + Sync>;

/// The distributed evaluation of one leaf.
pub(crate) struct Spread<'a> {
    pub(crate) querier: &'a Querier,
    pub(crate) caller: &'a Caller,
    /// The query and the leaf's index in it. If `None`, everything is read locally.
    pub(crate) origin: Option<(&'a FragmentQuery, u32)>,
    pub(crate) counting: &'a Arc<Counting>,
}

/// All units of one object.
type Share = (Arc<DataObject>, Vec<Unit>);

/// The result of a peer's shares.
struct Returned {
    state: MetricState,
    stats: QueryStats,
    held: MemoryReservation,
    /// The units that the peer did not evaluate.
    left: Vec<Unit>,
}

impl Spread<'_> {
    fn part(&self, unit: &Unit) -> Option<usize> {
        if let Unit::Block { block, .. } = unit { self.counting.part(block) } else { None }
    }

    /// Reads `units` and returns the states that belong to no part.
    pub(crate) async fn read(&self, units: Vec<Unit>, reading: Reading) -> Result<(Vec<MetricState>, Outcome), QueryError> {
        let reader = self.querier.reader(self.caller);
        let (units, outcome) = reader.skip(units, &reading);
        let peers = self.querier.peers();
        let Some(origin) = self.origin.filter(|_| peers.len() > 1) else {
            return reader.read(units, reading, self.counting.clone(), outcome).await;
        };
        let (own, shares) = self.share_out(units, &reading, &peers);
        let asked = peers.iter().zip(shares).filter(|(_, shares)| !shares.is_empty());
        let asked =
            asked.filter_map(|(peer, shares)| Some(self.ask(&peer.name, peer.counter.clone()?, origin, shares))).collect::<Vec<_>>();
        let (returned, (mut states, mut outcome)) =
            try_join(try_join_all(asked), reader.read(own, reading.clone(), self.counting.clone(), outcome)).await?;
        let mut left = Vec::new();
        for one in returned {
            states.push(one.state);
            outcome.stats.add(&one.stats);
            outcome.held.push(one.held);
            left.extend(one.left);
        }
        let (more, outcome) = reader.read(left, reading, self.counting.clone(), outcome).await?;
        states.extend(more);
        Ok((states, outcome))
    }

    /// Splits `units` into local ones and each peer's shares.
    fn share_out(&self, units: Vec<Unit>, reading: &Reading, peers: &[Peer]) -> (Vec<Unit>, Vec<Vec<Share>>) {
        let least = self.querier.config().querier.fragment_min_size.0;
        let (mut own, mut by_object) = (Vec::new(), BTreeMap::<u64, Share>::new());
        for unit in units {
            let Unit::Block { block, .. } = &unit else {
                own.push(unit);
                continue;
            };
            by_object.entry(block.open.object.id()).or_insert_with(|| (block.open.object.clone(), Vec::new())).1.push(unit);
        }
        let mut shares = vec![Vec::new(); peers.len()];
        for (object, units) in by_object.into_values() {
            let pays = units.iter().map(|unit| decoded_bytes(unit, reading)).sum::<u64>() >= least && !object.is_queued();
            let seed = xxh3_64(object.path.as_bytes());
            match (0..peers.len()).max_by_key(|at| xxh3_64_with_seed(peers[*at].name.as_bytes(), seed)) {
                Some(at) if pays && peers[at].counter.is_some() => shares[at].push((object, units)),
                _ => own.extend(units),
            }
        }
        (own, shares)
    }

    /// Sends a peer its shares, stopping at the first failure.
    async fn ask(
        &self,
        name: &str,
        counter: Arc<dyn FragmentCounter>,
        origin: (&FragmentQuery, u32),
        mut shares: Vec<Share>,
    ) -> Result<Returned, QueryError> {
        let (work, metrics) = (self.caller.work(), self.querier.metrics());
        let state = MetricState(LeafState::new(self.counting.leaf().clone()));
        let (mut all, mut done) =
            (Returned { state, stats: QueryStats::default(), held: work.budget().hold_nothing(), left: Vec::new() }, 0);
        // Reserve half of the time for falling back to local evaluation.
        let calls = stream::iter(0..shares.len())
            .map(|at| counter.count(self.fragment(origin, &shares[at]), work.time_left().map(|left| left / 2)));
        let mut answers = calls.buffered(FRAGMENTS_AT_ONCE);
        while let Some(answer) = answers.next().await {
            let failed = |error: &_| tracing::info!(querier = name, %error, "another querier did not count a fragment, counting it here");
            let Ok(counted) = answer.inspect_err(failed) else { break };
            let (counting, part) = (self.counting.clone(), self.part(&shares[done].1[0]));
            all.held.grow(counted.state.len() as u64)?;
            let is_added;
            (is_added, all) = work.on_pool(move || Ok((all.add(&counting, part, &counted)?, all))).await?;
            if !is_added {
                break;
            }
            done += 1;
        }
        drop(answers);
        metrics.fragments_spread.inc_by(done as u64);
        metrics.fragments_taken_back.inc_by((shares.len() - done) as u64);
        all.left = shares.drain(done..).flat_map(|(_, units)| units).collect();
        Ok(all)
    }

    fn fragment(&self, (query, leaf): (&FragmentQuery, u32), (object, units): &Share) -> Fragment {
        let mut sent = Vec::new();
        for unit in units {
            let Unit::Block { block, runs } = unit else { continue };
            let block = block.number;
            sent.extend(runs.iter().map(|run| FragmentRun {
                block,
                stream: run.run.stream,
                labels: run.labels.clone(),
                keep: run.keep.clone(),
            }));
        }
        Fragment {
            tenants: self.caller.tenants().to_vec(),
            query: query.clone(),
            leaf,
            signature: self.counting.leaf().signature(),
            around: self.part(&units[0]).map(|part| self.counting.times_of(part)),
            object: object.path.clone(),
            object_size: object.size,
            runs: sent,
        }
    }
}

/// Of columnar lines a query on fields decodes only a few columns, for which the stored size of the lines is a fair guess. Sending the
/// series that it makes could easily take longer than that.
fn decoded_bytes(unit: &Unit, reading: &Reading) -> u64 {
    match (unit, &reading.reduction) {
        (Unit::Block { block, .. }, Reduction::Fields(_)) => {
            let extents = block.entry().frames.iter().map(|frame| &frame.extent);
            let extents = extents.chain(block.entry().fields.iter().map(|field| &field.extent));
            extents.map(|lines| u64::from(if lines.codec == Codec::Columnar { lines.stored_len } else { lines.raw_len })).sum()
        }
        _ => unit.weight(&reading.needs),
    }
}

impl Returned {
    /// Returns false and adds nothing if the state cannot be decoded.
    fn add(&mut self, counting: &Counting, part: Option<usize>, counted: &CountedFragment) -> Result<bool, QueryError> {
        let empty = serve::empty_state(counting.leaf(), part.map(|part| counting.times_of(part)));
        let Some(state) = empty.and_then(|empty| empty.with_encoded(&counted.state)) else { return Ok(false) };
        match part {
            Some(part) => counting.finish_part(part, vec![MetricState(state)], true, &mut self.state)?,
            None => self.state.0.merge(state)?,
        }
        self.held.resize(self.state.heap_bytes() as u64)?;
        self.stats.blocks_read += counted.blocks;
        self.stats.compressed_bytes += counted.stored_bytes;
        self.stats.object_lines += counted.lines;
        self.stats.object_bytes += counted.line_bytes;
        self.stats.post_filter_lines += counted.matched_lines;
        Ok(true)
    }
}

#[cfg(test)]
mod tests;
