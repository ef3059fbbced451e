//! The span tree of one request, with total time, self time and a bar on the request's time axis.
//!
//! Sibling spans of the same operation share a row, and so do their children, as in a flame graph.
//! Rows are expanded longest first until the table is full; what remains under a span is one row.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap, HashSet};

use raftlens_tracer::analysis::spans::last_end_ns;
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::document::Align::{Left, Right};
use raftlens_tracer::document::Table;
use raftlens_tracer::document::figures::{count, duration};
use raftlens_tracer::model::{Span, SpanKind};
use raftlens_tracer::operation_names::shape;
use raftlens_tracer::sorting::Order as _;
use raftlens_tracer::view::SpanView as _;
use raftlens_tracer::viewer::enclosed;
use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

/// Maximum number of spans shown, without and with `--verbose`.
const MAX_ROWS: [usize; 2] = [16, 500];
/// Without `--verbose`, spans under 1/N of the request are collapsed.
const NEGLIGIBLE_DIVISOR: u64 = 100;
/// A wrapper leaves less than 1/N of its parent uncovered, and has less than 1/N as self time.
const WRAPPER_DIVISOR: u64 = 10;
/// Widths in columns, so that a row fits into 100.
const BAR_WIDTH: usize = 20;
const NAME_WIDTH: usize = 56;
/// Deeper levels are not indented further.
const MAX_INDENT: usize = 10;

/// The spans of one operation under one row.
struct Node {
    spans: Vec<usize>,
    service: String,
    name: String,
    total_ns: u64,
    self_ns: u64,
    /// Levels of middleware that were merged into it.
    wrappers: usize,
    children: Vec<usize>,
    is_shown: bool,
}

struct Tree<'a> {
    assembly: &'a Assembly<'a>,
    nodes: Vec<Node>,
    /// Links can form cycles.
    seen: HashSet<usize>,
    /// The time axis.
    range_ns: (u64, u64),
    is_verbose: bool,
}

/// Returns the tree below the span `root`, whose request ends at `end_ns`.
pub(super) fn table(assembly: &Assembly<'_>, root: usize, end_ns: u64, is_verbose: bool) -> Table {
    let start_ns = assembly.traces().spans.get(root).map_or(0, |span| span.start_ns);
    let range_ns = (start_ns, end_ns.max(start_ns.saturating_add(1)));
    let mut tree =
        Tree { assembly, nodes: Vec::new(), seen: HashSet::from([root]), range_ns, is_verbose };
    let mut table = Table::new([("total", Right), ("self", Right), ("span", Left), ("", Left)]);
    if let Some(&root) = tree.group(vec![root]).first() {
        tree.expand_longest(root);
        tree.rows(table.preformatted(), root, "", &mut Vec::new());
    }
    table
}

/// Whether `reader_view` drew the span. Such spans are nested waits, and their names have no IDs.
fn is_drawn(span: &Span) -> bool {
    *span.scope_name == *enclosed::SCOPE
}

/// The service and operation of a span: `shop SELECT items`.
pub(super) fn label(assembly: &Assembly<'_>, span: &Span) -> String {
    format!("{} {}", service(assembly, span), span.operation()).trim().to_owned()
}

fn service<'a>(assembly: &Assembly<'a>, span: &Span) -> &'a str {
    let resource = assembly.traces().resources.get(span.resource as usize);
    resource.and_then(|resource| resource.service_name()).unwrap_or("")
}

impl<'a> Tree<'a> {
    fn span(&self, at: usize) -> &'a Span {
        &self.assembly.traces().spans[at]
    }

    /// Adds a node for each operation among `spans`, and returns them by start time.
    fn group(&mut self, mut spans: Vec<usize>) -> Vec<usize> {
        spans.order_by_key(|at| (self.span(*at).start_ns, *at));
        let first = self.nodes.len();
        let mut known: HashMap<(&str, String), usize> = HashMap::new();
        for at in spans {
            let span = self.span(at);
            let self_ns = self.self_ns(at);
            let (service, name) = (service(self.assembly, span), span.operation().to_string());
            let without_ids = shape(&name).filter(|_| !is_drawn(span)).unwrap_or(name.clone());
            let node = *known.entry((service, without_ids.clone())).or_insert_with(|| {
                self.nodes.push(Node {
                    spans: Vec::new(),
                    service: service.to_owned(),
                    name: name.clone(),
                    total_ns: 0,
                    self_ns: 0,
                    wrappers: 0,
                    children: Vec::new(),
                    is_shown: false,
                });
                self.nodes.len() - 1
            });
            let node = &mut self.nodes[node];
            if node.name != name {
                node.name = without_ids;
            }
            node.spans.push(at);
            node.total_ns = node.total_ns.saturating_add(span.duration_ns());
            node.self_ns = node.self_ns.saturating_add(self_ns);
        }
        (first..self.nodes.len()).collect()
    }

    /// The time of a span that none of its children covers. A caller may also have waited for work that
    /// outlives its callee.
    fn self_ns(&self, at: usize) -> u64 {
        let span = self.span(at);
        let mut below = self.assembly.children(at).to_vec();
        if span.kind == SpanKind::Client {
            let callees = std::mem::take(&mut below);
            let is_awaited = |at: &usize| self.span(*at).end_ns <= span.end_ns;
            let deeper = callees.iter().flat_map(|callee| self.assembly.descendants(*callee));
            below.extend(deeper.filter(is_awaited).chain(callees.iter().copied()));
        }
        below.order_by_key(|at| self.span(*at).start_ns);

        let (mut covered_ns, mut until_ns) = (0, span.start_ns);
        for child in below.iter().map(|child| self.span(*child)) {
            let end_ns = child.end_ns.min(span.end_ns);
            covered_ns += end_ns.saturating_sub(child.start_ns.max(until_ns));
            until_ns = until_ns.max(end_ns);
        }
        span.duration_ns().saturating_sub(covered_ns)
    }

    /// Adds the nodes of what the spans of `node` called or handed off.
    fn callees(&mut self, node: usize) -> Vec<usize> {
        let assembly = self.assembly;
        let mut below: Vec<usize> = Vec::new();
        for at in &self.nodes[node].spans {
            let followers = assembly.followers(*at).iter().map(|link| link.to).filter(|to| {
                assembly.is_handed_over(*to) && self.span(*to).trace_id == self.span(*at).trace_id
            });
            below.extend(assembly.children(*at).iter().copied().chain(followers));
        }
        below.retain(|at| self.seen.insert(*at));
        self.group(below)
    }

    /// Whether `child` only passes the time of `parent` on, as middleware does.
    fn is_wrapper(&self, parent: usize, child: usize) -> bool {
        let (parent, child) = (&self.nodes[parent], &self.nodes[child]);
        let is_internal = |at: &usize| {
            let span = self.span(*at);
            matches!(span.kind, SpanKind::Internal) && !span.has_failed()
        };
        let slack_ns = parent.total_ns / WRAPPER_DIVISOR;
        child.service == parent.service
            && child.spans.len() == parent.spans.len()
            && parent.total_ns.abs_diff(child.total_ns) < slack_ns
            && child.self_ns < slack_ns
            && child.spans.iter().all(is_internal)
    }

    /// Finds the children of a node, and merges its wrappers into it.
    fn expand(&mut self, node: usize, merges_wrappers: bool) {
        let mut children = self.callees(node);
        let mut at = 0;
        while let Some(&child) = children.get(at).filter(|_| merges_wrappers) {
            if !self.is_wrapper(node, child) {
                at += 1;
                continue;
            }
            children.swap_remove(at);
            children.extend(self.callees(child));
            let self_ns = self.nodes[child].self_ns;
            let node = &mut self.nodes[node];
            node.wrappers += 1;
            node.self_ns = node.self_ns.saturating_add(self_ns).min(node.total_ns);
        }
        children.order_by_key(|child| self.span(self.nodes[*child].spans[0]).start_ns);
        self.nodes[node].children = children;
    }

    fn expand_longest(&mut self, root: usize) {
        let (from_ns, to_ns) = self.range_ns;
        let min_ns = if self.is_verbose { 0 } else { (to_ns - from_ns) / NEGLIGIBLE_DIVISOR };
        let mut open = BinaryHeap::from([(u64::MAX, Reverse(root))]);
        for _ in 0..MAX_ROWS[usize::from(self.is_verbose)] {
            let Some((_, Reverse(node))) = open.pop() else { break };
            self.nodes[node].is_shown = true;
            self.expand(node, !self.is_verbose && !is_drawn(self.span(root)));
            for &child in &self.nodes[node].children {
                let Node { spans, total_ns, .. } = &self.nodes[child];
                // A short span matters if it failed or started work that outlasts it.
                let matters = |at: &usize| {
                    let (assembly, end_ns) = (self.assembly, self.span(*at).end_ns);

                    self.span(*at).has_failed()
                        || !assembly.followers(*at).is_empty()
                        || last_end_ns(assembly, *at) > end_ns
                };
                if *total_ns >= min_ns || spans.iter().any(matters) {
                    open.push((*total_ns, Reverse(child)));
                }
            }
        }
    }

    /// Adds the rows of a node and its descendants. `is_last` has an entry for each level below the
    /// root.
    fn rows(&self, table: &mut Table, at: usize, parent_service: &str, is_last: &mut Vec<bool>) {
        let node = &self.nodes[at];
        let service = if node.service == parent_service { "" } else { &node.service };
        let mut suffix = String::new();
        if node.spans.len() > 1 {
            suffix += &format!(" ×{}", node.spans.len());
        }
        if node.wrappers > 0 {
            suffix += &format!(" (+{})", count(node.wrappers, "wrapper span"));
        }
        suffix += &match node.spans.iter().filter(|at| self.span(**at).has_failed()).count() {
            0 => String::new(),
            failed if failed == node.spans.len() => " [failed]".to_owned(),
            failed => format!(" [{failed} failed]"),
        };
        let prefix = branches(is_last);
        let room = NAME_WIDTH.saturating_sub(prefix.width() + suffix.width());
        let name = format!("{service} {}", node.name);
        let name = truncate(name.trim(), if self.is_verbose { usize::MAX } else { room });
        let (total, own) = (duration(node.total_ns), duration(node.self_ns));
        table.row([total, own, prefix + &name + &suffix, self.bar(&node.spans)]);

        let (shown, hidden): (Vec<usize>, Vec<usize>) =
            node.children.iter().partition(|child| self.nodes[**child].is_shown);
        let hidden = || hidden.iter().map(|child| &self.nodes[*child]);
        let hidden_ns = hidden().fold(0_u64, |sum, node| sum.saturating_add(node.total_ns));
        let (from_ns, to_ns) = self.range_ns;
        let has_rest = hidden().next().is_some()
            && (self.is_verbose || hidden_ns >= (to_ns - from_ns) / NEGLIGIBLE_DIVISOR);
        for (place, child) in shown.iter().enumerate() {
            is_last.push(place + 1 == shown.len() && !has_rest);
            self.rows(table, *child, &node.service, is_last);
            is_last.pop();
        }
        if has_rest {
            let spans: Vec<usize> = hidden().flat_map(|node| &node.spans).copied().collect();
            let name =
                branches(&[is_last, &[true][..]].concat()) + &count(spans.len(), "more span");
            table.row([duration(hidden_ns), String::new(), name, self.bar(&spans)]);
        }
    }

    /// Fills each cell of the time axis in which one of the spans ran; each span fills at least one.
    fn bar(&self, spans: &[usize]) -> String {
        let (from_ns, to_ns) = self.range_ns;
        let cell = |ns: u64| {
            let position = ns.saturating_sub(from_ns) as f64 / (to_ns - from_ns) as f64;
            (position * BAR_WIDTH as f64).round() as usize
        };
        let mut cells = [' '; BAR_WIDTH];
        for span in spans.iter().map(|at| self.span(*at)) {
            let first = cell(span.start_ns).min(BAR_WIDTH - 1);
            cells[first..cell(span.end_ns).clamp(first + 1, BAR_WIDTH)].fill('█');
        }
        cells.iter().collect()
    }
}

/// The lines that connect a row to its ancestors.
fn branches(is_last: &[bool]) -> String {
    let Some((own, above)) = is_last.split_last() else { return String::new() };
    let above = above.iter().take(MAX_INDENT).map(|is_last| if *is_last { "   " } else { "│  " });
    above.chain([if *own { "└─ " } else { "├─ " }]).collect()
}

/// Cuts a text to `width` columns, ending with an ellipsis.
fn truncate(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.to_owned();
    }
    let mut used = 1;
    let fits = |character: &char| {
        used += character.width().unwrap_or(1);
        used <= width
    };
    text.chars().take_while(fits).chain(['…']).collect()
}
