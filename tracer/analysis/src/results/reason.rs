//! [`Reason`], the flat form of a [`Finding`], which the JSON field `reasons` has.

use raftlens_model::TraceId;
use serde::Serialize;

use crate::results::confidence::Confidence;
use crate::results::finding::{ChangedPart, Finding, ReasonKind};
use crate::stats::significance::Counts;

/// A [`Finding`] as text and counts.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Reason {
    /// The category.
    pub kind: ReasonKind,
    /// The attribute as `region=eu-2`, the operation as `payment POST bank`, or the service.
    pub what: String,
    /// The fraction of the excess latency that it explains.
    pub share: f64,
    /// Slow requests that have it.
    pub slow_with: u64,
    /// All slow requests.
    pub slow: u64,
    /// Other requests that have it.
    pub others_with: u64,
    /// All other requests.
    pub others: u64,
    /// Other attributes of the same requests.
    pub also: Vec<String>,
    /// The label and the headline.
    pub sentence: String,
    /// Supporting facts and next steps, one line each.
    pub evidence: Vec<String>,
    /// Traces that show it, the clearest first.
    pub traces: Vec<String>,
    /// See [`Finding::requests`].
    #[serde(skip)]
    pub requests: Vec<TraceId>,
    /// The window and the components of a regression.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changed: Option<Changed>,
    /// The strength of the evidence.
    pub confidence: Confidence,
}

impl Reason {
    /// Builds a `likely` reason from its parts.
    pub fn new(
        (kind, what): (ReasonKind, String),
        share: f64,
        counts: &Counts,
        sentence: String,
        evidence: Vec<String>,
        traces: Vec<String>,
    ) -> Reason {
        Reason {
            kind,
            what,
            share: share.clamp(0.0, 1.0),
            slow_with: counts.slow_with,
            slow: counts.slow,
            others_with: counts.others_with,
            others: counts.others,
            also: Vec::new(),
            sentence,
            evidence,
            traces,
            requests: Vec::new(),
            changed: None,
            confidence: Confidence::Likely,
        }
    }
}

impl Finding {
    /// Returns the flat form.
    pub fn to_reason(&self) -> Reason {
        let sentence = format!("{}: {}", self.label, self.headline);
        let facts = self.evidence.iter().chain(&self.help).cloned();
        let evidence = self.describe_counts().into_iter().chain(facts).collect();
        let traces = self.examples.iter().map(ToString::to_string).collect();
        let about = (self.kind, self.subject());
        let is_change = self.kind == ReasonKind::Changed || self.window.is_some();
        Reason {
            also: self.also.iter().map(ToString::to_string).collect(),
            requests: self.requests.clone(),
            changed: (is_change || !self.parts.is_empty()).then(|| Changed {
                since_ns: self.window.map(|window| window.since_ns),
                until_ns: self.window.and_then(|window| window.until_ns),
                parts: self.parts.clone(),
            }),
            confidence: self.confidence,
            ..Reason::new(about, self.share, &self.counts, sentence, evidence, traces)
        }
    }
}

/// The window and the components of a regression.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Changed {
    /// The start in nanoseconds since the Unix epoch, if it is within the input.
    pub since_ns: Option<u64>,
    /// The end, if it is within the input.
    pub until_ns: Option<u64>,
    /// The components that regressed, the one with the most excess time first.
    pub parts: Vec<ChangedPart>,
}

impl Changed {}
