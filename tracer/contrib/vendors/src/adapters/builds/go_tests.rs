//! Reads the output of `go test -json`, one test event per line. Each package is a trace, with its
//! tests as child spans.

use std::collections::HashMap;

use raftlens_formats::internal::format::{
    Builder, Chunk, InputPrefix, LenientParser, Reader, Unit, advance_by_lines, fnv1a_128,
    foreign_span_id, new_span, timestamp,
};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::internal::fault::Parsed;
use raftlens_model::{ArcStr, Attribute, Span, SpanId, Status, TraceId, Value, find};

/// Returns whether the input is `go test -json` output.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    input.lists == 0 && input.has("Action") && input.has_any(&["Package", "ImportPath"])
}

/// A running test or package.
#[derive(Clone, Copy)]
struct Running {
    start_ns: u64,
    trace_id: TraceId,
    span_id: SpanId,
}

/// Line-by-line reader for test events.
#[derive(Default)]
pub(crate) struct GoTests {
    /// By package and test; a package has no test.
    running: HashMap<(String, String), Running>,
}

impl Reader for GoTests {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        advance_by_lines(chunk, builder, max_spans, |line, builder| self.line(line, builder))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        self.line(rest.bytes, builder);
        Ok(())
    }
}

impl GoTests {
    /// Parses a line, ignoring interleaved compiler output.
    fn line(&mut self, line: &[u8], builder: &mut Builder) {
        let line = line.trim_ascii();
        if line.first() != Some(&b'{') {
            return;
        }
        if let Ok(Some(Value::Map(event))) =
            LenientParser::new(line, 0, &mut builder.interner).value()
        {
            self.event(&event, builder);
        }
    }

    fn event(&mut self, event: &[Attribute], builder: &mut Builder) -> Option<()> {
        let text = |key| find(event, key).and_then(Value::as_str).unwrap_or_default();
        let (time_ns, _) = timestamp(find(event, "Time")?)?;
        let (package, test, action) = (text("Package"), text("Test"), text("Action"));
        // Before Go 1.20, there was no start event for a package.
        let enclosing = *self
            .running
            .entry((package.to_owned(), String::new()))
            .or_insert_with(|| begin(package, "", time_ns, None));
        let key = (package.to_owned(), test.to_owned());
        if action == "run" {
            self.running.insert(key, begin(package, test, time_ns, Some(enclosing.trace_id)));
            return Some(());
        }
        if !matches!(action, "pass" | "fail" | "skip") {
            return Some(());
        }
        let ended = self.running.remove(&key);
        // A skipped test did no work.
        let ended = ended.filter(|_| action != "skip" || test.is_empty())?;
        let mut span = new_span();
        span.trace_id = ended.trace_id;
        span.span_id = ended.span_id;
        span.parent_span_id = self.parent(package, test);
        span.name = builder.interner.text(if test.is_empty() { package } else { test });
        span.start_ns = ended.start_ns;
        span.end_ns = time_ns.max(ended.start_ns);
        if action == "fail" {
            span.status = Status::Error(ArcStr::default());
        }
        // A test's elapsed time excludes its wait for other tests.
        if let Some(worked_ns) = find(event, "Elapsed").and_then(seconds) {
            let key = builder.interner.text("go.test.elapsed_ms");
            let worked_ms = i64::try_from(worked_ns / 1_000_000).unwrap_or(i64::MAX);
            span.attributes.push(Attribute { key, value: Value::Int(worked_ms) });
        }
        let service = Value::Str(builder.interner.text("go test"));
        let service = Attribute { key: builder.interner.text(SERVICE_NAME), value: service };
        let resource = builder.resource(vec![service]);
        builder.traces.spans.push(Span { resource, ..span });
        Some(())
    }

    /// Returns a test's parent: the enclosing test, or its package.
    fn parent(&self, package: &str, test: &str) -> Option<SpanId> {
        let mut outer = Some(test).filter(|name| !name.is_empty())?;
        loop {
            // A subtest's name may contain slashes.
            outer = outer.rsplit_once('/').map_or("", |(outer, _)| outer);
            let found = self.running.get(&(package.to_owned(), outer.to_owned()));
            if found.is_some() || outer.is_empty() {
                return found.map(|running| running.span_id);
            }
        }
    }
}

fn begin(package: &str, test: &str, start_ns: u64, trace_id: Option<TraceId>) -> Running {
    let place = format!("{package} {test} {start_ns}");
    Running {
        start_ns,
        trace_id: trace_id.unwrap_or_else(|| TraceId(fnv1a_128(&place))),
        span_id: foreign_span_id(&place),
    }
}

fn seconds(value: &Value) -> Option<u64> {
    match value {
        Value::Int(seconds) => u64::try_from(*seconds).ok().map(|seconds| seconds * 1_000_000_000),
        Value::Double(seconds) if *seconds >= 0.0 => Some(Unit::Seconds.to_ns(*seconds)),
        _ => None,
    }
}
