//! `whoami`: who the server takes a credential for, and what it may do.

use super::args::{Cli, OutputMode};
use super::client::{Client, ClientError};
use super::console::Console;
use super::error::CliError;
use super::{answer, time};
use console::{Alignment, measure_text_width, pad_str};
use jiff::tz::TimeZone;
use serde::Deserialize;

#[derive(Deserialize)]
struct Caller {
    access: String,
    caller: String,
    groups: Vec<String>,
    expires: Option<String>,
    grants: Vec<Grant>,
}

#[derive(Deserialize)]
struct Grant {
    scopes: Vec<String>,
    tenants: Vec<String>,
    /// `None` stands for all.
    streams: Option<Vec<String>>,
}

/// Prints the caller and its grants.
///
/// # Errors
/// See [`CliError`].
pub fn run(client: &Client, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    let found = client.get("/whoami", &[], console).map_err(|error| match error {
        ClientError::Refused { status: 404, .. } => CliError::NoWhoami,
        other => other.into(),
    })?;
    if cli.output.output == OutputMode::Jsonl {
        return console.data(&format!("{found}\n"));
    }
    let Caller { access, caller, groups, expires, grants } = answer::read(found)?;
    if access == "off" {
        return console.data("This server has no access file: it checks no credential, and whoever reaches it may do everything.\n");
    }
    let expires = expires.map_or_else(|| "never".to_owned(), |at| in_zone(at, &time::zone(cli.output.timezone)));
    console.data(&format!("caller   {caller}\ngroups   {}\nexpires  {expires}\n", listed(&groups)))?;
    console.data(&if grants.is_empty() { "grants   none\n".to_owned() } else { format!("\n{}", table(&grants)) })
}

fn in_zone(text: String, zone: &TimeZone) -> String {
    text.parse::<jiff::Timestamp>().map_or(text, |at| at.to_zoned(zone.clone()).strftime("%Y-%m-%dT%H:%M:%S%:z").to_string())
}

fn listed(names: &[String]) -> String {
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

fn table(grants: &[Grant]) -> String {
    let row = |Grant { scopes, tenants, streams }: &Grant| {
        [listed(scopes), listed(tenants), streams.as_ref().map_or_else(|| "all".to_owned(), |streams| streams.join(" or "))]
    };
    let rows: Vec<_> = [["SCOPES", "TENANTS", "STREAMS"].map(str::to_owned)].into_iter().chain(grants.iter().map(row)).collect();
    let width = |column: usize| rows.iter().map(|row| measure_text_width(&row[column])).max().unwrap_or_default();
    let (widths, pad) = ([width(0), width(1)], |text: &str, width| pad_str(text, width, Alignment::Left, None).into_owned());
    rows.iter().map(|[scopes, tenants, streams]| format!("{}  {}  {streams}\n", pad(scopes, widths[0]), pad(tenants, widths[1]))).collect()
}
