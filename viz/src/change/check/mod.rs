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
//! required.

mod code;
mod fix;

use std::collections::HashSet;
use std::fmt;

#[doc(hidden)]
pub use self::Mismatch as Fault;
#[doc(hidden)]
pub use fix::Fixed as Mended;
pub use fix::{Fixed, fix};

use crate::graph::flow_graph::{EdgeKind, FlowGraph, NodeKind};
use crate::input::chart::{Chart, ChartNode};
use crate::input::from_source::SourceGraph;
use code::{Code, Thing};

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
            Mismatch::NoCode { name, now: Some((now, file)), .. } => {
                write!(f, "the box {name} is not in the code: perhaps it is {now} in {file} now")
            }
            Mismatch::NoCode { name, now: None, .. } => {
                write!(f, "the box {name} is not in the code: correct it, or remove it")
            }
            Mismatch::Moved { name, from, to, .. } => {
                write!(f, "the box {name} says {from}: it is in {to}")
            }
            Mismatch::NoCall { from, to, .. } => {
                write!(f, "the arrow {from} -> {to} has no call in the code")
            }
            Mismatch::NotDrawn { from, to, place, .. } => {
                write!(f, "the call {from} -> {to} ({place}) is no arrow of the chart")
            }
            Mismatch::Taken { from, to, count, .. } => {
                write!(
                    f,
                    "a run took {from} -> {to} ({count} times), which is no arrow of the chart"
                )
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
    let code = Code::new(source);
    let mut checked = CheckReport::default();
    let found: Vec<Vec<Thing>> =
        chart.boxes.iter().map(|of| code.find_in(name(of), &of.owner)).collect();
    for (index, of) in chart.boxes.iter().enumerate() {
        match box_fault(&code, index, of, &found[index], chart) {
            Some(fault) => checked.faults.push(fault),
            None => checked.boxes += 1,
        }
    }
    let shown: HashSet<usize> = found.iter().flat_map(|things| functions(things)).collect();
    for (index, arrow) in chart.arrows.iter().enumerate() {
        match is_kept(chart, &code, index, options.through, &found, &shown) {
            None => checked.not_checked += 1,
            Some(true) => checked.arrows += 1,
            Some(false) => checked.faults.push(Mismatch::NoCall {
                of: index,
                from: chart.boxes[arrow.from].id.clone(),
                to: chart.boxes[arrow.to].id.clone(),
            }),
        }
    }
    if options.complete {
        checked.faults.extend(not_drawn(chart, &code, &found));
    }
    checked.faults.extend(run.map(|run| taken(chart, run)).unwrap_or_default());
    checked
}

/// Returns a node's name in the code.
fn name(of: &ChartNode) -> &str {
    of.code.as_deref().unwrap_or(&of.id)
}

fn last(name: &str) -> &str {
    name.rsplit("::").next().unwrap_or(name)
}

fn functions(things: &[Thing]) -> Vec<usize> {
    let functions = things.iter().filter_map(|thing| match thing {
        Thing::Function(index) => Some(*index),
        Thing::Name(_) => None,
    });
    functions.collect()
}

fn box_fault(
    code: &Code<'_>,
    index: usize,
    of: &ChartNode,
    found: &[Thing],
    chart: &Chart,
) -> Option<Mismatch> {
    if of.is_external() {
        return None;
    }
    let url = of.url.as_deref().map(|url| url.split('#').next().unwrap_or(url));
    let file = url.filter(|url| !url.is_empty() && !url.contains("://"));
    if found.is_empty() {
        let others = chart.boxes.iter().map(name).collect();
        let now = code.renamed(name(of), file, &others);
        return Some(Mismatch::NoCode { of: index, name: of.id.clone(), now });
    }
    let file = file?;
    let is_there = found.iter().any(|thing| code::is_same_file(code.file(*thing), file));
    (!is_there).then(|| Mismatch::Moved {
        of: index,
        name: of.id.clone(),
        from: file.to_owned(),
        to: code.file(found[0]).to_owned(),
    })
}

/// Whether the code backs an edge; `None` if that cannot be verified.
fn is_kept(
    chart: &Chart,
    code: &Code<'_>,
    index: usize,
    through: usize,
    found: &[Vec<Thing>],
    shown: &HashSet<usize>,
) -> Option<bool> {
    let arrow = &chart.arrows[index];
    let (from, to) = (&chart.boxes[arrow.from], &chart.boxes[arrow.to]);
    let mut tails = functions(&found[arrow.from]);
    let is_call = arrow.kind == EdgeKind::Call && from.kind == NodeKind::Function;
    if !is_call || tails.is_empty() {
        return None;
    }
    if to.is_external() {
        // An external type is used, not called.
        let reach = code.reach(&tails, through, shown);
        return (to.kind == NodeKind::Function).then(|| code.calls_outside(&reach, last(name(to))));
    }
    if found[arrow.to].is_empty() {
        return None;
    }
    if !functions(&found[arrow.to]).is_empty() {
        let reach = code.reach(&tails, through, shown);
        return Some(found[arrow.to].iter().any(|thing| reach.has(*thing)));
    }
    // The target of a branch may be referenced by the caller that evaluated it, or further
    // downstream.
    let before = chart.arrows.iter().filter(|other| other.to == arrow.from);
    tails.extend(before.flat_map(|other| functions(&found[other.from])));
    let reach = code.reach(&tails, through, &HashSet::new());
    let mut heads = found[arrow.to].clone();
    if matches!(to.kind, NodeKind::Struct { .. }) {
        let fields = code.fields(name(to), arrow.to_port.as_deref());
        match arrow.to_port {
            Some(_) => heads = fields,
            None => heads.extend(fields),
        }
    }
    Some(heads.iter().any(|thing| reach.has(*thing)))
}

/// Reachability between nodes, by a direct edge or a path through branch and value nodes.
struct Drawn<'c> {
    chart: &'c Chart,
}

impl Drawn<'_> {
    fn has(&self, from: usize, to: usize) -> bool {
        let mut open = vec![from];
        let mut seen = HashSet::new();
        while let Some(at) = open.pop() {
            for arrow in self.chart.arrows.iter().filter(|arrow| arrow.from == at) {
                let is_step = self.chart.boxes[arrow.to].kind != NodeKind::Function;
                if arrow.to == to {
                    return true;
                }
                if is_step && seen.insert(arrow.to) {
                    open.push(arrow.to);
                }
            }
        }
        false
    }
}

/// Finds direct calls between two charted functions that have no edge.
fn not_drawn(chart: &Chart, code: &Code<'_>, found: &[Vec<Thing>]) -> Vec<Mismatch> {
    let drawn = Drawn { chart };
    let mut faults = Vec::new();
    for (from, tails) in found.iter().enumerate() {
        for (to, heads) in found.iter().enumerate() {
            if from != to
                && let Some(place) = code.direct(&functions(tails), &functions(heads))
                && !drawn.has(from, to)
            {
                faults.push(Mismatch::NotDrawn {
                    of: (from, to),
                    from: chart.boxes[from].id.clone(),
                    to: chart.boxes[to].id.clone(),
                    place,
                });
            }
        }
    }
    faults
}

/// Finds calls that a run made between two charted nodes that have no edge.
fn taken(chart: &Chart, run: &FlowGraph) -> Vec<Mismatch> {
    let place = |identity: &str| chart.boxes.iter().position(|of| of.id == identity);
    let drawn = Drawn { chart };
    let mut seen = HashSet::new();
    let mut faults = Vec::new();
    // Waiting is not calling: hand-offs are not required.
    for (_, tail, head, arrow) in run.edges().filter(|edge| edge.3.kind == EdgeKind::Call) {
        let (tail, head) = (run.node(tail), run.node(head));
        let (Some(from), Some(to)) = (place(&tail.identity), place(&head.identity)) else {
            continue;
        };
        if from != to && !drawn.has(from, to) && seen.insert((from, to)) {
            faults.push(Mismatch::Taken {
                of: (from, to),
                from: tail.identity.clone(),
                to: head.identity.clone(),
                count: arrow.count,
            });
        }
    }
    faults
}

#[doc(hidden)]
#[deprecated = "renamed to `fix`"]
pub fn mend(text: &str, chart: &Chart, faults: &[Mismatch]) -> Fixed {
    fix(text, chart, faults)
}

#[doc(hidden)]
#[deprecated = "renamed to `CheckReport`"]
pub type Checked = CheckReport;
