//! Lease reads on the leader's Raft thread (mode 3).

use std::sync::Arc;

use crate::engine::Engine;
use crate::error::Error;
use crate::peer::context::PollContext;
use crate::peer::fsm::Dequeued;
use crate::peer::read::apply_reads::{apply_wait_span, record_apply};
use crate::peer::{LaggingRead, Peer};
use crate::request::RaftCmdRequest;
use crate::request::callback::{
    RaftCommand, ReadMode, ReadResponse, ReadValue, ReadWaits, SnapshotFacts,
};
use crate::request::checks::check_region_epoch;
use crate::rules::fail_point;
use crate::trace::context::HandOver;
use crate::trace::spans::{enter_function, function_span, stage_span};

impl<E: Engine> Peer<E> {
    /// Serves a read under the lease. Under strict consistency the read first waits until every
    /// entry committed at its arrival is applied (rule X1).
    pub(crate) fn read_local(
        &mut self,
        ctx: &PollContext<E>,
        mut command: RaftCommand<E::Snapshot>,
        dequeued: Dequeued,
    ) {
        let span = function_span!("read_local", "Peer", "Peer::read_local");
        let _entered = span.enter();
        let index = {
            let _span = enter_function!("commit_index", "PeerStorage", "PeerStorage::commit_index");
            // The highest index that another node can have seen is the storage's commit index, not
            // the one in raft-rs (rule T3).
            self.storage().commit_index()
        };
        let must_wait_for_apply = self.strict && self.storage().applied_index() < index;
        if must_wait_for_apply {
            command.trace = ctx.tracer.context_of(&span).or(command.trace);
            let (since, mailbox_wait) = (dequeued.at, dequeued.mailbox_wait);
            return self.lagging_reads.push_back(LaggingRead {
                index,
                since,
                mailbox_wait,
                apply_wait: apply_wait_span(ctx, command.trace, index, self.storage().last_index()),
                command,
            });
        }
        let RaftCommand { request, callback, .. } = command;
        // This thread has just checked the epoch.
        let mut response = self.handle_read(ctx, &request, index, false);
        response.mode = Some(ReadMode::ReadLocal);
        response.waits.mailbox = dequeued.mailbox_wait;
        callback.invoke_read(&mut response.into());
    }

    /// Serves the lease reads whose index is now applied. The lease was valid when they arrived, so
    /// they are safe even if the leader has changed. The epoch is checked again because the region
    /// may have changed (rule T15).
    pub(crate) fn answer_lagging_reads(&mut self, ctx: &PollContext<E>) {
        let applied = self.storage().applied_index();
        while self.lagging_reads.front().is_some_and(|read| read.index <= applied) {
            let Some(read) = self.lagging_reads.pop_front() else { return };
            drop(read.apply_wait);

            // The stage is that of a confirmed read, but `Peer::apply_reads` has no part in it.
            let span = stage_span!(
                root: "apply_reads", "Peer", "Peer::answer_lagging_reads",
                raftlens.queue = "Peer.lagging_reads",
                raft.store_id = ctx.store_id.0 as i64,
                raft.region_id = self.region().id as i64,
                raft.peer_id = self.meta.id as i64,
                raft.role = self.role_name(),
                raft.applied_index = applied as i64,
                read.index = read.index as i64,
                wait.apply_ns = tracing::field::Empty,
                wait.apply_disk_ns = tracing::field::Empty,
                wait.writer_ns = tracing::field::Empty,
                wait.fsync_ns = tracing::field::Empty,
            );
            ctx.tracer.follow(&span, read.command.trace, HandOver::Apply);
            let _entered = span.enter();

            let apply = ctx.monotonic_raw_now().saturating_since(read.since);
            let RaftCommand { request, callback, .. } = read.command;
            let mut response = self.handle_read(ctx, &request, read.index, true);
            response.mode = Some(ReadMode::ReadLocal);
            response.waits.mailbox = read.mailbox_wait;
            response.waits.apply = apply;
            record_apply(&span, ctx, apply);
            self.log_writes.wait_of(read.index, read.since).record(&span);
            response.trace = ctx.tracer.context_of(&span);
            callback.invoke_read(&mut response.into());
        }
    }

    /// Builds the response to a read.
    pub(crate) fn handle_read(
        &self,
        ctx: &PollContext<E>,
        request: &RaftCmdRequest,
        read_index: u64,
        check_epoch: bool,
    ) -> ReadResponse<E::Snapshot> {
        let _span = enter_function!("handle_read", "Peer", "Peer::handle_read");
        let region = Arc::clone(self.region());
        let mut waits = ReadWaits::default();
        let result: Result<ReadValue<E::Snapshot>, Error> =
            if check_epoch { self.check_epoch_after_wait(request) } else { Ok(()) }
                .and_then(|()| ctx.execute(request, &region, read_index, &mut waits));

        let applied_index = self.storage().applied_index();
        let snapshot = matches!(result, Ok(ReadValue::Value(_) | ReadValue::Snapshot(_)))
            .then(|| SnapshotFacts { applied_index, ..SnapshotFacts::default() });
        ReadResponse { result, term: self.term(), mode: None, waits, snapshot, trace: None }
    }

    /// A read that has waited may have been overtaken by a split or a merge, after which this region no longer
    /// has the range that the client asked for (rule T15).
    fn check_epoch_after_wait(&self, request: &RaftCmdRequest) -> Result<(), Error> {
        fail_point!(self.rules, T15 => return Ok(()));
        check_region_epoch(&request.header, self.region())
    }
}
