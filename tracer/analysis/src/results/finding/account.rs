//! The words for the period and the places of a finding on a store, which every output shares.

use std::ops::Range;

use super::Finding;
use crate::results::figures::{count, precise_time_range, time_range};
use crate::results::links::place_names;
use crate::results::place::{Place, list_stores};

impl Finding {
    /// Returns the time from its first episode to its last, in nanoseconds since the Unix epoch.
    pub(crate) fn extent_ns(&self) -> Option<Range<u64>> {
        Some(self.windows_ns.first()?.start..self.windows_ns.last()?.end)
    }

    /// Describes that time, as in `14:13:24.700-14:13:24.904 UTC`.
    #[doc(hidden)]
    pub fn describe_period(&self) -> Option<String> {
        let Range { start, end } = self.extent_ns()?;

        // A log or a scrape does not show the millisecond at which a fault began.
        let write = if self.basis.is_logged() { time_range } else { precise_time_range };
        Some(write(start, end))
    }

    /// Returns the names of its places at fault, with both directions of a link as one.
    #[doc(hidden)]
    pub fn place_names(&self) -> Vec<String> {
        place_names(&self.at_fault)
    }

    /// Returns a clause each for its other voters and its callers, which its headline has no room for.
    #[doc(hidden)]
    pub fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::new();

        let voters = Vec::from_iter(self.awaited.iter().filter_map(Place::store_id));
        if !voters.is_empty() {
            remarks.push(format!("the quorum also waited for {}", list_stores(&voters)));
        }

        match &self.callers[..] {
            [] => {}
            [caller] => remarks.push(format!("it slows {caller}")),
            [caller, others @ ..] => {
                remarks.push(format!(
                    "it slows {caller} and {}",
                    count(others.len(), "other operation")
                ));
            }
        }
        remarks
    }
}
