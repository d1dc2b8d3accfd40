//! `skald import`, between fakes of Loki's API.
#![allow(clippy::disallowed_methods, reason = "files of the tests")]

mod fake_loki;
mod files;
mod history;
mod limits;
mod quiet;

use super::*;
use fake_loki::{FakeLoki, Stored};

const SECOND: i64 = 1_000_000_000;

/// Runs `import` with a state file in `folder`.
fn import(target: &FakeLoki, folder: &Path, args: &[&str]) -> Ran {
    let state = folder.join("state.json");
    run(target.address(), &[&["import", "--state", state.to_str().expect("UTF-8")], args].concat(), b"")
}

#[track_caller]
fn check_failed(ran: &Ran, words: &str) {
    assert!(ran.code == 1 && ran.err.contains(words) && !ran.err.contains("\ncomplete"), "{}: {}", ran.code, ran.err);
}

#[track_caller]
fn check_complete(ran: &Ran) {
    assert!(ran.code == 0 && ran.err.contains("complete: "), "{}: {}", ran.code, ran.err);
}
