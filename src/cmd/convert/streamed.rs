//! Converts an input that exceeds the window in two passes: the analysis, and then chunks of traces.

use std::ops::ControlFlow;
use std::{io, mem};

use anyhow::{Result, bail};
use raftlens_analysis::internal::analysis::Replayed;
use raftlens_analysis::internal::attribution::{is_read, is_write};
use raftlens_analysis::internal::prepare::{TraceIds, Wanted};
use raftlens_formats::internal::format::ChunkWriter;
use raftlens_tracer::analysis::{Analysis, Retain};
use raftlens_tracer::model::TraceSet;
use raftlens_views::internal::selection::Selected;

use crate::cmd::convert::converted::Converted;
use crate::cmd::convert::shift::Shift;
use crate::cmd::convert::target::{Target, write};
use crate::cmd::convert::{ConvertArgs, view};
use crate::cmd::send::JaegerSender;
use crate::input::input_options::InputOptions;
use crate::input::{large_input, selection};
use crate::output::input_names::source_names;

/// The most spans that wait for a request to be embedded in: a third of the default window.
const MAX_HELD_SPANS: usize = 65_536;

/// Analyzes an input that exceeds the window, if it can be exported in chunks: all of its slow requests,
/// or all of it to a running Jaeger.
pub(super) fn analyze(
    args: &ConvertArgs,
    target: Target<'_>,
    input_options: &InputOptions,
) -> Result<Option<Analysis>> {
    let has_filter = !args.trace_id.is_empty() || !args.service.is_empty();
    let is_whole_file = args.slow.is_none() && matches!(target, Target::File(_));
    if args.partial || has_filter || is_whole_file {
        return Ok(None);
    }

    let mut options = input_options.analysis(Retain::Report);
    options.threshold_ns = args.selection(&TraceSet::default())?.options().threshold_ns;
    options.redaction = args.redaction(target);
    let analysis =
        large_input::analyze(args.inputs(), &options, Wanted { trace: None, all_slow: true })?;
    Ok(analysis.filter(Analysis::is_streamed))
}

/// Reads the inputs of a streamed analysis again, and writes or sends their traces as they come.
/// Returns the sender, if they went to Jaeger.
pub(super) fn export(
    args: &ConvertArgs,
    analysis: &Analysis,
    target: Target<'_>,
    converted: &mut Converted,
) -> Result<Option<JaegerSender>> {
    let selection = args.selection(&TraceSet::default())?;
    let mut selected = None;
    if args.slow.is_some() {
        let slow = selected.insert(Selected::slow(analysis));
        if slow.traces.is_empty() {
            let reason = selection::why_empty(&selection, &TraceSet::default());
            bail!("{}: {reason}", source_names(args.inputs()));
        }
        converted.waited_with = slow.waited_with;
        converted.typical = args.typical(target, analysis);
        slow.traces.extend(&converted.typical);
    }

    // All chunks need the same shift, so the end of the run comes from the analysis.
    let shift = Shift::for_target(target, end_ns(analysis));
    converted.shift = shift;

    let traces = selected.as_ref().map(|selected| &selected.traces);
    converted.set_example(analysis, traces);
    let mut annotator = selected.as_ref().map(|slow| selection.annotator(slow, analysis));
    let mut convert = |mut chunk: TraceSet| {
        crate::input::logs::strip_details(&mut chunk);
        if let Some(annotator) = &mut annotator {
            annotator.annotate(&mut chunk);
        }
        let view = args.has_view(target, &chunk).then(|| view(&chunk, analysis, target, shift));
        converted.add(chunk, view, target)
    };

    let Target::Jaeger(url) = target else {
        write(&args.output, &mut |output| {
            let mut writer = ChunkWriter::new(output, target.format())?;
            let mut write_chunk = |chunk| writer.write(convert(chunk));
            replay(args, analysis, traces, &mut write_chunk).map_err(io::Error::other)??;
            writer.finish()
        })?;
        return Ok(None);
    };

    let mut sender = JaegerSender::to_url(url, None)?;
    let mut held = HeldChunk::default();
    let mut send_chunk = |chunk| match held.add(chunk) {
        Some(ready) => sender.send(convert(ready)),
        None => Ok(()),
    };
    replay(args, analysis, traces, &mut send_chunk).inspect_err(|_| sender.report_failure())??;
    sender.send(convert(held.traces))?;
    Ok(Some(sender))
}

/// Returns the end of the last request, in nanoseconds since the Unix epoch.
fn end_ns(analysis: &Analysis) -> u64 {
    let retained = analysis
        .requests()
        .iter()
        .map(|request| request.start_ns.saturating_add(request.duration_ns));
    let all =
        analysis.indexed_traces().iter().map(|trace| trace.start_ns.saturating_add(trace.total_ns));
    retained.chain(all).max().unwrap_or_default()
}

/// The latest chunk with a request, and those without one around it. The Jaeger export embeds the
/// background work of an idle store in a request, and would otherwise show it as traces.
#[derive(Default)]
struct HeldChunk {
    traces: TraceSet,
    has_request: bool,
}

impl HeldChunk {
    /// Adds the next chunk, and returns the traces that need not wait any longer.
    fn add(&mut self, chunk: TraceSet) -> Option<TraceSet> {
        let has_request = chunk.spans.iter().any(|span| is_read(span) || is_write(span));
        if self.has_request && has_request || self.traces.spans.len() >= MAX_HELD_SPANS {
            return Some(mem::replace(self, HeldChunk { traces: chunk, has_request }).traces);
        }

        self.traces.append(chunk);
        self.has_request |= has_request;
        None
    }
}

/// Passes `traces`, or else all, to `export` in chunks, until it fails. The outer error is that of the
/// inputs, and the inner one that of `export`.
fn replay<E: Send>(
    args: &ConvertArgs,
    analysis: &Analysis,
    traces: Option<&TraceIds>,
    export: &mut (dyn FnMut(TraceSet) -> Result<(), E> + Send),
) -> Result<Result<(), E>> {
    let mut result = Ok(());
    let mut consume = |chunk: TraceSet| {
        result = export(chunk);
        if result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };

    let replayed = Replayed { traces, is_verbatim: true };
    analysis.replay(large_input::reopen(args.inputs())?, replayed, &mut consume)?;
    Ok(result)
}
