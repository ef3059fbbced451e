//! The report on an input: where the time went, then why. Text, JSON, charts, the page and the CI
//! gate render it, and decide nothing themselves.
//!
//! Facts are never gated: every population of requests has a [`Budget`], whether or not anything is
//! wrong. A statistical test decides only what becomes a [`Finding`].

pub(crate) mod stored;
pub(crate) mod verdicts;

use raftlens_model::sorting::Order as _;

use crate::detect::logs;
use crate::detect::totals::Explained;
use crate::results::budget::Population;
use crate::results::report::{Report, Scope};

impl Explained {
    /// Returns the report: where the time went, and the causes of slow and failed requests.
    pub fn report(&self) -> Report {
        if let Some(report) = &self.paths.source_report {
            return report.clone();
        }
        let mut findings = match self.has_logs() {
            true => logs::findings::findings(self),
            false => crate::detect::store::findings::findings(&self.reads, &self.writes),
        };
        findings.extend(self.paths.reasons().findings.iter().cloned());
        findings.order_by_key(|finding| !finding.is_current());
        let mut budgets = vec![
            self.reads.budget(Population::Reads),
            self.writes.budget(Population::Writes),
            self.paths.budget(),
        ];
        budgets.retain(|budget| budget.requests > 0);
        budgets.iter_mut().for_each(|budget| budget.link(&findings));
        let is_selection =
            self.paths.is_export || budgets.iter().any(|budget| budget.is_tail_sampled);
        Report {
            budgets,
            findings,
            scope: if is_selection { Scope::Selection } else { Scope::All },
        }
    }

    /// Whether the input has logs or metrics of a store.
    #[doc(hidden)]
    pub fn has_logs(&self) -> bool {
        !self.reads.logs().is_empty() || self.reads.has_logged || self.writes.has_logged
    }
}
