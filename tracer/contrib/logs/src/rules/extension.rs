//! Connects the rules for logs, and through them those for metrics, to the analysis.

use std::any::Any;
use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_analysis::internal::analysis::{LogIntake, NodeBreakdown, Round, Rounds};
use raftlens_analysis::internal::attribution::{Attribution, Facts, History, LogAttribution};
use raftlens_analysis::internal::detect::{LogDetection, LogDetector, LogState, ReadJudge, Totals};
use raftlens_analysis::internal::prepare::LinkedTracePart;
use raftlens_analysis::internal::registry::Slot;
use raftlens_analysis::internal::report::{LogReporting, LoggedFindings};
use raftlens_analysis::internal::results::{Diagnosis, HASHICORP};
use raftlens_analysis::internal::show::document::Document;
use raftlens_analysis::internal::show::{LogText, Text};
use raftlens_analysis::{Analysis, Cause, Explanation, Finding, Moment, Request};
use raftlens_metrics::rules as metrics;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{ArcStr, Span, SpanId, TraceId, TraceSet, WaitState};
use raftlens_views::internal::request_view::{LogDrawing, RequestView};

use super::attribution::joined::is_etcd_span;
use super::cluster::Logs;
use super::rounds::{Decoded, LogRounds};
use super::{attribution, merge, node_records, show, tables};
use crate::readers::UNKNOWN_PROGRAM;
use crate::rules::attribution::FactsExt as _;
use crate::rules::show::section::TextExt as _;

/// The rules for logs.
struct Rules;

inventory::submit!(&Rules as &dyn LogAttribution);

impl LogAttribution for Rules {
    fn attribute(&self, assembly: &Assembly<'_>, root: usize) -> Option<Attribution> {
        attribution::attribute(assembly, root)
    }

    fn attribute_part(
        &self,
        assembly: &Assembly<'_, LinkedTracePart<'_>>,
        root: usize,
    ) -> Option<Attribution> {
        attribution::attribute(assembly, root)
    }

    fn wait_label(&self, facts: &Facts, state: WaitState) -> Option<&'static str> {
        facts.logged_wait_label(state)
    }

    fn next_step(&self, facts: &Facts, cause: Cause) -> Option<&'static str> {
        let version = facts.version.as_deref().unwrap_or_default();
        Some(tables::next_step_of(&facts.logged.as_ref()?.store, version, cause))
    }
}

inventory::submit!(&Rules as &dyn LogDetection);

impl LogDetection for Rules {
    fn detector(&self) -> Box<dyn LogDetector> {
        Box::new(Logs::default())
    }

    fn wait_place(&self, facts: &Facts, state: WaitState) -> Option<ArcStr> {
        facts.logged_place(state)
    }

    fn is_storage_call(&self, facts: &Facts, state: WaitState) -> bool {
        facts.is_storage_call(state)
    }

    fn is_of_caller(&self, request: &Attribution) -> bool {
        super::is_of_caller(request)
    }
}

inventory::submit!(&Rules as &dyn LogReporting);

impl LogReporting for Rules {
    fn catalogs(&self) -> &'static [&'static str] {
        &[include_str!("../catalog.toml"), raftlens_metrics::CATALOG]
    }

    fn findings(&self, totals: &Totals) -> Option<LoggedFindings> {
        merge::findings(totals)
    }

    fn stores(&self) -> Vec<&'static str> {
        tables::stores().filter(|store| *store != UNKNOWN_PROGRAM).collect()
    }

    fn store_of_product(&self, name: &str) -> Option<&'static str> {
        ["vault", "consul", "nomad"].contains(&&*name.to_lowercase()).then_some(HASHICORP)
    }

    fn advice(&self, label: &str) -> Vec<(Option<&'static str>, &'static str)> {
        let of_logs = tables::advice_by_store(label).map(|(store, text)| (Some(store), text));
        of_logs.chain(metrics::advice(label)).collect()
    }

    fn advice_for(&self, store: &str, label: &str) -> Vec<&'static str> {
        let of_metrics = metrics::advice(label).into_iter();
        let of_metrics =
            of_metrics.filter(|(own, _)| own.is_none_or(|own| own == store)).map(|(_, text)| text);
        tables::advice_of(store, label).chain(of_metrics).collect()
    }
}

inventory::submit!(&Rules as &dyn LogIntake);

impl LogIntake for Rules {
    fn decode(&self, decoded: &mut Slot, batch: &TraceSet, encoded: &[Span]) {
        let decoded: &mut Decoded = decoded.get();
        decoded.details.collect(batch);
        if !encoded.is_empty() {
            decoded.records.extend(node_records::decode(encoded, &batch.resources));
        }
    }

    fn add_decoded(&self, rounds: &mut Rounds, decoded: &mut Slot) {
        LogRounds::new(rounds).add_decoded(decoded.get());
    }

    fn begin_round(
        &self,
        rounds: &mut Rounds,
        parts: &[Assembly<'_, LinkedTracePart<'_>>],
        round: &Round,
    ) -> bool {
        LogRounds::new(rounds).begin_logs(parts, round)
    }

    fn is_second_record(&self, part: &LinkedTracePart<'_>, root: usize) -> bool {
        is_etcd_span(part, root)
    }

    fn add_request(&self, rounds: &mut Rounds, request: Attribution, span: SpanId) {
        LogRounds::new(rounds).add_or_hold(request, span);
    }

    fn finish(&self, rounds: &mut Rounds) -> BTreeSet<TraceId> {
        let mut rounds = LogRounds::new(rounds);
        let joined = rounds.logged.joined.traces().collect();
        rounds.judge_rest_of_logs();
        joined
    }
}

inventory::submit!(&Rules as &dyn LogText);

impl LogText for Rules {
    fn write_section(&self, text: &Text<'_>, document: &mut Document, found: &[&Finding]) {
        text.fitted_logs(document, found);
    }

    fn agreement_label(&self, analysis: &Analysis) -> String {
        show::text::agreement_label(analysis.logs())
    }
}

inventory::submit!(&Rules as &dyn LogDrawing);

impl LogDrawing for Rules {
    fn draw_request(
        &self,
        analysis: &Analysis,
        assembly: &Assembly<'_>,
        request: &Request,
    ) -> Option<RequestView> {
        show::request_view::draw(analysis, assembly, request)
    }

    fn draw_finding(&self, analysis: &Analysis, finding: &Finding) -> Option<RequestView> {
        Some(show::request_view::draw_finding(analysis, finding))
    }
}

impl LogDetector for Logs {
    fn set_threshold(&mut self, threshold_ns: Option<u64>) {
        self.threshold_ns = threshold_ns;
    }

    fn set_period(&mut self, period_ns: &Range<u64>) {
        self.explain_only(period_ns);
    }

    fn set_moment(&mut self, at: Option<Moment>) {
        self.at = at;
    }

    fn prepare(&mut self) {
        self.settle();
    }

    fn judge(
        &mut self,
        request: &Attribution,
        is_kept: &dyn Fn(Cause) -> bool,
    ) -> Option<Explanation> {
        self.judge_and_count(request, is_kept)
    }

    fn forget(&mut self, trace: TraceId) {
        self.details.take(trace);
    }

    fn leader(&self, request: &Attribution) -> Option<ArcStr> {
        self.leader_of(request).map(|node| node.name.clone())
    }

    fn add_history(&self, history: &mut History) {
        self.add_to(history);
    }

    fn node_breakdown(&self) -> NodeBreakdown {
        NodeBreakdown {
            names: self.nodes().cloned().collect(),
            occurrences: self.occurrences(),
            measurements: self.measured_lines(),
            clock_notes: self.clock_lines(),
            read_branches: self.read_branches(),
        }
    }

    fn slowest_diagnosis(&self, cause: Cause) -> Option<Diagnosis> {
        self.diagnosis_of(cause).cloned()
    }

    fn input_warnings(&self) -> Vec<String> {
        self.warnings()
    }
}

/// The invariant of [`Logs::of`].
const ONLY_DETECTOR: &str = "only this crate registers a detector for logs";

impl Logs {
    /// Returns the detector that a judge holds.
    pub fn of(state: &LogState) -> &Logs {
        (&*state.0 as &dyn Any).downcast_ref().expect(ONLY_DETECTOR)
    }
}

/// Gives a judge its detector as [`Logs`].
pub(super) trait JudgeExt {
    fn logs(&mut self) -> &mut Logs;
}

impl JudgeExt for ReadJudge {
    fn logs(&mut self) -> &mut Logs {
        (&mut *self.totals.logs.0 as &mut dyn Any).downcast_mut().expect(ONLY_DETECTOR)
    }
}
