//! Turns the table in `cause.rs` into the enum [`Cause`], and says how outputs use a row.
//!
//! A cause may refine another, its *nearest* one. Exports and the JSON field `cause` have that, beside the
//! more specific label.

use std::cmp::Ordering;

use super::cause::Cause;

/// A property of a cause.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Flag {
    /// It only says that spans are missing.
    Coarse,
    /// In traces it is inferred from a gap between spans. A span or an error shows any other cause.
    Inferred,
    /// A thread that waits for a CPU gets this verdict too.
    Scheduling,
}

/// What the table says about one cause.
pub(super) struct CauseDefinition {
    pub(super) label: &'static str,
    pub(super) nearest: Cause,
    /// `None` for a mere label of the nearest cause, which has that one's name and flags.
    pub(super) name: Option<&'static str>,
    pub(super) flags: &'static [Flag],
    pub(super) advice: Option<&'static str>,
}

/// Defines the enum from the four parts of the table.
macro_rules! causes {
    (
        $($(#[$doc:meta])* $cause:ident = $label:literal, $name:literal, [$($flag:ident),*], $advice:literal;)*
        @metrics
        $($(#[$m_doc:meta])* $metric:ident = $m_label:literal, $m_nearest:ident;)*
        @labels
        $($(#[$l_doc:meta])* $part:ident = $l_label:literal, $l_nearest:ident, $l_advice:expr;)*
        @added
        $(
            $(#[doc = $a_doc:literal])* $(#[cfg($cfg:meta)])? $added:ident =
            $a_label:literal, $a_nearest:ident, $a_name:literal, [$($a_flag:ident),*], $a_advice:literal;
        )*
    ) => {
        /// The cause of a slow or failed request in a store.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Cause {
            $($(#[$doc])* $cause,)*
            $($(#[$m_doc])* $metric,)*
            $($(#[$l_doc])* $part,)*
            $($(#[doc = $a_doc])* $(#[cfg($cfg)])? $added,)*
        }

        impl Cause {
            /// The causes that only metrics show.
            pub(crate) const OF_METRICS: &[Cause] = &[$(Cause::$metric,)*];

            /// Every cause.
            pub const ALL: &[Cause] = &[
                $(Cause::$cause,)* $(Cause::$metric,)* $(Cause::$part,)*
                $($(#[cfg($cfg)])? Cause::$added,)*
            ];

            /// The rows, in the order of the variants.
            pub(super) const ROWS: &[CauseDefinition] = &[
                $(CauseDefinition { label: $label, nearest: Cause::$cause, name: Some($name), flags: &[$(Flag::$flag),*], advice: Some($advice) },)*
                $(CauseDefinition { label: $m_label, nearest: Cause::$m_nearest, name: None, flags: &[], advice: None },)*
                $(CauseDefinition { label: $l_label, nearest: Cause::$l_nearest, name: None, flags: &[], advice: $l_advice },)*
                $($(#[cfg($cfg)])? CauseDefinition { label: $a_label, nearest: Cause::$a_nearest, name: Some($a_name), flags: &[$(Flag::$a_flag),*], advice: Some($a_advice) },)*
            ];
        }
    };
}
pub(super) use causes;

impl Cause {
    fn row(self) -> &'static CauseDefinition {
        &Cause::ROWS[self as usize]
    }

    /// Returns the first row with this label.
    pub fn parse(label: &str) -> Option<Cause> {
        Cause::ALL.iter().copied().find(|id| id.as_str() == label)
    }

    /// Returns its label, as in `cause[disk_sync]`.
    pub fn as_str(self) -> &'static str {
        self.row().label
    }

    /// Returns the cause that it refines, or else itself.
    pub fn nearest(self) -> Cause {
        self.row().nearest
    }

    /// Returns the cause that it counts as in estimates, and in the fields and attributes called `cause`:
    /// itself, unless it is a mere label of another.
    #[must_use]
    pub fn counted_as(self) -> Cause {
        if self.row().name.is_some() { self } else { self.nearest() }
    }

    /// Returns it in a few words, for span names and titles.
    pub fn name(self) -> &'static str {
        self.counted_as().row().name.unwrap_or_default()
    }

    pub(crate) fn has(self, flag: Flag) -> bool {
        self.counted_as().row().flags.contains(&flag)
    }

    /// Whether it only says that spans are missing.
    pub fn is_coarse(self) -> bool {
        self.has(Flag::Coarse)
    }

    /// Whether it is a label that only the states of a traced store show, and that the tag `cause` lacks.
    #[doc(hidden)]
    pub fn is_traced_outage(self) -> bool {
        self.traced_advice().is_some()
    }

    /// Like [`name`](Self::name), with words of their own for such labels.
    #[doc(hidden)]
    pub fn traced_name(self) -> &'static str {
        match self {
            Cause::Partition => "network partition",
            Cause::MemberDown => "store down",
            Cause::StaleLeader => "sent to a former leader",
            cause => cause.name(),
        }
    }

    /// Returns the advice for such a label. In metrics, its rule has the advice.
    pub(crate) fn traced_advice(self) -> Option<&'static str> {
        match self {
            Cause::Partition => Some(
                "check the network path between those stores: firewall, routes and packet loss",
            ),
            Cause::MemberDown => Some(
                "check why that store stopped: its log, the OOM killer, or a restart of its host",
            ),
            Cause::StaleLeader => self.own_advice(),
            _ => None,
        }
    }

    /// Returns one label for all those that a single fault can get.
    #[doc(hidden)]
    pub fn fault_kind(self) -> Cause {
        match self {
            Cause::ApplyLagReplica => Cause::ApplyLagLeader,
            Cause::MemberDown => Cause::StoreUnreachable,
            Cause::Partition | Cause::ReadIndexLate => Cause::QuorumNetwork,
            cause => cause,
        }
    }

    /// Whether another fault can bring it about.
    pub(crate) fn is_consequence(self) -> bool {
        use Cause::*;
        matches!(
            self,
            LeaderChange
                | NoLeader
                | NewLeader
                | LeaseExpired
                | LeaseSuspect
                | SplitOrMerge
                | MailboxFull
                | HeadOfLine
                | QuorumVoter
                | ReadIndexLate
                | ApplyLagReplica
                | SnapshotInstall
        )
    }

    /// Returns the advice in its own row.
    pub(crate) fn own_advice(self) -> Option<&'static str> {
        self.row().advice
    }

    /// Returns its advice, or else that of the nearest cause.
    pub fn next_step(self) -> &'static str {
        self.own_advice().or(self.counted_as().own_advice()).unwrap_or_default()
    }

    /// Returns the cause of metrics that has its label.
    pub fn metric_cause(self) -> Option<Cause> {
        Cause::OF_METRICS.iter().copied().find(|cause| cause.as_str() == self.as_str())
    }
}

impl Ord for Cause {
    /// Orders by the nearest cause, so that a new row changes no tie between the others.
    fn cmp(&self, other: &Self) -> Ordering {
        (self.nearest() as usize, self.as_str()).cmp(&(other.nearest() as usize, other.as_str()))
    }
}

impl PartialOrd for Cause {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_distinct_and_refine_only_a_base_cause() {
        let distinct: std::collections::BTreeSet<_> = Cause::ALL.iter().collect();
        assert_eq!(distinct.len(), Cause::ROWS.len());

        for cause in Cause::ALL {
            assert_eq!(cause.nearest().nearest(), cause.nearest());
        }
    }
}
