//! Encodes lines as a columnar frame.

use super::dictionary::{Dictionary, Distinct};
use super::piece::PieceWriter;
use super::{COLUMNS_MAX, END, FieldRanges, MARKER_MIN, SLOT, Syntax, WORDS_MAX, ids, split, unpacked_max};
use crate::BLOCK_LINE_BYTES;
use crate::extent::Packer;
use crate::wire::{put_bytes, put_varint};
use rustc_hash::FxHashMap;
use std::cmp::Reverse;

/// Larger field dictionaries are stored as separate pieces, so that readers of other fields need not decompress them.
const FIELD_TEXT_IN_HEAD_MAX: usize = 1024;
/// In free text, shorter repeats save nothing and slow decompression down.
const FIELD_TEXT_MATCH_MIN: u32 = 6;
/// Minimum number of values for a separate column: for text tokens, and for fields, which queries select by name.
const TOKENS_MIN: usize = 128;
const FIELDS_MIN: usize = 16;

pub(super) struct Encoded {
    pub(super) bytes: Vec<u8>,
    /// Rows that are JSON or logfmt.
    pub(super) rows_with_fields: usize,
    pub(super) ranges: Option<FieldRanges>,
}

pub(super) struct Shape<'a> {
    pub(super) syntax: Option<Syntax>,
    pub(super) text: &'a [u8],
    /// The column of each slot.
    pub(super) columns: Vec<u8>,
}

/// Encodes concatenated lines. `None` if they exceed a limit of the format.
pub(super) fn encode(lines: &[u8], ends: &[u32], packer: &mut Packer) -> Option<Encoded> {
    if lines.len() > BLOCK_LINE_BYTES || lines.iter().fold(0, |max, byte| max.max(*byte)) >= MARKER_MIN {
        return None;
    }
    let (texts, text_ends, values) = split_lines(lines, ends);
    let rows = Distinct::of(cut(&texts, &text_ends)).sorted();
    let shapes = assign_columns(&rows);
    let mut columns = vec![Vec::new(); shapes.iter().flat_map(|shape| &shape.columns).max().map_or(0, |last| usize::from(*last) + 1)];
    let slots = rows.ids.iter().flat_map(|id| &shapes[*id as usize].columns);
    slots.zip(values).for_each(|(column, value)| columns[usize::from(*column)].push(value));

    let mut out = PieceWriter { packer, head: Vec::new(), body: Vec::new(), raw_len: 0 };
    put_shapes(&mut out, &rows, &shapes)?;
    put_columns(&mut out, &shapes, &columns)?;
    let (head, body) = (std::mem::take(&mut out.head), std::mem::take(&mut out.body));
    out.put(&head);
    (out.raw_len <= unpacked_max(lines.len())).then(|| Encoded {
        bytes: [out.head, out.body, body].concat(),
        rows_with_fields: shapes.iter().zip(&rows.counts).filter_map(|(shape, count)| shape.syntax.map(|_| *count as usize)).sum(),
        ranges: FieldRanges::of(&shapes, &columns),
    })
}

fn cut<'a>(bytes: &'a [u8], ends: &[u32]) -> impl ExactSizeIterator<Item = &'a [u8]> {
    let mut start = 0;
    ends.iter().map(move |end| &bytes[std::mem::replace(&mut start, *end) as usize..*end as usize])
}

/// Returns each line's shape prefixed with its syntax number, the shapes' end offsets, and all values.
fn split_lines<'a>(lines: &'a [u8], ends: &[u32]) -> (Vec<u8>, Vec<u32>, Vec<&'a [u8]>) {
    let (mut texts, mut text_ends, mut values, mut slots) = (Vec::with_capacity(lines.len()), Vec::new(), Vec::new(), Vec::new());
    for line in cut(lines, ends) {
        texts.push(split::split(line, &mut slots).map_or(0, |syntax| syntax as u8));
        let mut done = 0;
        for slot in &slots {
            texts.extend_from_slice(&line[done..slot.start]);
            texts.push(SLOT);
            values.push(&line[slot.clone()]);
            done = slot.end;
        }
        texts.extend_from_slice(&line[done..]);
        text_ends.push(texts.len() as u32);
    }
    (texts, text_ends, values)
}

/// Gives each of the most frequent kinds of value its own column. The rest share the last column.
fn assign_columns<'a>(rows: &Distinct<'a>) -> Vec<Shape<'a>> {
    let shape = |text: &&'a [u8]| Shape { syntax: Syntax::numbered(text[0]), text: &text[1..], columns: Vec::new() };
    let mut shapes: Vec<Shape<'a>> = rows.texts.iter().map(shape).collect();
    let contexts: Vec<Vec<u64>> = shapes.iter().map(|shape| split::contexts(shape.syntax, shape.text)).collect();
    let mut counts = FxHashMap::<u64, usize>::default();
    for ((shape, contexts), rows) in shapes.iter().zip(&contexts).zip(&rows.counts) {
        let weight = if shape.syntax.is_some() { TOKENS_MIN / FIELDS_MIN } else { 1 };
        contexts.iter().for_each(|context| *counts.entry(*context).or_default() += weight * *rows as usize);
    }
    let enough = TOKENS_MIN.min(rows.ids.len() / 2);
    let mut frequent: Vec<(u64, usize)> = counts.into_iter().filter(|(_, count)| *count >= enough).collect();
    frequent.sort_unstable_by_key(|(context, count)| (Reverse(*count), *context));
    let numbers: FxHashMap<u64, usize> = frequent.iter().map(|(context, _)| *context).zip(0..COLUMNS_MAX - 1).collect();
    for (shape, contexts) in shapes.iter_mut().zip(contexts) {
        shape.columns = contexts.iter().map(|context| numbers.get(context).copied().unwrap_or(numbers.len()) as u8).collect();
    }
    shapes
}

fn put_shapes(out: &mut PieceWriter<'_>, rows: &Distinct<'_>, shapes: &[Shape<'_>]) -> Option<()> {
    (shapes.len() <= WORDS_MAX).then(|| put_varint(&mut out.head, shapes.len() as u64))?;
    for (text, shape) in rows.texts.iter().zip(shapes) {
        [*text, &[END], &shape.columns].iter().for_each(|part| out.head.extend_from_slice(part));
    }
    ids::put(out, &rows.ids, shapes.len());
    Some(())
}

fn put_columns(out: &mut PieceWriter<'_>, shapes: &[Shape<'_>], columns: &[Vec<&[u8]>]) -> Option<()> {
    let mut are_fields = [false; COLUMNS_MAX];
    shapes
        .iter()
        .filter(|shape| shape.syntax.is_some())
        .flat_map(|shape| &shape.columns)
        .for_each(|at| are_fields[usize::from(*at)] = true);
    put_varint(&mut out.head, columns.len() as u64);
    for (values, is_field) in columns.iter().zip(are_fields) {
        let Dictionary { text, words, ids, numbers } = Dictionary::of(values, is_field);
        (words <= WORDS_MAX).then(|| put_varint(&mut out.head, words as u64))?;
        if is_field && text.len() > FIELD_TEXT_IN_HEAD_MAX {
            put_bytes(&mut out.head, &[]);
            out.packer.set_shortest_match(FIELD_TEXT_MATCH_MIN);
            out.put(&text);
            out.packer.set_shortest_match(0);
        } else {
            put_bytes(&mut out.head, &text);
        }
        ids::put(out, &ids, words);
        out.put(&numbers);
    }
    Some(())
}
