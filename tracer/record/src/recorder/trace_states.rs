//! The W3C `tracestate` of open traces, which the recorder passes on and does not interpret.

use std::sync::{Mutex, OnceLock};

use raftlens_model::internal::mutex::lock;
use tracing::Span;

use crate::context::SAMPLED;
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::{HEAD_FOLLOWS, HEAD_ROOT};
use crate::recorder::recording::Recording;
use crate::recorder::with_recorder;

/// The root span of the latest trace in a block that had a `tracestate`, with that state.
type Slot = Mutex<Option<(SpanRef, String)>>;

/// One slot per block, allocated when the first request has a `tracestate`. Only the threads of one
/// trace share a slot.
#[derive(Default)]
pub(crate) struct TraceStates(OnceLock<Box<[Slot]>>);

impl Recording {
    fn trace_state(&self, root: SpanRef) -> Option<String> {
        let slot = lock(self.trace_states.0.get()?.get(root.block() as usize)?);
        slot.as_ref().filter(|(owner, _)| *owner == root).map(|(_, state)| state.clone())
    }
}

/// Stores the `tracestate` of the trace whose root span is `span`.
pub(crate) fn set(span: &Span, state: &str) {
    with_recorder(span, |recorder, root| {
        let Recording { trace_states, pool, .. } = &recorder.0.recording;
        let slots =
            trace_states.0.get_or_init(|| (0..pool.len()).map(|_| Slot::default()).collect());
        if let Some(slot) = slots.get(root.block() as usize) {
            *lock(slot) = Some((root, state.to_owned()));
        }
    });
}

/// Returns the trace flags and the `tracestate` to send downstream, if a recorder has `span`.
///
/// A trace that starts here is `sampled`, although it is kept or dropped only when it ends. With 0,
/// the parent-based samplers of other services would drop the requests that they recorded before.
pub(crate) fn outgoing(span: &Span) -> Option<(u8, Option<String>)> {
    with_recorder(span, |recorder, address| {
        let recording = &recorder.0.recording;
        let root = SpanRef(recording.span(address)?.0.get(HEAD_ROOT));
        let origin = SpanRef(recording.pool.block(root.block()).get(HEAD_FOLLOWS));
        let state = recording.trace_state(root).or_else(|| recording.trace_state(origin));
        Some((recording.given_flags(root).unwrap_or(SAMPLED), state))
    })?
}
