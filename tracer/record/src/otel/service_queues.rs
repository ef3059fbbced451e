//! One export queue per service, because an OpenTelemetry exporter has a single resource.

use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use opentelemetry_sdk::trace::SpanData;
use raftlens_http::otlp::Protocol;
use raftlens_model::{Resource, Span, TraceSet};

use super::error::{ExportError, InitError};
use super::otlp;
use super::pipeline::Sink;
use super::queue::Failures;
use super::span_data::{resource, span_data};
use crate::fork::ForkMutex;

/// Maximum number of services. Spans of further services are exported under the name of the last.
const MAX_SERVICES: usize = 64;

/// Per-service export queues, created on demand.
#[derive(Debug)]
pub(super) struct ServiceQueues {
    argument: Option<(Protocol, String)>,
    failures: Failures,
    queues: ForkMutex<Vec<(Resource, Arc<dyn Sink>)>>,
}

impl ServiceQueues {
    /// Creates the queues for the endpoint in the argument or the environment, if there is one.
    pub(super) fn find(
        argument: Option<(Protocol, String)>,
        failures: Failures,
    ) -> Result<Option<Self>, InitError> {
        let first = Resource::default();
        let Some(sink) = otlp::sink(argument.as_ref(), &resource(&first), failures)? else {
            return Ok(None);
        };
        Ok(Some(ServiceQueues { argument, failures, queues: ForkMutex::new(vec![(first, sink)]) }))
    }

    fn lock(&self) -> MutexGuard<'_, Vec<(Resource, Arc<dyn Sink>)>> {
        self.queues.lock()
    }

    /// Queues spans of `traces`.
    pub(super) fn enqueue<'a>(&self, traces: &TraceSet, spans: impl Iterator<Item = &'a Span>) {
        for span in spans {
            let from = traces.resources.get(span.resource as usize);
            if let Some(queue) = self.queue_for(from.unwrap_or(&Resource::default())) {
                queue.accept(span_data(span));
            }
        }
    }

    fn queue_for(&self, from: &Resource) -> Option<Arc<dyn Sink>> {
        let mut queues = self.lock();
        let known = queues.iter().find(|(known, _)| known == from);
        if let Some((_, queue)) = known.or_else(|| queues.get(MAX_SERVICES)) {
            return Some(Arc::clone(queue));
        }
        // The settings worked for the first queue, so this fails only if no thread can be spawned.
        let queue = otlp::sink(self.argument.as_ref(), &resource(from), self.failures).ok()??;
        queues.push((from.clone(), Arc::clone(&queue)));
        Some(queue)
    }

    fn each(&self, act: impl Fn(&dyn Sink) -> Result<(), ExportError>) -> Result<(), ExportError> {
        let queues: Vec<_> = self.lock().iter().map(|(_, queue)| Arc::clone(queue)).collect();
        let outcomes: Vec<_> = queues.iter().map(|queue| act(&**queue)).collect();
        outcomes.into_iter().collect()
    }
}

impl Sink for ServiceQueues {
    /// Spans come as whole traces, through [`enqueue`](ServiceQueues::enqueue).
    fn accept(&self, _: SpanData) {}

    fn flush(&self, timeout: Duration) -> Result<(), ExportError> {
        self.each(|queue| queue.flush(timeout))
    }

    fn shutdown(&self, timeout: Duration) -> Result<(), ExportError> {
        self.each(|queue| queue.shutdown(timeout))
    }

    fn dropped(&self) -> u64 {
        self.lock().iter().map(|(_, queue)| queue.dropped()).sum()
    }
}
