//! Released names of items that were renamed. Nothing else in the crate uses them.

use crate::diff::ChangeKind;
use crate::{
    AuthoredEdge, AuthoredNode, AuthoredStyle, ChartEdge, ChartNode, CollapseOptions,
    CollapsedGroup, DEFAULT_MAX_NODES, Direction, EdgeHints, EdgeId, ExpandError, FlowEdge,
    FlowGraph, FlowNode, GroupMember, LayoutError, NodeId, Omitted, Placed, PlacedEdge, Presence,
    Previous, RootOperation, SizedEdge, SizedGraph, SizedNode, fitted_font_size, layout_violations,
};

// Enums are re-exported, which cannot warn: `use Alias::Variant` does not compile with a type alias.
#[doc(hidden)]
pub use crate::{
    ChartKind as Reading, DotErrorKind as DotFault, EdgeKind as ArrowKind, NodeKind as BoxKind,
};

#[doc(hidden)]
#[deprecated = "renamed to `FlowEdge`"]
pub type Arrow = FlowEdge;

#[doc(hidden)]
#[deprecated = "renamed to `EdgeHints`"]
pub type ArrowHints = EdgeHints;

#[doc(hidden)]
#[deprecated = "renamed to `EdgeId`"]
pub type ArrowId = EdgeId;

#[doc(hidden)]
#[deprecated = "renamed to `AuthoredEdge`"]
pub type AuthoredArrow = AuthoredEdge;

#[doc(hidden)]
#[deprecated = "renamed to `AuthoredNode`"]
pub type AuthoredBox = AuthoredNode;

#[doc(hidden)]
#[deprecated = "renamed to `NodeId`"]
pub type BoxId = NodeId;

#[doc(hidden)]
#[deprecated = "renamed to `ChartEdge`"]
pub type ChartArrow = ChartEdge;

#[doc(hidden)]
#[deprecated = "renamed to `ChartNode`"]
pub type ChartBox = ChartNode;

#[doc(hidden)]
#[deprecated = "renamed to `FlowNode`"]
pub type FlowBox = FlowNode;

#[doc(hidden)]
#[deprecated = "renamed to `CollapsedGroup`"]
pub type Fold = CollapsedGroup;

#[doc(hidden)]
#[deprecated = "renamed to `CollapseOptions`"]
pub type FoldOptions = CollapseOptions;

#[doc(hidden)]
#[deprecated = "renamed to `Omitted`"]
pub type LeftOut = Omitted;

#[doc(hidden)]
#[deprecated = "renamed to `AuthoredStyle`"]
pub type Look = AuthoredStyle;

#[doc(hidden)]
#[deprecated = "renamed to `GroupMember`"]
pub type Member = GroupMember;

#[doc(hidden)]
#[deprecated = "renamed to `ExpandError`"]
pub type NothingToOpen = ExpandError;

#[doc(hidden)]
#[deprecated = "renamed to `PlacedEdge`"]
pub type PlacedArrow = PlacedEdge;

#[doc(hidden)]
#[deprecated = "renamed to `Presence`"]
pub type Seen = Presence;

#[doc(hidden)]
#[deprecated = "renamed to `SizedEdge`"]
pub type SizedArrow = SizedEdge;

#[doc(hidden)]
#[deprecated = "renamed to `SizedNode`"]
pub type SizedBox = SizedNode;

#[doc(hidden)]
#[deprecated = "renamed to `DEFAULT_MAX_NODES`"]
pub const BOXES_MAX: usize = DEFAULT_MAX_NODES;

#[doc(hidden)]
#[deprecated = "renamed to `layout_violations`"]
pub fn faults(graph: &SizedGraph, placed: &Placed) -> Vec<String> {
    layout_violations(graph, placed)
}

#[doc(hidden)]
#[deprecated = "renamed to `fitted_font_size`"]
pub fn name_points(graph: &FlowGraph) -> Result<f64, LayoutError> {
    fitted_font_size(graph)
}

impl FlowGraph {
    #[doc(hidden)]
    #[deprecated = "renamed to `add_node`"]
    pub fn add_box(&mut self, node: FlowNode) -> NodeId {
        self.add_node(node)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `add_edge`"]
    pub fn add_arrow(&mut self, from: NodeId, to: NodeId, edge: FlowEdge) -> EdgeId {
        self.add_edge(from, to, edge)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `add_parallel_edge`"]
    pub fn add_parallel(&mut self, from: NodeId, to: NodeId, edge: FlowEdge) -> EdgeId {
        self.add_parallel_edge(from, to, edge)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `nodes`"]
    pub fn boxes(&self) -> impl ExactSizeIterator<Item = (NodeId, &FlowNode)> {
        self.nodes()
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `edges`"]
    pub fn arrows(&self) -> impl ExactSizeIterator<Item = (EdgeId, NodeId, NodeId, &FlowEdge)> {
        self.edges()
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `node`"]
    pub fn flow_box(&self, id: NodeId) -> &FlowNode {
        self.node(id)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `edge`"]
    pub fn arrow(&self, id: EdgeId) -> &FlowEdge {
        self.edge(id)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `edge_failures`"]
    pub fn arrow_failures(&self, id: EdgeId) -> u64 {
        self.edge_failures(id)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `add_failures`"]
    pub fn count_failures(&mut self, id: NodeId, count: u64) {
        self.add_failures(id, count)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `add_edge_failures`"]
    pub fn count_arrow_failures(&mut self, id: EdgeId, count: u64) {
        self.add_edge_failures(id, count)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `collapsed_groups`"]
    pub fn folds(&self) -> &[CollapsedGroup] {
        self.collapsed_groups()
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `collapsed_group`"]
    pub fn fold(&self, id: NodeId) -> Option<&CollapsedGroup> {
        self.collapsed_group(id)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `edges_between`"]
    pub fn arrows_between(&self, from: NodeId, to: NodeId) -> impl Iterator<Item = EdgeId> {
        self.edges_between(from, to)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `node_count`"]
    pub fn box_count(&self) -> usize {
        self.node_count()
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `edge_count`"]
    pub fn arrow_count(&self) -> usize {
        self.edge_count()
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `set_direction`"]
    pub fn turn(&mut self, direction: Direction) {
        self.set_direction(direction)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `has_errors`"]
    pub fn has_wrong(&self) -> bool {
        self.has_errors()
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `collapsed`"]
    pub fn folded(&self, options: &CollapseOptions) -> Result<FlowGraph, ExpandError> {
        self.collapsed(options)
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `collapsed_until_legible`"]
    pub fn folded_to_read(&self, options: &CollapseOptions) -> Result<FlowGraph, ExpandError> {
        self.collapsed_until_legible(options)
    }
}

impl ChangeKind {
    #[doc(hidden)]
    #[deprecated = "renamed to `as_str`"]
    pub fn word(self) -> &'static str {
        self.as_str()
    }
}

impl Previous {
    #[doc(hidden)]
    #[deprecated = "renamed to `shared_node_count`"]
    pub fn known(&self, graph: &FlowGraph) -> usize {
        self.shared_node_count(graph)
    }
}

impl RootOperation {
    #[doc(hidden)]
    #[deprecated = "renamed to `has_no_child_spans`"]
    pub fn is_alone(&self) -> bool {
        self.has_no_child_spans()
    }
}
