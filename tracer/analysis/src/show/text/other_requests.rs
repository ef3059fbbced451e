//! Decides whether the requests other than Raft reads and writes get a section, which `raftlens-services` writes.

use raftlens_model::internal::duration::write_duration as duration;

use super::{Text, extensions};
use crate::analysis::{Budget, Finding, Population};
use crate::results::figures::count;
use crate::show::document::Document;

impl Text<'_> {
    /// Adds the section on other requests. An input with nothing in it gets this one.
    pub(super) fn requests(&self, document: &mut Document, found: &[&Finding]) {
        let (report, requests) = (self.analysis.report(), &self.analysis.breakdown().requests);

        if let Some((name, ns)) = requests.store_background_ns.first()
            && requests.received > 0
            && self.is_one_screen(document)
        {
            let (spans, longest) = (count(requests.received, "other root span"), duration(*ns));
            document.note(format!(
                "the stores have {spans}, the longest {name} ({longest}); see --verbose"
            ));
            return;
        }

        let budget = match report.budget(Population::Requests) {
            Some(budget) => budget,
            // Nothing has counted them, and a warning says why.
            None if self.analysis.lacks_services() => return,
            None if report.budgets.is_empty() && self.analysis.logs().is_none() => {
                &Budget::default()
            }
            None => return,
        };
        extensions::services().write_section(self, document, budget, found);
    }

    /// Ends that section, with a hint if the selected period is empty.
    pub fn hint_at_period(&self, document: &mut Document, budget: &Budget) {
        document.blank();
        if budget.requests == 0 && self.analysis.options().period().is_some() {
            document.help("no request is in the range of --since and --until, which are in UTC");
        }
    }
}
