//! Completes requests: handles responses and client timeouts, and records both in the history.

use raftlens_core::engine::{Engine, Family};
use raftlens_core::internal::{Attempt, load_region_state};
use raftlens_core::{Error, RaftKv, ReadMode, ReadValue, RegionId};

use crate::disk::Disk;
use crate::history::{Op, OpKind};
use crate::oracle::{Invariant, not_hung};
use crate::world::World;
use crate::world::queue::Event;
use crate::world::requests::{AskRead, OpId, OpResult, Request, RequestBody};
use crate::world::waiting::{Found, Response, WaitingAnswer, WaitingReceiver};

/// Election timeouts without faults after which a read that is still pending counts as lost.
const HUNG_TIMEOUTS: u64 = 5;

/// Interval at which the consumer of a read index polls its applied index.
const AWAIT_APPLIED_NS: u64 = 500_000;

impl World {
    /// Handles the responses delivered since the last call.
    pub(crate) fn take_answers(&mut self) {
        for (op, response) in self.waiting.take_due(&self.config.tracer) {
            if self.request(op).call.is_some() {
                self.receive_snapshot(op, response);
                continue;
            }

            let answer = match response {
                Response::Read(response, span) => self.receive_read(op, *response, &span),
                Response::Recorded(answer) => Some(*answer),
            };
            let Some(answer) = answer else { continue };

            let request = self.request(op);
            let node = self.node(request.node);
            let runs = node.running.is_some() && node.incarnation == request.incarnation;
            let lost = runs && matches!(answer.result, Err(Error::Stopped(_)));
            let is_read = matches!(request.what, RequestBody::Read(_));
            let is_expired = matches!(answer.result, Err(Error::DeadlineExceeded { .. }));
            if is_read && is_expired {
                self.judge_hung_read(op);
            }
            if let Err(words) = self.oracles.one_answer.answered(op, lost) {
                let operations = self.operation(op);
                self.violate(Invariant::OneAnswer, words, operations);
            }
            if self.request(op).awaits_response() {
                self.on_answer(op, answer);
            }
        }
    }

    /// Checks that a read did not time out long after the last fault. Writes are exempt: one whose
    /// leader was deposed waits until its log position is overwritten.
    fn judge_hung_read(&mut self, op: OpId) {
        let calm_ns = self.nemesis.calm_ns(self.now_ns());
        let patience_ns = HUNG_TIMEOUTS * self.config.core.election_timeout().as_nanos() as u64;
        if let Err(words) = not_hung(op, calm_ns, patience_ns) {
            let operations = self.operation(op);
            self.violate(Invariant::OneAnswer, words, operations);
        }
    }

    fn on_answer(&mut self, op: OpId, answer: WaitingAnswer) {
        let WaitingAnswer { result, term, mode } = answer;
        let mode = mode.unwrap_or(ReadMode::ReadIndex);
        let value = match result {
            Ok(Found::Written) => return self.finish(op, OpResult::Written),
            Ok(Found::Value(ReadValue::Index(index))) => {
                self.check_read_index(op, index);
                self.request_mut(op).index = index;
                return self.await_applied(op);
            }
            Ok(Found::Value(ReadValue::Value(value))) => Ok(value),
            Ok(Found::Value(ReadValue::Snapshot(snapshot))) => snapshot.get(&self.request(op).key),
            Ok(Found::Value(ReadValue::Pairs(pairs))) => {
                let key = &self.request(op).key;
                Ok(pairs.into_iter().find(|(found, _)| found == key).map(|(_, value)| value))
            }
            Ok(Found::Value(ReadValue::Nothing)) => Ok(None),
            Err(error) => Err(error),
        };
        self.finish(
            op,
            match value {
                Ok(value) => OpResult::Value { value, mode, term },
                Err(error) => OpResult::Failed(error),
            },
        );
    }

    /// Serves the consumer of a read index from its own data once it has applied that index.
    pub(crate) fn await_applied(&mut self, op: OpId) {
        let request = self.request(op);
        let RequestBody::Read(AskRead::Index { consumer }) = request.what else { return };
        if request.result != OpResult::Pending {
            return;
        }

        match self.read_at_index(consumer, request) {
            Some(Err(error)) => self.finish(op, OpResult::Failed(error)),
            Some(Ok(value)) => {
                let mode = ReadMode::ReadIndex;
                self.finish(op, OpResult::Value { value, mode, term: 0 });
            }
            None => {
                let at_ns = self.now_ns() + AWAIT_APPLIED_NS;
                self.queue.push(at_ns, Event::AwaitApplied { op });
            }
        }
    }

    /// The value that the consumer of a read index reads; `None` while it has to wait.
    fn read_at_index(
        &self,
        consumer: u64,
        request: &Request,
    ) -> Option<Result<Option<Vec<u8>>, Error>> {
        let running = self.node(consumer).running.as_ref()?;
        let region = RegionId(request.region);

        // The consumer needs an initialized peer with complete data.
        let peer = &running.fsms.get(&region)?.peer;
        if !peer.is_initialized() || !peer.has_complete_data() {
            return None;
        }

        // The index belongs to the region that had the key when it was returned.
        if !peer.region().contains(&request.key) {
            return Some(Err(Error::RegionNotFound(region)));
        }
        if *running.applied.get(&region)? < request.index {
            return None;
        }

        // The engine can be ahead of the peer, and the range that counts is the one of the data.
        let state = load_region_state(&running.ctx.engine, region).ok()??;
        if state.is_tombstone || !state.region.contains(&request.key) {
            return Some(Err(Error::RegionNotFound(region)));
        }
        running.ctx.engine.get(Family::Data, &request.key).ok().map(Ok)
    }

    /// Fails a read with the timeout error that `RaftKv` would return.
    pub(crate) fn time_out(&mut self, op: OpId) {
        let request = self.request(op);
        if request.result != OpResult::Pending {
            return;
        }
        let waited = request.deadline.unwrap_or(self.config.core.deadline);
        let response = RaftKv::<Disk>::timeout_response(RegionId(request.region), waited);
        if let Some(WaitingReceiver::Read(_, span)) = self.waiting.take(op) {
            RaftKv::<Disk>::record_response(&self.config.tracer, &span, &response, Attempt::Only);
        }
        if let Err(words) = self.oracles.one_answer.answered(op, false) {
            let operations = self.operation(op);
            self.violate(Invariant::OneAnswer, words, operations);
        }
        self.on_answer(op, WaitingAnswer::from_read(response));
    }

    /// A client stops waiting. The request may still take effect.
    pub(crate) fn give_up(&mut self, op: OpId) {
        if self.request(op).result == OpResult::Pending {
            self.finish(op, OpResult::GivenUp);
        }
    }

    pub(super) fn finish(&mut self, op: OpId, result: OpResult) {
        self.note_result(op, &result);
        self.update_history(op, &result);
        if let OpResult::Value { value, .. } = &result {
            self.check_read_value(op, value.as_deref());
        }

        // A late response is checked like any other, but its client has moved on.
        let is_late = self.request(op).result == OpResult::GivenUp;
        if !is_late {
            self.count(op, &result);
        }
        self.request_mut(op).result = result;
        self.resume_waiting_client(op);
        if !is_late && let Some(client) = self.request(op).client {
            self.client_answered(client, op);
        }
    }

    fn update_history(&mut self, op: OpId, result: &OpResult) {
        // A stale read takes effect at its timestamp.
        let now_ns = self.request(op).read_ts().unwrap_or(self.now_ns());
        let Some(slot) = self.request(op).history else { return };
        let Some(operation) = &mut self.history[slot] else { return };
        match result {
            OpResult::Value { value, .. } => {
                operation.kind = OpKind::Read(value.clone());
                operation.returned_ns = Some(now_ns);
            }
            OpResult::Written => operation.returned_ns = Some(now_ns),
            // It certainly had no effect, or is a read without a result.
            OpResult::Failed(error) if !error.is_undetermined() => self.history[slot] = None,
            // Undetermined: a write may still take effect at any time.
            OpResult::Failed(_) | OpResult::GivenUp | OpResult::Pending => {}
        }
    }

    /// The history operation of a request, for the proof of a violation.
    pub(crate) fn operation(&self, op: OpId) -> Vec<Op> {
        let slot = self.request(op).history;
        slot.and_then(|slot| self.history[slot].clone()).into_iter().collect()
    }
}
