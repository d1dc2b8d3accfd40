//! The reader's representation of shapes.

use super::{COLUMNS_MAX, END, SEGMENTED, SLOT, Syntax, WORDS_MAX};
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
    pub(super) column: u16,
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

/// A frame's shapes, either complete or cut to one value.
#[derive(Default)]
pub(super) struct Shapes {
    pub(super) list: Vec<Shape>,
    pub(super) slots: Vec<Slot>,
}

impl Shapes {
    /// Parses the shapes from `reader`, which must be reading `head`. Also returns the text of those that are stored as segments, up to
    /// `room` bytes, which the caller must append to the head.
    pub(super) fn take(reader: &mut Reader<'_>, head: &[u8], room: usize) -> Result<(Self, Vec<u8>), FormatError> {
        let mut shapes = Shapes::default();
        let mut segments = Segments { known: Vec::new(), text: Vec::new(), offset: head.len(), room };
        for _ in 0..reader.at_most(WORDS_MAX, "it has too many shapes")? {
            let first = reader.u8()?;
            let syntax = Syntax::numbered(first & !SEGMENTED);
            if first & SEGMENTED != 0 {
                shapes.take_segmented(syntax, reader, &mut segments)?;
                continue;
            }
            let start = head.len() - reader.rest().len();
            let len = memchr::memchr(END, reader.rest()).ok_or_else(|| reader.malformed("a shape does not end"))?;
            reader.take(len + 1)?;
            let slots = shapes.push(syntax, head, start..start + len);
            reader.take(slots.len())?.iter().zip(slots).for_each(|(column, slot)| slot.column = u16::from(*column));
        }
        Ok((shapes, segments.text))
    }

    fn take_segmented<'a>(
        &mut self,
        syntax: Option<Syntax>,
        reader: &mut Reader<'a>,
        segments: &mut Segments<'a>,
    ) -> Result<(), FormatError> {
        let (first, start) = (self.slots.len(), segments.offset + segments.text.len());
        for place in 0..reader.count()? as u32 {
            let (before, column) = segments.take(reader)?;
            self.slots.push(Slot { before: segments.append(before), column, place });
            segments.text.push(SLOT);
        }
        let tail = segments.append(static_text(reader)?);
        self.list.push(Shape { syntax, tail, text: Span::of(start..tail.range().end), slots: first..self.slots.len() });
        Ok(())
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

/// A **segment** is a slot's column and the static text before it. Shapes with the same keys in another order share most of theirs.
struct Segments<'a> {
    known: Vec<(&'a [u8], u16)>,
    /// The shapes so far, which will lie at `offset` in the frame's texts.
    text: Vec<u8>,
    offset: usize,
    room: usize,
}

impl<'a> Segments<'a> {
    #[inline]
    fn take(&mut self, reader: &mut Reader<'a>) -> Result<(&'a [u8], u16), FormatError> {
        if self.text.len() > self.room {
            return Err(reader.malformed("shapes are longer than their lines allow"));
        }
        if let Some(earlier) = reader.at_most(self.known.len(), "a shape has an unknown segment")?.checked_sub(1) {
            return Ok(self.known[earlier]);
        }
        let segment = (static_text(reader)?, reader.at_most(COLUMNS_MAX - 1, "a shape has an unknown column")? as u16);
        self.known.push(segment);
        Ok(segment)
    }

    #[inline]
    fn append(&mut self, text: &[u8]) -> Span {
        let start = self.offset + self.text.len();
        self.text.extend_from_slice(text);
        Span::of(start..start + text.len())
    }
}

fn static_text<'a>(reader: &mut Reader<'a>) -> Result<&'a [u8], FormatError> {
    let len = memchr::memchr2(END, SLOT, reader.rest()).ok_or_else(|| reader.malformed("a shape does not end"))?;
    Ok(&reader.take(len + 1)?[..len])
}
