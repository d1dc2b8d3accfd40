use crate::until;
use std::process::Command;

/// Sends a signal such as `-TERM`. It waits only for `-STOP`: threads go on for a moment after that was sent.
#[track_caller]
pub fn signal(pid: u32, signal: &str) {
    assert!(Command::new("kill").args([signal, &pid.to_string()]).status().unwrap().success());
    if signal == "-STOP" {
        let runs = |status: String| !["\nState:\tT", "\nState:\tZ"].iter().any(|state| status.contains(state));
        let threads = || std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
        until("it is frozen", || {
            (!threads().any(|thread| std::fs::read_to_string(thread.path().join("status")).is_ok_and(runs))).then_some(())
        });
    }
}
