//! The graph model: nodes, edges and clusters, with their measurements and text formatting.

pub(crate) mod annotations;
pub(crate) mod authored;
pub(crate) mod cluster;
pub(crate) mod collapsed_group;
pub(crate) mod describe;
pub(crate) mod distribution;
pub(crate) mod edge;
pub(crate) mod emphasis;
pub(crate) mod failures;
pub(crate) mod flow_graph;
pub(crate) mod heat;
pub(crate) mod labels;
pub(crate) mod latency;
mod node;
pub(crate) mod provenance;
pub(crate) mod route_map;
pub(crate) mod source_link;
pub(crate) mod spelling;
pub(crate) mod stated_edge;
pub(crate) mod style;
pub(crate) mod text;
pub(crate) mod timings;
mod tree;
pub(crate) mod units;
pub(crate) mod words;
