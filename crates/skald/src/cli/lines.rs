use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use encoding_rs_io::DecodeReaderBytesBuilder;
use std::borrow::Cow;
use std::io::{self, BufRead, BufReader, Read};

/// Longest line that is sent, in bytes. Servers refuse far shorter ones; this bounds memory.
pub const LINE_LEN_MAX: usize = 16 << 20;

/// Any input, buffered.
pub type Input = BufReader<Box<dyn Read + Send>>;

/// The lines of `input`, which may be compressed. A byte order mark selects the encoding and is left out.
///
/// # Errors
/// Read errors, and input that is no text that we can read.
pub fn open(input: Box<dyn Read + Send>, encoding: Option<&'static Encoding>, capacity: usize) -> io::Result<Lines<Input>> {
    let buffered = |input: Box<dyn Read + Send>| Lines::new(BufReader::with_capacity(capacity, input));
    let mut lines = buffered(input);
    lines = match lines.peek()? {
        [0x1f, 0x8b, ..] => buffered(Box::new(flate2::bufread::MultiGzDecoder::new(lines.reader))),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => buffered(Box::new(zstd::Decoder::with_buffer(lines.reader)?)),
        [b'B', b'Z', b'h', _, b'1', b'A', b'Y', ..] | [b'B', b'Z', b'h', _, 0x17, b'r', b'E', ..] => {
            buffered(Box::new(bzip2::bufread::MultiBzDecoder::new(lines.reader)))
        }
        _ => lines,
    };
    let refuse = |what: &str, tool: &str| Err(io::Error::other(format!("it is {what}; pipe it through {tool}")));
    let (encoding, mark_len) = match lines.peek()? {
        [0x1f, 0x8b, ..] => return refuse("compressed twice", "zcat"),
        [0xfd, b'7', b'z', b'X', b'Z', ..] => return refuse("compressed", "xzcat"),
        [0x04, 0x22, 0x4d, 0x18, ..] => return refuse("compressed", "lz4cat"),
        [b'P', b'K', 3, 4, ..] => return refuse("an archive", "funzip"),
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => return refuse("UTF-32", "iconv -f UTF-32 -t UTF-8"),
        head if head.get(257..263).is_some_and(|magic| magic == b"ustar\0" || magic == b"ustar ") && head[99] == 0 => {
            return refuse("an archive", "tar -xO");
        }
        head => Encoding::for_bom(head).unwrap_or_else(|| (encoding.unwrap_or_else(|| without_mark(head)), 0)),
    };
    lines.reader.consume(mark_len);
    if encoding == UTF_16LE || encoding == UTF_16BE {
        // In the others, a byte 0x0A always ends a line.
        let as_utf8 = buffered(Box::new(DecodeReaderBytesBuilder::new().encoding(Some(encoding)).build(lines.reader)));
        return Ok(Lines { file_encoding: encoding, ..as_utf8 });
    }
    Ok(Lines { encoding, file_encoding: encoding, ..lines })
}

/// A log begins with ASCII, which has a zero beside each character in UTF-16.
fn without_mark(head: &[u8]) -> &'static Encoding {
    match head {
        [0, 1..=127, 0, 1..=127, ..] => UTF_16BE,
        [1..=127, 0, 1..=127, 0, ..] => UTF_16LE,
        _ => UTF_8,
    }
}

/// The encoding of this name.
///
/// # Errors
/// When there is none.
pub fn encoding_named(name: &str) -> Result<&'static Encoding, String> {
    let name = name.to_ascii_lowercase();
    // Windows' code pages, which the web knows by other names.
    let page = ["cp", "windows", "ms"].iter().find_map(|start| name.strip_prefix(start));
    let name = match page.map(|page| page.trim_start_matches(['-', '_'])) {
        Some("874") => "windows-874",
        Some("932") => "shift_jis",
        Some("936") => "gbk",
        Some("949") => "euc-kr",
        Some("950") => "big5",
        Some("65001") => "utf-8",
        _ => &name,
    };
    let spellings = [name.to_owned(), name.replace('_', "-"), name.replace(['_', '-'], ""), name.replace("utf16", "utf-16")];
    let found = spellings.iter().find_map(|name| Encoding::for_label_no_replacement(name.as_bytes()));
    found.ok_or_else(|| "not an encoding such as windows-1252, latin1, shift_jis, gbk or utf-16le".to_owned())
}

/// Splits a reader's input into lines.
pub struct Lines<R> {
    reader: R,
    encoding: &'static Encoding,
    /// Differs if the reader converts it.
    file_encoding: &'static Encoding,
    /// Whether a carriage return ends a line too.
    ends_at_return: bool,
    /// Whether the buffer is known to hold all of the input.
    is_all_buffered: bool,
    line: Vec<u8>,
    number: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Line<'a> {
    /// A line without its newline.
    Text {
        text: Cow<'a, str>,
        /// Whether bytes that are not of the encoding were replaced.
        replaced: bool,
    },
    /// Longer than [`LINE_LEN_MAX`]; it was skipped.
    TooLong {
        /// Its number, from 1.
        number: u64,
    },
}

impl Lines<Input> {
    /// Waits until the buffer is full, since a decoder may give only a few bytes at first. An error comes behind what was read.
    pub fn filled(mut self) -> Self {
        let (capacity, mut head) = (self.reader.capacity(), Vec::new());
        let read = self.reader.by_ref().take(capacity as u64).read_to_end(&mut head);
        let is_all_buffered = read.is_ok() && head.len() < capacity;
        let input: Box<dyn Read + Send> = Box::new(io::Cursor::new(head).chain(PendingError(read.err())).chain(self.reader));
        Lines { reader: BufReader::with_capacity(capacity, input), is_all_buffered, ..self }
    }
}

/// Fails once if it has an error, and is empty otherwise.
struct PendingError(Option<io::Error>);

impl Read for PendingError {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        self.0.take().map_or(Ok(0), Err)
    }
}

impl<R: BufRead> Lines<R> {
    pub fn new(reader: R) -> Self {
        Lines { reader, encoding: UTF_8, file_encoding: UTF_8, ends_at_return: false, is_all_buffered: false, line: Vec::new(), number: 0 }
    }

    /// Lets carriage returns end lines, if the buffered input has one and no newline. A live pipe shows too little for that.
    ///
    /// # Errors
    /// Read errors.
    pub fn detecting_returns(mut self) -> io::Result<Self> {
        let head = self.peek()?;
        self.ends_at_return = !head.contains(&b'\n') && head.trim_ascii_end().contains(&b'\r');
        Ok(self)
    }

    pub fn file_encoding(&self) -> &'static Encoding {
        self.file_encoding
    }

    /// Whether the buffered input is UTF-8, apart from a character that its end cuts off.
    pub fn begins_as_utf8(&mut self) -> bool {
        self.file_encoding == UTF_8
            && self.peek().is_ok_and(|head| str::from_utf8(head).err().is_none_or(|error| error.error_len().is_none()))
    }

    pub fn reader(&self) -> &R {
        &self.reader
    }

    /// The rest of the input as UTF-8, for a reader that does not go by lines.
    pub fn into_utf8(self) -> Box<dyn BufRead>
    where
        R: 'static,
    {
        if self.encoding == UTF_8 {
            return Box::new(self.reader);
        }
        Box::new(BufReader::new(DecodeReaderBytesBuilder::new().encoding(Some(self.encoding)).build(self.reader)))
    }

    /// Returns the buffered input without consuming it; empty at EOF.
    ///
    /// # Errors
    /// Read errors.
    fn peek(&mut self) -> io::Result<&[u8]> {
        loop {
            match self.reader.fill_buf() {
                Ok(_) => return self.reader.fill_buf(),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// The whole lines that are buffered, without consuming them, or the only one.
    ///
    /// # Errors
    /// Read errors.
    pub fn head(&mut self) -> io::Result<Cow<'_, str>> {
        let is_all_buffered = self.is_all_buffered;
        let (encoding, ends_at_return, bytes) = (self.encoding, self.ends_at_return, self.peek()?);
        let end = memchr::memrchr(if ends_at_return { b'\r' } else { b'\n' }, bytes);
        let end = end.filter(|end| !is_all_buffered || end + 1 == bytes.len()).unwrap_or(bytes.len());
        let (text, _) = encoding.decode_without_bom_handling(&bytes[..end]);
        Ok(if ends_at_return { text.replace('\r', "\n").into() } else { text })
    }

    /// The next line. The last one may lack a newline, and a trailing newline adds no empty line.
    ///
    /// # Errors
    /// Read errors. A partly read line is lost.
    pub fn next(&mut self) -> io::Result<Option<Line<'_>>> {
        self.line.clear();
        self.line.shrink_to(1 << 20);
        self.number += 1;
        let (mut any, mut too_long) = (false, false);
        loop {
            let bytes = match self.reader.fill_buf() {
                Ok(bytes) => bytes,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            if bytes.is_empty() {
                break;
            }
            any = true;
            let newline = if self.ends_at_return { memchr::memchr2(b'\n', b'\r', bytes) } else { memchr::memchr(b'\n', bytes) };
            let part = &bytes[..newline.unwrap_or(bytes.len())];
            too_long |= self.line.len() + part.len() > LINE_LEN_MAX;
            if !too_long {
                self.line.extend_from_slice(part);
            }
            let used = part.len() + usize::from(newline.is_some());
            self.reader.consume(used);
            if newline.is_some() {
                break;
            }
        }
        Ok(match (any, too_long) {
            (false, _) => None,
            (true, true) => Some(Line::TooLong { number: self.number }),
            (true, false) => {
                let (text, replaced) = self.encoding.decode_without_bom_handling(&self.line);
                Some(Line::Text { text, replaced })
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::BufReader;

    fn split(bytes: &[u8], capacity: usize) -> Vec<(String, bool)> {
        let mut lines = Lines::new(BufReader::with_capacity(capacity, bytes));
        let mut all = Vec::new();
        while let Some(line) = lines.next().expect("memory does not fail") {
            match line {
                Line::Text { text, replaced } => all.push((text.into_owned(), replaced)),
                Line::TooLong { number } => all.push((format!("too long: {number}"), false)),
            }
        }
        all
    }

    #[track_caller]
    fn check(bytes: &[u8], want: &[(&str, bool)]) {
        let want: Vec<(String, bool)> = want.iter().map(|(text, replaced)| ((*text).to_owned(), *replaced)).collect();
        for capacity in [1, 2, 7, 4096] {
            assert_eq!(split(bytes, capacity), want, "read {capacity} bytes at a time");
        }
    }

    #[test]
    fn code_pages_are_known_by_their_numbers() {
        let names = ["cp932", "CP936", "cp-949", "ms950", "cp1252"].map(|name| encoding_named(name).expect(name).name());
        assert_eq!(names, ["Shift_JIS", "GBK", "EUC-KR", "Big5", "windows-1252"]);
    }

    #[test]
    fn only_the_newline_is_taken_away() {
        check(b"", &[]);
        check(b"\n", &[("", false)]);
        check(b"a\r\n b \n\n\tc", &[("a\r", false), (" b ", false), ("", false), ("\tc", false)]);
        check(b"a\rb\n\r\n", &[("a\rb", false), ("\r", false)]);
        check("\u{feff}é\u{0}\n".as_bytes(), &[("\u{feff}é\u{0}", false)]);
    }

    #[test]
    fn invalid_utf8_is_replaced_and_said() {
        check(b"ok\nb\xffd\xc3\nlast\xe2\x82", &[("ok", false), ("b\u{fffd}d\u{fffd}", true), ("last\u{fffd}", true)]);
        check("already \u{fffd}\n".as_bytes(), &[("already \u{fffd}", false)]);
    }

    #[test]
    fn a_line_beyond_the_bound_is_skipped_alone() {
        let mut bytes = b"first\n".to_vec();
        bytes.resize(bytes.len() + LINE_LEN_MAX, b'x');
        let mut fits = bytes.clone();
        bytes.extend_from_slice(b"x\nlast\n");
        fits.extend_from_slice(b"\nlast\n");
        let got = split(&bytes, 1 << 16);
        assert_eq!(got, [("first".to_owned(), false), ("too long: 2".to_owned(), false), ("last".to_owned(), false)]);
        assert_eq!(split(&fits, 1 << 16)[1].0.len(), LINE_LEN_MAX);
    }

    proptest::proptest! {
        #![proptest_config(skald_testkit::property(256))]
        #[test]
        fn lines_put_together_are_the_text(text in "[a-c\r\n é]{0,40}", capacity in 1usize..9) {
            let lines: Vec<String> = split(text.as_bytes(), capacity).into_iter().map(|(line, _)| line).collect();
            let want = text.strip_suffix('\n').unwrap_or(&text);
            proptest::prop_assert_eq!(lines.join("\n"), want);
            proptest::prop_assert_eq!(lines.is_empty(), text.is_empty());
        }
    }
}
