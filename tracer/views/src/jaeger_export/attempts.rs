//! Draws a request as its attempts, each on its own store, with the backoffs and elections between them.

use raftlens_analysis::internal::attribution::{Attribution, BACKOFF};
use raftlens_analysis::internal::stats::periods::length;
use raftlens_analysis::{Election, Request};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::{Attribute, SpanId, Value, WaitState};

use super::builder::{BuilderBar, TraceBuilder, text};
use super::read::{self, Context};
use super::stages;
use crate::attempts::{ShownAttempt, election_steps, shown};

/// An attempt that failed within 1/N of its request is one row. Its stages would push the others off the screen.
const BRIEF_DIVISOR: u64 = 20;

/// Draws the stages and waits of a request under its root span. The roots of `waits` are spans of `assembly`.
pub(super) fn draw(
    builder: &mut TraceBuilder<'_, '_>,
    assembly: &Assembly<'_>,
    waits: &Attribution,
    request: &Request,
) {
    let root = builder.root();
    if waits.retried.is_empty() {
        read::draw(builder, root, waits, &stages::find(assembly, waits.root), Context::of(request));
        return builder.drop_shortest_details();
    }

    for attempt in shown(waits, request) {
        let own = attempt.waits;
        let bar = attempt_bar(&attempt, builder.gap_ns());
        let drawn = builder.draw_stage(root, bar);
        if own.facts.error.is_none() || own.duration_ns >= waits.duration_ns / BRIEF_DIVISOR {
            read::draw(
                builder,
                drawn,
                own,
                &stages::find(assembly, own.root),
                context(&attempt, request),
            );
        }
        draw_backoff(builder, &attempt, waits, request.elections());
    }
    builder.drop_shortest_details();
}

/// Returns what is known of one attempt of a retried request.
pub(super) fn context<'a>(attempt: &ShownAttempt<'_>, request: &'a Request) -> Context<'a> {
    Context {
        explanation: attempt.verdicts(request).next(),
        quorum: request.quorum(attempt.index),
        elections: request.elections(),
    }
}

fn attempt_bar(attempt: &ShownAttempt<'_>, gap_ns: u64) -> BuilderBar {
    let (own, facts) = (attempt.waits, &attempt.waits.facts);
    let Some(error) = facts.error_name() else {
        let mut bar = BuilderBar::new(attempt.name(), facts.store, (own.start_ns, own.end_ns()));
        bar.attributes.extend(facts.mode.clone().map(|mode| text("read.mode", mode)));
        return bar;
    };

    let end_ns = own.end_ns().saturating_sub(gap_ns).max(own.start_ns);
    let mut bar = BuilderBar::new(
        format!("{}: {error}", attempt.name()),
        facts.store,
        (own.start_ns, end_ns),
    );
    bar.attributes.push(Attribute { key: "attempt.failed".into(), value: Value::Bool(true) });
    bar.attributes.extend(facts.error.clone().map(|message| text("attempt.error", message)));
    bar
}

/// Draws the backoff after an attempt. It is the client's time, and no store's.
fn draw_backoff(
    builder: &mut TraceBuilder<'_, '_>,
    attempt: &ShownAttempt<'_>,
    request: &Attribution,
    elections: &[Election],
) {
    let period = &attempt.backoff;
    let within = (period.start, period.end.saturating_sub(builder.gap_ns()));
    let mut bar = BuilderBar::new(attempt.backoff_name(), None, within);
    bar.attributes.push(text("wait.state", WaitState::Backoff.as_str()));

    // The client sleeps up to hundreds of times, in a few kinds.
    let mut sleeps = Vec::from_iter(
        request.facts.client_side_steps(BACKOFF).filter(|it| period.contains(&it.from_ns)),
    );
    sleeps.sort_by(|one, other| one.says.cmp(&other.says));
    for kind in sleeps.chunk_by(|one, next| one.says == next.says) {
        let ns = kind.iter().fold(0, |sum: u64, sleep| sum.saturating_add(sleep.ns));
        bar.attributes.push(text(format!("backoff.{}", kind[0].says), write_duration(ns)));
    }

    let Some(drawn) = builder.draw(builder.root(), bar, false).filter(|_| length(period) > 0)
    else {
        return;
    };
    builder.keep(drawn);
    draw_elections(builder, drawn, elections, within);
}

/// Draws the elections that a wait for a leader had to wait for, on the store that won.
pub(super) fn draw_elections(
    builder: &mut TraceBuilder<'_, '_>,
    under: SpanId,
    elections: &[Election],
    (from, to): (u64, u64),
) {
    let steps = election_steps(elections, &(from..to));
    for (at, step) in steps.iter().enumerate() {
        let gap_ns = if at + 1 < steps.len() { builder.gap_ns() } else { 0 };
        let end_ns = step.period.end.saturating_sub(gap_ns).max(step.period.start);
        builder.draw_stage(
            under,
            BuilderBar::new(step.name, Some(step.store), (step.period.start, end_ns)),
        );
    }
}
