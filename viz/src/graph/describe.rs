//! Label and tooltip text for nodes and edges, shared by all output formats.

use crate::graph::collapsed_group::{CollapsedGroup, GroupMember};
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowNode, NodeKind};
use crate::graph::provenance::{Presence, Provenance};
use crate::graph::text::{has_right_to_left, printable};
use crate::graph::units;

/// Maximum tooltip length, in characters; no real name is longer.
const MAX_LENGTH: usize = 4_000;

/// Returns the lines below a node's title: measurements, then notes.
pub(crate) fn notes(flow_box: &FlowNode) -> Vec<String> {
    let mut lines: Vec<String> = measured(flow_box).into_iter().collect();
    lines.extend(flow_box.note.iter().flat_map(|note| note.split('\n')).map(str::to_owned));
    lines
}

/// Formats a node's measurements as one line.
pub(crate) fn measured(flow_box: &FlowNode) -> Option<String> {
    if flow_box.calls == 0 {
        return None;
    }
    let calls = format!("{}×", units::count(flow_box.calls));
    match units::p50_p99(&flow_box.latency) {
        Some(times) => Some(format!("{calls} · {times}")),
        None => Some(calls),
    }
}

/// Returns an edge's label: its text, then count, p50 and p99; empty if it has none of them.
pub(crate) fn arrow_label(arrow: &FlowEdge) -> Vec<String> {
    let mut lines: Vec<String> = arrow.words.iter().map(|line| cut(line)).collect();
    if arrow.count == 0 {
        return lines;
    }
    lines.push(format!("{}×", units::count(arrow.count)));
    lines.extend(units::p50_p99(&arrow.latency));
    lines
}

/// Returns a node's tooltip.
pub(crate) fn flow_box(flow_box: &FlowNode) -> Vec<String> {
    if let Some(words) = flow_box.authored.as_ref().and_then(|authored| authored.tooltip.as_deref())
    {
        return vec![cut(words)];
    }
    let mut lines = vec![name(&flow_box.identity)];
    if !flow_box.owner.is_empty() {
        lines.push(format!("in {}", name(&flow_box.owner.join(" / "))));
    }
    if let NodeKind::Struct { fields } = &flow_box.kind {
        lines.push(format!("fields: {}", name(&fields.join(", "))));
    }
    if let Some(file) = &flow_box.file {
        let line = flow_box.line.map(|line| format!(":{line}")).unwrap_or_default();
        lines.push(format!("{}{line}", cut(file)));
    }
    lines.extend(flow_box.note.iter().flat_map(|note| note.split('\n')).map(cut));
    lines.extend(said(flow_box.provenance, flow_box.seen));
    if flow_box.calls > 0 {
        lines.push(times(flow_box.calls, "ran", &flow_box.latency));
    }
    lines
}

/// Maximum number of members listed in a collapsed group's tooltip.
const MEMBERS_MAX: usize = 20;

/// Returns the additional tooltip lines of a collapsed group.
pub(crate) fn fold(fold: &CollapsedGroup) -> Vec<String> {
    let member = |member: &GroupMember| {
        let calls = match member.calls {
            0 => String::new(),
            calls => format!(" {}×, {}", units::count(calls), units::duration(member.total_ns)),
        };
        format!("{}{calls}", name(&member.identity))
    };
    let mut lines: Vec<String> = fold.members.iter().take(MEMBERS_MAX).map(member).collect();
    if fold.members.len() > MEMBERS_MAX {
        let more = units::count((fold.members.len() - MEMBERS_MAX) as u64);
        lines.push(format!("and {more} more"));
    }
    lines
}

/// Returns the tooltip of an edge between these endpoints.
pub(crate) fn arrow(arrow: &FlowEdge, ends: (&FlowNode, &FlowNode)) -> Vec<String> {
    // The field follows its record, as in `RaftCommand . term`.
    let field = |port: &Option<String>| {
        port.as_ref().map(|port| format!(" . {}", name(port))).unwrap_or_default()
    };
    let tail = format!("{}{}", name(&ends.0.identity), field(&arrow.from_port));
    let head = format!("{}{}", name(&ends.1.identity), field(&arrow.to_port));
    let verb = match arrow.kind {
        EdgeKind::Call => "call",
        EdgeKind::Data => "data",
    };
    let via = arrow.via.as_ref().map(|via| format!(" through {}", name(via))).unwrap_or_default();
    let mut lines = vec![format!("{tail} → {head}"), format!("{verb}{via}")];
    lines.extend(arrow.words.iter().map(|line| name(line)));
    lines.extend(said(arrow.provenance, arrow.seen));
    if arrow.count > 0 {
        lines.push(times(arrow.count, "taken", &arrow.latency));
    }
    lines
}

/// Describes the provenance, if set.
fn said(provenance: Provenance, seen: Option<Presence>) -> Option<String> {
    let words = match seen {
        Some(seen) => seen.words(),
        None => provenance.words().to_owned(),
    };
    (!words.is_empty()).then_some(words)
}

/// Formats `ran 3×, p50 1.20 µs, p99 4.00 µs`, or only the count if there are no latencies.
fn times(count: u64, verb: &str, latency: &crate::graph::latency::Latency) -> String {
    let often = format!("{verb} {}×", units::count(count));
    match (latency.p50_ns(), latency.p99_ns()) {
        (Some(p50), Some(p99)) => {
            format!("{often}, p50 {}, p99 {}", units::duration(p50), units::duration(p99))
        }
        _ => often,
    }
}

/// Truncates overlong `text` and removes bidirectional control characters.
pub(crate) fn cut(text: &str) -> String {
    match text.char_indices().nth(MAX_LENGTH) {
        Some((at, _)) => format!("{}…", printable(&text[..at])),
        None => printable(text),
    }
}

/// Like [`cut`], and isolates a right-to-left name from the surrounding text.
fn name(text: &str) -> String {
    let text = cut(text);
    if has_right_to_left(&text) { format!("\u{2068}{text}\u{2069}") } else { text }
}
