//! Turns one file into batches.

use super::format::{Decoder, Fault, Options};
use super::inputs::Input;
use super::ledger::{Acknowledged, Ledger};
use crate::cli::console::open_file;
use crate::cli::import::batch::Batch;
use crate::cli::import::report::Report;
use crate::cli::import::state::State;
use crate::cli::lines::{self, LINE_LEN_MAX, Line};
use crate::cli::push::count;
use parking_lot::Mutex;
use skald_model::Timestamp;
use std::io::{self, Read};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

/// Bytes that are read at a time. The first of them show the format.
const READ_LEN: usize = 1 << 20;

/// What the threads that read files share.
pub struct Reader<'a> {
    pub options: &'a Options,
    pub state: &'a State<'a, Ledger>,
    pub report: &'a Report,
    /// The size of a push.
    pub batch_len: usize,
    pub stdin: Mutex<Option<Box<dyn Read + Send>>>,
    /// Of all files, before they are unpacked.
    pub bytes_read: Arc<AtomicU64>,
    /// The time of the oldest entry.
    pub oldest: AtomicI64,
}

/// A batch on its way to the server.
pub struct Parcel<'a> {
    pub batch: Batch,
    pub input: &'a Input,
    /// The lines that it is made of, counted from 0.
    pub lines: Range<u64>,
    /// Whether it ends a file with which nothing was wrong.
    pub is_last: bool,
    pub acknowledged: Arc<Mutex<Acknowledged>>,
}

/// Lines that have the same kind of fault.
#[derive(Default)]
struct Faulty {
    lines: u64,
    first: String,
}

/// One file while it is read.
struct Reading<'a> {
    parcel: Parcel<'a>,
    /// Lines that were left out.
    lost: Faulty,
    /// Lines that were sent, but may not be what the user expects.
    doubtful: Faulty,
    oldest: Timestamp,
}

impl Reader<'_> {
    /// Sends the batches of `input` that the state does not list as done, and reports what is wrong with the file.
    pub fn read<'a>(&self, input: &'a Input, send: &mut impl FnMut(Parcel<'a>)) {
        if self.report.go_on().is_err() {
            return;
        }
        let done = self.state.read(|ledger| ledger.done(input)).lines;
        let acknowledged = Arc::new(Mutex::new(Acknowledged::after(done)));
        let parcel = Parcel { batch: Batch::default(), input, lines: done..done, is_last: false, acknowledged };
        let mut reading = Reading { parcel, lost: Faulty::default(), doubtful: Faulty::default(), oldest: Timestamp::MAX };
        let ended = self.read_lines(&mut reading, send);
        let Reading { parcel, lost, doubtful, oldest } = reading;
        self.oldest.fetch_min(oldest.0, Ordering::Relaxed);
        let path = input.path.display();
        if doubtful.lines > 0 {
            self.report.warn(&format!("warning: {path}: {}", doubtful.describe("in doubt")));
        }
        if lost.lines > 0 {
            self.report.problem(format!("{path}: {}", lost.describe("left out")));
        }
        if let Err(why) = &ended {
            self.report.problem(format!("{path}: {why}"));
        }
        let is_last = ended.is_ok() && lost.lines == 0 && self.report.go_on().is_ok();
        send(Parcel { is_last, ..parcel });
    }

    fn read_lines<'a>(&self, reading: &mut Reading<'a>, send: &mut impl FnMut(Parcel<'a>)) -> Result<(), String> {
        let (input, done) = (reading.parcel.input, reading.parcel.lines.start);
        let mut lines = self.open(input).map_err(|error| unreadable(&error, 0))?;
        let mut decoder =
            Decoder::new(self.options, input, &lines.head().map_err(|error| unreadable(&error, 0))?, self.report.clock.now())?;
        for number in 1_u64.. {
            let Some(line) = lines.next().map_err(|error| unreadable(&error, number - 1))? else { break };
            if matches!(&line, Line::Text { text, .. } if !reading.parcel.batch.has_room(text.len(), self.batch_len)) {
                send(reading.parcel.take());
                if self.report.go_on().is_err() {
                    return Ok(());
                }
            }
            match line {
                // Lines that are done are decoded too, since the time of a line depends on those before it.
                Line::Text { text, replaced } => {
                    let decoded = decoder.decode(&text, &mut |labels, at, line, metadata| {
                        reading.oldest = reading.oldest.min(at);
                        if number > done {
                            reading.parcel.batch.add(labels, at, line, metadata);
                        }
                    });
                    reading.note(number, decoded, replaced)?;
                }
                Line::TooLong { .. } => reading.lost.add(number, &format!("it is longer than {LINE_LEN_MAX} bytes")),
            }
            reading.parcel.lines.end = number.max(done);
        }
        decoder.finish()
    }

    fn open(&self, input: &Input) -> io::Result<lines::Lines<lines::Input>> {
        let inner: Box<dyn Read + Send> = match input.path == Path::new("-") {
            true => self.stdin.lock().take().unwrap_or_else(|| Box::new(io::empty())),
            false => Box::new(open_file(&input.path)?),
        };
        lines::open(Box::new(Filling { inner, bytes_read: Arc::clone(&self.bytes_read) }), self.options.encoding, READ_LEN)?
            .detecting_returns()
    }
}

impl Parcel<'_> {
    /// Leaves the next parcel in its place.
    fn take(&mut self) -> Self {
        let next = self.lines.end..self.lines.end;
        let (batch, lines) = (std::mem::take(&mut self.batch), std::mem::replace(&mut self.lines, next));
        Parcel { batch, lines, acknowledged: Arc::clone(&self.acknowledged), ..*self }
    }
}

impl Reading<'_> {
    fn note(&mut self, number: u64, decoded: Result<(), Fault>, replaced: bool) -> Result<(), String> {
        match decoded {
            Ok(()) if replaced => self.doubtful.add(number, "bytes that are not of its encoding were replaced; see --encoding"),
            Ok(()) => {}
            Err(Fault::Doubtful(why)) => self.doubtful.add(number, &why),
            Err(Fault::Lost(why)) => self.lost.add(number, &why),
            Err(Fault::Fatal(why)) => return Err(format!("line {number}: {why}")),
        }
        Ok(())
    }
}

impl Faulty {
    fn add(&mut self, number: u64, why: &str) {
        self.lines += 1;
        if self.lines == 1 {
            self.first = format!("line {number}: {why}");
        }
    }

    fn describe(&self, what: &str) -> String {
        format!("{} {what}, first {}", count(self.lines, "line is", "lines are"), self.first)
    }
}

fn unreadable(error: &io::Error, lines: u64) -> String {
    match (error.kind(), lines) {
        (io::ErrorKind::UnexpectedEof, _) => format!("the archive is cut off after {}", count(lines, "line", "lines")),
        (_, 0) => error.to_string(),
        _ => format!("it cannot be read after line {lines}: {error}"),
    }
}

/// Fills each buffer, so that a pipe shows the same beginning in every run, and counts the bytes.
struct Filling {
    inner: Box<dyn Read + Send>,
    bytes_read: Arc<AtomicU64>,
}

impl Read for Filling {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut len = 0;
        while len < buffer.len() {
            match self.inner.read(&mut buffer[len..]) {
                Ok(0) => break,
                Ok(more) => len += more,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        self.bytes_read.fetch_add(len as u64, Ordering::Relaxed);
        Ok(len)
    }
}
