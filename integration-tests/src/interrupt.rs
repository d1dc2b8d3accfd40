use std::sync::atomic::{AtomicBool, Ordering};
use tokio::signal::unix::{SignalKind, signal};

static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// From now on Ctrl-C and SIGTERM only set the flag, so that the program can stop its servers before it exits.
pub fn catch_interrupt() -> &'static AtomicBool {
    std::thread::spawn(wait_for_signal);
    &INTERRUPTED
}

fn wait_for_signal() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let listen = |kind| signal(kind).expect("signals can be waited for");
        let (mut interrupt, mut terminate) = (listen(SignalKind::interrupt()), listen(SignalKind::terminate()));
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    });
    INTERRUPTED.store(true, Ordering::Relaxed);
}
