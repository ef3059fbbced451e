//! Prepares spans for a chart. Only Raft reads and writes are analyzed, because their waits lie between spans.

use std::ops::ControlFlow;

use anyhow::Result;
use raftlens_analysis::internal::analysis::PassEnd;
use raftlens_analysis::internal::attribution::{is_read, is_write};
use raftlens_formats::internal::format::{remove_duplicates, tell_nodes_apart};
use raftlens_model::internal::adoption::adopt;
use raftlens_model::internal::assemble::{Assembly, remove_superseded};
use raftlens_model::internal::profile;
use raftlens_tracer::analysis::{Analysis, Options};
use raftlens_tracer::model::{Span, TraceSet};
use raftlens_viz::CallFlowOptions;
use raftlens_viz::internal::ProgramFlow;

use crate::input::large_input;
use crate::output::input_names::source_names;
use crate::output::note;

/// The assumed size of a span in memory, in bytes.
const SPAN_BYTES: usize = 500;
/// The distances at which a trace is taken for complete, as 1/N of the window. The first keeps the spans
/// in the CPU cache, and suffices for the batches of most exporters.
const DISTANCE_DIVISORS: [usize; 2] = [16, 2];

/// The spans of a chart.
pub(crate) struct ChartSpans {
    pub(crate) traces: TraceSet,
    /// Their analysis, if they have Raft reads or writes.
    pub(crate) analysis: Option<Analysis>,
}

impl ChartSpans {
    pub(crate) fn new(mut traces: TraceSet, options: &Options) -> ChartSpans {
        if traces.spans.iter().any(is_store_request) {
            return ChartSpans::of_analysis(Analysis::from_traces(traces, options));
        }
        tell_nodes_apart(&mut traces);
        ChartSpans { traces, analysis: None }
    }

    pub(crate) fn of_analysis(mut analysis: Analysis) -> ChartSpans {
        let mut traces = analysis.take_traces();
        tell_nodes_apart(&mut traces);
        ChartSpans { traces, analysis: Some(analysis) }
    }
}

fn is_store_request(span: &Span) -> bool {
    is_read(span) || is_write(span)
}

/// What one pass over an input gives.
pub(crate) enum Streamed {
    Chart(Box<ProgramFlow>),
    /// The input has Raft reads or writes.
    NeedsAnalysis,
    /// It is small, or cannot be drawn in parts.
    NeedsAllSpans,
}

/// Adds up the spans of a large input in one pass, in bounded memory.
pub(crate) fn stream(
    inputs: &[String],
    options: &Options,
    chart: &CallFlowOptions,
) -> Result<Streamed> {
    if !large_input::is_large(inputs, options)? {
        return Ok(Streamed::NeedsAllSpans);
    }

    let mut reason = "some traces are too large, or their spans too far apart; raise --window";
    for divisor in DISTANCE_DIVISORS {
        let mut pass =
            Pass { flow: ProgramFlow::new(chart), chunks: 0, duplicates: 0, obstacle: None };
        let distance = (options.window_bytes / SPAN_BYTES / divisor) as u64;

        let end =
            large_input::read_once(inputs, options, distance, &mut |chunk| pass.add(chunk, chart))?;
        match (end, pass.obstacle) {
            (None, _) => return Ok(Streamed::NeedsAllSpans),
            (_, Some(Obstacle::Reads)) => return Ok(Streamed::NeedsAnalysis),
            (_, Some(Obstacle::Tasks)) => {
                reason = "the threads and tasks of a run belong together";
                break;
            }
            (Some(PassEnd::Complete), None) => {
                large_input::report_notes();
                if pass.duplicates > 0 {
                    note!("warning: {} duplicate spans skipped", pass.duplicates);
                }
                return Ok(Streamed::Chart(Box::new(pass.flow)));
            }
            (Some(_), None) => {}
        }
    }

    note!("{}: loading all spans: {reason}", source_names(inputs));
    Ok(Streamed::NeedsAllSpans)
}

/// What stops a pass.
enum Obstacle {
    Reads,
    Tasks,
}

struct Pass {
    flow: ProgramFlow,
    chunks: usize,
    duplicates: usize,
    obstacle: Option<Obstacle>,
}

impl Pass {
    fn add(&mut self, mut chunk: TraceSet, chart: &CallFlowOptions) -> ControlFlow<()> {
        if chart.source.is_none() && chunk.spans.iter().any(is_store_request) {
            self.obstacle = Some(Obstacle::Reads);
            return ControlFlow::Break(());
        }
        tell_nodes_apart(&mut chunk);
        let assembly = Assembly::new(&chunk);

        // The first chunk decides. In a later one, a rare job would run during some request by chance.
        self.chunks += 1;
        if self.chunks == 1 && (profile::is_profile(&chunk) || !adopt(&assembly).is_empty()) {
            self.obstacle = Some(Obstacle::Tasks);
            return ControlFlow::Break(());
        }

        if assembly.sent_again().next().is_none() {
            self.flow.add_chunk(&assembly, chart);
            return ControlFlow::Continue(());
        }
        self.duplicates += remove_duplicates(&mut chunk);
        remove_superseded(&mut chunk);
        self.flow.add_chunk(&Assembly::new(&chunk), chart);
        ControlFlow::Continue(())
    }
}
