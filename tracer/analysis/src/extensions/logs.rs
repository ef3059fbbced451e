//! The interface of the extension that explains the logs and the metrics of stores.

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::ops::{Deref, DerefMut, Range};

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::SpanSet;
use raftlens_model::{ArcStr, Span, SpanId, TraceId, TraceSet, WaitState};

use super::Slot;
use crate::analysis::Analysis;
use crate::analysis::breakdown::NodeBreakdown;
use crate::analysis::rounds::{Round, Rounds};
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::Facts;
use crate::attribution::timeline::history::History;
use crate::detect::totals::Totals;
use crate::prepare::period::Moment;
use crate::prepare::window::linked_traces::LinkedTracePart;
use crate::requests::explanation::Explanation;
use crate::requests::request::Request;
use crate::results::cause::Cause;
use crate::results::cause_table::CauseRow;
use crate::results::finding::Finding;
use crate::results::logs::{Diagnosis, LogReport};
use crate::results::wait_labels::wait_label;
use crate::show::document::Document;
use crate::show::request_view::RequestView;
use crate::show::text::Text;

/// The findings in logs and metrics, strongest first, and their details in the same order.
pub struct LoggedFindings {
    pub findings: Vec<Finding>,
    /// The last row of their table by cause.
    pub total: CauseRow,
    pub details: LogReport,
}

/// The rules for the spans that were read from logs and metrics. Its methods are in the order of the stages.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait LogExtension: Sync {
    /// Returns its entries in the catalog of causes, as TOML files.
    fn catalogs(&self) -> &'static [&'static str] {
        &[]
    }

    /// Creates the detector for one judge.
    fn detector(&self) -> Box<dyn LogDetector> {
        Box::new(())
    }

    /// Decodes the log events and time series that were `encoded` in a batch, and the details of its requests.
    fn decode(&self, decoded: &mut Slot, batch: &TraceSet, encoded: &[Span]) {}

    /// Takes what was decoded for a round.
    fn add_decoded(&self, rounds: &mut Rounds, decoded: &mut Slot) {}

    /// Begins a round that has logs. Returns whether its spans may be second records of logged requests.
    fn begin_round(
        &self,
        rounds: &mut Rounds,
        parts: &[Assembly<'_, LinkedTracePart<'_>>],
        round: &Round,
    ) -> bool {
        false
    }

    /// Returns whether a root span of such a round is one.
    fn is_second_record(&self, part: &LinkedTracePart<'_>, root: usize) -> bool {
        false
    }

    /// Adds a logged request with its root span. It passes that to a judge, now or at the end.
    fn add_request(&self, rounds: &mut Rounds, request: Attribution, span: SpanId) {}

    /// Ends the stream, and returns the traces whose spans were counted as logged requests.
    fn finish(&self, rounds: &mut Rounds) -> BTreeSet<TraceId> {
        BTreeSet::new()
    }

    /// Divides the time of the logged request at span `root` among its waits.
    fn attribute(&self, assembly: &Assembly<'_>, root: usize) -> Option<Attribution> {
        None
    }

    /// The same in the compact spans of a round.
    fn attribute_part(
        &self,
        assembly: &Assembly<'_, LinkedTracePart<'_>>,
        root: usize,
    ) -> Option<Attribution> {
        None
    }

    /// Returns the name of a wait state in a request, unless that is the usual one.
    fn wait_label(&self, facts: &Facts, state: WaitState) -> Option<&'static str> {
        None
    }

    /// Returns the node on which a logged request spent its longest time in a wait state.
    fn wait_place(&self, facts: &Facts, state: WaitState) -> Option<ArcStr> {
        None
    }

    /// Returns whether a wait state is a client's whole call to its store.
    fn is_storage_call(&self, facts: &Facts, state: WaitState) -> bool {
        false
    }

    /// Returns whether a request is from the log of a store's client, and so is judged after the store's own.
    fn is_of_caller(&self, request: &Attribution) -> bool {
        false
    }

    /// Returns the findings; `None` if the input has neither logs nor metrics.
    fn findings(&self, totals: &Totals) -> Option<LoggedFindings> {
        None
    }

    /// Adds its section, which has these findings, to the text report.
    fn write_section(&self, text: &Text<'_>, document: &mut Document, found: &[&Finding]) {}

    /// Returns the name of [`WaitState::Agreement`] in an input.
    fn agreement_label(&self, analysis: &Analysis) -> String {
        wait_label(WaitState::Agreement).to_owned()
    }

    /// Draws a logged request.
    fn draw_request(
        &self,
        analysis: &Analysis,
        assembly: &Assembly<'_>,
        request: &Request,
    ) -> Option<RequestView> {
        None
    }

    /// Draws a finding that has no request.
    fn draw_finding(&self, analysis: &Analysis, finding: &Finding) -> Option<RequestView> {
        None
    }

    /// Returns the advice for the cause of a logged request, in its store and version.
    fn next_step(&self, facts: &Facts, cause: Cause) -> Option<&'static str> {
        None
    }

    /// Returns the stores that have advice of their own.
    fn stores(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// Returns the one of those that a product embeds.
    fn store_of_product(&self, name: &str) -> Option<&'static str> {
        None
    }

    /// Returns all its advice for a label, each after its store unless all stores have it.
    fn advice(&self, label: &str) -> Vec<(Option<&'static str>, &'static str)> {
        Vec::new()
    }

    /// Returns its advice for a label in one store.
    fn advice_for(&self, store: &str, label: &str) -> Vec<&'static str> {
        Vec::new()
    }
}

/// The events of the logs. The judge of reads and that of writes each have their own instance.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait LogDetector: Any + Debug + Send + Sync {
    /// Sets the user's threshold for "slow", in nanoseconds.
    fn set_threshold(&mut self, threshold_ns: Option<u64>) {}

    /// Reports only on a period, in nanoseconds since the Unix epoch.
    fn set_period(&mut self, period_ns: &Range<u64>) {}

    /// Sets the time whose incident comes first.
    fn set_moment(&mut self, at: Option<Moment>) {}

    /// Prepares the events so far for the verdicts on a block of requests.
    fn prepare(&mut self) {}

    /// Explains and counts a slow request, if it is logged. One whose cause `is_kept` rejects may lack evidence.
    fn judge(
        &mut self,
        request: &Attribution,
        is_kept: &dyn Fn(Cause) -> bool,
    ) -> Option<Explanation> {
        None
    }

    /// Drops what it has kept for a request that is judged.
    fn forget(&mut self, trace: TraceId) {}

    /// Returns the name of the leader at the start of a logged request.
    fn leader(&self, request: &Attribution) -> Option<ArcStr> {
        None
    }

    /// Adds every node that has a log or metrics to the timelines.
    fn add_history(&self, history: &mut History) {}

    /// Returns the figures of those nodes.
    fn node_breakdown(&self) -> NodeBreakdown {
        NodeBreakdown::default()
    }

    /// Returns the diagnosis of the slowest request with a cause.
    fn slowest_diagnosis(&self, cause: Cause) -> Option<Diagnosis> {
        None
    }

    /// Returns a warning for each part of the input that exceeds a limit.
    fn input_warnings(&self) -> Vec<String> {
        Vec::new()
    }
}

impl LogExtension for () {}
impl LogDetector for () {}

/// The detector for logs of this build.
#[derive(Debug)]
pub struct LogState(pub Box<dyn LogDetector>);

impl Default for LogState {
    fn default() -> LogState {
        LogState(super::logs().detector())
    }
}

impl Deref for LogState {
    type Target = dyn LogDetector;

    fn deref(&self) -> &Self::Target {
        &*self.0
    }
}

impl DerefMut for LogState {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.0
    }
}

/// The sets of spans that may have logged requests. A trait object has one method for each.
pub trait Spans: SpanSet + Sized {
    /// Calls that method.
    fn attribute_logged(assembly: &Assembly<'_, Self>, root: usize) -> Option<Attribution>;
}

impl Spans for TraceSet {
    fn attribute_logged(assembly: &Assembly<'_, Self>, root: usize) -> Option<Attribution> {
        super::logs().attribute(assembly, root)
    }
}

impl Spans for LinkedTracePart<'_> {
    fn attribute_logged(assembly: &Assembly<'_, Self>, root: usize) -> Option<Attribution> {
        super::logs().attribute_part(assembly, root)
    }
}
