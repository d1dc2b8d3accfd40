//! What the hash chain adds to the footers when a table is rebuilt.

use skald_store::hash_chain::{History, ObjectRecord, Reason, Step};
use std::collections::{BTreeSet, HashSet};

/// Exceptions to the rule that an object is live unless a footer says that it was replaced.
#[derive(Default)]
pub(crate) struct Exceptions {
    /// Not live, though no footer may say so: a delete that takes a whole object leaves no successor.
    pub(crate) dead: HashSet<String>,
    /// Live, though a footer may say otherwise: what retention did to them is undone.
    pub(crate) restored: HashSet<String>,
}

impl Exceptions {
    /// For a table whose `readable` objects are these. With `undo`, objects that retention rewrote take the place of what it left of them.
    pub(crate) fn new(history: &History, readable: &HashSet<&str>, undo: bool) -> Self {
        let is = |object: &ObjectRecord, is_live: bool, reason: Reason| {
            history.objects.get(&object.name).is_some_and(|known| known.is_live == is_live && known.reason == reason)
        };
        let is_live = |object: &ObjectRecord| history.objects.get(&object.name).is_some_and(|known| known.is_live);
        let is_readable = |object: &ObjectRecord| readable.contains(object.name.as_str());
        let name = |object: &ObjectRecord| object.name.clone();
        let mut exceptions = Exceptions::default();
        for (_, Step { reason, removed, added, .. }) in history.steps() {
            let still_removed = || removed.iter().filter(|object| is(object, false, *reason));
            match reason {
                // While what they became is live, its footer decides: if that is damaged, the sources stand in.
                Reason::Merge | Reason::Delete if !added.iter().any(is_live) => exceptions.dead.extend(still_removed().map(name)),
                Reason::Retention if undo && !added.is_empty() && still_removed().any(is_readable) => {
                    exceptions.restored.extend(still_removed().map(name));
                    exceptions.dead.extend(added.iter().map(name));
                }
                Reason::Rebuild => {
                    exceptions.dead.extend(still_removed().map(name));
                    let is_restored =
                        |object: &&ObjectRecord| is_live(object) || is(object, false, Reason::Retention) && !is_rewritten(history, object);
                    exceptions.restored.extend(added.iter().filter(is_restored).map(name));
                }
                _ => {}
            }
        }
        exceptions
    }
}

/// Whether the last step that removed an object put another in its place.
fn is_rewritten(history: &History, object: &ObjectRecord) -> bool {
    let removals = history.steps().filter(|(_, step)| step.removed.iter().any(|removed| removed.name == object.name));
    removals.last().is_some_and(|(_, step)| !step.added.is_empty())
}

/// The step from what the chain calls live to `live`, if they differ. An object that is missing without having been `replaced` stays in the chain, and
/// recorded hashes stay too: a rebuild hides neither loss nor alteration.
pub(crate) fn step(history: &History, live: &BTreeSet<&String>, replaced: &HashSet<String>, dead: &HashSet<String>) -> Option<Step> {
    let (mut removed, mut added) = (Vec::new(), Vec::new());
    for (name, known) in &history.objects {
        match (known.is_live, live.contains(name)) {
            (true, false) if replaced.contains(name) => removed.push(ObjectRecord::named(name)),
            // What retention left of an object that is back is not to be restored itself.
            (false, false) if known.reason == Reason::Retention && dead.contains(name) => removed.push(ObjectRecord::named(name)),
            (false, true) => added.push(ObjectRecord::named(name)),
            _ => {}
        }
    }
    (!removed.is_empty() || !added.is_empty()).then(|| Step::new(Reason::Rebuild, removed, added))
}
