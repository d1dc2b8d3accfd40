//! Encodes lines as a columnar frame and the pages of its fields.

use super::dictionary::Dictionary;
use super::piece::PieceWriter;
use super::slots::Slots;
use super::{COLUMNS_MAX, END, FieldName, FieldRanges, FieldValues, WORDS_MAX, has_marker, ids, unpacked_max};
use crate::BLOCK_LINE_BYTES;
use crate::extent::Packer;
use crate::wire::{put_bytes, put_varint};

/// Larger field dictionaries are stored as separate pieces, so that readers of other fields need not decompress them.
const FIELD_TEXT_IN_HEAD_MAX: usize = 1024;
/// In free text, shorter repeats save nothing and slow decompression down.
const FIELD_TEXT_MATCH_MIN: u32 = 6;

pub(super) struct Encoded<'a> {
    pub(super) frame: Vec<u8>,
    pub(super) pages: Vec<(FieldName, Vec<u8>)>,
    /// Rows that are JSON or logfmt.
    pub(super) rows_with_fields: usize,
    pub(super) ranges: Option<FieldRanges>,
    pub(super) values: Option<FieldValues<'a>>,
}

/// Encodes concatenated lines. `None` if they exceed a limit of the format. Fields get their own pages only if `has_pages`.
pub(super) fn encode<'a>(lines: &'a [u8], ends: &[u32], packer: &mut Packer, has_pages: bool) -> Option<Encoded<'a>> {
    if lines.len() > BLOCK_LINE_BYTES || has_marker(lines) {
        return None;
    }
    let Slots { shapes, rows, columns, fields } = Slots::of(lines, ends, has_pages);
    let mut are_fields = [false; COLUMNS_MAX];
    shapes
        .iter()
        .filter(|shape| shape.syntax.is_some())
        .flat_map(|shape| &shape.columns)
        .for_each(|at| are_fields[usize::from(*at)] = true);
    let columns: Vec<Dictionary<'_>> = columns.iter().zip(are_fields).map(|(values, is_field)| Dictionary::of(values, is_field)).collect();

    let (mut out, mut pages) = (PieceWriter::new(packer), Vec::new());
    for (name, column) in fields.into_iter().zip(&columns) {
        put_column(&mut out, column, true)?;
        pages.push((name, out.take_page()));
    }
    (shapes.len() <= WORDS_MAX).then(|| put_varint(&mut out.head, shapes.len() as u64))?;
    for shape in &shapes {
        out.head.push(shape.syntax.map_or(0, |syntax| syntax as u8));
        [&shape.text[..], &[END], &shape.columns].iter().for_each(|part| out.head.extend_from_slice(part));
    }
    ids::put(&mut out, &rows, shapes.len());
    put_varint(&mut out.head, (columns.len() - pages.len()) as u64);
    columns.iter().zip(are_fields).skip(pages.len()).try_for_each(|(column, is_field)| put_column(&mut out, column, is_field))?;
    let frame = out.take_page();

    let columns: Vec<Vec<&[u8]>> = columns.into_iter().map(|column| column.distinct).collect();
    (out.raw_len <= unpacked_max(lines.len())).then(|| Encoded {
        frame,
        pages,
        rows_with_fields: shapes.iter().filter_map(|shape| shape.syntax.map(|_| shape.rows as usize)).sum(),
        ranges: FieldRanges::of(&shapes, &columns),
        values: FieldValues::new(&shapes.iter().map(|shape| shape.syntax).collect::<Vec<_>>(), columns.concat()),
    })
}

/// `None` if the column has too many words.
pub(super) fn put_column(out: &mut PieceWriter<'_>, column: &Dictionary<'_>, is_field: bool) -> Option<()> {
    (column.words <= WORDS_MAX).then(|| put_varint(&mut out.head, column.words as u64))?;
    if is_field && column.text.len() > FIELD_TEXT_IN_HEAD_MAX {
        put_bytes(&mut out.head, &[]);
        out.packer.set_shortest_match(FIELD_TEXT_MATCH_MIN);
        out.put(&column.text);
        out.packer.set_shortest_match(0);
    } else {
        put_bytes(&mut out.head, &column.text);
    }
    ids::put(out, &column.ids, column.words);
    out.put(&column.numbers);
    Some(())
}
