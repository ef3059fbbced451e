//! Finds the step during which a span without a parent runs.
//!
//! `tracing` records a spawned task without a parent, and a profiler the job of a worker thread. There is
//! one rule for both: if four fifths of an operation's root spans run during one step of their process,
//! and the spans of that step do not overlap, they belong below the innermost such step. A step is a
//! calling context. The rule states a fact about times, and claims no call. A deep step may be open by
//! chance, so a chart takes only a root or one of its stages.
//!
//! One sweep over the start times counts, for each operation, the root spans that each step encloses.
//! `orphans` places the spans whose parent was recorded, but is not in the input.

pub(crate) mod orphans;

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;

use crate::assemble::{Assembly, Place};
use crate::conventions::LINE;
use crate::coverage::covered_ns;
use crate::fingerprint::Fingerprinter;
use crate::operation_names::shape;
use crate::view::integer;
use crate::view::polls::nanoseconds;
use crate::view::recorded::BUSY;
use crate::view::{Key, SpanView as _};
use crate::{Span, SpanKind};

/// The percentage of an operation's spans that a step must enclose. The rest allows for tasks that end
/// just after their step, or run at start-up. The spans of a step may overlap by as little.
const MIN_ENCLOSED_PERCENT: usize = 80;
/// Maximum number of open spans that are compared with one root span, which keeps the sweep linear.
const MAX_OPEN: usize = 256;

/// A root span, and a span of the step that its operation runs during. Both are indices into the span set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Adopted {
    pub root: usize,
    pub step: usize,
    /// Whether `step` encloses it. For up to a fifth of an operation, it is only the nearest span.
    pub is_enclosed: bool,
}

/// Whether a span is the start of a request, whatever runs around it.
pub fn is_request(span: &Span) -> bool {
    matches!(span.kind, SpanKind::Server | SpanKind::Consumer) || span.has(Key::Store)
}

/// The steps that may adopt a root span. The root of a task never does: where all threads take jobs, a long job
/// encloses others by chance.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hosts {
    /// A root that is no orphan, and its stages. A span with a link stays a root, since the link says what
    /// caused it.
    Stages,
    /// Any step.
    AnyStep,
}

/// Places root spans below a root or one of its stages.
pub fn adopt(assembly: &Assembly<'_>) -> Vec<Adopted> {
    adopt_below(assembly, Hosts::Stages)
}

/// Applies the rule. A task comes after the task that it runs during.
pub(crate) fn adopt_below(assembly: &Assembly<'_>, hosts: Hosts) -> Vec<Adopted> {
    let spans = &assembly.traces().spans;
    let mut candidates = assembly.tops().to_vec();
    candidates.retain(|at| {
        let is_wanted = hosts == Hosts::AnyStep || spans[*at].links.is_empty();
        assembly.place(*at) == Place::Root && is_wanted && !is_request(&spans[*at])
    });
    if candidates.is_empty() || assembly.tops().len() < 2 {
        return Vec::new();
    }

    let steps = Steps::new(assembly);
    let mut operations: HashMap<usize, Vec<usize>, RandomState> = HashMap::default();
    for root in &candidates {
        operations.entry(steps.of_span[*root]).or_default().push(*root);
    }

    // For each operation, the steps that enclose enough of it. Outer operations come first.
    let mut around: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for ((operation, step), enclosed) in steps.count_enclosed(spans, &candidates) {
        if enclosed * 100 >= operations[&operation].len() * MIN_ENCLOSED_PERCENT {
            around.entry(steps.rank(operation)).or_default().push(step);
        }
    }

    // For each task, the outermost root around it. A root that a link leads to is a task too.
    let linked = assembly.tops().iter().filter(|at| !assembly.follows(**at).is_empty());
    let mut tasks: HashMap<usize, usize> =
        linked.map(|at| (steps.of_span[*at], steps.of_span[*at])).collect();

    let mut adopted = Vec::new();
    for ((_, operation), mut enclosing) in around {
        let outermost =
            |step: usize| *tasks.get(&steps.all[step].root).unwrap_or(&steps.all[step].root);
        enclosing.retain(|step| {
            !tasks.contains_key(step)
                && (hosts == Hosts::AnyStep || steps.is_stage(assembly, *step, outermost(*step)))
        });
        let Some(step) = enclosing.into_iter().max_by_key(|step| steps.rank(*step)) else {
            continue;
        };

        tasks.insert(operation, outermost(step));
        let roots = operations[&operation].iter();
        adopted.extend(roots.map(|root| nearest(spans, &steps.all[step].spans, *root)));
    }
    adopted
}

/// Places a root span in one of `step_spans` that encloses it, or else at the nearest one.
fn nearest(spans: &[Span], step_spans: &[usize], root: usize) -> Adopted {
    let task = &spans[root];
    let started = step_spans.partition_point(|at| spans[*at].start_ns <= task.start_ns);

    // Where two spans of the step overlap a little, it may be the earlier one.
    let mut latest = step_spans[..started].iter().rev().take(2);
    match latest.find(|at| task.end_ns <= spans[**at].end_ns) {
        Some(step) => Adopted { root, step: *step, is_enclosed: true },
        None => Adopted { root, step: step_spans[started.saturating_sub(1)], is_enclosed: false },
    }
}

/// The spans of one operation below one step.
#[derive(Default)]
struct Step {
    /// The step of its root spans.
    root: usize,
    caller: Option<usize>,
    process: u64,
    /// By start time.
    spans: Vec<usize>,
    /// The time in which any of them is open, in nanoseconds.
    open_ns: u64,
    has_overlaps: bool,
}

/// What tells a step from all others.
#[derive(PartialEq, Eq, Hash)]
struct StepKey {
    caller: Option<usize>,
    process: u64,
    name: usize,
    line: Option<i64>,
}

/// The calling contexts of a span set. A step comes after its caller.
struct Steps {
    all: Vec<Step>,
    of_span: Vec<usize>,
}

impl Steps {
    fn new(assembly: &Assembly<'_>) -> Steps {
        let (spans, resources) = (&assembly.traces().spans, &assembly.traces().resources);
        let mut steps = Steps { all: Vec::new(), of_span: vec![0; spans.len()] };

        // Each batch of an exporter repeats the resource of its process.
        let fingerprinter = Fingerprinter::default();
        let processes = Vec::from_iter(resources.iter().map(|one| fingerprinter.of(one)));

        let mut names = Names::default();
        let mut indices: HashMap<StepKey, usize, RandomState> = HashMap::default();
        for at in assembly.tops().iter().flat_map(|top| assembly.descendants(*top)) {
            let span = &spans[at];
            let caller = assembly.parent(at).map(|parent| steps.of_span[parent]);
            let process = processes.get(span.resource as usize).copied().unwrap_or(0);
            let line = span.attribute(LINE).and_then(integer);

            let key = StepKey { caller, process, name: names.number(&span.name), line };
            let index = *indices.entry(key).or_insert(steps.all.len());
            if index == steps.all.len() {
                let root = caller.map_or(index, |caller| steps.all[caller].root);
                steps.all.push(Step { root, caller, process, ..Step::default() });
            }
            steps.all[index].spans.push(at);
            steps.of_span[at] = index;
        }

        for step in &mut steps.all {
            step.spans.sort_by_key(|at| spans[*at].start_ns);
            step.open_ns =
                covered_ns(0..u64::MAX, step.spans.iter().map(|at| spans[*at].time_ns()));

            let total_ns: u128 =
                step.spans.iter().map(|at| u128::from(spans[*at].duration_ns())).sum();
            step.has_overlaps =
                u128::from(step.open_ns) * 100 < total_ns * MIN_ENCLOSED_PERCENT as u128;
        }
        steps
    }

    /// Whether a step is a root or one of its stages: a callee of the root, or of a wrapper that is nearly
    /// as long as the root.
    fn is_stage(&self, assembly: &Assembly<'_>, step: usize, root: usize) -> bool {
        let root = &self.all[root];
        let caller = self.all[step].caller.map_or(root, |caller| &self.all[caller]);

        assembly.place(root.spans[0]) == Place::Root
            && u128::from(caller.open_ns) * 100
                >= u128::from(root.open_ns) * MIN_ENCLOSED_PERCENT as u128
    }

    /// Returns a key that sorts outer steps before inner ones.
    fn rank(&self, step: usize) -> (Reverse<u64>, usize) {
        (Reverse(self.all[step].open_ns), step)
    }

    /// Counts the `candidates`, which are sorted by start, by their own step and each step around them.
    fn count_enclosed(
        &self,
        spans: &[Span],
        candidates: &[usize],
    ) -> HashMap<(usize, usize), usize, RandomState> {
        let disjoint = self.all.iter().filter(|step| !step.has_overlaps);
        let mut waiting = Vec::from_iter(disjoint.flat_map(|step| &step.spans).copied());

        // A span that was never entered is only open. No code of it runs that could start a task.
        waiting.retain(|at| spans[*at].attribute(BUSY).and_then(nanoseconds) != Some(0));
        waiting.sort_by_key(|at| Reverse((spans[*at].start_ns, Reverse(spans[*at].end_ns))));

        let (mut counts, mut open) = (HashMap::default(), Vec::new());
        for root in candidates {
            let (task, own) = (&spans[*root], self.of_span[*root]);
            while let Some(at) = waiting.pop_if(|at| spans[*at].start_ns <= task.start_ns) {
                open.push(at);
            }
            open.retain(|at| spans[*at].end_ns > task.start_ns);

            // The outermost and the innermost spans stay.
            if open.len() > MAX_OPEN {
                open.drain(MAX_OPEN / 2..open.len() - MAX_OPEN / 2);
            }

            let enclosing = open.iter().filter(|at| task.end_ns <= spans[**at].end_ns);
            let mut enclosing = Vec::from_iter(enclosing.map(|at| self.of_span[*at]));
            enclosing.sort_unstable();
            enclosing.dedup();

            for index in enclosing {
                // Only a longer operation adopts another, so there is no cycle.
                let step = &self.all[index];
                if step.process == self.all[own].process
                    && self.all[step.root].open_ns > self.all[own].open_ns
                {
                    *counts.entry((own, index)).or_default() += 1;
                }
            }
        }
        counts
    }
}

/// Numbers span names. Those that differ only in IDs get one number.
#[derive(Default)]
struct Names<'a> {
    by_name: HashMap<&'a str, usize, RandomState>,
    by_shape: HashMap<String, usize, RandomState>,
}

impl<'a> Names<'a> {
    fn number(&mut self, name: &'a str) -> usize {
        let by_shape = &mut self.by_shape;
        *self.by_name.entry(name).or_insert_with(|| {
            let next = by_shape.len();
            *by_shape.entry(shape(name).unwrap_or_else(|| name.to_owned())).or_insert(next)
        })
    }
}

#[cfg(test)]
mod tests;
