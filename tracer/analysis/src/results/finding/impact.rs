//! How much harm a finding did, and whether a baseline has it too.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::results::cause_table::CauseRow;
use crate::stats::significance::Counts;

/// The figures of a finding.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Impact {
    /// The time that its requests lost, in nanoseconds: that of its row in the
    /// [table by cause](crate::analysis::Report::causes), if it has one.
    pub excess_ns: u64,
    /// The fraction that it accounts for, of the total that `share_of` names.
    pub share: f64,
    /// The total that `share` is a fraction of.
    pub share_of: ShareOf,
    /// The number of requests that it slows down or fails.
    pub affected: u64,
    /// The numbers of slow and other requests that have the predicate, or else are affected.
    pub counts: Counts,
    /// The fractions of calls that fail or end early, in the reference and in the affected group.
    pub error_rates: Option<[f64; 2]>,
    /// The time from one episode to the next in nanoseconds, if they recur regularly.
    pub period_ns: Option<u64>,
    /// Whether the baseline has it too; `None` without a baseline, or if that is inconclusive.
    pub novelty: Option<Novelty>,
    /// Whether the baseline lacks it, but it is too rare or too small to be called new.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_inconclusive: bool,
    /// Whether the difference is real, but its requests stay within the latency of ordinary ones.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_minor: bool,
    /// Its row in the table by cause. A detector proposes it, and the report has the last word.
    #[serde(skip)]
    pub row: Option<CauseRow>,
    /// On a store: its lost time in nanoseconds, in which a failed request counts as at least a slow one.
    #[serde(skip)]
    pub harm_ns: u64,
    /// On a store: the highest latency of its requests, in nanoseconds.
    #[serde(skip)]
    pub max_ns: u64,
}

/// Whether a finding is absent from the baseline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Novelty {
    /// Significantly more frequent or more severe than in the baseline.
    New,
    /// Measured in the baseline too, at a similar rate.
    Preexisting,
}

/// The total that the share of a finding is a fraction of. It displays as `the lost time`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ShareOf {
    /// The time that requests take beyond typical requests, or beyond the baseline.
    #[default]
    ExcessTime,
    /// The duration of all requests, for time that typical requests lose too.
    AllTime,
    /// The number of all requests, for failures and missing calls.
    Requests,
}

impl fmt::Display for ShareOf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ShareOf::ExcessTime => "the lost time",
            ShareOf::AllTime => "all time",
            ShareOf::Requests => "requests",
        })
    }
}
