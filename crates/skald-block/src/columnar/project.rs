//! Lines with only the fields that a query uses: `{"status":500}` in place of the whole object.
//!
//! The query's own parser reads them, so there is no second JSON or logfmt implementation that could disagree. The short lines repeat
//! often, and each distinct one is assembled once.

use super::frame::counts;
use super::render::is_pattern;
use super::shape::{Shape, Shapes};
use super::{COLUMNS_MAX, ColumnarFrame, SLOT, Syntax, Text};
use crate::FormatError;
use rustc_hash::FxHashMap;
use std::ops::Range;

/// Maximum number of word combinations deduplicated per frame. Shapes with more get one line per row.
const COMBINATIONS_MAX: usize = 1 << 14;

/// Which fields a reader needs.
pub trait FieldChoice {
    /// Whether fields may be left out of lines of this syntax.
    fn reduces(&self, syntax: Syntax) -> bool;
    /// Whether the value at this key path is needed. For an object, this means all of it.
    fn needs(&self, path: &[&[u8]]) -> bool;
}

/// The reduced line of each row. Lines that have no fields are whole.
#[derive(Debug)]
pub struct Projection {
    pub lines: Text,
    /// For each row of the frame, its index in `lines`. Meaningless for rows that were not requested.
    pub ids: Vec<u32>,
}

impl ColumnarFrame<'_> {
    /// Reads only the chosen fields of `rows`, and no page of another field. `None` if no line can be reduced, and the frame has no pages.
    ///
    /// # Errors
    /// If the frame is corrupt.
    pub fn project(&mut self, choice: &dyn FieldChoice, rows: Range<usize>) -> Result<Option<Projection>, FormatError> {
        let used = counts(&self.rows[rows.clone()], self.shapes.list.len());
        let is_reduced = |(shape, rows): (&Shape, &u32)| *rows > 0 && shape.syntax.is_some_and(|syntax| choice.reduces(syntax));
        if !self.has_pages && !self.shapes.list.iter().zip(&used).any(is_reduced) {
            return Ok(None);
        }
        let of_shape = |(shape, rows): (&Shape, &u32)| {
            let syntax = shape.syntax.filter(|_| is_reduced((shape, rows)))?;
            reduce(syntax, &self.texts[shape.text.range()], choice)
        };
        let reduced = self.shapes.list.iter().zip(&used).map(of_shape).collect();
        self.project_onto(reduced, &used, rows).map(Some)
    }

    /// The lines of `rows` with each shape's `reduced` form, if it has one. `used` has the number of these rows of each shape.
    pub(super) fn project_onto(
        &mut self,
        reduced: Vec<Option<Reduced>>,
        used: &[u32],
        rows: Range<usize>,
    ) -> Result<Projection, FormatError> {
        let view = self.view(reduced, used);
        view.slots.iter().try_for_each(|slot| self.load(usize::from(slot.column)))?;
        let (ids, firsts) = self.distinct_rows(&view, rows);
        Ok(Projection { lines: self.render(&view, &firsts)?, ids })
    }

    /// The reduced shapes. Those with no `used` rows are left empty.
    fn view(&mut self, reduced: Vec<Option<Reduced>>, used: &[u32]) -> Shapes {
        let mut view = Shapes::default();
        for (number, (shape, reduced)) in self.shapes.list.iter().zip(reduced).enumerate() {
            let slots = self.shapes.slots_of(number);
            let (text, kept) = match reduced {
                Some(Reduced { text, slots }) => {
                    self.texts.extend_from_slice(&text);
                    (self.texts.len() - text.len()..self.texts.len(), slots)
                }
                None if used[number] == 0 => (0..0, Vec::new()),
                None => (shape.text.range(), (0..slots.len()).collect()),
            };
            for (slot, place) in view.push(shape.syntax, &self.texts, text).iter_mut().zip(kept) {
                (slot.column, slot.place) = (slots[place].column, place as u32);
            }
        }
        view
    }

    /// Returns each row's line number and each line's first row. Rows share a line if they have the same shape and words, and no pattern.
    fn distinct_rows(&self, view: &Shapes, rows: Range<usize>) -> (Vec<u32>, Vec<u32>) {
        let mut codes: Vec<Vec<usize>> = vec![Vec::new(); self.columns.len()];
        for column in view.slots.iter().map(|slot| usize::from(slot.column)) {
            if codes[column].is_empty() {
                let words = self.columns[column].words.iter().enumerate();
                codes[column] = words.map(|(id, word)| if is_pattern(&self.texts[word.range()]) { COMBINATIONS_MAX } else { id }).collect();
            }
        }
        let mut combinations = Combinations::default();
        let keys: Vec<Key<'_>> = (0..view.list.len()).map(|shape| self.key(view, shape, &codes, &mut combinations)).collect();
        let mut ids = combinations_of(&self.rows, &keys);
        let mut firsts = number_lines(&mut ids[rows.clone()], rows.start as u32, combinations.count);
        ids[..rows.start].fill(0);
        ids[rows.end..].fill(0);
        if firsts.len() > ids.len() / 2 {
            // Assembling whole columns is faster than picking most of their values.
            firsts = (0..ids.len() as u32).collect();
            ids.clone_from(&firsts);
        }
        (ids, firsts)
    }

    /// Gives a shape a range of combination numbers, if enough remain.
    fn key<'k>(&'k self, view: &Shapes, shape: usize, codes: &'k [Vec<usize>], combinations: &mut Combinations<'k>) -> Key<'k> {
        let (mut shown, mut count, mut digits) = (view.slots_of(shape).iter().peekable(), 1, Vec::new());
        for slot in self.shapes.slots_of(shape).iter().filter(|slot| !codes[usize::from(slot.column)].is_empty()) {
            let (codes, ids) = (&codes[usize::from(slot.column)], &self.columns[usize::from(slot.column)].ids);
            let weight = shown.next_if(|shown| shown.place == slot.place).map_or(0, |_| count);
            count = count.max(weight * codes.len()).min(COMBINATIONS_MAX + 1);
            digits.push(Digit { column: slot.column, ids, codes, weight });
        }
        let form = (&self.texts[view.list[shape].text.range()], view.slots_of(shape).iter().map(|slot| slot.column).collect());
        let first = *combinations.firsts.entry(form).or_insert_with(|| {
            if combinations.count + count > COMBINATIONS_MAX {
                return COMBINATIONS_MAX;
            }
            combinations.count += count;
            combinations.count - count
        });
        Key { first, digits }
    }
}

/// The combination numbers given out so far.
#[derive(Default)]
struct Combinations<'k> {
    count: usize,
    /// The first number for each reduced text and its columns. Many shapes are the same once they are reduced.
    firsts: FxHashMap<(&'k [u8], Vec<u8>), usize>,
}

/// Each row's combination number, or at least [`COMBINATIONS_MAX`] if it has none.
#[inline(never)]
fn combinations_of(rows: &[u16], keys: &[Key<'_>]) -> Vec<u32> {
    let add = |sum: u32, digit: &Digit<'_>, id: u16| sum.saturating_add((digit.codes[usize::from(id)] * digit.weight) as u32);
    if let [Key { first, digits }] = keys
        && digits.iter().all(|digit| digit.ids.len() == rows.len())
    {
        // Each column has one value for each row.
        let mut sums = vec![*first as u32; rows.len()];
        for digit in digits {
            if digit.weight == 1 && !digit.codes.contains(&COMBINATIONS_MAX) {
                // Without the lookup this vectorises.
                sums.iter_mut().zip(digit.ids).for_each(|(sum, id)| *sum = sum.saturating_add(u32::from(*id)));
            } else {
                sums.iter_mut().zip(digit.ids).for_each(|(sum, id)| *sum = add(*sum, digit, *id));
            }
        }
        return sums;
    }
    let mut next = [0; COLUMNS_MAX];
    let mut add_next = |sum, digit: &Digit<'_>| {
        next[usize::from(digit.column)] += 1;
        add(sum, digit, digit.ids[next[usize::from(digit.column)] - 1])
    };
    rows.iter().map(|shape| &keys[usize::from(*shape)]).map(|key| key.digits.iter().fold(key.first as u32, &mut add_next)).collect()
}

/// Numbers the combinations of words that rows of one shape can have.
struct Key<'k> {
    first: usize,
    digits: Vec<Digit<'k>>,
}

/// A slot whose column is read.
struct Digit<'k> {
    column: u8,
    ids: &'k [u16],
    /// Each word's code. Patterns get a code beyond all combinations.
    codes: &'k [usize],
    /// 0 for an omitted slot, which only advances its column.
    weight: usize,
}

/// Replaces the combination of each row by the number of its line. Returns the first row of each line.
#[inline(never)]
fn number_lines(ids: &mut [u32], first_row: u32, combinations: usize) -> Vec<u32> {
    let (mut known, mut firsts) = (vec![u32::MAX; combinations], Vec::with_capacity(ids.len()));
    for (id, row) in ids.iter_mut().zip(first_row..) {
        match known.get_mut(*id as usize) {
            Some(line) if *line != u32::MAX => *id = *line,
            new => {
                *id = firsts.len() as u32;
                new.into_iter().for_each(|line| *line = *id);
                firsts.push(row);
            }
        }
    }
    firsts
}

/// A part of a shape.
pub(super) struct Reduced {
    pub(super) text: Vec<u8>,
    /// Indices of its slots in the full shape.
    pub(super) slots: Vec<usize>,
}

/// Reduces a shape to the chosen fields and the objects around them. `None` if that is all of it.
///
/// A logfmt line starts with a space so that it is never empty.
fn reduce(syntax: Syntax, shape: &[u8], choice: &dyn FieldChoice) -> Option<Reduced> {
    let count = |text: &[u8]| memchr::memchr_iter(SLOT, text).count();
    let (mut text, mut slots) = (vec![if syntax == Syntax::Json { b'{' } else { b' ' }], Vec::new());
    let (mut passed, mut place, mut open) = (0, 0, Vec::new());
    syntax.fields(shape, |field| {
        let is_in_needed_object = || (1..field.path.len()).any(|depth| choice.needs(&field.path[..depth]));
        if choice.needs(field.path) && !is_in_needed_object() {
            let Range { start, end } = field.written;
            let first = place + count(&shape[passed..start]);
            (passed, place) = (end, first + count(&shape[start..end]));
            slots.extend(first..place);
            put_field(&mut text, syntax, &mut open, field.path, &shape[start..end]);
        }
    })?;
    text.extend(std::iter::repeat_n(b'}', open.len() + usize::from(syntax == Syntax::Json)));
    let is_shorter = text.len() < shape.len() && text.len() - slots.len() <= shape.len() - count(shape);
    (is_shorter && count(&text) == slots.len()).then_some(Reduced { text, slots })
}

/// `open` has the keys of the objects that the last field is in. Keys are compared by place, since they may repeat.
fn put_field<'a>(out: &mut Vec<u8>, syntax: Syntax, open: &mut Vec<&'a [u8]>, path: &[&'a [u8]], value: &[u8]) {
    let (between, before, after): (u8, &[u8], &[u8]) = match syntax {
        Syntax::Json => (b',', b"\"", b"\":"),
        Syntax::Logfmt => (b' ', b"", b"="),
    };
    let objects = &path[..path.len() - 1];
    let shared = open.iter().zip(objects).take_while(|(one, two)| std::ptr::eq(**one, **two)).count();
    out.extend(std::iter::repeat_n(b'}', open.len() - shared));
    out.extend((out.len() > 1).then_some(between));
    for (depth, key) in path[shared..].iter().enumerate() {
        out.extend((depth > 0).then_some(b'{'));
        [before, key, after].iter().for_each(|part| out.extend_from_slice(part));
    }
    out.extend_from_slice(value);
    objects.clone_into(open);
}
