//! Places the [stages](raftlens_model::internal::read_stages) of TiKV's read path among the waits of a read.

use raftlens_analysis::internal::attribution::{Share, Stages};
use raftlens_analysis::internal::stats::periods::overlap;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_model::read_stages::StageRole;
use raftlens_model::read_stages::StageRole::*;
use raftlens_model::{Span, SpanId, WaitState};

use super::bar_facts::BarKind;
use super::builder::{BuilderBar, TraceBuilder, US, text};
use super::names;
use super::resolution::RECORDED_DURATION;

/// The states in which the Raft thread works on a read.
const WORK: [WaitState; 4] =
    [WaitState::Propose, WaitState::Answer, WaitState::EngineSnapshot, WaitState::EngineRead];

/// A recorded stage of one read.
pub(super) struct JaegerExportReadStage<'a> {
    role: StageRole,
    pub(super) span: &'a Span,
    /// The stage that it runs in, unless that is the root span.
    caller: Option<&'a Span>,
}

impl JaegerExportReadStage<'_> {
    /// Whether it is a [`Row`]. Any other stage is drawn below one.
    pub(super) fn is_row(&self) -> bool {
        matches!(self.role, Route | Propose | ApplyReads)
    }

    /// Returns the index of the row that it is drawn below, or `None` for the root span.
    pub(super) fn host(&self, rows: &[Row<'_>]) -> Option<usize> {
        let own = self.span.start_ns..self.span.end_ns;
        let fit = |row: &Row<'_>| match (row, self.caller) {
            (Row::Route { span, .. } | Row::Stage { span, .. }, Some(caller)) => {
                u64::from(*span == caller)
            }
            // The local reader decides within its own interval.
            (Row::Interval(share), None) if self.role == Inspect => {
                u64::from(share.state == WaitState::LocalReader)
            }
            (Row::Interval(share), None) => overlap(&own, &(share.from_ns..share.to_ns)),
            _ => 0,
        };
        (0..rows.len()).rev().filter(|at| fit(&rows[*at]) > 0).max_by_key(|at| fit(&rows[*at]))
    }
}

/// Finds the stages of the read whose span has the index `root`. A read of any other store has none.
pub(super) fn find<'a>(assembly: &Assembly<'a>, root: usize) -> Vec<JaegerExportReadStage<'a>> {
    let spans = &assembly.traces().spans;
    let is_attempt = spans[root].name == "raft.attempt";
    if StageRole::of(&spans[root].name) != Some(Request) && !is_attempt {
        return Vec::new();
    }

    let stages = Stages::new(assembly, root);
    let apply_reads = stages.apply_reads.map(|(_, span)| span);
    let rows = [(Route, stages.route), (Propose, stages.propose), (ApplyReads, apply_reads)];
    let mut found = Vec::new();
    for (role, span) in rows {
        found.extend(span.map(|span| JaegerExportReadStage { role, span, caller: None }));
    }

    // Deeper spans of that name inspect the lease, and not the request.
    let first_inspect = |candidates: &[usize], caller| {
        let candidates = candidates.iter().map(|at| &spans[*at]);
        let named = candidates.filter(|span| StageRole::of(&span.name) == Some(Inspect));
        Some(JaegerExportReadStage {
            role: Inspect,
            span: named.min_by_key(|span| span.start_ns)?,
            caller,
        })
    };
    // The local reader decides first, and the Raft thread again if the read gets there.
    let mut own = assembly.descendants(root);
    let retried = stages.retry.map(|retry| assembly.descendants(retry)).unwrap_or_default();
    own.retain(|at| !retried.contains(at));
    found.extend(first_inspect(&own, None));
    let propose = stages.propose.and_then(|span| assembly.find(span.trace_id, span.span_id));
    let of_peer = propose.and_then(|at| first_inspect(assembly.children(at), stages.propose));
    found.extend(of_peer);

    for at in stages.calls {
        let ancestors = std::iter::successors(Some(at), |at| assembly.parent(*at));
        let mut ancestors = ancestors.map(|at| &spans[at]);
        let caller = ancestors.find(|span| rows.iter().any(|(_, row)| *row == Some(span)));
        found.push(JaegerExportReadStage { role: Call, span: &spans[at], caller });
    }
    found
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
pub(super) fn rows<'a>(
    mut intervals: Vec<Share>,
    stages: &[JaegerExportReadStage<'a>],
) -> Vec<Row<'a>> {
    let mailbox = intervals.iter().find(|share| share.state == WaitState::Mailbox).copied();
    let mut rows = Vec::new();

    for &JaegerExportReadStage { role, span, .. } in stages.iter().filter(|stage| stage.is_row()) {
        if role == Route {
            rows.push(Row::Route { span, mailbox });
            continue;
        }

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
    let mut bar = BuilderBar::new(span.name.clone(), store, (from, to));
    bar.attributes.extend(names::readable(&span.attributes));
    bar.attributes.extend(state.map(|state| text("wait.state", state.as_str())));

    // Every bar may lose the microsecond before its successor; only a larger difference needs telling.
    if span.duration_ns().abs_diff(to - from) > 2 * US {
        bar.attributes.push(text(RECORDED_DURATION, write_duration(span.duration_ns())));
    }
    builder.draw_stage(parent, bar.of_kind(BarKind::Stage, span.time_ns()))
}

/// Draws stages that are no rows under the bar `parent`, which lasts from `from` to `to`.
pub(super) fn draw_nested(
    builder: &mut TraceBuilder<'_, '_>,
    parent: SpanId,
    nested: &[&Span],
    store: Option<i64>,
    (from, to): (u64, u64),
) {
    for span in nested {
        let store = span.number(Key::Store).or(store);
        draw(builder, parent, (span, None), store, (span.start_ns.min(to).max(from), to));
    }
}
