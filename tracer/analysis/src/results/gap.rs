//! A gap in the coverage of an input: what is missing, and how to collect it.

use serde::{Deserialize, Serialize};

use super::place::list_stores;

/// Something that the input does not show, and that limits its findings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Gap {
    /// What is missing.
    pub kind: GapKind,
    /// The IDs of the stores that lack it.
    pub stores: Vec<i64>,
    /// The gap in one line.
    pub description: String,
    /// How to collect what is missing.
    pub help: String,
}

/// The kind of a [`Gap`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum GapKind {
    /// Other stores received messages from a store that has no spans.
    NoSpans,
    /// The spans of a store cover only a part of the input's period.
    ShortPeriod,
    /// A store wrote to its log, and has no `raft.persist` spans.
    NoFsyncs,
    /// No `raft.stall` span shows that stalls are recorded.
    NoStalls,
    /// Only some of the spans outside of requests are in the input.
    #[serde(other)]
    Sampled,
}

impl GapKind {
    /// Returns how to collect what is missing.
    pub(crate) fn help(self) -> &'static str {
        match self {
            GapKind::NoSpans => "pass the trace files of all stores",
            GapKind::ShortPeriod => {
                "pass files that cover the same period, or check whether it was down"
            }
            GapKind::NoFsyncs => "record a span raft.persist around each Raft log append",
            GapKind::NoStalls => "record raft.stall, for example with the adapter's watch_runtime",
            GapKind::Sampled => "exempt raft.persist, raft.apply and raft.stall from sampling",
        }
    }
}

impl Gap {
    pub(crate) fn new(kind: GapKind, stores: Vec<i64>) -> Gap {
        let names = list_stores(&stores);
        let description = match kind {
            GapKind::NoSpans => format!("the input has messages from {names}, but no spans"),
            GapKind::ShortPeriod => format!("the spans of {names} cover only a part of the period"),
            GapKind::NoFsyncs => format!("the fsyncs of {names} are not in the input"),
            GapKind::NoStalls => format!("stalls of {names} would not be in the input"),
            GapKind::Sampled => {
                format!("the input has only some of the fsyncs and stalls of {names}")
            }
        };
        Gap { kind, stores, description, help: kind.help().to_owned() }
    }
}
