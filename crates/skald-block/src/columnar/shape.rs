//! The reader's representation of shapes.

use super::{END, SLOT, Syntax, WORDS_MAX};
use crate::FormatError;
use crate::wire::Reader;
use std::ops::Range;

/// A byte range in a frame's `texts`.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Span {
    pub(super) start: u32,
    pub(super) len: u32,
}

impl Span {
    pub(super) fn of(range: Range<usize>) -> Self {
        Span { start: range.start as u32, len: range.len() as u32 }
    }

    pub(super) fn range(self) -> Range<usize> {
        self.start as usize..self.start as usize + self.len as usize
    }
}

#[derive(Clone, Copy)]
pub(super) struct Slot {
    /// Static text in front of the value.
    pub(super) before: Span,
    pub(super) column: u8,
    /// Its index among the stored shape's slots.
    pub(super) place: u32,
}

#[derive(Clone)]
pub(super) struct Shape {
    pub(super) syntax: Option<Syntax>,
    /// The whole shape, with a marker for each slot.
    pub(super) text: Span,
    /// Static text after the last value.
    pub(super) tail: Span,
    slots: Range<usize>,
}

/// A frame's shapes, either complete or reduced to some fields.
#[derive(Default)]
pub(super) struct Shapes {
    pub(super) list: Vec<Shape>,
    pub(super) slots: Vec<Slot>,
}

impl Shapes {
    /// Parses the shapes from `reader`, which must be reading `head`.
    pub(super) fn take(reader: &mut Reader<'_>, head: &[u8]) -> Result<Self, FormatError> {
        let mut shapes = Shapes::default();
        for _ in 0..reader.at_most(WORDS_MAX, "it has too many shapes")? {
            let syntax = Syntax::numbered(reader.u8()?);
            let start = head.len() - reader.rest().len();
            let len = memchr::memchr(END, reader.rest()).ok_or_else(|| reader.malformed("a shape does not end"))?;
            reader.take(len + 1)?;
            let slots = shapes.push(syntax, head, start..start + len);
            reader.take(slots.len())?.iter().zip(slots).for_each(|(column, slot)| slot.column = *column);
        }
        Ok(shapes)
    }

    /// Adds the shape at `texts[text]`. The caller assigns columns to the returned slots.
    pub(super) fn push(&mut self, syntax: Option<Syntax>, texts: &[u8], text: Range<usize>) -> &mut [Slot] {
        let (first, mut done) = (self.slots.len(), text.start);
        for (at, place) in memchr::memchr_iter(SLOT, &texts[text.clone()]).zip(0..) {
            self.slots.push(Slot { before: Span::of(done..text.start + at), column: 0, place });
            done = text.start + at + 1;
        }
        self.list.push(Shape { syntax, tail: Span::of(done..text.end), text: Span::of(text), slots: first..self.slots.len() });
        &mut self.slots[first..]
    }

    pub(super) fn slots_of(&self, shape: usize) -> &[Slot] {
        &self.slots[self.list[shape].slots.clone()]
    }
}
