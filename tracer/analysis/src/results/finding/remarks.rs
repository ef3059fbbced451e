//! The words for the period and the places of a finding on a store, which every output shares.

use std::collections::BTreeSet;
use std::ops::Range;

use super::Finding;
use crate::results::figures::{count, precise_time_range, time_range};
use crate::results::links::LinkSet;
use crate::results::place::{Place, list_stores};

impl Finding {
    /// Returns the time from its first episode to its last, in nanoseconds since the Unix epoch.
    #[doc(hidden)]
    pub fn extent_ns(&self) -> Option<Range<u64>> {
        Some(self.windows_ns.first()?.start..self.windows_ns.last()?.end)
    }

    /// Describes that time, as in `14:13:24.700-14:13:24.904 UTC`.
    pub fn describe_period(&self) -> Option<String> {
        let Range { start, end } = self.extent_ns()?;

        // A log or a scrape does not show the millisecond at which a fault began.
        let write = if self.basis.is_logged() { time_range } else { precise_time_range };
        Some(write(start, end))
    }

    /// Says where it is, as in `at stores 2 and 3` or `between store 1 and store 3`; `None` without a place at fault.
    pub fn describe_places(&self) -> Option<String> {
        /// Maximum number of other places than stores that are named: a Raft group of five.
        const MAX_NAMED: usize = 5;

        let links = LinkSet::new(&self.at_fault);
        if !links.is_empty() {
            return Some(links.describe());
        }
        if self.at_fault.first()?.store_id().is_some() {
            let stores = BTreeSet::from_iter(self.at_fault.iter().filter_map(Place::store_id));
            return Some(format!("at {}", list_stores(&Vec::from_iter(stores))));
        }

        let mut names = Vec::from_iter(self.at_fault.iter().take(MAX_NAMED).map(Place::to_string));
        if self.at_fault.len() > MAX_NAMED {
            names.push(format!("and {} more", self.at_fault.len() - MAX_NAMED));
        }
        Some(format!("at {}", names.join(", ")))
    }

    /// Returns a clause each for its other voters, its rate of requests and its callers, which its headline has no room for.
    pub fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::new();

        let voters = Vec::from_iter(self.store().awaited.iter().filter_map(Place::store_id));
        if !voters.is_empty() {
            remarks.push(format!("the quorum also waited for {}", list_stores(&voters)));
        }

        let absent = Vec::from_iter(self.store().absent.iter().filter_map(Place::store_id));
        if !absent.is_empty() {
            let verb = if absent.len() == 1 { "was" } else { "were" };
            remarks.push(format!("{} {verb} down or cut off meanwhile", list_stores(&absent)));
        }

        if let Some(rate) = self.store().request_rate {
            remarks.push(format!(
                "up to {} requests/s arrived meanwhile, against a usual {}",
                rate.peak_per_second, rate.usual_per_second
            ));
        }

        match &self.store().callers[..] {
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
