//! The report on an input: where the time went, then why. Text, JSON, charts, the page and the CI
//! gate render it, and decide nothing themselves.
//!
//! Facts are never gated: every population of requests has a [`Budget`], whether or not anything is
//! wrong. A statistical test decides only what becomes a [`Finding`].

mod budget;
mod causes;
pub(crate) mod stored;
mod verdicts;

use raftlens_model::sorting::Order as _;
use serde::{Deserialize, Serialize};

pub use budget::{Budget, BudgetRow, Population};
pub use verdicts::{ReadVerdict, ReadVerdicts};

use crate::explain::logged;
use crate::explain::requests::Finding;
use crate::explain::stream::explainer::Explained;
use raftlens_model::redact::Redaction;

/// The time budgets and the findings of an input; see [`Explained::report`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Report {
    /// One budget for each population that has requests: reads, writes, then other requests.
    pub budgets: Vec<Budget>,
    /// The findings on Raft stores, then those on other requests, each by descending excess time.
    /// Those that the baseline has too come last.
    pub findings: Vec<Finding>,
    /// Which part of the traffic the report describes.
    pub scope: Scope,
}

/// The relation of a [`Report`] to the traffic that its input was recorded from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Scope {
    /// The input is all of the traffic, or a random sample of it.
    #[default]
    All,
    /// The input favours slow requests, as a flight recorder dump does. Counts, percentiles and
    /// shares of time describe that selection.
    Selection,
    /// The input is an export of slow requests, and the report is that of its source.
    Source,
}

impl Report {
    /// Returns the first finding that the baseline does not have too.
    pub fn first_finding(&self) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.is_current())
    }

    /// Returns the budget of a population, if the input has such requests.
    pub fn budget(&self, population: Population) -> Option<&Budget> {
        self.budgets.iter().find(|budget| budget.population == population)
    }

    fn redact(&mut self, redaction: Redaction) {
        self.findings.iter_mut().for_each(|finding| finding.redact(redaction));
        self.budgets.iter_mut().for_each(|budget| budget.redact(redaction));
    }
}

impl Explained {
    /// Returns the report: where the time went, and the causes of slow and failed requests.
    pub fn report(&self) -> Report {
        if let Some(report) = &self.paths.source_report {
            return report.clone();
        }
        let mut findings = match self.has_logs() {
            true => logged::findings(self),
            false => causes::findings(&self.reads, &self.writes),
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
