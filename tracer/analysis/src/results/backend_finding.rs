//! The finding for an attribute value that only a backend's counts reveal.

use super::finding::{Details, Finding, Impact, Predicate, ReasonKind, ServiceDetails};
use crate::results::cause_table::CauseRow;
use crate::results::confidence::Confidence;
use crate::results::label::FindingLabel;
use crate::stats::significance::Counts;

impl Finding {
    /// Builds a finding from request counts alone. Its share is that of the slow requests.
    pub fn from_counts(predicate: Predicate, counts: Counts) -> Finding {
        let (slow, all) = (counts.slow_with, counts.slow_with + counts.others_with);
        Finding {
            kind: ReasonKind::Attribute,
            label: FindingLabel::SlowSubset.as_str(),
            headline: format!("{slow} of the {all} requests with {predicate} are slow"),
            confidence: Confidence::Likely,
            impact: Impact {
                share: slow as f64 / counts.slow.max(1) as f64,
                affected: slow,
                counts,
                row: Some(CauseRow::new(slow, 0, 0)),
                ..Impact::default()
            },
            details: Details::Service(ServiceDetails {
                predicate: Some(predicate),
                ..ServiceDetails::default()
            }),
            ..Finding::empty()
        }
    }
}
