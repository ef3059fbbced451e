//! Builds the call flow of the Raft reads of an input that exceeded the window, chunk by chunk. Its counts
//! are exact.

use std::ops::ControlFlow;

use raftlens_graph::internal::Scope;
use raftlens_tracer::analysis::figures::Breakdown;
use raftlens_tracer::analysis::inputs::Replayed;
use raftlens_tracer::analysis::spans::{Attribution, assemble, is_read};
use raftlens_tracer::analysis::{Analysis, Input};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::format::tell_nodes_apart;
use raftlens_tracer::model::TraceSet;

use super::read_map::ReadMap;
use super::{CallFlow, CallFlowError, CallFlowOptions, ProgramFlow, UNJUDGED, draws_reads};

/// Opens the inputs of an analysis again, or returns the reason that this failed.
type Reopen<'a> = &'a dyn Fn() -> Result<Vec<Input>, String>;

impl CallFlow {
    /// Builds the chart of a streamed analysis that retained all slow requests, without a diagnosis. Of the
    /// options that select spans, only the root applies.
    #[doc(hidden)]
    pub fn from_stream(
        analysis: &Analysis,
        reopen: Reopen<'_>,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let mut flow = ProgramFlow::new(options);
        match of_reads(analysis, reopen, options)? {
            Some(_) if options.asks_for_calls() => flow.expect_reads(options),
            Some(map) => return Ok(CallFlow::of_map(map, options, false)),
            None => {}
        }

        replay(analysis, reopen, &mut |chunk| {
            flow.add_chunk(&Assembly::new(chunk), options);
            ControlFlow::Continue(())
        })?;
        flow.finish(options)
    }
}

/// Adds up the Raft reads, unless the first chunk with any shows that the chart is about other requests. The map
/// stays empty if the options ask for calls.
fn of_reads(
    analysis: &Analysis,
    reopen: Reopen<'_>,
    options: &CallFlowOptions,
) -> Result<Option<ReadMap<'static>>, CallFlowError> {
    // The chart of a log has its writes too.
    let Breakdown { reads, writes, .. } = analysis.breakdown();
    if reads.requests == 0 && writes.logged == 0 || options.source.is_some() {
        return Ok(None);
    }

    let mut map = ReadMap::new(None);
    let mut has_reads = false;
    replay(analysis, reopen, &mut |chunk| {
        let Ok(scope) = Scope::new(chunk, &options.spans, |_| true) else {
            return ControlFlow::Continue(());
        };
        let assembly = assemble(chunk);
        let roots = scope.spans.iter().filter(|at| is_read(&chunk.spans[**at]));
        let reads: Vec<Attribution> =
            roots.filter_map(|root| analysis.waits_at(&assembly, *root)).collect();

        if !has_reads && !reads.is_empty() {
            let roots = Vec::from_iter(reads.iter().map(|read| read.root));
            has_reads = draws_reads(&assembly, &roots, None, options);
            if !has_reads || options.asks_for_calls() {
                return ControlFlow::Break(());
            }
        }
        map.add(&assembly, &reads, UNJUDGED);
        ControlFlow::Continue(())
    })?;
    Ok(has_reads.then_some(map))
}

fn replay(
    analysis: &Analysis,
    reopen: Reopen<'_>,
    visit: &mut (dyn FnMut(&TraceSet) -> ControlFlow<()> + Send),
) -> Result<(), CallFlowError> {
    let inputs = reopen().map_err(CallFlowError::Input)?;
    let replayed = analysis.replay(inputs, Replayed::default(), &mut |mut chunk| {
        tell_nodes_apart(&mut chunk);
        visit(&chunk)
    });
    replayed.map_err(|error| CallFlowError::Input(error.to_string()))
}
