use super::{Agent, AgentError, Printer, World, stdin};
use crate::config::{Flags, LoadedConfig, load};
use crate::http::{RouteOptions, ServerError, routes, serve};
use futures::future::{Either, ready, select};
use futures::stream::{self, Stream, StreamExt};
use skald_model::seam::within;
use skald_runtime::{HttpServer, Logging, Metrics, StdDisk, chain, seams};
use std::error::Error;
use std::ffi::OsString;
use std::io::{self, IsTerminal, Write};
use std::pin::pin;
use std::process::ExitCode;
use std::sync::Arc;
use std::task::Poll;
use tokio::signal::unix::{SignalKind, signal};
use tracing::{error, info, warn};

/// Exit code for an invalid command line.
const EXIT_USAGE: u8 = 2;
/// Async worker threads. Few are needed: most work runs on the file and disk threads.
const WORKER_THREADS: usize = 2;
/// Threads for blocking disk I/O.
const BLOCKING_THREADS_MAX: usize = 8;

/// Runs the agent with the arguments after the program name. Returns 0 after a clean shutdown, 2 for an invalid command line and 1 for
/// other failures.
pub fn run(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    let Ok(arguments) = arguments.into_iter().map(OsString::into_string).collect::<Result<Vec<_>, _>>() else {
        return refuse(&io::Error::other("an argument is not UTF-8"), EXIT_USAGE);
    };
    let flags = match Flags::parse(arguments) {
        Ok(flags) => flags,
        Err(error) => return refuse(&error, EXIT_USAGE),
    };
    if flags.help {
        return print(&format!("{}\n{}", version(), Flags::help()));
    }
    if flags.version {
        return print(&version());
    }
    let loaded = match load(&flags, &StdDisk, &|name| std::env::var(name).ok()) {
        Ok(loaded) => loaded,
        Err(error) => return refuse(&error, if flags.files.is_empty() { EXIT_USAGE } else { 1 }),
    };
    if flags.check_syntax {
        let warnings: String = loaded.warnings.iter().map(|warning| format!("warning: {warning}\n")).collect();
        return print(&format!("{warnings}{}: the configuration is valid\n", loaded.file));
    }
    let server = &loaded.config.server;
    let logging = Logging::new(server.log_level, server.log_format, io::stderr);
    if tracing::subscriber::set_global_default(logging.subscriber).is_err() {
        return refuse(&io::Error::other("there is another log already"), 1);
    }
    show(&flags, &loaded);
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.enable_all().worker_threads(WORKER_THREADS).max_blocking_threads(BLOCKING_THREADS_MAX).thread_name("agent");
    let tokio = match builder.build() {
        Ok(tokio) => tokio,
        Err(error) => return refuse(&error, 1),
    };
    let code = tokio.block_on(async {
        match live(flags, loaded).await {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                error!(error = %chain(&error), "agent ends");
                ExitCode::FAILURE
            }
        }
    });
    // Jobs blocked on the disk must not delay the exit.
    tokio.shutdown_background();
    code
}

/// A fatal error. It is only logged, so it has no error kind.
#[derive(Debug, thiserror::Error)]
enum ProcessError {
    #[error(transparent)]
    Agent(#[from] AgentError),
    #[error(transparent)]
    Server(#[from] ServerError),
    #[error("the system gives no threads, randomness or signals")]
    System(#[from] io::Error),
    #[error("the thread that reads files has failed")]
    Reader,
}

/// The action that a signal requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SignalAction {
    Stop,
    Reload,
}

async fn live(flags: Flags, loaded: LoadedConfig) -> Result<(), ProcessError> {
    let mut actions = signals()?;
    let metrics = Metrics::new("agent");
    let seams = seams(1, &metrics)?;
    let inspector = flags.inspect.then(|| Arc::new(Printer::new(Box::new(io::stderr()), io::stderr().is_terminal())) as _);
    info!(version = env!("CARGO_PKG_VERSION"), file = loaded.file, "starting");
    let from_stdin = loaded.config.target_config.stdin;
    let world = World::new(flags, seams, metrics, hostname(), inspector);
    if from_stdin {
        let stops = actions.filter_map(|action| ready((action == SignalAction::Stop).then_some(())));
        return Ok(stdin::run(world, loaded, stdin::lines, stops).await?);
    }
    let start = async {
        let agent = Agent::open(world, loaded).await?;
        let server = listen(&agent).await?;
        agent.begin().await?;
        Ok::<_, ProcessError>((agent, server))
    };
    let (agent, server) = match select(pin!(start), pin!(actions.next())).await {
        Either::Left((started, _)) => started?,
        // Nothing that was read is lost: it is in the spool, or is read again.
        Either::Right(_) => return Ok(()),
    };
    info!("agent runs");
    let reloads = async {
        while actions.next().await == Some(SignalAction::Reload) {
            // `reload` logs its own errors.
            let _ = agent.reload().await;
        }
    };
    // A restart goes on from the spool and the positions. Staying up would read no file and look healthy.
    if let Either::Right(_) = select(pin!(reloads), pin!(agent.reader.ended())).await {
        return Err(ProcessError::Reader);
    }
    info!("stopping");
    stop(&agent, server, &mut actions).await;
    Ok(())
}

/// Stops within the configured timeout, or immediately on a second signal.
async fn stop(agent: &Arc<Agent>, server: Option<HttpServer>, actions: &mut (impl Stream<Item = SignalAction> + Unpin)) {
    let bound = agent.config().server.graceful_shutdown_timeout.0;
    let stopping = async {
        agent.stop().await;
        if let Some(server) = server {
            server.stop(bound / 3).await;
        }
    };
    // Ignore reload signals during shutdown.
    let again = async { while actions.next().await == Some(SignalAction::Reload) {} };
    let given_up = pin!(within(&**agent.clock(), bound, again));
    match select(pin!(stopping), given_up).await {
        Either::Left(_) => info!("stopped"),
        Either::Right(_) => warn!("ended before everything was sent; it is in the spool, or is read again"),
    }
}

/// Starts the agent's HTTP server, unless it is disabled.
async fn listen(agent: &Arc<Agent>) -> Result<Option<HttpServer>, ServerError> {
    let config = agent.config().server.clone();
    if config.disable {
        return Ok(None);
    }
    let options = RouteOptions {
        prefix: config.http_path_prefix.clone(),
        metrics: config.register_instrumentation,
        reload: config.enable_runtime_reload,
    };
    let server = serve(&config, routes(Arc::clone(agent) as _, &options), agent.seams()).await?;
    info!(http = %server.address(), "listening");
    Ok(Some(server))
}

fn show(flags: &Flags, loaded: &LoadedConfig) {
    for warning in &loaded.warnings {
        warn!(%warning, "odd configuration");
    }
    if flags.print_config {
        // A failed write to standard error cannot be reported.
        let _ = io::stderr().write_all(loaded.config.render().as_bytes());
    }
    if flags.log_config {
        loaded.config.render().lines().rev().for_each(|line| info!(line, "configuration"));
    }
}

/// The stream of stop and reload signals.
fn signals() -> io::Result<impl Stream<Item = SignalAction> + Unpin> {
    let mut stops = [signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?];
    let mut hangup = signal(SignalKind::hangup())?;
    Ok(stream::poll_fn(move |context| {
        if stops.iter_mut().any(|stop| stop.poll_recv(context).is_ready()) {
            return Poll::Ready(Some(SignalAction::Stop));
        }
        hangup.poll_recv(context).map(|_| Some(SignalAction::Reload))
    }))
}

/// `HOSTNAME` (the node name on Kubernetes), or else the system's host name.
fn hostname() -> String {
    let of_system = || std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned();
    std::env::var("HOSTNAME").ok().filter(|name| !name.is_empty()).unwrap_or_else(of_system)
}

fn version() -> String {
    format!("skald-agent {}\n", env!("CARGO_PKG_VERSION"))
}

fn print(text: &str) -> ExitCode {
    match io::stdout().write_all(text.as_bytes()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
}

/// Prints an error to standard error, for use before logging is set up.
fn refuse(error: &(dyn Error + 'static), code: u8) -> ExitCode {
    // A failed write to standard error cannot be reported.
    let _ = writeln!(io::stderr(), "skald-agent: {}", chain(error));
    ExitCode::from(code)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::ffi::OsStringExt;

    #[test]
    fn an_argument_that_is_not_utf8_is_a_usage_error() {
        assert_eq!(run([OsString::from_vec(b"-config.file=\xff".to_vec())]), ExitCode::from(EXIT_USAGE));
    }
}
