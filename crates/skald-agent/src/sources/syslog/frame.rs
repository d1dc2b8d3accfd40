//! Where a message ends and the next begins.

/// Most digits of a length.
const LENGTH_DIGITS_MAX: u32 = 9;

/// Cuts what one connection brings into messages: by the length in front of each where the first byte is a digit. Where it is `<`, a message ends at a NUL, or where a line
/// follows that begins as a message does, so that the lines of a stack trace stay together.
#[derive(Debug)]
pub struct Framer {
    max: usize,
    state: State,
    /// The message so far, at most `max` bytes.
    message: Vec<u8>,
    is_cut: bool,
    /// Whether `message` was given away and is to be forgotten.
    is_given: bool,
    /// The line that is being read: at its end it is known whether it belongs to `message`.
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
    /// Nothing has come.
    New,
    /// In a length, or before it: its value and its digits.
    Length(u64, u32),
    /// So many bytes of the message are left.
    Counted(u64),
    Line,
    /// What came is no message; nothing more is read.
    Broken,
}

/// A message as it came.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Frame<'a> {
    /// Its bytes, without the end of a line.
    pub bytes: &'a [u8],
    /// Whether it was longer than the bound, and the rest is gone.
    pub is_cut: bool,
}

/// Why nothing more can be read from a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// Neither a length nor a message.
    #[error("a message must begin with '<' or its length, and not with byte {0:#04x}")]
    Start(u8),
    /// What stands in front of a message is no length.
    #[error("the length in front of a message is wrong")]
    Length,
}

impl FrameError {
    /// What the caller can do about it.
    pub fn kind(&self) -> skald_model::ErrorKind {
        match self {
            Self::Start(_) | Self::Length => skald_model::ErrorKind::InvalidInput,
        }
    }
}

impl Framer {
    /// For a new connection; of each message `max` bytes are kept.
    pub fn new(max: usize) -> Self {
        Framer { max, state: State::New, message: Vec::new(), is_cut: false, is_given: false, line: Line::default() }
    }

    /// Takes bytes off the front of `input` until a message is whole; `None` when all were taken and none is.
    ///
    /// # Errors
    /// What came cannot be cut: the connection is of no more use. Asked again, all is taken and there is no further message.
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

    /// Whether whole lines have come that may be a whole message: the next line would tell. One that has begun is waited for, unless it begins a message.
    pub fn may_be_whole(&self) -> bool {
        let is_between = self.line.bytes.is_empty() || begins_message(&self.line.bytes);
        self.state == State::Line && !self.is_given && !self.message.is_empty() && is_between
    }

    /// These lines as a message: to be asked for when nothing has followed for a while.
    pub fn pause(&mut self) -> Option<Frame<'_>> {
        self.may_be_whole().then(|| self.give())
    }

    /// The messages that the end of a connection ends, one at a call: a line without its end, or what has come of a counted one.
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

    /// Adds a line that has ended to the message. True when the message is whole: by its end, or since the line does not belong to it; then the line waits.
    fn take_line(&mut self) -> bool {
        let Some(end) = self.line.end else { return false };
        let line = trim_end(&self.line.bytes);
        if !self.message.is_empty() {
            // What has no room is a message of its own, so that nothing is lost of a long trace.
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
            // Some senders end a counted message with a line's end, too.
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

/// Adds as much of `piece` as `text` may have; gives whether some of it had no room.
fn append(text: &mut Vec<u8>, piece: &[u8], max: usize) -> bool {
    let room = max - text.len();
    text.extend_from_slice(&piece[..piece.len().min(room)]);
    piece.len() > room
}

/// Hands each message of a datagram to `each`: those with a length in front by that; else a message ends where a line follows that begins as one does,
/// so that a message of several lines stays one. What begins in no such way is a message all the same.
///
/// # Errors
/// What comes behind the last message that was handed over cannot be read.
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

    /// Messages of a connection whose bytes come in pieces of `step`; a cut one ends with `…`, an error is the last.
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
