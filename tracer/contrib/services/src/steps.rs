//! The time that a request spent in each step, and the time that a normal request spends there.
//!
//! The time budget and the table by cause both read their figures here.

use std::collections::BTreeMap;

use raftlens_analysis::internal::prepare::NONE;
use raftlens_analysis::internal::results::figures::apportion;
use raftlens_analysis::{Component, ComponentPart, Pattern};

use super::extract::dataset::Dataset;
use super::extract::row::{Call, Detail, Row};
use super::extract::series::ComponentKey;
use super::select::slow::Slow;

/// The time of one request in one component.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub(super) key: ComponentKey,
    /// Its time on the critical path, in nanoseconds.
    pub(super) path_ns: u64,
    /// Its queue wait after the response, in nanoseconds.
    pub(super) late_ns: u64,
    pub(super) calls: u64,
}

impl Step {
    /// Returns the time that can make a request slow, in nanoseconds.
    pub(super) fn ns(&self) -> f64 {
        self.path_ns as f64 + self.late_ns as f64
    }
}

/// The average of the requests that those of one operation are compared with.
#[derive(Debug, Default)]
pub(super) struct Normal {
    pub(super) duration_ns: f64,
    pub(super) steps_ns: BTreeMap<ComponentKey, f64>,
    /// Whether these are the requests of a baseline, against which every request can lose time.
    pub(super) is_baseline: bool,
}

impl Normal {
    /// Returns the weighted mean of some rows, with their steps.
    fn mean(rows: &[(&Row, &[Step])]) -> Normal {
        let weight: f64 = rows.iter().map(|(row, _)| row.weight).sum();

        let mut normal = Normal::default();
        for (row, steps) in rows {
            let share = row.weight / weight;
            normal.duration_ns += share * row.duration_ns as f64;
            for step in *steps {
                *normal.steps_ns.entry(step.key).or_default() += share * step.ns();
            }
        }
        normal
    }

    /// Shortens all steps alike, so that they take `duration_ns` nanoseconds.
    fn scaled_to(mut self, duration_ns: f64) -> Normal {
        let scale = duration_ns / self.duration_ns.max(1.0);
        self.steps_ns.values_mut().for_each(|ns| *ns *= scale);
        Normal { duration_ns, ..self }
    }

    /// Returns the normal time of a step, in nanoseconds.
    pub(super) fn step_ns(&self, key: ComponentKey) -> f64 {
        self.steps_ns.get(&key).copied().unwrap_or(0.0)
    }
}

/// The steps of all requests of a dataset, and the normal request of each operation.
pub(super) struct StepTimes {
    /// By row, each sorted by key.
    pub(super) steps: Vec<Vec<Step>>,
    /// By root operation.
    normal: BTreeMap<u32, Normal>,
}

impl StepTimes {
    pub(super) fn new(data: &Dataset, slow: &Slow) -> StepTimes {
        let steps: Vec<Vec<Step>> = data.rows.iter().map(steps).collect();

        let mut by_operation: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
        for (at, row) in data.rows.iter().enumerate() {
            by_operation.entry(row.root).or_default().push(at);
        }

        let mut normal = BTreeMap::new();
        for (operation, rows) in by_operation {
            normal.insert(operation, normal_request(data, slow, &steps, &rows));
        }
        StepTimes { steps, normal }
    }

    /// Returns the request that a row is compared with.
    pub(super) fn normal(&self, row: &Row) -> &Normal {
        &self.normal[&row.root]
    }
}

/// Returns the reference for the rows of one operation.
fn normal_request(data: &Dataset, slow: &Slow, steps: &[Vec<Step>], rows: &[usize]) -> Normal {
    let select = |is_wanted: &dyn Fn(usize) -> bool| -> Vec<(&Row, &[Step])> {
        let wanted = rows.iter().filter(|at| is_wanted(**at));
        wanted.map(|at| (&data.rows[*at], &steps[*at][..])).collect()
    };

    let baseline = select(&|at| data.baseline().contains(&at));
    if !baseline.is_empty() {
        return Normal { is_baseline: true, ..Normal::mean(&baseline) };
    }

    // A request that failed may have done little of its work, so it counts only if no other does.
    let succeeded = select(&|at| !slow.is_delayed[at] && !data.rows[at].has_failed);
    if !succeeded.is_empty() {
        return Normal::mean(&succeeded);
    }

    // An operation that always exceeds a given threshold loses only what it takes beyond that.
    if let Some(threshold_ns) = slow.given_ns.get(&data.rows[rows[0]].root) {
        return Normal::mean(&select(&|_| true)).scaled_to(*threshold_ns as f64);
    }
    Normal::mean(&select(&|at| !slow.is_delayed[at]))
}

/// Returns the time of a request by component, sorted by key.
fn steps(row: &Row) -> Vec<Step> {
    let mut steps = Vec::with_capacity(row.calls.len());
    for (at, (key, ns)) in call_times(row).into_iter().enumerate() {
        // A message may wait beside the critical path, where only the part after the response counts.
        let call = row.calls.get(at);
        let path_ns = ns.saturating_sub(call.map_or(0, |call| call.off_path_ns));
        let late_ns = call.map_or(0, |call| row.after_response_ns(call));
        let path_ns = path_ns.saturating_add(call.map_or(0, |call| call.omitted_ns));
        steps.push(Step { key, path_ns, late_ns, calls: call.map_or(1, Call::count) });
    }
    for pauses in &row.pauses {
        let [callee, operation] = pauses.between;
        let key = ComponentKey { operation, part: ComponentPart::Pause, callee };
        steps.push(Step { key, path_ns: pauses.ns, late_ns: 0, calls: pauses.count });
    }

    steps.retain(|step| step.ns() > 0.0);
    steps.sort_unstable_by_key(|step| step.key);
    steps.dedup_by(|next, sum| {
        if next.key != sum.key {
            return false;
        }
        sum.path_ns = sum.path_ns.saturating_add(next.path_ns);
        sum.calls += next.calls;
        // Messages wait side by side.
        sum.late_ns = sum.late_ns.max(next.late_ns);
        true
    });
    steps
}

/// Returns the key of the time that calls of an operation wait for a concurrency limit.
pub(super) fn limit_wait(operation: u32) -> ComponentKey {
    ComponentKey { operation, part: ComponentPart::Queue, callee: NONE }
}

/// Returns the critical-path time of each call in nanoseconds. A wait for a concurrency limit is
/// taken out of the span that it is in, and becomes the queue wait of the limited operation.
fn call_times(row: &Row) -> Vec<(ComponentKey, u64)> {
    let mut times: Vec<_> =
        row.calls.iter().map(|call| (ComponentKey::new(row, call), call.path_ns)).collect();
    for label in &row.labels {
        // The detectors leave delayed ACKs out of a call's time, but the request waited for them.
        if label.pattern == Pattern::DelayedAcknowledgement
            && let Some((_, path_ns)) = times.get_mut(label.call as usize)
        {
            *path_ns += label.ns;
        }

        if let Detail::Limit(limit, ..) = &label.detail
            && let Some(call) = row.call(label.call)
            && let Some((_, path_ns)) =
                times.get_mut(limit.handoffs.map_or(label.call, |_| call.parent) as usize)
        {
            let ns = label.ns.min(*path_ns);
            *path_ns -= ns;

            // While one call waits for a slot, the critical path runs through its siblings.
            let is_behind_siblings = limit.is_fan_out && limit.handoffs.is_some();
            let rest_ns = if is_behind_siblings { label.ns - ns } else { 0 };
            let ns = ns + take_from_siblings(row, call, rest_ns, &mut times);
            times.push((limit_wait(call.operation), ns));
        }
    }
    times
}

/// Takes up to `ns` nanoseconds from the calls of the same operation and parent, and from their
/// descendants, in proportion to their time. Returns what it took.
fn take_from_siblings(row: &Row, call: &Call, ns: u64, times: &mut [(ComponentKey, u64)]) -> u64 {
    let Some(parent) = row.call(call.parent).filter(|_| ns > 0) else { return 0 };
    let is_same = |at: &u32| row.call(*at).is_some_and(|other| other.operation == call.operation);
    let calls: Vec<u32> =
        parent.children.clone().filter(is_same).flat_map(|top| row.subtree(top)).collect();

    let times_ns: Vec<u64> =
        calls.iter().map(|at| times.get(*at as usize).map_or(0, |time| time.1)).collect();
    let taken_ns = ns.min(times_ns.iter().copied().fold(0, u64::saturating_add));
    for (at, part_ns) in calls.iter().zip(apportion(&times_ns, taken_ns)) {
        if let Some((_, path_ns)) = times.get_mut(*at as usize) {
            *path_ns = path_ns.saturating_sub(part_ns);
        }
    }
    taken_ns
}

/// Returns the name and the component of a step.
pub(super) fn describe(data: &Dataset, key: ComponentKey) -> (String, Component) {
    let label = data.label(key.operation);
    if key.part == ComponentPart::Pause {
        let name = format!("pause between {} and {label}", data.label(key.callee));
        return (name, data.component(key.operation, key.part, NONE));
    }

    let component = data.component(key.operation, key.part, key.callee);
    (name(label, &component), component)
}

fn name(label: String, component: &Component) -> String {
    match (component.part, &component.callee, &component.backend) {
        (ComponentPart::Transit, Some(callee), _) => format!("{label}, in transit to {callee}"),
        (ComponentPart::Queue, ..) => format!("{label}, queue wait"),
        (.., Some(backend)) if !label.contains(backend.as_str()) => {
            format!("{label}, in {backend}")
        }
        _ => label,
    }
}
