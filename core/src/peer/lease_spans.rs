//! Continues the traces of a lease renewal and a leader transfer in later poll rounds.
//!
//! These are function spans, so nothing is kept below level TRACE. Nothing here affects the protocol.

use raft::StateRole;

use crate::engine::Engine;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::trace::context::TraceContext;

/// The operations on the lease that a peer has begun.
#[derive(Debug, Default)]
pub(super) struct LeaseTraces {
    /// The renewal that waits for its quorum.
    pub(super) renewal: Option<TraceContext>,
    transfer: Option<TracedTransfer>,
}

/// A leader transfer, on the old leader or on its target.
#[derive(Clone, Copy, Debug)]
struct TracedTransfer {
    trace: TraceContext,
    /// The term that the target campaigns in.
    new_term: u64,
}

impl<E: Engine> Peer<E> {
    /// Notes that this peer's next step of a transfer to `new_term` follows `span`.
    pub(super) fn trace_transfer(
        &mut self,
        ctx: &PollContext<E>,
        span: &tracing::Span,
        new_term: u64,
    ) {
        let trace = ctx.tracer.context_of(span);
        self.lease_traces.transfer = trace.map(|trace| TracedTransfer { trace, new_term });
    }

    /// Returns the trace of the transfer that this leader has begun.
    pub(super) fn transfer_trace(&self) -> Option<TraceContext> {
        let transfer = self.lease_traces.transfer?;
        (transfer.new_term == self.term() + 1).then_some(transfer.trace)
    }

    /// Forgets a transfer that raft-rs has aborted, so that no later election is attributed to it.
    pub(super) fn forget_aborted_transfer(&mut self) {
        let raft = &self.raft_group.raft;
        let is_old_leader = self.is_leader() && self.transfer_trace().is_some();
        if is_old_leader && raft.lead_transferee.is_none() {
            self.lease_traces.transfer = None;
        }
    }

    /// Ends the traces at a change of role. Returns that of the transfer which has caused it, if any.
    pub(super) fn end_lease_traces(&mut self, role: StateRole) -> Option<TraceContext> {
        self.lease_traces.renewal = None;

        // The target's part goes on until it has won.
        if role == StateRole::Candidate {
            return None;
        }
        let transfer = self.lease_traces.transfer.take()?;
        (transfer.new_term == self.term()).then_some(transfer.trace)
    }
}
