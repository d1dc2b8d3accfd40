//! Lines with only the parts that a `pattern` stage uses: ` - - "" 500 ` in place of a whole access line.
//!
//! The pattern is laid over each shape. That holds for all its rows if no word up to the last used capture can share a byte with a
//! delimiter. Other shapes keep their lines whole. The query's own parser reads the result.

use super::frame::counts;
use super::project::Reduced;
use super::{ColumnarFrame, Hole, Projection, SLOT};
use crate::FormatError;
use memchr::memmem;
use rustc_hash::FxHashMap;
use std::ops::Range;

/// A part of a line that reaches to the next occurrence of a delimiter. If there is none, it is the rest of the line and the last part.
#[derive(Debug, Clone, Copy)]
pub struct Capture<'a> {
    pub is_used: bool,
    pub delimiter: Option<&'a [u8]>,
}

impl ColumnarFrame<'_> {
    /// Gives each of `rows` a line that starts with `prefix` only if its own does, and whose used captures after that are the same.
    /// `None` if most lines would stay whole.
    ///
    /// # Errors
    /// If the frame is corrupt.
    pub fn cut_to(&mut self, prefix: &[u8], captures: &[Capture<'_>], rows: Range<usize>) -> Result<Option<Projection>, FormatError> {
        let captures = &captures[..captures.iter().rposition(|capture| capture.is_used).map_or(0, |last| last + 1)];
        let (used, mut are_clear) = (counts(&self.rows[rows.clone()], self.shapes.list.len()), FxHashMap::default());
        let mut reduced = Vec::with_capacity(used.len());
        for (shape, rows) in used.iter().enumerate() {
            let text = &self.texts[self.shapes.list[shape].text.range()];
            let (mut cut, passed) = if *rows > 0 { cut(text, prefix, captures).unzip() } else { (None, None) };
            for (slot, delimiter) in passed.unwrap_or_default() {
                let column = usize::from(self.shapes.slots_of(shape)[slot].column);
                self.load_words(column)?;
                if !*are_clear.entry((column, delimiter)).or_insert_with(|| self.is_clear_of(column, delimiter)) {
                    cut = None;
                    break;
                }
            }
            reduced.push(cut);
        }
        let rows_cut: u32 = reduced.iter().zip(&used).filter_map(|(cut, rows)| cut.as_ref().map(|_| rows)).sum();
        (2 * rows_cut as usize > rows.len()).then(|| self.project_onto(reduced, &used, rows)).transpose()
    }

    /// Whether no occurrence of `delimiter` can begin or end in a word of the column, or reach over one.
    fn is_clear_of(&self, column: usize, delimiter: &[u8]) -> bool {
        const EDGE: u8 = 1;
        const FOREIGN: u8 = 2;
        let mut flags = [FOREIGN; 256];
        for (at, byte) in delimiter.iter().enumerate() {
            let holes = (0..=u8::MAX).filter(|hole| Hole::of(*hole).is_some() && Hole::can_give(&[*hole], &[*byte]));
            for byte in holes.chain([*byte]) {
                flags[usize::from(byte)] = flags[usize::from(byte)] & EDGE | u8::from(at == 0 || at + 1 == delimiter.len());
            }
        }
        let flags_of = |word: &[u8]| word.iter().fold(0, |all, byte| all | flags[usize::from(*byte)]);
        self.columns[column].words.iter().all(|word| flags_of(&self.texts[word.range()]) == FOREIGN)
    }
}

/// Each slot that lies before an occurrence of a delimiter, with that delimiter.
type Passed<'a> = Vec<(usize, &'a [u8])>;

/// Empties the unused captures of a shape. `None` if the prefix reaches into a slot.
fn cut<'a>(shape: &[u8], prefix: &[u8], captures: &[Capture<'a>]) -> Option<(Reduced, Passed<'a>)> {
    let (mut reduced, mut passed) = (Reduced { text: Vec::new(), slots: Vec::new() }, Vec::new());
    let Some(mut rest) = shape.strip_prefix(prefix) else {
        let differs = shape.iter().zip(prefix).find(|(own, wanted)| own != wanted);
        return differs.is_none_or(|(own, _)| *own != SLOT).then_some((reduced, passed));
    };
    reduced.text.extend_from_slice(prefix);
    let mut first = 0;
    for Capture { is_used, delimiter } in captures {
        let found = delimiter.and_then(|delimiter| Some((memmem::find(rest, delimiter)?, delimiter)));
        let text = &rest[..found.map_or(rest.len(), |(at, _)| at)];
        let slots = first..first + memchr::memchr_iter(SLOT, text).count();
        first = slots.end;
        passed.extend(delimiter.iter().flat_map(|delimiter| slots.clone().map(move |slot| (slot, *delimiter))));
        if *is_used {
            reduced.text.extend_from_slice(text);
            reduced.slots.extend(slots);
        }
        let Some((at, delimiter)) = found else { break };
        reduced.text.extend_from_slice(delimiter);
        rest = &rest[at + delimiter.len()..];
    }
    Some((reduced, passed))
}
