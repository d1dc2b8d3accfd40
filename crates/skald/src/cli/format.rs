//! `fmt`: pretty-prints a query.

use super::console::Console;
use super::error::CliError;
use std::io::Read;

/// Reads a query from standard input and prints it formatted.
///
/// # Errors
/// The query is invalid.
pub fn run(console: &mut Console) -> Result<(), CliError> {
    let mut text = Vec::new();
    // Read one byte more than the parser's limit, so that it reports an oversized query.
    console.stdin.by_ref().take(skald_logql::TEXT_BYTES_MAX as u64 + 1).read_to_end(&mut text).map_err(CliError::Input)?;
    let text = String::from_utf8_lossy(&text);
    let query = text.trim_start_matches('\u{feff}').trim_end();
    match skald_logql::parse(query) {
        Ok(expr) => console.data(&format!("{}\n", skald_logql::pretty(&expr))),
        Err(error) => Err(CliError::LocalQuery { query: query.to_owned(), why: error.to_string() }),
    }
}
