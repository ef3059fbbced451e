//! Finds the time that messages spent in queues, and takes it from the callers that waited meanwhile.

use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_model::SpanKind;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{SpanSet, SpanView};

use super::PathBreakdown;
use crate::attribution::critical_path::{CriticalPath, Step, StepKind};
use crate::stats::periods::{length, overlap};

/// The interval in which the message of a consumer was queued.
#[derive(Clone, Debug)]
pub struct QueueWait {
    /// The consumer, as an index into [`PathBreakdown::spans`].
    pub consumer: usize,
    /// The producer, or the step of the same message before the consumer, as an index into the span set.
    from: usize,
    /// In nanoseconds since the Unix epoch.
    pub time_ns: Range<u64>,
}

impl QueueWait {
    /// Returns it as a step of a critical path.
    pub(super) fn step(&self, breakdown: &PathBreakdown) -> Step {
        let Range { start: from_ns, end: to_ns } = self.time_ns;
        let doing = StepKind::HandedOver { from: self.from };
        Step { span: breakdown.spans[self.consumer].span, from_ns, to_ns, doing }
    }
}

/// Returns the queue wait before a node, if it consumes the message of a recorded producer.
pub fn queue_wait<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &PathBreakdown,
    at: usize,
) -> Option<QueueWait> {
    let (spans, node) = (assembly.traces(), &breakdown.spans[at]);
    let consumer = spans.view(node.span).filter(|span| span.kind() == SpanKind::Consumer)?;

    let linked = assembly.follows(node.span).iter().map(|link| link.from);
    let mut from = linked
        .chain(assembly.parent(node.span))
        .find(|at| spans.view(*at).is_some_and(|span| span.kind() == SpanKind::Producer))?;
    let mut due_ns = spans.view(from)?.end_ns();

    // Of the steps that one message starts, each is due when the one before it ends.
    if let Some(sibling) =
        breakdown.spans[..at].last().filter(|sibling| sibling.parent == node.parent)
        && let Some(previous) = spans.view(sibling.span)
        && (previous.kind(), previous.resource()) == (SpanKind::Consumer, consumer.resource())
        && previous.name() != consumer.name()
        && (due_ns..=consumer.start_ns()).contains(&previous.end_ns())
    {
        (from, due_ns) = (sibling.span, previous.end_ns());
    }

    // The consumer may start while the producer still waits for the broker's response.
    let time_ns = due_ns.min(consumer.start_ns())..consumer.start_ns();
    Some(QueueWait { consumer: at, from, time_ns })
}

/// Turns the self time of a producer's caller into queue time, if the caller outlasts the consumer. It
/// then probably waited for the reply.
pub(super) fn follow<S: SpanSet>(assembly: &Assembly<'_, S>, breakdown: &mut PathBreakdown) {
    let spans = assembly.traces();
    let mut steps = Vec::new();
    let mut callers = Vec::new();

    for wait in &breakdown.queue_waits {
        let consumer = breakdown.spans[wait.consumer].span;
        let caller =
            breakdown.parent(wait.consumer).and_then(|producer| breakdown.parent(producer));
        let Some(caller) = caller.map(|at| breakdown.spans[at].span) else { continue };

        if spans.view(caller).map(SpanView::end_ns) >= spans.view(consumer).map(SpanView::end_ns) {
            steps.push(wait.step(breakdown));
            callers.push((consumer, caller));
        }
    }
    if steps.is_empty() {
        return;
    }

    // Messages that are queued at once share the time: each has the part that no earlier one has.
    steps.sort_by_key(|step| (step.from_ns, step.to_ns));
    let mut reached_ns = 0;
    for step in &mut steps {
        step.from_ns = step.from_ns.max(reached_ns);
        reached_ns = reached_ns.max(step.to_ns);
    }
    steps.retain(|step| step.duration_ns() > 0);

    callers.sort_unstable();
    breakdown.overlay(&steps, |old, new| {
        old.doing == StepKind::Running && callers.binary_search(&(new.span, old.span)).is_ok()
    });
}

/// Returns the longest queue wait outside the request's critical path, in nanoseconds.
pub fn late_start_ns<S: SpanSet>(assembly: &Assembly<'_, S>, breakdown: &PathBreakdown) -> u64 {
    let start_ns = assembly.traces().view(breakdown.path.root).map_or(0, SpanView::start_ns);
    let request_ns = start_ns..start_ns.saturating_add(breakdown.duration_ns);

    let waits = breakdown.queue_waits.iter();
    waits.map(|wait| length(&wait.time_ns) - overlap(&wait.time_ns, &request_ns)).max().unwrap_or(0)
}

/// Returns the steps that a budget counts of the request with this root span.
pub fn budgeted_steps(assembly: &Assembly<'_>, root: usize) -> Vec<Step> {
    PathBreakdown::new(assembly, root).path.steps
}

/// The time of one request, as the table of steps counts it.
#[derive(Clone, Debug)]
pub struct RequestSteps {
    /// The critical path, up to the response.
    pub path: CriticalPath,
    /// The parts of its queue waits that follow the response.
    pub late_waits: Vec<Step>,
    /// The spans that waited in a queue, as indices into the span set.
    consumers: BTreeSet<usize>,
}

impl RequestSteps {
    pub fn new(assembly: &Assembly<'_>, root: usize) -> RequestSteps {
        let breakdown = PathBreakdown::new(assembly, root);
        let start_ns = assembly.traces().view(root).map_or(0, SpanView::start_ns);
        let end_ns = start_ns.saturating_add(breakdown.duration_ns);

        let waits = Vec::from_iter(breakdown.queue_waits.iter().map(|wait| wait.step(&breakdown)));
        let late = waits.iter().filter(|wait| wait.to_ns > end_ns);
        RequestSteps {
            late_waits: late.map(|it| Step { from_ns: it.from_ns.max(end_ns), ..*it }).collect(),
            consumers: waits.iter().map(|wait| wait.span).collect(),
            path: breakdown.path,
        }
    }

    /// Returns each step, with the name of its wait if it lies before its span.
    pub fn iter(&self) -> impl Iterator<Item = (&Step, Option<&'static str>)> {
        let wait = |step: &Step| match step.doing {
            StepKind::Running => None,
            _ if self.consumers.contains(&step.span) => Some("queue wait"),
            _ => Some("pause"),
        };
        let late = self.late_waits.iter().map(|step| (step, Some("queue wait after the response")));
        self.path.steps.iter().map(move |step| (step, wait(step))).chain(late)
    }
}
