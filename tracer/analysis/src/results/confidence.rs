//! The confidence of a finding or a verdict.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The strength of the evidence for a finding. Variants are ordered from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Confidence {
    /// Consistent with the input, which cannot tell it from other explanations.
    Possible,
    /// Inferred from strong evidence.
    Likely,
    /// Measured directly.
    Confirmed,
}

impl Confidence {
    /// Returns the time that a finding is ranked by, in nanoseconds: half of it for a guess.
    pub fn discount(self, time_ns: u64) -> u64 {
        if self == Confidence::Possible { time_ns / 2 } else { time_ns }
    }

    /// Returns the name used in reports and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Confidence::Possible => "possible",
            Confidence::Likely => "likely",
            Confidence::Confirmed => "confirmed",
        }
    }
}

impl fmt::Display for Confidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
