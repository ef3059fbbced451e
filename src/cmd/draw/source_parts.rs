//! Dependency graph of modules, crates or files, for `raftlens draw --by` and
//! `raftlens check --deny-cycles`.

use std::process::ExitCode;

use anyhow::Result;
use clap::ValueEnum;
use raftlens_viz::from_source::{PartKind, Parts, SourceGraph};

use super::from_source::SOURCE_BOXES_MAX;
use super::{DrawArgs, write_picture};
use crate::output::note;
use crate::report::figures;
use crate::source;

/// Maximum number of parts that stay legible in one diagram.
const PARTS_MAX: usize = 60;

/// Number of edges above which the layering is no longer legible.
const USES_MAX: usize = 16;
/// Maximum number of cycles listed with a diagram.
const CYCLES_MAX: usize = 5;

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
    pub(crate) fn kind(self, levels: Option<usize>) -> PartKind {
        match self {
            PartArg::Module => PartKind::Module { levels: levels.unwrap_or(1).max(1) },
            PartArg::Crate => PartKind::Crate,
            PartArg::File => PartKind::File,
        }
    }
}

/// The grouping selected by `--by`, or a default one if there are too many functions to draw.
pub(super) fn asked(args: &DrawArgs, read: &SourceGraph) -> Option<Parts> {
    if let Some(by) = args.by {
        return Some(read.parts(by.kind(args.depth)));
    }
    let functions = read.functions.len();
    let is_chosen = args.root.is_some() || args.to.is_some() || args.most.is_some();
    if is_chosen || args.depth.is_some() || functions <= SOURCE_BOXES_MAX {
        return None;
    }
    let modules = read.parts(PartArg::Module.kind(None));
    let (parts, word) = match modules.parts.len() {
        0..=PARTS_MAX => (modules, "module"),
        _ => (read.parts(PartKind::Crate), "crate"),
    };
    // A source without modules can only be drawn by function.
    if parts.uses.is_empty() {
        return None;
    }
    note!(
        "{functions} functions are too many for one chart, so it is drawn by {word} (--root \
         FUNCTION, --to FUNCTION, --by file or --max-nodes {SOURCE_BOXES_MAX} show functions or files)"
    );
    Some(parts)
}

pub(super) fn draw(args: &DrawArgs, parts: &Parts) -> Result<ExitCode> {
    if args.json {
        crate::output::json(serde_json::to_string_pretty(parts)?);
        return Ok(ExitCode::SUCCESS);
    }
    for circle in parts.circles.iter().rev().take(CYCLES_MAX) {
        note!("cycle: {}", parts.describe(circle));
    }
    if let Some(more @ 1..) = parts.circles.len().checked_sub(CYCLES_MAX) {
        let cycles = figures::count(more, "more cycle");
        note!("{cycles} with fewer calls; raftlens check --deny-cycles lists all");
    }
    let title = args.picture.title.clone();
    let title = title.unwrap_or_else(|| source::short_name(&args.source));
    if parts.uses.len() <= USES_MAX || args.most.is_some() {
        return write_picture(args, &parts.flow_graph(title));
    }
    let brief = parts.without_light_shortcuts();
    note!(
        "{} of {} edges are omitted: they have few calls, and a path through other parts is drawn (--by with \
         --max-nodes {} draws all)",
        parts.uses.len() - brief.uses.len(),
        parts.uses.len(),
        parts.parts.len()
    );
    let told = || format!("{title}: {} of {} edges", brief.uses.len(), parts.uses.len());
    let title = args.picture.title.clone().unwrap_or_else(told);
    write_picture(args, &brief.flow_graph(title))
}
