//! Keeps finished spans in memory, for the program itself or for a file at the end.
//!
//! OpenTelemetry's batch processor holds 2,048 spans and drops the rest when its thread falls
//! behind; here everything is kept up to a bound that the program chose, and counted beyond it.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::SpanData;
use raftlens_formats::Format;
use raftlens_model::TraceSet;
use raftlens_views::internal::jaeger_export::write_file;

use super::convert::trace_set;
use super::error::ExportError;
use super::pipeline::Sink;

/// Spans per chunk. Chunking avoids copying all earlier spans when the store grows.
const CHUNK: usize = 1024;

#[derive(Debug)]
pub(super) struct Store {
    chunks: Mutex<Vec<Vec<SpanData>>>,
    max_spans: usize,
    dropped: AtomicU64,
    resource: Resource,
}

impl Store {
    pub(super) fn new(max_spans: usize, resource: Resource) -> Self {
        Store { chunks: Mutex::default(), max_spans, dropped: AtomicU64::new(0), resource }
    }

    fn chunks(&self) -> MutexGuard<'_, Vec<Vec<SpanData>>> {
        // A panic elsewhere cannot leave a chunk half written, so the spans are still good.
        self.chunks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push(&self, span: SpanData) {
        let mut chunks = self.chunks();
        if length(&chunks) >= self.max_spans {
            drop(chunks);
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return;
        }
        if chunks.last().is_none_or(|chunk| chunk.len() == CHUNK) {
            chunks.push(Vec::with_capacity(CHUNK));
        }
        if let Some(chunk) = chunks.last_mut() {
            chunk.push(span);
        }
    }

    fn snapshot(&self) -> TraceSet {
        // Copy under the lock, but convert outside it, so that recording is not blocked.
        let spans = self.chunks().clone();
        trace_set(spans.iter().flatten(), &self.resource)
    }

    fn take(&self) -> TraceSet {
        let spans = std::mem::take(&mut *self.chunks());
        trace_set(spans.iter().flatten(), &self.resource)
    }
}

/// Counts the spans. All chunks but the last are full.
fn length(chunks: &[Vec<SpanData>]) -> usize {
    chunks.split_last().map_or(0, |(last, full)| full.len() * CHUNK + last.len())
}

impl Sink for Store {
    fn accept(&self, span: SpanData) {
        self.push(span);
    }

    fn flush(&self, _: Duration) -> Result<(), ExportError> {
        Ok(())
    }

    fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }
}

/// The spans that [`Init::memory`](super::Init::memory) collects. Clones share them.
#[derive(Clone, Debug)]
pub struct MemoryHandle(pub(super) Arc<Store>);

impl MemoryHandle {
    /// Returns a copy of the finished spans, in the order in which they ended.
    pub fn snapshot(&self) -> TraceSet {
        self.0.snapshot()
    }

    /// Removes and returns the finished spans.
    pub fn take(&self) -> TraceSet {
        self.0.take()
    }

    /// Returns the number of stored spans.
    pub fn len(&self) -> usize {
        length(&self.0.chunks())
    }

    /// Whether no span has ended yet.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the number of spans dropped because the store was full.
    pub fn dropped(&self) -> u64 {
        Sink::dropped(&*self.0)
    }
}

/// A sink that rewrites its whole file on every flush.
#[derive(Debug)]
pub(super) struct FileSink {
    pub(super) store: Store,
    pub(super) path: PathBuf,
    pub(super) format: Format,
}

impl Sink for FileSink {
    fn accept(&self, span: SpanData) {
        self.store.push(span);
    }

    fn flush(&self, _: Duration) -> Result<(), ExportError> {
        write_file(&self.store.snapshot(), &self.path, self.format)?;
        Ok(())
    }

    fn dropped(&self) -> u64 {
        Sink::dropped(&self.store)
    }
}
