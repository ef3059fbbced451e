//! Fits the span tree of one request into a limited number of rows.
//!
//! Sibling spans of the same operation share a row, and so do their children, as in a flame graph
//! (`nodes.rs`). The rows go where the time is (`select.rs`). What remains is collapsed, and a collapsed
//! row counts all spans that it hides.

use raftlens_analysis::internal::attribution::CriticalPath;
use raftlens_analysis::internal::results::figures::count;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::SpanView as _;

use super::nodes::{Nodes, SpanTreeNode};
use super::select::SpanTreeSelection;
use super::{TreeOptions, ViewRow};

/// Without `is_verbose`, spans under 1/N of the request get no row.
const NEGLIGIBLE_DIVISOR: u64 = 100;

/// Returns the rows of the request that has this critical path, from the top down. The span
/// `required` has one.
pub(super) fn span_tree(
    assembly: &Assembly<'_>,
    path: &CriticalPath,
    options: TreeOptions,
    required: Option<usize>,
) -> Vec<ViewRow> {
    let nodes = Nodes::new(assembly, path, !options.is_verbose).all;
    let least_ns = if options.is_verbose { 0 } else { options.duration_ns / NEGLIGIBLE_DIVISOR };
    let required = required.and_then(|at| nodes.iter().position(|node| node.spans.contains(&at)));
    let selection = SpanTreeSelection::new(&nodes, options, least_ns, required);

    let mut writer = Writer { assembly, nodes: &nodes, selection, least_ns, rows: Vec::new() };
    if !nodes.is_empty() {
        writer.add(0, "", &mut Vec::new());
    }
    writer.rows
}

/// Writes the selected nodes as rows. It recurses once per row at most.
struct Writer<'a> {
    assembly: &'a Assembly<'a>,
    nodes: &'a [SpanTreeNode<'a>],
    selection: SpanTreeSelection,
    least_ns: u64,
    rows: Vec<ViewRow>,
}

impl Writer<'_> {
    /// Adds the rows of a node and its descendants.
    fn add(&mut self, at: usize, parent_service: &str, is_last: &mut Vec<bool>) {
        if self.selection.is_skipped[at] {
            return self.add_skipped(at, is_last);
        }

        let node = &self.nodes[at];
        let service = if node.service == parent_service { "" } else { node.service };
        self.rows.push(ViewRow {
            is_last: is_last.clone(),
            name: format!("{service} {}", node.name).trim().to_owned(),
            suffix: self.suffix(node),
            is_collapsed: false,
            spans: node.spans.clone(),
            hidden: node.wrapper_spans.clone(),
            total_ns: node.total_ns,
            self_ns: node.self_ns,
            critical_ns: node.critical_ns,
            ..ViewRow::default()
        });

        let (shown, hidden): (Vec<usize>, Vec<usize>) =
            node.children.iter().partition(|child| self.selection.is_shown[**child]);
        let mut rest = self.collapse(&hidden, None);
        let has_rest = !hidden.is_empty() && rest.total_ns.max(rest.critical_ns) >= self.least_ns;

        for (place, child) in shown.iter().enumerate() {
            is_last.push(place + 1 == shown.len() && !has_rest);
            self.add(*child, node.service, is_last);
            is_last.pop();
        }
        if has_rest {
            rest.name = count(rest.spans.len() + rest.hidden.len(), "more span");
            rest.is_last = [is_last, &[true][..]].concat();
            self.rows.push(rest);
        }
    }

    /// Adds one row for a chain of skipped nodes, and the rows of the node that it leads to.
    fn add_skipped(&mut self, first: usize, is_last: &mut Vec<bool>) {
        let (mut below, mut levels) = (first, 0);
        while self.selection.is_skipped[below] {
            let mut children = self.nodes[below].children.iter();
            let Some(next) = children.find(|child| self.selection.is_shown[**child]) else {
                return;
            };
            (below, levels) = (*next, levels + 1);
        }

        let mut row = self.collapse(&[first], Some(below));
        let spans = count(row.spans.len() + row.hidden.len(), "more span");
        row.name = format!("{spans} in {}", count(levels, "level"));
        row.is_last.clone_from(is_last);
        self.rows.push(row);

        is_last.push(true);
        self.add(below, "", is_last);
        is_last.pop();
    }

    /// Adds up the subtrees of `tops`, without that of `except`.
    fn collapse(&self, tops: &[usize], except: Option<usize>) -> ViewRow {
        let mut row = ViewRow { is_collapsed: true, ..ViewRow::default() };
        let mut open: Vec<(usize, bool)> = tops.iter().map(|top| (*top, true)).collect();

        while let Some((at, is_top)) = open.pop() {
            let node = &self.nodes[at];
            if is_top {
                row.total_ns = row.total_ns.saturating_add(node.total_ns);
                row.spans.extend(&node.spans);
            } else {
                row.hidden.extend(&node.spans);
            }

            row.hidden.extend(&node.wrapper_spans);
            row.self_ns = row.self_ns.saturating_add(node.self_ns);
            row.critical_ns += node.critical_ns;
            let children = node.children.iter().filter(|child| Some(**child) != except);
            open.extend(children.map(|child| (*child, false)));
        }

        let spans = &self.assembly.traces().spans;
        let failed =
            row.spans.iter().chain(&row.hidden).filter(|at| spans[**at].has_failed()).count();
        if failed > 0 {
            row.suffix = format!(" [{failed} failed]");
        }
        row
    }

    fn suffix(&self, node: &SpanTreeNode<'_>) -> String {
        let mut suffix = String::new();
        if node.spans.len() > 1 {
            suffix += &format!(" ×{}", node.spans.len());
        }
        if node.wrappers > 0 {
            suffix += &format!(" (+{})", count(node.wrappers, "wrapper span"));
        }
        if node.spans.iter().any(|at| self.assembly.has_inferred_parent(*at)) {
            suffix += " [parent inferred]";
        }

        let spans = &self.assembly.traces().spans;
        let polls = || node.spans.iter().map(|at| spans[*at].polls());
        if polls().any(|polls| polls.is_spawned) {
            suffix += " [spawned]";
        }
        match polls().filter(|polls| polls.is_cancelled).count() {
            0 => {}
            all if all == node.spans.len() => suffix += " [cancelled]",
            some => suffix += &format!(" [at least {some} cancelled]"),
        }

        match node.failed {
            0 => suffix,
            failed if failed == node.spans.len() => suffix + " [failed]",
            failed => format!("{suffix} [{failed} failed]"),
        }
    }
}
