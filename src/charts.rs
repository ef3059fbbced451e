//! The built-in reference charts of the read path and related paths, and loading of DOT files.
//!
//! The chart of a run is drawn from its spans alone; the reference chart only selects the nodes.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_viz::{Chart, DotOptions, FlowGraph};

use raftlens_tracer::sorting::Order as _;

use crate::output::note;
use crate::report::figures;
use crate::usage::Usage;

/// Maximum warnings printed per DOT file: about one screen.
const MAX_WARNINGS: usize = 20;

/// The read path charts, by their `--chart` names. The demo draws them.
pub(crate) const REFERENCES: [(&str, &str); 6] = [
    ("async_snapshot", include_str!("../dot/1_async_snapshot.dot")),
    ("router_send", include_str!("../dot/2_router_send.dot")),
    ("inspect", include_str!("../dot/3_inspect.dot")),
    ("read_local", include_str!("../dot/4_read_local.dot")),
    ("read_index", include_str!("../dot/5_read_index.dot")),
    ("apply_reads", include_str!("../dot/6_apply_reads.dot")),
];

/// Charts of related paths. Much of that code has no spans, so a trace shows little of them.
const RELATED: [(&str, &str); 7] = [
    ("lease_life", include_str!("../dot/7_lease_life.dot")),
    ("delegates", include_str!("../dot/8_delegates.dot")),
    ("snapshot_cache", include_str!("../dot/9_snapshot_cache.dot")),
    ("raft_read_index", include_str!("../dot/10_raft_read_index.dot")),
    ("follower_read", include_str!("../dot/11_follower_read.dot")),
    ("renew_lease", include_str!("../dot/12_renew_lease.dot")),
    ("write", include_str!("../dot/13_write.dot")),
];

/// Loads a built-in chart by name, or a DOT file.
pub(crate) fn find(name: &str) -> Result<Chart> {
    let mut all = REFERENCES.iter().chain(&RELATED);
    if let Some((_, text)) = all.find(|(known, _)| *known == name) {
        return Chart::parse(text).with_context(|| format!("the built-in chart {name}"));
    }
    let path = Path::new(name);
    if !path.exists() {
        let known = REFERENCES.iter().chain(&RELATED).map(|(known, _)| *known);
        let known: Vec<_> = known.collect();
        let known = known.join(", ");
        return Err(Usage(format!(
            "--chart {name}: no such file or built-in chart; built in: {known}"
        ))
        .into());
    }
    let bytes = std::fs::read(path).with_context(|| format!("cannot open {name}"))?;
    let options = DotOptions { file: Some(path.to_owned()), ..DotOptions::default() };
    // Syntax errors include the file name; other errors do not.
    Chart::from_dot(&bytes, &options).with_context(|| name.to_owned())
}

/// Whether an input has a DOT file extension.
pub(crate) fn is_dot(input: &str) -> bool {
    let extension = Path::new(input).extension().and_then(|extension| extension.to_str());
    extension.is_some_and(|extension| {
        extension.eq_ignore_ascii_case("dot") || extension.eq_ignore_ascii_case("gv")
    })
}

/// Reads a DOT file as authored, and warns if it contains more than one graph.
pub(crate) fn read_authored(input: &str, include: &[PathBuf]) -> Result<FlowGraph> {
    let path = PathBuf::from(input);
    let bytes = std::fs::read(&path).with_context(|| format!("cannot open {input}"))?;
    let options = DotOptions { file: Some(path), include: include.to_vec() };
    let graph = FlowGraph::from_dot(&bytes, &options)?;
    if graph.left_out.more_graphs > 0 {
        let more = graph.left_out.more_graphs;
        note!("{input}: only the first graph is drawn; skipped {more} more");
    }
    for warning in graph.warnings().iter().take(MAX_WARNINGS) {
        note!("{input}: {warning}");
    }
    if let Some(more @ 1..) = graph.warnings().len().checked_sub(MAX_WARNINGS) {
        note!("{input}: {} not shown", figures::count(more, "more warning"));
    }
    Ok(graph)
}

/// Adds the notes, fields and call order of the built-in chart `name`, if there is one, to `graph`.
pub(crate) fn annotate(graph: &mut FlowGraph, name: &str) -> Result<()> {
    if let Some((_, text)) = REFERENCES.iter().chain(&RELATED).find(|(known, _)| *known == name) {
        graph.annotate_from(&FlowGraph::from_dot(text.as_bytes(), &DotOptions::default())?);
    }
    Ok(())
}

/// The DOT files in a directory, sorted by name; not recursive.
pub(crate) fn read_dir(dir: &Path) -> Result<Vec<PathBuf>> {
    let name = dir.display();
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(dir).with_context(|| format!("cannot open {name}"))? {
        paths.push(entry.with_context(|| format!("cannot open {name}"))?.path());
    }
    paths.retain(|path| is_dot(&path.to_string_lossy()));
    if paths.is_empty() {
        return Err(Usage(format!("{name}: no .dot or .gv file in this directory")).into());
    }
    paths.order();
    Ok(paths)
}

/// The node IDs of a chart, which identify functions and branches.
pub(crate) fn node_ids(chart: &Chart) -> Vec<String> {
    chart.boxes.iter().map(|node| node.id.clone()).collect()
}
