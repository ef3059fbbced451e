//! Label and tooltip text for nodes and edges, shared by all output formats.

use raftlens_model::internal::text::truncated;

use crate::graph::collapsed_group::{CollapsedGroup, GroupMember};
use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowNode, Flowchart, NodeId, NodeKind};
use crate::graph::provenance::{Presence, Provenance};
use crate::graph::style::MEASUREMENT_SIZE;
use crate::graph::text::{has_right_to_left, printable, wrap_at_spaces};
use crate::graph::units;

/// Maximum tooltip length, in characters; no real name is longer.
const MAX_LENGTH: usize = 4_000;
/// Width of a note in a chart of spans, in points. Three nodes with notes then fit a page.
pub const NOTE_WIDTH: f64 = 290.0;

/// Width of a condition in DOT, in points: three quarters of a column of text.
pub const CONDITION_WIDTH: f64 = 560.0;

/// Returns the lines below a node's title: measurements, then notes.
pub(crate) fn subtitle_lines(graph: &Flowchart, id: NodeId) -> Vec<String> {
    let node = graph.node(id);
    let mut lines = match graph.route_map() {
        Some(map) => map.lines(id),
        None => Vec::from_iter(measurements(graph, id)),
    };
    for note in node.note.iter().flat_map(|note| note.split('\n')) {
        // In a tree, only the SVG writer has broken a note into lines. The name of a further step stays whole.
        if graph.is_tree() && !note.starts_with('→') {
            lines.extend(wrap_at_spaces(note, MEASUREMENT_SIZE, NOTE_WIDTH));
        } else {
            lines.push(note.to_owned());
        }
    }

    if let Some(context) = graph.timings.contexts.get(&id) {
        lines.extend(context.quote.lines().map(str::to_owned));
        lines.extend(context.database.iter().map(|name| format!("database: {name}")));
        if !context.qualifier.is_empty() {
            lines.push(format!("in {}", context.qualifier.trim_end_matches([':', '.', ' '])));
        }
    }
    lines
}

/// Returns the figures of a node in a tree: its database, its count with its time, and its undrawn callees.
pub(crate) fn figures(graph: &Flowchart, id: NodeId) -> Vec<String> {
    let Some(context) = graph.timings.contexts.get(&id) else {
        return Vec::from_iter(measurements(graph, id));
    };
    let figures = context.database.iter().chain([&context.figure, &context.more]);
    figures.filter(|text| !text.is_empty()).cloned().collect()
}

/// Returns the line with the measurements of a node.
pub(crate) fn measurements(graph: &Flowchart, id: NodeId) -> Option<String> {
    if let Some(line) = graph.annotations.figures.get(&graph.node(id).identity) {
        return line.clone();
    }
    match graph.timings.contexts.get(&id) {
        Some(context) => context.measurement.clone(),
        None if graph.annotations.omits_times => {
            let calls = graph.node(id).calls;
            (calls > 1).then(|| format!("{}×", units::count(calls)))
        }
        None => measurement_line(graph.node(id)),
    }
}

/// Formats a node's count, p50 and p99 as one line.
pub(crate) fn measurement_line(node: &FlowNode) -> Option<String> {
    if node.calls == 0 {
        return None;
    }
    let calls = format!("{}×", units::count(node.calls));
    match units::p50_p99(&node.latency) {
        Some(time) if node.calls == 1 => Some(time),
        Some(times) => Some(format!("{calls} · {times}")),
        None if node.calls == 1 && node.kind == NodeKind::Variable => None,
        None => Some(calls),
    }
}

/// Returns an edge's label: its text, then count, p50 and p99; empty if it has none of them.
/// A chart of spans has the same labels in every format.
pub(crate) fn edge_label(graph: &Flowchart, id: EdgeId, head: NodeId) -> Vec<String> {
    if graph.is_from_spans() {
        return distinct_edge_label(graph, id, head);
    }

    let edge = graph.edge(id);
    let mut lines: Vec<String> = edge.words.iter().map(|line| truncate(line)).collect();
    if edge.count == 0 {
        return lines;
    }
    lines.push(format!("{}×", units::count(edge.count)));
    lines.extend(units::p50_p99(&edge.latency));
    lines
}

/// Like [`edge_label`], without the figures that the edge's head shows: the count of an edge that
/// brings all its calls, and the latency of a call.
pub(crate) fn distinct_edge_label(graph: &Flowchart, id: EdgeId, head: NodeId) -> Vec<String> {
    let (edge, head) = (graph.edge(id), graph.node(head));
    let mut lines: Vec<String> = edge.words.iter().map(|line| truncate(line)).collect();

    // An entry point that calls shared code once has that count itself.
    let is_on_tail = graph.is_tree() && edge.count == graph.tail(id).calls;
    if edge.count > 0 && edge.count != head.calls && !is_on_tail && !graph.annotations.omits_counts
    {
        lines.push(format!("{}×", units::count(edge.count)));
    }
    let is_on_head = graph.is_tree()
        || edge.kind == EdgeKind::Call && (head.latency.count() > 0 || edge.count == head.calls);
    let is_untimed = graph.annotations.omits_times || graph.timings.untimed_edges.contains(&id);
    if edge.count > 0 && !is_on_head && !is_untimed {
        lines.extend(units::p50_p99(&edge.latency));
    }
    lines
}

/// Returns a node's tooltip.
pub(crate) fn node_tooltip(graph: &Flowchart, id: NodeId) -> Vec<String> {
    let node = graph.node(id);
    if let Some(text) = node.authored.as_ref().and_then(|authored| authored.tooltip.as_deref()) {
        return vec![truncate(text)];
    }
    let mut lines = vec![isolate_bidi(&node.identity)];
    if !node.owner.is_empty() {
        lines.push(format!("in {}", isolate_bidi(&node.owner.join(" / "))));
    }
    if let NodeKind::Struct { fields } = &node.kind {
        lines.push(format!("fields: {}", isolate_bidi(&fields.join(", "))));
    }
    if let Some(file) = &node.file {
        let line = node.line.map(|line| format!(":{line}")).unwrap_or_default();
        lines.push(format!("{}{line}", truncate(file)));
    }
    lines.extend(node.note.iter().flat_map(|note| note.split('\n')).map(truncate));
    lines.extend(provenance_line(node.provenance, node.seen));
    if node.calls > 0 {
        lines.push(latency_line(node.calls, "executed", &node.latency));
    }
    lines.extend(
        graph.timings.contexts.get(&id).into_iter().flat_map(|context| context.tooltip.clone()),
    );
    lines
}

/// Returns the tooltip of a node that has these lines in place of its measurements.
pub(crate) fn node_tooltip_with(node: &FlowNode, lines: Vec<String>) -> Vec<String> {
    let mut lines = Vec::from_iter(lines.iter().map(|line| isolate_bidi(line)));
    if let Some(file) = &node.file {
        let line = node.line.map(|line| format!(":{line}")).unwrap_or_default();
        lines.push(format!("{}{line}", truncate(file)));
    }
    lines
}

/// Maximum number of members listed in a collapsed group's tooltip.
const MAX_MEMBERS: usize = 20;

/// Returns the additional tooltip lines of a collapsed group.
pub(crate) fn group_tooltip(group: &CollapsedGroup) -> Vec<String> {
    let member = |member: &GroupMember| {
        let sign = if member.is_sampled { "≥ " } else { "" };
        let calls = match member.calls {
            0 => String::new(),
            calls => {
                format!(" {}×, {sign}{}", units::count(calls), units::duration(member.total_ns))
            }
        };
        format!("{}{calls}", isolate_bidi(&member.identity))
    };
    let mut lines: Vec<String> = group.members.iter().take(MAX_MEMBERS).map(member).collect();
    if group.members.len() > MAX_MEMBERS {
        let more = units::count((group.members.len() - MAX_MEMBERS) as u64);
        lines.push(format!("and {more} more"));
    }
    lines
}

/// Returns the tooltip of an edge between these endpoints.
pub(crate) fn edge_tooltip(
    graph: &Flowchart,
    id: EdgeId,
    ends: (&FlowNode, &FlowNode),
) -> Vec<String> {
    let edge = graph.edge(id);

    // The field follows its record, as in `RaftCommand . term`.
    let field = |port: &Option<String>| {
        port.as_ref().map(|port| format!(" . {}", isolate_bidi(port))).unwrap_or_default()
    };
    let tail = format!("{}{}", isolate_bidi(&ends.0.identity), field(&edge.from_port));
    let head = format!("{}{}", isolate_bidi(&ends.1.identity), field(&edge.to_port));
    let verb = match edge.kind {
        EdgeKind::Call => "call",
        EdgeKind::Data => "data",
    };
    let via =
        edge.via.as_ref().map(|via| format!(" via {}", isolate_bidi(via))).unwrap_or_default();
    let mut lines = vec![format!("{tail} → {head}"), format!("{verb}{via}")];
    let details = graph.timings.edge_tooltips.get(&id).into_iter().flatten();
    lines.extend(edge.words.iter().chain(details).map(|line| isolate_bidi(line)));
    lines.extend(provenance_line(edge.provenance, edge.seen));
    if edge.count > 0 {
        lines.push(latency_line(edge.count, "traversed", &edge.latency));
    }
    lines
}

/// Describes the provenance, if set.
fn provenance_line(provenance: Provenance, seen: Option<Presence>) -> Option<String> {
    let text = match seen {
        Some(seen) => seen.description(),
        None => provenance.description().to_owned(),
    };
    (!text.is_empty()).then_some(text)
}

/// Formats `executed 3×, p50 1.20 µs, p99 4.00 µs`, or only the count if there are no latencies.
fn latency_line(count: u64, verb: &str, latency: &crate::graph::latency::Latency) -> String {
    let frequency = format!("{verb} {}×", units::count(count));
    match (latency.p50_ns(), latency.p99_ns()) {
        (Some(only), _) if latency.count() == 1 => {
            format!("{frequency}, {}", units::duration(only))
        }
        (Some(p50), Some(p99)) => {
            format!("{frequency}, p50 {}, p99 {}", units::duration(p50), units::duration(p99))
        }
        _ => frequency,
    }
}

/// Truncates overlong `text` and removes bidirectional control characters.
pub fn truncate(text: &str) -> String {
    printable(&truncated(text, MAX_LENGTH, "…"))
}

/// Like [`truncate`], and isolates a right-to-left name from the surrounding text.
fn isolate_bidi(text: &str) -> String {
    let text = truncate(text);
    if has_right_to_left(&text) { format!("\u{2068}{text}\u{2069}") } else { text }
}
