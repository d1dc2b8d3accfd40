//! Builds a column's dictionary. A value is stored verbatim if that is smaller than a pattern with numbers.

use super::numbers::{self, Coding};
use super::{END, pattern};
use rustc_hash::FxHashMap;
use std::cmp::Reverse;

/// A field with at most this many distinct values gets no patterns, so that queries evaluate each value once.
const FIELD_WORDS: usize = 32;
/// Minimum number of values worth a pattern.
const PATTERN_VALUES_MIN: usize = 4;
/// Approximate size of a compressed word, excluding its digits.
const WORD_BITS: usize = 12;

/// Distinct strings, numbered by first appearance.
pub(super) struct Distinct<'a> {
    pub(super) texts: Vec<&'a [u8]>,
    /// Occurrences of each string.
    pub(super) counts: Vec<u32>,
    /// The number assigned to each input string.
    pub(super) ids: Vec<u32>,
}

impl<'a> Distinct<'a> {
    pub(super) fn of(all: impl ExactSizeIterator<Item = &'a [u8]>) -> Self {
        let mut numbers = FxHashMap::with_capacity_and_hasher(all.len(), Default::default());
        let (mut texts, mut counts) = (Vec::new(), Vec::new());
        let number = |text| {
            let id = *numbers.entry(text).or_insert_with(|| {
                texts.push(text);
                counts.push(0);
                texts.len() as u32 - 1
            });
            counts[id as usize] += 1;
            id
        };
        let ids = all.map(number).collect();
        Distinct { texts, counts, ids }
    }

    /// Reorders for storage: frequent strings get the one-byte numbers, and similar strings are adjacent.
    pub(super) fn sorted(self) -> Self {
        let mut order: Vec<usize> = (0..self.texts.len()).collect();
        order.sort_by_key(|id| Reverse(self.counts[*id]));
        let (frequent, rare) = order.split_at_mut(self.texts.len().min(255));
        frequent.sort_unstable_by_key(|id| self.texts[*id]);
        rare.sort_unstable_by_key(|id| self.texts[*id]);
        let mut ranks = vec![0; order.len()];
        order.iter().enumerate().for_each(|(rank, id)| ranks[*id] = rank as u32);
        Distinct {
            texts: order.iter().map(|id| self.texts[*id]).collect(),
            counts: order.iter().map(|id| self.counts[*id]).collect(),
            ids: self.ids.iter().map(|id| ranks[*id as usize]).collect(),
        }
    }
}

/// A column, ready to be written.
pub(super) struct Dictionary {
    /// The words, each terminated by [`END`].
    pub(super) text: Vec<u8>,
    pub(super) words: usize,
    pub(super) ids: Vec<u32>,
    pub(super) numbers: Vec<u8>,
}

impl Dictionary {
    pub(super) fn of(values: &[&[u8]], is_field: bool) -> Self {
        let distinct = Distinct::of(values.iter().copied());
        let masked = masked(&distinct.texts);
        let mut word_of = distinct.texts.clone();
        if !is_field || distinct.texts.len() > FIELD_WORDS.min(values.len() / 8) {
            let patterns = Distinct::of(cut_like(&masked, &distinct.texts));
            let mut groups = vec![Vec::new(); patterns.texts.len()];
            let shared = distinct.ids.iter().map(|id| (*id as usize, patterns.ids[*id as usize] as usize));
            shared.filter(|(_, pattern)| patterns.counts[*pattern] > 1).for_each(|(id, pattern)| groups[pattern].push(id));
            for (pattern, group) in patterns.texts.iter().zip(groups).filter(|(_, group)| !group.is_empty()) {
                cheaper_as_numbers(pattern, group, &distinct).into_iter().for_each(|id| word_of[id] = pattern);
            }
        }
        let words = Distinct::of(distinct.ids.iter().map(|id| word_of[*id as usize])).sorted();
        let text = words.texts.iter().flat_map(|word| [*word, &[END]]).collect::<Vec<_>>().concat();
        Dictionary { text, words: words.texts.len(), numbers: numbers_of(&words, values), ids: words.ids }
    }
}

/// The concatenated patterns of `values`. Hex letters become holes only if few values share the decimal pattern.
fn masked(values: &[&[u8]]) -> Vec<u8> {
    let mut masked = Vec::new();
    values.iter().for_each(|value| pattern::mask_decimal(&mut masked, value));
    let Distinct { counts, ids, .. } = Distinct::of(cut_like(&masked, values));
    let mut start = 0;
    for (value, id) in values.iter().zip(ids) {
        if (counts[id as usize] as usize) < PATTERN_VALUES_MIN {
            pattern::mask_hex(&mut masked[start..start + value.len()]);
        }
        start += value.len();
    }
    masked
}

fn cut_like<'a>(mut bytes: &'a [u8], values: &[&[u8]]) -> impl ExactSizeIterator<Item = &'a [u8]> {
    values.iter().map(move |value| bytes.split_off(..value.len()).expect("a pattern is as long as its value"))
}

/// Filters a pattern's values, given in row order, to those not worth their own word.
fn cheaper_as_numbers(pattern: &[u8], mut group: Vec<usize>, values: &Distinct<'_>) -> Vec<usize> {
    let (all, mut bits) = (group.len(), 0);
    for holes in pattern::holes(pattern) {
        bits += Coding::best(&group.iter().map(|id| holes.read(values.texts[*id])).collect::<Vec<_>>()).1;
    }
    let bits = bits / all;
    group.retain(|id| {
        let count = values.counts[*id] as usize;
        // A word stores its digits once, but each row needs some bits to refer to it.
        count == 1 || count * bits <= WORD_BITS + bits + count * ((all / count).ilog2() as usize + 1)
    });
    if group.len() < PATTERN_VALUES_MIN { Vec::new() } else { group }
}

/// Encodes the number sequences that fill each pattern's holes.
fn numbers_of(words: &Distinct<'_>, values: &[&[u8]]) -> Vec<u8> {
    let mut groups: Vec<_> = words.texts.iter().map(|word| pattern::holes(word).next().map(|_| Vec::new())).collect();
    for (value, id) in values.iter().zip(&words.ids) {
        groups[*id as usize].iter_mut().for_each(|group| group.push(*value));
    }
    let mut out = Vec::new();
    for (word, group) in words.texts.iter().zip(groups).filter_map(|(word, group)| Some((word, group?))) {
        pattern::holes(word).for_each(|holes| numbers::put(&mut out, &group.iter().map(|value| holes.read(value)).collect::<Vec<_>>()));
    }
    out
}
