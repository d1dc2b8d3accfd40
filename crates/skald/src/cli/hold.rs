//! `hold`: places, lists and releases legal holds.

use super::args::{Cli, OutputMode};
use super::client::{Client, ClientError};
use super::console::Console;
use super::delete::shown;
use super::error::CliError;
use super::{answer, time};
use clap::Subcommand;
use http::Method;
use serde::Deserialize;

const PATH: &str = "/loki/api/v1/holds";

/// What `hold` does.
#[derive(Debug, Subcommand)]
pub enum HoldCommand {
    /// Protect all entries in a time range from retention and deletes. Prints the hold's id.
    Create {
        /// Start time, inclusive: RFC 3339, a date, a time without zone (--timezone), epoch seconds or nanoseconds, now-3h.
        #[arg(long)]
        from: String,
        /// End time, exclusive; same formats as --from. Without it the hold has no end.
        #[arg(long)]
        to: Option<String>,
        /// Reason, such as a case number. Shown wherever the hold blocks a removal.
        #[arg(long)]
        reason: String,
    },
    /// List the holds.
    List,
    /// Release a hold. Retention and pending deletes catch up at the compactor's next run.
    Release {
        /// The id printed by `create`.
        #[arg(long)]
        hold_id: String,
    },
}

#[derive(Deserialize)]
struct Hold {
    hold_id: String,
    start_time: f64,
    end_time: Option<f64>,
    reason: String,
    author: Option<String>,
}

/// Runs the subcommand.
///
/// # Errors
/// See [`CliError`].
pub fn run(client: &Client, command: &HoldCommand, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    let zone = time::zone(cli.output.timezone);
    match command {
        HoldCommand::Create { from, to, reason } => {
            time::refuse_compact_dates([Some(from), to.as_deref()])?;
            let mut parameters = vec![("reason", reason.clone())];
            for (name, flag, text) in [("start", "--from", Some(from.as_str())), ("end", "--to", to.as_deref())] {
                let at = time::parse_flag(flag, text, console.clock.now(), &zone)?;
                parameters.extend(at.map(|at| (name, jiff::Timestamp::from_nanosecond(at.0.into()).unwrap_or_default().to_string())));
            }
            let answered = client.call(Method::POST, PATH, &parameters, console)?;
            let hold: Hold = serde_json::from_slice(&answered.body).map_err(ClientError::Answer)?;
            console.data(&format!("{}\n", hold.hold_id))
        }
        HoldCommand::List => {
            let found = client.get(PATH, &[], console)?;
            if cli.output.output == OutputMode::Jsonl {
                return console.data(&format!("{found:#}\n"));
            }
            let holds: Vec<Hold> = answer::read(found)?;
            holds.iter().try_for_each(|Hold { hold_id, start_time, end_time, reason, author }| {
                let end = end_time.map_or_else(|| "no end".to_owned(), |end| shown(end, &zone));
                let author = author.as_ref().map(|author| format!("  (by {author})")).unwrap_or_default();
                console.data(&format!("{hold_id}  {}  {end:25}  {reason}{author}\n", shown(*start_time, &zone)))
            })
        }
        HoldCommand::Release { hold_id } => {
            client.call(Method::DELETE, PATH, &[("hold_id", hold_id.clone())], console)?;
            Ok(())
        }
    }
}
