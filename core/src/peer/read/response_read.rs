//! Responds to every command of a confirmed ReadIndex request.

use crate::engine::Engine;
use crate::error::{Error, reason};
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::peer::read::apply_reads::{apply_reads_span, record_apply};
use crate::peer::read::queue::{ReadIndexRequest, WaitingRead};
use crate::peer::read::read_index::split_wait;
use crate::request::RaftCmdRequest;
use crate::request::ReadCommand;
use crate::request::callback::{RaftCommand, ReadMode};
use crate::rules::fail_point;
use crate::trace::context::{HandOver, TraceContext};
use crate::trace::spans::enter_function;

/// The confirmation shared by the commands of one ReadIndex request.
#[derive(Clone, Copy)]
struct Confirmed {
    id: uuid::Uuid,
    index: u64,
    at: Option<crate::clock::Instant>,
    by: Option<TraceContext>,
    from_lease: bool,
    batch_leader: Option<TraceContext>,
    blocked_by: Option<TraceContext>,
}

impl<E: Engine> Peer<E> {
    /// Responds to each read of a confirmed request. `replica_read` is true if this peer is not
    /// the leader now; commands that only the leader may serve then fail as stale (rule T11).
    pub(crate) fn response_read(
        &mut self,
        ctx: &PollContext<E>,
        request: ReadIndexRequest<E::Snapshot>,
        replica_read: bool,
    ) {
        let _span = enter_function!("response_read", "Peer", "Peer::response_read");
        let confirmed = Confirmed {
            id: request.id,
            index: request.read_index.unwrap_or(0),
            at: request.confirmed_at,
            by: request.confirmed_by,
            from_lease: request.from_lease,
            batch_leader: request.trace,
            blocked_by: self.blocked_by(&request),
        };
        // Normally removed on confirmation, but this request's own response may be lost (rule P5).
        self.message_traces.remove(request.id.as_bytes());
        for (position, read) in request.reads.into_iter().enumerate() {
            self.respond(ctx, read, confirmed, replica_read, position > 0);
        }
    }

    fn respond(
        &self,
        ctx: &PollContext<E>,
        read: WaitingRead<E::Snapshot>,
        confirmed: Confirmed,
        replica_read: bool,
        batched: bool,
    ) {
        drop(read.apply_wait);

        // An internal lease renewal has no caller and needs no span.
        let span = if read.command.callback.is_none() {
            tracing::Span::none()
        } else {
            apply_reads_span(self, ctx, confirmed.index)
        };
        // If it was confirmed in an earlier poll round, it has been waiting for apply since then.
        let waited_for_apply = confirmed.at.is_some_and(|at| at < ctx.now);
        let kind = if waited_for_apply { HandOver::Apply } else { HandOver::ReadIndexRound };
        let round = ctx.tracer.context_of(&tracing::Span::current());
        ctx.tracer.follow(&span, read.trace, kind);
        ctx.tracer.link(&span, round, HandOver::ReadIndexRound);
        ctx.tracer.link(&span, confirmed.by, HandOver::Message);
        // The first read to join an internal request acts as its batch leader.
        if batched && confirmed.batch_leader != read.trace {
            ctx.tracer.link(&span, confirmed.batch_leader, HandOver::Batch);
        }
        ctx.tracer.link(&span, confirmed.blocked_by, HandOver::HeadOfLine);
        let _entered = span.enter();
        let now = ctx.monotonic_raw_now();
        let (quorum, apply) = split_wait(read.joined_at, confirmed.at, now);
        span.record("read.id", tracing::field::display(confirmed.id));
        span.record("wait.quorum_ns", quorum.as_nanos() as i64);
        if let Some(quorum) = &read.quorum {
            quorum.record(&span);
        }
        record_apply(&span, ctx, apply);
        self.log_writes
            .wait_of(confirmed.index.max(read.joined_at_index), now - apply)
            .record(&span);
        if let Some(install) = self.snapshots.install_since(now - apply) {
            span.record("wait.install_ns", install.as_nanos() as i64);
        }

        let RaftCommand { request, callback, .. } = read.command;
        if replica_read && !self.allows_replica_read(&request) {
            let reason = reason::NOT_LEADER_ANY_MORE;
            let region = self.region_id();
            return callback.fail(Error::StaleCommand { region, reason }, self.term());
        }
        let read_index = self.index_of_joined_read(confirmed.index, read.joined_at_index);
        let mode = if replica_read && confirmed.from_lease {
            ReadMode::ReplicaLease
        } else if replica_read {
            ReadMode::ReplicaQuorum
        } else if batched {
            ReadMode::ReadIndexBatched
        } else if request.header.read_quorum {
            ReadMode::ReadQuorum
        } else {
            ReadMode::ReadIndex
        };
        // The region may have changed while the read waited (rule T15).
        let mut response = self.handle_read(ctx, &request, read_index, true);
        response.mode = Some(mode);
        response.waits.mailbox = read.mailbox_wait;
        response.waits.quorum = quorum;
        response.waits.apply = apply;
        response.trace = ctx.tracer.context_of(&span);
        span.record("read.mode", mode.as_str());
        callback.invoke_read(&mut response.into());
    }

    /// A follower serves only replica reads and requests for an index. A leader read relies on this peer still being
    /// the leader (rule T11).
    fn allows_replica_read(&self, request: &RaftCmdRequest) -> bool {
        fail_point!(self.rules, T11 => return true);
        request.header.replica_read || matches!(request.read(), Some(ReadCommand::ReadIndex))
    }

    /// The read index of a read: at least the commit index at its arrival. The request that it joined is older,
    /// and its index may lack a write that ended in between (rule T16).
    fn index_of_joined_read(&self, request_index: u64, joined_at_index: u64) -> u64 {
        fail_point!(self.rules, T16 => return request_index);
        request_index.max(joined_at_index)
    }
}
