//! Pauses a local read between its checks and its snapshot, as a preempted thread would.

use raftlens_core::internal::{Checked, LocalRead, ResponseSlot};
use raftlens_core::{Callback, RaftCmdRequest, RaftKv, RegionId};

use crate::disk::Disk;
use crate::world::World;
use crate::world::requests::{AskRead, OpId, Request, RequestBody};
use crate::world::waiting::WaitingReceiver;

/// A local read that has passed its checks and is paused before its snapshot.
pub struct StoppedRead {
    op: OpId,
    request: RaftCmdRequest,
    checked: Checked,
}

impl std::fmt::Debug for StoppedRead {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "StoppedRead({})", self.op)
    }
}

impl World {
    /// Starts a leader read and pauses it before its snapshot. `None` if the node is down.
    pub fn start_read_and_stop(&mut self, node: u64, key: &[u8]) -> Option<StoppedRead> {
        let region = self.region_for(key);
        self.run_until(self.now_ns() + 1);
        let request = Request::new(node, region, key, RequestBody::Read(AskRead::Leader));
        let op = self.new_request(request);
        self.check_and_stop(op)
    }

    fn check_and_stop(&mut self, op: OpId) -> Option<StoppedRead> {
        self.note_request(op);
        let request = self.command(self.request(op))?;
        let checked = self.reader_for(op)?.router().reader().check(&request);
        Some(StoppedRead { op, request, checked })
    }

    /// The reader that serves a request.
    fn reader_for(&self, op: OpId) -> Option<&RaftKv<Disk>> {
        let request = self.request(op);
        let running = self.node(request.node).running.as_ref()?;
        running.handles.get(request.client.or(request.reader).map_or(0, |client| client + 1))
    }

    /// Pauses a leader read if its node pauses reads. Returns whether it did.
    pub(crate) fn pauses_mid_read(&mut self, op: OpId) -> bool {
        let request = self.request(op);
        let (node, is_alone) =
            (request.node, request.batch.is_none() && request.deadline.is_none());
        let is_such = is_alone && matches!(request.what, RequestBody::Read(AskRead::Leader));
        if self.node(node).paused_reading == 0 || !is_such || !self.is_running(node) {
            return false;
        }
        let stopped = self.check_and_stop(op);
        self.node_mut(node).stopped_reads.extend(stopped);
        true
    }

    /// Resumes a paused read.
    pub fn go_on_with(&mut self, stopped: StoppedRead) -> OpId {
        self.run_until(self.now_ns() + 1);
        self.resume_read(stopped)
    }

    pub(crate) fn resume_read(&mut self, stopped: StoppedRead) -> OpId {
        let StoppedRead { op, request, checked } = stopped;
        if !self.request(op).awaits_response() {
            return op;
        }
        self.await_one_answer(op);
        let (callback, receiver) = Callback::read(RegionId(self.request(op).region));
        if let Some(reader) = self.reader_for(op) {
            let deadline = Some(self.config.core.deadline);
            let slot = &mut ResponseSlot::Empty;
            let asked = LocalRead { request: &request, read_id: None, slot, callback, deadline };
            reader.router().reader().answer(checked, asked);
        }
        self.wait_for(op, WaitingReceiver::Read(receiver, tracing::Span::none()));
        op
    }
}
