//! The machine's `journalctl`, whose output is read line by line.

use parking_lot::Mutex;
use skald_model::ErrorKind;
use skald_model::Timestamp;
use skald_model::seam::Spawner;
use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};
use tracing::warn;

/// Maximum size of an entry as JSON, where each byte of unprintable data takes four.
const ENTRY_BYTES_MAX: usize = 16 << 20;
/// Lines that wait to be taken.
const QUEUE_LEN: usize = 64;
/// Maximum length of a line of journalctl's error output.
const COMPLAINT_BYTES_MAX: usize = 4 << 10;
/// So many of those lines are logged for each run of journalctl.
const COMPLAINTS_MAX: usize = 20;

/// Why the journal cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReaderError {
    /// There is no journalctl.
    #[error("{program} was not found: reading the journal needs systemd's journalctl")]
    NoProgram {
        /// The program's name or path.
        program: String,
    },
    /// It cannot be started.
    #[error("cannot start {program}")]
    Start {
        /// The program's name or path.
        program: String,
        #[source]
        source: io::Error,
    },
}

impl ReaderError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::NoProgram { .. } => ErrorKind::InvalidInput,
            Self::Start { .. } => ErrorKind::Unavailable,
        }
    }
}

/// What to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalQuery {
    /// `journalctl`, or a path to it.
    pub program: PathBuf,
    /// Directory with the journal's files; `None` is the machine's own journal.
    pub directory: Option<PathBuf>,
    /// Terms `FIELD=value`.
    pub terms: Vec<String>,
    /// Whether to wait for new entries instead of stopping at the end.
    pub follow: bool,
    /// Whether to follow all boots and machines. Since systemd 250, `--follow` alone shows only the newest boot.
    pub all_boots: bool,
}

/// Where to begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StartAt {
    /// At this cursor, or after it if its entry is gone. `--after-cursor` would skip an entry even then.
    Cursor(String),
    /// With the first entry of this time or later.
    Since(Timestamp),
}

impl JournalQuery {
    /// Arguments of journalctl.
    pub fn arguments(&self, from: &StartAt) -> Vec<OsString> {
        let mut arguments: Vec<OsString> = vec!["--output=json".into(), "--all".into(), "--no-pager".into()];
        if self.follow {
            arguments.extend(["--follow".into(), "--no-tail".into()]);
        }
        if self.all_boots {
            // Some versions need the one and some the other, after `--follow`.
            arguments.extend(["--merge".into(), "--boot=all".into()]);
        }
        if let Some(directory) = &self.directory {
            arguments.extend(["--directory".into(), directory.into()]);
        }
        arguments.push(match from {
            StartAt::Cursor(cursor) => format!("--cursor={cursor}").into(),
            StartAt::Since(time) => format!("--since=@{}", time.0.max(0) / 1_000_000_000).into(),
        });
        arguments.extend(self.terms.iter().map(OsString::from));
        arguments
    }
}

/// A running journalctl. Killed when dropped.
pub(super) struct Reader {
    lines: mpsc::Receiver<Line>,
    child: Arc<Mutex<Child>>,
    complaint: oneshot::Receiver<String>,
}

/// A line, or the length of an oversized one.
pub(super) type Line = Result<Vec<u8>, TooLong>;

/// An entry over the size limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TooLong(pub(super) u64);

impl Reader {
    pub(super) fn start(job: &str, query: &JournalQuery, from: &StartAt, spawner: &dyn Spawner) -> Result<Self, ReaderError> {
        let mut command = Command::new(&query.program);
        command.args(query.arguments(from)).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().map_err(|error| failed(&query.program, error))?;
        let (output, errors) = (child.stdout.take(), child.stderr.take());
        let (output, errors) = output.zip(errors).expect("both were asked for");
        let (give, lines) = mpsc::channel(QUEUE_LEN);
        let (complain, complaint) = oneshot::channel();
        spawner.spawn_thread("journal", Box::new(move || read_lines(output, ENTRY_BYTES_MAX, |line| give.blocking_send(line).is_ok())));
        let job = job.to_owned();
        let log = move |said: &str| warn!(job, said, "journalctl complains");
        spawner.spawn_thread("journal errors", Box::new(move || drop(complain.send(read_complaints(errors, log)))));
        Ok(Reader { lines, child: Arc::new(Mutex::new(child)), complaint })
    }

    /// The next line; `None` when journalctl has ended.
    pub(super) async fn next(&mut self) -> Option<Line> {
        self.lines.recv().await
    }

    /// Returns the exit status and the last line of the error output. Call it after the last line.
    pub(super) async fn end(mut self) -> (io::Result<ExitStatus>, String) {
        let complaint = (&mut self.complaint).await.unwrap_or_default();
        (self.kill(), complaint)
    }

    fn kill(&self) -> io::Result<ExitStatus> {
        let mut child = self.child.lock();
        // A process that has already exited keeps its status.
        let _ = child.kill();
        child.wait()
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}

fn failed(program: &Path, error: io::Error) -> ReaderError {
    let program = program.display().to_string();
    match error.kind() {
        io::ErrorKind::NotFound => ReaderError::NoProgram { program },
        _ => ReaderError::Start { program, source: error },
    }
}

/// Passes each line to `give` until EOF or until `give` returns false. For an oversized line, passes only its length.
fn read_lines(from: impl Read, max: usize, mut give: impl FnMut(Line) -> bool) {
    let mut from = BufReader::with_capacity(64 << 10, from);
    loop {
        let mut line = Vec::new();
        let read = from.by_ref().take(max as u64 + 1).read_until(b'\n', &mut line);
        let given = match read {
            // EOF and a broken pipe both end the loop. A line without a newline is incomplete.
            Ok(_) if line.last() == Some(&b'\n') => {
                line.pop();
                give(Ok(line))
            }
            Ok(len) if len > max => match skip_line(&mut from) {
                Ok(rest) => give(Err(TooLong(len as u64 + rest))),
                Err(_) => false,
            },
            Ok(_) | Err(_) => false,
        };
        if !given {
            return;
        }
    }
}

/// Skips the rest of the line and returns the bytes skipped.
fn skip_line(from: &mut impl BufRead) -> io::Result<u64> {
    from.skip_until(b'\n').map(|read| read as u64)
}

/// Passes the first lines of journalctl's error output to `log` as they come, and returns the last.
fn read_complaints(from: impl Read, mut log: impl FnMut(&str)) -> String {
    let (mut last, mut count) = (String::new(), 0);
    read_lines(from, COMPLAINT_BYTES_MAX, |line| {
        if let Ok(line) = line {
            last = String::from_utf8_lossy(&line).into_owned();
            count += 1;
            if count <= COMPLAINTS_MAX {
                log(&last);
            }
        }
        true
    });
    last
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_say_what_is_wanted() {
        let query = JournalQuery {
            program: "journalctl".into(),
            directory: Some("/var/log/journal".into()),
            terms: vec!["_TRANSPORT=kernel".to_owned()],
            follow: true,
            all_boots: true,
        };
        let text = |query: &JournalQuery, from: StartAt| {
            let arguments = query.arguments(&from);
            arguments.iter().map(|argument| argument.to_str().unwrap()).collect::<Vec<_>>().join(" ")
        };
        let want = "--output=json --all --no-pager --follow --no-tail --merge --boot=all --directory /var/log/journal --cursor=s=1;i=2 _TRANSPORT=kernel";
        assert_eq!(text(&query, StartAt::Cursor("s=1;i=2".to_owned())), want);
        let query = JournalQuery { directory: None, terms: Vec::new(), follow: false, all_boots: false, ..query };
        assert_eq!(text(&query, StartAt::Since(Timestamp(1_500_000_000))), "--output=json --all --no-pager --since=@1");
        assert!(text(&query, StartAt::Since(Timestamp::MIN)).ends_with("--since=@0"));
    }

    #[track_caller]
    fn check(bytes: &[u8], want: &[Result<&str, u64>]) {
        let mut found = Vec::new();
        read_lines(bytes, 5, |line| {
            found.push(line.map(|line| String::from_utf8(line).unwrap()).map_err(|long| long.0));
            true
        });
        let want: Vec<_> = want.iter().map(|line| line.map(str::to_owned)).collect();
        assert_eq!(found, want, "{:?}", String::from_utf8_lossy(bytes));
    }

    #[test]
    fn lines_are_read_and_long_ones_skipped() {
        check(b"", &[]);
        check(b"one\n\ntwo\n", &[Ok("one"), Ok(""), Ok("two")]);
        check(b"12345\n123456\n1234567\n8\n", &[Ok("12345"), Err(7), Err(8), Ok("8")]);
        check(b"one\nunf", &[Ok("one")]);
        check(b"one\nunfinished", &[Ok("one"), Err(10)]);
    }

    #[test]
    fn the_first_complaints_are_logged_and_the_last_is_kept() {
        let (many, mut logged) = (format!("{}{}\nthe end\n", "again\n".repeat(100), "x".repeat(10_000)), Vec::new());
        assert_eq!(read_complaints(many.as_bytes(), |said| logged.push(said.to_owned())), "the end");
        assert_eq!(logged, ["again"; COMPLAINTS_MAX]);
    }
}
