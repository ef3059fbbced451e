//! Stage `propose`: dispatches a validated command according to its policy.

use crate::engine::Engine;
use crate::error::Error;
use crate::peer::Peer;
use crate::peer::context::PollContext;
use crate::peer::fsm::Dequeued;
use crate::request::callback::RaftCommand;
use crate::request::policy::RequestPolicy;
use crate::router::mailbox::MAILBOX;
use crate::trace::context::HandOver;
use crate::trace::spans::stage_span;

impl<E: Engine> Peer<E> {
    /// Chooses the policy of a command and starts it. Its callback gets exactly one response, now
    /// or later.
    pub(crate) fn propose(
        &mut self,
        ctx: &mut PollContext<E>,
        mut command: RaftCommand<E::Snapshot>,
        dequeued: Dequeued,
    ) {
        // An internal command, such as a lease renewal, belongs to no trace.
        let span = if command.callback.is_none() {
            tracing::Span::none()
        } else {
            stage_span!(
                root: "propose", "Peer", "Peer::propose",
                raftlens.queue = MAILBOX,
                raft.store_id = ctx.store_id.0 as i64,
                raft.region_id = self.region().id as i64,
                raft.peer_id = self.meta.id as i64,
                raft.term = self.term() as i64,
                raft.role = self.role_name(),
                raft.commit_index = self.storage().commit_index() as i64,
                raft.applied_index = self.storage().applied_index() as i64,
                wait.mailbox_ns = dequeued.mailbox_wait.as_nanos() as i64,
                wait.disk_ns = tracing::field::Empty,
                wait.poller_ns = tracing::field::Empty,
                poller.region_id = tracing::field::Empty,
                read.policy = tracing::field::Empty,
                lease.expired_in = self.hibernation.has_let_lease_expire.then_some("hibernation"),
            )
        };
        dequeued.parts.record(&span);
        ctx.tracer.follow(&span, command.trace, HandOver::Mailbox);
        command.trace = ctx.tracer.context_of(&span);
        let _entered = span.enter();
        let policy = self.inspect(ctx, &command.request);
        span.record("read.policy", policy.title());
        match policy {
            RequestPolicy::ReadLocal => self.read_local(ctx, command, dequeued),
            RequestPolicy::ReadIndex => self.read_index(ctx, command, dequeued),
            RequestPolicy::StaleRead => {
                let region = self.region_id();
                let reason = "there is no safe timestamp for a stale read";
                let term = self.term();
                command.callback.fail(Error::DataIsNotReady { region, reason }, term);
            }
            RequestPolicy::ProposeNormal | RequestPolicy::ProposeAdmin => {
                self.propose_entry(ctx, command);
            }
            RequestPolicy::ProposeTransferLeader => self.propose_transfer_leader(ctx, command),
        }
    }
}
