//! Decodes a container's log stream into lines.
//!
//! Each piece of output starts with its timestamp. Without a TTY, each piece is a frame whose header names the stream; with a TTY, there is
//! no framing. A line longer than 16 KiB comes in several pieces with the same timestamp, and only the last ends with a line break.

use memchr::memchr;
use skald_model::Timestamp;
use std::borrow::Cow;

/// Bytes of a long line in one piece.
const PIECE_BYTES: usize = 16 << 10;
/// Maximum length of a timestamp and the space after it.
const STAMP_BYTES_MAX: usize = 48;

/// Where a line was written to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stream {
    Stdout,
    Stderr,
}

impl Stream {
    pub(super) const BOTH: [Stream; 2] = [Stream::Stdout, Stream::Stderr];

    /// Its name in labels.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Stdout => "stdout",
            Self::Stderr => "stderr",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    pub stream: Stream,
    pub timestamp: Timestamp,
    pub text: String,
    /// Whether the line was truncated.
    pub is_cut: bool,
    /// The timestamp of the earliest incomplete line. Reading must resume no later than this.
    pub begun: Option<Timestamp>,
}

/// Why a log stream cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum FrameError {
    #[error("the answer is not in frames")]
    NoFrame,
    #[error("the engine failed while it read the log: {0}")]
    Engine(String),
}

/// An incremental decoder. It buffers at most two lines.
#[derive(Debug)]
pub(super) struct Decoder {
    /// The frame header received so far; `None` for an unframed stream.
    header: Option<Header>,
    /// The piece received so far.
    piece: Piece,
    joiners: [Joiner; 2],
    line_max: usize,
    /// Lines without a time.
    malformed: u64,
}

#[derive(Debug, Default)]
struct Header {
    bytes: [u8; 8],
    have: usize,
    /// Bytes of the frame that are still to come.
    left: usize,
}

/// The incoming frame or line, up to a size limit.
#[derive(Debug, Default)]
struct Piece {
    bytes: Vec<u8>,
    ends_line: bool,
}

impl Decoder {
    /// Lines longer than `line_max` bytes are truncated.
    pub(super) fn new(is_terminal: bool, line_max: usize) -> Self {
        let header = (!is_terminal).then(Header::default);
        Decoder { header, piece: Piece::default(), joiners: Stream::BOTH.map(Joiner::new), line_max, malformed: 0 }
    }

    /// Takes the next bytes; whole lines go to `out`.
    pub(super) fn feed(&mut self, mut input: &[u8], out: &mut Vec<Line>) -> Result<(), FrameError> {
        while !input.is_empty() {
            input = match &self.header {
                None => self.feed_bare(input, out),
                Some(header) if header.have < 8 => self.feed_header(input)?,
                Some(_) => self.feed_frame(input, out)?,
            };
        }
        Ok(())
    }

    /// Ends the input and emits any unterminated lines.
    pub(super) fn finish(&mut self, out: &mut Vec<Line>) {
        if self.header.is_none() && !self.piece.bytes.is_empty() {
            self.end_piece(Stream::Stdout, out);
        }
        let unfinished = self.joiners.iter_mut().filter_map(Joiner::end);
        out.extend(unfinished);
    }

    /// Lines without a time since the last call.
    pub(super) fn take_malformed(&mut self) -> u64 {
        std::mem::take(&mut self.malformed)
    }

    fn feed_bare<'a>(&mut self, input: &'a [u8], out: &mut Vec<Line>) -> &'a [u8] {
        let end = memchr(b'\n', input).map(|at| at + 1);
        let (piece, rest) = input.split_at(end.unwrap_or(input.len()));
        self.piece.add(piece, self.line_max);
        if end.is_some() {
            self.end_piece(Stream::Stdout, out);
        }
        rest
    }

    fn feed_header<'a>(&mut self, input: &'a [u8]) -> Result<&'a [u8], FrameError> {
        let header = self.header.as_mut().expect("there are frames");
        let (bytes, rest) = input.split_at(input.len().min(8 - header.have));
        header.bytes[header.have..][..bytes.len()].copy_from_slice(bytes);
        header.have += bytes.len();
        if header.have == 8 {
            let [kind, a, b, c, length @ ..] = header.bytes;
            if kind > 3 || [a, b, c] != [0; 3] {
                return Err(FrameError::NoFrame);
            }
            header.left = u32::from_be_bytes(length) as usize;
            if header.left == 0 {
                header.have = 0;
            }
        }
        Ok(rest)
    }

    fn feed_frame<'a>(&mut self, input: &'a [u8], out: &mut Vec<Line>) -> Result<&'a [u8], FrameError> {
        let header = self.header.as_mut().expect("there are frames");
        let (bytes, rest) = input.split_at(input.len().min(header.left));
        self.piece.add(bytes, self.line_max);
        header.left -= bytes.len();
        if header.left == 0 {
            header.have = 0;
            match header.bytes[0] {
                3 => return Err(FrameError::Engine(String::from_utf8_lossy(&self.piece.bytes).chars().take(200).collect())),
                2 => self.end_piece(Stream::Stderr, out),
                _ => self.end_piece(Stream::Stdout, out),
            }
        }
        Ok(rest)
    }

    fn end_piece(&mut self, stream: Stream, out: &mut Vec<Line>) {
        let Piece { bytes, ends_line } = std::mem::take(&mut self.piece);
        let first = out.len();
        let joiner = &mut self.joiners[stream as usize];
        let is_terminal = self.header.is_none();
        let mut rest = bytes.as_slice();
        while !rest.is_empty() {
            let end = memchr(b'\n', rest);
            let (text, behind) = end.map_or((rest, &rest[rest.len()..]), |at| (&rest[..at], &rest[at + 1..]));
            rest = behind;
            let ends = end.is_some() || (rest.is_empty() && ends_line);
            let text = if is_terminal && ends { text.strip_suffix(b"\r").unwrap_or(text) } else { text };
            if !joiner.add(text, is_terminal, self.line_max, out) {
                self.malformed += 1;
                continue;
            }
            if ends {
                out.extend(joiner.end());
            }
        }
        let begun = self.joiners.iter().filter_map(Joiner::begun).min();
        out[first..].iter_mut().for_each(|line| line.begun = begun);
        // Reuse the buffer.
        self.piece.bytes = bytes;
        self.piece.bytes.clear();
    }
}

impl Piece {
    fn add(&mut self, bytes: &[u8], line_max: usize) {
        // An unframed line has a timestamp before each of its pieces.
        let bound = line_max + (line_max / PIECE_BYTES + 2) * STAMP_BYTES_MAX;
        let room = bound.saturating_sub(self.bytes.len());
        self.bytes.extend_from_slice(&bytes[..bytes.len().min(room)]);
        self.ends_line = bytes.last() == Some(&b'\n');
    }
}

/// Puts the lines of one stream together.
#[derive(Debug)]
struct Joiner {
    stream: Stream,
    line: Option<Unfinished>,
    /// The time of the line before.
    last: Option<Timestamp>,
}

#[derive(Debug)]
struct Unfinished {
    /// The raw timestamp, with its trailing space.
    stamp: Vec<u8>,
    timestamp: Timestamp,
    text: Vec<u8>,
    is_cut: bool,
}

impl Joiner {
    fn new(stream: Stream) -> Self {
        Joiner { stream, line: None, last: None }
    }

    /// Adds a piece to its line. Returns false if it has no timestamp and there is no earlier one to inherit.
    fn add(&mut self, piece: &[u8], is_terminal: bool, line_max: usize, out: &mut Vec<Line>) -> bool {
        if let Some(line) = &mut self.line
            && !line.stamp.is_empty()
            && let Some(more) = piece.strip_prefix(line.stamp.as_slice())
        {
            line.add(more, line_max);
            return true;
        }
        let (stamp, timestamp, text) = match (split_stamp(piece), &mut self.line, self.last) {
            (Some(split), _, _) => split,
            (None, Some(line), _) => {
                line.add(piece, line_max);
                return true;
            }
            // This was written in one piece with the previous line.
            (None, None, Some(last)) => (&piece[..0], last, piece),
            (None, None, None) => return false,
        };
        // An unfinished line with a different timestamp will never be completed: its writer died.
        out.extend(self.end());
        let mut line = Unfinished { stamp: stamp.to_vec(), timestamp, text: Vec::new(), is_cut: false };
        if is_terminal {
            line.add_pieces(text, line_max)
        } else {
            line.add(text, line_max)
        }
        self.line = Some(line);
        true
    }

    /// The timestamp of the incomplete line, if any.
    fn begun(&self) -> Option<Timestamp> {
        self.line.as_ref().map(|line| line.timestamp)
    }

    fn end(&mut self) -> Option<Line> {
        let Unfinished { timestamp, text, is_cut, .. } = self.line.take()?;
        self.last = Some(timestamp);
        Some(Line { stream: self.stream, timestamp, text: text_of(text, is_cut), is_cut, begun: None })
    }
}

impl Unfinished {
    fn add(&mut self, text: &[u8], line_max: usize) {
        let room = line_max.saturating_sub(self.text.len());
        self.is_cut |= text.len() > room;
        self.text.extend_from_slice(&text[..text.len().min(room)]);
    }

    /// Adds text that may consist of several pieces, separated only by their timestamps.
    fn add_pieces(&mut self, mut text: &[u8], line_max: usize) {
        let stamp = std::mem::take(&mut self.stamp);
        while text.len() > PIECE_BYTES && !stamp.is_empty() {
            let (piece, rest) = text.split_at(PIECE_BYTES);
            self.add(piece, line_max);
            text = rest.strip_prefix(stamp.as_slice()).unwrap_or(rest);
        }
        self.add(text, line_max);
        self.stamp = stamp;
    }
}

/// Splits a piece into its raw timestamp (with the trailing space), the parsed timestamp and the rest.
fn split_stamp(piece: &[u8]) -> Option<(&[u8], Timestamp, &[u8])> {
    let end = memchr(b' ', &piece[..piece.len().min(STAMP_BYTES_MAX)]);
    let stamp = std::str::from_utf8(&piece[..end.unwrap_or(piece.len())]).ok()?;
    // A bare number or date is not a timestamp.
    let time: jiff::Timestamp = stamp.parse().ok()?;
    let timestamp = Timestamp(i64::try_from(time.as_nanosecond()).ok()?);
    let (stamp, text) = piece.split_at(end.map_or(piece.len(), |at| at + 1));
    Some((stamp, timestamp, text))
}

/// Decodes a line, dropping a partial character at the end of a truncated one.
fn text_of(mut bytes: Vec<u8>, is_cut: bool) -> String {
    if is_cut
        && let Err(error) = std::str::from_utf8(&bytes)
        && error.error_len().is_none()
    {
        bytes.truncate(error.valid_up_to());
    }
    match String::from_utf8_lossy(&bytes) {
        Cow::Borrowed(_) => String::from_utf8(bytes).expect("it was just found to be UTF-8"),
        Cow::Owned(text) => text,
    }
}

#[cfg(test)]
mod tests;
