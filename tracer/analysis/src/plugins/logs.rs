//! The interface of the detector that explains the logs and the metrics of stores.

use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_model::assemble::Assembly;
use raftlens_model::view::SpanSet;
use raftlens_model::{ArcStr, SpanId, TraceId, TraceSet, WaitState};

use crate::account::raft::attribution::Attribution;
use crate::account::raft::facts::Facts;
use crate::account::timeline::history::History;
use crate::account::timeline::node_work::NodeWork;
use crate::analysis::Analysis;
use crate::analysis::breakdown::NodeBreakdown;
use crate::analysis::rounds::{Round, Rounds};
use crate::detect::totals::Totals;
use crate::prepare::period::Moment;
use crate::prepare::window::linked_traces::Part;
use crate::requests::explanation::Explanation;
use crate::requests::request::Request;
use crate::results::cause::CauseId;
use crate::results::cause_table::CauseRow;
use crate::results::finding::Finding;
use crate::results::logs::{Diagnosis, LogReport};
use crate::results::wait_labels::wait_label;
use crate::show::document::Document;
use crate::show::sequence::Sequence;
use crate::show::text::Text;

/// The findings in logs and metrics, strongest first, and their details in the same order.
pub(crate) struct LoggedFindings {
    pub(crate) findings: Vec<Finding>,
    /// The last row of their table by cause.
    pub(crate) total: CauseRow,
    pub(crate) details: LogReport,
}

/// A detector for the spans that were read from logs and metrics. Its methods are in the order of the stages.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub(crate) trait LogDetector: Default {
    /// The fields that it needs, and that compact spans omit.
    type Details: Default;
    /// The records that it holds between rounds.
    type Records: Default;

    /// Takes the details of a batch, before its spans become compact records.
    fn collect_details(details: &mut Self::Details, batch: &TraceSet) {}

    /// Takes the details of a round.
    fn add_details(rounds: &mut Rounds, details: &mut Self::Details) {}

    /// Begins a round that has logs. Returns whether its spans may be second records of logged requests.
    fn begin_round(rounds: &mut Rounds, parts: &[Assembly<'_, Part<'_>>], round: &Round) -> bool {
        false
    }

    /// Returns whether a root span of such a round is one.
    fn is_second_record(part: &Part<'_>, root: usize) -> bool {
        false
    }

    /// Adds the node events of a part that are due.
    fn add_events(rounds: &mut Rounds, part: &Part<'_>, due: &[bool]) {}

    /// Adds a logged request with its root span. It passes that to a judge, now or at the end.
    fn add_request(rounds: &mut Rounds, request: Attribution, span: SpanId) {}

    /// Ends the stream, and returns the traces whose spans were counted as logged requests.
    fn finish(rounds: &mut Rounds) -> BTreeSet<TraceId> {
        BTreeSet::new()
    }

    // The time of one request.

    /// Divides the time of the logged request at span `root` among its waits.
    fn attribute<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> Option<Attribution> {
        None
    }

    /// Returns the name of a wait state in a request, unless that is the usual one.
    fn wait_label(facts: &Facts, state: WaitState) -> Option<&'static str> {
        None
    }

    /// Returns the node on which a logged request spent its longest time in a wait state.
    fn wait_place(facts: &Facts, state: WaitState) -> Option<ArcStr> {
        None
    }

    /// Returns whether a wait state is a client's whole call to its store.
    fn is_storage_call(facts: &Facts, state: WaitState) -> bool {
        false
    }

    // Verdicts. The judge of reads and that of writes each have their own instance.

    /// Sets the user's threshold for "slow", in nanoseconds.
    fn set_threshold(&mut self, threshold_ns: Option<u64>) {}

    /// Reports only on a period, in nanoseconds since the Unix epoch.
    fn set_period(&mut self, period_ns: &Range<u64>) {}

    /// Sets the time whose incident comes first.
    fn set_moment(&mut self, at: Option<Moment>) {}

    /// Prepares the events so far for the verdicts on a block of requests.
    fn prepare(&mut self) {}

    /// Returns whether a request is from the log of a store's client, and so is judged after the store's own.
    fn is_of_caller(request: &Attribution) -> bool {
        false
    }

    /// Explains and counts a slow request, if it is logged. One whose cause `is_kept` rejects may lack evidence.
    fn judge(
        &mut self,
        request: &Attribution,
        is_kept: impl FnOnce(CauseId) -> bool,
    ) -> Option<Explanation> {
        None
    }

    /// Explains a request without counting it, if it is logged.
    fn explain(&self, request: &Attribution) -> Option<Explanation> {
        None
    }

    /// Drops what it has kept for a request that is judged.
    fn forget(&mut self, trace: TraceId) {}

    /// Returns the name of the leader at the start of a logged request.
    fn leader(&self, request: &Attribution) -> Option<ArcStr> {
        None
    }

    // Results.

    /// Returns the findings; `None` if the input has neither logs nor metrics.
    fn findings(totals: &Totals) -> Option<LoggedFindings> {
        None
    }

    /// Adds every node that has a log or metrics to the timelines.
    fn add_history(&self, history: &mut History) {}

    /// Returns the figures of those nodes.
    fn node_breakdown(&self) -> NodeBreakdown {
        NodeBreakdown::default()
    }

    /// Returns the diagnosis of the slowest request with a cause.
    fn slowest_diagnosis(&self, cause: CauseId) -> Option<Diagnosis> {
        None
    }

    /// Returns a warning for each part of the input that exceeds a limit.
    fn input_warnings(&self) -> Vec<String> {
        Vec::new()
    }

    // Words.

    /// Adds its section, which has these findings, to the text report.
    fn write_section(text: &Text<'_>, document: &mut Document, found: &[&Finding]) {}

    /// Returns the name of [`WaitState::Agreement`] in an input.
    fn agreement_label(analysis: &Analysis) -> String {
        wait_label(WaitState::Agreement).to_owned()
    }

    /// Draws a logged request.
    fn draw_request(
        analysis: &Analysis,
        assembly: &Assembly<'_>,
        request: &Request,
        work: &NodeWork,
    ) -> Option<Sequence> {
        None
    }

    /// Draws a finding that has no request.
    fn draw_finding(analysis: &Analysis, finding: &Finding, work: &NodeWork) -> Option<Sequence> {
        None
    }

    /// Returns the advice for the cause of a logged request, in its store and version.
    fn next_step(facts: &Facts, cause: CauseId) -> Option<&'static str> {
        None
    }

    /// Returns the stores that have advice of their own.
    fn stores() -> Vec<&'static str> {
        Vec::new()
    }

    /// Returns the one of those that a product embeds.
    fn store_of_product(name: &str) -> Option<&'static str> {
        None
    }

    /// Returns all its advice for a label, each after its store unless all stores have it.
    fn advice(label: &str) -> Vec<(Option<&'static str>, &'static str)> {
        Vec::new()
    }

    /// Returns its advice for a label in one store.
    fn advice_for(store: &str, label: &str) -> Vec<&'static str> {
        Vec::new()
    }
}

impl LogDetector for () {
    type Details = ();
    type Records = ();
}
