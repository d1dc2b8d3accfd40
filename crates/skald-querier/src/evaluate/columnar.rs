//! Reads columnar lines, decoding only as much as the query needs.

use super::Reading;
use super::block::{FrameLines, OpenBlock, Share};
use super::operator::Operator;
use crate::sources::filters::query_for;
use crate::sources::unit::have_label;
use skald_block::{Capture, ColumnarFrame, FieldChoice, FilterQuery, FormatError, FrameEntry, Syntax, Text};
use skald_logql::exec::{FieldParser, FieldUse, Probe, Reduction};
use std::ops::Range;

/// If fewer than one in this many rows remain, decoding their whole lines is cheaper than decoding one field of every row.
const FEW_ROWS: usize = 16;

/// The rows of a frame from the first share to the last.
fn span(shares: &[Share], frame: &FrameEntry) -> Range<usize> {
    shares.iter().map(|share| share.in_frame(frame)).reduce(|one, two| one.start.min(two.start)..one.end.max(two.end)).unwrap_or_default()
}

fn query(probe: &Probe, block: &OpenBlock) -> FilterQuery {
    query_for(probe, block.block.entry(), &|name| have_label(&block.runs, name))
}

/// Deselects rows that cannot match, without building any. A search needs the pages of all fields, so `has_all_pages` must allow it.
pub(super) fn narrow(
    stored: &mut ColumnarFrame<'_>,
    (block, frame): (&OpenBlock, &FrameEntry),
    shares: &mut [Share],
    reading: &Reading,
    state: &impl Operator,
    has_all_pages: bool,
) -> Result<(), FormatError> {
    if has_all_pages && let Some(candidates) = stored.candidates(&query(&reading.probe, block))? {
        for share in &mut *shares {
            let candidates = &candidates[share.in_frame(frame)];
            share.wanted = share.wanted.filter(candidates.len(), |row| candidates[row]);
        }
    }
    let left = shares.iter().map(Share::wanted_len).sum::<usize>();
    if let Reduction::FieldsFirst(fields) = &reading.reduction
        && (left > frame.rows as usize / FEW_ROWS || !has_all_pages)
        && let Some(projection) = stored.project(&Choice(fields), span(shares, frame))?
    {
        let lines = FrameLines::Reduced(projection);
        for share in shares {
            share.wanted = state.rows_wanted(&block.batch(share, Some((frame, &lines))), &share.wanted);
        }
    }
    Ok(())
}

/// Reads the lines of the wanted rows. With `narrow_for`, rows found not to match are deselected first.
pub(super) fn read(
    mut stored: ColumnarFrame<'_>,
    (block, frame): (&OpenBlock, &FrameEntry),
    shares: &mut [Share],
    reading: &Reading,
    narrow_for: Option<&impl Operator>,
) -> Result<FrameLines, FormatError> {
    let reduced = match &reading.reduction {
        Reduction::Fields(fields) => stored.project(&Choice(fields), span(shares, frame))?,
        Reduction::Literals { literals, ignore_case } => stored.reduce_to(literals, *ignore_case, span(shares, frame))?,
        Reduction::Captures { prefix, captures } => {
            let captures: Vec<_> =
                captures.iter().map(|one| Capture { is_used: one.is_used, delimiter: one.delimiter.as_deref() }).collect();
            stored.cut_to(prefix, &captures, span(shares, frame))?
        }
        Reduction::None | Reduction::EmptyUnless(_) | Reduction::FieldsFirst(_) => None,
    };
    if let Some(projection) = reduced {
        return Ok(FrameLines::Reduced(projection));
    }
    if let Some(state) = narrow_for {
        narrow(&mut stored, (block, frame), shares, reading, state, true)?;
    }
    let mut rows: Vec<u32> = shares.iter().flat_map(Share::wanted_rows).map(|row| row as u32 - frame.first_row).collect();
    rows.sort_unstable();
    if let Reduction::EmptyUnless(probe) = &reading.reduction
        && let Some(candidates) = stored.candidates(&query(probe, block))?
    {
        rows.retain(|row| candidates[*row as usize]);
    }
    if rows.len() > frame.rows as usize / 2 {
        // Selecting this many rows costs more than it saves.
        rows = (0..frame.rows).collect();
    }
    Ok(FrameLines::Text(spread(stored.lines(&rows)?, &rows, frame.rows as usize)))
}

/// The lines of `rows`, and an empty one for each other row.
fn spread(text: Text, rows: &[u32], len: usize) -> Text {
    if rows.len() == len {
        return text;
    }
    let (mut ends, mut last) = (Vec::with_capacity(len), 0);
    for (row, end) in rows.iter().zip(text.ends) {
        ends.resize(*row as usize, std::mem::replace(&mut last, end));
    }
    ends.resize(len, last);
    Text { bytes: text.bytes, ends }
}

pub(super) struct Choice<'a>(pub(super) &'a FieldUse);

impl FieldChoice for Choice<'_> {
    fn reduces(&self, syntax: Syntax) -> bool {
        self.0.reduces(if syntax == Syntax::Json { FieldParser::Json } else { FieldParser::Logfmt })
    }

    fn needs(&self, path: &[&[u8]]) -> bool {
        self.0.needs(path)
    }
}

#[cfg(test)]
mod tests;
