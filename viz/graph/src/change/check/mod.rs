//! Checks a chart against the source code and a recorded run, and lists the differences.
//!
//! A node is looked up in the code by `code`, else `id`, else its DOT name. It may be a function,
//! type, variant, field or constant; a node of class `external` is outside the source. An edge from
//! a function must be backed by a call, either direct or through at most [`CheckOptions::through`]
//! functions that the chart omits. An edge to a type, variant or field is backed by a reference in
//! the function or in its caller; an edge to an external node, by a call of that name. Data edges
//! and edges from non-function nodes cannot be verified against code, and are only counted.
//!
//! Conversely, a direct call between two charted functions should appear as an edge, or as a path
//! through branch and value nodes, and so should every call between two of its nodes that a run
//! recorded. Calls resolved by name only, and calls made by a log statement or span, are not
//! required, and neither is any call in a saved call tree, which is a selection.

mod code;
mod fix;
mod rename;

use std::collections::HashSet;
use std::fmt;

#[doc(hidden)]
pub use self::Mismatch as Fault;
#[doc(hidden)]
pub use fix::Fixed as Mended;
pub use fix::{Fixed, fix};

use crate::graph::flow_graph::{EdgeKind, FlowGraph, NodeKind};
use crate::input::chart::{Chart, ChartEdge, ChartNode};
use crate::input::from_source::SourceGraph;
use code::{Item, SourceIndex};

/// Options of a chart check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckOptions {
    /// Maximum number of uncharted functions on the call path behind one edge.
    pub through: usize,
    /// Whether direct calls in the code must be drawn.
    pub complete: bool,
}

impl Default for CheckOptions {
    fn default() -> Self {
        CheckOptions { through: 2, complete: true }
    }
}

/// A mismatch between a chart and the code or a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mismatch {
    /// A node whose name is not in the code.
    NoCode {
        /// Index of the node.
        of: usize,
        /// Its name in the chart.
        name: String,
        /// Its probable new name and file.
        now: Option<(String, String)>,
    },
    /// A node whose code is in a different file than its URL names.
    Moved {
        /// Index of the node.
        of: usize,
        /// Its name in the chart.
        name: String,
        /// The file according to the chart.
        from: String,
        /// The actual file.
        to: String,
    },
    /// An edge without a call.
    NoCall {
        /// Index of the edge.
        of: usize,
        /// Its tail.
        from: String,
        /// Its head.
        to: String,
    },
    /// A call in the code without an edge.
    NotDrawn {
        /// Indices of the nodes.
        of: (usize, usize),
        /// Its tail.
        from: String,
        /// Its head.
        to: String,
        /// The call site.
        place: String,
    },
    /// An edge that a run traversed but the chart lacks.
    Taken {
        /// Indices of the nodes.
        of: (usize, usize),
        /// Its tail.
        from: String,
        /// Its head.
        to: String,
        /// Traversal count.
        count: u64,
    },
}

impl Mismatch {
    /// Returns a machine-readable name for the fault kind.
    pub fn kind(&self) -> &'static str {
        match self {
            Mismatch::NoCode { .. } => "no-code",
            Mismatch::Moved { .. } => "moved",
            Mismatch::NoCall { .. } => "no-call",
            Mismatch::NotDrawn { .. } => "not-drawn",
            Mismatch::Taken { .. } => "taken",
        }
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Mismatch::NoCode { name, now: Some((new_name, file)), .. } => {
                write!(f, "node {name} is not in the code; was it renamed to {new_name} in {file}?")
            }
            Mismatch::NoCode { name, now: None, .. } => {
                write!(f, "node {name} is not in the code; correct or remove it")
            }
            Mismatch::Moved { name, from, to, .. } => {
                write!(f, "node {name} links to {from}, but is defined in {to}")
            }
            Mismatch::NoCall { from, to, .. } => {
                write!(f, "edge {from} -> {to} has no call in the code")
            }
            Mismatch::NotDrawn { from, to, place: call_site, .. } => {
                write!(f, "call {from} -> {to} ({call_site}) has no edge in the chart")
            }
            Mismatch::Taken { from, to, count, .. } => {
                write!(f, "traced call {from} -> {to} ({count}×) has no edge in the chart")
            }
        }
    }
}

/// The result of checking one chart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckReport {
    /// Mismatches: nodes, then edges, in chart order.
    pub faults: Vec<Mismatch>,
    /// Number of nodes found.
    pub boxes: usize,
    /// Number of edges found.
    pub arrows: usize,
    /// Number of edges that cannot be verified: data edges, and edges from non-function nodes.
    pub not_checked: usize,
}

/// Checks `chart` against the code and, if given, against a recorded run.
pub fn check(
    chart: &Chart,
    source: &SourceGraph,
    run: Option<&FlowGraph>,
    options: CheckOptions,
) -> CheckReport {
    let source_index = SourceIndex::new(source);
    let mut report = CheckReport::default();
    let found: Vec<Vec<Item>> = chart
        .boxes
        .iter()
        .map(|chart_node| source_index.find_in(code_name(chart_node), &chart_node.owner))
        .collect();
    for (index, chart_node) in chart.boxes.iter().enumerate() {
        match check_node(&source_index, index, chart_node, &found[index]) {
            Some(Mismatch::NoCode { of, name, .. }) => {
                let now = rename::find(chart, &source_index, of, &found, options.through);
                report.faults.push(Mismatch::NoCode { of, name, now });
            }
            Some(mismatch) => report.faults.push(mismatch),
            None => report.boxes += 1,
        }
    }
    let charted: HashSet<usize> = found.iter().flat_map(|items| functions(items)).collect();
    for (index, edge) in chart.arrows.iter().enumerate() {
        match is_backed_by_code(chart, &source_index, index, options.through, &found, &charted) {
            None => report.not_checked += 1,
            Some(true) => report.arrows += 1,
            Some(false) => report.faults.push(Mismatch::NoCall {
                of: index,
                from: chart.boxes[edge.from].id.clone(),
                to: chart.boxes[edge.to].id.clone(),
            }),
        }
    }
    if options.complete && !chart.boxes.iter().any(is_step) {
        report.faults.extend(undrawn_calls(chart, &source_index, &found));
    }
    report.faults.extend(run.map(|run| undrawn_traced_calls(chart, run)).unwrap_or_default());
    report
}

/// Returns a node's name in the code.
fn code_name(chart_node: &ChartNode) -> &str {
    let name = chart_node.code.as_deref().unwrap_or(&chart_node.id);
    // A call tree numbers the nodes that share a name.
    name.split(" #").next().unwrap_or(name)
}

/// Whether a node is a step of a call tree, which draws a selection of the calls.
fn is_step(chart_node: &ChartNode) -> bool {
    chart_node.classes.iter().any(|class| class == "step")
}

/// Whether the code backs an edge of a call tree. It may run through the functions of a `via` note, or
/// stand for a call in a closure that a function further up has passed down.
fn is_step_backed(
    chart: &Chart,
    index: &SourceIndex<'_>,
    edge: &ChartEdge,
    found: &[Vec<Item>],
) -> Option<bool> {
    let head = &chart.boxes[edge.to];
    if found[edge.to].is_empty() && !head.is_external() {
        return None;
    }
    // A record may be built by a constructor, or only be passed on.
    if head.kind != NodeKind::Function {
        return None;
    }

    let mut tails = vec![edge.from];
    while let Some(above) = chart
        .arrows
        .iter()
        .find(|above| tails.last() == Some(&above.to) && !tails.contains(&above.from))
    {
        if !functions(&found[above.to]).iter().any(|function| index.calls_value(*function)) {
            break;
        }
        tails.push(above.from);
    }
    let tails: Vec<usize> = tails.iter().flat_map(|tail| functions(&found[*tail])).collect();

    let is_first = chart.arrows.iter().find(|other| other.to == edge.to) == Some(edge);
    let max_hops = if is_first && !head.title.contains(" via ") { 0 } else { usize::MAX };
    let reach = index.reach(&tails, max_hops, &HashSet::new());
    Some(match head.is_external() {
        true => index.calls_external(&reach, last_segment(code_name(head))),
        false => found[edge.to].iter().any(|item| reach.contains(*item)),
    })
}

fn last_segment(name: &str) -> &str {
    name.rsplit("::").next().unwrap_or(name)
}

fn functions(items: &[Item]) -> Vec<usize> {
    let functions = items.iter().filter_map(|item| match item {
        Item::Function(index) => Some(*index),
        Item::Name(_) => None,
    });
    functions.collect()
}

fn check_node(
    source_index: &SourceIndex<'_>,
    index: usize,
    chart_node: &ChartNode,
    found: &[Item],
) -> Option<Mismatch> {
    let name = code_name(chart_node);
    if chart_node.is_external() || name.ends_with("{closure}") || name.ends_with(" ?") {
        return None;
    }
    let url = chart_node.url.as_deref().map(|url| url.split('#').next().unwrap_or(url));
    let file = url.filter(|url| !url.is_empty() && !url.contains("://"));
    if found.is_empty() {
        return Some(Mismatch::NoCode { of: index, name: chart_node.id.clone(), now: None });
    }
    // A returned variant links to the line that returns it.
    let file = file.filter(|_| !is_step(chart_node) || chart_node.kind != NodeKind::Variable)?;
    let is_present = found.iter().any(|item| code::is_same_file(source_index.file(*item), file));
    (!is_present).then(|| Mismatch::Moved {
        of: index,
        name: chart_node.id.clone(),
        from: file.to_owned(),
        to: source_index.file(found[0]).to_owned(),
    })
}

/// Whether the code backs an edge; `None` if that cannot be verified.
fn is_backed_by_code(
    chart: &Chart,
    source_index: &SourceIndex<'_>,
    index: usize,
    max_hops: usize,
    found: &[Vec<Item>],
    charted: &HashSet<usize>,
) -> Option<bool> {
    let edge = &chart.arrows[index];
    let (from, to) = (&chart.boxes[edge.from], &chart.boxes[edge.to]);
    let mut tails = functions(&found[edge.from]);
    let is_call = edge.kind == EdgeKind::Call && from.kind == NodeKind::Function;
    if !is_call || tails.is_empty() {
        return None;
    }
    if is_step(to) {
        return is_step_backed(chart, source_index, edge, found);
    }
    if to.is_external() {
        // An external type is used, not called.
        let reach = source_index.reach(&tails, max_hops, charted);
        return (to.kind == NodeKind::Function)
            .then(|| source_index.calls_external(&reach, last_segment(code_name(to))));
    }
    if found[edge.to].is_empty() {
        return None;
    }
    if !functions(&found[edge.to]).is_empty() {
        let reach = source_index.reach(&tails, max_hops, charted);
        return Some(found[edge.to].iter().any(|item| reach.contains(*item)));
    }
    // The target of a branch may be referenced by the caller that evaluated it, or further
    // downstream.
    let before = chart.arrows.iter().filter(|other| other.to == edge.from);
    tails.extend(before.flat_map(|other| functions(&found[other.from])));
    let reach = source_index.reach(&tails, max_hops, &HashSet::new());
    let mut heads = found[edge.to].clone();
    if matches!(to.kind, NodeKind::Struct { .. }) {
        let fields = source_index.fields(code_name(to), edge.to_port.as_deref());
        match edge.to_port {
            Some(_) => heads = fields,
            None => heads.extend(fields),
        }
    }
    Some(heads.iter().any(|item| reach.contains(*item)))
}

/// Reachability between nodes, by a direct edge or a path through branch and value nodes.
struct ChartPaths<'c> {
    chart: &'c Chart,
}

impl ChartPaths<'_> {
    fn has_path(&self, from: usize, to: usize) -> bool {
        let mut stack = vec![from];
        let mut seen = HashSet::new();
        while let Some(at) = stack.pop() {
            for edge in self.chart.arrows.iter().filter(|edge| edge.from == at) {
                let is_step = self.chart.boxes[edge.to].kind != NodeKind::Function;
                if edge.to == to {
                    return true;
                }
                if is_step && seen.insert(edge.to) {
                    stack.push(edge.to);
                }
            }
        }
        false
    }
}

/// Finds direct calls between two charted functions that have no edge.
fn undrawn_calls(chart: &Chart, index: &SourceIndex<'_>, found: &[Vec<Item>]) -> Vec<Mismatch> {
    let paths = ChartPaths { chart };
    let mut mismatches = Vec::new();
    for (from, tails) in found.iter().enumerate() {
        for (to, heads) in found.iter().enumerate() {
            if from != to
                && let Some(call_site) =
                    index.direct_call_site(&functions(tails), &functions(heads))
                && !paths.has_path(from, to)
            {
                mismatches.push(Mismatch::NotDrawn {
                    of: (from, to),
                    from: chart.boxes[from].id.clone(),
                    to: chart.boxes[to].id.clone(),
                    place: call_site,
                });
            }
        }
    }
    mismatches
}

/// Finds calls that a run made between two charted nodes that have no edge.
fn undrawn_traced_calls(chart: &Chart, run: &FlowGraph) -> Vec<Mismatch> {
    let index_of =
        |identity: &str| chart.boxes.iter().position(|chart_node| chart_node.id == identity);
    let paths = ChartPaths { chart };
    let mut seen = HashSet::new();
    let mut mismatches = Vec::new();
    // Waiting is not calling: hand-offs are not required.
    for (_, tail, head, edge) in run.edges().filter(|edge| edge.3.kind == EdgeKind::Call) {
        let (tail, head) = (run.node(tail), run.node(head));
        let (Some(from), Some(to)) = (index_of(&tail.identity), index_of(&head.identity)) else {
            continue;
        };
        if from != to && !paths.has_path(from, to) && seen.insert((from, to)) {
            mismatches.push(Mismatch::Taken {
                of: (from, to),
                from: tail.identity.clone(),
                to: head.identity.clone(),
                count: edge.count,
            });
        }
    }
    mismatches
}

#[doc(hidden)]
#[deprecated = "renamed to `fix`"]
pub fn mend(text: &str, chart: &Chart, mismatches: &[Mismatch]) -> Fixed {
    fix(text, chart, mismatches)
}

#[doc(hidden)]
#[deprecated = "renamed to `CheckReport`"]
pub type Checked = CheckReport;
