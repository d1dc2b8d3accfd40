//! Copies the hours of a group's day together, if they have few entries.

use super::{Copier, Finished};
use crate::cli::import::error::ImportError;
use crate::cli::import::history::groups::Group;
use crate::cli::import::history::{limits, queries};
use crate::cli::import::peer::Side;
use skald_model::TimeRange;

/// A quiet day fills at most so many answers. An import that is stopped within it reads them again.
const PAGES_MAX: u64 = 10;

impl Copier<'_> {
    /// Records all `hours` as done if they are quiet and their counts agree. Otherwise they are left to [`Copier::copy`].
    ///
    /// # Errors
    /// A server failed, or the state cannot be saved.
    pub fn copy_if_quiet(&self, group: &Group, hours: &[TimeRange]) -> Result<(), ImportError> {
        if self.state.read(|ledger| hours.iter().any(|hour| ledger.has_begun(group, *hour))) {
            return Ok(());
        }
        match self.copy_day(group, hours) {
            Ok(Some(finished)) => self.record_hours(group, hours, Some(finished)),
            Err(ImportError::Request { side: Side::Source, source }) if limits::is_limit(&source) => Ok(()),
            unfinished => unfinished.map(drop),
        }
    }

    fn copy_day(&self, group: &Group, hours: &[TimeRange]) -> Result<Option<Finished>, ImportError> {
        let [first, .., last] = *hours else { return Ok(None) };
        let entries_max = PAGES_MAX * u64::from(self.reader.limit());
        // This spares the source the count of a busy day.
        let expected = queries::count(self.source, &group.selector(), first)?.data.saturating_mul(hours.len() as u64);
        // Only single hours show where a lookback ends.
        if expected > entries_max || self.source.hidden_until() > Some(first.start) {
            return Ok(None);
        }
        let day = first.hull(last);
        let counted = queries::count(self.source, &group.selector(), day)?;
        if counted.data > entries_max {
            return Ok(None);
        }
        let reading = self.copy_windows(group, day, counted.data)?;
        self.finish_by_count(&counted, &reading, group, day)
    }
}
