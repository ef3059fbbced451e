//! Joins the API server's trace of a storage call with the trace of the request that made it.
//!
//! `GuaranteedUpdate etcd3` (up to Kubernetes 1.25) and `List etcd3` are logged as traces of their
//! own, before their request. Background work such as the endpoint reconciler has no request.

use std::collections::VecDeque;

use raftlens_model::WaitState;

use super::traces::{OpenTrace, SAME_NS, state_of};

/// Nanoseconds for which a storage call waits for its request: the default `--request-timeout`.
const WAIT_NS: u64 = 60_000_000_000;
/// Maximum number of waiting calls: the default `--max-requests-inflight`.
const WAITING_MAX: usize = 400;

/// Storage calls whose requests may still be logged, in the order of their lines.
#[derive(Debug, Default)]
pub(super) struct StorageTraces {
    waiting: VecDeque<OpenTrace>,
}

impl StorageTraces {
    /// Takes a finished trace, and returns those that are complete now.
    pub(super) fn add(&mut self, mut trace: OpenTrace) -> Vec<OpenTrace> {
        let mut complete = Vec::new();
        while let Some(first) = self.waiting.front()
            && (self.waiting.len() >= WAITING_MAX
                || first.end_ns().abs_diff(trace.end_ns()) > WAIT_NS)
        {
            complete.extend(self.waiting.pop_front());
        }

        if trace.name.contains("etcd") {
            self.waiting.push_back(trace);
            return complete;
        }

        // A call starts soon after its request, so of several that fit, the earliest is taken.
        let calls = self.waiting.iter().enumerate().filter(|(_, call)| is_made_by(call, &trace));
        let position = calls.min_by_key(|(_, call)| call.start_ns).map(|(position, _)| position);
        if let Some(call) = position.and_then(|position| self.waiting.remove(position)) {
            absorb(&mut trace, call);
        }
        complete.push(trace);
        complete
    }

    /// Returns the calls that no request has claimed.
    pub(super) fn finish(&mut self) -> VecDeque<OpenTrace> {
        std::mem::take(&mut self.waiting)
    }
}

/// Returns whether `request` can have made the storage call.
fn is_made_by(call: &OpenTrace, request: &OpenTrace) -> bool {
    fn audit_id(trace: &OpenTrace) -> Option<&str> {
        trace.audit_id.as_deref().filter(|id| !id.is_empty())
    }

    // A call with an empty audit ID was made by the API server itself.
    let is_same_id = call.audit_id.is_none() || audit_id(call) == audit_id(request);
    let is_inside = call.start_ns.saturating_add(SAME_NS) >= request.start_ns
        && call.end_ns() <= request.end_ns().saturating_add(SAME_NS);
    let is_http = request.detail.contains("url:/") || request.name.contains(" /");
    is_same_id && is_inside && is_http && call.is_read() == request.is_read()
}

/// Divides the request's storage step into the steps of the call, which tell admission from etcd.
fn absorb(request: &mut OpenTrace, call: OpenTrace) {
    request.error = request.error.take().or(call.error);

    let steps_ns = call.steps.iter().map(|(_, ns)| *ns).fold(0, u64::saturating_add);
    let holds_call = |(name, ns): &(String, u64)| {
        state_of(name, false) == WaitState::Agreement && *ns >= steps_ns
    };
    let Some(position) = request.steps.iter().position(holds_call) else { return };

    request.has_key |= call.has_key;
    request.steps[position].1 -= steps_ns;
    request.steps.splice(position..position, call.steps);
}
