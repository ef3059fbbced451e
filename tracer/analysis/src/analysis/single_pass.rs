//! Reads an input that exceeds the window once, in chunks of complete traces, and analyzes nothing.
//!
//! Without a first pass, it is not known how far apart the spans of a trace are. The caller states a
//! distance, and learns whether that was enough.

use std::ops::ControlFlow;

use raftlens_model::TraceSet;

use crate::analysis::Options;
use crate::analysis::replay::LATE_DIVISOR;
use crate::prepare::inputs::batches::Inputs;
use crate::prepare::inputs::{Input, InputError};
use crate::prepare::window::chunks::Chunks;
use crate::prepare::window::evicted_traces::EvictedTraces;

/// How a pass ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum PassEnd {
    /// It reached the end of the input.
    Complete,
    /// The consumer stopped it.
    Stopped,
    /// Some traces are too large or their spans too far apart, or their IDs were truncated.
    Scattered,
}

/// Passes each chunk to `consume` while the next is parsed. A trace is complete once `max_distance` spans
/// have followed its last one.
///
/// # Errors
/// Fails if an input cannot be opened or is corrupt.
pub fn read_in_chunks(
    inputs: Vec<Input>,
    options: &Options,
    max_distance: u64,
    consume: &mut (dyn FnMut(TraceSet) -> ControlFlow<()> + Send),
) -> Result<PassEnd, InputError> {
    let mut inputs = options.open(inputs)?;
    let mut chunks = Some(Chunks::new(max_distance));
    let mut order = Order { max_trace_spans: max_distance.saturating_mul(2), ..Order::default() };

    let mut ready = next_chunks(&mut inputs, &mut chunks)?;
    while !ready.is_empty() {
        let (mut next, mut end) = (Ok(Vec::new()), None);
        let mut take = |chunk: TraceSet| match order.admits(&chunk) {
            true if chunk.spans.is_empty() => None,
            true => consume(chunk).is_break().then_some(PassEnd::Stopped),
            false => Some(PassEnd::Scattered),
        };
        options
            .threads
            .side_by_side(&mut [&mut || next = next_chunks(&mut inputs, &mut chunks), &mut || {
                end = ready.drain(..).find_map(&mut take)
            }]);

        if let Some(end) = end {
            return Ok(end);
        }

        // A trace that never ends would fill the memory.
        if chunks.as_ref().is_some_and(Chunks::is_overfull) {
            return Ok(PassEnd::Scattered);
        }
        ready = next?;
    }

    inputs.finish(None);
    Ok(if inputs.repairs.truncated_ids.is_empty() { PassEnd::Complete } else { PassEnd::Scattered })
}

/// Reads until there is a chunk, which may be empty. Returns none after the end, at which `chunks` becomes `None`.
fn next_chunks(
    inputs: &mut Inputs,
    chunks: &mut Option<Chunks>,
) -> Result<Vec<TraceSet>, InputError> {
    let mut ready = Vec::new();
    while let Some(open) = chunks.as_mut().filter(|_| ready.is_empty()) {
        let mut add = |batch: TraceSet| {
            let read = batch.spans.len();
            ready.extend(open.add(batch, read));
        };

        if inputs.can_feed() {
            inputs.feed(&mut add);
        } else if let Some(batch) = inputs.next_batch()? {
            add(batch);
        } else {
            ready.extend(chunks.take().map(Chunks::finish));
        }
    }
    Ok(ready)
}

/// Counts the spans that come after their trace was taken for complete.
#[derive(Default)]
struct Order {
    complete: EvictedTraces,
    max_trace_spans: u64,
    spans: u64,
    late_spans: u64,
}

impl Order {
    /// Adds a chunk, and returns whether its traces fit, and the late spans so far are too few to change a
    /// figure.
    fn admits(&mut self, chunk: &TraceSet) -> bool {
        let traces = || chunk.spans.chunk_by(|one, other| one.trace_id == other.trace_id);
        if traces().any(|spans| spans.len() as u64 > self.max_trace_spans) {
            return false;
        }
        for spans in traces().filter(|spans| self.complete.contains(spans[0].trace_id)) {
            self.late_spans += spans.len() as u64;
        }

        // A repeated ID would push another out of the cache.
        for trace_id in traces().map(|spans| spans[0].trace_id) {
            if !self.complete.contains(trace_id) {
                self.complete.insert(trace_id);
            }
        }

        self.spans += chunk.spans.len() as u64;
        self.late_spans <= self.spans / LATE_DIVISOR
    }
}
