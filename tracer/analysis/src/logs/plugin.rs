//! Connects the rules for logs, and through them those for metrics, to the analysis.

use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_formats::logs::UNKNOWN_PROGRAM;
use raftlens_model::assemble::Assembly;
use raftlens_model::view::SpanSet;
use raftlens_model::{ArcStr, SpanId, TraceId, TraceSet, WaitState};

use super::account::details::Details;
use super::account::joined::is_etcd_span;
use super::cluster::Logs;
use super::rounds::PendingRecords;
use super::{account, merge, show, tables};
use crate::account::raft::attribution::Attribution;
use crate::account::raft::facts::Facts;
use crate::account::timeline::history::History;
use crate::account::timeline::node_work::NodeWork;
use crate::analysis::Analysis;
use crate::analysis::breakdown::NodeBreakdown;
use crate::analysis::rounds::{Round, Rounds};
use crate::detect::totals::Totals;
use crate::metrics;
use crate::plugins::{LogDetector, LoggedFindings};
use crate::prepare::period::Moment;
use crate::prepare::window::linked_traces::Part;
use crate::requests::explanation::Explanation;
use crate::requests::request::Request;
use crate::results::cause::CauseId;
use crate::results::finding::Finding;
use crate::results::logs::Diagnosis;
use crate::results::stores::HASHICORP;
use crate::show::document::Document;
use crate::show::sequence::Sequence;
use crate::show::text::Text;

impl LogDetector for Logs {
    type Details = Details;
    type Records = PendingRecords;

    fn collect_details(details: &mut Self::Details, batch: &TraceSet) {
        details.collect(batch);
    }

    fn add_details(rounds: &mut Rounds, details: &mut Self::Details) {
        rounds.logged.details.append(details);
    }

    fn begin_round(rounds: &mut Rounds, parts: &[Assembly<'_, Part<'_>>], round: &Round) -> bool {
        rounds.begin_logs(parts, round)
    }

    fn is_second_record(part: &Part<'_>, root: usize) -> bool {
        is_etcd_span(part, root)
    }

    fn add_events(rounds: &mut Rounds, part: &Part<'_>, due: &[bool]) {
        rounds.add_log_events(part, due);
    }

    fn add_request(rounds: &mut Rounds, request: Attribution, span: SpanId) {
        rounds.add_or_hold(request, span);
    }

    fn finish(rounds: &mut Rounds) -> BTreeSet<TraceId> {
        let joined = rounds.logged.joined.traces().collect();
        rounds.judge_rest_of_logs();
        joined
    }

    fn attribute<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> Option<Attribution> {
        account::attribute(assembly, root)
    }

    fn wait_label(facts: &Facts, state: WaitState) -> Option<&'static str> {
        facts.logged_wait_label(state)
    }

    fn wait_place(facts: &Facts, state: WaitState) -> Option<ArcStr> {
        facts.logged_place(state)
    }

    fn is_storage_call(facts: &Facts, state: WaitState) -> bool {
        facts.is_storage_call(state)
    }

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

    fn is_of_caller(request: &Attribution) -> bool {
        super::is_of_caller(request)
    }

    fn judge(
        &mut self,
        request: &Attribution,
        is_kept: impl FnOnce(CauseId) -> bool,
    ) -> Option<Explanation> {
        self.judge_and_count(request, is_kept)
    }

    fn explain(&self, request: &Attribution) -> Option<Explanation> {
        Some(self.diagnose(request)?.to_explanation(&request.facts))
    }

    fn forget(&mut self, trace: TraceId) {
        self.details.take(trace);
    }

    fn leader(&self, request: &Attribution) -> Option<ArcStr> {
        self.leader_of(request).map(|node| node.name.clone())
    }

    fn findings(totals: &Totals) -> Option<LoggedFindings> {
        merge::findings(totals)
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

    fn slowest_diagnosis(&self, cause: CauseId) -> Option<Diagnosis> {
        self.diagnosis_of(cause).cloned()
    }

    fn input_warnings(&self) -> Vec<String> {
        self.warnings()
    }

    fn write_section(text: &Text<'_>, document: &mut Document, found: &[&Finding]) {
        text.fitted_logs(document, found);
    }

    fn agreement_label(analysis: &Analysis) -> String {
        show::text::agreement_label(analysis.logs())
    }

    fn draw_request(
        analysis: &Analysis,
        assembly: &Assembly<'_>,
        request: &Request,
        work: &NodeWork,
    ) -> Option<Sequence> {
        show::sequence::draw(analysis, assembly, request, work)
    }

    fn draw_finding(analysis: &Analysis, finding: &Finding, work: &NodeWork) -> Option<Sequence> {
        Some(show::sequence::draw_finding(analysis, finding, work))
    }

    fn next_step(facts: &Facts, cause: CauseId) -> Option<&'static str> {
        let version = facts.version.as_deref().unwrap_or_default();
        Some(tables::next_step_of(&facts.logged.as_ref()?.store, version, cause))
    }

    fn stores() -> Vec<&'static str> {
        tables::stores().filter(|store| *store != UNKNOWN_PROGRAM).collect()
    }

    fn store_of_product(name: &str) -> Option<&'static str> {
        ["vault", "consul", "nomad"].contains(&&*name.to_lowercase()).then_some(HASHICORP)
    }

    fn advice(label: &str) -> Vec<(Option<&'static str>, &'static str)> {
        let of_logs = tables::advice_by_store(label).map(|(store, text)| (Some(store), text));
        of_logs.chain(metrics::advice(label)).collect()
    }

    fn advice_for(store: &str, label: &str) -> Vec<&'static str> {
        let of_metrics = metrics::advice(label).into_iter();
        let of_metrics =
            of_metrics.filter(|(own, _)| own.is_none_or(|own| own == store)).map(|(_, text)| text);
        tables::advice_of(store, label).chain(of_metrics).collect()
    }
}
