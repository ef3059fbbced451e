//! The report on an input: where the time went, then why.
//!
//! Facts are never gated: every population of requests has a [`Budget`], whether or not anything is
//! wrong. A statistical test decides only what becomes a [`Finding`].

use serde::{Deserialize, Serialize};

use crate::results::budget::{Budget, Population};
use crate::results::cause_table::{CauseTable, Section};
use crate::results::finding::Finding;
use crate::results::gap::Gap;

/// The time budgets and the findings of an input.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Report {
    /// One budget for each population that has requests: reads, writes, then other requests.
    pub budgets: Vec<Budget>,
    /// The findings of all detectors, ranked by the request time that they explain.
    /// Those that the baseline has too come last.
    pub findings: Vec<Finding>,
    /// One table for each section that has slow or failed requests, or a baseline.
    pub causes: Vec<CauseTable>,
    /// Which part of the traffic the report describes.
    pub scope: Scope,
    /// What the input lacks.
    pub gaps: Vec<Gap>,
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

    /// Returns the table by cause of a section, if it has one.
    pub fn cause_table(&self, section: Section) -> Option<&CauseTable> {
        self.causes.iter().find(|table| table.section == section)
    }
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
