//! Which pages of a block a query reads: first those that choose rows, then those that the chosen rows are built from.

use super::columnar::Choice;
use super::{Laziness, Reading};
use rustc_hash::FxHashMap;
use skald_block::{BlockEntry, Codec, Extent, FieldName, FrameEntry};
use skald_logql::exec::{Columns, FieldUse, LineNeed, Reduction};
use std::ops::Range;
use std::sync::Arc;

impl Reading {
    /// Whether rows are chosen before the pages for building them are fetched. Otherwise nearly all pages are needed either way.
    pub(super) fn has_two_steps(&self) -> bool {
        let builds_entries = self.needs.lines == LineNeed::Bytes && self.needs.columns == Columns::All;
        self.laziness != Laziness::Whole || builds_entries || matches!(self.reduction, Reduction::FieldsFirst(_))
    }

    /// Whether the first of two steps looks at the lines of `block`. Text says nothing before it is decompressed whole.
    pub(super) fn chooses_by_lines(&self, block: &BlockEntry) -> bool {
        let can_choose = match self.reduction {
            Reduction::FieldsFirst(_) => true,
            Reduction::None | Reduction::EmptyUnless(_) => self.choice.searches_lines() && !self.probe.is_anything(),
            Reduction::Fields(_) | Reduction::Literals { .. } | Reduction::Captures { .. } => false,
        };
        can_choose && is_columnar(block)
    }

    pub(super) fn needs_line_lengths(&self, block: &BlockEntry) -> bool {
        // Decoding a columnar frame yields the line ends anyway.
        self.needs.lines == LineNeed::Lengths || self.needs.lines == LineNeed::Bytes && !is_columnar(block)
    }
}

fn is_columnar(block: &BlockEntry) -> bool {
    matches!(&block.frames[..], [frame] if frame.extent.codec == Codec::Columnar)
}

/// Lists the pages of blocks for one way of reading.
pub(super) struct PagePlanner<'a> {
    reading: &'a Reading,
    /// Whether the reduction uses a field. Most blocks have the same ones.
    is_used: FxHashMap<Arc<FieldName>, bool>,
}

impl<'a> PagePlanner<'a> {
    pub(super) fn new(reading: &'a Reading) -> Self {
        PagePlanner { reading, is_used: FxHashMap::default() }
    }

    /// The pages to begin with, for a query on `rows` of the block.
    pub(super) fn first(&mut self, block: &BlockEntry, rows: &[Range<usize>]) -> Vec<Extent> {
        let reading @ Reading { needs, choice, .. } = self.reading;
        if !reading.has_two_steps() {
            return self.all(block, rows);
        }
        let mut pages = vec![block.timestamps];
        let columns = block.columns.iter().filter(|column| needs.columns.contains(&column.name) && choice.sees(&column.name));
        pages.extend(columns.map(|column| column.extent));
        if reading.chooses_by_lines(block) {
            pages.push(block.frames[0].extent);
            self.add_fields(&mut pages, block, reading.reduction.fields().filter(|_| !choice.searches_lines()));
        }
        pages
    }

    /// All pages that are needed to evaluate `rows` of the block.
    pub(super) fn all(&mut self, block: &BlockEntry, rows: &[Range<usize>]) -> Vec<Extent> {
        let reading @ Reading { needs, .. } = self.reading;
        let mut pages = vec![block.timestamps];
        pages.extend(reading.needs_line_lengths(block).then_some(block.line_lengths));
        pages.extend(block.columns.iter().filter(|column| needs.columns.contains(&column.name)).map(|column| column.extent));
        if needs.lines == LineNeed::Bytes {
            let has_some =
                |frame: &&FrameEntry| rows.iter().any(|rows| rows.start < frame.row_range().end && frame.row_range().start < rows.end);
            pages.extend(block.frames.iter().filter(has_some).map(|frame| frame.extent));
            self.add_fields(&mut pages, block, if let Reduction::Fields(fields) = &reading.reduction { Some(fields) } else { None });
        }
        pages
    }

    /// Adds the pages of the `used` fields, or of all.
    fn add_fields(&mut self, pages: &mut Vec<Extent>, block: &BlockEntry, used: Option<&FieldUse>) {
        let mut is_used = |name: &Arc<FieldName>, used| match self.is_used.get(name) {
            Some(is_used) => *is_used,
            None => *self.is_used.entry(name.clone()).or_insert(name.is_chosen(&Choice(used))),
        };
        pages.extend(block.fields.iter().filter(|field| used.is_none_or(|used| is_used(&field.name, used))).map(|field| field.extent));
    }
}
