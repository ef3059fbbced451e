//! Builds the call flow of an input that exceeded the window, chunk by chunk. Its counts are exact.

use std::ops::ControlFlow;

use raftlens_graph::internal::{RootOperationSum, Scope};
use raftlens_graph::{FromTraceError, Options};
use raftlens_tracer::analysis::inputs::{Replayed, TraceIds};
use raftlens_tracer::analysis::spans::{Attribution, assemble, is_read, is_write};
use raftlens_tracer::analysis::{Analysis, Finding, Input, Population, Request};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::logs::tell_nodes_apart;
use raftlens_tracer::model::{Span, TraceId, TraceSet};

use super::blocking_work::BlockingWork;
use super::reads::ReadFlow;
use super::requests::RequestFlow;
use super::{CallFlow, CallFlowError, CallFlowOptions, draws_reads, finding};

/// Opens the inputs of an analysis again, or returns the reason that this failed.
type Reopen<'a> = &'a dyn Fn() -> Result<Vec<Input>, String>;
/// Takes the selected spans of a chunk.
type Visit<'a> = &'a mut (dyn FnMut(&Assembly<'_>, &Scope<'_>) -> ControlFlow<()> + Send);

impl CallFlow {
    /// Adds the fsyncs or applies behind the cause of a slow `trace` to the `loaded` spans of a streamed
    /// analysis, because its call flow compares them across stores.
    #[doc(hidden)]
    pub fn load_blocking_work(
        analysis: &Analysis,
        inputs: Vec<Input>,
        trace: TraceId,
        loaded: &mut TraceSet,
    ) -> Result<(), CallFlowError> {
        let Some(work) = analysis.own_finding(trace).as_ref().and_then(BlockingWork::new) else {
            return Ok(());
        };

        let known: TraceIds = loaded.spans.iter().map(|span| span.trace_id).collect();
        let replayed = analysis.replay(inputs, Replayed::default(), &mut |mut chunk| {
            chunk.spans.retain(|span| span.name == work.name && !known.contains(&span.trace_id));
            loaded.append(chunk);
            ControlFlow::Continue(())
        });
        replayed.map_err(|error| CallFlowError::Input(error.to_string()))
    }

    /// Builds the call flow of a streamed analysis that retained all slow requests. Of the options that
    /// select spans, only the root applies.
    #[doc(hidden)]
    pub fn from_stream(
        analysis: &Analysis,
        reopen: Reopen<'_>,
        options: &CallFlowOptions,
    ) -> Result<CallFlow, CallFlowError> {
        let stream = Stream { analysis, reopen };
        let finding = stream.finding(&options.spans)?;
        if let Some(flow) = stream.of_reads(finding, options)? {
            return Ok(flow);
        }

        let (mut flow, mut operations) =
            (RequestFlow::new(finding, &options.spans), RootOperationSum::default());
        stream.visit(None, &options.spans, &mut |assembly, scope| {
            flow.add(assembly, scope);
            operations.add(assembly.traces());
            ControlFlow::Continue(())
        })?;
        flow.finish(options, || operations.finish())
    }
}

struct Stream<'a> {
    analysis: &'a Analysis,
    reopen: Reopen<'a>,
}

impl<'a> Stream<'a> {
    /// Reads some traces or all. Fails if `options` selects a span in no chunk.
    fn visit(
        &self,
        traces: Option<&TraceIds>,
        options: &Options,
        visit: Visit<'_>,
    ) -> Result<(), CallFlowError> {
        let inputs = (self.reopen)().map_err(CallFlowError::Input)?;
        let mut result = Err(FromTraceError::Empty);

        let mut consume = |mut chunk: TraceSet| {
            tell_nodes_apart(&mut chunk);
            match Scope::new(&chunk, options, |_| true) {
                Ok(scope) => {
                    result = Ok(());
                    return visit(&assemble(&chunk), &scope);
                }
                Err(error) if result == Err(FromTraceError::Empty) => result = Err(error),
                Err(_) => {}
            }
            ControlFlow::Continue(())
        };
        let replayed =
            self.analysis.replay(inputs, Replayed { traces, is_verbatim: false }, &mut consume);
        replayed.map_err(|error| CallFlowError::Input(error.to_string()))?;
        Ok(result?)
    }

    /// Returns the first finding that is about the selected spans.
    fn finding(&self, options: &Options) -> Result<Option<&'a Finding>, CallFlowError> {
        let report = self.analysis.report();
        if options.root.is_none() || report.findings.is_empty() {
            return Ok(report.findings.iter().find(|finding| finding::is_shown(finding)));
        }

        let affected = report
            .findings
            .iter()
            .flat_map(|finding| finding.requests.iter().chain(&finding.examples));
        let mut first = report.findings.len();
        let result =
            self.visit(Some(&affected.copied().collect()), options, &mut |assembly, scope| {
                let is_shown = |finding: &Finding| {
                    finding::is_shown(finding) && finding::is_about(finding, assembly, scope)
                };
                first = report.findings[..first].iter().position(is_shown).unwrap_or(first);
                if first == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            });
        match result {
            Ok(()) | Err(CallFlowError::Spans(_)) => Ok(report.findings.get(first)),
            Err(error) => Err(error),
        }
    }

    /// Returns the chart of the Raft reads, unless the first chunk with any shows that it is about other requests.
    fn of_reads(
        &self,
        finding: Option<&Finding>,
        options: &CallFlowOptions,
    ) -> Result<Option<CallFlow>, CallFlowError> {
        let analysis = self.analysis;
        let population = drawn_population(analysis, finding);
        if analysis.report().budget(population).is_none() {
            return Ok(None);
        }

        let are_writes = population == Population::Writes;
        let states = &analysis.breakdown().store(population).states;
        let totals_ns = states.iter().map(|total| (total.state, total.times.sum_ns())).collect();
        let known = analysis.requests().iter().filter(|request| request.population == population);
        let mut flow =
            ReadFlow::new(&totals_ns, known.filter_map(Request::waits), finding, options);

        let is_drawn = |span: &Span| if are_writes { is_write(span) } else { is_read(span) };
        let mut has_reads = false;
        self.visit(None, &options.spans, &mut |assembly, scope| {
            let roots = scope.spans.iter().filter(|at| is_drawn(&assembly.traces().spans[**at]));
            let reads: Vec<Attribution> =
                roots.filter_map(|root| analysis.waits_at(assembly, *root)).collect();
            if !has_reads && !reads.is_empty() {
                if !draws_reads(assembly, &reads, finding, options) {
                    return ControlFlow::Break(());
                }
                has_reads = true;
            }
            flow.add(assembly, &reads);
            ControlFlow::Continue(())
        })?;
        has_reads.then(|| flow.finish(options)).transpose()
    }
}

/// Returns the writes for a finding that slows only those, and otherwise the reads.
fn drawn_population(analysis: &Analysis, finding: Option<&Finding>) -> Population {
    let affects = |population: Population| {
        let traces = finding
            .iter()
            .filter(|finding| finding.is_on_store())
            .flat_map(|finding| &finding.requests);
        traces
            .flat_map(|trace| analysis.requests_in(*trace))
            .any(|request| request.population == population)
    };
    if !affects(Population::Reads) && affects(Population::Writes) {
        Population::Writes
    } else {
        Population::Reads
    }
}
