//! Lines reduced to the literals that they contain, for queries that count lines by substring.

use super::search::{LITERALS_MAX, Match};
use super::{ColumnarFrame, END, Projection};
use crate::FormatError;
use std::ops::Range;

/// A set of literals, with a bit for each.
type Set = u8;
const _: () = assert!(LITERALS_MAX <= Set::BITS as usize);

impl ColumnarFrame<'_> {
    /// Gives each of `rows` a line that contains exactly those `literals` that its own line does. Only rows that shapes and words
    /// leave in doubt are assembled. `None` if the literals cannot be searched for that way.
    ///
    /// # Errors
    /// If the frame is corrupt.
    pub fn reduce_to(&mut self, literals: &[String], ignore_case: bool, rows: Range<usize>) -> Result<Option<Projection>, FormatError> {
        if literals.len() > LITERALS_MAX || literals.iter().any(String::is_empty) {
            return Ok(None);
        }
        let (mut sets, mut in_doubt): (Vec<Set>, _) = (vec![0; self.rows.len()], vec![0u8; self.rows.len()]);
        for (bit, literal) in literals.iter().enumerate() {
            let Some(found) = self.search_literal(literal.as_bytes(), ignore_case)? else { return Ok(None) };
            sets.iter_mut().zip(&found).for_each(|(set, found)| *set |= Set::from(*found == Match::Certain) << bit);
            in_doubt.iter_mut().zip(&found).for_each(|(doubt, found)| *doubt |= u8::from(*found == Match::Maybe));
        }
        let whole: Vec<u32> = memchr::memchr_iter(1, &in_doubt[rows.clone()]).map(|row| (rows.start + row) as u32).collect();
        if whole.len() > sets.len() / 2 {
            return Ok(None);
        }
        let (mut lines, mut known) = (self.lines(&whole)?, [None; 1 << Set::BITS]);
        let mut add_line = |set: Set| {
            for (_, literal) in literals.iter().enumerate().filter(|(bit, _)| set >> bit & 1 == 1) {
                lines.bytes.extend_from_slice(literal.as_bytes());
                // Not UTF-8, so no literal can match across it.
                lines.bytes.push(END);
            }
            lines.ends.push(lines.bytes.len() as u32);
            lines.ends.len() as u32 - 1
        };
        let mut ids: Vec<u32> = sets.iter().map(|set| *known[usize::from(*set)].get_or_insert_with(|| add_line(*set))).collect();
        whole.iter().zip(0..).for_each(|(row, id)| ids[*row as usize] = id);
        Ok(Some(Projection { lines, ids }))
    }
}
