//! The generic reader: spans from consoles, backends and custom formats.

mod assumptions;
mod backends;
mod consoles;
mod custom_formats;
mod encodings;
mod inferred;
mod logged_times;
mod protobuf_text;
mod samples;
mod special_cases;
mod unrecognized;

use raftlens_formats::internal::format::read_with_notices;
use raftlens_formats::{ReadOptions, stream};
use raftlens_model::{Span, TraceSet};

const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const START_NS: u64 = 1_790_000_000_000_000_000;

/// The same span in every form: 5 ms of `GET /cart` by the service `shop`.
fn check(name: &str, text: &[u8]) -> Span {
    let (report, notices) = read_with_notices(text, ReadOptions::default());
    assert!(report.error.is_none(), "{name}: {}", report.error.unwrap());
    let TraceSet { spans, resources } = report.traces;
    let [span] = &spans[..] else { panic!("{name}: {} spans, {notices:?}", spans.len()) };
    assert_eq!(span.trace_id.to_string(), "4bf92f3577b34da6a3ce929d0e0e4736", "{name}");
    assert_eq!(span.span_id.to_string(), "00f067aa0ba902b7", "{name}");
    assert_eq!(
        span.parent_span_id.map(|id| id.to_string()).as_deref(),
        Some("53995c3f42cd8ad8"),
        "{name}"
    );
    assert_eq!(
        (&*span.name, span.start_ns, span.duration_ns()),
        ("GET /cart", START_NS, 5_000_000),
        "{name}"
    );
    assert_eq!(resources[span.resource as usize].service_name(), Some("shop"), "{name}");
    let streamed: usize = stream(text).unwrap().map(|batch| batch.unwrap().spans.len()).sum();
    assert_eq!(streamed, 1, "{name}, in batches");
    span.clone()
}
