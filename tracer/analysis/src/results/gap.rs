//! A gap in the coverage of an input: what is missing, and how to collect it.

use raftlens_model::internal::view::recorded::Dropped;
use serde::{Deserialize, Serialize};

use super::figures::count;
use super::place::list_stores;

/// Something that the input does not show, and that limits its findings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Gap {
    /// What is missing.
    pub kind: GapKind,
    /// The IDs of the stores that lack it; empty if it concerns the whole input.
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
    /// The `raft.persist` spans of a store are too short to include a flush.
    ShortFsyncs,
    /// A backend failed, or has more traces than are fetched in one run.
    NotFetched,
    /// A file of a directory, or data that an export embedded in its attributes, is truncated or missing.
    Damaged,
    /// The `raft.read` or `raft.write` spans of a store end as soon as they start to wait for a quorum.
    ShortRequests,
    /// Reads with TiKV's stage names lack a span or an attribute that delimits a wait.
    IncompleteStages,
    /// A recorder had no room or no quota for some requests, or no room for some of their spans.
    Dropped,
    /// A leader committed writes while it recorded its voters as silent, so all silences are ignored.
    UnseenMessages,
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
            GapKind::ShortFsyncs => {
                "unless the log is in memory, end raft.persist in the flush callback, and not when the writer thread has the entries"
            }
            GapKind::ShortRequests => {
                "a span ends at its last exit: enter raft.read and raft.write again where the request is answered"
            }
            GapKind::IncompleteStages => {
                "record it, or use the spans raft.read and raft.read_index instead"
            }
            GapKind::NotFetched => "retry, or narrow the period with --since and --until",
            GapKind::Damaged => {
                "export again, and let the pipeline keep events and attributes of 2,048 bytes"
            }
            GapKind::Dropped => {
                "the recording was full, over a quota or could not be written; record fewer requests, or raise its limits"
            }
            GapKind::UnseenMessages => {
                "pass each message to the adapter's `step`, and not to `node.raft.step`"
            }
            GapKind::Sampled => "exempt raft.persist, raft.apply and raft.stall from sampling",
        }
    }
}

impl Gap {
    /// Creates the gap for traces that a backend did not return.
    pub(crate) fn not_fetched(reason: &str) -> Gap {
        Gap::new(GapKind::NotFetched, Vec::new()).because(reason)
    }

    /// Creates the gap for a file of a directory that could be read only in part.
    pub(crate) fn damaged_file(error: &str) -> Gap {
        Gap {
            description: format!("the report is partial: {error}"),
            help: "copy that file again, or remove it".to_owned(),
            ..Gap::new(GapKind::Damaged, Vec::new())
        }
    }

    /// Creates the gap for a number of spans whose embedded data is unreadable.
    pub fn damaged(spans: usize) -> Gap {
        let reason =
            format!("the data embedded in {} is truncated or missing", count(spans, "span"));
        Gap::new(GapKind::Damaged, Vec::new()).because(&reason)
    }

    /// Creates the gap for a span or an attribute of TiKV's stages that no read has.
    pub(crate) fn missing_from_stages(what: &str, effect: &str) -> Gap {
        let description = format!("no read has {what}, so {effect}");
        Gap { description, ..Gap::new(GapKind::IncompleteStages, Vec::new()) }
    }

    /// Creates the gap for what a recorder has dropped; `None` if that is nothing.
    pub(crate) fn dropped(dropped: Dropped) -> Option<Gap> {
        // The states of a store are traces too, so their number is only a bound.
        let mut losses = Vec::new();
        if dropped.traces > 0 {
            losses.push(format!(
                "up to {}, which no figure counts",
                count(dropped.traces, "request")
            ));
        }
        losses.extend(Dropped { traces: 0, ..dropped }.describe());
        if losses.is_empty() {
            return None;
        }

        let reason = format!("the recorder dropped {}", losses.join(", and "));
        Some(Gap::new(GapKind::Dropped, Vec::new()).because(&reason))
    }

    fn because(self, reason: &str) -> Gap {
        Gap { description: format!("{}: {reason}", self.description), ..self }
    }

    pub(crate) fn new(kind: GapKind, stores: Vec<i64>) -> Gap {
        let names = list_stores(&stores);
        let description = match kind {
            GapKind::NoSpans => format!("the input has messages from {names}, but no spans"),
            GapKind::ShortPeriod => format!("the spans of {names} cover only a part of the period"),
            GapKind::NoFsyncs => format!("the fsyncs of {names} are not in the input"),
            GapKind::NoStalls => format!("stalls of {names} would not be in the input"),
            GapKind::ShortFsyncs => {
                format!("the raft.persist spans of {names} are too short for a flush")
            }
            GapKind::ShortRequests => {
                format!("the request spans of {names} end before their quorum waits")
            }
            GapKind::IncompleteStages => "the stages of reads are incomplete".to_owned(),
            GapKind::NotFetched => "the report is partial".to_owned(),
            GapKind::Damaged => "the export is damaged".to_owned(),
            GapKind::Dropped => "the recording is incomplete".to_owned(),
            GapKind::UnseenMessages => {
                format!("{names} committed without seeing an ack, so silences are ignored")
            }
            GapKind::Sampled => {
                format!("the input has only some of the fsyncs and stalls of {names}")
            }
        };
        Gap { kind, stores, description, help: kind.help().to_owned() }
    }
}
