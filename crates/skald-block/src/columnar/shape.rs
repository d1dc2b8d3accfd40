//! Shapes as a reader holds them.

use super::{END, SLOT, Syntax, WORDS_MAX};
use crate::FormatError;
use crate::wire::Reader;
use std::ops::Range;

/// Some bytes among the texts of a frame.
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
    /// Its place among all slots of the stored shape.
    pub(super) place: u32,
}

#[derive(Clone)]
pub(super) struct Shape {
    pub(super) syntax: Option<Syntax>,
    /// All of it, with a marker for each slot.
    pub(super) text: Span,
    /// Static text behind the last value.
    pub(super) tail: Span,
    slots: Range<usize>,
}

/// The shapes of a frame, or what is left of each when only some fields are read.
#[derive(Default)]
pub(super) struct Shapes {
    pub(super) list: Vec<Shape>,
    pub(super) slots: Vec<Slot>,
}

impl Shapes {
    /// Takes them off `reader`, which reads `head`.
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

    /// Adds the shape that stands at `text` of `texts`. The caller gives its slots their columns.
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
