//! Presentation hints that the maker of a graph leaves for the layout and the writers.

use std::collections::{HashMap, HashSet};

/// Hints that refer to boxes and clusters by name, so they survive selection and folding.
#[derive(Clone, Debug, Default)]
pub(crate) struct Annotations {
    /// Titles of clusters, by path, that differ from the last name of the path.
    pub(crate) cluster_titles: HashMap<Vec<String>, String>,
    /// Identities of the boxes to highlight.
    pub(crate) targets: HashSet<String>,
    /// Identities of the boxes that stand for functions of other crates.
    pub(crate) external: HashSet<String>,
    /// Whether the first arrow into each box comes from its parent in a call tree, and siblings must
    /// keep their order.
    pub(crate) is_call_tree: bool,
    /// Additional entries of the legend.
    pub(crate) legend: Vec<String>,
    /// Problems in the input that did not prevent drawing it.
    pub(crate) warnings: Vec<String>,
}
