use super::args::{AutoSwitch, OutputArgs};
use super::controls::Controls;
use super::error::CliError;
use super::time;
use jiff::tz::TimeZone;
use parking_lot::Mutex;
use skald_model::Timestamp;
use std::io::{self, Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// A blocking clock, for commands without an async runtime.
pub trait CliClock: Send + Sync {
    /// Wall clock.
    fn now(&self) -> Timestamp;
    /// Time since some fixed instant; never goes back.
    fn monotonic(&self) -> Duration;
    fn sleep(&self, duration: Duration);
}

#[derive(Debug, Clone, Copy)]
pub struct SystemClock;

#[allow(clippy::disallowed_methods, reason = "this is the clock that the constructors are given")]
impl CliClock for SystemClock {
    fn now(&self) -> Timestamp {
        let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
        Timestamp(0).plus(since)
    }

    fn monotonic(&self) -> Duration {
        static START: std::sync::OnceLock<std::time::Instant> = std::sync::OnceLock::new();
        START.get_or_init(std::time::Instant::now).elapsed()
    }

    fn sleep(&self, duration: Duration) {
        std::thread::sleep(duration);
    }
}

/// A writer that threads can share.
pub type Output = Arc<Mutex<dyn Write + Send>>;

/// A command's standard streams and clock.
pub struct Console {
    pub stdin: Box<dyn Read + Send>,
    /// Standard output: data only.
    pub stdout: Output,
    /// Standard error: everything else.
    pub stderr: Output,
    pub clock: Arc<dyn CliClock>,
    pub stdout_is_terminal: bool,
    /// Rows and columns of the terminal on standard output.
    pub stdout_size: (u16, u16),
    pub stderr_is_terminal: bool,
    /// Whether the environment asks for no colours (`NO_COLOR`).
    pub no_color: bool,
    /// Whether an answer may have been incomplete.
    pub has_warned: Arc<AtomicBool>,
}

impl Console {
    /// The same console for another thread, without standard input.
    pub fn share(&self) -> Self {
        Console {
            stdin: Box::new(io::empty()),
            stdout: Arc::clone(&self.stdout),
            stderr: Arc::clone(&self.stderr),
            clock: Arc::clone(&self.clock),
            has_warned: Arc::clone(&self.has_warned),
            ..*self
        }
    }

    /// Writes to standard output. On a terminal, control characters are escaped.
    ///
    /// # Errors
    /// [`CliError::Output`] if writing to standard output fails.
    pub fn data(&mut self, text: &str) -> Result<(), CliError> {
        let text = self.controls(AutoSwitch::Auto).apply(text);
        self.styled(&text)
    }

    /// Writes text with our own colour codes. Any untrusted text in it must have gone through [`Console::controls`].
    ///
    /// # Errors
    /// [`CliError::Output`] if writing to standard output fails.
    pub fn styled(&mut self, text: &str) -> Result<(), CliError> {
        self.stdout.lock().write_all(text.as_bytes()).map_err(CliError::Output)
    }

    /// How control characters in data are handled. `--color=always` keeps the data's own colour codes.
    pub fn controls(&self, color: AutoSwitch) -> Controls {
        match (self.stdout_is_terminal, color) {
            (false, _) => Controls::Keep,
            (true, AutoSwitch::Always) => Controls::ShowAllButColors,
            (true, AutoSwitch::Auto | AutoSwitch::Never) => Controls::Show,
        }
    }

    /// Flushes standard output.
    ///
    /// # Errors
    /// [`CliError::Output`] if writing to standard output fails.
    pub fn flush(&mut self) -> Result<(), CliError> {
        self.stdout.lock().flush().map_err(CliError::Output)
    }

    /// Writes a message to standard error, with a timestamp before each line. Write errors are ignored.
    pub fn notice(&mut self, text: &str) {
        let stamp = time::notice_stamp(self.clock.now(), &TimeZone::system());
        let text = if self.stderr_is_terminal { Controls::Show.apply(text) } else { text.into() };
        let mut stderr = self.stderr.lock();
        let _ = text.trim_end().split('\n').try_for_each(|line| writeln!(stderr, "{stamp} {line}"));
    }

    /// Writes our own text to standard error without timestamps, so that it can be copied. Write errors are ignored.
    pub fn notice_to_copy(&mut self, text: &str) {
        let _ = self.stderr.lock().write_all(text.as_bytes());
    }

    /// Passes on what the server says is missing from an answer.
    pub fn server_warning(&mut self, warning: &str) {
        self.warn_incomplete(&format!("warning of the server: {warning}"));
    }

    /// Says that entries may be missing from the output.
    pub fn warn_incomplete(&mut self, text: &str) {
        self.has_warned.store(true, Ordering::Relaxed);
        self.notice(text);
    }

    /// # Errors
    /// [`CliError::Incomplete`] if `--fail-on-warnings` is set and there was one.
    pub fn check_complete(&self, output: &OutputArgs) -> Result<(), CliError> {
        if output.fail_on_warnings && self.has_warned.load(Ordering::Relaxed) { Err(CliError::Incomplete) } else { Ok(()) }
    }
}

/// Opens a file that the user named.
///
/// # Errors
/// File system errors.
#[allow(clippy::disallowed_methods, reason = "the user's own files, named on the command line; nothing of a store is opened here")]
pub fn open_file(path: &std::path::Path) -> io::Result<std::fs::File> {
    std::fs::File::open(path)
}

/// Reads a small file that the user named: a certificate, a key, a token.
///
/// # Errors
/// File system errors, and `InvalidData` if the file is larger than 1 MiB.
pub fn read_small_file(path: &std::path::Path) -> io::Result<Vec<u8>> {
    const LEN_MAX: u64 = 1 << 20;
    let mut bytes = Vec::new();
    open_file(path)?.take(LEN_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > LEN_MAX {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "larger than 1 MiB"));
    }
    Ok(bytes)
}
