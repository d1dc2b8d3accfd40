use crate::directory::{BlockEntry, ColumnEntry, FrameEntry};
use crate::extent::{Extent, PartBytes, Unpacker};
use crate::packed::unpack;
use crate::{Codec, ColumnarFrame, FormatError, column};
use skald_model::{Column, Rows};

/// Decodes stored columns. Holds a decompression context, so reuse it.
///
/// Each method takes exactly the bytes of an extent from the directory, verifies them first unless [`PartBytes`] says that this was done,
/// and allocates no more than the size that the directory declares.
pub struct Decoder {
    unpacker: Unpacker,
}

impl Default for Decoder {
    fn default() -> Self {
        Decoder::new()
    }
}

impl Decoder {
    pub fn new() -> Self {
        Decoder { unpacker: Unpacker::new() }
    }

    /// Times of all rows of a block, from the bytes of [`BlockEntry::timestamps`].
    ///
    /// # Errors
    /// If the bytes are corrupt.
    pub fn timestamps<'a>(&mut self, block: &BlockEntry, stored: impl Into<PartBytes<'a>>) -> Result<Vec<i64>, FormatError> {
        let extent = &block.timestamps;
        let raw = extent.open(stored, &mut self.unpacker)?;
        let mut reader = extent.reader(&raw);
        let unit = reader.varint()?;
        let mut times = Vec::with_capacity(block.rows as usize);
        unpack(&mut reader, block.rows as usize, |steps| times.extend(steps.iter().map(|step| *step as i64)))?;
        reader.finish()?;
        for run in &block.runs {
            // Deltas start from the run's earliest time, so the first one must be 0.
            if times[run.first_row as usize] != 0 {
                return Err(extent.malformed("times do not begin where the directory says"));
            }
            if add_up(&mut times[run.row_range()], run.min_time.0, unit as i64) != run.max_time.0 {
                return Err(extent.malformed("times do not end where the directory says"));
            }
        }
        Ok(times)
    }

    /// End of each line of a block, counted from the block's first line, from the bytes of [`BlockEntry::line_lengths`].
    ///
    /// # Errors
    /// If the bytes are corrupt.
    pub fn line_ends<'a>(&mut self, block: &BlockEntry, stored: impl Into<PartBytes<'a>>) -> Result<Vec<u32>, FormatError> {
        let extent = &block.line_lengths;
        let raw = extent.open(stored, &mut self.unpacker)?;
        let mut reader = extent.reader(&raw);
        let (mut ends, mut end) = (Vec::with_capacity(block.rows as usize), 0u64);
        unpack(&mut reader, block.rows as usize, |lens| {
            ends.extend(lens.iter().map(|len| {
                end = end.saturating_add(*len);
                end as u32
            }))
        })?;
        reader.finish()?;
        let start_of = |row: u32| if row == 0 { 0 } else { ends[row as usize - 1] };
        if end != u64::from(block.line_bytes) || block.frames.iter().any(|frame| start_of(frame.first_row) != frame.line_start) {
            return Err(extent.malformed("lines do not end where the directory says"));
        }
        Ok(ends)
    }

    /// Lines of a frame, end to end, from the bytes of its extent.
    ///
    /// # Errors
    /// If the bytes are corrupt.
    pub fn frame(&mut self, frame: &FrameEntry, stored: &[u8]) -> Result<Vec<u8>, FormatError> {
        self.frame_start(frame, stored, frame.extent.raw_len as usize)
    }

    /// A frame whose codec is [`Codec::Columnar`], from the bytes of its extent.
    ///
    /// # Errors
    /// If the bytes are corrupt.
    pub fn columnar<'a, 'b: 'a>(
        &'a mut self,
        frame: &FrameEntry,
        stored: impl Into<PartBytes<'b>>,
    ) -> Result<ColumnarFrame<'a>, FormatError> {
        ColumnarFrame::open(frame, stored.into(), &mut self.unpacker)
    }

    /// Decodes at least the first `len` bytes of a frame's lines. Cheaper than [`Decoder::frame`] for a short prefix.
    ///
    /// # Errors
    /// If the bytes are corrupt.
    pub fn frame_start<'a>(&mut self, frame: &FrameEntry, stored: impl Into<PartBytes<'a>>, len: usize) -> Result<Vec<u8>, FormatError> {
        if frame.extent.codec == Codec::Columnar {
            return Ok(ColumnarFrame::open(frame, stored.into(), &mut self.unpacker)?.all_lines()?.bytes);
        }
        Ok(frame.extent.open_start(stored, len, &mut self.unpacker)?.into_owned())
    }

    /// A metadata column of a block, from the bytes of its extent.
    ///
    /// # Errors
    /// If the bytes are corrupt.
    pub fn column<'a>(
        &mut self,
        block: &BlockEntry,
        column: &ColumnEntry,
        stored: impl Into<PartBytes<'a>>,
    ) -> Result<Column, FormatError> {
        let raw = column.extent.open(stored, &mut self.unpacker)?;
        column::decode(column.extent.reader(&raw), block.rows as usize, column.name.clone(), column.derived)
    }

    /// False if no row of a metadata column has this value. Much cheaper than decoding. Returns true for a corrupt column.
    pub fn may_hold<'a>(&mut self, column: &ColumnEntry, stored: impl Into<PartBytes<'a>>, value: &[u8]) -> bool {
        column.extent.open(stored, &mut self.unpacker).map_or(true, |raw| column::may_hold(&raw, value))
    }

    /// All rows of a block, from the bytes of [`BlockEntry::range`].
    ///
    /// # Errors
    /// If any part is corrupt.
    pub fn block(&mut self, block: &BlockEntry, stored: &[u8]) -> Result<Rows, FormatError> {
        let bytes = |extent: &Extent| part_of(block, extent, stored);
        let timestamps = self.timestamps(block, bytes(&block.timestamps))?;
        let line_ends = self.line_ends(block, bytes(&block.line_lengths))?;
        let mut lines = Vec::with_capacity(block.line_bytes as usize);
        for frame in &block.frames {
            lines.extend_from_slice(&self.frame(frame, bytes(&frame.extent))?);
        }
        let columns = block.columns.iter().map(|column| self.column(block, column, bytes(&column.extent))).collect::<Result<_, _>>()?;
        Rows::from_columns(timestamps, line_ends, lines, columns).map_err(|_| block.timestamps.malformed("columns do not fit together"))
    }
}

/// Slices a part out of its block's bytes. Truncation is caught later, when the part is verified.
fn part_of<'a>(block: &BlockEntry, extent: &Extent, stored: &'a [u8]) -> &'a [u8] {
    let start = (extent.offset - block.range().start) as usize;
    let rest = stored.get(start..).unwrap_or_default();
    &rest[..rest.len().min(extent.stored_len as usize)]
}

/// Turns steps of `unit` into the times that they reach from `at`. Returns the last.
#[inline(never)]
fn add_up(steps: &mut [i64], mut at: i64, unit: i64) -> i64 {
    for step in steps {
        at = at.wrapping_add(step.wrapping_mul(unit));
        *step = at;
    }
    at
}
