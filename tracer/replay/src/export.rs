//! Prepares the spans of a simulated run for a file, from which they may reach a shared Jaeger.

use std::collections::HashMap;

use raftlens_model::internal::view::Key;
use raftlens_model::{Attribute, SpanId, TraceSet, Value};

/// The attribute with the number of a request, as the event log has it.
const OPERATION: &str = "sim.op";

/// The export of one run, batch by batch.
pub struct Export {
    /// The hash of what defines the run.
    hash: u64,
    /// The number of the request of each removed client span.
    clients: HashMap<SpanId, i64>,
}

impl Export {
    /// Starts the export of the run that `definition`, such as its script, tells apart from others.
    pub fn new(definition: &str) -> Export {
        // FNV-1a, which unlike the standard hasher is the same in every build.
        let hash = definition.bytes().fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
        });
        Export { hash, clients: HashMap::new() }
    }

    /// Returns a batch as the file has it.
    pub fn prepare(&mut self, mut batch: TraceSet) -> TraceSet {
        self.remove_clients(&mut batch);
        self.make_ids_distinct(&mut batch);
        batch
    }

    /// Makes each request a root span. The simulator's own span above it ends at once, so Jaeger would
    /// find no critical path, and would name all traces alike.
    fn remove_clients(&mut self, batch: &mut TraceSet) {
        batch.spans.retain(|span| {
            let number = span.attribute(OPERATION).and_then(Value::as_int);
            self.clients.extend(number.map(|number| (span.span_id, number)));
            number.is_none()
        });

        for span in &mut batch.spans {
            if let Some(number) = span.parent_span_id.and_then(|parent| self.clients.get(&parent)) {
                span.parent_span_id = None;
                span.attributes
                    .push(Attribute { key: OPERATION.into(), value: Value::Int(*number) });
            }
        }
    }

    /// Mixes the hash into the upper half of each trace ID. Every run counts its traces from 1, so Jaeger
    /// would otherwise merge the reads of two runs.
    fn make_ids_distinct(&self, batch: &mut TraceSet) {
        for span in &mut batch.spans {
            let of_links = span.links.iter_mut().map(|link| &mut link.trace_id);
            for id in of_links.chain([&mut span.trace_id]) {
                id.0 = self.distinct_id(id.0);
            }

            let mut names_trace =
                span.attributes.iter_mut().filter(|it| it.key == Key::PoolTrace.as_str());
            if let Some(Attribute { value, .. }) = names_trace.next()
                && let Some(id) = value.as_str().and_then(|hex| u128::from_str_radix(hex, 16).ok())
            {
                *value = Value::Str(format!("{:032x}", self.distinct_id(id)).into());
            }
        }
    }

    fn distinct_id(&self, trace_id: u128) -> u128 {
        // Viewers show only the first digits, so those depend on the trace too.
        trace_id ^ u128::from(self.hash.wrapping_mul(trace_id as u64)) << 64
    }
}
