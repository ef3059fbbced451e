//! What changed in the metrics of a store while its requests were slow.

use raftlens_model::internal::duration::write_duration;
use serde::{Deserialize, Serialize};

use crate::results::figures::percent;

/// One signal of one member, before and during an incident.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Change {
    /// The signal, such as `WAL fsync, mean`.
    pub signal: String,
    /// The member.
    pub member: String,
    /// The value before the incident; `None` if the input has no such time.
    pub before: Option<f64>,
    /// The value during the incident.
    pub during: f64,
    /// The unit of both values.
    pub unit: Unit,
    /// Whether it shows the cause. Other changes are symptoms, or only came at the same time.
    pub is_cause: bool,
    /// Why it is only a symptom, if the input shows that.
    pub remark: Option<String>,
    /// The PromQL that draws the signal.
    pub query: String,
}

/// The unit of a [`Change`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Unit {
    /// A duration in seconds.
    Seconds,
    /// A share, from 0 to 1.
    Fraction,
    /// Events per second.
    PerSecond,
    /// A size in bytes.
    Bytes,
    /// Bytes per second.
    BytesPerSecond,
    /// CPU cores.
    Cores,
    /// A plain number.
    #[default]
    #[serde(other)]
    Number,
}

impl Unit {
    /// Writes a value with its unit, such as `37.0 ms`.
    pub fn format(self, value: f64) -> String {
        match self {
            Unit::Seconds => write_duration((value * 1e9) as u64),
            Unit::Fraction => percent(value),
            Unit::PerSecond => format!("{}/s", rounded(value)),
            Unit::Bytes => bytes(value),
            Unit::BytesPerSecond => format!("{}/s", bytes(value)),
            Unit::Cores => format!("{} cores", rounded(value)),
            Unit::Number => rounded(value),
        }
    }
}

/// Writes a number with at least two significant digits, and no zeros at the end of its fraction.
fn rounded(value: f64) -> String {
    if !(1e-6..10.0).contains(&value) {
        return format!("{value:.0}");
    }
    let decimals = (1.0 - value.log10().floor()) as usize;
    format!("{value:.decimals$}").trim_end_matches('0').trim_end_matches('.').to_owned()
}

fn bytes(value: f64) -> String {
    let units = [("GB", 1e9), ("MB", 1e6), ("kB", 1e3)];
    let (unit, size) = units.into_iter().find(|(_, size)| value >= *size).unwrap_or(("B", 1.0));
    format!("{} {unit}", rounded(value / size))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_their_unit_and_two_significant_digits() {
        assert_eq!(Unit::Cores.format(0.035), "0.035 cores");
        assert_eq!(Unit::Cores.format(2.0), "2 cores");
        assert_eq!(Unit::BytesPerSecond.format(4_670_000.0), "4.7 MB/s");
        assert_eq!(Unit::PerSecond.format(0.0), "0/s");
        assert_eq!(Unit::Number.format(4_000.0), "4000");
    }
}
