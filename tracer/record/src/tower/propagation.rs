//! Reads and writes the headers of W3C Trace Context.

use http::{HeaderMap, HeaderValue};
use tracing::Span;

use crate::context::TraceContext;
use crate::recorder::{self, trace_states};

const TRACEPARENT: &str = "traceparent";
const TRACESTATE: &str = "tracestate";
/// The length of `tracestate` that W3C Trace Context asks vendors to pass on, in bytes.
const MAX_TRACESTATE_BYTES: usize = 512;
/// W3C Trace Context removes the entries above this length first, in bytes.
const LONG_ENTRY_BYTES: usize = 128;
/// Maximum number of entries in the grammar of `tracestate`.
const MAX_ENTRIES: usize = 32;

/// Makes `span` the child of the caller's span.
pub(super) fn extract(span: &Span, headers: &HeaderMap) {
    // An invalid or repeated header starts a new trace without `tracestate`, as W3C specifies.
    let mut values = headers.get_all(TRACEPARENT).iter();
    let (Some(value), None) = (values.next(), values.next()) else { return };
    let Some(parent) = value.to_str().ok().and_then(|text| text.parse().ok()) else { return };

    let state = trace_state(headers);
    if recorder::continue_from(span, parent) == Some(true) && !state.is_empty() {
        trace_states::set(span, &state);
    }
    #[cfg(feature = "otel-context")]
    crate::otel_context::continue_with_state(span, parent, &state);
}

/// Joins the `tracestate` headers. If they are too long, it drops long entries, and then the last ones.
fn trace_state(headers: &HeaderMap) -> String {
    let values = headers.get_all(TRACESTATE).iter().filter_map(|value| value.to_str().ok());
    let entries = values.flat_map(|value| value.split(',')).map(str::trim);
    let mut entries: Vec<&str> =
        entries.filter(|entry| !entry.is_empty()).take(MAX_ENTRIES).collect();

    // Every entry but the last is followed by a comma.
    while entries.iter().map(|entry| entry.len() + 1).sum::<usize>() > MAX_TRACESTATE_BYTES + 1 {
        let oversized = entries.iter().position(|entry| entry.len() > MAX_TRACESTATE_BYTES);
        let long = entries.iter().rposition(|entry| entry.len() > LONG_ENTRY_BYTES);
        entries.remove(oversized.or(long).unwrap_or(entries.len() - 1));
    }
    entries.join(",")
}

/// Writes the context of `span` into the headers of a call.
pub(super) fn inject(span: &Span, headers: &mut HeaderMap) {
    let Some(context) = TraceContext::of(span) else { return };
    let outgoing = trace_states::outgoing(span);
    // Beside the recorder, OpenTelemetry's sampler decides.
    #[cfg(feature = "otel-context")]
    let outgoing = crate::otel_context::outgoing(span).or(outgoing);
    let (flags, state) = outgoing.unwrap_or((context.flags, None));

    let parent = TraceContext { flags, ..context }.to_string();
    for (name, value) in [(TRACEPARENT, Some(parent)), (TRACESTATE, state)] {
        if let Some(value) = value.and_then(|value| HeaderValue::try_from(value).ok()) {
            headers.insert(name, value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_entry_goes_before_the_short_ones_behind_it() {
        let mut headers = HeaderMap::new();
        headers.insert(TRACESTATE, format!("a={},ot=th:8,b=c", "x".repeat(505)).parse().unwrap());
        assert_eq!(trace_state(&headers), "ot=th:8,b=c");
    }
}
