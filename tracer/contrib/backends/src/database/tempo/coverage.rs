//! Checks that Tempo's metrics cover the traces it stores. Depending on its configuration they omit
//! old spans or inner spans without any sign, and counts would look like an all-clear.

use std::collections::HashSet;

use raftlens_model::{SpanKind, TraceId, TraceSet};

use super::trace_ql::{INNER_SPANS, IS_DETACHED, Requests};
use crate::database::analysis::root_spans;
use crate::tempo::metrics::{Metrics, TempoMetricsError};

/// Number of traces fetched to confirm that some have no root span.
const PROBED_TRACES: usize = 5;
/// Traces that are incomplete or still arriving lack a root span too. Below this share of all
/// spans, counts are still used.
const DETACHED_SHARE_MAX: f64 = 0.01;

/// Fails unless the request counts `by_step` cover the whole time range and nearly all traces.
pub(super) fn check(
    metrics: &Metrics<'_>,
    selected: &Requests<'_>,
    by_step: &[u64],
    caveats: &mut Vec<String>,
) -> Result<(), TempoMetricsError> {
    let (connection, period_s) = (&metrics.connection, &metrics.period_s);
    let first_step = by_step.iter().position(|count| *count > 0);
    // A search also matches traces that merely reach into its range, so the first step is skipped.
    let uncounted_s = match first_step {
        Some(step) => metrics.time_s(2..2).start..metrics.time_s(step..step).start,
        None => period_s.clone(),
    };
    let uncounted_s = uncounted_s.start..uncounted_s.end.saturating_sub(1);
    if !connection.search(&selected.all(), uncounted_s.clone(), 1)?.is_empty() {
        return Err(match first_step {
            Some(_) => TempoMetricsError::RecentOnly((period_s.end - uncounted_s.end).div_ceil(60)),
            None => TempoMetricsError::Mismatch,
        });
    }
    let detached = selected.spans(Some(IS_DETACHED));
    let ids = connection.search(&detached, period_s.clone(), PROBED_TRACES)?;
    let Some(report) = connection.traces(&ids, Some(period_s))?.0 else { return Ok(()) };
    let rooted: HashSet<TraceId> = root_spans(&report.traces).map(|(_, it)| it.trace_id).collect();
    if report.traces.spans.iter().all(|span| rooted.contains(&span.trace_id)) {
        return Ok(());
    }
    let share = metrics.count(&detached)? as f64 / metrics.count(&selected.spans(None))? as f64;
    if share > 0.0 && share < DETACHED_SHARE_MAX {
        caveats.push("traces without a root span (under 1% of spans) are not counted".to_owned());
        return Ok(());
    }
    Err(TempoMetricsError::RemoteParents)
}

/// Fails if the sample has client or internal spans and the metrics have none.
pub(super) fn check_span_kinds(
    metrics: &Metrics<'_>,
    sample: &TraceSet,
) -> Result<(), TempoMetricsError> {
    let mut children = sample.spans.iter().filter(|span| span.parent_span_id.is_some());
    if children.any(|span| span.kind != SpanKind::Server) && metrics.count(INNER_SPANS)? == 0 {
        return Err(TempoMetricsError::ServerSpansOnly);
    }
    Ok(())
}
