//! Writes trace events, one per line: process metadata first, then by trace and by track.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, Write};

use serde::Serialize;

use super::args::{EventArgs, EventJson, FlowEndArgs, ProcessJson, SingleField, SpanArgs};
use super::lanes::{DisplayedSpan, Parents, Step, lanes};
use super::nodes::{Node, nodes};
use super::{ANCHOR, SPAN};
use crate::export::grouping::groups;
use raftlens_model::conventions::LINK_KIND;
use raftlens_model::{Link, Span, SpanEvent, SpanId, TraceId, TraceSet, Value, find};

/// Writes all traces into one document.
pub(crate) fn document(traces: &TraceSet, output: impl Write) -> io::Result<()> {
    let spans = &traces.spans;
    let mut positions = HashMap::new();
    for (position, span) in spans.iter().enumerate() {
        positions.entry((span.trace_id, span.span_id)).or_insert(position);
    }
    let parents = Parents::new(spans, &positions);
    let (nodes, node_of) = nodes(traces, &parents);
    // Zero means unset. As the origin, it would cost all other times their nanosecond precision.
    let started = spans.iter().map(|span| span.start_ns).filter(|start_ns| *start_ns != 0);
    let times = Times { anchor_ns: started.min().unwrap_or(0) };
    let flow_ends = flow_ends(spans, &positions, times);
    let mut file =
        File { traces, nodes: &nodes, node_of: &node_of, flow_ends, times, marks: 0, output };
    file.begin()?;
    for of_trace in groups(0..spans.len(), |span| spans[*span].trace_id) {
        for of_node in groups(of_trace, |span| node_of[*span]) {
            let seen = of_node.into_iter().map(|span| times.seen(span, &spans[span])).collect();
            for (number, steps) in lanes(seen, &parents).iter().enumerate() {
                file.lane(number, steps)?;
            }
        }
    }
    file.output.write_all(b"\n]}\n")?;
    file.output.flush()
}

/// Converts times since 1970 to file times, and checks which of them round-trip.
#[derive(Clone, Copy)]
pub(super) struct Times {
    anchor_ns: u64,
}

impl Times {
    /// Beyond this, microseconds in a double lose their nanoseconds.
    const MAX_EXACT_NS: u64 = 1 << 52;

    pub(super) fn relative(self, time_ns: u64) -> u64 {
        time_ns.saturating_sub(self.anchor_ns)
    }

    pub(super) fn is_exact(self, time_ns: u64) -> bool {
        time_ns >= self.anchor_ns && self.relative(time_ns) <= Self::MAX_EXACT_NS
    }

    pub(super) fn seen(self, span: usize, of: &Span) -> DisplayedSpan {
        let start_ns = self.relative(of.start_ns);
        DisplayedSpan { span, start_ns, end_ns: self.relative(of.end_ns).max(start_ns) }
    }

    /// Clamps `time_ns` to the interval that a viewer shows for the span.
    pub(super) fn inside(self, time_ns: u64, span: &Span) -> u64 {
        let seen = self.seen(0, span);
        self.relative(time_ns).clamp(seen.start_ns, seen.end_ns)
    }
}

/// One end of a link, drawn inside a span.
struct FlowEnd<'a> {
    id: usize,
    time_ns: u64,
    is_source: bool,
    link: &'a Link,
}

/// Returns the flow endpoints, by span, of all links whose target is in the set.
fn flow_ends<'a>(
    spans: &'a [Span],
    positions: &HashMap<(TraceId, SpanId), usize>,
    times: Times,
) -> HashMap<usize, Vec<FlowEnd<'a>>> {
    let mut flow_ends: HashMap<usize, Vec<FlowEnd<'_>>> = HashMap::new();
    let mut id = 0;
    for (position, span) in spans.iter().enumerate() {
        let time_ns = times.relative(span.start_ns);
        for link in &span.links {
            let Some(source) = positions.get(&(link.trace_id, link.span_id)) else { continue };
            id += 1;
            let leaves_ns = times.inside(span.start_ns, &spans[*source]);
            let mut flow_end = |of: usize, time_ns: u64, is_source: bool| {
                flow_ends.entry(of).or_default().push(FlowEnd { id, time_ns, is_source, link });
            };
            flow_end(*source, leaves_ns, true);
            flow_end(position, time_ns, false);
        }
    }
    flow_ends
}

struct File<'a, W> {
    traces: &'a TraceSet,
    nodes: &'a [Node],
    node_of: &'a [usize],
    flow_ends: HashMap<usize, Vec<FlowEnd<'a>>>,
    times: Times,
    /// Number of marks so far.
    marks: usize,
    output: W,
}

/// Pending events of a track's open spans, ordered by time and then by insertion.
type Marks<'a> = BTreeMap<(u64, usize), (usize, Mark<'a>)>;

enum Mark<'a> {
    Event(usize, &'a SpanEvent),
    FlowEnd(FlowEnd<'a>),
}

/// An event's position: its phase, track number, span and file time.
#[derive(Clone, Copy)]
struct EventPosition {
    phase: char,
    lane: usize,
    span: usize,
    time_ns: u64,
}

impl<'a, W: Write> File<'a, W> {
    fn begin(&mut self) -> io::Result<()> {
        let anchor_ns = self.times.anchor_ns;
        write!(
            self.output,
            "{{\"displayTimeUnit\":\"ns\",\"otherData\":{{\"producer\":\"raftlens\",\
             \"{ANCHOR}\":\"{anchor_ns}\"}},\"traceEvents\":["
        )?;
        for (index, node) in self.nodes.iter().enumerate() {
            self.output.write_all(if index == 0 { b"\n" } else { b",\n" })?;
            let resource = self.traces.resources.get(node.resource as usize);
            let attributes = resource.map_or(&[][..], |resource| &resource.attributes);
            let process = ProcessJson { pid: index + 1, name: &node.name, attributes };
            serde_json::to_writer(&mut self.output, &process)?;
        }
        Ok(())
    }

    fn lane(&mut self, lane: usize, steps: &[Step]) -> io::Result<()> {
        let traces = self.traces;
        let mut marks = Marks::new();
        for step in steps {
            let (Step::Begin(position) | Step::End(position)) = *step;
            let span = &traces.spans[position];
            let seen = self.times.seen(position, span);
            if *step == Step::Begin(position) {
                self.marks_before(seen.start_ns, lane, &mut marks)?;
                let at = EventPosition { phase: 'b', lane, span: position, time_ns: seen.start_ns };
                let args = SpanArgs { times: self.times, position, span };
                self.write(at, &span.name, None, &args)?;
                self.collect_marks(position, &mut marks);
            } else {
                self.marks_before(seen.end_ns.saturating_add(1), lane, &mut marks)?;
                let at = EventPosition { phase: 'e', lane, span: position, time_ns: seen.end_ns };
                self.write(at, &span.name, None, &SingleField(SPAN, position))?;
            }
        }
        Ok(())
    }

    fn collect_marks(&mut self, position: usize, marks: &mut Marks<'a>) {
        let span = &self.traces.spans[position];
        for flow_end in self.flow_ends.remove(&position).unwrap_or_default() {
            self.marks += 1;
            marks.insert((flow_end.time_ns, self.marks), (position, Mark::FlowEnd(flow_end)));
        }
        for (number, event) in span.events.iter().enumerate() {
            self.marks += 1;
            let time_ns = self.times.inside(event.time_ns, span);
            marks.insert((time_ns, self.marks), (position, Mark::Event(number, event)));
        }
    }

    fn marks_before(
        &mut self,
        until_ns: u64,
        lane: usize,
        marks: &mut Marks<'a>,
    ) -> io::Result<()> {
        while let Some(first) = marks.first_entry().filter(|first| first.key().0 < until_ns) {
            let ((time_ns, _), (span, mark)) = first.remove_entry();
            let at = EventPosition { phase: 'n', lane, span, time_ns };
            match mark {
                Mark::Event(number, event) => {
                    let displayed_ns = time_ns;
                    let args = EventArgs { times: self.times, span, number, event, displayed_ns };
                    self.write(at, &event.name, None, &args)?;
                }
                Mark::FlowEnd(flow_end) => {
                    let kind = find(&flow_end.link.attributes, LINK_KIND).and_then(Value::as_str);
                    let name = kind.unwrap_or("link");
                    self.write(at, name, Some(&flow_end), &FlowEndArgs(span))?;
                }
            }
        }
        Ok(())
    }

    fn write(
        &mut self,
        at: EventPosition,
        name: &str,
        flow_end: Option<&FlowEnd<'_>>,
        args: &impl Serialize,
    ) -> io::Result<()> {
        let node = self.node_of[at.span];
        let trace_id = self.traces.spans[at.span].trace_id;
        let event = EventJson {
            ph: at.phase,
            cat: &self.nodes[node].name,
            id: match at.lane {
                0 => trace_id.to_string(),
                lane => format!("{trace_id}.{lane}"),
            },
            pid: node + 1,
            // Viewers require a thread id, and Perfetto treats zero as the idle thread.
            tid: node + 1,
            ts: at.time_ns as f64 / 1000.0,
            name,
            bind_id: flow_end.map(|flow_end| format!("{:#x}", flow_end.id)),
            flow_out: flow_end.filter(|flow_end| flow_end.is_source).map(|_| true),
            flow_in: flow_end.filter(|flow_end| !flow_end.is_source).map(|_| true),
            args,
        };
        self.output.write_all(b",\n")?;
        Ok(serde_json::to_writer(&mut self.output, &event)?)
    }
}
