//! Charges the injected cost of an engine read to the thread that reads.
//!
//! Code takes no simulated time. So during a slow read, the clock of its thread runs ahead of the world.
//! The thread's responses and its next round are then due when the world has caught up.

use raftlens_core::internal::{Attempt, PeerMsg, TrySendError};
use raftlens_core::{Error, RaftKv, ReadResponse, RegionId, ScanRange};

use crate::disk::{Disk, DiskSnapshot, ReadCost};
use crate::world::World;
use crate::world::queue::Event;
use crate::world::requests::{OpId, Request};
use crate::world::waiting::{WaitingAnswer, WaitingReceiver};

impl World {
    /// The cost of a read that passes a node's Raft thread, or is part of a batch.
    pub(super) fn routed_read_cost(&self, node: u64) -> ReadCost {
        if self.burdens_only_local_reads { ReadCost::default() } else { self.node(node).read_cost }
    }

    /// Runs one step of a node's Raft thread, and handles the responses that are due.
    pub(super) fn on_raft_thread(&mut self, node: u64, step: fn(&mut World, u64)) {
        let cost = self.routed_read_cost(node);
        if cost == ReadCost::default() {
            step(self, node);
            return self.take_answers();
        }

        self.node(node).disk.set_read_cost(cost);
        step(self, node);
        self.node(node).disk.set_read_cost(ReadCost::default());

        let until_ns = self.now_ns();
        self.truth.end_turn();
        if let Some(running) = &mut self.node_mut(node).running {
            running.reads_until_ns = until_ns;
        }
        for at_ns in self.waiting.due_after(self.now_ns()) {
            self.queue.push(at_ns, Event::ReadersResume);
        }
        self.take_answers();
    }

    /// Runs code of a caller on a node. Returns its result, and the time until which that blocks it.
    pub(super) fn on_reader_thread<T>(
        &mut self,
        node: u64,
        act: impl FnOnce(&World) -> T,
    ) -> (T, Option<u64>) {
        self.node(node).disk.set_read_cost(self.node(node).read_cost);
        let result = act(self);
        self.node(node).disk.set_read_cost(ReadCost::default());

        let blocked_ns = self.truth.end_turn();
        if blocked_ns == 0 {
            return (result, None);
        }
        self.queue.push(self.now_ns() + blocked_ns, Event::ReadersResume);
        (result, Some(self.now_ns() + blocked_ns))
    }

    /// Fails the requests whose response a crashing node would send only after a slow engine read.
    pub(super) fn lose_unsent_responses(&mut self, node: u64) {
        let requests = &self.requests;
        self.waiting.fail_unsent(|op| {
            let request = &requests[op.0 as usize - 1];
            (request.node == node).then_some(Error::Stopped(RegionId(request.region)))
        });
    }

    /// Takes a read out of its mailbox until `at_ns`, the time at which its blocked caller has sent it.
    pub(super) fn delay_route(&mut self, op: OpId, at_ns: u64) {
        let Request { node, region, .. } = *self.request(op);
        let Some(running) = &mut self.node_mut(node).running else { return };
        let Some(mailbox) = running.router.mailbox(RegionId(region)) else { return };

        running.unrouted.extend(mailbox.take_last_command().map(|command| (op, command)));
        self.queue.push(at_ns, Event::Route { op });
    }

    /// Returns such a read to its mailbox. A crash meanwhile has failed it.
    pub(super) fn route(&mut self, op: OpId) {
        let Request { node, region, .. } = *self.request(op);
        let Some(running) = &mut self.node_mut(node).running else { return };
        let Some(command) = running.unrouted.remove(&op) else { return };

        let region = RegionId(region);
        let sent = match running.router.mailbox(region) {
            Some(mailbox) => mailbox.try_send(command),
            None => Err(TrySendError::Disconnected(command)),
        };
        match sent {
            Err(TrySendError::Full(PeerMsg::RaftCommand(read))) => {
                read.callback.fail(Error::ServerIsBusy { region, reason: "the mailbox is full" }, 0)
            }
            Err(TrySendError::Disconnected(PeerMsg::RaftCommand(read))) => {
                read.callback.fail(Error::RegionNotFound(region), 0)
            }
            _ => {}
        }
        self.wake(node);
        self.take_answers();
    }

    /// Gives a caller the response of the Raft thread. Returns `None` while it then reads its snapshot.
    pub(super) fn receive_read(
        &mut self,
        op: OpId,
        response: ReadResponse<DiskSnapshot>,
        span: &tracing::Span,
    ) -> Option<WaitingAnswer> {
        RaftKv::<Disk>::record_response(&self.config.tracer, span, &response, Attempt::Only);
        let node = self.request(op).node;
        if self.routed_read_cost(node) == ReadCost::default() {
            return Some(WaitingAnswer::from_read(response));
        }

        let (answer, blocked_until) = self
            .on_reader_thread(node, |world| world.read_snapshot(world.request(op), response, span));
        let Some(at_ns) = blocked_until else { return Some(answer) };
        self.waiting.add(op, WaitingReceiver::Answered(Box::new(answer), at_ns, span.clone()));
        None
    }

    /// Reads the snapshot in a response, if it has one, within the span of its request.
    pub(super) fn read_snapshot(
        &self,
        request: &Request,
        response: ReadResponse<DiskSnapshot>,
        span: &tracing::Span,
    ) -> WaitingAnswer {
        let node = self.node(request.node);
        let Some(running) = &node.running else { return WaitingAnswer::from_read(response) };

        let range = if request.what.is_scan() {
            ScanRange::all()
        } else if self.routed_read_cost(request.node).blocks > 0 {
            // Any other read wants one key, so it skips no tombstones.
            node.disk.set_read_cost(ReadCost { tombstones: 0, ..node.read_cost });
            ScanRange { from: request.key.clone(), to: Vec::new(), limit: 1 }
        } else {
            return WaitingAnswer::from_read(response);
        };
        WaitingAnswer::from_read(running.handles[0].scan_response(span, response, &range))
    }
}
