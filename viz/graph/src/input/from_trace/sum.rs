//! Adds up the graphs of the chunks of one input.

use foldhash::HashMap;
use raftlens_model::TraceSet;
use raftlens_model::operation_names::{is_name_of, shape};

use super::discriminators::Discriminators;
use super::{NodeMap, Options, Scope, build_graph};
use crate::graph::flow_graph::{FlowGraph, FlowNode, NodeId};

/// The graph of the chunks so far.
#[derive(Default)]
pub struct GraphSum {
    /// The graph.
    pub graph: FlowGraph,
    /// Chosen by the first chunk, so that all chunks group their spans alike.
    discriminators: Option<Discriminators>,
    /// The operations by their owner, and their name without IDs.
    by_shape: HashMap<(Vec<String>, String), NodeId>,
}

impl GraphSum {
    /// Adds the spans in `scope`, and returns the map from those spans to the nodes of the sum.
    pub fn add(&mut self, traces: &TraceSet, options: &Options, scope: &Scope<'_>) -> NodeMap {
        let Some(discriminators) = &self.discriminators else {
            return self.add_first(traces, options, scope);
        };
        let (chunk, mut nodes) = build_graph(traces, options, scope, discriminators);

        if self.by_shape.is_empty() {
            self.by_shape.extend(self.graph.nodes().map(|(id, node)| (shape_key(node), id)));
        }
        let mut ids = Vec::new();
        for (id, node) in chunk.nodes() {
            let own = self.add_node(node.clone());
            self.graph.merge_node_data(own, &chunk, id);
            ids.push(own);
        }
        for (id, from, to, edge) in chunk.edges() {
            let own = self.graph.add_edge(ids[from.index()], ids[to.index()], edge.clone());
            self.graph.merge_edge_data(own, &chunk, id);
        }

        let omitted = &mut self.graph.left_out;
        omitted.unknown_parents += chunk.left_out.unknown_parents;
        omitted.unknown_links += chunk.left_out.unknown_links;
        omitted.unknown_from += chunk.left_out.unknown_from;

        nodes.renumber(&ids);
        nodes
    }

    fn add_first(&mut self, traces: &TraceSet, options: &Options, scope: &Scope<'_>) -> NodeMap {
        let mut built = build_graph(traces, options, scope, &Discriminators::default());
        let discriminators =
            self.discriminators.insert(Discriminators::find(traces, scope, &built));
        if !discriminators.is_empty() {
            built = build_graph(traces, options, scope, discriminators);
        }

        self.graph = built.0;
        built.1
    }

    fn add_node(&mut self, node: FlowNode) -> NodeId {
        if self.graph.find(&node.owner, &node.identity).is_some() {
            return self.graph.add_node(node);
        }
        let key = shape_key(&node);
        let Some(&id) = self.by_shape.get(&key) else {
            return *self.by_shape.entry(key).or_insert(self.graph.add_node(node));
        };

        let known = self.graph.node_mut(id);
        known.identity = common_name(&known.identity, &node.identity);
        known.title = common_name(&known.title, &node.title);
        known.merge(node);
        id
    }
}

fn shape_key(node: &FlowNode) -> (Vec<String>, String) {
    (node.owner.clone(), without_ids(&node.identity))
}

fn without_ids(name: &str) -> String {
    shape(name).unwrap_or_else(|| name.to_owned())
}

/// Returns a pattern for two names that differ only in IDs. A chunk keeps an ID that does not vary in it.
fn common_name(one: &str, other: &str) -> String {
    match (is_name_of(one, other), is_name_of(other, one)) {
        (true, _) => one.to_owned(),
        (_, true) => other.to_owned(),
        _ => without_ids(one),
    }
}
