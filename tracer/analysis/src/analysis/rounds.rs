//! Runs the rounds of a stream and accumulates their results. A round assembles the complete traces
//! of a full window, corrects clock skew, and aggregates their reads and other requests.
//!
//! Traces are assembled and walked in parallel, and aggregated in order of time. For requests other than
//! Raft's, one thread aggregates a part while the others walk the next ones.

use std::collections::BTreeSet;
use std::mem;
use std::sync::OnceLock;

use raftlens_formats::Threads;
use raftlens_model::conventions::is_of_log;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::stored_verdicts::Verdicts;
use raftlens_model::internal::view::recorded::Dropped;
use raftlens_model::internal::view::{SpanSet, SpanView};
use raftlens_model::{ArcStr, Span, SpanKind, TraceId, TraceSet};

use crate::analysis::extensions;
use crate::analysis::index::Index;
use crate::analysis::options::{Options, Retain};
use crate::attribution::critical_path::last_end_ns;
use crate::attribution::one_way_tasks::is_one_way_task;
use crate::attribution::path_breakdown::repair::inferred_parents;
use crate::attribution::raft::attribution::{
    Attribution, attribute, is_store_span, is_store_work, reads_and_writes,
};
use crate::attribution::timeline::history::History;
use crate::detect::paths::path_totals::PathTotals;
use crate::detect::paths::walked::{WalkedRequest, walk};
use crate::detect::raft::surroundings::SpanContext;
use crate::detect::store::judge::{Pending, ReadJudge};
use crate::detect::store::read_totals::ReadTotals;
use crate::prepare::attributes::{AttributeIds, Attributes, NewAttributes};
use crate::prepare::clocks::{Clocks, Shifts};
use crate::prepare::defects::{self, Repair};
use crate::prepare::processes::Processes;
use crate::prepare::wanted::Wanted;
use crate::prepare::window::compact_spans::{CompactSpanView, CompactSpans};
use crate::prepare::window::linked_traces::{LinkedTracePart, Parts};
use crate::registry::Slot;

/// The number of parts of a round that justifies starting a thread.
const PARTS_PER_THREAD: usize = 8;

/// A full window, with everything needed to analyze it.
pub struct Round {
    pub records: CompactSpans,
    pub(super) parts: Parts,
    /// Per span: whether its trace is analyzed in this round, and whether it stays for the next.
    pub due: Vec<bool>,
    pub(super) staying: Vec<bool>,
    pub(super) attributes: NewAttributes,
    /// The attribute ids and the fingerprint of each resource.
    pub(super) resources: Vec<(Vec<u32>, u64)>,
    pub(super) stored_verdicts: Verdicts,
    /// Whether the input so far has spans as they were recorded, and spans of an export.
    pub(super) has_recording: bool,
    pub(super) has_export: bool,
    pub(crate) log_details: Slot,
    /// The log events and time series that the input has had before.
    pub(super) duplicate_records: Vec<TraceId>,
    /// The original spans, if this is the only round. They get the same skew correction.
    pub(super) whole: Option<TraceSet>,
    /// Its log events and time series, which exports append to those spans.
    pub(super) encoded_records: Vec<Span>,
    pub(super) threads: Threads,
}

impl Round {
    /// Applies repairs to the spans at these indices, and returns the sorted ones to remove.
    fn repair(&mut self, repairs: &[(u32, Repair)]) -> Vec<u32> {
        let mut removed = Vec::new();
        for (at, repair) in repairs {
            self.records.repair(*at, *repair);
            self.whole.iter_mut().for_each(|whole| repair.apply(whole, *at as usize));
            removed.extend(matches!(repair, Repair::Remove).then_some(*at));
        }
        removed.sort_unstable();
        removed
    }
}

/// The results of the rounds so far.
pub struct Rounds {
    pub retain: Retain,
    wanted: Option<Wanted>,
    pub(super) index: Option<Index>,
    /// The traces that an input with an export has twice.
    pub(super) recorded_too: BTreeSet<TraceId>,
    pub(super) clocks: Clocks,
    pub reads: ReadJudge,
    pub writes: ReadJudge,
    /// The timelines of the stores, which both judges use.
    pub spans: SpanContext,
    /// The records of logs that wait for other records, or for the end of the input.
    pub logged: Slot,
    pub(crate) paths: PathTotals,
    pub(super) attributes: AttributeIds,
    pub(super) sent_again: u64,
    pub(super) missing_batch_leaders: u64,
    /// Whether the input has a Raft read or write, even one outside the period.
    has_store_requests: bool,
    /// Verdicts stored with reads, held until those reads are analyzed.
    pub stored_verdicts: Verdicts,
    /// Per span of the round: whether it was already analyzed as a root, or counted as a duplicate.
    is_done: Vec<bool>,
    /// The span records of the previous round, whose allocations are reused.
    pub(super) spare: CompactSpans,
}

impl Rounds {
    pub(super) fn new(options: &Options) -> Self {
        let [reads, writes] = [false, true].map(|are_writes| {
            let mut totals = ReadTotals::new(options.group_by, options.top, &options.what_if);
            totals.are_writes = are_writes;
            ReadJudge::new(options.threshold_ns, totals)
        });

        let mut paths = PathTotals::new(options.threshold_ns, &options.what_if, &options.threads);
        paths.slow_from(&options.counted_thresholds_ns);
        if options.keeps_stacks {
            paths.keep_stacks();
        }
        if options.is_baseline {
            paths.be_baseline();
        }

        let mut rounds = Rounds {
            retain: Retain::Report,
            wanted: options.wanted,
            index: None,
            recorded_too: BTreeSet::new(),
            clocks: Clocks::default(),
            reads,
            writes,
            spans: SpanContext::default(),
            logged: Slot::default(),
            paths,
            attributes: AttributeIds::default(),
            sent_again: 0,
            missing_batch_leaders: 0,
            stored_verdicts: Verdicts::default(),
            has_store_requests: false,
            is_done: Vec::new(),
            spare: CompactSpans::default(),
        };
        rounds.retain(options.retain);
        rounds
    }

    pub(crate) fn retain(&mut self, retain: Retain) {
        self.retain = retain;
        self.spans.history = (retain != Retain::Report).then(History::default);
    }

    /// Decides which requests are kept, which depends on whether the whole input fits the window.
    fn keep_requests(&mut self, fits: bool) {
        let wanted = self.wanted.filter(|_| !fits);
        if wanted.is_some() {
            self.index.get_or_insert_default();
        }

        let keeps_any = wanted.is_some() || self.retain == Retain::Requests;
        if keeps_any {
            self.paths.keep_requests(wanted);
        } else if self.wanted.is_some() {
            // A timeline shows the requests of the sample.
            self.paths.keep_requests(self.wanted);
        }
        if keeps_any || self.retain == Retain::Chart && fits {
            self.reads.keep_requests(wanted);
            self.writes.keep_requests(wanted);
        }
    }

    /// Analyzes the traces that are due.
    pub(super) fn explain_round(&mut self, round: &mut Round) {
        self.keep_requests(round.whole.is_some());

        self.stored_verdicts.extend(round.stored_verdicts.drain());
        extensions::logs().add_decoded(self, &mut round.log_details);
        self.sent_again += round.duplicate_records.len() as u64;
        if round.has_recording && round.has_export {
            self.recorded_too.extend(&round.duplicate_records);
        }

        self.attributes.learn(mem::take(&mut round.attributes));
        self.is_done.resize(round.due.len(), false);
        let (mut removed, mut is_repaired) = (Vec::new(), false);
        while let Err(spans) = self.explain_parts(round, &mut is_repaired) {
            round.parts.remove(&spans);
            removed.extend(spans);
        }
        let mut staying = round.staying.iter();
        self.is_done.retain(|_| staying.next() == Some(&true));
        if let Some(whole) = &mut round.whole {
            whole.resources.clone_from(&round.records.resources);
            removed.sort_unstable();
            let mut at = 0..;
            whole
                .spans
                .retain(|_| at.next().is_some_and(|at: u32| removed.binary_search(&at).is_err()));
            whole.spans.append(&mut round.encoded_records);
        }
        self.spare = mem::take(&mut round.records);
    }

    /// Assembles and analyzes the parts. If there are duplicate spans or, the first time, defects to
    /// repair, returns instead the indices of the spans that the caller must remove before it retries.
    fn explain_parts(&mut self, round: &mut Round, is_repaired: &mut bool) -> Result<(), Vec<u32>> {
        let sets: Vec<LinkedTracePart<'_>> = round.parts.each(&round.records).collect();
        let assemblies = round.threads.map(&sets, Assembly::new);
        let mut duplicates: Vec<u32> = assemblies
            .iter()
            .flat_map(|assembly| {
                assembly.sent_again().filter_map(|at| assembly.traces().spans.get(at).copied())
            })
            .collect();
        if !duplicates.is_empty() {
            duplicates.sort_unstable();
            self.count_duplicates(&duplicates);
            if round.has_recording {
                self.prefer_recording(&assemblies, round.has_export);
            }
            return Err(duplicates);
        }
        let repairs = match mem::replace(is_repaired, true) {
            true => Vec::new(),
            false => self.find_defects(&assemblies, round),
        };
        if !repairs.is_empty() {
            drop(assemblies);
            if let Some(index) = &mut self.index {
                index.corrections.add_repairs(&round.records, &round.due, &repairs);
            }
            return Err(round.repair(&repairs));
        }
        let Some(shifts) = self.compare_clocks(&assemblies, &round.due) else {
            self.explain(assemblies, round);
            return Ok(());
        };
        drop(assemblies);
        round.records.shift(&shifts);
        if let Some(index) = &mut self.index {
            index.corrections.add_shifts(&round.records, &round.due, &shifts);
        }
        if let Some(whole) = &mut round.whole {
            shifts.apply(whole);
        }
        let sets: Vec<LinkedTracePart<'_>> = round.parts.each(&round.records).collect();
        self.explain(round.threads.map(&sets, Assembly::new), round);
        Ok(())
    }

    /// Counts the defects of the traces that are due, and returns the repairs of all.
    fn find_defects(
        &mut self,
        assemblies: &[Assembly<'_, LinkedTracePart<'_>>],
        round: &Round,
    ) -> Vec<(u32, Repair)> {
        let mut repairs = Vec::new();
        for (assembly, found) in assemblies.iter().zip(defects::find(assemblies, &round.threads)) {
            let set = assembly.traces();
            for occurrence in found {
                repairs.extend(
                    occurrence.repairs.iter().map(|(at, repair)| (set.spans[*at], *repair)),
                );
                if set.is_among(&round.due, occurrence.span) {
                    self.paths.add_defect(occurrence.defect);
                }
            }
        }
        repairs
    }

    /// Drops what exports have stored about spans whose recording is at hand.
    fn prefer_recording(
        &mut self,
        assemblies: &[Assembly<'_, LinkedTracePart<'_>>],
        has_export: bool,
    ) {
        for assembly in assemblies {
            for span in assembly.sent_again().filter_map(|at| assembly.traces().view(at)) {
                self.stored_verdicts.remove(&(span.trace_id(), span.span_id()));
                if has_export {
                    self.recorded_too.insert(span.trace_id());
                }
            }
        }
    }

    fn count_duplicates(&mut self, duplicates: &[u32]) {
        for at in duplicates {
            if let Some(is_done) = self.is_done.get_mut(*at as usize) {
                self.sent_again += u64::from(!mem::replace(is_done, true));
            }
        }
    }

    /// Updates the skew estimates from the parts, and returns the corrections, if any are needed.
    fn compare_clocks(
        &mut self,
        assemblies: &[Assembly<'_, LinkedTracePart<'_>>],
        due: &[bool],
    ) -> Option<Shifts> {
        let of_parts = self.clocks.observe_parts(assemblies, |part, at| part.is_among(due, at))?;

        let mut shifts = Shifts::none(due.len());
        for (assembly, of_part) in assemblies.iter().zip(&of_parts) {
            shifts.set(assembly.traces().spans, of_part);
        }
        Some(shifts)
    }

    fn explain(&mut self, mut assemblies: Vec<Assembly<'_, LinkedTracePart<'_>>>, round: &Round) {
        let Round { due, threads, .. } = round;

        // The times are final now, so they can repair the trees.
        let repairs = threads.map(&assemblies, inferred_parents);
        for (assembly, parents) in assemblies.iter_mut().zip(&repairs) {
            assembly.set_inferred_parents(parents);
        }
        let assemblies = &assemblies[..];

        self.observe(assemblies, round);
        self.reads.totals.process_totals.add(&round.records.resources, "reads");
        self.writes.totals.process_totals.add(&round.records.resources, "writes");

        let has_logs = round.records.resources.iter().any(is_of_log);
        let has_second_records =
            has_logs && extensions::logs().begin_round(self, assemblies, round);

        // Attributed reads are large, so only a few parts are ahead of the judge.
        let attribute = |assembly| attribute_due(assembly, due);
        for (assembly, reads) in threads.map_ahead(assemblies, PARTS_PER_THREAD, attribute) {
            self.add_reads(assembly, reads, due);
        }

        // The report on reads covers the work of stores, so that work is walked only for stacks.
        let has_reads = self.has_store_requests || has_logs;
        let skips_stores = has_reads && !self.paths.has_stacks();
        let processes = OnceLock::new();
        let walk = |assembly| (assembly, walk_due(assembly, due, skips_stores));
        threads.map_into(assemblies, walk, |(assembly, mut requests)| {
            let is_store_request = |request: &mut WalkedRequest| {
                let root = request.breakdown.path.root;
                (has_reads && is_store_work(assembly, root))
                    || (has_second_records
                        && extensions::logs().is_second_record(assembly.traces(), root))
            };
            for walked in requests.extract_if(.., is_store_request) {
                self.paths.add_stacks(assembly, &walked.breakdown.path);
            }

            let stores = (self.has_store_requests && !requests.is_empty())
                .then(|| processes.get_or_init(|| Processes::new(assemblies)));
            self.add_requests(assembly, requests, stores, round);
            true
        });
    }

    /// Adds the spans of stores to their timelines and to the totals of both judges.
    fn observe(&mut self, assemblies: &[Assembly<'_, LinkedTracePart<'_>>], round: &Round) {
        let Rounds { spans, reads, writes, .. } = self;
        let mut for_timelines = || {
            spans.observe(assemblies);
            if let Some(history) = &mut spans.history {
                history.observe(assemblies, |part, at| part.is_among(&round.due, at));
            }
        };
        let mut for_judges = || {
            reads.observe(assemblies);
            let mut all = assemblies.iter().flat_map(|assembly| assembly.traces().views());
            if all.any(crate::attribution::raft::attribution::is_write) {
                writes.observe(assemblies);
            }
        };
        round.threads.side_by_side(&mut [&mut for_timelines, &mut for_judges]);
    }

    /// Adds the Raft reads and writes of one part, each with its root span.
    fn add_reads(
        &mut self,
        assembly: &Assembly<'_, LinkedTracePart<'_>>,
        reads: Vec<(usize, Option<Attribution>)>,
        due: &[bool],
    ) {
        let set = assembly.traces();
        if let Some(index) = &mut self.index {
            index.observe(set, due);
        }
        for (at, span) in set.views().enumerate() {
            if span.dropped() != Dropped::default() && set.is_among(due, at) {
                self.reads.totals.dropped.add(span.dropped());
            }
        }

        for (root, read) in reads {
            if self.mark_analyzed(set, root)
                && let Some(read) = read
            {
                self.add_read(assembly, root, read);
            }
        }
        self.missing_batch_leaders += missing_batch_leaders(assembly, due);
    }

    /// Adds the other requests of one part. `stores` is set if the input has Raft requests.
    fn add_requests(
        &mut self,
        assembly: &Assembly<'_, LinkedTracePart<'_>>,
        mut requests: Vec<WalkedRequest>,
        stores: Option<&Processes>,
        round: &Round,
    ) {
        requests.retain_mut(|request| {
            self.mark_analyzed(assembly.traces(), request.breakdown.path.root)
                && self.paths.number(assembly, request)
        });
        self.index_requests(assembly, &requests);

        for request in &requests {
            match stores {
                Some(stores) => {
                    self.paths.background.add(assembly, request.breakdown.path.root, stores)
                }
                None => self.paths.background.has_requests = true,
            }
        }

        let attributes = Attributes { ids: &self.attributes, resources: &round.resources };
        self.paths.add(assembly, &requests, attributes);
    }

    fn index_requests(
        &mut self,
        assembly: &Assembly<'_, LinkedTracePart<'_>>,
        requests: &[WalkedRequest],
    ) {
        let Some(index) = &mut self.index else { return };
        for path in requests.iter().map(|request| &request.breakdown.path) {
            if assembly
                .traces()
                .view(path.root)
                .is_some_and(|root| self.reads.is_in_period(root.start_ns()))
            {
                index.add_request(
                    assembly,
                    path.root,
                    path.duration_ns(),
                    last_end_ns(assembly, path.root),
                );
            }
        }
    }

    fn add_read(
        &mut self,
        assembly: &Assembly<'_, LinkedTracePart<'_>>,
        root: usize,
        read: Attribution,
    ) {
        self.has_store_requests = true;
        if let Some(index) = self.index.as_mut().filter(|_| self.reads.is_in_period(read.start_ns))
        {
            index.add_request(assembly, root, read.duration_ns, read.end_ns());
        }

        let span = assembly.traces().view(root).map(SpanView::span_id).unwrap_or_default();
        if read.facts.logged.is_none() {
            let stored_verdict = self.stored_verdicts.remove(&(read.trace_id, span));
            let judge = if read.facts.is_write() { &mut self.writes } else { &mut self.reads };
            let pending = Pending {
                caller: caller(assembly, root),
                ..Pending::new(read, span, stored_verdict)
            };
            return judge.add(pending, &mut self.spans);
        }
        extensions::logs().add_request(self, read, span);
    }

    /// Marks a root span as analyzed, and returns whether this is the first time.
    fn mark_analyzed(&mut self, set: &LinkedTracePart<'_>, root: usize) -> bool {
        let is_done = set.spans.get(root).and_then(|index| self.is_done.get_mut(*index as usize));
        is_done.is_some_and(|flag| !mem::replace(flag, true))
    }
}

/// Returns the root span and latency breakdown of each read that is due and passes the filter.
fn attribute_due(
    assembly: &Assembly<'_, LinkedTracePart<'_>>,
    due: &[bool],
) -> Vec<(usize, Option<Attribution>)> {
    let roots = reads_and_writes(assembly)
        .into_iter()
        .filter(|read| assembly.traces().is_among(due, *read));

    let roots = roots.filter(|read| is_selected(assembly, || top(assembly, *read)));
    roots.map(|root| (root, attribute(assembly, root))).collect()
}

/// Walks the critical paths of the requests that are due, optionally without the work of stores.
fn walk_due(
    assembly: &Assembly<'_, LinkedTracePart<'_>>,
    due: &[bool],
    skips_stores: bool,
) -> Vec<WalkedRequest> {
    let roots = assembly.roots().filter(|root| assembly.traces().is_among(due, *root));
    let roots = roots.filter(|root| !(skips_stores && is_store_work(assembly, *root)));
    let roots =
        roots.filter(|root| assembly.traces().view(*root).and_then(SpanView::store_fact).is_none());
    let roots = roots.filter(|root| !is_one_way_task(assembly, *root));
    let roots = roots.filter(|root| is_selected(assembly, || *root));
    let weight = |root: usize| assembly.traces().view(root).map_or(1.0, CompactSpanView::weight);
    roots.map(|root| walk(assembly, root, weight(root))).collect()
}

/// Whether the request of a root span passes the filter.
pub fn is_selected(
    assembly: &Assembly<'_, LinkedTracePart<'_>>,
    root: impl FnOnce() -> usize,
) -> bool {
    let set = assembly.traces();
    set.filter().is_empty() || {
        let spans = assembly.descendants(root()).into_iter().filter_map(|at| set.view(at));
        spans.fold(0, |all, span| all | span.matches()) == set.filter().required()
    }
}

/// Counts the spans that are due and link to a missing batch leader.
fn missing_batch_leaders(assembly: &Assembly<'_, LinkedTracePart<'_>>, due: &[bool]) -> u64 {
    let set = assembly.traces();
    let is_missing = |at: &usize| {
        let mut batch_leaders = set.batch_leaders(*at);
        batch_leaders.any(|link| assembly.find(link.trace_id, link.span_id).is_none())
    };
    let spans = (0..set.count()).filter(|at| set.is_among(due, *at));
    spans.filter(is_missing).count() as u64
}

/// Returns the outermost caller of a span.
pub fn top(assembly: &Assembly<'_, LinkedTracePart<'_>>, span: usize) -> usize {
    std::iter::successors(Some(span), |at| assembly.parent(*at)).last().unwrap_or(span)
}

/// Returns the operation of the application's request around a read or write: its root span, if that
/// serves a client or is in another process.
fn caller(assembly: &Assembly<'_, LinkedTracePart<'_>>, request: usize) -> Option<ArcStr> {
    let (own, root) =
        (assembly.traces().view(request)?, assembly.traces().view(top(assembly, request))?);
    let is_request = root.kind() == SpanKind::Server || root.resource() != own.resource();
    (is_request && !is_store_span(root)).then(|| root.operation())
}
