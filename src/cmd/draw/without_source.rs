//! Takes the place of `from_source` in a build without the feature `source`.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use raftlens_tracer::model::TraceSet;
use raftlens_viz::SpanSource;

use super::DrawArgs;
use crate::input::input_options::InputOptions;

pub(super) type NotesArg = String;
pub(super) type PartArg = String;

pub(super) fn draw(_: &DrawArgs, _: &InputOptions) -> Result<ExitCode> {
    Err(crate::args::without::missing("source"))
}

pub(super) fn draw_with(_: &DrawArgs, _: &TraceSet) -> Result<ExitCode> {
    Err(crate::args::without::missing("source"))
}

pub(super) fn span_source(
    _: &DrawArgs,
    _: Option<&TraceSet>,
    _: &InputOptions,
) -> Result<Option<SpanSource>> {
    Ok(None)
}

pub(super) fn reject_code_options(args: &DrawArgs) -> Result<()> {
    if args.source.is_empty() { Ok(()) } else { Err(crate::args::without::missing("source")) }
}

pub(super) fn save_recipe_of_spans(
    args: &DrawArgs,
    options: &InputOptions,
    _: &Path,
) -> Result<ExitCode> {
    draw(args, options)
}

/// A page with recipes, which this build cannot read.
pub(super) enum Page {}

/// Fails if the input is a recipe.
pub(super) fn find_pages(args: &DrawArgs) -> Result<Option<Vec<Page>>> {
    let is_page = [".toml", ".md"].iter().any(|extension| args.input().ends_with(extension));
    if is_page { Err(crate::args::without::missing("source")) } else { Ok(None) }
}

pub(super) fn draw_pages(args: &DrawArgs, _: &[Page], options: &InputOptions) -> Result<ExitCode> {
    draw(args, options)
}

/// Whether the command compares a chart with a source or a trace.
pub(super) fn is_asked(args: &DrawArgs) -> bool {
    !args.chart.is_empty() && (!args.source.is_empty() || args.trace.is_some())
}

pub(super) fn print_outline_of_spans(args: &DrawArgs, options: &InputOptions) -> Result<ExitCode> {
    draw(args, options)
}
