//! The options of a call-flow chart.

use std::collections::BTreeMap;

use super::program::WRAPPERS;
use super::relevance::Noise;

/// Default node limit: the largest hand-drawn charts of TiKV's read path have about as many.
const MAX_NODES: usize = 25;
/// Separates a caller from its callee in an entry of `show`.
pub(crate) const CALLS: &str = " > ";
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
    /// The function that the chart leads to; it is highlighted. Without `root`, its callers are drawn.
    pub to: Option<String>,
    /// Maximum number of nodes; 25 by default.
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
    /// `caller > callee` draws the callee only below that caller.
    pub show: Vec<String>,
    /// Maximum width of the picture, in pixels; 750 by default.
    pub width: u32,
    /// An author's notes by node; they replace the comments.
    pub(crate) authored_notes: BTreeMap<String, String>,
    /// The nodes that each titled frame holds.
    pub(crate) groups: BTreeMap<String, Vec<String>>,
    pub(crate) edges: Vec<StatedEdge>,
}

impl Default for CallFlowOptions {
    fn default() -> Self {
        CallFlowOptions {
            title: String::new(),
            root: None,
            to: None,
            max_nodes: MAX_NODES,
            max_depth: None,
            notes: Notes::default(),
            hide: Vec::new(),
            expand: Vec::new(),
            show: Vec::new(),
            width: WIDTH,
            authored_notes: BTreeMap::new(),
            groups: BTreeMap::new(),
            edges: Vec::new(),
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

/// An edge that an author states, because the source does not show it.
#[derive(Clone, Debug, PartialEq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StatedEdge {
    pub(crate) from: String,
    pub(crate) to: String,
    #[serde(default)]
    pub(crate) label: String,
}

impl CallFlowOptions {
    /// Whether the nodes are chosen by rank.
    pub(super) fn is_draft(&self) -> bool {
        self.to.is_none() && self.show.is_empty()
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
        let shown = self.show.iter().flat_map(|entry| entry.split(CALLS)).map(str::trim);
        shown.chain(self.to.iter().chain(ends).map(String::as_str)).chain(self.expanded_names())
    }
}
