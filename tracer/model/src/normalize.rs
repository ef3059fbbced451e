//! Normalizes traces for golden tests: the same run gives the same text, regardless of ids and
//! timestamps.
//!
//! ```text
//! trace 1
//! #1 read [store-1] {key=k1}
//!   #2 propose [store-1]
//!     ! case {title=LeaseState::Expired}
//! #3 apply_reads [store-1]
//!   ~ mailbox from #2
//! ```
//!
//! Ids are renumbered, timestamps are omitted and attributes are sorted by key. Siblings are sorted
//! by content, because thread scheduling is nondeterministic. The order of equal siblings is not
//! visible.

use std::collections::HashMap;
use std::fmt::Write as _;

use crate::assemble::{Assembly, Place};
use crate::conventions::{FILE, LINE};
use crate::sorting::Order as _;
use crate::{Attribute, Status, TraceSet, Value};

/// Attributes that [`golden`] omits, because they change with every source edit or run.
const IGNORED: [&str; 3] = [FILE, LINE, "code.module.name"];

/// Returns the golden form of `traces`, without source location attributes.
pub fn golden(traces: &TraceSet) -> String {
    golden_without(traces, &IGNORED)
}

/// The golden form of `traces` without the attributes named in `ignored`.
pub fn golden_without(traces: &TraceSet, ignored: &[&str]) -> String {
    let assembly = Assembly::new(traces);
    let mut writer = GoldenWriter {
        assembly: &assembly,
        ignored,
        sort_keys: Vec::new(),
        numbers: HashMap::new(),
    };
    writer.compute_sort_keys();
    let order = writer.order();
    let mut output = String::new();
    let mut trace_id = None;
    let mut trace_number = 0;
    for (span, depth) in order {
        let current = traces.spans[span].trace_id;
        if trace_id.replace(current) != Some(current) {
            trace_number += 1;
            let _ = writeln!(output, "trace {trace_number}");
        }
        writer.write_span(&mut output, span, depth);
    }
    output
}

struct GoldenWriter<'a> {
    assembly: &'a Assembly<'a>,
    ignored: &'a [&'a str],
    /// The sort key of each span: its content and that of its descendants, without ids.
    sort_keys: Vec<String>,
    /// The number of each span in the output.
    numbers: HashMap<usize, usize>,
}

impl GoldenWriter<'_> {
    /// Fills `sort_keys`, children before parents.
    fn compute_sort_keys(&mut self) {
        self.sort_keys = vec![String::new(); self.assembly.traces().spans.len()];
        for top in self.assembly.tops() {
            for span in self.assembly.descendants(*top).into_iter().rev() {
                let mut text = self.line(span);
                for handoff in self.assembly.follows(span) {
                    let name = &self.assembly.traces().spans[handoff.from].name;
                    let _ = write!(text, "~{}{name}", handoff.kind.unwrap_or_default());
                }
                for child in self.sorted(self.assembly.children(span)) {
                    let _ = write!(text, "({})", self.sort_keys[child]);
                }
                self.sort_keys[span] = text;
            }
        }
    }

    fn sorted(&self, spans: &[usize]) -> Vec<usize> {
        let mut spans = spans.to_vec();
        // A stable sort: equal siblings stay in the order of their start.
        spans.order_by(|one, other| self.sort_keys[*one].cmp(&self.sort_keys[*other]));
        spans
    }

    /// All spans in output order with their depth, numbered.
    fn order(&mut self) -> Vec<(usize, usize)> {
        let spans = &self.assembly.traces().spans;
        let mut by_trace: HashMap<_, Vec<usize>> = HashMap::new();
        for top in self.assembly.tops() {
            by_trace.entry(spans[*top].trace_id).or_default().push(*top);
        }
        let mut groups: Vec<Vec<usize>> =
            by_trace.into_values().map(|tops| self.roots_first(&tops)).collect();
        // Break ties by start time, so that the output for one set is deterministic.
        groups.sort_by_cached_key(|tops| {
            let sort_keys: Vec<_> = tops.iter().map(|top| self.sort_keys[*top].clone()).collect();
            (sort_keys, spans[tops[0]].start_ns, tops[0])
        });
        let mut order = Vec::with_capacity(spans.len());
        for top in groups.concat() {
            let mut open = vec![(top, 0)];
            while let Some((span, depth)) = open.pop() {
                self.numbers.insert(span, order.len() + 1);
                order.push((span, depth));
                let children = self.sorted(self.assembly.children(span));
                open.extend(children.into_iter().rev().map(|child| (child, depth + 1)));
            }
        }
        order
    }

    /// Sorts root spans before the spans that were handed off within the trace.
    fn roots_first(&self, tops: &[usize]) -> Vec<usize> {
        let mut tops = self.sorted(tops);
        tops.order_by_key(|top| self.assembly.is_handed_over(*top));
        tops
    }

    fn write_span(&self, output: &mut String, span: usize, depth: usize) {
        let indent = "  ".repeat(depth);
        let _ = writeln!(output, "{indent}#{} {}", self.numbers[&span], self.line(span));
        let data = &self.assembly.traces().spans[span];
        for event in &data.events {
            let details = self.attributes(&event.attributes);
            let _ = writeln!(output, "{indent}  ! {}{details}", event.name);
        }
        for handoff in self.assembly.follows(span) {
            let kind = handoff.kind.unwrap_or("link");
            let _ = writeln!(output, "{indent}  ~ {kind} from #{}", self.numbers[&handoff.from]);
        }
        let outside = data.links.len() - self.assembly.follows(span).len();
        if outside > 0 {
            let _ = writeln!(output, "{indent}  ~ {outside} links to spans outside");
        }
    }

    /// One span without its ids, times, events and links.
    fn line(&self, span: usize) -> String {
        let traces = self.assembly.traces();
        let data = &traces.spans[span];
        let resource = traces.resources.get(data.resource as usize);
        let service = resource.and_then(|resource| resource.service_name()).unwrap_or("?");
        let mut line = format!("{} [{service}]{}", data.name, self.attributes(&data.attributes));
        match &data.status {
            Status::Unset => {}
            Status::Ok => line.push_str(" ok"),
            Status::Error(message) => {
                let _ = write!(line, " error: {message}");
            }
        }
        match self.assembly.place(span) {
            Place::Root | Place::Child(_) => {}
            Place::Orphan => line.push_str(" (orphan)"),
            Place::Ring => line.push_str(" (its own ancestor)"),
        }
        line
    }

    fn attributes(&self, attributes: &[Attribute]) -> String {
        let mut shown: Vec<_> = attributes
            .iter()
            .filter(|attribute| !self.ignored.contains(&&*attribute.key))
            .map(|attribute| format!("{}={}", attribute.key, text(&attribute.value)))
            .collect();
        shown.order();
        if shown.is_empty() { String::new() } else { format!(" {{{}}}", shown.join(", ")) }
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::Str(text) => text.to_string(),
        Value::Bool(flag) => flag.to_string(),
        Value::Int(number) => number.to_string(),
        // Keep the decimal point, so that 2.0 differs from the integer.
        Value::Double(number) => format!("{number:?}"),
        Value::Bytes(bytes) => format!("{bytes:02x?}"),
        Value::Array(values) => {
            format!("[{}]", values.iter().map(text).collect::<Vec<_>>().join(", "))
        }
        Value::Map(entries) => {
            let entries: Vec<_> = entries
                .iter()
                .map(|entry| format!("{}={}", entry.key, text(&entry.value)))
                .collect();
            format!("{{{}}}", entries.join(", "))
        }
    }
}
