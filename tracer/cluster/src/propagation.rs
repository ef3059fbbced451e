//! Connects two independent crates: the store needs span IDs, and the recorder has them.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use raftlens_core::{HandOver, Propagator, TraceContext as StoreContext, Tracer};
use raftlens_record::TraceContext;
use raftlens_record::model::{SpanId, TraceId};
use raftlens_record::recorder::Tee;
use tracing::{Dispatch, Span};

use crate::host::Host;

/// The host's context of a span is kept for at least this many later ones: about as many spans as a
/// one-line chart holds.
const KEPT_CONTEXTS: usize = 1 << 18;

/// Returns the value of `ClusterConfig::tracer` for a program that installs its own subscriber: a flight
/// recorder, or a layer of `tracing-opentelemetry` 0.34.
///
/// Without it, the trace of a read ends at `route`, because no context reaches the Raft thread.
///
/// ```
/// let mut config = raftlens_cluster::ClusterConfig::new("data", Vec::new());
/// config.tracer = raftlens_cluster::tracer();
/// ```
// Without the feature, it would compile below OpenTelemetry and silently pass no context.
#[cfg(feature = "otel")]
pub fn tracer() -> Tracer {
    default_subscriber_tracer()
}

/// Returns the tracer of a cluster whose spans go to the default subscriber.
pub(crate) fn default_subscriber_tracer() -> Tracer {
    Tracer::new(RecordedIds)
}

/// Gives the store the IDs with which its spans are recorded.
struct RecordedIds;

impl Propagator for RecordedIds {
    fn context_of(&self, span: &Span) -> Option<StoreContext> {
        let TraceContext { trace_id, span_id, flags } = TraceContext::of(span)?;
        Some(StoreContext { trace_id: trace_id.0, span_id: span_id.0, flags })
    }

    fn link(&self, span: &Span, from: StoreContext, kind: HandOver) {
        TraceContext::link(span, from_store(from), kind.as_str());
    }

    fn follow(&self, span: &Span, from: StoreContext, kind: HandOver) {
        TraceContext::follow(span, from_store(from), kind.as_str());
    }
}

/// Returns the tracer of a cluster whose spans go to `tee`.
pub(crate) fn tee_tracer(tee: Tee<Host>) -> Tracer {
    Tracer::new(TeeIds::default()).with_subscriber(Dispatch::new(tee))
}

/// Gives the store the IDs of the recording, and repeats each link with the IDs of the host, if it has any.
#[derive(Default)]
struct TeeIds(Mutex<HostContexts>);

/// The host's context for each recorded one, in two generations. A link may name a span that has closed.
#[derive(Default)]
struct HostContexts {
    recent: HashMap<StoreContext, StoreContext>,
    older: HashMap<StoreContext, StoreContext>,
}

impl HostContexts {
    fn insert(&mut self, recorded: StoreContext, of_host: StoreContext) {
        if self.recent.len() >= KEPT_CONTEXTS {
            self.older = std::mem::take(&mut self.recent);
        }
        self.recent.insert(recorded, of_host);
    }

    fn get(&self, recorded: StoreContext) -> Option<StoreContext> {
        self.recent.get(&recorded).or_else(|| self.older.get(&recorded)).copied()
    }
}

impl TeeIds {
    fn contexts(&self) -> MutexGuard<'_, HostContexts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls `act` with each copy of `span`, and with `from` as the subscriber of that copy knows it.
    fn for_each_copy(&self, span: &Span, from: StoreContext, act: impl Fn(&Span, StoreContext)) {
        act(span, from);

        let of_host = self.contexts().get(from);
        if let Some((copy, from)) = Host::copy_of(span).zip(of_host) {
            act(&copy, from);
        }
    }
}

impl Propagator for TeeIds {
    fn context_of(&self, span: &Span) -> Option<StoreContext> {
        let context = RecordedIds.context_of(span)?;
        if let Some(of_host) = Host::copy_of(span).and_then(|copy| RecordedIds.context_of(&copy)) {
            self.contexts().insert(context, of_host);
        }
        Some(context)
    }

    fn link(&self, span: &Span, from: StoreContext, kind: HandOver) {
        self.for_each_copy(span, from, |span, from| RecordedIds.link(span, from, kind));
    }

    fn follow(&self, span: &Span, from: StoreContext, kind: HandOver) {
        self.for_each_copy(span, from, |span, from| RecordedIds.follow(span, from, kind));
    }
}

fn from_store(StoreContext { trace_id, span_id, flags }: StoreContext) -> TraceContext {
    TraceContext { trace_id: TraceId(trace_id), span_id: SpanId(span_id), flags }
}
