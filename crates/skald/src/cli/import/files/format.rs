//! Makes entries of the lines of a file: of text, of JSON with fields that flags name, or of an export.

use super::exported::{self, Export};
use super::fields::Fields;
use super::inputs::Input;
use crate::cli::args::{Cli, FileImportArgs};
use crate::cli::error::CliError;
use crate::cli::json_object::Members;
use crate::cli::push::line_time::DateOrder;
use crate::cli::push::stamp::{Origin, Stamper};
use crate::cli::{push, time};
use encoding_rs::Encoding;
use jiff::tz::TimeZone;
use skald_model::{Labels, Timestamp};
use std::borrow::Cow;

/// How many distinct times of a file are remembered, to keep equal lines apart: the seconds of more than a day.
const TIMES_MAX: usize = 100_000;

/// Takes an entry: labels, time, line and metadata.
pub type Emit<'e> = &'e mut dyn FnMut(&Labels, Timestamp, &str, &[(Cow<'_, str>, Cow<'_, str>)]);

/// What the flags say about all files.
pub struct Options {
    pub encoding: Option<&'static Encoding>,
    labels: Option<Labels>,
    pub fields: Option<Fields>,
    zone: TimeZone,
    date_order: Option<DateOrder>,
}

/// Decodes the lines of one file, in order. The same file always gives the same entries.
pub struct Decoder<'a> {
    format: Format<'a>,
    /// Of all entries; an export and fields add to them.
    labels: Labels,
    stamper: Stamper,
    /// When the file was written. A time without a year is of the twelve months before.
    written: Timestamp,
}

/// What is wrong with a line.
#[derive(Debug, PartialEq, Eq)]
pub enum Fault {
    /// It was sent nevertheless.
    Doubtful(String),
    /// It was left out.
    Lost(String),
    /// The rest of the file is of no use either.
    Fatal(String),
}

enum Format<'a> {
    Text,
    Json { fields: &'a Fields, has_begun: bool },
    Export(Export),
}

impl Options {
    /// # Errors
    /// Usage errors.
    pub fn new(args: &FileImportArgs, cli: &Cli) -> Result<Self, CliError> {
        let (labels, fields) = (push::labels(&args.label)?, Fields::new(args)?);
        Ok(Options { encoding: args.encoding, labels, fields, zone: time::zone(cli.output.timezone), date_order: args.date_order })
    }
}

impl<'a> Decoder<'a> {
    /// For the file that begins with `head`.
    ///
    /// # Errors
    /// Its first time is ambiguous, or it is an export that cannot be read back.
    pub fn new(options: &'a Options, input: &Input, head: &str, now: Timestamp) -> Result<Self, String> {
        let is_parquet = input.path.extension().is_some_and(|extension| extension == "parquet") && head.starts_with("PAR1");
        if is_parquet || head.trim_start_matches('\u{feff}').starts_with("timestamp,labels,metadata,parsed,line") {
            return Err("CSV and Parquet of an export are not read back; export with --format jsonl".to_owned());
        }
        let written = input.version.map_or(now, |version| Timestamp(version.modified).min(now));
        let format = match &options.fields {
            Some(fields) => Format::Json { fields, has_begun: false },
            None if exported::is_export(head) => Format::Export(Export::default()),
            None => Format::Text,
        };
        let mut stamper = Stamper::new(true, options.zone.clone(), options.date_order).remembering(TIMES_MAX);
        if matches!(format, Format::Text) {
            let survey = stamper.survey(head, written);
            stamper.begin_file(survey, false).map_err(|(number, why)| format!("the time of line {number} is not read: {why}"))?;
        }
        let labels = match (&options.labels, &format) {
            (Some(labels), _) => labels.clone(),
            (None, Format::Export(_)) => Labels::empty(),
            (None, Format::Json { fields, .. }) if fields.has_labels() => Labels::empty(),
            (None, _) => Labels::from_pairs([("job", "skald-import"), ("filename", &input.name)]).expect("two names"),
        };
        Ok(Decoder { format, labels, stamper, written })
    }

    /// Calls `emit` if `line` holds an entry.
    ///
    /// # Errors
    /// What is wrong with the line.
    pub fn decode(&mut self, line: &str, emit: Emit<'_>) -> Result<(), Fault> {
        match &mut self.format {
            Format::Text => self.decode_text(line, emit),
            _ if line.trim_ascii().is_empty() => Ok(()),
            Format::Export(export) => export.decode(line, &self.labels, emit),
            Format::Json { fields, has_begun } => {
                let decoded = Members::of(line).map_err(|error| format!("it is not an object of JSON: {error}")).and_then(|members| {
                    let (labels, text) = (fields.labels(&members, &self.labels)?, fields.line(&members)?);
                    let at = fields.time(&members, &mut self.stamper, self.written)?;
                    emit(&labels, at, text.as_deref().unwrap_or(line), &[]);
                    Ok(())
                });
                // If the first line fails, the flags do not fit the file.
                decoded.map_err(if std::mem::replace(has_begun, true) { Fault::Lost } else { Fault::Fatal })
            }
        }
    }

    /// # Errors
    /// The file should not end here.
    pub fn finish(&self) -> Result<(), String> {
        if let Format::Export(export) = &self.format { export.finish() } else { Ok(()) }
    }

    fn decode_text(&mut self, line: &str, emit: Emit<'_>) -> Result<(), Fault> {
        let (at, origin) = self.stamper.stamp(line, self.written);
        if self.stamper.timeless() > 0 {
            let why = "no time was found in the file's first lines; name a field with --time-field, or let `skald push` stamp the lines";
            return Err(Fault::Fatal(why.to_owned()));
        }
        emit(&self.labels, at, line, &[]);
        match origin {
            Origin::Unread(why) => Err(Fault::Doubtful(format!("its time was not read, so it follows the line before: {why}"))),
            Origin::Own | Origin::Inherited => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests;
