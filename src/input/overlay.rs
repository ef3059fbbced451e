//! Overlays reference charts, source and a trace, as given on the command line.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_viz::{Chart, FlowGraph, Options};

use crate::args::feature_args::FeatureArgs;
use crate::input;
use crate::input::charts;
use crate::input::input_options::InputOptions;
use crate::output::input_names::source_name;

/// The inputs of an overlay.
pub(crate) struct Inputs<'a> {
    /// Built-in chart names, files and directories.
    pub(crate) charts: &'a [String],
    /// Rust source.
    pub(crate) source: &'a [PathBuf],
    /// A SCIP index that corrects the source's call graph.
    pub(crate) precise: Option<&'a Path>,
    pub(crate) features: &'a FeatureArgs,
    /// The trace input.
    pub(crate) run: Option<&'a str>,
    /// Whether to list the parts of the source that could not be read.
    pub(crate) verbose: bool,
    /// Overrides the charts' own title.
    pub(crate) title: Option<&'a str>,
}

#[cfg(not(feature = "source"))]
pub(crate) fn merged(_: &Inputs<'_>, _: &InputOptions) -> Result<FlowGraph> {
    Err(crate::args::without::missing("source"))
}

/// Reads all views and merges them.
#[cfg(feature = "source")]
pub(crate) fn merged(inputs: &Inputs<'_>, input_options: &InputOptions) -> Result<FlowGraph> {
    use raftlens_viz::merge::{Views, merge};

    let documented = read_charts(inputs.charts)?;
    let source = match inputs.source {
        [] => None,
        paths => Some(input::source::read(
            paths,
            inputs.precise,
            &inputs.features.selected(),
            inputs.verbose,
        )?),
    };
    let run = inputs.run.map(|run| read_trace(run, &documented, input_options)).transpose()?;
    let title = match (inputs.title, documented.as_slice()) {
        (Some(title), _) => title.to_owned(),
        (None, [chart]) => chart.title.clone(),
        (None, charts) => format!("{} charts", charts.len()),
    };
    let views = Views { documented: &documented, source: source.as_ref(), run: run.as_ref() };
    Ok(merge(&title, &views))
}

/// Merges the calls that a log reports into the documented charts.
pub(crate) fn merged_log(title: &str, charts: &[Chart], log: &FlowGraph) -> Result<FlowGraph> {
    #[cfg(feature = "source")]
    return Ok(raftlens_viz::merge::merge_log(title, charts, log));
    #[cfg(not(feature = "source"))]
    Err(crate::args::without::missing("source"))
}

/// Writes `note` on a node of a [`merged_log`] graph. Returns `false` if there is no such node.
pub(crate) fn annotate(graph: &mut FlowGraph, identity: &str, note: &str) -> bool {
    #[cfg(feature = "source")]
    return raftlens_viz::merge::annotate(graph, identity, note);
    #[cfg(not(feature = "source"))]
    false
}

/// Loads the named charts, expanding directories.
pub(crate) fn read_charts(named: &[String]) -> Result<Vec<Chart>> {
    let mut found = Vec::new();
    for name in named {
        if !Path::new(name).is_dir() {
            found.push(charts::find(name)?);
            continue;
        }
        for path in charts::read_dir(Path::new(name))? {
            found.push(charts::find(&path.to_string_lossy())?);
        }
    }
    Ok(found)
}

/// Reads a trace as a flow graph restricted to the charts' nodes.
fn read_trace(run: &str, documented: &[Chart], input_options: &InputOptions) -> Result<FlowGraph> {
    let traces = input::read(run, input_options)?;
    let node_ids = documented.iter().flat_map(charts::node_ids).collect();
    let options = Options { boxes: Some(node_ids), ..Options::default() };
    FlowGraph::from_trace(&traces, &options).with_context(|| source_name(run))
}
