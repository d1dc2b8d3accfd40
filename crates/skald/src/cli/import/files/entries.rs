//! Reads the entries of one file. A file is a row of records: its lines, or the objects in a document of JSON.

use super::format::{Decoder, Emit, Fault, Metadata, Options, Rules};
use super::inputs::Input;
use super::{documents, undecoded};
use crate::cli::import::report::Report;
use crate::cli::lines::{self, LINE_LEN_MAX, Line, Lines};
use crate::cli::push::count;
use encoding_rs::{Encoding, UTF_8};
use jiff::tz::TimeZone;
use skald_model::{Labels, Timestamp};
use std::io::{self, Read};

/// Bytes that are read at a time. The first of them show the format.
const READ_LEN: usize = 1 << 20;

/// Takes the entries of a file.
pub trait Sink {
    /// The entries that follow end in the record `number`, counted from 1, of `len` bytes. The end of the file counts as one more
    /// record. Returns whether to go on.
    fn begin_record(&mut self, number: u64, len: usize) -> bool;
    fn add(&mut self, labels: &Labels, at: Timestamp, line: &str, metadata: &Metadata<'_>);
}

/// What reading a file has shown.
#[derive(Debug, Default)]
pub struct Outcome {
    /// `None` if the file was refused by its beginning.
    pub format: Option<String>,
    /// In which times without a zone were read, if there were any.
    pub zone: Option<TimeZone>,
    /// Whether neither the format nor a flag names that zone.
    pub is_zone_assumed: bool,
    /// Records that were read.
    pub records: u64,
    pub warnings: Vec<String>,
    /// Why some of the file gave no entries.
    pub problems: Vec<String>,
}

/// Why a file is not read to its end.
#[derive(Debug)]
pub enum Stop {
    /// The sink wants no more.
    Asked,
    Unreadable(io::Error),
    /// What is wrong with the next record.
    Damaged(String),
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        Stop::Unreadable(error)
    }
}

/// Gives `sink` the entries in `bytes`, the content of `input`. The same file always gives the same entries.
pub fn read(options: &Options, input: &Input, bytes: Box<dyn Read + Send>, rules: Rules, now: Timestamp, sink: &mut dyn Sink) -> Outcome {
    let replaces_invalid = options.replaces_invalid || rules != Rules::Current;
    let open = || -> Result<_, String> {
        let failed = |error: io::Error| unreadable(&error, 0, "line");
        let lines = lines::open(bytes, options.encoding, READ_LEN).map_err(failed)?;
        let lines = if rules == Rules::Legacy { lines } else { lines.filled() };
        let mut lines = lines.detecting_returns().map_err(failed)?;
        if !replaces_invalid && !lines.begins_as_utf8() && undecoded::shows_wrong_encoding(&lines.head().map_err(failed)?) {
            return Err(undecoded::advice(lines.file_encoding()));
        }
        let decoder = Decoder::new(options, input, &lines.head().map_err(failed)?, rules, now)?;
        Ok((lines, decoder))
    };
    let (lines, decoder) = match open() {
        Ok(opened) => opened,
        Err(why) => return Outcome::refused(why),
    };
    let encoding = lines.file_encoding();
    let mut reading = Reading {
        decoder,
        sink,
        encoding,
        replaces_invalid,
        may_be_undecoded: encoding != UTF_8,
        records: 0,
        lost: Faulty::default(),
        doubtful: Faulty::default(),
    };
    let unit = if reading.decoder.layout().is_some() { "record" } else { "line" };
    let failure = match reading.read_records(lines) {
        Ok(()) => reading.finish().err(),
        Err(Stop::Asked) => None,
        Err(Stop::Unreadable(error)) => Some(unreadable(&error, reading.records, unit)),
        Err(Stop::Damaged(why)) => Some(format!("{unit} {}: {why}", reading.records + 1)),
    };
    let Reading { decoder, records, lost, doubtful, .. } = reading;
    Outcome {
        format: Some(decoder.format_name()),
        zone: decoder.zone_used().cloned(),
        is_zone_assumed: decoder.is_zone_assumed(),
        records,
        warnings: decoder.warning().into_iter().chain(doubtful.describe(unit, "in doubt")).collect(),
        problems: lost.describe(unit, "left out").into_iter().chain(failure).collect(),
    }
}

impl Outcome {
    pub fn refused(why: String) -> Self {
        Outcome { problems: vec![why], ..Outcome::default() }
    }

    pub fn tell(&self, input: &Input, report: &Report) {
        let path = input.path.display();
        for warning in &self.warnings {
            report.warn(&format!("warning: {path}: {warning}"));
        }
        for problem in &self.problems {
            report.problem(format!("{path}: {problem}"));
        }
    }
}

/// One file while it is read.
struct Reading<'a, 's> {
    decoder: Decoder<'a>,
    sink: &'s mut dyn Sink,
    encoding: &'static Encoding,
    replaces_invalid: bool,
    /// In a file that is sound UTF-8, a replacement character is its writer's.
    may_be_undecoded: bool,
    records: u64,
    /// Records that were left out.
    lost: Faulty,
    /// Records that were sent, but may not be what the user expects.
    doubtful: Faulty,
}

impl Reading<'_, '_> {
    fn read_records(&mut self, mut lines: Lines<lines::Input>) -> Result<(), Stop> {
        if let Some(layout) = self.decoder.layout() {
            return documents::split(&mut lines.into_utf8(), layout, LINE_LEN_MAX, &mut |record| match record {
                Ok(bytes) => self.decode(&String::from_utf8_lossy(bytes), str::from_utf8(bytes).is_err()),
                Err(why) => self.count(Err(Fault::Lost(why))),
            });
        }
        while let Some(line) = lines.next()? {
            match line {
                Line::Text { text, replaced } => self.decode(&text, replaced)?,
                Line::TooLong { .. } => self.count(Err(Fault::Lost(format!("it is longer than {LINE_LEN_MAX} bytes"))))?,
            }
        }
        Ok(())
    }

    fn decode(&mut self, record: &str, has_replaced_bytes: bool) -> Result<(), Stop> {
        if !self.sink.begin_record(self.records + 1, record.len()) {
            return Err(Stop::Asked);
        }
        self.may_be_undecoded |= has_replaced_bytes;
        let mut decoded = self.emit(|decoder, emit| decoder.decode(record, emit));
        if decoded.is_ok() && self.replaces_invalid && self.may_be_undecoded && undecoded::is_in(record) {
            decoded = Err(Fault::Doubtful("bytes that are not of its encoding were replaced; see --encoding".to_owned()));
        }
        self.count(decoded)
    }

    /// Gives the sink the entries that `step` makes, unless they have text that could not be decoded.
    fn emit<T>(&mut self, step: impl FnOnce(&mut Decoder<'_>, Emit<'_>) -> T) -> T {
        let is_checked = self.may_be_undecoded && !self.replaces_invalid;
        step(&mut self.decoder, &mut |labels, at, line, metadata| {
            if is_checked && undecoded::is_in_entry(labels, line, metadata) {
                self.lost.add(self.records + 1, undecoded::advice(self.encoding));
            } else {
                self.sink.add(labels, at, line, metadata);
            }
        })
    }

    fn count(&mut self, decoded: Result<(), Fault>) -> Result<(), Stop> {
        let number = self.records + 1;
        match decoded {
            Ok(()) => {}
            Err(Fault::Doubtful(why)) => self.doubtful.add(number, why),
            Err(Fault::Lost(why)) => self.lost.add(number, why),
            Err(Fault::Fatal(why)) => return Err(Stop::Damaged(why)),
        }
        self.records = number;
        Ok(())
    }

    fn finish(&mut self) -> Result<(), String> {
        if !self.sink.begin_record(self.records + 1, 0) {
            return Ok(());
        }
        self.emit(|decoder, emit| decoder.finish(emit))
    }
}

/// Records that have the same kind of fault.
#[derive(Default)]
struct Faulty {
    records: u64,
    first: Option<(u64, String)>,
}

impl Faulty {
    fn add(&mut self, number: u64, why: String) {
        self.records += 1;
        self.first.get_or_insert((number, why));
    }

    fn describe(&self, unit: &str, what: &str) -> Option<String> {
        let (number, why) = self.first.as_ref()?;
        let all = count(self.records, &format!("{unit} is"), &format!("{unit}s are"));
        Some(format!("{all} {what}, first {unit} {number}: {why}"))
    }
}

fn unreadable(error: &io::Error, records: u64, unit: &str) -> String {
    match (error.kind(), records) {
        (io::ErrorKind::UnexpectedEof, _) => format!("the archive is cut off after {}", count(records, unit, &format!("{unit}s"))),
        (_, 0) => error.to_string(),
        _ => format!("it cannot be read after {unit} {records}: {error}"),
    }
}

#[cfg(test)]
mod tests;
