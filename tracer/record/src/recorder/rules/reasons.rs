//! The reasons for keeping a trace.

use std::fmt;

/// A reason to keep a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Reason {
    /// Requested through [`FlightRecorder::keep`](crate::recorder::FlightRecorder::keep) or
    /// [`keep_all_for`](crate::recorder::FlightRecorder::keep_all_for).
    Manual,
    /// One of its spans ended with an error, or an event of level `ERROR` was recorded.
    Error,
    /// A field was recorded that marks a trace, see [`Builder::flag_on`](crate::recorder::Builder::flag_on).
    Flagged,
    /// A non-root span exceeded its latency threshold.
    Stage,
    /// The root span exceeded its fixed latency threshold.
    Slow,
    /// The root span exceeded a moving threshold of its callsite: a percentile, or a multiple of one.
    Percentile,
    /// A kept trace links to this trace or handed it off.
    Linked,
    /// A baseline sample, for comparison.
    Baseline,
    /// The trace has been open too long.
    Open,
}

impl Reason {
    /// All reasons, most informative first.
    pub const ALL: [Reason; 9] = [
        Reason::Manual,
        Reason::Error,
        Reason::Flagged,
        Reason::Stage,
        Reason::Slow,
        Reason::Percentile,
        Reason::Linked,
        Reason::Baseline,
        Reason::Open,
    ];

    /// Whether operations and errors share the room of this reason. The traces of the others are equally wanted.
    pub(crate) fn is_shared(self) -> bool {
        use Reason::{Error, Flagged, Percentile, Slow, Stage};
        matches!(self, Error | Flagged | Stage | Slow | Percentile)
    }

    /// Its name: `manual`, `error`, `flagged`, `stage`, `slow`, `percentile`, `linked`, `baseline`
    /// or `open`.
    pub fn name(self) -> &'static str {
        match self {
            Reason::Manual => "manual",
            Reason::Error => "error",
            Reason::Flagged => "flagged",
            Reason::Stage => "stage",
            Reason::Slow => "slow",
            Reason::Percentile => "percentile",
            Reason::Linked => "linked",
            Reason::Baseline => "baseline",
            Reason::Open => "open",
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A set of reasons.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Reasons(u64);

/// Flag: the context of one of the trace's spans was requested, so other traces may link to it.
/// Shares a word with the reasons.
pub(crate) const SHARED: u64 = 1 << 32;
/// Flag: the trace has been counted as dropped over a quota.
pub(crate) const OVER_QUOTA: u64 = 1 << 25;
/// Flag: the trace's W3C trace flags are given, in the eight bits from [`TRACE_FLAGS_SHIFT`] on.
pub(crate) const HAS_TRACE_FLAGS: u64 = 1 << 24;
pub(crate) const TRACE_FLAGS_SHIFT: u32 = 16;
/// The bits of that word from this one up count the attached traces.
pub(crate) const ATTACHED_SHIFT: u32 = 33;

impl Reasons {
    /// Extracts the reasons from a block's flags word.
    pub(crate) fn from_flags(flags: u64) -> Reasons {
        Reasons(flags & ((1 << Reason::ALL.len()) - 1))
    }

    pub(crate) fn bits(self) -> u64 {
        self.0
    }

    pub(crate) fn only(reason: Reason) -> Reasons {
        Reasons(1 << reason as u64)
    }

    pub(crate) fn add(&mut self, reason: Reason) {
        self.0 |= 1 << reason as u64;
    }

    /// Whether the set is empty.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Whether the set contains `reason`.
    pub fn has(self, reason: Reason) -> bool {
        self.0 & 1 << reason as u64 != 0
    }

    /// Iterates over the reasons, most informative first.
    pub fn iter(self) -> impl Iterator<Item = Reason> {
        Reason::ALL.into_iter().filter(move |reason| self.has(*reason))
    }
}

impl fmt::Display for Reasons {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, reason) in self.iter().enumerate() {
            let comma = if index == 0 { "" } else { "," };
            write!(f, "{comma}{reason}")?;
        }
        Ok(())
    }
}
