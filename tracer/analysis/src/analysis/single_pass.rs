//! Reads an input that exceeds the window once, in chunks of complete traces, and analyzes nothing.
//!
//! Without a first pass, it is not known how far apart the spans of a trace are. The caller states a
//! distance, and learns whether that was enough.

use std::ops::ControlFlow;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use raftlens_model::TraceSet;
use raftlens_model::internal::mutex::lock;

use crate::analysis::Options;
use crate::analysis::replay::LATE_DIVISOR;
use crate::prepare::inputs::batches::Inputs;
use crate::prepare::inputs::{Input, InputError};
use crate::prepare::window::chunks::Chunks;
use crate::prepare::window::evicted_traces::EvictedTraces;

/// Maximum number of parsed chunks that wait for the consumer. The parser delivers a few at once, and each
/// has about 2 MB.
const QUEUED_CHUNKS: usize = 6;

/// How a pass ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    let (sender, receiver) = sync_channel(QUEUED_CHUNKS);
    let order = Order { max_trace_spans: max_distance.saturating_mul(2), ..Order::default() };
    let consumer = Mutex::new(Consumer { consume, order, receiver: Some(receiver), end: None });

    let parse = || {
        // The consumer ends when this sender is dropped.
        let sender = sender;
        send_chunks(&mut inputs, max_distance, &sender, &consumer)
    };
    let add_up = || {
        let mut consumer = lock(&consumer);
        let Some(receiver) = consumer.receiver.take() else { return };
        while consumer.end.is_none()
            && let Ok(chunk) = receiver.recv()
        {
            consumer.add(chunk);
        }
    };
    let (parsed, ()) = options.threads.both(parse, add_up);

    if let Some(end) = lock(&consumer).end {
        return Ok(end);
    }
    if parsed? == PassEnd::Scattered {
        return Ok(PassEnd::Scattered);
    }

    inputs.finish(None);
    Ok(if inputs.repairs.truncated_ids.is_empty() { PassEnd::Complete } else { PassEnd::Scattered })
}

/// The receiving end of a pass.
struct Consumer<'a> {
    consume: &'a mut (dyn FnMut(TraceSet) -> ControlFlow<()> + Send),
    order: Order,
    /// The queue of chunks, until a thread takes it. That thread keeps the lock until the pass ends.
    receiver: Option<Receiver<TraceSet>>,
    /// Why it takes no further chunk.
    end: Option<PassEnd>,
}

impl Consumer<'_> {
    fn add(&mut self, chunk: TraceSet) {
        if !self.order.admits(&chunk) {
            self.end = Some(PassEnd::Scattered);
        } else if !chunk.spans.is_empty() && (self.consume)(chunk).is_break() {
            self.end = Some(PassEnd::Stopped);
        }
    }

    /// Consumes the queued chunks on the parser's thread.
    fn add_queued(&mut self) {
        while self.end.is_none()
            && let Some(chunk) = self.receiver.as_ref().and_then(|queue| queue.try_recv().ok())
        {
            self.add(chunk);
        }
        if self.end.is_some() {
            self.receiver = None;
        }
    }
}

/// Parses the inputs into the queue, until they end or the consumer stops.
fn send_chunks(
    inputs: &mut Inputs,
    max_distance: u64,
    sender: &SyncSender<TraceSet>,
    consumer: &Mutex<Consumer<'_>>,
) -> Result<PassEnd, InputError> {
    let mut chunks = Some(Chunks::new(max_distance));
    while chunks.is_some() {
        for chunk in next_chunks(inputs, &mut chunks)? {
            if sender.send(chunk).is_err() {
                return Ok(PassEnd::Stopped);
            }

            // Without a second thread, nobody else would make room in the queue.
            if let Ok(mut consumer) = consumer.try_lock() {
                consumer.add_queued();
            }
        }

        // A trace that never ends would fill the memory.
        if chunks.as_ref().is_some_and(Chunks::is_overfull) {
            return Ok(PassEnd::Scattered);
        }
    }
    Ok(PassEnd::Complete)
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
