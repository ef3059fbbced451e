//! Reads Playwright traces: one line for the start of each action and one for its end, in
//! milliseconds of a private clock. Either the first line or each start line relates that clock to
//! wall-clock time.
//!
//! A test produces several files in one archive: test steps, browser actions and network requests
//! ([`requests`]).

pub(crate) mod requests;

use std::collections::HashMap;

use raftlens_formats::internal::format::{
    Builder, Chunk, InputPrefix, LenientParser, Reader, fnv1a_128, foreign_span_id, new_span,
};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{Attribute, Span, SpanId, SpanKind, Status, TraceId, Value, find};

/// Returns whether the input is a Playwright trace.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    let begins_with =
        |kind: &[u8]| input.value("type").is_some_and(|value| value.starts_with(kind));
    let is_action = || begins_with(b"\"before\"") && input.has("callId");
    let is_request = || begins_with(b"\"resource-snapshot\"") && input.has("snapshot");
    input.lists == 0 && (begins_with(b"\"context-options\"") || is_action() || is_request())
}

/// Line-by-line reader for a Playwright trace.
#[derive(Default)]
pub(crate) struct PlaywrightTrace {
    /// The trace id of the whole input, which covers one test.
    trace_id: Option<TraceId>,
    /// Offset in milliseconds from its clock to time since 1970; `None` until a line supplies it.
    offset_ms: Option<f64>,
    /// Creation time of the context, on both clocks if available.
    made_ms: Option<f64>,
    resource: u32,
    /// The test's steps, by name and start time.
    steps: HashMap<String, SpanId>,
    /// Browser actions, each with the step that may be its parent.
    done_for: Vec<(usize, String)>,
    requests: Vec<Span>,
    /// The actions that have not ended, by their ids, as indices of the spans.
    open: HashMap<String, usize>,
    last_ns: u64,
}

impl Reader for PlaywrightTrace {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        _: usize,
    ) -> (usize, Parsed<()>) {
        let mut at = 0;
        while let Some(length) = memchr::memchr(b'\n', &chunk.bytes[at..]) {
            self.line(&chunk.bytes[at..=at + length], builder);
            at += length + 1;
        }
        (at, Err(Fault::cut(chunk.bytes.len())))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        self.line(&[rest.bytes, b"\n"].concat(), builder);
        Ok(())
    }

    /// Ends unfinished actions at the end of the recording.
    fn finish(&mut self, builder: &mut Builder) {
        let spans = &mut builder.traces.spans;
        for (_, index) in self.open.drain() {
            if let Some(span) = spans.get_mut(index) {
                span.end_ns = self.last_ns.max(span.start_ns);
            }
        }
        for (index, step) in self.done_for.drain(..) {
            if let (Some(span), Some(step)) = (spans.get_mut(index), self.steps.get(&step)) {
                span.parent_span_id = Some(*step);
            }
        }
        let first = spans.iter().chain(&self.requests).next();
        let name = first
            .map(|request| format!("{} {}", request.name, request.start_ns))
            .unwrap_or_default();
        let trace_id = self.trace_id.unwrap_or_else(|| TraceId(fnv1a_128(&name)));
        spans
            .iter_mut()
            .filter(|span| span.trace_id == TraceId(0))
            .for_each(|span| span.trace_id = trace_id);
        requests::place(std::mem::take(&mut self.requests), trace_id, spans);
    }

    /// Related data may be in any file of the archive, and a test has few spans.
    fn may_pause(&self) -> bool {
        false
    }
}

impl PlaywrightTrace {
    fn line(&mut self, line: &[u8], builder: &mut Builder) {
        // Most of a trace consists of page snapshots.
        const ACTIONS: [&[u8]; 5] = [
            b"\"context-options\"",
            b"\"before\"",
            b"\"after\"",
            b"\"action\"",
            b"\"resource-snapshot\"",
        ];
        let begin = &line[..line.len().min(64)];
        if !ACTIONS.iter().any(|kind| memchr::memmem::find(begin, kind).is_some()) {
            return;
        }
        let value = LenientParser::new(line, 0, &mut builder.interner).value();
        let Ok(Some(Value::Map(entries))) = value else { return };
        match find(&entries, "type").and_then(Value::as_str) {
            Some("context-options") => self.begin_context(&entries, builder),
            Some("before") => self.begin_action(&entries, builder),
            Some("after") => self.end_action(&entries, builder),
            Some("resource-snapshot") => {
                if let Some(Value::Map(entry)) = find(&entries, "snapshot") {
                    let found = requests::request(entry, self.offset_ms, &mut builder.interner);
                    self.requests.extend(found);
                }
            }
            Some("action") => {
                // Older versions have both in one line.
                let inner = match find(&entries, "metadata") {
                    Some(Value::Map(inner)) => inner,
                    _ => &entries,
                };
                self.begin_action(inner, builder);
                self.end_action(inner, builder);
            }
            _ => {}
        }
    }

    fn begin_context(&mut self, entries: &[Attribute], builder: &mut Builder) {
        let (wall, own) = (number(entries, "wallTime"), number(entries, "monotonicTime"));
        self.offset_ms = wall.zip(own).map(|(wall, own)| wall - own);
        self.made_ms = wall;
        let text = |key| find(entries, key).and_then(Value::as_str).filter(|text| !text.is_empty());
        let name = format!("{} {:?}", text("title").unwrap_or("page"), wall);
        self.trace_id.get_or_insert_with(|| TraceId(fnv1a_128(&name)));
        self.resource = service(text("browserName").unwrap_or(TEST_SERVICE), builder);
    }

    /// Updates the clock offset, if an action's start line has a wall-clock time.
    fn observe_clock(&mut self, entries: &[Attribute]) {
        /// Tolerance in milliseconds. The files of an archive may come from machines with more
        /// clock skew than this.
        const SAME_MS: f64 = 1_000.0;
        let Some(own) = number(entries, "startTime") else { return };
        let stated_offset = number(entries, "wallTime").map(|wall| wall - own);
        let differs = |offset: f64| {
            stated_offset.is_some_and(|stated_offset| (stated_offset - offset).abs() > SAME_MS)
        };
        if self.offset_ms.is_none_or(differs) {
            self.offset_ms =
                stated_offset.or(self.offset_ms).or(self.made_ms.map(|made| made - own));
        }
    }

    fn time_ns(&mut self, entries: &[Attribute], key: &str) -> Option<u64> {
        let time_ns = nanoseconds(number(entries, key)? + self.offset_ms.unwrap_or(0.0));
        self.last_ns = self.last_ns.max(time_ns);
        Some(time_ns)
    }

    fn begin_action(&mut self, entries: &[Attribute], builder: &mut Builder) {
        let text = |key| find(entries, key).and_then(Value::as_str).filter(|text| !text.is_empty());
        let Some(id) = text("callId").or_else(|| text("id")).map(str::to_owned) else { return };
        self.observe_clock(entries);
        let Some(start_ns) = self.time_ns(entries, "startTime") else { return };
        let mut span = new_span();
        let method = [text("class").or_else(|| text("type")), text("method")];
        let method = method.into_iter().flatten().collect::<Vec<_>>().join(".");
        span.name =
            builder.interner.text(text("title").or_else(|| text("apiName")).unwrap_or(&method));
        span.trace_id = self.trace_id.unwrap_or(TraceId(0));
        span.span_id = foreign_span_id(&id);
        let parent = text("parentId").or_else(|| text("stepId")).filter(|parent| *parent != id);
        span.parent_span_id = parent.map(foreign_span_id);
        (span.start_ns, span.end_ns) = (start_ns, start_ns);
        (span.kind, span.resource) = (SpanKind::Internal, self.resource);
        let step = format!("{} {:?}", span.name, number(entries, "wallTime"));
        if text("class") == Some("Test") {
            span.resource = service(TEST_SERVICE, builder);
            self.steps.insert(step, span.span_id);
        } else if span.parent_span_id.is_none() {
            self.done_for.push((builder.traces.spans.len(), step));
        }
        for key in ["method", "params"] {
            if let Some(value) = find(entries, key) {
                let key = builder.interner.text(key);
                span.attributes.push(Attribute { key, value: value.clone() });
            }
        }
        self.open.insert(id, builder.traces.spans.len());
        builder.traces.spans.push(span);
    }

    fn end_action(&mut self, entries: &[Attribute], builder: &mut Builder) {
        let id = find(entries, "callId").or_else(|| find(entries, "id")).and_then(Value::as_str);
        let index = id.and_then(|id| self.open.remove(id));
        let end_ns = self.time_ns(entries, "endTime");
        let Some(span) = index.and_then(|index| builder.traces.spans.get_mut(index)) else {
            return;
        };
        span.end_ns = end_ns.unwrap_or(span.start_ns).max(span.start_ns);
        if let Some(Value::Map(error)) = find(entries, "error") {
            // Some versions nest the error in another error.
            let inner = match find(error, "error") {
                Some(Value::Map(inner)) => inner,
                _ => error,
            };
            let message = find(inner, "message").and_then(Value::as_str).unwrap_or_default();
            span.status = Status::Error(builder.interner.text(message));
        }
    }
}

/// Service name of the test's steps.
const TEST_SERVICE: &str = "playwright";

/// The resource of a service.
fn service(name: &str, builder: &mut Builder) -> u32 {
    let value = Value::Str(builder.interner.text(name));
    builder.resource(vec![Attribute { key: SERVICE_NAME.into(), value }])
}

/// Converts milliseconds since 1970 to nanoseconds, with the precision that a double allows.
fn nanoseconds(time_ms: f64) -> u64 {
    ((time_ms.max(0.0) * 1_000.0).round() as u64).saturating_mul(1_000)
}

fn number(entries: &[Attribute], key: &str) -> Option<f64> {
    match find(entries, key)? {
        Value::Int(number) => Some(*number as f64),
        Value::Double(number) => Some(*number),
        _ => None,
    }
}
