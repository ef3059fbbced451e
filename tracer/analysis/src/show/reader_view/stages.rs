//! Draws the stages of TiKV's read path, `route`, `propose`, `inspect` and `apply_reads`, among the
//! waits of a read. The root span is the fifth, `async_snapshot`.

use raftlens_model::assemble::Assembly;
use raftlens_model::duration::write_duration;
use raftlens_model::{Span, SpanId, WaitState};

use super::builder::{Bar, TraceBuilder, US, text};
use super::names;
use crate::account::raft::attribution::Share;
use crate::account::raft::stages::Stages;

/// The name of the root span of TiKV's read path.
pub(super) const ROOT: &str = "async_snapshot";

/// The states in which the Raft thread works on a read.
const WORK: [WaitState; 4] =
    [WaitState::Propose, WaitState::Answer, WaitState::EngineSnapshot, WaitState::EngineRead];

/// The recorded stages of one read. A read of any other store has none.
#[derive(Default)]
pub(super) struct ReadStages<'a> {
    /// The decision of the local reader. It is drawn only if the Raft thread made none.
    pub(super) local_inspect: Option<&'a Span>,
    pub(super) route: Option<&'a Span>,
    pub(super) propose: Option<&'a Span>,
    pub(super) inspect: Option<&'a Span>,
    pub(super) apply_reads: Option<&'a Span>,
}

impl<'a> ReadStages<'a> {
    /// Finds the stages of the read whose span has the index `root`.
    pub(super) fn new(assembly: &Assembly<'a>, root: usize) -> Self {
        let spans = &assembly.traces().spans;
        if &*spans[root].name != ROOT {
            return ReadStages::default();
        }

        let stages = Stages::new(assembly, root);
        let first_inspect = |candidates: &[usize]| {
            let candidates = candidates.iter().map(|at| &spans[*at]);
            candidates.filter(|span| &*span.name == "inspect").min_by_key(|span| span.start_ns)
        };

        // Deeper spans of that name inspect the lease, and not the request.
        let propose = stages.propose.and_then(|span| assembly.find(span.trace_id, span.span_id));
        let inspect = propose.and_then(|at| first_inspect(assembly.children(at)));
        let local_inspect =
            if inspect.is_some() { None } else { first_inspect(&assembly.descendants(root)) };

        ReadStages {
            local_inspect,
            route: stages.route,
            propose: stages.propose,
            inspect,
            apply_reads: stages.apply_reads.map(|(_, span)| span),
        }
    }
}

/// One child of the root span.
pub(super) enum Row<'a> {
    /// An interval outside `propose` and `apply_reads`.
    Interval(Share),
    /// `route`, which runs on the caller's thread while the read is in the mailbox.
    Route { span: &'a Span, mailbox: Option<Share> },
    /// A stage on the Raft thread, with the intervals within it. It has none if it took no time.
    Stage { span: &'a Span, shares: Vec<Share> },
}

impl Row<'_> {
    /// Returns the start of its bar, in nanoseconds since the Unix epoch.
    pub(super) fn start_ns(&self) -> u64 {
        match self {
            // The mailbox wait counts from the creation of the command, just before its `route`.
            Row::Interval(share) | Row::Route { mailbox: Some(share), .. } => share.from_ns,
            Row::Route { span, .. } | Row::Stage { span, .. } => span.start_ns,
        }
    }
}

/// Returns the intervals and stages of a read, in order of time. The two stages on the Raft thread
/// take the place of their intervals, so that no time is drawn twice.
pub(super) fn rows<'a>(mut intervals: Vec<Share>, stages: &ReadStages<'a>) -> Vec<Row<'a>> {
    let mailbox = intervals.iter().find(|share| share.state == WaitState::Mailbox).copied();
    let mut rows = Vec::from_iter(stages.route.map(|span| Row::Route { span, mailbox }));

    for span in stages.propose.into_iter().chain(stages.apply_reads) {
        // The Raft thread may serve other reads of a Ready before it gets to this `apply_reads`.
        let earlier = intervals.iter_mut().find(|share| {
            share.state == WaitState::Answer
                && share.from_ns < span.start_ns
                && span.start_ns < share.to_ns
        });
        if let Some(earlier) = earlier {
            let own = Share { from_ns: span.start_ns, ..*earlier };
            earlier.to_ns = span.start_ns;
            intervals.push(own);
        }

        let is_inside = |share: &mut Share| {
            WORK.contains(&share.state)
                && span.start_ns <= share.from_ns
                && share.to_ns <= span.end_ns
        };
        rows.push(Row::Stage { span, shares: intervals.extract_if(.., is_inside).collect() });
    }

    // The sort is stable, so a stage precedes the wait that begins with it.
    rows.extend(intervals.into_iter().map(Row::Interval));
    rows.sort_by_key(Row::start_ns);
    rows
}

/// Draws a recorded stage under `parent`, with its attributes, from `from` until at most `to`.
/// `state` is the wait state of its self time, if that is part of the read's latency.
pub(super) fn draw(
    builder: &mut TraceBuilder<'_, '_>,
    parent: SpanId,
    (span, state): (&Span, Option<WaitState>),
    store: Option<i64>,
    (from, to): (u64, u64),
) -> SpanId {
    let to = span.end_ns.min(to).max(from);
    let mut bar = Bar::new(span.name.clone(), store, (from, to));
    bar.attributes.extend(names::readable(&span.attributes));
    bar.attributes.extend(state.map(|state| text("wait.state", state.as_str())));

    // Every bar may lose the microsecond before its successor; only a larger difference needs telling.
    if span.duration_ns().abs_diff(to - from) > 2 * US {
        bar.attributes.push(text("recorded_duration", write_duration(span.duration_ns())));
    }
    builder.draw_stage(parent, bar)
}

/// Draws an `inspect` under the bar `parent`, which lasts from `from` to `to`.
pub(super) fn draw_inspect(
    builder: &mut TraceBuilder<'_, '_>,
    parent: SpanId,
    span: &Span,
    store: Option<i64>,
    (from, to): (u64, u64),
) {
    draw(builder, parent, (span, None), store, (span.start_ns.min(to).max(from), to));
}
