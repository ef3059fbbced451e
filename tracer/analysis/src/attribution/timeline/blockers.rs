//! Infers the activities that no `raft.persist` or `raft.stall` span measures.
//!
//! Any other span blocked the worker thread of its store if all of these hold:
//!
//! - Its process finished no Raft work during the span, and resumed right after it.
//! - Spans of that name do not usually overlap Raft work. One that does is waiting, not blocking.
//! - It was not idle for most of its time, where `busy_ns` and `idle_ns` are recorded.
//!
//! A stall without a span is inferred where requests that were sent at different times reach a
//! silent process in one burst; a slow link would preserve their spacing.

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{SpanKind, TraceId};

use super::store::{Activity, ActivityKind, LONG_NS};
use super::{MAX_KEYS, Timelines};
use crate::attribution::raft::attribution::is_store_span;
use crate::attribution::raft::sampling::ancestors;
use crate::prepare::processes::Processes;
use crate::prepare::roles::Role;
use crate::stats::periods::length;

/// The Raft work of one process.
#[derive(Default)]
struct Process {
    /// The end times of spans on its Raft loop, or else of its reads; sorted.
    progress_ns: Vec<u64>,
    read_ends_ns: Vec<u64>,
    /// The intervals from a client's call to the start of the server span, where they were long.
    inbound: Vec<Range<u64>>,
}

impl Process {
    /// Whether no Raft work ended during `period`, ignoring 5% at either end.
    fn is_silent(&self, period: &Range<u64>) -> bool {
        let margin = period.end.saturating_sub(period.start) / 20;
        let next = self.next_progress(period.start.saturating_add(margin));
        next.is_none_or(|at_ns| at_ns >= period.end - margin)
    }

    /// Whether Raft work goes on right after `period`, or else never again.
    fn resumes_after(&self, period: &Range<u64>) -> bool {
        let next_ns = self.next_progress(period.end - length(period) / 20);
        next_ns.is_none_or(|at_ns| at_ns <= period.end.saturating_add(length(period) / 10))
    }

    fn next_progress(&self, after_ns: u64) -> Option<u64> {
        self.progress_ns.get(self.progress_ns.partition_point(|at| *at <= after_ns)).copied()
    }

    /// Returns the silent periods that ended with a burst of delayed requests.
    fn stalls(&self) -> impl Iterator<Item = Range<u64>> {
        let bursts = self.inbound.chunk_by(|first, next| next.start < first.end);
        bursts.filter_map(|burst| {
            let (first, last) = (burst.first()?, burst.last()?);
            let sent = || burst.iter().map(|request| request.start);
            let period = sent().min()?..first.end;
            let is_burst = last.end - first.end < (sent().max()? - period.start) / 2;
            (is_burst && self.is_silent(&period)).then_some(period)
        })
    }
}

/// An inferred activity of all stores of a process.
struct Inferred {
    process: usize,
    period: Range<u64>,
    kind: ActivityKind,
}

/// Adds the stalls and blocked workers in `parts` to the timelines.
pub(super) fn infer<S: SpanSet>(
    timelines: &mut Timelines,
    parts: &[Assembly<'_, S>],
    processes: &Processes,
) {
    let mut work: BTreeMap<usize, Process> = BTreeMap::new();
    let mut suspects = Vec::new();
    for assembly in parts {
        for (at, span) in assembly.traces().views().enumerate() {
            let (role, id) = (Role::from_span(span), processes.id(span.resource()));
            if may_block(assembly, at, span, role) && processes.stores(id).next().is_some() {
                suspects.push(span);
            }

            let Some(role) = role else { continue };
            let process = work.entry(id).or_default();
            match role {
                Role::Read | Role::Write => {
                    process.read_ends_ns.push(span.end_ns());
                    let Some(inbound) = inbound_wait(assembly, at, processes) else { continue };
                    if timelines.sent_ns.len() < MAX_KEYS {
                        timelines.sent_ns.insert((span.trace_id(), span.start_ns()), inbound.start);
                    }
                    process.inbound.push(inbound);
                }
                // Its client ends an attempt that times out, whatever the Raft thread does.
                Role::ReadIndex | Role::Commit if span.has(Key::ErrorType) => {}
                Role::Step
                | Role::Heartbeat
                | Role::Propose
                | Role::ApplyReads
                | Role::ReadIndex
                | Role::Commit => {
                    process.progress_ns.push(span.end_ns());
                }
                _ => {}
            }
        }
    }
    if suspects.is_empty() && work.values().all(|process| process.inbound.is_empty()) {
        return;
    }

    let mut found = stalls(&mut work);
    found.extend(blocked_workers(parts, suspects, processes, &work));
    for Inferred { process, period, kind } in found {
        let has_resumed = work.get(&process).is_some_and(|process| process.resumes_after(&period));
        for store in processes.stores(process) {
            if let Some(timeline) = timelines.stores.get_mut(&store) {
                timeline.activities.push(Activity {
                    has_resumed,
                    is_inferred: true,
                    ..Activity::new(store, period.clone(), kind.clone())
                });
            }
        }
    }
}

/// Sorts the timestamps of each process, and returns the stalls of all.
fn stalls(work: &mut BTreeMap<usize, Process>) -> Vec<Inferred> {
    let mut found = Vec::new();
    for (id, process) in work {
        if process.progress_ns.is_empty() {
            process.progress_ns = std::mem::take(&mut process.read_ends_ns);
        }
        process.progress_ns.sort_unstable();
        process.inbound.sort_unstable_by_key(|request| (request.end, request.start));

        found.extend(process.stalls().map(|period| Inferred {
            process: *id,
            period,
            kind: ActivityKind::Stall,
        }));
    }
    found
}

/// Returns the suspects that blocked their process.
fn blocked_workers<'a, S: SpanSet>(
    parts: &[Assembly<'a, S>],
    mut suspects: Vec<S::View<'a>>,
    processes: &Processes,
    work: &BTreeMap<usize, Process>,
) -> Vec<Inferred> {
    let key = |span: S::View<'a>| (processes.id(span.resource()), span.name());
    let period = |span: S::View<'a>| span.start_ns()..span.end_ns().max(span.start_ns());
    let is_silent = |span: S::View<'a>| {
        work.get(&key(span).0).is_some_and(|process| process.is_silent(&period(span)))
    };

    suspects.retain(|span| is_silent(*span));
    if suspects.is_empty() {
        return Vec::new();
    }

    // For each suspect name: its spans, and those of them that overlap Raft work.
    let mut counts: BTreeMap<_, (usize, usize)> =
        suspects.iter().map(|span| (key(*span), (0, 0))).collect();
    // Spans in the trace of a read or write wait for Raft; they do not block it.
    let mut background: HashSet<TraceId> = suspects.iter().map(|span| span.trace_id()).collect();
    for span in parts.iter().flat_map(|assembly| assembly.traces().views()) {
        if let Some((all, overlapping)) = counts.get_mut(&key(span)) {
            *all += 1;
            *overlapping += usize::from(!is_silent(span));
        }
        if is_store_span(span) && Role::from_span(span) != Some(Role::Apply) {
            background.remove(&span.trace_id());
        }
    }

    let mut found = Vec::new();
    for span in suspects {
        let (all, overlapping) = counts.get(&key(span)).copied().unwrap_or_default();
        let yields = span.busy_percent().is_none() && overlapping * 10 > all;
        if yields || !background.contains(&span.trace_id()) {
            continue;
        }

        let kind = match Role::from_span(span) {
            Some(Role::Apply) => ActivityKind::Apply,
            _ => ActivityKind::Blocked(span.name().clone()),
        };
        found.push(Inferred { process: key(span).0, period: period(span), kind });
    }
    found
}

/// Whether a span is long, local work that no child span accounts for.
fn may_block<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    at: usize,
    span: S::View<'a>,
    role: Option<Role>,
) -> bool {
    let length = span.duration_ns();
    let is_same_work = |child: &usize| {
        assembly
            .traces()
            .view(*child)
            .is_some_and(|view| view.duration_ns() >= length - length / 10)
    };
    length >= LONG_NS
        && !matches!(span.kind(), SpanKind::Client | SpanKind::Producer)
        && span.busy_percent().is_none_or(|percent| percent >= 50)
        && (role == Some(Role::Apply)
            || !is_store_span(span) && !assembly.children(at).iter().any(is_same_work))
}

/// Returns the interval from a remote client's call to the server span around the read at `root`,
/// if it is long.
fn inbound_wait<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    root: usize,
    processes: &Processes,
) -> Option<Range<u64>> {
    let spans = assembly.traces();
    let (client, server) = ancestors(assembly, root).find_map(|at| {
        let (parent, span) = (spans.view(assembly.parent(at)?)?, spans.view(at)?);
        (processes.id(parent.resource()) != processes.id(span.resource())).then_some((parent, span))
    })?;
    let is_long = server.start_ns().saturating_sub(client.start_ns()) >= LONG_NS;
    (is_long && client.kind() == SpanKind::Client).then(|| client.start_ns()..server.start_ns())
}
