//! Draws the outer half of a read: the check of a stale read, and the sleeps within a backoff.

use raftlens_analysis::internal::attribution::{Attribution, BACKOFF, READ_POOL, SAFE_TS};
use raftlens_model::SpanId;
use raftlens_model::internal::duration::write_duration;

use super::bar_facts::BarKind;
use super::builder::{BuilderBar, TraceBuilder, text};

/// Returns the steps that have no interval, each with its time: a safe-ts check, and a refusal by a pool.
pub(super) fn checks(read: &Attribution) -> Vec<(u64, BuilderBar)> {
    let (facts, mut checks) = (&read.facts, Vec::new());

    if let Some(check) = facts.client_side_steps(SAFE_TS).next() {
        let at_ns = check.from_ns.saturating_add(check.ns).clamp(read.start_ns, read.end_ns());
        let mut bar = BuilderBar::new("safe-ts check", facts.store, (at_ns, at_ns));
        if facts.is_above_safe_ts() {
            bar.attributes.push(text("safe_ts.waits_for", check.says.clone()));
            bar.attributes.push(text("safe_ts.has_waited", write_duration(check.ns)));
        }
        checks.push((at_ns, bar.of_kind(BarKind::Stage, at_ns..at_ns)));
    }

    // Only a refusal names the work of the threads without having waited for them.
    let refusal =
        facts.client_side_steps(READ_POOL).find(|wait| wait.ns == 0 && !wait.says.is_empty());
    if let Some(refusal) = refusal {
        let at_ns = refusal.from_ns.clamp(read.start_ns, read.end_ns());
        let mut bar = BuilderBar::new("read pool full", facts.store, (at_ns, at_ns));
        bar.attributes.push(text("pool.busy_with", refusal.says.clone()));
        checks.push((at_ns, bar.of_kind(BarKind::Stage, at_ns..at_ns)));
    }
    checks
}

/// Draws the sleeps of a client within a backoff. Successive ones of one kind share a bar.
pub(super) fn draw_sleeps(
    builder: &mut TraceBuilder<'_, '_>,
    under: SpanId,
    read: &Attribution,
    (from, to): (u64, u64),
) {
    let sleeps =
        read.facts.client_side_steps(BACKOFF).filter(|sleep| (from..to).contains(&sleep.from_ns));
    for run in Vec::from_iter(sleeps).chunk_by(|one, next| one.says == next.says) {
        let (first, last) = (run[0], run[run.len() - 1]);
        let end_ns = last.from_ns.saturating_add(last.ns).min(to);

        let mut bar =
            BuilderBar::new(first.says.clone(), read.facts.store, (first.from_ns, end_ns));
        bar.attributes.push(text("backoff.sleeps", run.len().to_string()));
        builder.draw(under, bar, end_ns < to);
    }
}
