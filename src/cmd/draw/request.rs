//! Decides what `raftlens draw` is asked for, and rejects the options that do not apply to that.

use std::path::Path;

use anyhow::{Result, ensure};
use raftlens_import::internal::Chart;

use super::{DrawArgs, Usage, from_source, misplaced, recipes, written};
use crate::input::charts;

/// What to draw.
pub(super) enum Request<'a> {
    /// Any recipe, in the editor.
    Editor,
    /// One request as a sequence diagram.
    Sequence,
    /// Hand-written charts, with the figures of a trace or checked against a source.
    WrittenCharts,
    /// The calls or the modules of a source.
    Source,
    Recipes(Vec<recipes::Page>),
    /// A DOT file, as it was written.
    Dot,
    SaveRecipeOfSpans(&'a Path),
    OutlineOfSpans,
    /// The spans of the inputs; if there are any charts, only those of their nodes.
    Spans(Vec<Chart>),
}

impl Request<'_> {
    pub(super) fn parse(args: &DrawArgs) -> Result<Request<'_>> {
        // The editor takes `page.md:12`, which is no file.
        if !args.edit {
            misplaced::check(args)?;
        }
        let is_of_source = !args.source.is_empty() && args.inputs().is_empty();
        ensure!(
            args.root.len() < 2 || is_of_source && !args.all_calls,
            Usage("--root: only a call flow of --source alone has several roots".to_owned())
        );

        if args.edit {
            return Ok(Request::Editor);
        }
        if args.sequence {
            return Ok(Request::Sequence);
        }
        if written::is_asked(args) {
            return Ok(Request::WrittenCharts);
        }

        args.picture.check(args.previous.is_some())?;
        if is_of_source {
            return Ok(Request::Source);
        }
        if let Some(pages) = recipes::find_pages(args)? {
            return Ok(Request::Recipes(pages));
        }

        let reason = "requires --source or --chart; to draw a trace alone, pass it as the input";
        ensure!(args.trace.is_none(), Usage(format!("--trace: {reason}")));

        let charts = charts::find_all(&args.chart)?;
        if charts::is_dot(args.input()) {
            args.reject_edits("a DOT file")?;
            return Ok(Request::Dot);
        }
        if !charts.is_empty() {
            args.reject_edits("--chart, which selects the nodes")?;
        }

        from_source::reject_code_options(args)?;
        Ok(match &args.save_recipe {
            Some(path) => Request::SaveRecipeOfSpans(path),
            None if args.outline => Request::OutlineOfSpans,
            None => Request::Spans(charts),
        })
    }
}
