//! Which requests a finding is about: those with an attribute, or those of a period.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::tuning::TUNING;

/// A condition on a span or resource attribute. It displays as `region=eu-2` or `items>=64`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Predicate {
    /// The attribute's key. `host` also stands for the authority of any URL-valued attribute.
    pub key: String,
    /// The condition on its value.
    pub test: Test,
}

impl Predicate {
    /// Creates a predicate.
    pub fn new(key: impl Into<String>, test: Test) -> Self {
        Predicate { key: key.into(), test }
    }
}

/// A condition on a value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Test {
    /// The value, written as text, equals this.
    Equals(String),
    /// The value is a number that is at least this.
    AtLeast(f64),
    /// The value is a number below this.
    Below(f64),
}

impl fmt::Display for Predicate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.test {
            Test::Equals(value) => write!(f, "{}={value}", self.key),
            Test::AtLeast(value) => write!(f, "{}>={value}", self.key),
            Test::Below(value) => write!(f, "{}<{value}", self.key),
        }
    }
}

/// The start times of the requests of an incident, in nanoseconds since the Unix epoch. It displays
/// as `since 14:02:10 UTC` or `from 14:02:10 to 14:05:00 UTC`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// The first affected request.
    pub since_ns: u64,
    /// The last affected request; `None` if the incident lasts to the end of the input.
    pub until_ns: Option<u64>,
}

impl Window {
    /// Whether it ended within seconds, as bursts of noise do.
    pub fn is_burst(self) -> bool {
        self.until_ns.is_some_and(|until_ns| until_ns - self.since_ns < TUNING.max_burst_ns)
    }

    pub fn contains(self, ns: u64) -> bool {
        (self.since_ns..=self.until_ns.unwrap_or(u64::MAX)).contains(&ns)
    }
}

impl fmt::Display for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = |ns: u64| {
            let second = ns / 1_000_000_000 % 86_400;
            format!("{:02}:{:02}:{:02}", second / 3_600, second / 60 % 60, second % 60)
        };
        match self.until_ns {
            Some(until_ns) => write!(f, "from {} to {} UTC", time(self.since_ns), time(until_ns)),
            None => write!(f, "since {} UTC", time(self.since_ns)),
        }
    }
}
