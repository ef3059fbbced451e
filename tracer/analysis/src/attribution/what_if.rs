//! What-if analysis: predicts request latencies if one wait state or operation took, say, 2 ms
//! less.
//!
//! The model assumes that every request that waited for it waits that much less, down to zero, and
//! that everything else is unchanged. For a read, the change applies to its time in one wait state,
//! which is exclusive of all others. For an operation, it applies to the self time on the critical
//! path, and the gain of each span is capped where a concurrent sibling would become critical
//! instead. That cannot predict a queue, so a cause is left to a replay.

use std::fmt;
use std::str::FromStr;

use raftlens_model::WaitState;
use raftlens_model::internal::duration::{parse_duration, write_duration};
use raftlens_model::sketch::Sketch;

use crate::results::cause::Cause;
use crate::results::wait_labels::{STORAGE_CALL, wait_label};

/// A hypothetical change to the duration of a wait state or operation.
#[derive(Clone, Debug, PartialEq)]
pub struct WhatIf {
    /// The name of the wait state or operation.
    pub name: String,
    change: WhatIfChange,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum WhatIfChange {
    LessNs(u64),
    MoreNs(u64),
    /// A relative change in percent; negative for a reduction.
    Percent(f64),
}

/// The error for a string that is not a valid what-if change.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a change: write a setting such as lease=86ms, read=leader, a cause such as disk_sync, or NAME=-2ms, NAME=+500us or NAME=-50%"
)]
pub struct WhatIfError(String);

impl FromStr for WhatIf {
    type Err = WhatIfError;

    fn from_str(text: &str) -> Result<Self, WhatIfError> {
        let error = || WhatIfError(text.to_owned());
        if Cause::parse(text).is_some() {
            return Ok(WhatIf { name: text.to_owned(), change: WhatIfChange::Percent(-100.0) });
        }

        // A name may contain an equals sign.
        let (name, change) = text.rsplit_once('=').ok_or_else(error)?;
        let (is_less, amount) = match (change.strip_prefix('-'), change.strip_prefix('+')) {
            (Some(amount), _) => (true, amount),
            (None, Some(amount)) => (false, amount),
            (None, None) => return Err(error()),
        };
        let change = if let Some(percent) = amount.strip_suffix('%') {
            let percent: f64 = percent.parse().map_err(|_| error())?;
            let is_fit = percent.is_finite() && percent >= 0.0 && !(is_less && percent > 100.0);
            if !is_fit {
                return Err(error());
            }
            WhatIfChange::Percent(if is_less { -percent } else { percent })
        } else {
            let time = parse_duration(amount).ok_or_else(error)?;
            let ns = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
            if is_less { WhatIfChange::LessNs(ns) } else { WhatIfChange::MoreNs(ns) }
        };
        if name.is_empty() {
            return Err(error());
        }
        Ok(WhatIf { name: name.to_owned(), change })
    }
}

impl fmt::Display for WhatIf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} took ", self.name)?;
        match self.change {
            WhatIfChange::LessNs(ns) => write!(f, "{} less", write_duration(ns)),
            WhatIfChange::MoreNs(ns) => write!(f, "{} more", write_duration(ns)),
            WhatIfChange::Percent(percent) if percent < 0.0 => write!(f, "{}% less", -percent),
            WhatIfChange::Percent(percent) => write!(f, "{percent}% more"),
        }
    }
}

impl WhatIf {
    /// Returns the change to a duration of `ns`, in nanoseconds; a reduction never exceeds `ns`. A
    /// zero duration means that the wait did not occur, so it does not change.
    pub fn change_ns(&self, ns: u64) -> i128 {
        if ns == 0 {
            return 0;
        }
        let ns = i128::from(ns);
        match self.change {
            WhatIfChange::LessNs(less) => -i128::from(less).min(ns),
            WhatIfChange::MoreNs(more) => i128::from(more),
            WhatIfChange::Percent(percent) => (ns as f64 * percent / 100.0).round() as i128,
        }
    }

    /// Whether the change applies to `name`. Ignores case, and treats spaces, hyphens and
    /// underscores as equal.
    pub fn is_of(&self, name: &str) -> bool {
        let plain = |text: &str| text.replace(['_', '-'], " ").to_lowercase();
        self.name == name || plain(&self.name) == plain(name)
    }

    /// Returns the cause that the change names, unless a wait state has that name.
    pub fn cause(&self) -> Option<Cause> {
        Cause::ALL
            .iter()
            .copied()
            .find(|cause| self.is_of(cause.as_str()))
            .filter(|_| self.wait_state().is_none())
    }

    /// Returns the wait state that the change names, by its name in reports or in JSON.
    pub fn wait_state(&self) -> Option<WaitState> {
        if self.is_of(STORAGE_CALL) {
            return Some(WaitState::Agreement);
        }

        let mut states = WaitState::ALL.iter().copied();
        states.find(|state| self.is_of(state.as_str()) || self.is_of(wait_label(*state)))
    }
}

/// The predicted effect of a what-if change.
#[derive(Clone, Debug)]
pub struct WhatIfOutcome {
    /// The change.
    pub what_if: WhatIf,
    /// The number of requests that waited for the changed state or operation.
    pub with: u64,
    /// The measured latencies of all requests.
    pub before: Sketch,
    /// The predicted latencies.
    pub after: Sketch,
}

impl WhatIfOutcome {
    pub(crate) fn new(what_if: &WhatIf) -> WhatIfOutcome {
        let (before, after) = Default::default();
        WhatIfOutcome { what_if: what_if.clone(), with: 0, before, after }
    }

    /// Records a request that took `duration_ns`, with a predicted change of `change_ns`.
    pub(crate) fn add(&mut self, duration_ns: u64, change_ns: i128, is_with: bool) {
        self.with += u64::from(is_with);
        self.before.add(duration_ns);
        let after = (i128::from(duration_ns) + change_ns).clamp(0, i128::from(u64::MAX));
        self.after.add(after as u64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_parsed_applied_and_displayed() {
        for (text, of_5_ms, written) in [
            ("quorum=-2ms", -2_000_000, "quorum took 2.00 ms less"),
            ("quorum=-9ms", -5_000_000, "quorum took 9.00 ms less"),
            ("apply_lag=+1us", 1_000, "apply_lag took 1.00 µs more"),
            ("GET /?a=b=-50%", -2_500_000, "GET /?a=b took 50% less"),
            ("x=+10%", 500_000, "x took 10% more"),
        ] {
            let what_if: WhatIf = text.parse().unwrap();
            assert_eq!(what_if.change_ns(5_000_000), of_5_ms, "{text}");
            assert_eq!((what_if.change_ns(0), what_if.to_string()), (0, written.to_owned()));
        }
        for wrong in ["", "quorum", "quorum=2ms", "=-2ms", "q=-", "q=-101%", "q=-nan%", "q=-2"] {
            assert!(wrong.parse::<WhatIf>().is_err(), "{wrong}");
        }
        let lag: WhatIf = "apply_lag=-1ms".parse().unwrap();
        assert!(lag.is_of("apply lag") && !lag.is_of("quorum"));
        for name in ["ask leader", "ReadIndex request in transit", "readindex_request_in_transit"] {
            let change: WhatIf = format!("{name}=-1ms").parse().unwrap();
            assert_eq!(change.wait_state(), Some(WaitState::AskLeader), "{name}");
        }
    }
}
