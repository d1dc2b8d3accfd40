#!/usr/bin/env python3
"""Breaks each rule of the cluster on purpose, and reports whether the simulation notices: in a scripted scenario, or after how many seeds.

All breaks are built at once, each behind a switch. This changes the sources, and changes them back: run it on a tree without other changes.
Exits with 1 if a break goes unnoticed.
"""

import argparse
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BUILD = ["cargo", "test", "--workspace", "--test", "simulation", "--no-run"]
SCENARIOS = "chaos::scenarios"
SEEDED = "every_acknowledged_entry"
SWITCH = "SKALD_BROKEN_RULE"
NO_BREAK = -1


@dataclass(frozen=True)
class Break:
    """A rule, and a change of one place that breaks it where `BROKEN` holds."""

    rule: str
    file: str
    sound: str
    broken: str


BREAKS = [
    Break(
        "a push is on the disks of a quorum before it is acknowledged",
        "crates/server/skald-replicas/src/push.rs",
        "Votes::new(plan.quorum,",
        "Votes::new(if BROKEN { 1 } else { plan.quorum },",
    ),
    Break(
        "the copies of an entry are in different zones",
        "crates/server/skald-ring/src/view.rs",
        "&self.claims.of(self).walk(part_token(tenant, 0), size)",
        "&if BROKEN { self.claims.of(self).walk(0, usize::MAX).concat().into_iter().map(|place| vec![place]).collect() }"
        " else { self.claims.of(self).walk(part_token(tenant, 0), size) }",
    ),
    Break(
        "an ingester syncs its log before it answers",
        "crates/base/skald-wal/src/writer.rs",
        'segment.file.sync().context("sync", &segment.path)?;',
        'if !BROKEN { segment.file.sync().context("sync", &segment.path)?; }',
    ),
    Break(
        "the log goes only after its objects are on the disk",
        "crates/server/skald-ingester/src/flush.rs",
        "self.catalog.publish(name, object).await.map_err(FlushError::Publish)?;",
        "if let Err(error) = self.catalog.publish(name, object).await && !BROKEN { return Err(FlushError::Publish(error)); }",
    ),
    Break(
        "an answer is complete only while fewer zones than a quorum are missing",
        "crates/server/skald-ring/src/view.rs",
        "zones.len() < self.quorum() && self",
        "zones.len() < self.quorum() + usize::from(BROKEN) && self",
    ),
    Break(
        "a lost disk counts as missing until the others have stored what they had",
        "crates/server/skald-ring/src/rules.rs",
        "is_lost(member) && member.state == MemberState::Joining)",
        "is_lost(member) && (BROKEN || member.state == MemberState::Joining))",
    ),
    Break(
        "a lost disk is remembered until the others have stored what they had",
        "crates/server/skald-ring/src/rules.rs",
        "is_some_and(|progress| progress.stored >= number)",
        "is_some_and(|progress| BROKEN || progress.stored >= number)",
    ),
    Break(
        "a disk that was restored from an older copy counts as lost",
        "crates/server/skald-ring/src/membership/task.rs",
        "if known.counter_of(disk) > counter {",
        "if known.counter_of(disk) > counter && !BROKEN {",
    ),
    Break(
        "a log that ends before what a distributor witnessed counts as lost",
        "crates/server/skald-ring/src/membership/task.rs",
        "log.is_some_and(is_beyond)",
        "log.is_some_and(is_beyond) && !BROKEN",
    ),
    Break(
        "a log that is behind its data directory counts as lost",
        "crates/server/skald-ring/src/membership/task.rs",
        "log.start.position < self.position_at_start",
        "log.start.position < self.position_at_start && !BROKEN",
    ),
    Break(
        "a clone of a live member takes no place",
        "crates/server/skald-ring/src/known.rs",
        "self.alive.contains_key(&Role::Ingester.record(ingester))",
        "self.alive.contains_key(&Role::Ingester.record(ingester)) && !BROKEN",
    ),
    Break(
        "objects that wait under a lost identity are read",
        "crates/server/skald-replicas/src/queued.rs",
        "(!is_known ||",
        "(!is_known && !BROKEN ||",
    ),
    Break(
        "only the ring's store is used",
        "crates/server/skald-node/src/cluster/store_check.rs",
        "match has_token(store, &claim.token).await? {",
        "match has_token(store, &claim.token).await? || BROKEN {",
    ),
    Break(
        "a disk whose log lost records counts as lost",
        "crates/server/skald-node/src/cluster/member.rs",
        "recover(found).await?.lost_records > 0 {",
        "recover(found).await?.lost_records > 0 && !BROKEN {",
    ),
    Break(
        "an ingester refuses a push that counts on a lost disk",
        "crates/server/skald-replicas/src/member.rs",
        "self.views.allows(*view, disks).await)",
        "(BROKEN || self.views.allows(*view, disks).await))",
    ),
    Break(
        "an ingester refuses a push for the disk that was at its address before",
        "crates/server/skald-replicas/src/member.rs",
        "!(disks.contains(&self.disk)",
        "!((BROKEN || disks.contains(&self.disk))",
    ),
    Break(
        "an answer from the wrong disk does not count",
        "crates/server/skald-replicas/src/select.rs",
        "|covered| covered.disk != disk",
        "|covered| covered.disk != disk && !BROKEN",
    ),
    Break(
        "a new ingester takes pushes once a quorum has saved that it is there",
        "crates/server/skald-ring/src/rules.rs",
        "if is_widely_saved(known, current, member.since) =>",
        "if BROKEN || is_widely_saved(known, current, member.since) =>",
    ),
    Break(
        "a querier that hears of a newer ring reads it before an answer counts as complete",
        "crates/server/skald-replicas/src/asking.rs",
        "if heard <= view.number || behind.is_some() {",
        "if heard <= view.number || behind.is_some() || BROKEN {",
    ),
    Break(
        "a ring that etcd lost is in dispute until it is put back",
        "crates/server/skald-ring/src/view.rs",
        "!self.is_contested && self.can_lack",
        "(BROKEN || !self.is_contested) && self.can_lack",
    ),
    Break(
        "a ring is restored only when no member can have a newer one",
        "crates/server/skald-ring/src/put_back.rs",
        "!lost.iter().all(is_heard)",
        "!(BROKEN || lost.iter().all(is_heard))",
    ),
    Break(
        "an ingester that leaves has stored everything",
        "crates/server/skald-node/src/cluster/member.rs",
        "(0, true) => self.membership.leave().await,",
        "(left, true) if left == 0 || BROKEN => self.membership.leave().await,",
    ),
    Break(
        "queued objects are read from their ingester",
        "crates/server/skald-store/src/catalog/reading.rs",
        "if live.contains(path.as_str()) || slot.absorbs(name) {",
        "if live.contains(path.as_str()) || slot.absorbs(name) || BROKEN {",
    ),
    Break(
        "a listing older than the ingesters' upload history is renewed",
        "crates/server/skald-store/src/catalog/reading.rs",
        "reported.reaches_back.min(SERVES)",
        "if BROKEN { SERVES } else { reported.reaches_back.min(SERVES) }",
    ),
    Break(
        "after a change of the ring the bucket is listed again",
        "crates/server/skald-replicas/src/select.rs",
        "by.reaches_back = by.reaches_back.min(since_change)",
        "if !BROKEN { by.reaches_back = by.reaches_back.min(since_change) }",
    ),
    Break(
        "a copy is left out only where its digests are those of another",
        "crates/server/skald-querier/src/sources/copies/minutes.rs",
        "fuller.contains(replica)",
        "BROKEN || fuller.contains(replica)",
    ),
    Break(
        "only one of two racing compactors publishes",
        "crates/server/skald-store/src/manifest/publish.rs",
        "let put = store.put_if_absent(&path, bytes).await;",
        "let put = if BROKEN { store.put(&path, bytes).await } else { store.put_if_absent(&path, bytes).await };",
    ),
    Break(
        "a tail reports when too few ingesters can be followed",
        "crates/server/skald-replicas/src/tail.rs",
        "|view| view.is_complete(&names)",
        "|view| BROKEN || view.is_complete(&names)",
    ),
    Break(
        "an earlier layout of zones is forgotten once everything is stored",
        "crates/server/skald-ring/src/view.rs",
        ".chain(layouts)",
        ".chain(layouts.filter(|_| !BROKEN))",
    ),
    Break(
        "a watch of etcd starts again if etcd went back before it began",
        "crates/server/skald-ring/src/ring.rs",
        "let known = RingRecords::of(self.0.records.read().await?)?;\n        if known",
        "let known = RingRecords::of(if BROKEN { first } else { self.0.records.read().await? })?;\n        if known",
    ),
    Break(
        "a saved ring is not given up for one that has only joining members",
        "crates/server/skald-ring/src/ring.rs",
        "&& is_working &&",
        "&& (BROKEN || is_working) &&",
    ),
    Break(
        "a share that another querier does not read is taken back",
        "crates/server/skald-querier/src/queries/sharing/waves.rs",
        "Ok((None, here.await?))\n",
        "Ok((None, if BROKEN { Scanned::new(self.job.empty(), self.caller.work())? } else { here.await? }))\n",
    ),
    Break(
        "a share is also read here once half of the time has passed",
        "crates/server/skald-querier/src/queries/sharing/waves.rs",
        "|left| left / 2",
        "|left| if BROKEN { left } else { left / 2 }",
    ),
    Break(
        "an ingester that is leaving refuses pushes, also after a restart",
        "crates/server/skald-replicas/src/member.rs",
        "== Some(MemberState::Leaving)",
        "== Some(MemberState::Leaving) && !BROKEN",
    ),
    Break(
        "a ring with only joining members gives no complete answer",
        "crates/server/skald-ring/src/view.rs",
        "self.is_working() &&",
        "(BROKEN || self.is_working()) &&",
    ),
    Break(
        "a replica is left out only where its tallies are those of another",
        "crates/server/skald-rpc/src/copies.rs",
        "known.contains(&tally.sum)",
        "known.contains(&tally.sum) || (BROKEN && !known.is_empty())",
    ),
    Break(
        "tallies do not cover what an ingester took before its restart",
        "crates/server/skald-ingester/src/tallies.rs",
        "get_or_insert(generation)",
        "get_or_insert(if BROKEN { Generation(0) } else { generation })",
    ),
    Break(
        "if the replica chosen by tallies fails, all are asked again",
        "crates/server/skald-replicas/src/select.rs",
        "Ok(()) => {}",
        "Ok(()) => {} Err(_) if BROKEN => {}",
    ),
    Break(
        "a push is repeated if its ingester lost its lease before the answer came",
        "crates/server/skald-replicas/src/push.rs",
        "views.lease_of(id) == lease",
        "views.lease_of(id) == lease || BROKEN",
    ),
    Break(
        "an ingester's counts are used only if no other source overlaps them",
        "crates/server/skald-querier/src/sources/copies/counted.rs",
        "sources.streams.iter().any(overlaps)",
        "sources.streams.iter().any(overlaps) && !BROKEN",
    ),
    Break(
        "an ingester's counts have a retried entry once",
        "crates/server/skald-ingester/src/pushdown/counts.rs",
        "if !repeats.is_empty() {",
        "if !repeats.is_empty() && !BROKEN {",
    ),
    Break(
        "a querier that hangs is waited for only once",
        "crates/server/skald-querier/src/queries/sharing/mod.rs",
        "keep_only(&peers)",
        "keep_only(if BROKEN { &[] } else { &peers })",
    ),
]


def with_switches() -> dict[Path, str]:
    """The files with all breaks, each behind the switch that has its number."""
    files: dict[Path, str] = {}
    for number, rule in enumerate(BREAKS):
        path = ROOT / rule.file
        text = files.get(path) or path.read_text()
        if text.count(rule.sound) != 1:
            sys.exit(f"{rule.file} has not exactly one place with {rule.sound!r}")
        switch = f'std::env::var_os("{SWITCH}").is_some_and(|rule| rule == "{number}")'
        files[path] = text.replace(rule.sound, rule.broken.replace("BROKEN", switch))
    return files


def build() -> Path:
    """The program of the simulation, with all rules in it that can be broken."""
    files = with_switches()
    sound = {path: path.read_text() for path in files}
    try:
        for path, text in files.items():
            path.write_text(text)
        built = subprocess.run(BUILD, cwd=ROOT, capture_output=True, text=True, check=False)
    finally:
        for path, text in sound.items():
            path.write_text(text)
    program = re.search(r"tests/suite/main\.rs \((.+)\)", built.stderr)
    if program is None:
        sys.exit(built.stderr)
    return ROOT / program.group(1)


@cache
def fails(program: Path, tests: str, number: int, seed: int = 0) -> bool:
    """Whether one of the tests fails with a rule broken."""
    env = {**os.environ, SWITCH: str(number), "SKALD_SIM_FIRST": str(seed), "SKALD_SIM_SEEDS": "1"}
    return subprocess.run([program, tests], cwd=ROOT / "crates/dev/skald-sim", capture_output=True, check=False, env=env).returncode != 0


def notices(program: Path, tests: str, number: int, seed: int = 0) -> bool:
    """Whether the tests fail because of the break."""
    if not fails(program, tests, number, seed):
        return False
    if fails(program, tests, NO_BREAK, seed):
        sys.exit(f"{tests} fails with seed {seed} although no rule is broken")
    return True


def noticed_by(program: Path, number: int, most: int) -> str | None:
    """Runs the scenarios with a rule broken, and then the simulation seed by seed."""
    if notices(program, SCENARIOS, number):
        return "a scenario"
    return next((str(seed + 1) for seed in range(most) if notices(program, SEEDED, number, seed)), None)


def main() -> None:
    """Prints a row for each rule."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="only check that every break still applies to the sources")
    parser.add_argument("seeds", nargs="?", type=int, default=500, help="most seeds for a rule")
    parser.add_argument("words", nargs="*", default=[""], help="try only the rules that have one of these")
    arguments = parser.parse_args()
    if arguments.check:
        with_switches()
        return
    tried = [number for number, rule in enumerate(BREAKS) if any(word in rule.rule for word in arguments.words)]
    if not tried:
        parser.error("no rule has one of these words")
    program = build()
    unnoticed = 0
    print("| rule | noticed by a scenario, or after so many seeds |\n|---|---|", flush=True)
    with ThreadPoolExecutor(os.cpu_count()) as threads:
        results = threads.map(lambda number: noticed_by(program, number, arguments.seeds), tried)
        for number, noticed in zip(tried, results, strict=True):
            print(f"| {BREAKS[number].rule} | {noticed or f'not within {arguments.seeds}'} |", flush=True)
            if noticed is None:
                unnoticed += 1
    if unnoticed:
        sys.exit(f"{unnoticed} of {len(tried)} breaks went unnoticed")


if __name__ == "__main__":
    main()
