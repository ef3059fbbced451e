//! Connects the diagnosis of services to the analysis.

use std::any::Any;
use std::mem;
use std::ops::Range;

use raftlens_analysis::internal::attribution::PathBreakdown;
use raftlens_analysis::internal::detect::{
    OperationName, PathTotals, Search, ServiceDetection, ServiceDetector,
};
use raftlens_analysis::internal::prepare::{
    AttributeIds, Attributes, LinkedTracePart, TraceIds, Wanted,
};
use raftlens_analysis::internal::report::ServiceReporting;
use raftlens_analysis::internal::requests::Reasons;
use raftlens_analysis::internal::results::FindingLabel;
use raftlens_analysis::internal::show::document::Document;
use raftlens_analysis::internal::show::{ServiceText, Text};
use raftlens_analysis::{Budget, Finding};
use raftlens_formats::Threads;
use raftlens_model::TraceSet;
use raftlens_model::internal::assemble::Assembly;
use raftlens_views::internal::one_request::{Comparison, Explained, RequestAt, ServiceExplanation};

use super::analyzer::{Analyzer, Collector};
use super::census::Census;
use super::diff::compare_requests;
use super::one_run::remove_unpaired;
use super::render::advice;
use super::select::slow::Thresholds;
use super::single::{self, findings_of_slowest};
use super::text::RequestsText;

/// The diagnosis of one input: its collector until the stream ends, and then its analyzer.
#[derive(Debug, Default)]
pub(crate) struct Services {
    collector: Collector,
    thresholds: Thresholds,
    analyzer: Analyzer,
}

/// The rules for services.
struct Rules;

inventory::submit!(&Rules as &dyn ServiceDetection);

impl ServiceDetection for Rules {
    fn start(&self, threshold_ns: Option<u64>, threads: &Threads) -> Box<dyn ServiceDetector> {
        Box::new(Services {
            collector: Collector::new(threads),
            thresholds: Thresholds { all_ns: threshold_ns, ..Thresholds::default() },
            analyzer: Analyzer::default(),
        })
    }

    fn explain_few(&self, paths: &mut PathTotals, whole: Option<&TraceSet>) {
        let is_alone = !paths.search.is_stationary
            && !paths.search.is_restricted
            && paths.source_report.is_none();
        let profile = whole.filter(|_| paths.is_profile && !paths.search.is_stationary);
        profile.inspect(|whole| remove_unpaired(whole, paths.reasons_mut()));

        if let Some(whole) = whole.filter(|_| is_alone && paths.reasons().findings.is_empty()) {
            let report = paths.reasons_mut();
            report.findings = findings_of_slowest(
                whole,
                report.sampled.unwrap_or(report.requests),
                report.budget.time_ns,
            );
        }

        profile.inspect(|whole| remove_unpaired(whole, paths.reasons_mut()));
    }
}

inventory::submit!(&Rules as &dyn ServiceReporting);

impl ServiceReporting for Rules {
    fn catalog(&self) -> &'static str {
        include_str!("catalog.toml")
    }

    fn usual_advice(&self, label: FindingLabel) -> Option<&'static str> {
        advice::for_label(label)
    }
}

inventory::submit!(&Rules as &dyn ServiceExplanation);

impl ServiceExplanation for Rules {
    fn explain(&self, assembly: &Assembly<'_>, root: usize) -> Explained {
        single::explain(assembly, root)
    }

    fn compare(&self, before: RequestAt<'_, '_>, after: RequestAt<'_, '_>) -> Option<Comparison> {
        Some(compare_requests(before, after))
    }
}

inventory::submit!(&Rules as &dyn ServiceText);

impl ServiceText for Rules {
    fn write_section(
        &self,
        text: &Text<'_>,
        document: &mut Document,
        budget: &Budget,
        found: &[&Finding],
    ) {
        RequestsText(text).write(document, budget, found);
    }
}

impl ServiceDetector for Services {
    fn set_counted_thresholds(&mut self, limits_ns: &[([String; 2], u64)]) {
        self.thresholds.counted_ns = limits_ns.iter().cloned().collect();
    }

    fn set_period(&mut self, period_ns: Range<u64>) {
        self.collector.period_ns = Some(period_ns);
    }

    fn keep_all(&mut self) {
        self.collector.keep_all();
    }

    fn prefer(&mut self, wanted: Option<Wanted>) {
        self.collector.wanted = wanted;
    }

    fn add(
        &mut self,
        assembly: &Assembly<'_, LinkedTracePart<'_>>,
        request: (&PathBreakdown, f64),
        attributes: Attributes<'_>,
        median_ns: &dyn Fn() -> u64,
    ) {
        if self.collector.has_full_timeline() {
            self.collector.end_timeline(median_ns());
        }
        self.collector.add(assembly, request, attributes);
    }

    fn finish(&mut self, operations: &[OperationName], attributes: AttributeIds, median_ns: u64) {
        self.analyzer = mem::take(&mut self.collector).finish(operations, attributes, median_ns);
        self.analyzer.thresholds = mem::take(&mut self.thresholds);
    }

    fn set_baseline(&mut self, baseline: &dyn ServiceDetector) {
        if let Some(baseline) = (baseline as &dyn Any).downcast_ref::<Services>() {
            self.analyzer.set_baseline(&baseline.analyzer);
        }
    }

    fn analyze(&self, search: &Search) -> Reasons {
        self.analyzer.analyze(search)
    }

    fn sampled_traces(&self) -> TraceIds {
        self.analyzer.sampled_traces()
    }
}

/// The methods that this crate adds to [`PathTotals`].
pub trait PathTotalsExt: Sized {
    /// Takes the findings and requests from a backend's larger `sample` of the same traffic, and the
    /// counts from its `census` of all requests.
    fn add_census(&mut self, sample: PathTotals, census: Census);
}

impl PathTotalsExt for PathTotals {
    fn add_census(&mut self, mut sample: PathTotals, census: Census) {
        let Reasons { mut findings, budget, slow, largest_unexplained, .. } =
            mem::take(sample.reasons_mut());

        // A row keeps its part of the slow requests, unless the backend counts its own.
        for row in findings.iter_mut().flat_map(|finding| &mut finding.impact.row) {
            row.requests = row.requests.saturating_mul(census.slow) / slow.max(1);
            row.shared_requests = row.shared_requests.saturating_mul(census.slow) / slow.max(1);
        }

        let reasons = self.reasons_mut();
        (reasons.budget, reasons.largest_unexplained) = (budget, largest_unexplained);
        (reasons.budget.slow_and_first, reasons.shared_unexplained) = (0, 0);
        reasons.budget.with_failed_call = 0;

        // A sample that favours slow and failed requests has no counts of all.
        (reasons.failures, reasons.warnings, reasons.budget.delayed) = (Vec::new(), Vec::new(), 0);
        census.apply(findings, reasons);

        self.adopt_requests(sample);
    }
}
