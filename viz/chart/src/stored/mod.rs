//! Compares the calls of a test with those in a stored chart, whichever version wrote that.
//!
//! Each version has its own words, layout and selection of steps. So the file is read as a graph of names and
//! counts (`read.rs`), and the test's spans are followed through that graph (`compare.rs`). Neither depends on
//! what this version would draw.

mod compare;
pub(crate) mod embedded;
mod picture;
mod read;
#[cfg(test)]
mod tests;

pub(crate) use compare::changes;
pub(crate) use picture::is_same_picture;

/// The index of a node.
type NodeId = usize;

/// What a file says about the calls of a program.
#[derive(Debug, Default)]
pub(crate) struct StoredChart {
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
    is_concurrent: bool,
    /// Whether its count includes calls from steps that are not drawn.
    is_called_elsewhere: bool,
}
