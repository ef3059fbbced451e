//! Reads the result of TiDB's `TRACE format='row'`: one row per span, with tree-drawing characters
//! before the name that show its parent.
//!
//! ```text
//! | operation               | startTS         | duration  |
//! | trace                   | 17:03:31.938237 | 886.086µs |
//! |   ├─session.ExecuteStmt | 17:03:31.938247 | 507.812µs |
//! ```
//!
//! Rows have a time of day but no date, so they are dated today.

use std::time::{SystemTime, UNIX_EPOCH};

use raftlens_formats::internal::format::{
    Builder, InputPrefix, LineReader, duration_ns, fnv1a_128, foreign_span_id, new_span, timestamp,
};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::{Attribute, SpanId, SpanKind, TraceId, Value};

use super::tidb_trace::{SERVICE, name_of};

/// The lowercase column names.
const COLUMNS: [&str; 3] = ["operation", "startts", "duration"];
const DAY_NS: u64 = 86_400_000_000_000;

/// Returns whether the input has this header and some rows.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    let has = |text: &str| memchr::memmem::find(input.text, text.as_bytes()).is_some();
    !input.is_json() && has("operation") && has("startTS") && has("duration")
}

/// A potential parent span.
struct Parent {
    indent: usize,
    id: SpanId,
}

/// Row-by-row reader for the trace table.
pub(crate) struct TidbTraceRows {
    /// When the day began, in nanoseconds since the Unix epoch.
    day_ns: u64,
    trace_id: TraceId,
    parents: Vec<Parent>,
    /// The cells collected so far of a row in vertical format.
    row: [String; 3],
    rows: usize,
}

impl TidbTraceRows {
    /// Creates a reader that dates rows on the day of `now`.
    pub(crate) fn new(now: SystemTime) -> Self {
        let now = now.duration_since(UNIX_EPOCH).unwrap_or_default();
        let days = now.as_secs() / 86_400;
        TidbTraceRows {
            day_ns: days.saturating_mul(DAY_NS),
            trace_id: TraceId(0),
            parents: Vec::new(),
            row: <[String; 3]>::default(),
            rows: 0,
        }
    }

    fn take(&mut self, [operation, start, duration]: [&str; 3], builder: &mut Builder) {
        let is_line = |character: char| matches!(character, ' ' | '│' | '├' | '└' | '─');
        let name = operation.trim_start_matches(is_line).trim_end();
        let indent = operation.chars().take_while(|character| is_line(*character)).count();
        let of_day = timestamp(&Value::Str(format!("1970-01-01T{start}Z").into()));
        let (Some((of_day, _)), Some(took_ns)) = (of_day, duration_ns(duration)) else { return };
        self.rows += 1;
        self.parents.retain(|parent| parent.indent < indent);
        if self.parents.is_empty() {
            self.trace_id = TraceId(fnv1a_128(&format!("{} {name} {start}", self.rows)));
        }
        let mut span = new_span();
        let (name, attributes) = name_of(name);
        span.name = builder.interner.text(name);
        for (key, value) in attributes {
            let key = builder.interner.text(key);
            span.attributes.push(Attribute { key, value });
        }
        span.trace_id = self.trace_id;
        span.span_id = SpanId(foreign_span_id(&format!("{} {name} {start}", self.rows)).0);
        span.parent_span_id = self.parents.last().map(|parent| parent.id);
        span.kind = SpanKind::Internal;
        span.start_ns = self.day_ns.saturating_add(of_day);
        span.end_ns = span.start_ns.saturating_add(took_ns);
        let service = Attribute { key: SERVICE_NAME.into(), value: Value::Str(SERVICE.into()) };
        span.resource = builder.resource(vec![service]);
        self.parents.push(Parent { indent, id: span.span_id });
        builder.traces.spans.push(span);
    }
}

impl LineReader for TidbTraceRows {
    fn line(&mut self, line: &str, builder: &mut Builder) {
        let inner = line.trim_end().strip_prefix("| ").and_then(|text| text.strip_suffix('|'));
        let separator = if inner.is_some() { '|' } else { '\t' };
        let cells: Vec<&str> = inner.unwrap_or(line).split(separator).collect();
        if let [operation, start, duration] = cells[..] {
            return self.take([operation, start.trim(), duration.trim()], builder);
        }
        // With `\G`, each column has a line of its own.
        let Some((name, value)) = line.split_once(": ") else { return };
        let name = name.trim().to_ascii_lowercase();
        let Some(column) = COLUMNS.iter().position(|alias| *alias == name) else { return };
        value.clone_into(&mut self.row[column]);
        if column + 1 == COLUMNS.len() {
            let row = std::mem::take(&mut self.row);
            self.take([&row[0], &row[1], &row[2]], builder);
        }
    }

    fn last_line(bytes: &[u8]) -> String {
        String::from_utf8_lossy(bytes).into_owned()
    }
}
