//! Detects stalls: no span of a process starts or ends although several requests are in it, and then
//! all of them resume. GC pauses, a blocked event loop and CPU starvation look like this, and no
//! single trace shows it. A backend without spans stalls if it sends no response to any caller.

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;
use std::sync::Arc;

use foldhash::fast::RandomState;
use raftlens_analysis::Pattern;
use raftlens_analysis::internal::attribution::{PathBreakdown, StepKind};
use raftlens_analysis::internal::prepare::{AttributeIds, CalledSystem, ResourceIds, service_of};
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_model::internal::view::{SpanSet, SpanView};
use raftlens_model::{SpanKind, TraceId};

use super::{Detector, backlogs, median_ns};
use crate::extract::row::{Detail, Label, Row, Stall};
use crate::tuning::SERVICE_TUNING;

/// Most span boundaries and most waits in memory. A longer input is searched period by period.
const EVENTS_MAX: usize = 1 << 19;
const WAITS_MAX: usize = 1 << 17;
/// Beyond this many processes, those without a stall are forgotten.
const PROCESSES_MAX: usize = 10_000;

/// An interval of self time on a critical path.
#[derive(Clone, Copy, Debug)]
struct Wait {
    from_ns: u64,
    to_ns: u64,
    trace_id: TraceId,
}

/// A process, by the fingerprint of its resource, or a backend.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Process(u64),
    Backend(CalledSystem),
}

/// The activity of one subject.
#[derive(Debug, Default)]
struct Activity {
    /// Span boundaries of the current period; for a backend, its responses.
    events: Vec<u64>,
    waits: Vec<Wait>,
    /// The starts of the requests that entered the system here.
    arrivals: Vec<u64>,
    /// For a backend, the durations of the period's calls in nanoseconds.
    calls_ns: Vec<u64>,
    stall: Stall,
    /// The number of waits in pauses, and their time in nanoseconds.
    delayed: usize,
    delayed_ns: u64,
    /// The time of concurrent waits in silences after which they did not resume.
    other_ns: u64,
}

/// The activity of all processes and backends.
#[derive(Debug, Default)]
pub(crate) struct Timeline {
    subjects: BTreeMap<Subject, Activity>,
    events: usize,
    waits: usize,
}

impl Timeline {
    /// Records a request.
    pub(crate) fn add<S: SpanSet>(
        &mut self,
        spans: &S,
        request: &PathBreakdown,
        (resources, attributes): (&ResourceIds, &AttributeIds),
    ) {
        let process = |resource: u32| {
            Subject::Process(resources.get(resource as usize).map_or(0, |(_, id)| *id))
        };
        for (at, node) in request.spans.iter().enumerate() {
            let Some(span) = spans.view(node.span) else { continue };
            if span.kind() == SpanKind::Client && request.children(at).is_empty() {
                self.add_backend_call(span, attributes);
            }
            let activity = self.subjects.entry(process(span.resource())).or_insert_with(|| {
                let name = service_of(spans, span.resource()).to_owned();
                Activity { stall: Stall { name, ..Stall::default() }, ..Activity::default() }
            });
            activity.events.extend([span.start_ns(), span.end_ns()]);
            activity
                .arrivals
                .extend((at == 0 && span.kind() == SpanKind::Server).then(|| span.start_ns()));
            self.events += 2;
        }
        let is_long = |ns: u64| ns >= TUNING.min_stall_ns;
        for step in request
            .path
            .steps
            .iter()
            .filter(|step| is_long(step.duration_ns()) && step.doing == StepKind::Running)
        {
            let (Some(span), Some(at)) = (spans.view(step.span), request.place(step.span)) else {
                continue;
            };
            // A client span waits for its own process once the server has responded, and for the
            // server's until that accepts the request.
            let children = if span.kind() == SpanKind::Client { request.children(at) } else { &[] };
            let mut children = children.iter().filter_map(|child| spans.view(child.span));
            let waited_for = match children.find(|child| child.kind() == SpanKind::Server) {
                _ if span.kind() != SpanKind::Client => span,
                Some(server) if server.end_ns() <= step.from_ns => span,
                Some(server) if server.start_ns() == step.to_ns => server,
                _ => continue,
            };
            if let Some(activity) = self.subjects.get_mut(&process(waited_for.resource())) {
                let (from_ns, to_ns, trace_id) = (step.from_ns, step.to_ns, span.trace_id());
                activity.waits.push(Wait { from_ns, to_ns, trace_id });
                self.waits += 1;
            }
        }
    }

    fn add_backend_call<'a>(&mut self, call: impl SpanView<'a>, attributes: &AttributeIds) {
        let Some(system) = CalledSystem::new(call.attribute_ids(), attributes) else { return };
        let activity = self.subjects.entry(Subject::Backend(system)).or_insert_with(|| {
            let stall = Stall {
                name: system.name(attributes),
                system: system.kind(attributes),
                ..Stall::default()
            };
            Activity { stall, ..Activity::default() }
        });
        activity.events.push(call.end_ns());
        activity.calls_ns.push(call.duration_ns());
        self.events += 1;
        if call.duration_ns() >= TUNING.min_stall_ns {
            let (from_ns, to_ns, trace_id) = (call.start_ns(), call.end_ns(), call.trace_id());
            activity.waits.push(Wait { from_ns, to_ns, trace_id });
            self.waits += 1;
        }
    }

    /// Whether the period must end before more is recorded.
    pub(crate) fn is_full(&self) -> bool {
        self.events >= EVENTS_MAX || self.waits >= WAITS_MAX
    }

    /// Finds the period's pauses of at least `least_ns` nanoseconds, and forgets its activity.
    pub(crate) fn end_period(&mut self, least_ns: u64) {
        let mut space = WAITS_MAX;
        for activity in self.subjects.values_mut() {
            // A backend that is always slow is silent for as long as a call takes.
            let usual_ns = median_ns(std::mem::take(&mut activity.calls_ns).into_iter());
            let silence_ns = (usual_ns as f64 * TUNING.slow_ratio) as u64;
            let least_ns = least_ns.max(silence_ns).max(TUNING.min_stall_ns);
            activity.find_pauses(least_ns);
            activity.find_backlogs(least_ns);
            (activity.events, activity.waits) = (Vec::new(), Vec::new());
            activity.stall.pauses.truncate(space);
            space -= activity.stall.pauses.len();
        }
        if self.subjects.len() > PROCESSES_MAX {
            self.subjects.retain(|_, activity| activity.stall.count > 0);
        }
        (self.events, self.waits) = (0, 0);
    }

    /// Returns the detector for the subjects that paused more than once.
    pub(crate) fn into_detector(self, attributes: &AttributeIds) -> Stalls<'_> {
        let stalled = self
            .subjects
            .into_iter()
            .filter(|(_, activity)| activity.has_stalled() || activity.stall.has_backlogs);
        let share = |(subject, mut activity): (Subject, Activity)| {
            activity.stall.pauses.sort_unstable_by_key(|pause| pause.end);
            (subject, Arc::new(activity.stall))
        };
        let mut stalls: BTreeMap<Subject, Arc<Stall>> = stalled.map(share).collect();
        // A stalled caller reads no responses either.
        if stalls.values().any(|stall| stall.system.is_none()) {
            stalls.retain(|_, stall| stall.system.is_none());
        }
        Stalls { stalls, attributes }
    }
}

impl Activity {
    /// Whether requests were caught in several pauses.
    fn has_stalled(&self) -> bool {
        self.stall.count > 1
            && self.delayed_ns > self.other_ns
            && self.delayed >= self.stall.count + SERVICE_TUNING.min_peers
    }

    /// Adds the pauses that only the backlog after them shows, unless requests inside show enough.
    fn find_backlogs(&mut self, least_ns: u64) {
        let mut arrivals = std::mem::take(&mut self.arrivals);
        if arrivals.is_empty() || self.has_stalled() {
            return;
        }
        arrivals.sort_unstable();
        self.events.sort_unstable();

        let known: HashSet<Range<u64>, RandomState> = self.stall.pauses.iter().cloned().collect();
        for pause in backlogs::find(&self.events, &arrivals, least_ns)
            .into_iter()
            .filter(|pause| !known.contains(pause))
        {
            self.stall.has_backlogs = true;
            self.stall.count += 1;
            self.stall.total_ns = self.stall.total_ns.saturating_add(pause.end - pause.start);
            self.stall.pauses.push(pause);
        }
    }

    fn find_pauses(&mut self, least_ns: u64) {
        let Activity { events, waits, stall, .. } = self;
        if waits.is_empty() {
            return;
        }
        let mut starts_ns: Vec<u64> = waits.iter().map(|wait| wait.from_ns).collect();
        starts_ns.sort_unstable();
        events.sort_unstable();
        waits.sort_unstable_by_key(|wait| wait.to_ns);
        for silence in events.windows(2).filter(|pair| pair[1] - pair[0] >= least_ns) {
            let [from_ns, to_ns] = [silence[0], silence[1]];
            let length_ns = to_ns - from_ns;
            let middle_ns = from_ns + length_ns / 2;
            // Times may be rounded to microseconds.
            let first = waits.partition_point(|wait| wait.to_ns.saturating_add(1_000) < to_ns);
            let grace_ns = (length_ns as f64 * SERVICE_TUNING.resume_fraction) as u64;
            let resumed_ns = to_ns.saturating_add(grace_ns.max(SERVICE_TUNING.simultaneous_ns));
            let ending = waits[first..].iter().take_while(|wait| wait.to_ns <= resumed_ns);
            let resumed: Vec<&Wait> = ending.filter(|wait| wait.from_ns <= middle_ns).collect();
            // Waits that span the second half of the silence are counted by binary search: a scan
            // would take quadratic time as soon as one of them is long.
            let late = waits[..first].iter().rev().take_while(|wait| wait.to_ns > middle_ns);
            let ended = first - late.filter(|wait| wait.from_ns > middle_ns).count();
            let waiting = starts_ns.partition_point(|start_ns| *start_ns <= middle_ns) - ended;
            let traces: HashSet<TraceId, RandomState> =
                resumed.iter().map(|wait| wait.trace_id).collect();
            if traces.len() < 2 || (resumed.len() as f64) < waiting as f64 * TUNING.agreement {
                let concurrent = if waiting > 1 { waiting as u64 } else { 0 };
                self.other_ns = self.other_ns.saturating_add(concurrent.saturating_mul(length_ns));
                continue;
            }
            stall.count += 1;
            stall.total_ns = stall.total_ns.saturating_add(length_ns);
            stall.pauses.push(from_ns..to_ns);
            self.delayed += resumed.len();
            for wait in resumed {
                let ns = wait.to_ns.min(to_ns).saturating_sub(wait.from_ns.max(from_ns));
                self.delayed_ns = self.delayed_ns.saturating_add(ns);
            }
        }
    }
}

/// The detector of stalls. It labels all time that a request spent in a paused subject, or in
/// transit to or from it.
pub(crate) struct Stalls<'a> {
    stalls: BTreeMap<Subject, Arc<Stall>>,
    attributes: &'a AttributeIds,
}

impl Stalls<'_> {
    /// Returns the pause whose backlog a request is part of.
    fn backlog_of(&self, row: &Row) -> Option<Detail> {
        let stall = self
            .stalls
            .get(&Subject::Process(row.process_of(row.calls.first()?)))
            .filter(|stall| stall.has_backlogs)?;
        let at = stall.pauses.partition_point(|pause| pause.end <= row.start_ns).checked_sub(1)?;
        backlogs::burst(&stall.pauses[at])
            .contains(&row.start_ns)
            .then(|| Detail::Stall(Arc::clone(stall), at))
    }
}

impl Detector for Stalls<'_> {
    fn detect(&self, row: &Row, labels: &mut Vec<Label>) {
        if self.stalls.is_empty() {
            return;
        }

        // The wait of a backlog has no span, and is longer than all that is recorded of it.
        if let Some(detail) = self.backlog_of(row) {
            let calls = row.calls.iter().enumerate().filter(|(_, call)| call.path_ns > 0);
            labels.extend(calls.map(|(at, call)| Label {
                detail: detail.clone(),
                ..Label::new(Pattern::Standstill, at, call.path_ns)
            }));
            return;
        }

        for (at, call) in row.calls.iter().enumerate() {
            if call.path_ns < TUNING.min_stall_ns {
                continue;
            }
            let ends = std::iter::once(call).chain(row.call(call.callee));
            let backend =
                CalledSystem::new(row.span_ids(call), self.attributes).map(Subject::Backend);
            let subjects = ends.map(|end| Subject::Process(row.process_of(end))).chain(backend);
            let overlaps = subjects.filter_map(|subject| {
                let stall = self.stalls.get(&subject)?;
                let first = stall.pauses.partition_point(|pause| pause.end <= call.start_ns);
                let pauses =
                    stall.pauses[first..].iter().take_while(|paused| paused.start < call.end_ns());
                let ns = pauses.map(|paused| {
                    paused.end.min(call.end_ns()).saturating_sub(paused.start.max(call.start_ns))
                });
                Some((ns.sum::<u64>().min(call.path_ns), stall, first))
            });
            if let Some((ns, stall, pause)) =
                overlaps.max_by_key(|overlap| overlap.0).filter(|overlap| overlap.0 > 0)
            {
                let detail = Detail::Stall(Arc::clone(stall), pause);
                labels.push(Label { detail, ..Label::new(Pattern::Standstill, at, ns) });
            }
        }
    }
}
