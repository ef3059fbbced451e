//! The options of a call-flow chart.

use std::collections::BTreeMap;

use raftlens_render::internal::StatedEdge;

use super::program::WRAPPERS;
use super::relevance::Noise;
use crate::call_flow::entry::parse;

/// Default node limit. The largest hand-drawn charts of TiKV's read path have about 25 functions, and a
/// draft needs about a quarter more nodes for their repeated calls.
const MAX_NODES: usize = 32;
/// Default width, in pixels: the text column of mdBook.
const WIDTH: u32 = 750;

/// Options of [`SourceModel::call_flow`](super::SourceModel::call_flow). At least one of `root` and `to` must be set.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CallFlowOptions {
    /// Title of the chart.
    pub title: String,
    /// The function that the chart starts at.
    pub root: Option<String>,
    /// Further functions that it starts at, such as the one that drains a queue which `root` fills.
    pub other_roots: Vec<String>,
    /// Whether a node is a call site or a function.
    pub style: Style,
    /// Whether [`Style::Steps`] states the early exits that may skip a step; true by default.
    pub guards: bool,
    /// The function that the chart leads to; it is highlighted. Without `root`, its callers are drawn.
    pub to: Option<String>,
    /// Maximum number of nodes; 32 by default. With that default, a first draft also fits a page.
    pub max_nodes: usize,
    /// Maximum number of edges from `root`, or to `to`. Ignored if both are set.
    pub max_depth: Option<usize>,
    /// The amount of comments that the nodes show.
    pub notes: Notes,
    /// Functions, types or modules that are not drawn. No other node takes their place.
    pub hide: Vec<String>,
    /// Functions whose callees are all drawn, or kinds of calls that are not collapsed: `getters`,
    /// `conversions`, `logging`, `metrics`, `errors`, `test-doubles` or `wrappers`.
    pub expand: Vec<String>,
    /// If not empty, the chart has these calls, structs and variants, the paths to them, and nothing else.
    /// `Type.field` names the uses of a field.
    /// `caller > callee`, `callee #2`, `callee after other`, `callee before other` and
    /// `callee under condition` pick among the calls of a callee, here and in `hide`.
    pub show: Vec<String>,
    /// Maximum width of the picture, in pixels; 750 by default.
    pub width: u32,
    /// Whether [`Style::Steps`] indents callees below their caller. By default, it does so only where
    /// columns would exceed the width.
    pub indented: bool,
    /// Whether the callees stay in columns even if those exceed the width.
    pub(super) keeps_columns: bool,
    /// Whether the chart has its legend, which also says what is not drawn.
    pub(super) has_footer: bool,
    /// Whether `max_nodes` is an author's choice, even if it is the default.
    pub(super) has_node_limit: bool,
    /// An author's titles for nodes, and for the frames directly around nodes.
    pub(super) titles: BTreeMap<String, String>,
    pub(super) frame_titles: BTreeMap<String, String>,
    /// An author's notes by node; they replace the comments.
    pub(crate) authored_notes: BTreeMap<String, String>,
    /// The nodes that each titled frame holds.
    pub(crate) groups: BTreeMap<String, Vec<String>>,
    pub(crate) edges: Vec<StatedEdge>,
    /// The edges of a map that an author removes.
    pub(crate) hidden_edges: Vec<HiddenEdge>,
    /// Short labels, by a piece of the condition that they replace.
    pub(crate) conditions: BTreeMap<String, String>,
    pub(crate) emphasis: OptionEmphasis,
}

/// The two views of one selection of calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Style {
    /// One node per call site, from top to bottom in the order of execution, under its conditions.
    #[default]
    Steps,
    /// One node per function, field or record, from left to right, in clusters by owner.
    Map,
}

/// The names of what an author points out.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct OptionEmphasis {
    pub(crate) highlight: Vec<String>,
    /// Functions whose body is their note.
    pub(crate) quote: Vec<String>,
    /// Functions whose calls are numbered.
    pub(crate) number: Vec<String>,
    /// The branches that are clusters of a map, each as `function under condition`.
    pub(crate) branches: Vec<String>,
}

impl Default for CallFlowOptions {
    fn default() -> Self {
        CallFlowOptions {
            title: String::new(),
            root: None,
            other_roots: Vec::new(),
            style: Style::default(),
            guards: true,
            to: None,
            max_nodes: MAX_NODES,
            max_depth: None,
            notes: Notes::default(),
            hide: Vec::new(),
            expand: Vec::new(),
            show: Vec::new(),
            width: WIDTH,
            indented: false,
            keeps_columns: false,
            has_footer: true,
            has_node_limit: false,
            titles: BTreeMap::new(),
            frame_titles: BTreeMap::new(),
            authored_notes: BTreeMap::new(),
            groups: BTreeMap::new(),
            edges: Vec::new(),
            hidden_edges: Vec::new(),
            conditions: BTreeMap::new(),
            emphasis: OptionEmphasis::default(),
        }
    }
}

/// The amount of the source's comments that a node shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notes {
    /// None.
    Off,
    /// The first sentence of the doc comment, or else of the comment above the call.
    #[default]
    Short,
    /// The first paragraph of both, and the fields of every record.
    Full,
}

/// All edges of a map from one node to another.
#[derive(Clone, Debug, PartialEq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HiddenEdge {
    pub(crate) from: String,
    pub(crate) to: String,
}

impl CallFlowOptions {
    /// Iterates over the names of all roots.
    pub(super) fn roots(&self) -> impl Iterator<Item = &str> {
        self.root.iter().chain(&self.other_roots).map(String::as_str)
    }

    pub(super) fn is_map(&self) -> bool {
        self.style == Style::Map
    }

    /// Whether the nodes are chosen by rank.
    pub(super) fn is_draft(&self) -> bool {
        self.to.is_none() && self.show.is_empty()
    }

    /// Whether nobody has said how many steps to draw, or which. The chart then fits a page.
    pub(super) fn is_first_draft(&self) -> bool {
        let has_limit =
            self.has_node_limit || self.max_nodes != MAX_NODES || self.max_depth.is_some();
        self.is_draft() && !has_limit && self.expanded_names().next().is_none()
    }

    /// Returns the options that select calls, without those that hide or explain them.
    pub(super) fn without_edits(&self) -> CallFlowOptions {
        let CallFlowOptions {
            root,
            other_roots,
            style,
            guards,
            to,
            max_nodes,
            has_node_limit,
            max_depth,
            notes,
            expand,
            show,
            width,
            indented,
            ..
        } = self.clone();
        CallFlowOptions {
            root,
            other_roots,
            style,
            guards,
            to,
            max_nodes,
            has_node_limit,
            max_depth,
            notes,
            expand,
            show,
            width,
            indented,
            ..CallFlowOptions::default()
        }
    }

    /// Iterates over the entries of `expand` that name a node, not a kind of calls.
    pub(super) fn expanded_names(&self) -> impl Iterator<Item = &str> {
        self.expand
            .iter()
            .map(String::as_str)
            .filter(|name| Noise::from_name(name).is_none() && *name != WRAPPERS)
    }

    /// Iterates over the names of the nodes that are drawn whatever their rank.
    pub(super) fn required_names(&self) -> impl Iterator<Item = &str> {
        let ends = self.edges.iter().flat_map(|edge| [&edge.from, &edge.to]);
        let entries = self.show.iter().chain(ends);
        let written = entries.flat_map(|entry| parse(entry)).map(|written| written.name);
        written.chain(self.to.as_deref()).chain(self.expanded_names())
    }

    /// Iterates over the names that picks refer to, as `swap` in `flush after swap`.
    pub(super) fn anchor_names(&self) -> impl Iterator<Item = &str> {
        let ends = self.edges.iter().flat_map(|edge| [&edge.from, &edge.to]);
        let entries = self.show.iter().chain(&self.hide).chain(ends);
        let entries = entries
            .chain(
                [&self.authored_notes, &self.titles, &self.frame_titles]
                    .into_iter()
                    .flat_map(BTreeMap::keys),
            )
            .chain(self.groups.values().flatten());
        entries.flat_map(|entry| parse(entry)).filter_map(|written| written.anchor())
    }
}
