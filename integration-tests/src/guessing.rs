use crate::{Client, basic, until};
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

/// More than may wait for their check under one name, so that some are turned away.
const GUESSERS: usize = 16;
/// Between an answer and the next guess of a client.
const PAUSE: Duration = Duration::from_millis(10);

/// Stops the guessers on drop, also when the work panics.
struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Does `work` while other clients push to `address` as `user`, each time with another wrong password. Returns its result, and how often
/// they got each status.
pub fn while_guessing<T>(address: &str, user: &str, work: impl FnOnce() -> T) -> (T, BTreeMap<u16, usize>) {
    // The server remembers recent guesses, so none is ever repeated.
    static GUESSES: AtomicUsize = AtomicUsize::new(0);
    let (is_over, statuses) = (AtomicBool::new(false), Mutex::new(BTreeMap::<u16, usize>::new()));
    let result = std::thread::scope(|scope| {
        let _stop = Stop(&is_over);
        for _ in 0..GUESSERS {
            scope.spawn(|| {
                let client = Client::new(address);
                while !is_over.load(Ordering::Relaxed) {
                    let guess = basic(user, &format!("guess-{}", GUESSES.fetch_add(1, Ordering::Relaxed)));
                    let answer = client.call("POST", "/loki/api/v1/push", &[("authorization", guess.as_str())], b"").unwrap();
                    *statuses.lock().unwrap().entry(answer.status).or_default() += 1;
                    std::thread::sleep(PAUSE);
                }
            });
        }
        until("a guess is answered", || (!statuses.lock().unwrap().is_empty()).then_some(()));
        work()
    });
    (result, statuses.into_inner().unwrap())
}
