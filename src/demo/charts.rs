//! The demo's charts: one per stage of the read path, and an overview that links to them.

use std::collections::{HashMap, HashSet, VecDeque};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_tracer::model::TraceSet;
use raftlens_viz::{
    Chart, DrawOptions, EdgeKind, Engine, FlowEdge, FlowGraph, FlowNode, Format, NodeId, Options,
    draw, interactive,
};

use crate::{charts, output};

/// The functions of the overview: identity, the chart that it links to, and a note.
const STAGES: [(&str, &str, &str); 7] = [
    ("RaftKv::async_snapshot", "async_snapshot", "Serves a lease read, or forwards it."),
    ("RaftRouter::send", "router_send", "Queues the read in its region's mailbox."),
    ("Peer::propose", "inspect", "Receives the read on the Raft thread."),
    ("Peer::inspect", "inspect", "Chooses lease read or ReadIndex."),
    ("Peer::read_local", "read_local", "Serves the read from the leader's data."),
    ("Peer::read_index", "read_index", "Confirms leadership, once per batch."),
    ("Peer::apply_reads", "apply_reads", "Serves the confirmed reads."),
];

/// Writes all charts into `out` as DOT and SVG, and returns their paths.
pub(crate) fn write(traces: &TraceSet, out: &Path, engine: Engine) -> Result<Vec<PathBuf>> {
    let all =
        FlowGraph::from_trace(traces, &Options::default()).context("cannot build the charts")?;
    let options = DrawOptions { engine, ..DrawOptions::default() };
    let mut written = Vec::new();
    for (name, text) in charts::REFERENCES {
        let chart = Chart::parse(text).with_context(|| format!("the built-in chart {name}"))?;
        let wanted = charts::node_ids(&chart);
        let mut graph = all.select(|node| wanted.contains(&node.identity));
        graph.title = chart.title;
        charts::annotate(&mut graph, name)?;
        graph.add_wait_nodes();
        written.extend(write_chart(&graph, &options, &out.join(name))?);
    }
    let reads = Options { root: Some("async_snapshot".to_owned()), ..Options::default() };
    let reads = FlowGraph::from_trace(traces, &reads).context("cannot build the overview chart")?;
    // With a template, a browser follows the links instead of showing them as source paths.
    let options = DrawOptions { source_url: Some("./{file}".to_owned()), ..options };
    written.extend(write_chart(&overview(reads), &options, &out.join("read_path"))?);
    Ok(written)
}

/// Returns the stages and the waits of a read, joined where the trace leads from one to the other.
fn overview(mut reads: FlowGraph) -> FlowGraph {
    let functions = reads.node_count();
    reads.add_wait_nodes();
    // An empty selection keeps the look of the wait nodes.
    let mut graph = reads.select(|_| false);
    graph.title =
        "A read, from request to response (calls · p50 / p99): click a stage for its chart"
            .to_owned();
    let mut nodes: HashMap<NodeId, NodeId> = HashMap::new();
    let mut stages = Vec::new();
    for (identity, chart, note) in STAGES {
        let Some(id) = reads.find_identity(identity) else { continue };
        let mut node = reads.node(id).clone();
        (node.title, node.note) = (identity.to_owned(), Some(note.to_owned()));
        (node.owner, node.file, node.line) = (Vec::new(), Some(format!("{chart}.svg")), None);
        nodes.insert(id, graph.add_node(node));
        stages.push(id);
    }
    let mut next: HashMap<NodeId, Vec<(NodeId, &FlowEdge)>> = HashMap::new();
    reads.edges().for_each(|(_, from, to, edge)| next.entry(from).or_default().push((to, edge)));
    for stage in &stages {
        // Breadth first through the functions between two stages.
        let mut seen = HashSet::from([*stage]);
        let mut open = VecDeque::from([(*stage, EdgeKind::Call)]);
        while let Some((from, kind)) = open.pop_front() {
            for (to, edge) in
                next.get(&from).into_iter().flatten().filter(|(to, _)| seen.insert(*to))
            {
                let kind = kind.max(edge.kind);
                match nodes.get(to) {
                    Some(node) => drop(graph.add_edge(nodes[stage], *node, FlowEdge::new(kind))),
                    None => open.push_back((*to, kind)),
                }
            }
        }
    }
    // The span of the whole read records all of its waits.
    for (_, from, to, _) in reads
        .edges()
        .filter(|(_, from, to, _)| stages.first() == Some(from) && to.index() >= functions)
    {
        let wait = graph.add_node(FlowNode { owner: Vec::new(), ..reads.node(to).clone() });
        graph.add_edge(nodes[&from], wait, FlowEdge::new(EdgeKind::Call));
    }
    graph
}

fn write_chart(graph: &FlowGraph, options: &DrawOptions, path: &Path) -> Result<Vec<PathBuf>> {
    let mut written = Vec::new();
    for (extension, format) in [("dot", Format::Dot), ("svg", Format::Svg)] {
        let path = path.with_extension(extension);
        let text = draw(graph, &DrawOptions { format, ..options.clone() })?;
        // These files are opened directly in a browser.
        let text = if format == Format::Svg { interactive(&text) } else { text };
        output::write_file(&path, &text)?;
        written.push(path);
    }
    Ok(written)
}
