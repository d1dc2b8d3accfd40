//! Keeps lines of one timestamp in their order. A server orders them by arrival, and batches are pushed by several threads.

use skald_model::Timestamp;
use std::sync::mpsc::{self, Receiver, Sender};

/// The batches of a file, or of all parts of an export.
#[derive(Default)]
pub struct Sequence {
    /// The time of the last entry so far, and a channel that closes when its batch has been pushed.
    last: Option<(Timestamp, Receiver<()>)>,
}

/// A batch's place in its sequence. Drop it once the batch has been pushed.
#[derive(Default)]
pub struct Turn {
    previous: Option<Receiver<()>>,
    _pushed: Option<Sender<()>>,
}

impl Sequence {
    /// `ends` are the times of the next batch's first and last entry.
    pub fn next_turn(&mut self, ends: Option<(Timestamp, Timestamp)>) -> Turn {
        let Some((first, last)) = ends else { return Turn::default() };
        let (pushed, closed) = mpsc::channel();
        let previous = self.last.replace((last, closed));
        Turn { previous: previous.filter(|(at, _)| *at == first).map(|(_, closed)| closed), _pushed: Some(pushed) }
    }
}

impl Turn {
    /// Waits for the batch before, if that ends with the time with which this one begins.
    pub fn wait(&self) {
        if let Some(previous) = &self.previous {
            // Nothing is ever sent.
            let _ = previous.recv();
        }
    }
}
