//! Compares the spans of two sets, after one has been sent over the network.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use raftlens_tracer::format;
use raftlens_tracer::model::{Span, TraceSet};

/// Reads a trace file that must be complete.
pub(crate) fn read(path: &Path) -> TraceSet {
    let file = File::open(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    format::read(BufReader::new(file)).unwrap().traces
}

/// Returns the spans sorted by id, with their resource attributes. Batching and storage may change
/// only the order.
fn sorted(traces: &TraceSet) -> Vec<(&Span, String)> {
    let resources: Vec<String> = traces
        .resources
        .iter()
        .map(|resource| {
            let mut attributes: Vec<_> =
                resource.attributes.iter().map(|attribute| format!("{attribute:?}")).collect();
            attributes.sort();
            attributes.join("; ")
        })
        .collect();
    let mut spans: Vec<_> =
        traces.spans.iter().map(|span| (span, resources[span.resource as usize].clone())).collect();
    spans.sort_by_key(|(span, _)| (span.trace_id, span.span_id));
    spans
}

/// Compares all fields of each span.
#[track_caller]
pub(crate) fn assert_same(found: &TraceSet, expected: &TraceSet) {
    let (found, expected) = (sorted(found), sorted(expected));
    for ((span, resource), (other, other_resource)) in found.iter().zip(&expected) {
        // The index of a resource is not a property of the span.
        let span = Span { resource: 0, ..(*span).clone() };
        let other = Span { resource: 0, ..(*other).clone() };
        assert_eq!(span, other);
        assert_eq!(resource, other_resource);
    }
    assert_eq!(found.len(), expected.len());
}
