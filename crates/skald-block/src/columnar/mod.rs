//! Lines stored as columns: the codec of frames in merged objects.
//!
//! A line is a **shape**, its static text with *slots*, and a value for each slot. In JSON and logfmt the slots are the values of fields, in other
//! text the tokens that have a digit. Values of one field, or behind the same text, form a **column**: a dictionary of **words**, and a word number
//! for each value. A word is a value that comes often, or a **pattern**: a value with *holes* for digits, which are stored as numbers.
//!
//! Shapes and words are a small part of the text. [`ColumnarFrame`] searches them instead of the lines, and puts together only the rows, or only the
//! fields, that a reader asks for. The byte layout is in `docs/formats/columnar-lines.md`.

mod dictionary;
mod encode;
mod frame;
mod ids;
mod numbers;
mod pattern;
mod piece;
mod project;
mod ranges;
mod render;
mod search;
mod shape;
mod split;
mod syntax;
#[cfg(test)]
mod tests;
mod writer;

pub use frame::ColumnarFrame;
pub use project::{FieldChoice, Projection};
pub use ranges::FieldRanges;
pub use render::Text;
pub use syntax::Syntax;
pub(crate) use writer::ColumnarWriter;

/// Bytes from this one up are markers. UTF-8 has none of them; a frame whose lines have one is stored as text.
const MARKER_MIN: u8 = 0xFB;
/// A hole for one of `0-9A-F`.
const UPPER_HEX: u8 = 0xFB;
/// A hole for one of `0-9a-f`.
const LOWER_HEX: u8 = 0xFC;
/// A hole for one of `0-9`.
const DECIMAL: u8 = 0xFD;
/// Ends a shape or a word.
const END: u8 = 0xFE;
/// Stands for a value in a shape.
const SLOT: u8 = 0xFF;

/// Most columns of a frame.
const COLUMNS_MAX: usize = 256;
/// Most shapes of a frame, and most words of a column.
const WORDS_MAX: usize = 1 << 16;

/// Most bytes that head and pieces of a frame may have together once they are decompressed.
fn unpacked_max(line_bytes: usize) -> usize {
    2 * line_bytes + 1024
}
