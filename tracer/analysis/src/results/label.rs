//! The labels that reports print, as a type. The catalog has one entry for each.
//!
//! Released types hold a label as text. Code makes that text with [`FindingLabel::as_str`], and compares labels
//! instead of their spelling.

use super::cause::Cause;
use super::finding::Pattern;

/// The short term before a headline. Defects and the causes of metrics have enums of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FindingLabel {
    Cause(Cause),
    Pattern(Pattern),
    Regression,
    Burst,
    Errors,
    EarlyReturn,
    MoreCalls,
    NewCall,
    LostParallelism,
    TrafficMix,
    HigherLoad,
    SlowInstance,
    SlowSubset,
    Outliers,
    ExtraCall,
    SlowRequests,
    SelfTime,
    CriticalPath,
    Pause,
    Cancelled,
    LeaderPlacement,
}

impl FindingLabel {
    /// Iterates over all labels.
    pub(crate) fn all() -> impl Iterator<Item = FindingLabel> {
        let others = [
            FindingLabel::Regression,
            FindingLabel::Burst,
            FindingLabel::Errors,
            FindingLabel::EarlyReturn,
            FindingLabel::MoreCalls,
            FindingLabel::NewCall,
            FindingLabel::LostParallelism,
            FindingLabel::TrafficMix,
            FindingLabel::HigherLoad,
            FindingLabel::SlowInstance,
            FindingLabel::SlowSubset,
            FindingLabel::Outliers,
            FindingLabel::ExtraCall,
            FindingLabel::SlowRequests,
            FindingLabel::SelfTime,
            FindingLabel::CriticalPath,
            FindingLabel::Pause,
            FindingLabel::Cancelled,
            FindingLabel::LeaderPlacement,
        ];
        let causes = Cause::ALL.iter().copied().map(FindingLabel::Cause);
        causes.chain(Pattern::ALL.iter().copied().map(FindingLabel::Pattern)).chain(others)
    }

    /// Returns the label with exactly this text.
    pub(crate) fn parse(text: &str) -> Option<FindingLabel> {
        FindingLabel::all().find(|label| label.as_str() == text)
    }

    /// Returns the text, as reports print it.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            FindingLabel::Cause(cause) => cause.as_str(),
            FindingLabel::Pattern(pattern) => pattern.label(),
            FindingLabel::Regression => "regression",
            FindingLabel::Burst => "burst",
            FindingLabel::Errors => "errors",
            FindingLabel::EarlyReturn => "early return",
            FindingLabel::MoreCalls => "more calls",
            FindingLabel::NewCall => "new call",
            FindingLabel::LostParallelism => "lost parallelism",
            FindingLabel::TrafficMix => "traffic mix",
            FindingLabel::HigherLoad => "higher load",
            FindingLabel::SlowInstance => "slow instance",
            FindingLabel::SlowSubset => "slow subset",
            FindingLabel::Outliers => "outliers",
            FindingLabel::ExtraCall => "extra call",
            FindingLabel::SlowRequests => "slow requests",
            FindingLabel::SelfTime => "self time",
            FindingLabel::CriticalPath => "critical path",
            FindingLabel::Pause => "pause",
            FindingLabel::Cancelled => "cancelled",
            FindingLabel::LeaderPlacement => "leader_placement",
        }
    }
}
