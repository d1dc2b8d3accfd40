//! Tells a file's format by its beginning, and hands each record to the code for that format.

mod slow_log;

use super::assembler::Assembler;
use super::container::{Joiner, Runtime};
use super::csv::{self, Csv};
use super::documents::Layout;
use super::exported::{self, Export};
use super::fields::Fields;
use super::inputs::Input;
use super::w3c::W3c;
use crate::cli::args::{Cli, FileImportArgs};
use crate::cli::error::CliError;
pub use crate::cli::push::line_time::Rules;
use crate::cli::push::line_time::{DateOrder, SLOW_QUERY};
use crate::cli::push::stamp::Stamper;
use crate::cli::{push, time};
use encoding_rs::Encoding;
use jiff::tz::TimeZone;
use skald_distributor::OtlpDecoder;
use skald_model::{Labels, Timestamp};
use slow_log::SlowLog;
use std::borrow::Cow;

/// How many distinct times of a file are remembered, to keep equal lines apart: the seconds of more than a day.
const TIMES_MAX: usize = 100_000;
/// Lines that may stand before the first query of a slow log. MySQL writes three at each start.
const BANNER_LINES_MAX: usize = 100;

pub type Metadata<'a> = [(Cow<'a, str>, Cow<'a, str>)];
/// Takes an entry: labels, time, line and metadata.
pub type Emit<'e> = &'e mut dyn FnMut(&Labels, Timestamp, &str, &Metadata<'_>);

/// What the flags say about all files.
pub struct Options {
    pub encoding: Option<&'static Encoding>,
    pub replaces_invalid: bool,
    labels: Option<Labels>,
    pub fields: Option<Fields>,
    pub zone: TimeZone,
    is_zone_given: bool,
    date_order: Option<DateOrder>,
    is_plain: bool,
}

/// Decodes the records of one file, in order.
pub struct Decoder<'a> {
    format: Format,
    assembler: Assembler<'a>,
    /// Whether the format or a flag names the zone.
    is_zone_known: bool,
    /// Whether [`Rules::Legacy`] keep the file from being read by its format.
    is_outdated: bool,
}

/// What is wrong with a record.
#[derive(Debug, PartialEq, Eq)]
pub enum Fault {
    /// It was sent nevertheless.
    Doubtful(String),
    /// It was left out.
    Lost(String),
    /// The rest of the file is of no use either.
    Fatal(String),
}

enum Format {
    /// Lines that may have a time anywhere, also in a field of JSON.
    Text {
        is_json: bool,
    },
    /// Objects that must have a time. Without a layout, one is on each line.
    Json {
        layout: Option<Layout>,
        has_begun: bool,
    },
    Export(Export),
    SlowQueries,
    ZonelessSlowQueries(SlowLog),
    W3c(W3c),
    Csv(Csv),
    Container(Runtime, Joiner),
    Otlp(Box<OtlpDecoder>),
}

impl Options {
    /// # Errors
    /// Usage errors.
    pub fn new(args: &FileImportArgs, cli: &Cli) -> Result<Self, CliError> {
        Ok(Options {
            encoding: args.encoding,
            replaces_invalid: args.replace_invalid,
            labels: push::labels(&args.label)?,
            fields: Fields::new(args)?,
            zone: time::zone(cli.output.timezone),
            is_zone_given: cli.output.timezone != time::Zone::Local,
            date_order: args.date_order,
            is_plain: args.plain,
        })
    }
}

impl Format {
    /// For a file in which each line is an entry.
    fn of_lines(options: &Options, head: &str) -> Self {
        match &options.fields {
            Some(_) => Format::Json { layout: None, has_begun: false },
            None if exported::is_export(head) => Format::Export(Export::default()),
            None => Format::Text { is_json: head.starts_with('{') },
        }
    }

    /// Any other format.
    fn detect(options: &Options, input: &Input, head: &str, written: Timestamp) -> Result<Option<Self>, String> {
        let stamper = Stamper::new(true, options.zone.clone(), options.date_order);
        let read = |text: &str| stamper.read(text, written);
        // A log of text may print a table or a slow query.
        let first_line = head.lines().next().unwrap_or_default();
        let begins_as_text = !first_line.starts_with(SLOW_QUERY) && stamper.survey(first_line, written).first != Ok(None);
        let expects_table = input.is_named_as_table() || options.fields.is_some();
        let time_field = options.fields.as_ref().and_then(Fields::time_field);
        let layout = Layout::of(head);
        let format = if layout == Some(Layout::Otlp) {
            Format::Otlp(Box::default())
        } else if layout.is_some() {
            Format::Json { layout, has_begun: false }
        } else if let Some(runtime) = Runtime::of(head) {
            Format::Container(runtime, Joiner::default())
        } else if let Some(w3c) = W3c::of(head) {
            Format::W3c(w3c)
        } else if !begins_as_text && head.lines().take(BANNER_LINES_MAX).any(|line| line.starts_with(slow_log::USER)) {
            SlowLog::of(head).map_or(Format::SlowQueries, Format::ZonelessSlowQueries)
        } else if !begins_as_text && let Some(csv) = Csv::of(head, expects_table, time_field, &read)? {
            Format::Csv(csv)
        } else {
            csv::refuse_id_in_front(head, &read)?;
            return Ok(None);
        };
        if options.fields.is_some()
            && matches!(format, Format::Otlp(_) | Format::W3c(_) | Format::SlowQueries | Format::ZonelessSlowQueries(_))
        {
            return Err(format!("its format, {}, takes no --time-field, --label-field or --line-field", format.name()));
        }
        Ok(Some(format))
    }

    fn name(&self) -> String {
        let name = match self {
            Format::Text { is_json: false } => "text",
            Format::Text { is_json: true } | Format::Json { layout: None, .. } => "JSON lines",
            Format::Json { layout: Some(Layout::CloudTrail), .. } => "CloudTrail",
            Format::Json { .. } => "JSON",
            Format::Export(_) => "export",
            Format::SlowQueries | Format::ZonelessSlowQueries(_) => "MySQL slow log",
            Format::W3c(_) => "W3C",
            Format::Csv(csv) => return format!("CSV ({})", csv.time_column()),
            Format::Container(Runtime::Docker, _) => "Docker",
            Format::Container(Runtime::Cri, _) => "CRI",
            Format::Otlp(_) => "OTLP JSON",
        };
        name.to_owned()
    }

    /// What may hold the time of a line of text. The dates in a slow query are only its data.
    fn dated<'l>(&self, line: &'l str) -> &'l str {
        if matches!(self, Format::SlowQueries) && !line.starts_with(SLOW_QUERY) { "" } else { line }
    }
}

impl<'a> Decoder<'a> {
    /// For the file that begins with `head`.
    ///
    /// # Errors
    /// Its times cannot be told, or it is an export that cannot be read back.
    pub fn new(options: &'a Options, input: &Input, head: &str, rules: Rules, now: Timestamp) -> Result<Self, String> {
        exported::refuse_other_forms(input, head)?;
        let written = input.version.map_or(now, |version| Timestamp(version.modified).min(now));
        let detected = if options.is_plain { Ok(None) } else { Format::detect(options, input, head, written) };
        let is_outdated = rules == Rules::Legacy && !matches!(detected, Ok(None));
        let detected = if is_outdated { None } else { detected? };
        let format = detected.unwrap_or_else(|| Format::of_lines(options, head));

        let is_utc = !options.is_zone_given && matches!(&format, Format::W3c(w3c) if !w3c.is_local);
        let zone = if is_utc { TimeZone::UTC } else { options.zone.clone() };
        let mut stamper = Stamper::new(true, zone, options.date_order).remembering(TIMES_MAX).by_rules(rules);
        if matches!(format, Format::Text { .. } | Format::SlowQueries) {
            let dated: Vec<&str> = head.split('\n').map(|line| format.dated(line)).collect();
            let survey = stamper.survey(&dated.join("\n"), written);
            stamper.begin_file(survey, false).map_err(|(number, why)| format!("the time of line {number} is not read: {why}"))?;
        }

        let fields = options.fields.as_ref();
        let labels = match &options.labels {
            Some(labels) => labels.clone(),
            None if matches!(format, Format::Export(_) | Format::Otlp(_)) || fields.is_some_and(Fields::has_labels) => Labels::empty(),
            None => Labels::from_pairs([("job", "skald-import"), ("filename", &input.name)]).expect("two names"),
        };
        let assembler = Assembler { labels, fields, stamper, written };
        Ok(Decoder { format, assembler, is_zone_known: is_utc || options.is_zone_given, is_outdated })
    }

    /// Where the records are, unless they are the lines.
    pub fn layout(&self) -> Option<Layout> {
        match self.format {
            Format::Json { layout, .. } => layout,
            Format::Otlp(_) => Some(Layout::Otlp),
            _ => None,
        }
    }

    /// Calls `emit` if `record` holds an entry, or ends one.
    ///
    /// # Errors
    /// What is wrong with the record.
    pub fn decode(&mut self, record: &str, emit: Emit<'_>) -> Result<(), Fault> {
        let assembler = &mut self.assembler;
        match &mut self.format {
            format @ (Format::Text { .. } | Format::SlowQueries) => assembler.text(record, format.dated(record), emit),
            Format::ZonelessSlowQueries(log) => log.decode(record, assembler, emit).map_err(Fault::Lost),
            Format::Csv(csv) => {
                let Some((at, object)) = csv.decode(record, self.is_zone_known, &|text| assembler.read_time(text))? else { return Ok(()) };
                assembler.object(&object, Some(at), emit).map_err(Fault::Lost)
            }
            _ if record.trim_ascii().is_empty() => Ok(()),
            Format::Export(export) => export.decode(record, &assembler.labels, emit),
            Format::Json { has_begun, .. } => {
                // If the first record fails, the flags do not fit the file.
                let fault = if std::mem::replace(has_begun, true) { Fault::Lost } else { Fault::Fatal };
                assembler.object(record, None, emit).map_err(fault)
            }
            Format::W3c(w3c) => {
                if w3c.take_directive(record) {
                    return Ok(());
                }
                assembler.dated(record, &w3c.time(record).unwrap_or_default(), emit).map_err(Fault::Lost)
            }
            Format::Container(runtime, joiner) => {
                let piece = runtime.parse(record).ok_or_else(|| Fault::Lost("it is no line of a container's log".to_owned()))?;
                if *runtime == Runtime::Docker && assembler.fields.is_some() && joiner.is_whole(&piece) {
                    // It keeps its own escapes.
                    return assembler.object(record, None, emit).map_err(Fault::Lost);
                }
                joiner.add(piece).map_or(Ok(()), |output| assembler.output(&output, emit).map_err(Fault::Lost))
            }
            Format::Otlp(decoder) => {
                let entries = decoder.decode(record.as_bytes()).map_err(|error| Fault::Lost(format!("it is no log record: {error}")))?;
                entries.iter().try_for_each(|entry| assembler.otlp(entry, emit)).map_err(Fault::Lost)
            }
        }
    }

    /// Calls `emit` for the entries that the end of the file ends.
    ///
    /// # Errors
    /// The file should not end here.
    pub fn finish(&mut self, emit: Emit<'_>) -> Result<(), String> {
        match &mut self.format {
            Format::Export(export) => export.finish(),
            Format::Csv(csv) => csv.finish(),
            Format::ZonelessSlowQueries(log) => log.flush(&mut self.assembler, emit),
            Format::Container(_, joiner) => joiner.take_unfinished().iter().try_for_each(|output| self.assembler.output(output, emit)),
            _ => Ok(()),
        }
    }

    pub fn format_name(&self) -> String {
        self.format.name()
    }

    /// In which times without a zone were read, if there were any.
    pub fn zone_used(&self) -> Option<&TimeZone> {
        self.assembler.stamper.zone_used()
    }

    pub fn is_zone_assumed(&self) -> bool {
        !self.is_zone_known && self.zone_used().is_some()
    }

    pub fn warning(&self) -> Option<String> {
        let text = "an older release began its import, and did not know its format, so it is read line by line; \
                    its times may be wrong: compare them with those of --dry-run";
        self.is_outdated.then(|| text.to_owned())
    }
}

#[cfg(test)]
pub(super) mod tests;
