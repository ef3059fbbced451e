//! Runs the stages, and holds their result.
//!
//! ```text
//! inputs -> prepare -> attribution -> detect -> report = Analysis -> text, JSON, pictures, page, exports
//! ```

pub(crate) mod backend;
pub(crate) mod breakdown;
pub(crate) mod choice;
mod excerpt;
pub(crate) mod extensions;
pub(crate) mod index;
mod intake;
pub(crate) mod missing_stages;
pub(crate) mod one_trace;
pub(crate) mod options;
pub(crate) mod pipeline;
pub(crate) mod replay;
pub(crate) mod rounds;
pub(crate) mod single_pass;
mod slow_rule;
mod summarize;
pub(crate) mod two_runs;
mod warnings;

use std::mem;

use raftlens_formats::{Format, Warning};
use raftlens_model::internal::repair::Repairs;
use raftlens_model::{Span, TraceId, TraceSet};

use crate::analysis::breakdown::Breakdown;
use crate::analysis::index::Index;
use crate::analysis::pipeline::Pipeline;
use crate::attribution::timeline::history::History;
use crate::detect::extensions::LogState;
use crate::detect::totals::Totals;
use crate::prepare::inputs::InputNote;
use crate::report;
use crate::results::logs::LogReport;
use crate::results::report::Scope;
use crate::stats::regression_gate::WorseThan;

pub use crate::attribution::timeline::acknowledged::AcknowledgedWrite;
pub use crate::prepare::filter::Filter;
pub use crate::prepare::inputs::{Input, InputError};
pub use crate::prepare::mapping::SpanMapping;
pub use crate::prepare::period::Moment;
pub use crate::requests::explanation::{Explanation, OtherCause, Subject};
pub use crate::requests::missed_write::MissedWrite;
pub use crate::requests::request::{Class, Election, Request};
pub use crate::results::budget::{
    Budget, BudgetRow, LongestRequest, OperationLatency, Population, StepOperations,
};
pub use crate::results::cause::Cause;
pub use crate::results::cause_table::{CauseRow, CauseTable, Section};
pub use crate::results::changes::{Change, Unit};
pub use crate::results::confidence::Confidence;
pub use crate::results::finding::{
    Basis, Component, ComponentPart, Details, Finding, Impact, Novelty, Pattern, Predicate,
    ReasonKind, RequestRate, ServiceDetails, ShareOf, StoreDetails, Test,
};
pub use crate::results::gap::{Gap, GapKind};
pub use crate::results::place::Place;
pub use crate::results::read_modes::{LeaseMisses, ReadModeRow};
pub use crate::results::report::Report;
pub use crate::stats::significance::Counts;
pub use options::{Options, Retain};

/// Reads traces, logs and metrics in one pass, and analyzes them together.
///
/// # Errors
/// Fails if an input cannot be opened or is corrupt, or if no input has anything to analyze. An
/// empty or unrelated file beside others is only a [warning](Analysis::warnings).
pub fn analyze(
    inputs: impl IntoIterator<Item = impl Into<Input>>,
    options: &Options,
) -> Result<Analysis, InputError> {
    Analysis::read(inputs.into_iter().map(Into::into).collect(), options)
}

/// The result of an analysis. It displays as the text report of `raftlens slow`.
#[derive(Debug)]
pub struct Analysis {
    report: Report,
    /// The retained requests, sorted by trace and span.
    requests: Vec<Request>,
    breakdown: Breakdown,
    /// The state of the detectors, for use as a baseline, and the retained spans. No output sees it.
    totals: Totals,
    pub history: History,
    options: Options,
    input_notes: Vec<InputNote>,
    reader_warnings: Vec<Warning>,
    repairs: Repairs,
    /// The format of the first file.
    format: Option<Format>,
    /// Only for an input that exceeded the window, and that an output will read again.
    index: Option<Index>,
}

impl Analysis {
    fn read(inputs: Vec<Input>, options: &Options) -> Result<Analysis, InputError> {
        let mut inputs = options.open(inputs)?;
        let mut pipeline = Pipeline::new(options);
        pipeline.read(&mut inputs)?;

        let (mut totals, index) = pipeline.finish_with_index();
        inputs.finish(totals.whole.as_ref());
        totals.paths.is_profile |= inputs.format == Some(Format::ChromeJson);
        let mut analysis = Analysis::new(totals, index, options);
        analysis.breakdown.input.sources = inputs.sources;
        for warning in &inputs.warnings {
            if let Warning::DamagedFile(error) = warning {
                analysis.report.gaps.push(Gap::damaged_file(&options.redaction.text(error)));
            }
        }

        Ok(Analysis {
            input_notes: inputs.notes,
            reader_warnings: inputs.warnings,
            repairs: inputs.repairs,
            format: inputs.format,
            ..analysis
        })
    }

    /// Analyzes spans that are in memory, and retains all of them. They are redacted as
    /// [`Options::redaction`] says. Unlike [`analyze`], it does not rename them.
    pub fn from_traces(mut traces: TraceSet, options: &Options) -> Analysis {
        options.redaction.apply(&mut traces);
        Analysis::from_totals(backend::detect(vec![traces], options), options)
    }

    fn new(mut totals: Totals, index: Option<Index>, options: &Options) -> Analysis {
        let logs = report::extensions::logs().findings(&totals);
        let (mut report, mut requests) = (Report::default(), Vec::new());

        if !options.is_baseline {
            match &options.baseline {
                Some(baseline) => totals.compare_with(&baseline.totals),
                None => totals.explain_few(),
            }
            report = report::build(&totals, logs.as_ref());
            add_input_gaps(&mut report, &totals, options);

            let mut in_stores = mem::take(&mut totals.reads.requests);
            in_stores.extend(mem::take(&mut totals.writes.requests));
            requests = match &index {
                Some(index) => {
                    excerpt::take_service_requests(&mut totals, index, &in_stores, options)
                }
                None => totals.paths.take_requests(None),
            };
            requests.extend(in_stores);
            requests.sort_by_key(Request::key);
            report::link_requests(&mut report, &mut requests);
            report::link_missed_writes(&report, &totals, &mut requests);

            // The median of an export is that of its slow requests.
            if totals.paths.is_export {
                requests.iter_mut().for_each(|request| request.p50_ns = None);
            }
        }

        let logs = logs.map(|merged| merged.details);
        Analysis {
            report,
            requests,
            breakdown: Breakdown { logs, ..summarize::summarize(&mut totals, options.is_baseline) },
            history: mem::take(&mut totals.reads.history),
            totals,
            options: options.clone(),
            input_notes: Vec::new(),
            reader_warnings: Vec::new(),
            repairs: Repairs::default(),
            format: None,
            index,
        }
    }

    /// Returns the time budgets and the ranked findings.
    pub fn report(&self) -> &Report {
        &self.report
    }

    /// Returns the requests that [`Options::retain`] asked for, ordered by trace ID.
    pub fn requests(&self) -> &[Request] {
        &self.requests
    }

    /// Returns the retained requests of one trace: a client's request, and each Raft read within it.
    pub fn requests_in(&self, trace: TraceId) -> &[Request] {
        let start = self.requests.partition_point(|request| request.trace_id < trace);
        let end = self.requests.partition_point(|request| request.trace_id <= trace);
        &self.requests[start..end]
    }

    /// Returns the spans, repaired and with corrected clocks, if the input fit the window.
    pub fn traces(&self) -> Option<&TraceSet> {
        self.totals.whole.as_ref()
    }
}

// For the other crates of raftlens.
#[doc(hidden)]
impl Analysis {
    /// Runs the last stage. A backend corrects the totals of its sample before that.
    pub fn from_totals(totals: Totals, options: &Options) -> Analysis {
        Analysis::new(totals, None, options)
    }

    /// Returns the retained request that `span` is the outermost span of.
    pub fn request(&self, span: &Span) -> Option<&Request> {
        let at = self
            .requests
            .binary_search_by_key(&(span.trace_id, span.span_id), Request::key)
            .ok()?;
        self.requests.get(at)
    }

    /// Returns the same if it is a read or write with wait states.
    pub fn store_request(&self, span: &Span) -> Option<&Request> {
        self.request(span).filter(|request| request.waits().is_some())
    }

    /// Moves the spans out, for an output that keeps or changes them.
    pub fn take_traces(&mut self) -> TraceSet {
        self.totals.whole.take().unwrap_or_default()
    }

    /// Frees the totals, and the requests that an output will not show.
    pub fn shrink(&mut self, is_shown: &dyn Fn(&Request) -> bool) {
        self.requests.retain(is_shown);
        self.requests.shrink_to_fit();
        self.totals.paths = Default::default();
        (self.totals.reads, self.totals.writes) = Default::default();

        // Pictures of single requests still need the clocks and the logs.
        let Breakdown { input, logs, .. } = mem::take(&mut self.breakdown);
        self.breakdown = Breakdown { input, logs, ..Breakdown::default() };
    }

    /// Returns the figures behind the report, for `--verbose` and `--json`.
    pub fn breakdown(&self) -> &Breakdown {
        &self.breakdown
    }

    /// Calls `emit` with each critical path as a line of folded stacks, if the options kept them.
    pub fn each_stack(&self, emit: &mut dyn FnMut(&str)) {
        self.totals.paths.each_stack(emit);
    }

    /// Tests whether latency or error rate regressed from `baseline`. `tolerance` is the fraction by
    /// which latency may rise, such as 0.1.
    pub fn worse_than(&self, baseline: &Analysis, tolerance: f64) -> WorseThan {
        self.totals.worse_than(&baseline.totals, tolerance)
    }

    /// Returns the details of logs and metrics, if the input has any.
    pub fn logs(&self) -> Option<&LogReport> {
        self.breakdown.logs.as_ref()
    }

    /// Returns the events and the metrics of the nodes.
    pub fn log_state(&self) -> &LogState {
        &self.totals.reads.logs
    }

    /// Returns the number of counted requests that were judged by the logs.
    pub fn logged_requests(&self) -> usize {
        self.breakdown.logged_requests()
    }

    pub fn options(&self) -> &Options {
        &self.options
    }

    /// Returns the address of a trace in the UI of the backend that it was fetched from.
    pub fn trace_url(&self, trace: TraceId) -> Option<String> {
        self.options.origin.trace_url.as_ref().map(|prefix| format!("{prefix}{trace}"))
    }

    /// Returns the format of the first file.
    pub fn format(&self) -> Option<Format> {
        self.format
    }

    /// Returns the repairs that were made while reading.
    pub fn repairs(&self) -> &Repairs {
        &self.repairs
    }
}

/// Adds what was lost before the analysis. That also applies to the report stored in an export.
fn add_input_gaps(report: &mut Report, totals: &Totals, options: &Options) {
    for gap in totals.reads.gaps.iter().filter(|gap| gap.kind == GapKind::Damaged) {
        if !report.gaps.contains(gap) {
            report.gaps.push(gap.clone());
        }
    }
    for reason in &options.origin.missing {
        report.gaps.push(Gap::not_fetched(&options.redaction.text(reason)));
    }

    if options.origin.is_selection && report.scope == Scope::All {
        report.scope = Scope::Selection;
    }
}
