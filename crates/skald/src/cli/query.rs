//! `query` and `instant-query`.

use super::answer::{Entry, QueryAnswer, QueryResult};
use super::args::{Cli, InstantQueryArgs, QueryArgs};
use super::client::{Client, ClientError};
use super::console::Console;
use super::entries::EntryPrinter;
use super::error::CliError;
use super::paging::{Page, Paging};
use super::progress::Progress;
use super::tail::{self, Follow};
use super::{explain, parallel, samples, statistics, time};
use http::{HeaderMap, HeaderValue};
use serde_json::Value;
use skald_logql::ast::Expr;
use skald_model::{TimeRange, Timestamp};

/// Runs a range query, page by page.
///
/// # Errors
/// See [`CliError`].
pub fn range(client: &Client, args: &QueryArgs, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    let zone = time::zone(cli.output.timezone);
    let range = time::range(&args.time, console.clock.now(), &zone)?;
    if args.tail || args.follow {
        let QueryArgs { query, limit, delay_for, entries, .. } = args;
        return tail::follow(client, &Follow { query, start: range.start, limit: *limit, delay_for: *delay_for, entries }, cli, console);
    }
    let question = PreparedQuery {
        client,
        args,
        cli,
        step: seconds("--step", args.step.as_deref())?,
        interval: seconds("--interval", args.interval.as_deref())?,
    };
    if args.explain {
        let limit = if args.limit == 0 { u64::from(args.batch) } else { args.limit };
        let parameters = question.parameters(&Page { range, limit, cursor: None });
        return explain::run(client, "/loki/api/v1/query_range", parameters, &args.query, cli, console);
    }
    if let Ok(Expr::Arranged(_)) = skald_logql::parse(&args.query) {
        return question.print_arranged(range, console);
    }
    if args.parallel.parallel_max_workers > 1 {
        return parallel::run(&question, range, console);
    }
    if !args.parallel.part_path_prefix.is_empty() {
        console.notice("--part-path-prefix has no effect unless --parallel-max-workers is 2 or more");
    }
    let printer = EntryPrinter::new(cli, &args.entries, &args.query, console);
    let is_long = args.limit == 0 || args.limit > u64::from(args.batch);
    let progress = match is_long && !console.stdout_is_terminal {
        true => Progress::new(cli.output.progress, console.stderr_is_terminal, None),
        false => Progress::hidden(),
    };
    if let Outcome::Samples(samples) = question.print_entries(range, args.limit, &printer, &progress, console)? {
        return samples::print(&samples, cli, console);
    }
    progress.finish();
    Ok(())
}

/// A query with validated flags, to be run over any time range.
pub struct PreparedQuery<'a> {
    client: &'a Client,
    pub args: &'a QueryArgs,
    pub cli: &'a Cli,
    step: Option<String>,
    interval: Option<String>,
}

/// What came of a [`PreparedQuery`].
pub enum Outcome {
    /// They were printed. `is_complete` is false if the server sent a warning.
    Entries {
        is_complete: bool,
    },
    Samples(Value),
}

impl PreparedQuery<'_> {
    /// Prints the entries of `range` page by page; a `limit` of 0 means no limit. A metric query returns its samples and prints nothing.
    ///
    /// # Errors
    /// See [`CliError`].
    pub fn print_entries(
        &self,
        range: TimeRange,
        limit: u64,
        printer: &EntryPrinter<'_>,
        progress: &Progress,
        console: &mut Console,
    ) -> Result<Outcome, CliError> {
        let mut paging = Paging::new(range, self.args.forward, self.args.batch, limit).thinned(self.interval.is_some());
        let mut is_complete = true;
        while let Some(page) = paging.next_page()? {
            let parameters = self.parameters(&page);
            let answer = progress.aside(|| ask(self.client, "/loki/api/v1/query_range", &parameters, &self.args.query, console))?;
            show_remarks(&answer, self.cli, console);
            is_complete &= answer.warnings.is_empty();
            let entries = match answer.result {
                QueryResult::Entries(entries) => paging.take(&page, entries, answer.page_end)?,
                QueryResult::Samples(samples) => return Ok(Outcome::Samples(samples)),
            };
            if !entries.is_empty() {
                progress.aside(|| printer.print(&entries, console))?;
            }
            progress.add(entries.len() as u64, entries.iter().map(|entry| entry.line.len() as u64).sum());
        }
        Ok(Outcome::Entries { is_complete })
    }

    /// Prints the answer to a query with `dedup`, `sort` or `context`, which has no pages. Lines come by rank if all have one, else by time.
    fn print_arranged(&self, range: TimeRange, console: &mut Console) -> Result<(), CliError> {
        let QueryArgs { query, limit, forward, parallel, entries: shown, .. } = self.args;
        if *limit == 0 || parallel.parallel_max_workers > 1 {
            let why = "a query with dedup, sort or context is one request: give a --limit above 0, and no --parallel-max-workers";
            return Err(CliError::Usage(why.to_owned()));
        }
        let parameters = self.parameters(&Page { range, limit: *limit, cursor: None });
        let answer = ask(self.client, "/loki/api/v1/query_range", &parameters, query, console)?;
        show_remarks(&answer, self.cli, console);
        let mut entries = match answer.result {
            QueryResult::Entries(entries) => entries,
            QueryResult::Samples(samples) => return samples::print(&samples, self.cli, console),
        };
        let number = |entry: &Entry, name: &str| entry.labels.get(name).and_then(|value| value.parse::<u64>().ok());
        let time = |entry: &Entry| if *forward { entry.at.0 } else { !entry.at.0 };
        match entries.iter().all(|entry| number(entry, "__rank__").is_some()) {
            true => entries.sort_by_cached_key(|entry| number(entry, "__rank__")),
            false => entries.sort_by_cached_key(|entry| (time(entry), number(entry, "__order__"))),
        }
        EntryPrinter::new(self.cli, shown, query, console).print(&entries, console)
    }

    fn parameters(&self, page: &Page) -> Vec<(&'static str, String)> {
        let direction = if self.args.forward { "FORWARD" } else { "BACKWARD" };
        let mut parameters = vec![("direction", direction.to_owned()), ("end", epoch_nanos(page.range.end))];
        parameters.extend(self.interval.clone().map(|interval| ("interval", interval)));
        parameters.extend([
            ("limit", page.limit.to_string()),
            ("query", self.args.query.clone()),
            ("start", epoch_nanos(page.range.start)),
        ]);
        parameters.extend(self.step.clone().map(|step| ("step", step)));
        parameters.extend(page.cursor.clone().map(|cursor| ("cursor", cursor)));
        parameters
    }
}

/// Runs an instant query.
///
/// # Errors
/// See [`CliError`].
pub fn instant(client: &Client, args: &InstantQueryArgs, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    let now = console.clock.now();
    let at = time::parse_flag("--now", args.now.as_deref(), now, &time::zone(cli.output.timezone))?.unwrap_or(now);
    let parameters = [("limit", args.limit.to_string()), ("query", args.query.clone()), ("time", epoch_nanos(at))];
    if args.explain {
        return explain::run(client, "/loki/api/v1/query", parameters.to_vec(), &args.query, cli, console);
    }
    let answer = ask(client, "/loki/api/v1/query", &parameters, &args.query, console)?;
    show_remarks(&answer, cli, console);
    match answer.result {
        QueryResult::Entries(entries) => EntryPrinter::new(cli, &args.entries, &args.query, console).print(&entries, console),
        QueryResult::Samples(samples) => samples::print(&samples, cli, console),
    }
}

/// Calls an endpoint that returns a query response.
///
/// # Errors
/// See [`CliError`].
pub fn ask(
    client: &Client,
    path: &str,
    parameters: &[(&str, String)],
    query: &str,
    console: &mut Console,
) -> Result<QueryAnswer, CliError> {
    // Otherwise a stream is split by metadata and parsed labels, and its lines of one timestamp cannot be put in order again.
    let mut headers = HeaderMap::new();
    headers.insert("x-loki-response-encoding-flags", HeaderValue::from_static("categorize-labels"));
    match client.get_with(path, parameters, &headers, console) {
        Ok(answer) => Ok(QueryAnswer::read(answer)?),
        Err(source @ ClientError::Refused { status: 400, .. }) => Err(CliError::Query { query: query.to_owned(), source }),
        Err(error) => Err(error.into()),
    }
}

/// Prints a response's warnings, and its statistics if requested.
pub fn show_remarks(answer: &QueryAnswer, cli: &Cli, console: &mut Console) {
    for warning in &answer.warnings {
        console.server_warning(warning);
    }
    if cli.output.stats && answer.stats.is_object() {
        console.notice(&statistics::render(&answer.stats));
    }
}

/// Formats a timestamp for the API. It reads numbers of up to ten characters as seconds, so such values are converted to seconds.
pub fn epoch_nanos(at: Timestamp) -> String {
    let nanos = at.0.to_string();
    if nanos.len() > 10 { nanos } else { format!("{:.9}", at.0 as f64 / 1e9) }
}

/// A duration in seconds, as the API reads it; `None` for none or zero.
///
/// # Errors
/// [`CliError::Time`]
pub fn seconds(flag: &'static str, text: Option<&str>) -> Result<Option<String>, CliError> {
    let duration = text.map(time::parse_duration).transpose().map_err(|source| CliError::Time { flag, source })?;
    Ok(duration.filter(|duration| !duration.is_zero()).map(|duration| duration.as_secs_f64().to_string()))
}
