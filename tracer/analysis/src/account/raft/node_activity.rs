//! Each node's activity outside the trace of a read: syncing its log, applying entries, or not
//! running at all.
//!
//! A blocked node looks like a slow link from inside one trace, because a message waits in the
//! socket in both cases. The two differ in the node's other spans. An activity explains a wait if it
//! covers half of the time by which the wait exceeds a typical one, and ends before the wait does.
//! Several add up, except routine fsyncs and short stalls: a busy node has those during any wait, and
//! handles messages between them.
//!
//! `raft.persist` and `raft.stall` spans are measured activities. A blocked worker is inferred for
//! any other span if all of these hold:
//!
//! - Its process finished no Raft work during the span, and resumed right after it.
//! - Spans of that name do not usually overlap Raft work. One that does is waiting, not blocking.
//! - It was not idle for most of its time, where `busy_ns` and `idle_ns` are recorded.
//!
//! A stall without a span is inferred where requests that were sent at different times reach a
//! silent process in one burst; a slow link would preserve their spacing.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::Range;

use raftlens_model::assemble::Assembly;
use raftlens_model::view::{Key, SpanSet, SpanView};
use raftlens_model::{ArcStr, Resource, SpanKind, TraceId, find};

use crate::account::raft::attribution::{Attribution, is_store_span};
use crate::account::raft::sampling::ancestors;
use crate::prepare::roles::Role;

/// Minimum length of a measured activity, in nanoseconds: the minimum latency of a slow read.
const MIN_MEASURED_NS: u64 = 1_000_000;
/// Minimum length of an inferred activity, in nanoseconds. A few scheduler time slices: shorter
/// silences occur on any node.
const MIN_INFERRED_NS: u64 = 10_000_000;
/// Maximum number of activities and of socket waits retained; the oldest activities are evicted.
const MAX_RETAINED: usize = 100_000;
/// Maximum number of activities compared with one wait.
const MAX_COMPARED: usize = 1_000;
/// Maximum number of stores that are considered as followers of a write.
const MAX_STORES: usize = 64;
/// Resource attributes that identify a process.
const PROCESS_KEYS: [&str; 3] = ["service.name", "service.instance.id", "host.name"];

/// The kind of an activity, the most specific first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ActivityKind {
    /// The node appended to its Raft log.
    Persist,
    /// The node applied entries on its Raft thread.
    Apply,
    /// The span of this name blocked the node's worker thread.
    Blocked(ArcStr),
    /// The node did not run, for an unknown reason.
    Stall,
}

/// A period in which a node handled no Raft messages. Sorts by end time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Activity {
    pub(crate) end_ns: u64,
    pub(crate) start_ns: u64,
    pub(crate) store: i64,
    pub(crate) kind: ActivityKind,
    /// Whether the node is known to have resumed Raft work right after the end.
    has_resumed: bool,
}

/// The activities of all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeActivity {
    activities: BTreeSet<Activity>,
    /// When the client sent a request that was slow to reach the node, by the trace and the start of
    /// its read.
    sent_ns: BTreeMap<(TraceId, u64), u64>,
    /// The spans `raft.apply` and `raft.apply_wait`, whether or not they blocked the Raft thread.
    applies: BTreeSet<Activity>,
    /// The lengths of all fsyncs and applies, by store.
    lengths: BTreeMap<(i64, ActivityKind), Log2Histogram>,
    /// The stores that have recorded a span.
    stores: BTreeSet<i64>,
    /// The store of each write without `raft.store_id`, from its process; by end time and trace.
    write_stores: BTreeMap<(u64, TraceId), i64>,
    /// The length of the shortest `raft.stall`, in nanoseconds.
    pub(crate) shortest_stall_ns: Option<u64>,
}

/// Counts of lengths in nanoseconds, by their base-2 logarithm.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Log2Histogram(BTreeMap<u32, u64>);

impl Log2Histogram {
    fn add(&mut self, ns: u64) {
        *self.0.entry(ns.max(1).ilog2()).or_default() += 1;
    }

    /// Whether `ns` is at least two buckets above the median: two to four times as long.
    fn is_outlier(&self, ns: u64) -> bool {
        let shorter = self.0.range(..ns.max(1).ilog2().saturating_sub(1));
        shorter.map(|(_, count)| count).sum::<u64>() * 2 > self.0.values().sum()
    }
}

/// The Raft work of one process.
#[derive(Default)]
struct Process {
    stores: BTreeSet<i64>,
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

impl NodeActivity {
    /// Adds the activities in `parts`, which must share their resources and cover one time range.
    pub(crate) fn observe<S: SpanSet>(&mut self, parts: &[Assembly<'_, S>]) {
        let Some(first) = parts.first() else { return };
        let process_ids = process_ids(first.traces().resources());
        let process_of = |resource: u32| process_ids.get(resource as usize).copied().unwrap_or(0);
        let mut processes: BTreeMap<usize, Process> = BTreeMap::new();
        let (mut suspects, mut writes, mut apply_waits) = (Vec::new(), Vec::new(), Vec::new());
        for assembly in parts {
            for (at, span) in assembly.traces().views().enumerate() {
                let role = Role::from_span(span);
                if may_block(assembly, at, span, role) {
                    suspects.push(span);
                }
                let Some(role) = role else { continue };
                let process = processes.entry(process_of(span.resource())).or_default();
                process.stores.extend(span.number(Key::Store));
                match role {
                    Role::Read | Role::Write => {
                        writes
                            .extend((role == Role::Write && !span.has(Key::Store)).then_some(span));
                        process.read_ends_ns.push(span.end_ns());
                        if let Some(inbound) = inbound_wait(assembly, at, process_of) {
                            self.add_inbound((span.trace_id(), span.start_ns()), inbound.start);
                            process.inbound.push(inbound);
                        }
                    }
                    Role::Step
                    | Role::Heartbeat
                    | Role::Propose
                    | Role::ApplyReads
                    | Role::ReadIndex
                    | Role::Commit => {
                        process.progress_ns.push(span.end_ns());
                    }
                    Role::ApplyWait if span.duration_ns() >= MIN_MEASURED_NS => {
                        apply_waits.push(span);
                    }
                    _ => self.add_measured(span, role),
                }
            }
        }
        let only_store = |span: S::View<'_>| {
            let stores = &processes.get(&process_of(span.resource()))?.stores;
            stores.first().copied().filter(|_| stores.len() == 1)
        };
        for span in writes {
            let key = (span.end_ns().max(span.start_ns()), span.trace_id());
            self.write_stores.extend(only_store(span).map(|store| (key, store)));
        }
        // Where applies have no span, the reads that waited for them show when they ran.
        for span in apply_waits {
            let store = only_store(span);
            let store = store.filter(|id| !self.lengths.contains_key(&(*id, ActivityKind::Apply)));
            let period = span.start_ns()..span.end_ns();
            self.applies.extend(store.map(|store| measured(store, period, ActivityKind::Apply)));
        }
        let stores = processes.values().flat_map(|process| &process.stores);
        self.stores.extend(stores.take(MAX_STORES.saturating_sub(self.stores.len())));
        let has_store = |span: &S::View<'_>| {
            processes
                .get(&process_of(span.resource()))
                .is_some_and(|process| !process.stores.is_empty())
        };
        suspects.retain(has_store);
        if !suspects.is_empty() || processes.values().any(|process| !process.inbound.is_empty()) {
            self.add_stalls(&mut processes);
            self.add_blockers(parts, suspects, |resource| {
                let id = process_of(resource);
                processes.get(&id).map(|process| (id, process))
            });
        }
        for activities in [&mut self.activities, &mut self.applies] {
            while activities.len() > MAX_RETAINED {
                activities.pop_first();
            }
        }
        while self.write_stores.len() > MAX_RETAINED {
            self.write_stores.pop_first();
        }
    }

    fn add_inbound(&mut self, read: (TraceId, u64), sent_ns: u64) {
        if self.sent_ns.len() < MAX_RETAINED {
            self.sent_ns.insert(read, sent_ns);
        }
    }

    fn add_measured<'a>(&mut self, span: impl SpanView<'a>, role: Role) {
        let (kind, start_ns, end_ns) = match (role, span.nanoseconds(Key::Mailbox)) {
            (Role::Persist, _) => (ActivityKind::Persist, span.start_ns(), span.end_ns()),
            (Role::Apply, _) => (ActivityKind::Apply, span.start_ns(), span.end_ns()),
            (Role::Stall, Some(lag_ns)) => {
                self.shortest_stall_ns = Some(self.shortest_stall_ns.unwrap_or(lag_ns).min(lag_ns));
                (ActivityKind::Stall, span.start_ns().saturating_sub(lag_ns), span.start_ns())
            }
            _ => return,
        };
        let Some(store) = span.number(Key::Store) else { return };
        let activity = measured(store, start_ns..end_ns, kind.clone());
        let is_apply = kind == ActivityKind::Apply;
        if kind != ActivityKind::Stall && self.lengths.len() < MAX_RETAINED {
            self.lengths.entry((store, kind)).or_default().add(activity.length_ns());
        }
        if activity.length_ns() >= MIN_MEASURED_NS {
            if is_apply { &mut self.applies } else { &mut self.activities }.insert(activity);
        }
    }

    fn add_inferred(&mut self, process: &Process, period: &Range<u64>, kind: &ActivityKind) {
        let length = period.end - period.start;
        let next_ns = process.next_progress(period.end - length / 20);
        let has_resumed = next_ns.is_some_and(|at| at <= period.end.saturating_add(length / 10));
        self.activities.extend(process.stores.iter().map(|store| Activity {
            end_ns: period.end,
            start_ns: period.start,
            store: *store,
            kind: kind.clone(),
            has_resumed,
        }));
    }

    /// Sorts the timestamps of each process, and adds its stalls.
    fn add_stalls(&mut self, processes: &mut BTreeMap<usize, Process>) {
        for process in processes.values_mut() {
            if process.progress_ns.is_empty() {
                process.progress_ns = std::mem::take(&mut process.read_ends_ns);
            }
            process.progress_ns.sort_unstable();
            process.inbound.sort_unstable_by_key(|request| (request.end, request.start));
            for period in process.stalls() {
                self.add_inferred(process, &period, &ActivityKind::Stall);
            }
        }
    }

    /// Adds the suspects that blocked their process.
    fn add_blockers<'a, 'p, S: SpanSet>(
        &mut self,
        parts: &[Assembly<'a, S>],
        mut suspects: Vec<S::View<'a>>,
        process_of: impl Fn(u32) -> Option<(usize, &'p Process)>,
    ) {
        let period = |span: S::View<'a>| span.start_ns()..span.end_ns().max(span.start_ns());
        let is_silent = |span: S::View<'a>| {
            process_of(span.resource()).is_some_and(|(_, process)| process.is_silent(&period(span)))
        };
        suspects.retain(|span| is_silent(*span));
        if suspects.is_empty() {
            return;
        }
        let key = |span: S::View<'a>| (process_of(span.resource()).map(|(id, _)| id), span.name());
        // For each suspect name: its spans, and those of them that overlap Raft work.
        let mut counts: BTreeMap<_, (usize, usize)> =
            suspects.iter().map(|span| (key(*span), (0, 0))).collect();
        // Spans in the trace of a read or write wait for Raft; they do not block it.
        let mut background: HashSet<TraceId> =
            suspects.iter().map(|span| span.trace_id()).collect();
        for span in parts.iter().flat_map(|assembly| assembly.traces().views()) {
            if let Some((all, overlapping)) = counts.get_mut(&key(span)) {
                *all += 1;
                *overlapping += usize::from(!is_silent(span));
            }
            if is_store_span(span) && Role::from_span(span) != Some(Role::Apply) {
                background.remove(&span.trace_id());
            }
        }
        for span in suspects {
            let yields = counts.get(&key(span)).is_some_and(|(all, overlapping)| {
                span.busy_percent().is_none() && overlapping * 10 > *all
            });
            let Some((_, process)) = process_of(span.resource()) else { continue };
            if !yields && background.contains(&span.trace_id()) {
                let kind = match Role::from_span(span) {
                    Some(Role::Apply) => ActivityKind::Apply,
                    _ => ActivityKind::Blocked(span.name().clone()),
                };
                self.add_inferred(process, &period(span), &kind);
            }
        }
    }

    /// Returns when the client sent the request of a read, if it was slow to reach the node.
    pub(crate) fn sent_ns(&self, trace: TraceId, start_ns: u64) -> Option<u64> {
        self.sent_ns.get(&(trace, start_ns)).copied()
    }

    /// Returns the most specific activity that explains `wait` on a store that `is_involved`
    /// accepts. Of consecutive activities of one kind it returns the longest.
    pub(crate) fn explain(
        &self,
        wait: &Range<u64>,
        is_involved: impl Fn(i64) -> bool,
    ) -> Option<&Activity> {
        self.explain_excess(wait, 0, is_involved)
    }

    /// Like [`explain`](Self::explain), for a wait that typically takes `typical_ns`.
    pub(crate) fn explain_excess(
        &self,
        wait: &Range<u64>,
        typical_ns: u64,
        is_involved: impl Fn(i64) -> bool,
    ) -> Option<&Activity> {
        let length = excess_ns(wait, typical_ns);
        let mut covered: BTreeMap<(&ActivityKind, i64), (u64, &Activity)> = BTreeMap::new();
        for activity in ending_in(&self.activities, wait)
            .filter(|activity| is_involved(activity.store) && self.is_significant(activity, wait))
        {
            let ends_wait = wait.end.saturating_sub(activity.end_ns) <= activity.length_ns() / 10;
            if !activity.has_resumed && !ends_wait {
                continue;
            }
            let overlap =
                activity.end_ns.min(wait.end).saturating_sub(activity.start_ns.max(wait.start));
            let (sum, longest) =
                covered.entry((&activity.kind, activity.store)).or_insert((0, activity));
            *sum = sum.saturating_add(overlap);
            if activity.length_ns() > longest.length_ns() {
                *longest = activity;
            }
        }
        covered.into_values().find(|(sum, _)| *sum > length / 2).map(|(_, activity)| activity)
    }

    /// Whether an activity is more than the background of a busy node: it lasted a third of `wait`,
    /// or it is an unusually slow fsync or apply.
    fn is_significant(&self, activity: &Activity, wait: &Range<u64>) -> bool {
        let Activity { store, kind, .. } = activity;
        activity.length_ns() >= wait.end.saturating_sub(wait.start) / 3
            || matches!(kind, ActivityKind::Blocked(_))
            || (self.lengths.get(&(*store, kind.clone())))
                .is_some_and(|lengths| lengths.is_outlier(activity.length_ns()))
    }

    /// Whether an activity on `store` covers the second half of `wait`, and goes on after it.
    pub(crate) fn is_busy(&self, store: i64, wait: &Range<u64>) -> bool {
        let length = wait.end.saturating_sub(wait.start);
        let covers = |activity: &Activity| {
            activity.store == store && activity.start_ns < wait.start + length / 2
        };
        ending_in(&self.activities, &(wait.end..u64::MAX)).any(covers)
    }

    /// Returns the fsyncs of `store` that a write depended on from its proposal to its commit: the
    /// one in progress, its own, and significant later ones, which block the Raft loop.
    pub(crate) fn fsyncs(&self, store: i64, wait: &Range<u64>) -> Vec<Range<u64>> {
        let is_fsync =
            |found: &&Activity| found.store == store && found.kind == ActivityKind::Persist;
        let mut is_persisted = false;
        let fsyncs = ending_in(&self.activities, wait).filter(is_fsync).filter(|fsync| {
            let is_needed = !is_persisted;
            is_persisted |= fsync.start_ns >= wait.start;
            is_needed || self.is_significant(fsync, wait)
        });
        fsyncs.map(|fsync| fsync.start_ns..fsync.end_ns).collect()
    }

    /// Returns the applies of `store` during `wait`, and whether each is significant. A write is often
    /// answered from inside the apply of its batch, so that may end after it.
    pub(crate) fn applies(&self, store: i64, wait: &Range<u64>) -> Vec<(Range<u64>, bool)> {
        let until_ns = wait.end.saturating_add(wait.end.saturating_sub(wait.start));
        let applies = ending_in(&self.applies, &(wait.start..until_ns))
            .filter(|apply| apply.store == store && apply.start_ns < wait.end);
        applies
            .map(|apply| (apply.start_ns..apply.end_ns, self.is_significant(apply, wait)))
            .collect()
    }

    /// Whether `store` records both its fsyncs and its applies.
    pub(crate) fn is_measured(&self, store: i64) -> bool {
        [ActivityKind::Persist, ActivityKind::Apply]
            .into_iter()
            .all(|kind| self.lengths.contains_key(&(store, kind)))
    }

    /// Iterates over the stores that have recorded a span.
    pub(crate) fn stores(&self) -> impl Iterator<Item = i64> {
        self.stores.iter().copied()
    }

    /// Returns the store of the process that recorded `write`.
    pub(crate) fn store_of(&self, write: &Attribution) -> Option<i64> {
        self.write_stores.get(&(write.end_ns(), write.trace_id)).copied()
    }
}

/// Returns the part of `wait` that needs an explanation, in nanoseconds: what exceeds `typical_ns`,
/// and at least half.
pub(crate) fn excess_ns(wait: &Range<u64>, typical_ns: u64) -> u64 {
    let length = wait.end.saturating_sub(wait.start);
    length - typical_ns.min(length / 2)
}

fn measured(store: i64, period: Range<u64>, kind: ActivityKind) -> Activity {
    Activity { end_ns: period.end, start_ns: period.start, store, kind, has_resumed: true }
}

/// Iterates over the activities that end during `wait`, or within 5% after it, which allows for
/// residual clock error between nodes.
fn ending_in<'a>(
    activities: &'a BTreeSet<Activity>,
    wait: &Range<u64>,
) -> impl Iterator<Item = &'a Activity> + use<'a> {
    let latest_ns = wait.end.saturating_add(wait.end.saturating_sub(wait.start) / 20);
    let from = measured(i64::MIN, 0..wait.start, ActivityKind::Persist);
    let ending = activities.range(from..).take_while(move |activity| activity.end_ns <= latest_ns);
    ending.take(MAX_COMPARED)
}

impl Activity {
    pub(crate) fn length_ns(&self) -> u64 {
        self.end_ns.saturating_sub(self.start_ns)
    }
}

/// Numbers the processes: returns, for each resource, the index of the first one of its process.
fn process_ids(resources: &[Resource]) -> Vec<usize> {
    let mut ids = BTreeMap::new();
    let id = |(at, resource): (usize, &Resource)| {
        let text = |key| {
            find(&resource.attributes, key).and_then(|value| value.as_str().map(str::to_owned))
        };
        *ids.entry(PROCESS_KEYS.map(text)).or_insert(at)
    };
    resources.iter().enumerate().map(id).collect()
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
    length >= MIN_INFERRED_NS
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
    process_of: impl Fn(u32) -> usize,
) -> Option<Range<u64>> {
    let spans = assembly.traces();
    let (client, server) = ancestors(assembly, root).find_map(|at| {
        let (parent, span) = (spans.view(assembly.parent(at)?)?, spans.view(at)?);
        (process_of(parent.resource()) != process_of(span.resource())).then_some((parent, span))
    })?;
    let is_long = server.start_ns().saturating_sub(client.start_ns()) >= MIN_INFERRED_NS;
    (is_long && client.kind() == SpanKind::Client).then(|| client.start_ns()..server.start_ns())
}
