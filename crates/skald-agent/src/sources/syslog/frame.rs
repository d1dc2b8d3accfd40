//! Syslog message framing.

/// Most digits of a length.
const LENGTH_DIGITS_MAX: u32 = 9;

/// Splits a connection's bytes into messages. If the first byte is a digit, each message has a length prefix (octet counting). If it is
/// `<`, a message ends at a NUL or before the next line that starts like a message, which keeps a stack trace together.
#[derive(Debug)]
pub struct Framer {
    max: usize,
    state: State,
    /// The message so far, at most `max` bytes.
    message: Vec<u8>,
    is_cut: bool,
    /// Whether `message` was returned and must be cleared.
    is_given: bool,
    /// The current line. Whether it belongs to `message` is decided when it ends.
    line: Line,
}

/// A line, at most as long as a message may be.
#[derive(Debug, Default)]
struct Line {
    bytes: Vec<u8>,
    is_cut: bool,
    /// The byte that ended it.
    end: Option<u8>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// Nothing received yet.
    New,
    /// In or before a length prefix: its value and digit count so far.
    Length(u64, u32),
    /// The remaining bytes of an octet-counted message.
    Counted(u64),
    Line,
    /// Framing failed; further input is discarded.
    Broken,
}

/// A raw message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Frame<'a> {
    /// Without the line ending.
    pub bytes: &'a [u8],
    /// Whether it was truncated.
    pub is_cut: bool,
}

/// Why nothing more can be read from a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// Neither a length nor a message.
    #[error("a message must begin with '<' or its length, and not with byte {0:#04x}")]
    Start(u8),
    /// The length prefix is invalid.
    #[error("the length in front of a message is wrong")]
    Length,
}

impl FrameError {
    pub fn kind(&self) -> skald_model::ErrorKind {
        match self {
            Self::Start(_) | Self::Length => skald_model::ErrorKind::InvalidInput,
        }
    }
}

impl Framer {
    /// A framer for a new connection. Messages are truncated to `max` bytes.
    pub fn new(max: usize) -> Self {
        Framer { max, state: State::New, message: Vec::new(), is_cut: false, is_given: false, line: Line::default() }
    }

    /// Consumes `input` until a message is complete. Returns `None` if the input runs out first.
    ///
    /// # Errors
    /// The framing is invalid and the connection is unusable. Later calls discard their input and return no message.
    pub fn next(&mut self, input: &mut &[u8]) -> Result<Option<Frame<'_>>, FrameError> {
        self.forget_given();
        if self.take_line() {
            return Ok(Some(self.give()));
        }
        while let [first, rest @ ..] = *input {
            match self.state {
                State::New if matches!(first, b'\n' | b'\r' | 0) => *input = rest,
                State::New => self.state = self.begin(*first)?,
                State::Length(length, digits) => {
                    *input = rest;
                    self.state = self.length(*first, length, digits)?;
                }
                State::Counted(left) => {
                    let here = input.len().min(usize::try_from(left).unwrap_or(usize::MAX));
                    let (piece, rest) = input.split_at(here);
                    *input = rest;
                    self.is_cut |= append(&mut self.message, piece, self.max);
                    if here as u64 == left {
                        self.state = State::Length(0, 0);
                        return Ok(Some(self.give()));
                    }
                    self.state = State::Counted(left - here as u64);
                }
                State::Line => {
                    let end = memchr::memchr2(b'\n', 0, input);
                    let (piece, rest) = input.split_at(end.unwrap_or(input.len()));
                    *input = rest.get(1..).unwrap_or_default();
                    self.line.is_cut |= append(&mut self.line.bytes, piece, self.max);
                    self.line.end = rest.first().copied();
                    if self.take_line() {
                        return Ok(Some(self.give()));
                    }
                }
                State::Broken => *input = &[],
            }
        }
        Ok(None)
    }

    /// Whether the buffered lines may be a complete message; only the next line can confirm it. False while a partial line is pending,
    /// unless it starts a new message.
    pub fn may_be_whole(&self) -> bool {
        let is_between = self.line.bytes.is_empty() || begins_message(&self.line.bytes);
        self.state == State::Line && !self.is_given && !self.message.is_empty() && is_between
    }

    /// Returns the buffered lines as a message. Call it when the connection has been quiet for a while.
    pub fn pause(&mut self) -> Option<Frame<'_>> {
        self.may_be_whole().then(|| self.give())
    }

    /// Returns the remaining messages at EOF, one per call, including an unterminated line or a partial octet-counted message.
    pub fn finish(&mut self) -> Option<Frame<'_>> {
        self.forget_given();
        if !self.line.bytes.is_empty() {
            self.line.end.get_or_insert(b'\n');
        }
        self.take_line();
        self.is_cut |= matches!(self.state, State::Counted(_));
        (!self.message.is_empty()).then(|| self.give())
    }

    fn forget_given(&mut self) {
        if std::mem::take(&mut self.is_given) {
            self.message.clear();
            self.is_cut = false;
        }
    }

    /// Adds a finished line to the message. Returns true if the message is complete, either by its terminator or because the line belongs
    /// to the next one. In that case the line stays buffered.
    fn take_line(&mut self) -> bool {
        let Some(end) = self.line.end else { return false };
        let line = trim_end(&self.line.bytes);
        if !self.message.is_empty() {
            // A line that does not fit starts a new message, so that no part of a long stack trace is lost.
            if begins_message(line) || self.message.len() + 1 + line.len() > self.max {
                return true;
            }
            self.message.push(b'\n');
        }
        self.message.extend_from_slice(line);
        self.is_cut |= std::mem::take(&mut self.line.is_cut);
        self.line.bytes.clear();
        self.line.end = None;
        end == 0 && !self.message.is_empty()
    }

    fn begin(&mut self, first: u8) -> Result<State, FrameError> {
        match first {
            b'<' => Ok(State::Line),
            b'0'..=b'9' => Ok(State::Length(0, 0)),
            other => {
                self.state = State::Broken;
                Err(FrameError::Start(other))
            }
        }
    }

    fn length(&mut self, byte: u8, length: u64, digits: u32) -> Result<State, FrameError> {
        match byte {
            b'0'..=b'9' if digits < LENGTH_DIGITS_MAX => Ok(State::Length(length * 10 + u64::from(byte - b'0'), digits + 1)),
            b' ' if length > 0 => Ok(State::Counted(length)),
            // Some senders add a line ending after an octet-counted message.
            b'\n' | b'\r' | 0 if digits == 0 => Ok(State::Length(0, 0)),
            _ => {
                self.state = State::Broken;
                Err(FrameError::Length)
            }
        }
    }

    fn give(&mut self) -> Frame<'_> {
        self.is_given = true;
        Frame { bytes: trim_end(&self.message), is_cut: self.is_cut }
    }
}

/// Appends `piece` up to a total of `max` bytes. Returns whether it was truncated.
fn append(text: &mut Vec<u8>, piece: &[u8], max: usize) -> bool {
    let room = max - text.len();
    text.extend_from_slice(&piece[..piece.len().min(room)]);
    piece.len() > room
}

/// Calls `each` for every message in a datagram. Without length prefixes, a message ends before the next line that starts like a message,
/// so multi-line messages stay whole. Text that starts in neither way still counts as a message.
///
/// # Errors
/// The data after the last delivered message is malformed.
pub fn split_datagram(datagram: &[u8], max: usize, mut each: impl FnMut(Frame<'_>)) -> Result<(), FrameError> {
    if is_counted(datagram) {
        let (mut framer, mut input) = (Framer::new(max), datagram);
        while let Some(frame) = framer.next(&mut input)? {
            each(frame);
        }
        while let Some(frame) = framer.finish() {
            each(frame);
        }
        return Ok(());
    }
    let mut rest = datagram;
    while !rest.is_empty() {
        let next = memchr::memchr_iter(b'\n', rest).find(|at| begins_message(&rest[at + 1..]));
        let (message, tail) = rest.split_at(next.map_or(rest.len(), |at| at + 1));
        rest = tail;
        let message = trim_end(message);
        let kept = &message[..message.len().min(max)];
        each(Frame { bytes: kept, is_cut: kept.len() < message.len() });
    }
    Ok(())
}

/// Whether bytes begin with a length and a message.
fn is_counted(bytes: &[u8]) -> bool {
    let digits = bytes.iter().take_while(|byte| byte.is_ascii_digit()).count();
    digits > 0 && bytes[digits..].starts_with(b" <")
}

/// Whether bytes begin with `<`, one to three digits and `>`.
fn begins_message(bytes: &[u8]) -> bool {
    let Some(bytes) = bytes.strip_prefix(b"<") else { return false };
    let digits = bytes.iter().take_while(|byte| byte.is_ascii_digit()).count();
    (1..=3).contains(&digits) && bytes.get(digits) == Some(&b'>')
}

fn trim_end(bytes: &[u8]) -> &[u8] {
    let end = bytes.iter().rposition(|byte| !matches!(byte, b'\n' | b'\r' | 0)).map_or(0, |at| at + 1);
    &bytes[..end]
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Frames `bytes`, fed in chunks of `step`. A truncated message ends with `…`, and an error ends the list.
    fn messages(bytes: &[u8], max: usize, step: usize) -> Vec<String> {
        let (mut framer, mut found) = (Framer::new(max), Vec::new());
        let text = |frame: Frame<'_>| format!("{}{}", String::from_utf8_lossy(frame.bytes), if frame.is_cut { "…" } else { "" });
        for mut piece in bytes.chunks(step.max(1)) {
            loop {
                match framer.next(&mut piece) {
                    Ok(Some(frame)) => found.push(text(frame)),
                    Ok(None) => break,
                    Err(error) => {
                        found.push(error.to_string());
                        return found;
                    }
                }
            }
        }
        while let Some(frame) = framer.finish() {
            found.push(text(frame));
        }
        found
    }

    #[track_caller]
    fn check(bytes: &str, want: &[&str]) {
        for step in [1, 2, 3, 7, 1000] {
            assert_eq!(messages(bytes.as_bytes(), 20, step), want, "{bytes:?} in pieces of {step}");
        }
    }

    #[test]
    fn a_digit_at_the_start_means_lengths() {
        check("5 <1>ab3 <2>", &["<1>ab", "<2>"]);
        check("6 <1>a\nb\n 3 <2>", &["<1>a\nb", "the length in front of a message is wrong"]);
        check("4 <1>a\n3 <2>\r\n\n3 <3>", &["<1>a", "<2>", "<3>"]);
        check("25 <1>45678901234567890123455 <2>ab", &["<1>45678901234567890…", "<2>ab"]);
        check("9 <1>ab", &["<1>ab…"]);
        check("12", &[]);
    }

    #[test]
    fn an_angle_bracket_at_the_start_means_lines() {
        check("<1>a\n<2>b\r\n\n<3>c\nlast", &["<1>a", "<2>b", "<3>c\nlast"]);
        check("<1>4567890123456789012345\n<2>b\n", &["<1>45678901234567890…", "<2>b"]);
        check("\n<1>a", &["<1>a"]);
    }

    #[test]
    fn a_nul_ends_a_message_and_a_line_only_where_another_follows() {
        check("<1>a\0<2>b\0\nc\0", &["<1>a", "<2>b", "c"]);
        check("<1>E\r\n\tat b\r\n\r\n<x>\n<2>c\n", &["<1>E\n\tat b\n\n<x>", "<2>c"]);
        check("<1>4567890\n at 45678901\n at 456", &["<1>4567890", " at 45678901\n at 456"]);
    }

    #[test]
    fn lines_that_nothing_follows_are_a_message() {
        let mut framer = Framer::new(20);
        assert_eq!(framer.pause(), None);
        let mut input = &b"<1>a\n b\n<2>c"[..];
        assert_eq!(framer.next(&mut input), Ok(None));
        assert!(framer.may_be_whole());
        assert_eq!(framer.pause(), Some(Frame { bytes: b"<1>a\n b", is_cut: false }));
        assert!(!framer.may_be_whole());
        assert_eq!(framer.next(&mut &b"d\n\t"[..]), Ok(None));
        assert!(!framer.may_be_whole(), "a line of it has begun");
        assert_eq!(framer.next(&mut &b"e\n"[..]), Ok(None));
        assert_eq!(framer.pause(), Some(Frame { bytes: b"<2>cd\n\te", is_cut: false }));
        assert_eq!(framer.finish(), None);
    }

    #[test]
    fn what_is_neither_ends_the_connection() {
        check("", &[]);
        check("GET / HTTP/1.1\n", &["a message must begin with '<' or its length, and not with byte 0x47"]);
        check("0 <1>", &["the length in front of a message is wrong"]);
        check("1234567890 <1>", &["the length in front of a message is wrong"]);
        check("5<1>ab", &["the length in front of a message is wrong"]);
    }

    #[test]
    fn a_broken_connection_takes_all_and_says_nothing_more() {
        let mut framer = Framer::new(20);
        let mut input = &b"x<1>a\n"[..];
        assert!(framer.next(&mut input).is_err());
        assert_eq!((framer.next(&mut input), input.len()), (Ok(None), 0));
        assert_eq!(framer.finish(), None);
    }

    #[track_caller]
    fn check_datagram(bytes: &str, want: &[&str]) {
        let mut found = Vec::new();
        let split = split_datagram(bytes.as_bytes(), 20, |frame| {
            found.push(format!("{}{}", String::from_utf8_lossy(frame.bytes), if frame.is_cut { "…" } else { "" }));
        });
        found.extend(split.err().map(|error| error.to_string()));
        assert_eq!(found, want, "{bytes:?}");
    }

    #[test]
    fn a_datagram_is_one_message_unless_another_begins_in_it() {
        check_datagram("<1>a", &["<1>a"]);
        check_datagram("<1>a\n", &["<1>a"]);
        check_datagram("<1>a\n at b\n<no>\n", &["<1>a\n at b\n<no>"]);
        check_datagram("<1>a\n<2>b\n<191>c", &["<1>a", "<2>b", "<191>c"]);
        check_datagram("4 <1>a3 <2>", &["<1>a", "<2>"]);
        check_datagram("<1>456789012345678901", &["<1>45678901234567890…"]);
        check_datagram("x y\n<1>a", &["x y", "<1>a"]);
        check_datagram("2026-01-31 up", &["2026-01-31 up"]);
        check_datagram("4 <1>a3 x", &["<1>a", "x…"]);
        check_datagram("", &[]);
    }

    proptest! {
        #![proptest_config(skald_testkit::property(128))]

        #[test]
        fn messages_do_not_depend_on_how_bytes_are_cut(bytes in "[<0-9>a \n]{0,60}", step in 1..20usize) {
            prop_assert_eq!(messages(bytes.as_bytes(), 12, step), messages(bytes.as_bytes(), 12, 1000));
        }

        #[test]
        fn counted_messages_come_back(sent in prop::collection::vec("[a-z\n ]{0,11}[a-z]", 0..6)) {
            let stream: String = sent.iter().map(|message| format!("{} {message}", message.len())).collect();
            prop_assert_eq!(messages(stream.as_bytes(), 12, 5), sent);
        }
    }
}
