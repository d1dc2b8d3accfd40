use super::ip::IpPattern;
use super::pattern_filter::LinePattern;
use super::probe::{self, Probe};
use crate::ast::{LineFilter, LineOp, LineOperand};
use crate::exec::batch::{Lines, Selection};
use crate::exec::pattern;
use crate::regex::{Piece, QueryScope, Simple, simplify};
use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind, packed};
use memchr::memmem;
use regex::bytes::Regex;
use skald_block::{ColumnarFrame, FilterQuery, Match};
use std::ops::Range;

/// Prefilters shorter than this hit nearly every line and cost more than they save.
const PREFILTER_LEN_MIN: usize = 2;

/// So many literals of up to this length are searched with vector instructions, if the processor has them.
const FEW_LITERALS: usize = 8;
const FEW_LITERALS_LEN_MAX: usize = 64;

/// Maximum cost of building a DFA for literal search.
const DFA_STEPS_MAX: usize = 1 << 20;

/// A compiled line filter.
///
/// It searches many concatenated lines at once and maps hits to rows. A line is tested individually only if a hit makes it a candidate for
/// a regular expression, or if there is no required literal.
#[derive(Debug, Clone)]
pub(crate) struct LineMatcher {
    negated: bool,
    /// Any of them may match. Empty matches every line.
    tests: Vec<LineTest>,
    /// A necessary condition for any of the tests to match.
    probe: Probe,
    /// Whether that condition is sufficient too, because all operands are literals.
    is_literal: bool,
}

#[derive(Debug, Clone)]
enum LineTest {
    Literals(Searcher),
    /// Tests individual lines: those found by the prefilter, or all if there is none.
    Each {
        prefilter: Option<Searcher>,
        test: EachTest,
    },
}

/// A test of one line.
#[derive(Debug, Clone)]
enum EachTest {
    NonEmpty,
    Regex(Regex),
    Pattern(LinePattern),
    Ip(IpPattern),
}

impl EachTest {
    fn matches(&self, line: &[u8]) -> bool {
        match self {
            EachTest::NonEmpty => !line.is_empty(),
            EachTest::Regex(regex) => regex.is_match(line),
            EachTest::Pattern(pattern) => pattern.matches(line),
            EachTest::Ip(pattern) => pattern.found_in(line),
        }
    }
}

/// Finds literals in concatenated lines.
#[derive(Debug, Clone)]
enum Searcher {
    One(Box<memmem::Finder<'static>>),
    /// For these, an automaton would skip to bytes that are rare in prose, such as digits. Logs are full of them.
    Few(packed::Searcher),
    Many(AhoCorasick),
    Folded(Regex),
}

impl LineMatcher {
    /// The error is a message for the user.
    pub(crate) fn compile(filter: &LineFilter) -> Result<Self, String> {
        let negated = matches!(filter.op, LineOp::NotContains | LineOp::NotRegex | LineOp::NotPattern);
        let mut parts = OperandGroups::default();
        for operand in &filter.operands {
            match (operand, filter.op) {
                (LineOperand::Ip(text), LineOp::Contains | LineOp::NotContains) => parts.add_ip(text)?,
                (LineOperand::Ip(_), _) => return Err("ip: invalid operation".to_owned()),
                (LineOperand::Text(text), LineOp::Contains | LineOp::NotContains) => parts.add_literal(text.clone(), false),
                (LineOperand::Text(text), LineOp::Regex | LineOp::NotRegex) => parts.add_regex(text)?,
                (LineOperand::Text(text), LineOp::Pattern | LineOp::NotPattern) => parts.add_pattern(text)?,
            }
        }
        Self::of_operands(parts, negated)
    }

    /// Passes the lines that have one of `texts` in any case.
    pub(crate) fn caseless(texts: Vec<String>) -> Result<Self, String> {
        let mut parts = OperandGroups::default();
        texts.into_iter().for_each(|text| parts.add_literal(text, true));
        Self::of_operands(parts, false)
    }

    fn of_operands(parts: OperandGroups, negated: bool) -> Result<Self, String> {
        let probe = if parts.is_empty() { Probe::ANYTHING } else { Probe::any(parts.probes.clone()) };
        let is_literal = parts.literals.len() + parts.folded.len() == parts.probes.len();
        Ok(LineMatcher { negated, tests: parts.into_tests()?, probe, is_literal })
    }

    /// Whether each row of a frame passes. `None` if its shapes and words cannot tell.
    pub(crate) fn search(&self, frame: &mut ColumnarFrame<'_>) -> Option<Vec<Match>> {
        let mut found = frame.matches(&line_query(&self.probe)).ok()??;
        let (missing, present) = if self.negated { (Match::Certain, Match::No) } else { (Match::No, Match::Certain) };
        let outcomes = [missing, Match::Maybe, if self.is_literal { present } else { Match::Maybe }];
        found.iter_mut().for_each(|found| *found = outcomes[*found as usize]);
        Some(found)
    }

    /// The literals that [`LineMatcher::search`] looks for, and whether finding one decides a row.
    pub(crate) fn searched_literals(&self) -> (Vec<Vec<u8>>, bool) {
        let mut literals = Vec::new();
        self.probe.add_literals(&mut literals);
        (literals, self.is_literal)
    }

    /// A necessary condition for a line to pass.
    pub(crate) fn probe(&self) -> &Probe {
        if self.negated { const { &Probe::ANYTHING } } else { &self.probe }
    }

    /// Whether every line passes.
    pub(crate) fn is_always_true(&self) -> bool {
        self.tests.is_empty() && !self.negated
    }

    /// The selected rows whose lines pass.
    pub(crate) fn filter(&self, lines: &Lines<'_>, selection: &Selection) -> Selection {
        let len = lines.ends.len();
        if self.tests.is_empty() {
            return if self.negated { Selection::Rows(Vec::new()) } else { selection.clone() };
        }
        let mut matched = self.tests[0].matching(lines, selection);
        for test in &self.tests[1..] {
            let rest = without(selection, len, &matched);
            matched.extend(test.matching(lines, &rest));
            matched.sort_unstable();
        }
        if self.negated { without(selection, len, &matched) } else { Selection::Rows(matched) }
    }

    /// Whether one line passes.
    pub(crate) fn matches(&self, line: &[u8]) -> bool {
        (self.tests.is_empty() || self.tests.iter().any(|test| test.matches(line))) != self.negated
    }
}

fn line_query(probe: &Probe) -> FilterQuery {
    match probe {
        Probe::All(members) => FilterQuery::And(members.iter().map(line_query).collect()),
        Probe::Any(members) => FilterQuery::Or(members.iter().map(line_query).collect()),
        Probe::Contains { literal, ignore_case } => FilterQuery::Contains { literal: literal.clone(), ignore_case: *ignore_case },
        Probe::Shows { written, .. } => line_query(written),
        Probe::MetadataEquals { .. }
        | Probe::HasMetadata { .. }
        | Probe::MetadataContains { .. }
        | Probe::PlainText
        | Probe::FieldEquals { .. } => FilterQuery::And(Vec::new()),
    }
}

/// The selected rows that are not in `gone` (ascending).
fn without(selection: &Selection, len: usize, gone: &[u32]) -> Selection {
    let mut gone = gone.iter().peekable();
    selection.filter(len, |row| {
        let is_gone = gone.peek().is_some_and(|next| **next as usize == row);
        if is_gone {
            gone.next();
        }
        !is_gone
    })
}

/// A filter's operands, grouped by search method. Operands that match everything are discarded.
#[derive(Default)]
struct OperandGroups {
    literals: Vec<String>,
    folded: Vec<String>,
    regexes: Vec<(Regex, Probe)>,
    patterns: Vec<(LinePattern, Probe)>,
    addresses: Vec<IpPattern>,
    non_empty: bool,
    probes: Vec<Probe>,
}

impl OperandGroups {
    fn is_empty(&self) -> bool {
        self.probes.is_empty()
    }

    fn add_literal(&mut self, text: String, fold: bool) {
        if text.is_empty() {
            return;
        }
        self.probes.push(Probe::Contains { literal: text.clone().into_bytes(), ignore_case: fold });
        if fold { self.folded.push(text) } else { self.literals.push(text) }
    }

    fn add_regex(&mut self, pattern: &str) -> Result<(), String> {
        match simplify(pattern) {
            Some(Simple::Anything) => {}
            Some(Simple::Any(pieces)) => pieces.into_iter().for_each(|piece| match piece {
                Piece::NonEmpty => {
                    self.non_empty = true;
                    self.probes.push(Probe::ANYTHING);
                }
                Piece::Literal { text, fold, .. } => self.add_literal(text, fold),
            }),
            None => {
                let regex = pattern::compile(pattern)?;
                let probe = probe::required(pattern);
                self.probes.push(probe.clone());
                self.regexes.push((regex, probe));
            }
        }
        Ok(())
    }

    fn add_pattern(&mut self, text: &str) -> Result<(), String> {
        let pattern = LinePattern::parse(text)?;
        let probe = Probe::all(pattern.literals().map(|literal| Probe::Contains { literal: literal.to_vec(), ignore_case: false }));
        self.probes.push(probe.clone());
        self.patterns.push((pattern, probe));
        Ok(())
    }

    fn add_ip(&mut self, text: &str) -> Result<(), String> {
        self.addresses.push(IpPattern::parse(text)?);
        self.probes.push(Probe::ANYTHING);
        Ok(())
    }

    fn into_tests(self) -> Result<Vec<LineTest>, String> {
        let mut tests = Vec::new();
        if self.non_empty {
            tests.push(LineTest::Each { prefilter: None, test: EachTest::NonEmpty });
        }
        if !self.literals.is_empty() {
            tests.push(LineTest::Literals(Searcher::literals(self.literals.iter().map(String::as_bytes))));
        }
        if !self.folded.is_empty() {
            tests.push(LineTest::Literals(Searcher::Folded(folded_regex(&self.folded)?)));
        }
        let each = |prefilter, test| LineTest::Each { prefilter, test };
        tests.extend(self.regexes.into_iter().map(|(regex, probe)| each(prefilter(&probe), EachTest::Regex(regex))));
        tests.extend(self.patterns.into_iter().map(|(pattern, probe)| each(prefilter(&probe), EachTest::Pattern(pattern))));
        tests.extend(self.addresses.into_iter().map(|address| each(None, EachTest::Ip(address))));
        Ok(tests)
    }
}

fn prefilter(probe: &Probe) -> Option<Searcher> {
    let literals = probe.best_literals();
    if literals.is_empty() || literals.iter().any(|(literal, _)| literal.len() < PREFILTER_LEN_MIN) {
        return None;
    }
    if literals.iter().all(|(_, fold)| !fold) {
        return Some(Searcher::literals(literals.into_iter().map(|(literal, _)| literal)));
    }
    let branch = |(literal, fold): &(&[u8], bool)| {
        let text = regex::escape(std::str::from_utf8(literal).ok()?);
        Some(if *fold { format!("(?i:{text})") } else { text })
    };
    let branches: Option<Vec<String>> = literals.iter().map(branch).collect();
    pattern::compile(&branches?.join("|")).ok().map(Searcher::Folded)
}

/// Matches any of `texts` case-insensitively.
fn folded_regex(texts: &[String]) -> Result<Regex, String> {
    let mut texts: Vec<&String> = texts.iter().collect();
    texts.sort_by_key(|text| text.len());
    let branches: Vec<String> = texts.iter().map(|text| folded_pattern(text)).collect();
    pattern::compile(&branches.join("|"))
}

/// A case-insensitive pattern for `text`.
pub(crate) fn folded_pattern(text: &str) -> String {
    format!("(?i:{})", regex::escape(text))
}

impl LineTest {
    fn matches(&self, line: &[u8]) -> bool {
        match self {
            LineTest::Literals(searcher) => searcher.find(line, 0).is_some(),
            LineTest::Each { test, .. } => test.matches(line),
        }
    }

    /// The selected rows that match, ascending.
    fn matching(&self, lines: &Lines<'_>, selection: &Selection) -> Vec<u32> {
        let mut matched = Vec::new();
        for run in selection.runs(lines.ends.len()) {
            match self {
                LineTest::Literals(searcher) => searcher.each_row(lines, run, |row| matched.push(row as u32)),
                LineTest::Each { prefilter: Some(searcher), test } => searcher.each_row(lines, run, |row| {
                    if test.matches(lines.line(row)) {
                        matched.push(row as u32);
                    }
                }),
                LineTest::Each { prefilter: None, test } => {
                    matched.extend(run.filter(|row| test.matches(lines.line(*row))).map(|row| row as u32));
                }
            }
        }
        matched
    }
}

impl Searcher {
    /// Any of `literals`, none of which is empty.
    fn literals<'a>(literals: impl Iterator<Item = &'a [u8]>) -> Searcher {
        // A shorter literal must win over a longer one at the same place: the longer may cross the end of a line.
        let mut literals: Vec<&[u8]> = literals.collect();
        literals.sort_by_key(|literal| literal.len());
        literals.dedup();
        if let [literal] = literals.as_slice() {
            return Searcher::One(Box::new(memmem::Finder::new(literal).into_owned()));
        }
        let are_few = literals.len() <= FEW_LITERALS && literals.iter().all(|literal| literal.len() <= FEW_LITERALS_LEN_MAX);
        if are_few && let Some(searcher) = packed::Searcher::new(&literals) {
            QueryScope::measure(|| searcher.memory_usage());
            return Searcher::Few(searcher);
        }
        let built = AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).kind(Some(automaton_kind(&literals))).build(&literals);
        let automaton = built.expect("the literals of a query of bounded length fit an automaton");
        QueryScope::measure(|| automaton.memory_usage());
        Searcher::Many(automaton)
    }

    fn find(&self, bytes: &[u8], at: usize) -> Option<Range<usize>> {
        match self {
            Searcher::One(finder) => finder.find(&bytes[at..]).map(|start| at + start..at + start + finder.needle().len()),
            Searcher::Few(searcher) => searcher.find_in(bytes, (at..bytes.len()).into()).map(|hit| hit.range()),
            Searcher::Many(automaton) => automaton.find(aho_corasick::Input::new(bytes).span(at..bytes.len())).map(|hit| hit.range()),
            Searcher::Folded(regex) => regex.find_at(bytes, at).map(|hit| hit.range()),
        }
    }

    /// Calls `on_row` for each row of `run` whose line holds a literal, ascending.
    fn each_row(&self, lines: &Lines<'_>, run: Range<usize>, mut on_row: impl FnMut(usize)) {
        let bytes = &lines.bytes[..lines.ends[run.end - 1] as usize];
        let (mut row, mut at) = (run.start, lines.start_of(run.start));
        while row < run.end {
            let Some(hit) = self.find(bytes, at) else { return };
            row = row_of(lines.ends, row, hit.start);
            let line_end = lines.ends[row] as usize;
            if hit.end <= line_end {
                on_row(row);
                at = line_end;
                row += 1;
            } else {
                at = hit.start + 1;
            }
        }
    }
}

/// Picks the fastest automaton that is cheap to build. Building a DFA costs states × distinct bytes × longest literal.
fn automaton_kind(literals: &[&[u8]]) -> AhoCorasickKind {
    let states: usize = literals.iter().map(|literal| literal.len()).sum();
    let longest = literals.iter().map(|literal| literal.len()).max().unwrap_or(0);
    let mut occurs = [false; 256];
    literals.iter().flat_map(|literal| literal.iter()).for_each(|byte| occurs[usize::from(*byte)] = true);
    let bytes = occurs.iter().filter(|occurs| **occurs).count();
    let steps = states.saturating_mul(longest).saturating_mul(bytes);
    if steps <= DFA_STEPS_MAX { AhoCorasickKind::DFA } else { AhoCorasickKind::ContiguousNFA }
}

/// The row, not before `row`, whose line holds the byte at `at`.
fn row_of(ends: &[u32], mut row: usize, at: usize) -> usize {
    let mut step = 1;
    while row + step < ends.len() && ends[row + step - 1] as usize <= at {
        row += step;
        step *= 2;
    }
    let window = &ends[row..(row + step).min(ends.len())];
    row + window.partition_point(|end| *end as usize <= at)
}

#[cfg(test)]
mod tests;
