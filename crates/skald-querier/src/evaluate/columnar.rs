//! Reads columnar lines, decoding only as much as the query needs.

use super::Reading;
use super::block::{DecodedBlock, FrameLines, Share};
use super::operator::Operator;
use crate::sources::filters::query_for;
use crate::sources::unit::have_label;
use skald_block::{ColumnarFrame, FieldChoice, FormatError, FrameEntry, Syntax, Text};
use skald_logql::exec::{FieldParser, FieldUse, Probe, Reduction};

/// If fewer than one in this many rows remain, decoding their whole lines is cheaper than decoding one field of every row.
const FEW_ROWS: usize = 16;

/// Reads the lines of the wanted rows. Rows found not to match are deselected and their lines are not read.
pub(super) fn read(
    mut stored: ColumnarFrame<'_>,
    (block, frame): (&DecodedBlock, &FrameEntry),
    shares: &mut [Share<'_>],
    reading: &Reading,
    state: &impl Operator,
) -> Result<FrameLines, FormatError> {
    let spans = shares.iter().map(|share| share.in_frame(frame));
    let span = spans.reduce(|one, two| one.start.min(two.start)..one.end.max(two.end)).unwrap_or_default();
    let reduced = match &reading.reduction {
        Reduction::Fields(fields) => stored.project(&Choice(fields), span.clone())?,
        Reduction::Literals { literals, ignore_case } => stored.reduce_to(literals, *ignore_case, span.clone())?,
        Reduction::None | Reduction::EmptyUnless(_) | Reduction::FieldsFirst(_) => None,
    };
    if let Some(projection) = reduced {
        return Ok(FrameLines::Reduced(projection));
    }
    let query = |probe: &Probe| query_for(probe, block.block.entry(), &|name| have_label(&block.runs, name));
    if let Some(candidates) = stored.candidates(&query(&reading.probe))? {
        for share in &mut *shares {
            let candidates = &candidates[share.in_frame(frame)];
            share.wanted = share.wanted.filter(candidates.len(), |row| candidates[row]);
        }
    }
    if let Reduction::FieldsFirst(fields) = &reading.reduction
        && shares.iter().map(Share::wanted_len).sum::<usize>() > frame.rows as usize / FEW_ROWS
        && let Some(projection) = stored.project(&Choice(fields), span)?
    {
        let lines = FrameLines::Reduced(projection);
        for share in &mut *shares {
            share.wanted = state.rows_wanted(&block.batch(share, frame, &lines), &share.wanted);
        }
    }
    let mut rows = Vec::new();
    for share in shares {
        let first = share.in_frame(frame).start;
        rows.extend(share.wanted.iter(share.rows.len()).map(|row| (first + row) as u32));
    }
    rows.sort_unstable();
    if let Reduction::EmptyUnless(probe) = &reading.reduction
        && let Some(candidates) = stored.candidates(&query(probe))?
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

struct Choice<'a>(&'a FieldUse);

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
