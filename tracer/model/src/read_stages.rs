//! The table of the stages of a read: the spans that its chart and its view for Jaeger draw.
//!
//! The analysis, the charts and the demo know a stage only by its row. A span without one is drawn
//! only on request, by `--max-nodes` or `--full-record`.

use StageRole::*;

/// What a stage does for its read. Only [`Call`] may have several rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StageRole {
    /// The root span, from the request to its response.
    Request,
    /// The local reader sends the read to the Raft thread.
    Route,
    /// The Raft thread takes the read from its mailbox.
    Propose,
    /// The choice between a lease read and ReadIndex. The local reader and the Raft thread each make one.
    Inspect,
    /// The Raft thread serves the read under its lease. Recorded only at level TRACE.
    ReadLocal,
    /// The Raft thread asks for a read index. Recorded only at level TRACE.
    ReadIndex,
    /// The confirmed read is served.
    ApplyReads,
    /// Further work or a further wait. The map has it after the row above it, with its own time. In
    /// reports, that time stays in the wait state around it.
    Call,
    /// Of the span convention: one ReadIndex attempt.
    Attempt,
    /// Of the span convention: the wait for the applied index.
    ApplyWait,
    /// Of the span convention: reading the state machine.
    StorageRead,
}

/// One stage of a read.
#[derive(Debug)]
pub struct Stage {
    /// The name of its span.
    pub name: &'static str,
    /// What it does.
    pub role: StageRole,
    /// Its function in `raftlens-store`, as `code.function.name` has it; empty for other stores.
    pub function: &'static str,
    /// The reference chart that has this function, by its name for `--chart`.
    pub chart: &'static str,
}

/// The stages, in the order in which a read passes them.
#[rustfmt::skip]
pub const STAGES: &[Stage] = &[
    row("async_snapshot", Request, "RaftKv::async_snapshot", "async_snapshot"),
    row("route", Route, "RaftRouter::send", "router_send"),
    row("propose", Propose, "Peer::propose", "inspect"),
    row("inspect", Inspect, "Peer::inspect", "inspect"),
    row("read_local", ReadLocal, "Peer::read_local", "read_local"),
    row("read_index", ReadIndex, "Peer::read_index", "read_index"),
    row("apply_reads", ApplyReads, "Peer::apply_reads", "apply_reads"),
    row("raft.read_index", Attempt, "", ""),
    row("raft.apply_wait", ApplyWait, "", ""),
    row("raft.storage_read", StorageRead, "", ""),
];

const fn row(
    name: &'static str,
    role: StageRole,
    function: &'static str,
    chart: &'static str,
) -> Stage {
    Stage { name, role, function, chart }
}

impl StageRole {
    /// Returns the role of the stage with this span name.
    #[inline]
    pub fn of(name: &str) -> Option<StageRole> {
        STAGES.iter().find(|stage| stage.name == name).map(|stage| stage.role)
    }

    /// Returns the span name of the first stage with this role.
    pub fn name(self) -> &'static str {
        STAGES.iter().find(|stage| stage.role == self).map_or("", |stage| stage.name)
    }
}
