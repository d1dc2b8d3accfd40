//! `token`: makes tokens and their hashes for the access file.

use super::args::{Cli, OutputMode};
use super::console::Console;
use super::error::CliError;
use super::time::{self, TimestampFormat};
use clap::Subcommand;
use jiff::tz::TimeZone;
use serde_json::json;
use skald_access::{TokenHash, new_token};
use skald_runtime::OsRandom;
use std::io::Read;

/// More input than this is a file that was piped in by mistake.
const INPUT_BYTES_MAX: usize = 16 << 10;

/// What `token` does.
#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Print a new token to standard output, and its lines for the access file to standard error. With `-o json`, print the token, its
    /// hash and its expiry as one object.
    New {
        /// The user's name in the access file.
        #[arg(default_value = "NAME", hide_default_value = true, value_parser = user_name)]
        user: String,
        /// When the token stops working: RFC 3339, the start of a date (--timezone), or now+90d [default: never].
        #[arg(long, value_name = "TIME")]
        expires: Option<String>,
    },
    /// Print the hash of the token on standard input, as the access file has it.
    Hash,
}

/// Runs the subcommand.
///
/// # Errors
/// See [`CliError`].
pub fn run(command: &TokenCommand, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    match command {
        TokenCommand::New { user, expires } => print_new(user, expires.as_deref(), cli, console),
        TokenCommand::Hash => {
            let hash = TokenHash::of(read_token(console)?).to_string();
            let text = if cli.output.output == OutputMode::Jsonl { json!({"hash": hash}).to_string() } else { hash };
            console.data(&format!("{text}\n"))
        }
    }
}

fn user_name(name: &str) -> Result<String, &'static str> {
    let is_wrong = name.is_empty() || name.contains(|c: char| c == ':' || c.is_control());
    if is_wrong { Err("a user name must not be empty, or have a colon or a control character") } else { Ok(name.to_owned()) }
}

fn print_new(user: &str, expires: Option<&str>, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    let expires = expiry(expires, cli, console)?;
    let token = new_token(&OsRandom::new().map_err(CliError::Random)?);
    let hash = TokenHash::of(&token).to_string();
    if cli.output.output == OutputMode::Jsonl {
        return console.data(&format!("{}\n", json!({"token": token, "hash": hash, "expires": expires})));
    }
    console.data(&format!("{token}\n"))?;
    console.flush()?;
    if !cli.output.quiet {
        console.notice_to_copy(&file_lines(user, &hash, expires.as_deref()));
    }
    Ok(())
}

/// The time of `--expires` as RFC 3339 in UTC.
fn expiry(text: Option<&str>, cli: &Cli, console: &Console) -> Result<Option<String>, CliError> {
    time::refuse_compact_dates([text, None])?;
    let now = console.clock.now();
    let Some(at) = time::parse_flag("--expires", text, now, &time::zone(cli.output.timezone))? else { return Ok(None) };
    let shown = TimestampFormat::Rfc3339.show(at, &TimeZone::UTC);
    if at > now { Ok(Some(shown)) } else { Err(CliError::Usage(format!("--expires: {shown} is not in the future"))) }
}

fn file_lines(user: &str, hash: &str, expires: Option<&str>) -> String {
    let entry = expires.map_or_else(|| format!("\"{hash}\""), |at| format!("{{hash: \"{hash}\", expires: \"{at}\"}}"));
    // A string of JSON is one of YAML too.
    let (name, caller) = (json!(user), json!(format!("user:{user}")));
    format!(
        "# Add this to the access file, with a grant to {caller}. The token is stored nowhere.\nusers:\n  {name}:\n    tokens: [{entry}]\n"
    )
}

/// Drops the white space around the token, as clients do with a token's file. No error quotes the input.
fn read_token(console: &mut Console) -> Result<String, CliError> {
    let mut bytes = Vec::new();
    console.stdin.by_ref().take(INPUT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes).map_err(CliError::Input)?;
    let text = skald_config::decode_text(&bytes).ok().filter(|_| bytes.len() <= INPUT_BYTES_MAX);
    match text.as_deref().map(str::trim) {
        Some("") => Err(CliError::Usage("standard input holds no token".to_owned())),
        Some(token) if !token.contains(char::is_control) => Ok(token.to_owned()),
        _ => Err(CliError::Usage("standard input must hold one token: a single line of text, of at most 16 KiB".to_owned())),
    }
}
