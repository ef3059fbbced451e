//! Compares the calls of a test with those in a stored chart, whichever version wrote that.
//!
//! Each version has its own words, layout and selection of steps. So the file is read as a graph of names and
//! counts (`read.rs`), and the test's spans are followed through that graph (`compare.rs`). Neither depends on
//! what this version would draw. A newer file also lists its undrawn calls and cancellations (`call_list.rs`).

mod call_list;
mod compare;
pub(crate) mod embedded;
mod read;
#[cfg(test)]
mod tests;

use raftlens_record::model::Span;

pub(crate) use call_list::CallList;

/// Whether another number of calls is a difference. A call that is new or gone always is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Counts {
    Compared,
    Ignored,
}

/// Returns one line for each difference between the calls of `spans` and those that a file records.
pub(crate) fn changes(file: &str, spans: &[Span], counts: Counts) -> Vec<String> {
    let chart = StoredChart::read(&call_list::without_list(file)).unwrap_or_default();
    let drawn_changes = compare::changes(&chart, spans, counts);

    // The list would repeat these.
    if !drawn_changes.is_empty() {
        return drawn_changes;
    }
    match CallList::read(file) {
        Some(stored) => stored.changes(&CallList::of_spans(spans), counts),
        None => Vec::new(),
    }
}

/// The index of a node.
type NodeId = usize;

/// What a file says about the calls of a program.
#[derive(Debug, Default)]
struct StoredChart {
    nodes: Vec<Node>,
    omitted_roots: OmittedRoots,
}

/// The roots that a chart may lack, according to its legend.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum OmittedRoots {
    #[default]
    None,
    /// Those that ran once before the repeated ones. Version 0.1.4 left them out, and only an SVG said so.
    SetUp,
    Any,
}

#[derive(Clone, Debug, Default)]
struct Node {
    /// The name of its spans, in which `*` and `…` stand for any text.
    name: String,
    /// Whether it is an event, a queue or a wait, and so has no spans.
    is_data: bool,
    calls: u64,
    /// In the order in which they stand.
    callees: Vec<NodeId>,
    /// The number of its callees that have no node.
    undrawn: usize,
    /// Whether its spans may lack a parent: it is a root, or runs during a step.
    is_entry: bool,
    /// Whether it is concurrent, or its file does not give its place among its siblings.
    is_unordered: bool,
    /// Whether its count includes calls from steps that are not drawn.
    is_called_elsewhere: bool,
}
