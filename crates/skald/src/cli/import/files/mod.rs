//! `import FILE…`: some threads decode files into batches, and others push them.

mod assembler;
mod container;
mod csv;
mod documents;
mod dry_run;
mod entries;
mod exported;
mod fields;
mod format;
pub mod fuzz;
mod inputs;
mod json_scan;
mod ledger;
mod order;
mod reader;
mod undecoded;
mod w3c;

use super::error::ImportError;
use super::report::Report;
use super::state::{self, Binding, State};
use super::target::Target;
use crate::cli::args::{Cli, FileImportArgs, ImportArgs};
use crate::cli::client::Client;
use crate::cli::console::Console;
use crate::cli::error::CliError;
use crate::cli::push::count;
use fields::Fields;
use format::{Options, Rules};
use inputs::Input;
use ledger::{Done, Ledger};
use order::{Sequence, Turn};
use parking_lot::Mutex;
use reader::{Opener, Parcel, Reader};
use skald_model::Timestamp;
use std::path::PathBuf;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};

/// Most files that are read at once, unless `--workers` says so.
const WORKERS_MAX: usize = 4;
/// Fewest pushes in flight. Each waits for the server's disk.
const PUSHES_MIN: usize = 4;

/// Imports files and folders.
///
/// # Errors
/// Usage errors, and [`CliError::Import`] unless every line was stored.
pub fn run(target: &Client, args: &ImportArgs, cli: &Cli, console: &mut Console) -> Result<(), CliError> {
    let options = Options::new(&args.files, cli)?;
    let report = Report::new(cli, console);
    let all = inputs::list(&args.files.paths, &report)?;
    if args.history.dry_run {
        return dry_run::print(&all, &options, &report, console);
    }
    let target = Target::connect(target, &report)?;
    let path = args.state.clone().map_or_else(|| find_state(&target, &args.files, cli), Ok)?;
    let state = State::open(path, binding(target.identity(), &args.files, cli), Ledger::default(), &report)?;
    if state.read(Ledger::rules) != Rules::Current {
        report.note("an older release began this import, so only its formats are known; import a file that is refused on its own");
    }
    let left: Vec<&Input> = all.iter().filter(|input| !state.read(|ledger| ledger.is_complete(input))).collect();
    let reader = Reader {
        options: &options,
        state: &state,
        report: &report,
        batch_len: args.batch_bytes as usize,
        opener: Opener::new(console),
        zoneless_files: AtomicU64::new(0),
        oldest: AtomicI64::new(i64::MAX),
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    read_and_push(&left, &reader, &target, args.workers.map_or(cores.min(WORKERS_MAX), usize::from));
    target.warn_of_age(Timestamp(reader.oldest.load(Ordering::Relaxed)));
    let zoneless = reader.zoneless_files.load(Ordering::Relaxed);
    if zoneless > 0 {
        let (files, zone) = (count(zoneless, "file has", "files have"), dry_run::zone_name(&options.zone));
        report.note(&format!("{files} times without a zone; they were read in the local one, {zone}, since --timezone names no other"));
    }
    state.close(report.finish())?;
    for field in options.fields.iter().flat_map(Fields::never_found) {
        report.warn(&format!("warning: no line that was read has the field {field:?} of --label-field"));
    }
    report.note(&format!("complete: {}", count(all.len() as u64, "file", "files")));
    Ok(())
}

fn read_and_push(inputs: &[&Input], reader: &Reader<'_>, target: &Target<'_>, workers: usize) {
    let total: Option<u64> = inputs.iter().map(|input| input.version.map(|version| version.len)).sum();
    let (sender, receiver) = mpsc::sync_channel(workers);
    let (unread, receiver) = (&Mutex::new(inputs.chunk_by(|one, two| one.is_of_same_export(two))), &Mutex::new(receiver));
    std::thread::scope(|scope| {
        for sender in vec![sender; workers] {
            scope.spawn(move || std::iter::from_fn(|| unread.lock().next()).for_each(|files| read_in_order(files, reader, &sender)));
        }
        for _ in 0..PUSHES_MIN.max(2 * workers) {
            scope.spawn(move || push_all(receiver, reader, target, total));
        }
    });
}

fn read_in_order<'a>(files: &[&'a Input], reader: &Reader<'_>, parcels: &SyncSender<(Parcel<'a>, Turn)>) {
    let mut sequence = Sequence::default();
    let mut send = |parcel: Parcel<'a>| {
        let turn = sequence.next_turn(parcel.batch.ends());
        parcels.send((parcel, turn)).expect("the receiver outlives the readers");
    };
    for input in files {
        reader.read(input, &mut send);
    }
}

/// Takes parcels until the readers have ended. After a failure it drops them, so that no reader waits for ever.
fn push_all(parcels: &Mutex<Receiver<(Parcel<'_>, Turn)>>, reader: &Reader<'_>, target: &Target<'_>, total: Option<u64>) {
    for (parcel, turn) in std::iter::from_fn(|| parcels.lock().recv().ok()) {
        turn.wait();
        reader.report.stop_at(reader.report.go_on().and_then(|()| push(&parcel, reader, target)));
        if let Some(total) = total {
            reader.report.set_share((reader.opener.bytes_read.load(Ordering::Relaxed) as f64 / total.max(1) as f64).min(1.0));
        }
    }
}

fn push(parcel: &Parcel<'_>, reader: &Reader<'_>, target: &Target<'_>) -> Result<(), ImportError> {
    let Parcel { batch, input, lines, is_last, acknowledged } = parcel;
    if let Some(why) = target.push(batch)? {
        let (first, last) = (lines.start + 1, lines.end);
        reader.report.problem(format!("{}: the target refused some of the lines {first} to {last}: {why}", input.path.display()));
        acknowledged.lock().stop_before(lines.start);
        return Ok(());
    }
    let done = acknowledged.lock().add(lines.clone(), *is_last);
    if done == Done::default() { Ok(()) } else { reader.state.update(|ledger| ledger.advance(input, done)) }
}

/// The path of the default state file. One that was begun without the tenant's name is moved there.
fn find_state(target: &Target<'_>, args: &FileImportArgs, cli: &Cli) -> Result<PathBuf, ImportError> {
    let path_of = |identity| state::default_path(&(binding(identity, args, cli), &args.paths));
    let path = path_of(target.identity());
    if let Some(identity) = target.identity_without_tenant() {
        state::take_over(path_of(identity), &path)?;
    }
    Ok(path)
}

fn binding(target: String, args: &FileImportArgs, cli: &Cli) -> Binding {
    let settings = [
        ("target", target),
        ("--label", args.label.join(" ")),
        ("--time-field", args.time_field.clone().unwrap_or_default()),
        ("--label-field", args.label_field.join(" ")),
        ("--line-field", args.line_field.clone().unwrap_or_default()),
        ("--date-order", args.date_order.map(|order| format!("{order:?}")).unwrap_or_default()),
        ("--encoding", args.encoding.map(|encoding| encoding.name().to_owned()).unwrap_or_default()),
        ("--plain", if args.plain { "set".to_owned() } else { String::new() }),
        ("--replace-invalid", if args.replace_invalid { "set".to_owned() } else { String::new() }),
        ("--timezone", state::zone_name(cli)),
    ];
    settings.into_iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name.to_owned(), value)).collect()
}
