//! Loads the traces that an output shows of an input that exceeded the window.
//!
//! Outputs then treat the analysis like any other. Its report still covers the whole input.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{TraceId, TraceSet};

use crate::analysis::index::{Index, TraceSummary};
use crate::analysis::replay::Replayed;
use crate::analysis::{Analysis, Class, Options, Population, Request};
use crate::attribution::critical_path::last_end_ns;
use crate::attribution::raft::attribution::{Attribution, attribute, reads_and_writes};
use crate::attribution::timeline::node_work::NodeWork;
use crate::detect::retention::{LONGEST, rank};
use crate::detect::totals::Totals;
use crate::prepare::inputs::{Input, InputError};
use crate::prepare::wanted::TraceIds;
use crate::requests::request::InStore;

/// The random sample has one span per this many bytes of the window, and so has that of the slow
/// requests. By default, both together are about what a saved page has room for.
const WINDOW_BYTES_PER_SPAN: usize = 8 << 10;

/// Returns the fraction of all traces that the random sample has.
fn sample_rate(totals: &Totals, options: &Options) -> f64 {
    (options.window_bytes / WINDOW_BYTES_PER_SPAN) as f64 / totals.spans.max(1) as f64
}

fn is_sampled(trace: TraceId, rate: f64) -> bool {
    rank(trace) as f64 <= u64::MAX as f64 * rate
}

/// Moves out the requests of services that outputs may need, given the retained ones of stores.
pub(super) fn take_service_requests(
    totals: &mut Totals,
    index: &Index,
    in_stores: &[Request],
    options: &Options,
) -> Vec<Request> {
    let mut needed: TraceIds = in_stores.iter().map(|request| request.trace_id).collect();
    needed.extend(index.traces.iter().take(LONGEST).map(|trace| trace.id));
    let (wanted, rate) = (options.wanted.unwrap_or_default(), sample_rate(totals, options));

    totals.paths.take_requests(Some(&|request| {
        let is_of_class = if request.class >= Class::Slow {
            wanted.all_slow
        } else {
            is_sampled(request.trace_id, rate)
        };
        is_of_class || needed.contains(&request.trace_id)
    }))
}

#[doc(hidden)]
impl Analysis {
    /// Returns the longest request of each trace, by descending total time. Unless the input was
    /// streamed, `assembly` must have its spans.
    pub fn summaries(&self, assembly: &Assembly<'_>) -> Vec<TraceSummary> {
        if let Some(index) = &self.index {
            return index.traces.clone();
        }

        let summary = |request: &Request| {
            let root = assembly.find(request.trace_id, request.span_id)?;
            let total_ns = match request.population {
                Population::Requests => {
                    last_end_ns(assembly, root).saturating_sub(request.start_ns)
                }
                _ => request.duration_ns,
            };
            let name = assembly.traces().spans[root].name.clone();
            Some(TraceSummary {
                id: request.trace_id,
                name,
                start_ns: request.start_ns,
                duration_ns: request.duration_ns,
                total_ns,
            })
        };

        let traces = self.requests.chunk_by(|one, other| one.trace_id == other.trace_id);
        let mut all: Vec<TraceSummary> = traces
            .filter_map(|requests| {
                requests.iter().filter_map(summary).max_by_key(|one| one.total_ns)
            })
            .collect();
        all.sort_by_key(|trace| (std::cmp::Reverse(trace.total_ns), trace.id));
        all
    }

    /// Returns the same for a streamed input; otherwise none.
    pub fn indexed_traces(&self) -> &[TraceSummary] {
        self.index.as_ref().map_or(&[], |index| &index.traces)
    }

    /// Returns the examples of the findings with what blocked them, the longest trace, and an outlier.
    pub fn examples(&self) -> TraceIds {
        let findings = self.report.findings.iter();
        let named =
            findings.flat_map(|finding| finding.examples.iter().chain(&finding.service().culprits));
        let longest = self.requests.iter().max_by_key(|request| request.duration_ns);

        let mut traces: TraceIds = named.copied().collect();
        traces.extend(longest.map(|request| request.trace_id));
        traces.extend(self.indexed_traces().first().map(|trace| trace.id));
        let outlier = self.report.first_finding().and_then(|finding| self.outlier(finding));
        traces.extend(outlier.map(|chosen| chosen.id));
        traces
    }

    /// Returns a random sample of the traces of a streamed input, with the first example of each finding.
    pub fn random_sample(&self) -> TraceIds {
        let rate = sample_rate(&self.totals, &self.options);
        let all = self.indexed_traces().iter().map(|trace| trace.id);

        let mut traces: TraceIds = all.filter(|trace| is_sampled(*trace, rate)).collect();
        for finding in &self.report.findings {
            traces.extend(
                finding.examples.first().into_iter().chain(finding.service().culprits.first()),
            );
        }
        traces
    }

    /// Returns those of the `loaded` spans whose statistics are those of the input: all, or the random sample.
    pub fn representative<'a>(&self, loaded: &'a TraceSet) -> Cow<'a, TraceSet> {
        if !self.is_streamed() {
            return Cow::Borrowed(loaded);
        }

        let sample = self.random_sample();
        let spans = loaded.spans.iter().filter(|span| sample.contains(&span.trace_id));
        Cow::Owned(TraceSet {
            resources: loaded.resources.clone(),
            spans: spans.cloned().collect(),
        })
    }

    /// Returns the longest traces, and as many slow ones as the random sample has, equally many of each finding.
    pub fn slow_sample(&self) -> TraceIds {
        let mut slow: Vec<&Request> =
            self.requests.iter().filter(|request| request.class >= Class::Slow).collect();
        slow.sort_by_key(|request| rank(request.trace_id));

        let mut counts = BTreeMap::new();
        let mut in_turn = Vec::new();
        for request in slow {
            let turn: &mut usize =
                counts.entry((request.findings.first(), request.class)).or_default();
            *turn += 1;
            in_turn.push((*turn, request.trace_id));
        }
        in_turn.sort();

        let all = self.indexed_traces();
        let count = (all.len() as f64 * sample_rate(&self.totals, &self.options)) as usize;
        let longest = all.iter().take(LONGEST).map(|trace| trace.id);
        in_turn.into_iter().take(count).map(|(_, trace)| trace).chain(longest).collect()
    }

    /// Reads `traces` and those linked with them from the `inputs` of this analysis, for
    /// [`traces`](Self::traces). Does nothing unless the input was streamed.
    ///
    /// # Errors
    /// Fails if an input can no longer be read.
    pub fn load(&mut self, inputs: Vec<Input>, mut traces: TraceIds) -> Result<(), InputError> {
        let Some(index) = &self.index else { return Ok(()) };
        index.add_linked(&mut traces);

        let mut excerpt = TraceSet::default();
        self.replay(
            inputs,
            Replayed { traces: Some(&traces), is_verbatim: false },
            &mut |chunk| {
                excerpt.append(chunk);
                ControlFlow::Continue(())
            },
        )?;

        // A filter or a period may have left the others out on purpose.
        if self.options.filter.is_empty() && self.options.period().is_none() {
            let others = self.unretained_requests(&Assembly::new(&excerpt));
            self.requests.extend(others.into_values());
            self.requests.sort_by_key(Request::key);
        }
        self.totals.whole = Some(excerpt);
        Ok(())
    }

    /// Returns the waits of the read or write at `root`, even if a streamed input did not retain it.
    pub fn waits_at(&self, assembly: &Assembly<'_>, root: usize) -> Option<Attribution> {
        match self.request(assembly.traces().spans.get(root)?) {
            Some(request) => request.waits_in(assembly),
            None if self.is_streamed() => attribute(assembly, root),
            None => None,
        }
    }

    /// Returns the reads and writes that a streamed input did not retain, by the index of their span.
    /// They have their waits, but no verdict.
    #[doc(hidden)]
    pub fn unretained_requests(&self, assembly: &Assembly<'_>) -> BTreeMap<usize, Request> {
        let mut requests = BTreeMap::new();
        if !self.is_streamed() {
            return requests;
        }

        let has_all_slow = self.options.wanted.is_some_and(|wanted| wanted.all_slow);
        for root in reads_and_writes(assembly) {
            let span = &assembly.traces().spans[root];
            if self.request(span).is_some() {
                continue;
            }
            let Some(waits) = attribute(assembly, root) else { continue };

            let population =
                if waits.facts.is_write() { Population::Writes } else { Population::Reads };
            let mut request = Request::new(
                (span.trace_id, span.span_id),
                population,
                waits.start_ns,
                waits.duration_ns,
            );
            request.class = if has_all_slow { Class::Normal } else { Class::Unclassified };
            request.in_store = Some(Box::new(InStore {
                waits,
                leaders: None,
                quorums: Vec::new(),
                elections: Vec::new(),
                missed_write: None,
                logged_leader: None,
            }));
            requests.insert(root, request);
        }
        requests
    }

    /// Returns what the nodes did outside of requests.
    pub fn node_work(&self) -> Arc<NodeWork> {
        match &self.index {
            Some(index) => Arc::clone(&index.work),
            None => Arc::new(self.traces().map(NodeWork::new).unwrap_or_default()),
        }
    }
}
