//! The safety rules of the read path as switches, each with the failure expected when it is off.
//!
//! A running store has every rule enabled; without the feature `sim`, [`Rules`] cannot represent
//! anything else. Only the simulator disables a rule, to show that the rule is needed.
//! `sim/tests/sim/rules` has a scripted scenario for each, and `mutants.rs` beside it also searches for
//! the failure with random seeds.

/// Adds a deliberate bug if a simulation has disabled `$rule`. In a running store it does nothing.
///
/// - `fail_point!(self.rules, T4 => return true)` opens the function that has the condition or the step of a
///   rule. The rest of that function, and its callers, are the protocol.
/// - `fail_point!(self, L1, time_of_ack, ctx)` calls a bug that needs code of its own, in a module `mutations`.
///   It returns the result of that method, or `None`.
///
/// Charts of the source leave out a fail point, as they do in TiKV.
macro_rules! fail_point {
    ($rules:expr, $rule:ident => $bug:expr) => {
        if !$rules.holds($crate::rules::Rule::$rule) {
            $bug;
        }
    };
    ($owner:expr, $rule:ident, $mutation:ident $(, $argument:expr)*) => {
        (!$owner.rules.holds($crate::rules::Rule::$rule)).then(|| $owner.$mutation($($argument),*))
    };
}
pub(crate) use fail_point;

/// The check that must fail when a rule is disabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The linearizability checker, with one region.
    Linearizability,
    /// The linearizability checker, with splits and merges.
    TwoRegions,
    /// The check that every read gets exactly one response.
    OneAnswer,
    /// The check that the cluster makes progress once all faults are healed.
    Liveness,
    /// Only a unit test.
    Unit,
    /// None, because another rule covers it. Disabling both must fail.
    Redundant,
}

/// Defines [`Rule`] from its table.
macro_rules! rules {
    ($($(#[doc = $says:literal])* $rule:ident = $id:literal, $outcome:ident;)*) => {
        /// A safety rule that a simulation can disable.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Rule {
            $($(#[doc = $says])* $rule,)*
        }

        impl Rule {
            /// All rules.
            pub const ALL: &[Rule] = &[$(Rule::$rule,)*];

            /// The rule's ID, as cited in comments and in core/READ_PATH.md.
            pub fn id(self) -> &'static str {
                match self {
                    $(Rule::$rule => $id,)*
                }
            }

            /// The rule as one sentence.
            pub fn says(self) -> &'static str {
                match self {
                    $(Rule::$rule => concat!($($says,)*).trim_ascii(),)*
                }
            }

            /// The check that must fail when the rule is disabled.
            pub fn outcome(self) -> Outcome {
                match self {
                    $(Rule::$rule => Outcome::$outcome,)*
                }
            }
        }
    };
}

rules! {
    /// A lease starts when its message is sent.
    L1 = "L1", Linearizability;
    /// A lease is shorter than the election timeout less one tick.
    L2 = "L2", Linearizability;
    /// Time comes from a monotonic clock that cannot be set.
    L4 = "L4", Linearizability;
    /// ReadIndex does not renew a suspect lease.
    L5a = "L5a", Linearizability;
    /// Only a message sent after the lease became suspect renews it.
    L5b = "L5b", Linearizability;
    /// The lease becomes suspect before `MsgTimeoutNow` is sent.
    L6 = "L6", Linearizability;
    /// A suspect lease expires the remote lease.
    L7 = "L7", Linearizability;
    /// A leader that steps down expires its lease, because it may then vote.
    L8 = "L8", Linearizability;
    /// A new leader's lease starts before its first message is sent.
    L12 = "L12", Linearizability;
    /// Voters grant no vote within an election timeout of hearing from their leader.
    L13 = "L13", Linearizability;
    /// There is no lease unless voters withhold their votes; L13 ensures that they do.
    L14 = "L14", Redundant;
    /// A restarted voter grants no vote for one election timeout.
    L15 = "L15", Linearizability;
    /// No voter's election timeout is shorter than the one that leases are sized for.
    L16 = "L16", Linearizability;
    /// A lease read needs an applied entry of the current term.
    T1 = "T1", Linearizability;
    /// The leader serves a follower from its lease only after committing an entry of its term.
    T2 = "T2", Linearizability;
    /// That check uses the index that is returned.
    T3a = "T3a", Linearizability;
    /// A confirmed read waits for an applied entry of the current term.
    T4 = "T4", Linearizability;
    /// A write is acknowledged after the leader has applied it.
    T5 = "T5", Linearizability;
    /// A replica read waits until its read index is applied.
    T6 = "T6", Linearizability;
    /// A role change fails the reads that no leader will confirm.
    T9 = "T9", OneAnswer;
    /// A follower does not serve a command meant for the leader; B2 also prevents the stale read.
    T11 = "T11", Redundant;
    /// A ReadIndex request that raft-rs drops is detected.
    T12 = "T12", OneAnswer;
    /// A read that joins a ReadIndex request gets at least the commit index at its arrival.
    T16 = "T16", Linearizability;
    /// A read joins only a ReadIndex request that is younger than one lease.
    B1 = "B1", Linearizability;
    /// No read joins a ReadIndex request while the lease is suspect.
    B2 = "B2", Linearizability;
    /// A renewal by ReadIndex counts from the first read of the batch.
    B5 = "B5", Linearizability;
    /// A batch's snapshot is not used for a region that has changed since.
    S2a = "S2a", Linearizability;
    /// A snapshot is shared within one request only.
    S2b = "S2b", Linearizability;
    /// A reader checks that its delegate is current; M4 and L10 also expire the lease of a stale
    /// one.
    S3 = "S3", Redundant;
    /// A follower retries a ReadIndex request that gets no response.
    P4 = "P4", OneAnswer;
    /// A read whose response was lost inherits the index of a later one and waits for it.
    P5 = "P5", Linearizability;
    /// The leader skips the heartbeat round for a follower only under a valid lease.
    P13 = "P13", Linearizability;
    /// An expired remote lease is never revived; S3 also prevents the stale read.
    L10 = "L10", Redundant;
    /// A lease is not renewed during a split, merge or flashback.
    L11 = "L11", TwoRegions;
    /// No replica read is served while a snapshot is being applied.
    P3 = "P3", Linearizability;
    /// A reader takes its snapshot, then reads the clock, then checks the lease.
    S1 = "S1", Linearizability;
    /// A removed peer expires its lease before its data is deleted; its region has changed, so M4
    /// also expires the remote lease.
    S4 = "S4", Redundant;
    /// A read that waited is served only in the epoch it was requested in; S5 also prevents the
    /// stale read.
    T15 = "T15", Redundant;
    /// A read is served only for keys in the region; T15 also prevents the stale read.
    S5 = "S5", Redundant;
    /// A committed split or merge is recorded before any other peer can see it.
    M1 = "M1", TwoRegions;
    /// There is no lease renewal and no ReadIndex between the commit of a split and its apply.
    M2 = "M2", TwoRegions;
    /// A committed `PrepareMerge` makes the lease suspect and blocks ReadIndex.
    M3 = "M3", TwoRegions;
    /// A range change expires the remote lease before readers see the new range; with S3 they also
    /// see it before their next read, and an earlier read may be served as of its start.
    M4 = "M4", Redundant;
    /// A merge is rolled back only if the target is known to have changed without the source; a
    /// store that has no peer of the target, or no longer has one, cannot know that.
    M6 = "M6", TwoRegions;
    /// The source peer of a merge is destroyed only in the write that applies the target's log
    /// entry or snapshot.
    M7 = "M7", TwoRegions;
    /// A peer that applies a split late does not overwrite its store's state for the new region.
    M8 = "M8", TwoRegions;
    /// A region probes the peers of the regions merged into it until none is left.
    F1 = "F1", Liveness;
    /// A peer responds to a leader or candidate that it does not yet know as a member.
    F2 = "F2", Liveness;
    /// A removed peer reports the commit index to peers that still need its vote.
    F3 = "F3", Liveness;
    /// A peer that missed its own removal detects it: from a message for its successor, or by
    /// querying after a long silence.
    F4 = "F4", Liveness;
    /// A peer whose region is being merged away serves no read; by M3 its leader also confirms
    /// none.
    P2 = "P2", Redundant;
    /// A read index is returned only after a quorum has acknowledged it.
    R1 = "R1", Linearizability;
    /// Only voters count towards that quorum.
    R2 = "R2", Linearizability;
    /// Only acknowledgements of this particular ReadIndex request count.
    R3 = "R3", Linearizability;
    /// A leader read waits until the leader has applied everything committed at its arrival.
    X1 = "X1", Linearizability;
    /// A read that joined a ReadIndex request waits for its own index, also after a step-down.
    T17 = "T17", Linearizability;
    /// A leader transfer does not end a voter's promise to grant no other vote.
    L18 = "L18", Linearizability;
    /// A peer ignores a `MsgTimeoutNow` that a later entry has overtaken.
    L19 = "L19", Linearizability;
    /// Only a voter campaigns.
    L20 = "L20", Linearizability;
    /// After a `PrepareMerge` a leader gives no read index, whoever asks and whoever proposed it.
    M9 = "M9", TwoRegions;
    /// A peer that a split creates does not campaign during the parent region's lease, except on
    /// the store of the parent's leader.
    M10 = "M10", TwoRegions;
    /// No read joins a ReadIndex request that is already confirmed.
    B6 = "B6", Linearizability;
    /// A stale read is served only at or below the safe-ts of its peer.
    P14 = "P14", Linearizability;
    /// A vote or an ack leaves only when its Ready and all earlier ones are durable.
    W1 = "W1", Linearizability;
    /// A leader counts its own entry only when that is durable.
    W2 = "W2", Linearizability;
    /// No snapshot, split, merge or end of a peer overtakes a pending write of the log.
    W3 = "W3", Linearizability;
    /// A follower applies only durable entries.
    W4 = "W4", Linearizability;
    /// A sole voter's term is durable before it replicates a write.
    W5 = "W5", Linearizability;
}

impl Rule {
    /// Whether disabling the rule is observable only with
    /// [`Consistency::Tikv`](crate::Consistency::Tikv). Under strict consistency rule X1 covers it,
    /// since a leader read waits for all committed entries.
    pub fn is_covered_by_strict(self) -> bool {
        matches!(self, Rule::T4 | Rule::S2a)
    }

    /// Whether the rule applies only to a store with a log writer: see
    /// [`Config::store_io_pool_size`](crate::Config::store_io_pool_size).
    pub fn needs_log_writer(self) -> bool {
        matches!(self, Rule::W1 | Rule::W2 | Rule::W3 | Rule::W4 | Rule::W5)
    }
}

impl std::str::FromStr for Rule {
    type Err = UnknownRule;

    fn from_str(text: &str) -> Result<Self, UnknownRule> {
        if let Some(rule) = Rule::ALL.iter().find(|rule| rule.id().eq_ignore_ascii_case(text)) {
            return Ok(*rule);
        }

        let known = Vec::from_iter(Rule::ALL.iter().map(|rule| rule.id()));
        Err(UnknownRule { id: text.to_owned(), known: known.join(", ") })
    }
}

/// The error for a rule ID that does not exist or cannot be disabled.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
#[error("there is no rule {id:?} that can be disabled; choose one of {known}")]
pub struct UnknownRule {
    id: String,
    known: String,
}

/// The set of enabled safety rules: all of them, except in a simulation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    #[cfg(feature = "sim")]
    off: u128,
}

impl Rules {
    /// All rules enabled: the only value that a running store can have.
    #[cfg(not(feature = "sim"))]
    pub const ALL_ON: Rules = Rules {};

    /// All rules enabled.
    #[cfg(feature = "sim")]
    pub const ALL_ON: Rules = Rules { off: 0 };

    /// Whether `rule` is enabled.
    #[cfg(not(feature = "sim"))]
    #[inline]
    pub(crate) fn holds(self, _rule: Rule) -> bool {
        true
    }

    /// Whether `rule` is enabled.
    #[cfg(feature = "sim")]
    #[inline]
    #[doc(hidden)]
    pub fn holds(self, rule: Rule) -> bool {
        self.off & (1 << rule as u32) == 0
    }

    /// Disables `rule`, for a simulation.
    #[cfg(feature = "sim")]
    pub const fn without(self, rule: Rule) -> Rules {
        Rules { off: self.off | 1 << rule as u32 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rule_has_its_own_id_and_bit() {
        assert!(Rule::ALL.len() <= 128);
        for (index, rule) in Rule::ALL.iter().enumerate() {
            assert_eq!(*rule as usize, index);
            assert_eq!(rule.id().parse(), Ok(*rule));
        }
        let error = "L99".parse::<Rule>().unwrap_err().to_string();
        assert!(error.contains("L99") && error.contains("M10"), "{error}");
    }

    #[test]
    fn all_on_enables_every_rule() {
        assert!(Rule::ALL.iter().all(|rule| Rules::ALL_ON.holds(*rule)));
    }
}
