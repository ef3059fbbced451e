//! Turns the table in `cause.rs` into [`CauseId`], which has every row, and into the released enums.
//!
//! Programs match on [`Cause`] exhaustively, so it gains no variants. Detectors and outputs therefore
//! name a [`CauseId`], and a field of the type `Cause` holds the nearest one.

use std::cmp::Ordering;

use super::cause::{Cause, CauseId, MetricCause};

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
pub(super) struct Row {
    pub(super) label: &'static str,
    pub(super) nearest: Cause,
    /// `None` for a mere label of the nearest cause, which has that one's name and flags.
    pub(super) name: Option<&'static str>,
    pub(super) flags: &'static [Flag],
    pub(super) advice: Option<&'static str>,
}

/// Defines the three enums from the four parts of the table.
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
        /// The cause of a slow or failed read.
        ///
        /// It gains no variants. For a later cause it is the nearest one, beside a more specific label.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Cause {
            $($(#[$doc])* $cause,)*
        }

        /// A cause in a Raft store that metrics show, and for which [`Cause`] has no variant. The
        /// finding's `cause` is the nearest one.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[non_exhaustive]
        pub enum MetricCause {
            $($(#[$m_doc])* $metric,)*
        }

        /// A row of the table of causes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[doc(hidden)]
        pub enum CauseId {
            $($(#[$doc])* $cause,)*
            $($(#[$m_doc])* $metric,)*
            $($(#[$l_doc])* $part,)*
            $($(#[doc = $a_doc])* $(#[cfg($cfg)])? $added,)*
        }

        impl Cause {
            /// Every cause.
            pub const ALL: &[Cause] = &[$(Cause::$cause,)*];
        }

        impl MetricCause {
            pub(crate) const ALL: &[MetricCause] = &[$(MetricCause::$metric,)*];

            /// Returns the name used in reports and JSON.
            pub fn as_str(self) -> &'static str {
                match self { $(MetricCause::$metric => $m_label,)* }
            }
        }

        impl CauseId {
            pub(crate) const ALL: &[CauseId] = &[
                $(CauseId::$cause,)* $(CauseId::$metric,)* $(CauseId::$part,)*
                $($(#[cfg($cfg)])? CauseId::$added,)*
            ];

            /// The rows, in the order of the variants.
            pub(super) const ROWS: &[Row] = &[
                $(Row { label: $label, nearest: Cause::$cause, name: Some($name), flags: &[$(Flag::$flag),*], advice: Some($advice) },)*
                $(Row { label: $m_label, nearest: Cause::$m_nearest, name: None, flags: &[], advice: None },)*
                $(Row { label: $l_label, nearest: Cause::$l_nearest, name: None, flags: &[], advice: $l_advice },)*
                $($(#[cfg($cfg)])? Row { label: $a_label, nearest: Cause::$a_nearest, name: Some($a_name), flags: &[$(Flag::$a_flag),*], advice: Some($a_advice) },)*
            ];
        }
    };
}
pub(super) use causes;

impl CauseId {
    fn row(self) -> &'static Row {
        &CauseId::ROWS[self as usize]
    }

    /// Returns the first row with this label.
    pub fn parse(label: &str) -> Option<CauseId> {
        CauseId::ALL.iter().copied().find(|id| id.as_str() == label)
    }

    /// Returns its label, as in `cause[disk_sync]`.
    pub fn as_str(self) -> &'static str {
        self.row().label
    }

    /// Returns the nearest released cause.
    pub fn nearest(self) -> Cause {
        self.row().nearest
    }

    /// Returns the cause that it counts as in estimates, and in the fields and attributes called `cause`:
    /// itself, unless it is a mere label of another.
    #[must_use]
    pub fn counted_as(self) -> CauseId {
        if self.row().name.is_some() { self } else { self.nearest().into() }
    }

    /// Returns it in a few words, for span names and titles.
    pub fn name(self) -> &'static str {
        self.counted_as().row().name.unwrap_or_default()
    }

    pub(crate) fn has(self, flag: Flag) -> bool {
        self.counted_as().row().flags.contains(&flag)
    }

    /// Whether it only says that spans are missing.
    pub(crate) fn is_coarse(self) -> bool {
        self.has(Flag::Coarse)
    }

    /// Whether it is a label that only the states of a traced store show, and that the tag `cause` lacks.
    pub(crate) fn is_traced_outage(self) -> bool {
        self.traced_advice().is_some()
    }

    /// Like [`name`](Self::name), with words of their own for such labels.
    pub(crate) fn traced_name(self) -> &'static str {
        match self {
            CauseId::Partition => "network partition",
            CauseId::MemberDown => "store down",
            CauseId::StaleLeader => "sent to a former leader",
            cause => cause.name(),
        }
    }

    /// Returns the advice for such a label. In metrics, its rule has the advice.
    pub(crate) fn traced_advice(self) -> Option<&'static str> {
        match self {
            CauseId::Partition => Some(
                "check the network path between those stores: firewall, routes and packet loss",
            ),
            CauseId::MemberDown => Some(
                "check why that store stopped: its log, the OOM killer, or a restart of its host",
            ),
            CauseId::StaleLeader => self.own_advice(),
            _ => None,
        }
    }

    /// Returns one label for all those that a single fault can get.
    pub(crate) fn fault_kind(self) -> CauseId {
        match self {
            CauseId::ApplyLagReplica => CauseId::ApplyLagLeader,
            CauseId::MemberDown => CauseId::StoreUnreachable,
            CauseId::Partition | CauseId::ReadIndexLate => CauseId::QuorumNetwork,
            cause => cause,
        }
    }

    /// Whether another fault can bring it about.
    pub(crate) fn is_consequence(self) -> bool {
        use CauseId::*;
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
    pub(crate) fn next_step(self) -> &'static str {
        self.own_advice().or(self.counted_as().own_advice()).unwrap_or_default()
    }

    /// Returns its variant in the released enum of the causes in metrics.
    pub(crate) fn metric_cause(self) -> Option<MetricCause> {
        MetricCause::ALL.iter().copied().find(|cause| cause.as_str() == self.as_str())
    }
}

impl Ord for CauseId {
    /// Orders by the nearest cause, so that a new row changes no tie between the others.
    fn cmp(&self, other: &Self) -> Ordering {
        (self.nearest(), self.as_str()).cmp(&(other.nearest(), other.as_str()))
    }
}

impl PartialOrd for CauseId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl From<Cause> for CauseId {
    fn from(cause: Cause) -> CauseId {
        CauseId::ALL[cause as usize]
    }
}

impl Cause {
    /// Returns the label used in tables, JSON and truth files.
    pub fn as_str(self) -> &'static str {
        CauseId::from(self).as_str()
    }

    /// Returns the advice.
    pub fn next_step(self) -> &'static str {
        CauseId::from(self).next_step()
    }

    /// Whether it only says that spans are missing.
    pub(crate) fn is_coarse(self) -> bool {
        CauseId::from(self).is_coarse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_distinct_and_the_released_enums_are_views_of_them() {
        let distinct: std::collections::BTreeSet<_> = CauseId::ALL.iter().collect();
        assert_eq!(distinct.len(), CauseId::ROWS.len());

        for cause in Cause::ALL {
            assert_eq!(CauseId::parse(cause.as_str()).map(CauseId::nearest), Some(*cause));
        }
        for cause in MetricCause::ALL {
            assert_eq!(serde_json::json!(cause), cause.as_str());
        }
    }
}
