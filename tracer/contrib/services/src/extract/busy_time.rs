//! Tells computing from waiting, by the `busy_ns` and `idle_ns` that Rust's `tracing` records: a
//! span is busy while its future is being polled, and idle between polls.

use raftlens_model::SpanKind;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{SpanSet, SpanView};

/// The fraction of self time from which it counts as busy, and below whose complement as idle.
const DOMINANT: f64 = 0.8;

/// The fraction of self time before the first poll from which that wait is named: most of it.
const MOSTLY_UNSCHEDULED: f64 = 0.5;

/// The dominant kind of a span's self time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SelfTime {
    Busy,
    Idle,
    /// The task was ready, and waited for a worker thread to poll it for the first time.
    Unscheduled,
}

impl SelfTime {
    /// Classifies `self_ns` nanoseconds of self time. Returns `None` if busy time is not recorded, if
    /// neither kind dominates, or for a client span that waits, as expected.
    pub(crate) fn new<S: SpanSet>(
        assembly: &Assembly<'_, S>,
        span: usize,
        self_ns: u64,
    ) -> Option<SelfTime> {
        let spans = assembly.traces();
        let view = spans.view(span)?;

        // The time before the first poll is idle too, but the task's code has no part in it.
        let unscheduled_ns =
            view.duration_ns() as f64 * f64::from(view.polls().unscheduled_percent) / 100.0;
        let unscheduled = unscheduled_ns / self_ns.max(1) as f64;
        if unscheduled > MOSTLY_UNSCHEDULED {
            return Some(SelfTime::Unscheduled);
        }

        let busy_ns = |span: S::View<'_>| {
            Some(span.duration_ns() as f64 * f64::from(span.busy_percent()?) / 100.0)
        };
        // A span is also entered while it polls its children.
        let children = assembly.children(span).iter().filter_map(|child| spans.view(*child));
        let local = children.filter(|child| child.resource() == view.resource());
        let fraction =
            (busy_ns(view)? - local.filter_map(busy_ns).sum::<f64>()) / self_ns.max(1) as f64;
        match view.kind() {
            _ if fraction >= DOMINANT => Some(SelfTime::Busy),
            SpanKind::Client | SpanKind::Producer => None,
            _ => (fraction + unscheduled <= 1.0 - DOMINANT).then_some(SelfTime::Idle),
        }
    }

    /// Returns the clause for the headline.
    pub(crate) fn clause(self) -> &'static str {
        match self {
            SelfTime::Busy => ", busy on its thread",
            SelfTime::Idle => ", idle",
            SelfTime::Unscheduled => ", waiting for a worker thread",
        }
    }

    /// Returns the evidence line.
    pub(crate) fn evidence(self) -> &'static str {
        match self {
            SelfTime::Busy => {
                "busy_ns: it computes or blocks; on an async worker, use spawn_blocking"
            }
            SelfTime::Idle => {
                "idle_ns: waiting in an uninstrumented await (lock, channel, timer or I/O)"
            }
            SelfTime::Unscheduled => {
                "first_entry_after_ns: the task waited for a worker thread before its first poll"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlens_model::{Attribute, Span, SpanId, TraceSet, Value};

    fn span(id: u64, busy_ns: i64, idle_ns: i64) -> Span {
        let attribute = |key: &str, ns| Attribute { key: key.into(), value: Value::Int(ns) };
        Span {
            span_id: SpanId(id),
            parent_span_id: (id > 1).then_some(SpanId(1)),
            end_ns: (busy_ns + idle_ns).unsigned_abs(),
            attributes: vec![attribute("busy_ns", busy_ns), attribute("idle_ns", idle_ns)],
            ..Span::default()
        }
    }

    fn classify(spans: Vec<Span>, self_ns: u64) -> Option<SelfTime> {
        SelfTime::new(&Assembly::new(&TraceSet { resources: Vec::new(), spans }), 0, self_ns)
    }

    #[test]
    fn self_time_is_busy_or_idle_only_if_one_dominates() {
        assert_eq!(classify(vec![span(1, 990, 10)], 1_000), Some(SelfTime::Busy));
        assert_eq!(classify(vec![span(1, 10, 990)], 1_000), Some(SelfTime::Idle));
        assert_eq!(classify(vec![span(1, 500, 500)], 1_000), None);
        assert_eq!(classify(vec![Span { end_ns: 1_000, ..Span::default() }], 1_000), None);
    }

    #[test]
    fn the_busy_time_of_a_child_is_not_that_of_its_parent() {
        assert_eq!(classify(vec![span(1, 500, 500), span(2, 500, 0)], 500), Some(SelfTime::Idle));
    }
}
