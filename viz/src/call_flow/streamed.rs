//! Builds the call flow of the Raft reads of an input that exceeded the window, chunk by chunk. Its counts
//! are exact.

use std::ops::ControlFlow;

use raftlens_analysis::internal::analysis::{Breakdown, Replayed};
use raftlens_analysis::internal::attribution::assemble;
use raftlens_formats::internal::format::tell_nodes_apart;
use raftlens_graph::internal::Scope;
use raftlens_model::internal::assemble::Assembly;
use raftlens_tracer::analysis::{Analysis, Input};
use raftlens_tracer::model::TraceSet;

use super::program::finished;
use super::read_calls::Reads;
use super::read_map::ReadMap;
use super::{
    CallFlow, CallFlowError, CallFlowOptions, ProgramFlow, draws_reads, is_normal, retained_waits,
    store_requests,
};

/// Opens the inputs of an analysis again, or returns the reason that this failed.
type Reopen<'a> = &'a dyn Fn() -> Result<Vec<Input>, String>;

#[doc(hidden)]
impl CallFlow {
    /// Builds the chart of a streamed analysis that retained all slow requests, without a diagnosis. Of the
    /// options that select spans, only the root applies.
    pub fn from_stream(
        analysis: &Analysis,
        reopen: Reopen<'_>,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        if let Some(flow) = of_reads(analysis, reopen, options)? {
            return Ok(flow);
        }

        let mut flow = ProgramFlow::new(options);
        replay(analysis, reopen, &mut |chunk| {
            flow.add_chunk(&Assembly::new(chunk), options);
            ControlFlow::Continue(())
        })?;
        flow.finish(options)
    }
}

/// Draws the Raft reads, unless the first chunk with any shows that the chart is about other requests.
fn of_reads(
    analysis: &Analysis,
    reopen: Reopen<'_>,
    options: &CallFlowOptions,
) -> Result<Option<CallFlow>, CallFlowError> {
    // The chart of a log has its writes too, and a store without reads has the map of its writes.
    let Breakdown { reads, writes, .. } = analysis.breakdown();
    let are_writes = reads.requests == 0 && writes.logged == 0;
    if are_writes && (writes.requests == 0 || options.asks_for_calls()) || options.source.is_some()
    {
        return Ok(None);
    }

    let (mut map, mut calls) = (ReadMap::new(None), ProgramFlow::new(options));
    calls.expect_reads(options);

    let mut has_reads = false;
    replay(analysis, reopen, &mut |chunk| {
        let Ok(scope) = Scope::new(chunk, &options.spans, |_| true) else {
            return ControlFlow::Continue(());
        };
        let (assembly, waits) = (assemble(chunk), retained_waits(analysis));
        let roots = store_requests(chunk, &scope, are_writes);
        if roots.is_empty() {
            return ControlFlow::Continue(());
        }

        has_reads = has_reads || draws_reads(&assembly, &roots, None, options);
        if !has_reads {
            return ControlFlow::Break(());
        }

        if options.asks_for_calls() {
            calls.add_reads(Reads {
                assembly: &assembly,
                scope,
                roots,
                waits: &waits,
                is_chunk: true,
            });
        } else {
            let reads = Vec::from_iter(roots.iter().filter_map(|root| waits(&assembly, *root)));
            map.add(&assembly, &reads, &|span| is_normal(analysis, span));
        }
        ControlFlow::Continue(())
    })?;

    if !has_reads {
        return Ok(None);
    }
    if options.asks_for_calls() {
        return Ok(Some(finished(calls.chart_of_reads(options)?, options, Vec::new)));
    }
    Ok(Some(CallFlow::of_map(map, options, false)))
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
