//! The spans of a write on the Raft threads after `propose`: its fsync, its appends and its response.
//!
//! An append carries the trace context of the oldest traced write in its entries, and the follower
//! returns it with the ack for the append's last index. Other writes in that append have no `step`
//! spans; the analysis takes their follower and link from concurrent writes.

use std::ops::Range;

use raft::eraftpb::{Entry, Message, MessageType};
use tracing::field::Empty;
use tracing::span::EnteredSpan;

use crate::clock::Instant;
use crate::engine::Engine;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::peer::quorum::Quorum;
use crate::peer::read::apply_reads::record_apply;
use crate::request::Body;
use crate::request::callback::RaftCommand;
use crate::trace::context::{HandOver, TraceContext};
use crate::trace::log_wait::LogWriteTimes;
use crate::trace::spans::stage_span;

/// The trace context and the timestamps of a proposed write.
#[derive(Debug)]
pub(crate) struct TracedWrite {
    /// Its `propose` span.
    trace: TraceContext,
    proposed_at: Instant,
    /// When the leader's own fsync of it returned.
    pub(super) persisted_at: Option<Instant>,
    committed_at: Option<Instant>,
    /// The quorum that committed it.
    pub(super) quorum: Option<Quorum>,
}

impl TracedWrite {
    /// Returns `None` for an admin command, and for a write that is not traced.
    pub(super) fn new<E: Engine>(
        ctx: &PollContext<E>,
        command: &RaftCommand<E::Snapshot>,
    ) -> Option<Self> {
        let trace = command.trace.filter(|_| matches!(command.request.body, Body::Write(_)))?;
        Some(TracedWrite {
            trace,
            proposed_at: ctx.monotonic_raw_now(),
            persisted_at: None,
            committed_at: None,
            quorum: None,
        })
    }
}

/// A traced append that a follower has stepped. Its ack is sent after the next Ready is persisted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TracedAppend {
    last_index: u64,
    /// Its `step` span.
    trace: TraceContext,
    stepped_at: Instant,
}

impl TracedAppend {
    /// Returns `None` for other messages.
    pub(super) fn new(message: &Message, trace: TraceContext, now: Instant) -> Option<Self> {
        let is_append = message.get_msg_type() == MessageType::MsgAppend;
        let last_index = message.entries.last().filter(|_| is_append)?.index;
        Some(TracedAppend { last_index, trace, stepped_at: now })
    }
}

impl<E: Engine> Peer<E> {
    fn traced_write(&self, entry: &Entry) -> Option<&TracedWrite> {
        self.proposals.get(self.find_proposal(entry.term, entry.index)?)?.traced.as_ref()
    }

    fn traced_write_mut(&mut self, entry: &Entry) -> Option<&mut TracedWrite> {
        let position = self.find_proposal(entry.term, entry.index)?;
        self.proposals.get_mut(position)?.traced.as_mut()
    }

    /// The trace context for an outgoing append or ack, and the time since which it has waited.
    pub(super) fn replication_trace(&self, message: &Message) -> Option<(TraceContext, Instant)> {
        match message.get_msg_type() {
            MessageType::MsgAppend => {
                let write = message.entries.iter().find_map(|entry| self.traced_write(entry))?;
                Some((write.trace, write.proposed_at))
            }
            MessageType::MsgAppendResponse if !message.reject => {
                let mut appends = self.traced_appends.iter();
                let append = appends.find(|append| append.last_index == message.index)?;
                Some((append.trace, append.stepped_at))
            }
            _ => None,
        }
    }

    /// Records an `on_persisted` span for each traced write in `entries`, with the activity of the
    /// Raft threads since its proposal. If the log writer has written them, `times` are its times.
    pub(super) fn record_persisted(
        &mut self,
        ctx: &PollContext<E>,
        entries: &[Entry],
        times: Option<LogWriteTimes>,
    ) {
        let region = self.region().id;
        for entry in entries {
            let Some(write) = self.traced_write_mut(entry) else { continue };
            let span = stage_span!(
                root: "on_persisted", "Peer", "Peer::on_persisted",
                raftlens.queue = "unpersisted Raft log",
                raft.store_id = ctx.store_id.0 as i64,
                raft.region_id = region as i64,
                wait.disk_ns = Empty,
                wait.poller_ns = Empty,
                poller.region_id = Empty,
                wait.writer_ns = Empty,
                wait.fsync_ns = Empty,
                wait.mailbox_ns = Empty,
            );
            ctx.tracer.follow(&span, Some(write.trace), HandOver::Callback);
            let _entered = span.enter();
            let now = ctx.monotonic_raw_now();
            let Some(times) = times else {
                ctx.log.split(write.proposed_at, now).record(&span);
                write.persisted_at = Some(now);
                continue;
            };

            // What the Raft threads did after they had queued the write did not delay it.
            ctx.log.split(write.proposed_at, times.submitted_at).record(&span);
            times.wait_since(write.proposed_at).record(&span);
            span.record("wait.mailbox_ns", now.saturating_since(times.ended_at).as_nanos() as i64);
            write.persisted_at = Some(times.ended_at);
        }
    }

    /// Notes the commit time of each traced write in `entries`.
    pub(super) fn record_committed(&mut self, ctx: &PollContext<E>, entries: &[Entry]) {
        for entry in entries {
            if let Some(write) = self.traced_write_mut(entry) {
                write.committed_at = Some(ctx.monotonic_raw_now());
            }
        }
    }

    /// Creates and enters the `answer_write` span of the write at `index`, if it was committed.
    /// `applying` is when the apply worker ran its batch.
    pub(super) fn enter_answer_write(
        &self,
        ctx: &PollContext<E>,
        (index, write): (u64, TracedWrite),
        applying: Option<&Range<Instant>>,
    ) -> Option<EnteredSpan> {
        let committed_at = write.committed_at?;
        let span = stage_span!(
            root: "answer_write", "Peer", "Peer::answer_write",
            raftlens.queue = "Peer.proposals",
            raft.store_id = ctx.store_id.0 as i64,
            raft.region_id = self.region().id as i64,
            read.index = index as i64,
            wait.quorum_ns = committed_at.saturating_since(write.proposed_at).as_nanos() as i64,
            wait.apply_ns = Empty,
            wait.apply_disk_ns = Empty,
            wait.engine_ns = Empty,
            wait.mailbox_ns = Empty,
            wait.disk_ns = Empty,
            wait.poller_ns = Empty,
            poller.region_id = Empty,
            quorum.completed_by = Empty,
            quorum.voters = Empty,
            quorum.missing = Empty,
        );
        ctx.tracer.follow(&span, Some(write.trace), HandOver::Apply);
        let span = span.entered();
        let now = ctx.monotonic_raw_now();
        if let Some(quorum) = &write.quorum {
            quorum.record(&span);
        }
        record_apply(&span, ctx, now.saturating_since(committed_at));
        if let Some(&Range { start, end }) = applying {
            span.record("wait.engine_ns", end.saturating_since(start).as_nanos() as i64);
            span.record("wait.mailbox_ns", now.saturating_since(end).as_nanos() as i64);
            ctx.log.split(end, now).record(&span);
        }
        Some(span)
    }
}
