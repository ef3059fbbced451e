//! Draws the outer half of a read: the check of a stale read, and what filled a read pool.

use raftlens_analysis::internal::attribution::{Attribution, Facts, READ_POOL, SAFE_TS};
use raftlens_model::internal::duration::write_duration;
use raftlens_model::{Attribute, SpanId};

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
        bar.attributes.extend(longest_task_tags(facts));
        checks.push((at_ns, bar.of_kind(BarKind::Stage, at_ns..at_ns)));
    }
    checks
}

/// Returns the tags that identify the longest read ahead in a pool.
pub(super) fn longest_task_tags(facts: &Facts) -> Vec<Attribute> {
    let Some(task) = &facts.pool_task else { return Vec::new() };

    let mut tags = vec![text("pool.longest", write_duration(task.length_ns))];
    tags.extend(task.region.map(|region| text("pool.longest_region_id", region.to_string())));
    tags.extend(task.trace_id.map(|trace| text("pool.longest_trace_id", trace.to_string())));
    tags
}

/// Draws what the threads of a pool did during a wait for one.
pub(super) fn draw_longest_task(
    builder: &mut TraceBuilder<'_, '_>,
    under: SpanId,
    read: &Attribution,
    (from, to): (u64, u64),
) {
    let facts = &read.facts;
    let mut waits = facts.client_side_steps(READ_POOL);
    let Some((task, wait)) = facts.pool_task.as_ref().zip(waits.find(|it| it.from_ns == from))
    else {
        return;
    };
    if to.saturating_sub(from) < builder.min_thread_work_ns() {
        return;
    }

    let region = task.region.map(|region| format!(" of region {region}")).unwrap_or_default();
    let name = format!("behind {}{region}", wait.says.replace('_', " "));
    let mut bar = BuilderBar::new(name, facts.store, (from, to));
    bar.attributes.extend(longest_task_tags(facts));
    builder.draw(under, bar, false);
}
