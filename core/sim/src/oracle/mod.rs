//! The invariants of every run, one file each with its source.
//!
//! An oracle receives observations and returns a message if they are impossible. The world adds the
//! time and seed to make a [`Violation`]. Oracles never affect the run.

mod applied_monotonic;
mod committed_entries;
mod election_safety;
mod flashback;
mod lease_exclusive;
mod lease_promised;
mod linearizability;
mod liveness;
mod one_answer;
mod read_freshness;

use std::fmt;

pub(super) use self::applied_monotonic::AppliedMonotonic;
pub(super) use self::committed_entries::{CommittedEntries, Entry};
pub(super) use self::election_safety::ElectionSafety;
pub(super) use self::flashback::flashback;
pub(super) use self::lease_exclusive::{LeaseHolder, lease_exclusive};
pub(super) use self::lease_promised::{lease_promised, no_candidate_after_split};
pub(super) use self::linearizability::linearizability;
pub(super) use self::liveness::liveness;
pub(super) use self::one_answer::{OneAnswer, not_hung};
pub(super) use self::read_freshness::{
    ApplyEvent, LogPosition, ReadFreshness, ReadStart, successful_command,
};
use crate::history::Op;

/// The first words of a violation that `read_freshness` found.
const STALE_READ: &str = "stale read";
/// The first words of a violation that `lease_promised` found.
const UNPROTECTED_LEASE: &str = "unprotected lease";

/// An invariant that the simulator checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Invariant {
    /// Each key behaves like one register, and no read misses a write that was observable when it
    /// began.
    Linearizability,
    /// Every request gets exactly one response.
    OneAnswer,
    /// Two nodes never hold a usable lease for the same key at the same true time, and no quorum
    /// would vote during a lease.
    LeaseExclusive,
    /// Each term has at most one leader.
    ElectionSafety,
    /// The applied index never decreases.
    AppliedMonotonic,
    /// A committed entry is never lost or changed.
    CommittedEntries,
    /// Without faults, reads and writes succeed.
    Liveness,
    /// No store stops unexpectedly.
    StoreStopped,
}

impl Invariant {
    /// The name of the invariant.
    pub fn as_str(self) -> &'static str {
        match self {
            Invariant::Linearizability => "linearizability",
            Invariant::OneAnswer => "one-answer",
            Invariant::LeaseExclusive => "lease-exclusive",
            Invariant::ElectionSafety => "election-safety",
            Invariant::AppliedMonotonic => "applied-monotonic",
            Invariant::CommittedEntries => "committed-entries",
            Invariant::Liveness => "liveness",
            Invariant::StoreStopped => "store-stopped",
        }
    }
}

/// A violation of an invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The violated invariant.
    pub invariant: Invariant,
    /// The seed of the world.
    pub seed: u64,
    /// The time of detection, in nanoseconds of true time.
    pub at_ns: u64,
    /// A human-readable description.
    pub words: String,
    /// The client operations that prove it, if any.
    pub operations: Vec<Op>,
}

impl Violation {
    /// Whether it was found in the state of the nodes alone: a stale read that no other operation
    /// has to contradict, or a lease that no second leader has to overlap.
    pub fn needs_no_witness(&self) -> bool {
        // Programs build this struct and match on `Invariant`, so neither can tell the checks apart.
        self.words.starts_with(STALE_READ) || self.words.starts_with(UNPROTECTED_LEASE)
    }

    /// Violations of one kind repeat each other.
    pub(super) fn kind(&self) -> OracleViolationKind {
        OracleViolationKind { invariant: self.invariant, needs_no_witness: self.needs_no_witness() }
    }
}

/// The check that found a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OracleViolationKind {
    invariant: Invariant,
    needs_no_witness: bool,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.at_ns as f64 / 1e9;
        let name = self.invariant.as_str();
        write!(f, "{name}, seed {}, at {seconds:.6} s: {}", self.seed, self.words)
    }
}
