//! The labels of findings other than causes and defects, as a type. The catalog has one entry for each.
//!
//! A finding holds a label as text. Code makes that text with [`FindingLabel::as_str`], and compares labels
//! instead of their spelling.

use super::finding::Pattern;

macro_rules! labels {
    ($($variant:ident = $text:literal,)*) => {
        /// The short term before a headline.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum FindingLabel {
            Pattern(Pattern),
            $($variant,)*
        }

        impl FindingLabel {
            /// Iterates over all labels.
            pub fn all() -> impl Iterator<Item = FindingLabel> {
                let detected = Pattern::ALL.into_iter().filter(|pattern| !pattern.is_only_stored());
                let patterns = detected.map(FindingLabel::Pattern);
                patterns.chain([$(FindingLabel::$variant,)*])
            }

            /// Returns the text, as reports print it.
            pub fn as_str(self) -> &'static str {
                match self {
                    FindingLabel::Pattern(pattern) => pattern.label(),
                    $(FindingLabel::$variant => $text,)*
                }
            }
        }
    };
}

labels! {
    Regression = "regression",
    Burst = "burst",
    Errors = "errors",
    MoreCalls = "more calls",
    FewerCalls = "fewer calls",
    NewCall = "new call",
    SlowInstance = "slow instance",
    SlowSubset = "slow subset",
    Outliers = "outliers",
    SlowRequests = "slow requests",
    SelfTime = "self time",
    CriticalPath = "critical path",
    Pause = "pause",
}
