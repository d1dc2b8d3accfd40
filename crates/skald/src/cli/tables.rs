//! `tables`: uploads, lists, prints and deletes lookup tables.

use super::answer;
use super::args::{Cli, OutputMode};
use super::client::{Client, ClientError};
use super::console::Console;
use super::error::CliError;
use clap::{ArgGroup, Subcommand};
use encoding_rs::Encoding;
use http::Method;
use serde::Deserialize;
use serde_json::Value;
use skald_lookup::{CSV_BYTES_MAX, LookupError};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

const PATH: &str = "/skald/api/v1/tables";

/// What `tables` does.
#[derive(Debug, Subcommand)]
pub enum TablesCommand {
    /// Create or replace a table from a CSV file with a header.
    #[command(group(ArgGroup::new("found_by").required(true)))]
    Put {
        /// Up to 64 of a-z, 0-9, _ and -.
        #[arg(value_parser = table_name)]
        name: String,
        /// The CSV file, or - for standard input.
        file: PathBuf,
        /// The columns by which a row is found, separated by commas.
        #[arg(long, group = "found_by", value_name = "COLUMNS")]
        key_columns: Option<String>,
        /// Find a row by this column of IP addresses or prefixes instead. The longest prefix wins.
        #[arg(long, group = "found_by", value_name = "COLUMN")]
        network: Option<String>,
        /// Encoding of a file without a byte order mark, such as cp949 or shift_jis [default: UTF-8, UTF-16 or Windows-1252].
        #[arg(long, value_name = "NAME", value_parser = super::lines::encoding_named)]
        encoding: Option<&'static Encoding>,
    },
    /// List the tables.
    List,
    /// Print a table as CSV.
    Get {
        /// Name of the table.
        #[arg(value_parser = table_name)]
        name: String,
    },
    /// Delete a table that no rule names.
    Delete {
        /// Name of the table.
        #[arg(value_parser = table_name)]
        name: String,
    },
}

#[derive(Deserialize)]
struct TableList {
    tables: Vec<Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Table {
    name: String,
    updated: String,
    key: Vec<String>,
    network: bool,
    columns: Vec<String>,
    rows: u64,
    error: Option<String>,
    warnings: Vec<String>,
}

/// Runs the subcommand.
///
/// # Errors
/// See [`CliError`].
pub fn run(client: &Client, command: &TablesCommand, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    match command {
        TablesCommand::Put { name, file, key_columns, network, encoding } => {
            let csv = read(file, console).and_then(|csv| to_utf8(csv, *encoding));
            let csv = csv.map_err(|source| CliError::File { path: file.clone(), source })?;
            let key = [("key", key_columns), ("network", network)].into_iter().filter_map(|(kind, value)| Some((kind, value.clone()?)));
            let answered = client.put_csv(&format!("{PATH}/{name}"), &Vec::from_iter(key), &csv, console)?;
            show(serde_json::from_slice(&answered.body).map_err(ClientError::Answer)?, cli, console)
        }
        TablesCommand::List => {
            let TableList { tables } = answer::read(client.get(PATH, &[], console)?)?;
            tables.into_iter().try_for_each(|table| show(table, cli, console))
        }
        TablesCommand::Get { name } => console.data(&client.text(&format!("{PATH}/{name}"), "text/csv")?),
        TablesCommand::Delete { name } => {
            client.call(Method::DELETE, &format!("{PATH}/{name}"), &[], console)?;
            Ok(())
        }
    }
}

fn table_name(text: &str) -> Result<String, LookupError> {
    if skald_logql::is_table_name(text) { Ok(text.to_owned()) } else { Err(LookupError::Name) }
}

#[allow(clippy::disallowed_methods, reason = "files of whoever calls the program")]
fn read(path: &Path, console: &mut Console) -> io::Result<Vec<u8>> {
    let input: &mut dyn Read = if path == Path::new("-") { &mut console.stdin } else { &mut std::fs::File::open(path)? };
    let mut csv = Vec::new();
    input.take(CSV_BYTES_MAX as u64 + 1).read_to_end(&mut csv)?;
    if csv.len() > CSV_BYTES_MAX { Err(io::Error::other(LookupError::TooLarge)) } else { Ok(csv) }
}

/// Without an `encoding`, the server tells it from the bytes.
fn to_utf8(csv: Vec<u8>, encoding: Option<&'static Encoding>) -> io::Result<Vec<u8>> {
    let Some(encoding) = encoding else { return Ok(csv) };
    let (text, encoding, is_malformed) = encoding.decode(&csv);
    if is_malformed {
        let line = 1 + text.lines().take_while(|line| !line.contains(char::REPLACEMENT_CHARACTER)).count();
        return Err(io::Error::other(format!("line {line} is not {}; check --encoding", encoding.name())));
    }
    Ok(text.into_owned().into_bytes())
}

fn show(table: Value, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    if cli.output.output == OutputMode::Jsonl {
        return console.data(&format!("{table}\n"));
    }
    let Table { name, updated, key, network, columns, rows, error, warnings } = answer::read(table)?;
    warnings.iter().for_each(|warning| console.notice(&format!("warning: {warning}")));
    let kind = if network { "network" } else { "key" };
    let content = error.unwrap_or_else(|| format!("{rows} rows\t{kind}={}\tcolumns={}", key.join(","), columns.join(",")));
    console.data(&format!("{name}\t{updated}\t{content}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use encoding_rs::{EUC_KR, UTF_8};

    #[test]
    fn a_table_is_converted_from_its_encoding_or_refused_with_the_line() {
        let text = "id,name\n1,이름\n";
        let korean = EUC_KR.encode(text).0.into_owned();
        assert_eq!(to_utf8(korean.clone(), Some(EUC_KR)).unwrap(), text.as_bytes());
        assert_eq!(to_utf8(format!("\u{feff}{text}").into(), Some(EUC_KR)).unwrap(), text.as_bytes());
        assert_eq!(to_utf8(korean, Some(UTF_8)).unwrap_err().to_string(), "line 2 is not UTF-8; check --encoding");
    }
}
