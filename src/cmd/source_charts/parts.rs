//! Dependency graph of modules, crates or files, for `raftlens draw --by` and
//! `raftlens check --deny-cycles`.

use clap::ValueEnum;
use raftlens_analysis::internal::results::figures;
use raftlens_callgraph::internal::recipe::Recipe;
use raftlens_render::internal::fitted_font_size;
use raftlens_viz::FlowGraph;
use raftlens_viz::from_source::{FlowOptions, PartKind, Parts, SourceGraph, flow_graph};

use super::call_graph::{DEFAULT_MAX_NODES, MIN_FONT_SIZE};
use crate::input::source;
use crate::output::note;

/// Number of modules above which a source of several crates is drawn by crate.
const MAX_MODULES: usize = 60;
/// Most and fewest parts of a default overview.
const MAX_PARTS: usize = 30;
const MIN_PARTS: usize = 5;

/// Number of edges above which the layering is no longer legible.
const MAX_DEPENDENCIES: usize = 16;
/// Maximum number of cycles listed with a diagram.
const MAX_LISTED_CYCLES: usize = 5;

/// The granularity of a dependency graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum PartArg {
    /// Top-level modules; `--depth 2` adds their submodules.
    Module,
    /// Crates.
    Crate,
    /// Files.
    File,
}

impl PartArg {
    pub(crate) fn noun(self) -> &'static str {
        match self {
            PartArg::Module => "module",
            PartArg::Crate => "crate",
            PartArg::File => "file",
        }
    }

    pub(crate) fn kind(self, levels: Option<usize>) -> PartKind {
        match self {
            PartArg::Module => PartKind::Module { levels: levels.unwrap_or(1).max(1) },
            PartArg::Crate => PartKind::Crate,
            PartArg::File => PartKind::File,
        }
    }
}

/// The grouping selected by `--by`, or a default one if there are too many functions to draw, and
/// the default title of its diagram.
pub(super) fn select_parts(
    recipe: &Recipe,
    by: Option<PartArg>,
    read: &SourceGraph,
) -> Option<(Parts, String)> {
    let mut title = source::short_name(&recipe.source);
    if let Some(by) = by {
        return Some((read.parts(by.kind(recipe.depth)), title));
    }
    let functions = read.functions.len();
    let is_chosen = recipe.root.is_some() || recipe.to.is_some() || recipe.max_nodes.is_some();
    let is_legible = || {
        let graph = flow_graph(read, &FlowOptions::default()).ok();
        graph
            .and_then(|graph| fitted_font_size(&graph).ok())
            .is_none_or(|size| size >= MIN_FONT_SIZE)
    };
    if is_chosen
        || recipe.depth.is_some()
        || (functions <= DEFAULT_MAX_NODES && (recipe.all_calls || is_legible()))
    {
        return None;
    }
    let (modules, crates) = (read.parts(PartArg::Module.kind(None)), read.parts(PartKind::Crate));
    let (parts, kind_name) = match modules.parts.len() > MAX_MODULES && crates.uses.len() > 1 {
        true => (crates, "crate"),
        false => (modules, "module"),
    };
    // A source without modules can only be drawn by function.
    if parts.uses.is_empty() {
        return None;
    }
    note!(
        "{functions} functions are too many for one chart, so it is drawn by {kind_name} (--root \
         FUNCTION, --to FUNCTION, --by file or --max-nodes {DEFAULT_MAX_NODES} show functions or files)"
    );
    let shown = busiest_legible(&parts);
    if shown.parts.len() < parts.parts.len() {
        title = format!("{title}, {} of {} {kind_name}s", shown.parts.len(), parts.parts.len());
        note!(
            "the {} of {} {kind_name}s with the most calls are drawn, to stay legible (--by {kind_name} draws all)",
            shown.parts.len(),
            parts.parts.len()
        );
    }
    Some((shown, title))
}

/// Returns as many of the busiest parts as are legible in one diagram.
fn busiest_legible(parts: &Parts) -> Parts {
    let mut count = parts.parts.len().min(MAX_PARTS);
    loop {
        let shown = parts.busiest(count);
        let size = match shown.uses.len() {
            0..=MAX_DEPENDENCIES => fitted_font_size(&shown.flow_graph("overview")),
            _ => fitted_font_size(&shown.without_light_shortcuts().flow_graph("overview")),
        };
        if count <= MIN_PARTS || size.ok().is_none_or(|size| size >= MIN_FONT_SIZE) {
            return shown;
        }
        count = count * 5 / 6;
    }
}

pub(super) fn graph(recipe: &Recipe, parts: &Parts, default_title: String) -> FlowGraph {
    for cycle in parts.circles.iter().rev().take(MAX_LISTED_CYCLES) {
        note!("cycle: {}", parts.describe(cycle));
    }
    if let Some(more @ 1..) = parts.circles.len().checked_sub(MAX_LISTED_CYCLES) {
        let cycles = figures::count(more, "more cycle");
        note!("{cycles} with fewer calls; raftlens check --deny-cycles lists all");
    }
    let title = recipe.title.clone().unwrap_or(default_title);
    if parts.uses.len() <= MAX_DEPENDENCIES || recipe.max_nodes.is_some() {
        return parts.flow_graph(title);
    }
    let reduced = parts.without_light_shortcuts();
    note!(
        "{} of {} edges are omitted: they have few calls, and a path through other parts is drawn (--by with \
         --max-nodes {} draws all)",
        parts.uses.len() - reduced.uses.len(),
        parts.uses.len(),
        parts.parts.len()
    );
    let reduced_title = || format!("{title}: {} of {} edges", reduced.uses.len(), parts.uses.len());
    let title = recipe.title.clone().unwrap_or_else(reduced_title);
    reduced.flow_graph(title)
}
