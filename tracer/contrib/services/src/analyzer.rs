//! Runs the five stages: [`Collector`] the first two while spans stream in, and [`Analyzer`] the
//! others on the result.

use std::ops::Range;

use raftlens_analysis::internal::attribution::{PathBreakdown, late_start_ns};
use raftlens_analysis::internal::detect::{OperationName, Search};
use raftlens_analysis::internal::prepare::{AttributeIds, Attributes, TraceIds, Wanted};
use raftlens_analysis::internal::requests::Reasons;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_formats::Threads;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{SpanSet, SpanView};

use super::compare::candidate::{Candidate, Context};
use super::detect::limits::Limits;
use super::detect::locks::Locks;
use super::detect::stalls::Timeline;
use super::extract::dataset::Dataset;
use super::extract::features::Features;
use super::extract::first_requests::FirstRequests;
use super::extract::row::Row;
use super::extract::sample::{Sample, Ticket};
use super::extract::series::AllSeries;
use super::select::attributes::Splitter;
use super::select::slow::{Slow, Thresholds};
use super::steps::StepTimes;
use super::{budget, compare, detect, keys, render, stated};
use crate::extract::census::{Durations, ExtractedCensus};
use crate::tuning::SERVICE_TUNING;

/// Collects the requests of a stream in bounded memory.
#[derive(Debug, Default)]
pub(crate) struct Collector {
    /// The input's requests, and those before `period_ns`.
    samples: [Sample; 2],
    census: ExtractedCensus,
    first_requests: FirstRequests,
    timeline: Timeline,
    locks: Locks,
    limits: Limits,
    /// The first and the last start of the input's requests.
    starts_ns: Option<Range<u64>>,
    /// The start times of the requests to explain, in nanoseconds since the Unix epoch.
    pub(crate) period_ns: Option<Range<u64>>,
    /// The requests to retain, if not all or none.
    pub(crate) wanted: Option<Wanted>,
    threads: Threads,
}

impl Collector {
    pub(crate) fn new(threads: &Threads) -> Self {
        Collector { threads: threads.clone(), ..Collector::default() }
    }

    /// Keeps every request instead of a sample.
    pub(crate) fn keep_all(&mut self) {
        self.samples[0] = Sample::with_budget(usize::MAX / 2);
    }

    /// Adds a request that stands for `weight` requests.
    pub(crate) fn add<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        (request, weight): (&PathBreakdown, f64),
        Attributes { ids, resources }: Attributes<'_>,
    ) {
        let spans = assembly.traces();
        let Some(root) = spans.view(request.path.root) else { return };
        let (operation, start_ns) = (request.operation(), root.start_ns());
        let is_baseline = self.period_ns.as_ref().is_some_and(|period| start_ns < period.start);
        let duration_ns = request.duration_ns.saturating_add(late_start_ns(assembly, request));

        let mut ticket = Ticket::new(
            (root.trace_id(), root.span_id()),
            (operation, root.has_failed()),
            (duration_ns, request.spans.len()),
            weight,
        );
        if self.wanted.is_some_and(|wanted| wanted.has_trace(root.trace_id())) {
            ticket.prefer();
        }

        // The detectors of single requests see only the sample.
        let sample = &mut self.samples[usize::from(is_baseline)];
        let is_sampled = sample.admits(&ticket);
        let row = is_sampled.then(|| {
            let mut row = Row::new(assembly, request, resources);
            detect::label(&mut row, &detect::PER_REQUEST);
            row.truncate(ids);
            Box::new(row)
        });
        sample.add(&ticket, row);

        // These need every request: in a sample, a gap looks like a stall, and no pool is ever full.
        if let Some((_, process)) = resources.get(root.resource() as usize) {
            self.first_requests.add(*process, operation, start_ns);
        }
        self.timeline.add(spans, request, (resources, ids));
        self.locks.add(spans, request, ids);
        if self.limits.is_full() {
            self.limits.end_period(&self.threads);
        }
        self.limits.add(spans, (request, is_sampled), (resources, ids));

        if !is_baseline {
            let known = self.starts_ns.get_or_insert(start_ns..start_ns);
            *known = known.start.min(start_ns)..known.end.max(start_ns);
            self.census.add(operation, duration_ns, weight);
        }
    }

    /// Whether [`end_timeline`](Self::end_timeline) is due before the next request.
    pub(crate) fn has_full_timeline(&self) -> bool {
        self.timeline.is_full()
    }

    /// Searches the requests since the last call for stalls. A pause that is shorter than `median_ns`,
    /// the median request duration so far, is none.
    pub(crate) fn end_timeline(&mut self, median_ns: u64) {
        self.timeline.end_period(median_ns);
    }

    /// Runs the detectors that need other requests, and returns the analyzer of the result.
    pub(crate) fn finish(
        mut self,
        operations: &[OperationName],
        attributes: AttributeIds,
        median_ns: u64,
    ) -> Analyzer {
        self.threads.side_by_side(&mut [
            &mut || self.limits.end_period(&self.threads),
            &mut || self.timeline.end_period(median_ns),
            &mut || self.locks.end_period(),
        ]);
        let traces = self.samples[0].offered;
        let mut rows = self.samples.map(Sample::into_rows);
        let stalls = self.timeline.into_detector(&attributes);
        for rows in &mut rows {
            detect::waits::drop_uncontended_gaps(rows);
            for row in rows {
                row.is_first = self.first_requests.has(row);
                detect::label(row, &[&stalls, &self.locks, &self.limits]);
            }
        }
        let data = Dataset::new(operations, attributes, rows, detect::relabel_siblings);
        let durations = self.census.finish(operations);
        Analyzer {
            data,
            durations,
            traces,
            starts_ns: self.starts_ns,
            threads: self.threads,
            ..Analyzer::default()
        }
    }
}

/// Computes the findings of an input.
#[derive(Debug, Default)]
pub(crate) struct Analyzer {
    data: Dataset,
    durations: Durations,
    /// The number of requests in the input, without weights.
    traces: u64,
    starts_ns: Option<Range<u64>>,
    pub(crate) thresholds: Thresholds,
    threads: Threads,
}

impl Analyzer {
    /// Makes another input the baseline.
    pub(crate) fn set_baseline(&mut self, baseline: &Analyzer) {
        self.data =
            std::mem::take(&mut self.data).with_baseline(&baseline.data, detect::relabel_siblings);
    }

    /// Returns the traces of the sample.
    pub(crate) fn sampled_traces(&self) -> TraceIds {
        self.data.current().iter().map(|row| row.trace_id).collect()
    }

    /// Selects, compares and renders.
    pub(crate) fn analyze(&self, search: &Search) -> Reasons {
        let (data, rows) = (&self.data, self.data.current());
        if rows.is_empty() {
            return Reasons::default();
        }
        let (series, features) = self.threads.both(|| AllSeries::new(data), || Features::new(data));
        let total =
            |value: fn(&Row) -> f64| rows.iter().map(|row| row.weight * value(row)).sum::<f64>();
        let cx = Context {
            data,
            series: &series,
            splitter: Splitter { data, features: &features },
            threshold_ns: self.thresholds.all_ns.or_else(|| recorder_threshold_ns(rows)),
            requests: total(|_| 1.0),
            total_ns: total(|row| row.duration_ns as f64),
        };
        let candidates = compare::candidates(&cx, !search.is_stationary, &self.threads);
        let mut slow = self.slow(&cx, candidates.iter());

        // A minor difference delays no request.
        let major = candidates.iter().filter(|candidate| !render::is_minor(&cx, candidate, &slow));
        let major: Vec<&Candidate> = major.collect();
        if major.len() < candidates.len() {
            slow = self.slow(&cx, major.into_iter());
        }
        let (restated, candidates): (Vec<_>, Vec<_>) = candidates
            .into_iter()
            .partition(|candidate| self.restates_reads(&cx, candidate, search));
        let mut drafts = render::drafts(&cx, &candidates, &slow, search.keeps_requests);

        let times = StepTimes::new(data, &slow);
        let losses = render::losses::assign(&cx, &slow, &times, &mut drafts);
        let mut budget = budget::budget(data, &times, &losses.by_step);
        budget.set_excess(losses.lost_ns);
        budget.slow_and_failed = losses.slow_and_failed;
        budget.delayed = losses.delayed;
        budget.slow_and_first = slow_and_first(rows, &slow);

        let slow_rows = || rows.iter().zip(&slow.is_slow).filter(|pair| *pair.1).map(|pair| pair.0);
        let has_failed_call =
            |row: &Row| !row.has_failed && row.calls.iter().any(|it| it.has_failed);
        let with_failed_call = rows.iter().filter(|row| has_failed_call(row)).map(|row| row.weight);
        budget.with_failed_call = with_failed_call.sum::<f64>().round() as u64;

        let requests = cx.requests.round() as u64;
        let mut report = Reasons {
            requests,
            slow: slow.count.round() as u64,
            failed: total(|row| f64::from(u8::from(row.has_failed))).round() as u64,
            period_ns: self.starts_ns.clone(),
            sampled: (requests != self.traces).then_some(self.traces),
            compared: Some(rows.len() as u64).filter(|count| *count < self.traces),
            slow_requests: slow_rows()
                .filter(|_| search.keeps_requests)
                .map(|row| row.trace_id)
                .collect(),
            explained_by_reads: restated.len() as u64,
            budget,
            largest_unexplained: losses.largest_unexplained,
            shared_unexplained: losses.shared_unexplained,
            failures: stated::failed_calls(data),
            warnings: stated::warnings(data, &slow.is_slow),
            limits: slow.limits,
            defects: search.defects.clone(),
            ..Reasons::default()
        };
        report.new_errors = compare::new_errors::find(data);
        let drafts = drafts.into_iter().zip(&losses.counted);
        report.findings = drafts.map(|(draft, counted)| draft.describe(&cx, counted)).collect();
        report
    }

    /// Decides which requests are slow, and which others the candidates delay.
    fn slow<'a>(&self, cx: &Context<'_>, candidates: impl Iterator<Item = &'a Candidate>) -> Slow {
        let mut is_affected = vec![false; self.data.current().len()];
        for candidate in
            candidates.filter(|it| !it.is_outcome() && !it.is_absence() && !it.is_chronic)
        {
            for (row, _) in render::affected_rows(cx, candidate) {
                is_affected[row as usize] = true;
            }
        }
        Slow::new(&self.data, &self.durations, &self.thresholds, &is_affected)
    }

    /// Whether a candidate is about requests whose Raft reads have a verdict, and adds no
    /// attribute to it. The verdict sees all nodes, so it is the more exact of the two.
    fn restates_reads(&self, cx: &Context<'_>, candidate: &Candidate, search: &Search) -> bool {
        let predicate =
            candidate.split.as_ref().map(|split| cx.splitter.predicate(split.condition));
        if search.judged_reads.is_empty()
            || predicate.is_some_and(|predicate| !keys::is_instance(&predicate.key))
        {
            return false;
        }
        let rows = render::affected_rows(cx, candidate);
        let is_judged = |row: u32| search.judged_reads.contains(&self.data.row(row).trace_id);
        let judged_ns: f64 = rows.iter().filter(|(row, _)| is_judged(*row)).map(|(_, ns)| ns).sum();
        judged_ns > rows.iter().map(|(_, ns)| ns).sum::<f64>() * TUNING.agreement
    }
}

/// Returns the number of slow requests that are the first of their operation in their process. It is zero
/// if most other requests are too, as where each has a process of its own.
fn slow_and_first(rows: &[Row], slow: &Slow) -> u64 {
    let (mut slow_first, mut other_first, mut others) = (0, 0.0, 0.0);
    for (row, is_slow) in rows.iter().zip(&slow.is_slow) {
        if *is_slow {
            slow_first += u64::from(row.is_first);
        } else {
            others += row.weight;
            other_first += if row.is_first { row.weight } else { 0.0 };
        }
    }
    if other_first < others * SERVICE_TUNING.prevalent_share { slow_first } else { 0 }
}

/// Returns the threshold that a flight recorder applied, in nanoseconds: the shortest request that it
/// kept as slow. A dump has too few normal requests to show a second mode.
fn recorder_threshold_ns(rows: &[Row]) -> Option<u64> {
    let kept_ns = rows.iter().filter(|row| row.is_kept_as_slow).map(|row| row.duration_ns);
    kept_ns.clone().min().filter(|_| kept_ns.count() >= TUNING.min_requests)
}
