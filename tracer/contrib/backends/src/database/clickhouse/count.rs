//! Counts the requests of the time range that match each finding, and locates them in time.

use std::ops::Range;

use raftlens_analysis::Counts;
use raftlens_services::census::MatchCounts;
use serde::Deserialize;

use super::conditions::{is_slow, meets};
use crate::clickhouse::source::Source;
use crate::clickhouse::statement::{SqlQuery, rows};
use crate::clickhouse::survey::{FAILED, ROWS_MAX};
use crate::clickhouse::table::START;
use crate::clickhouse::weights::Rounding;
use crate::clickhouse::{ClickHouseError, sql};
use crate::database::onset::onset;
use crate::database::predicates::{LabelledPredicate, Predicate};
use crate::database::thresholds::{SlowThreshold, recount};

/// Allowance for spans that start after the end of the time range, in nanoseconds.
const AFTER_NS: u64 = 60_000_000_000;

/// Number of time buckets used to find the onset of a finding.
const SLOTS: u64 = 256;

/// A group of requests, with one bit in `predicates` per matching predicate.
#[derive(Deserialize)]
struct ClickHouseRow {
    is_slow: u8,
    has_failed: u8,
    predicates: u32,
    slot: u16,
    requests: f64,
}

/// Counts slow requests per operation exactly, for thresholds inside a histogram bucket.
pub(super) fn count_slow(
    source: &Source<'_>,
    thresholds: &mut [SlowThreshold],
) -> Result<(), ClickHouseError> {
    let sql = format!(
        "SELECT ServiceName, SpanName, sum({}) AS slow\nFROM {}\nWHERE {} AND {}\n\
         GROUP BY ServiceName, SpanName ORDER BY slow DESC LIMIT {ROWS_MAX}",
        source.table.weight(),
        source.table.name,
        source.requests(),
        is_slow(thresholds)
    );
    let statement =
        SqlQuery::new("slow requests per operation", sql, r#"["SERVICE", "OPERATION", 10000]"#);
    let found: Vec<(String, String, f64)> = rows(source.database, &statement)?;
    let mut rounding = Rounding::default();
    recount(
        thresholds,
        found.into_iter().map(|(service, name, slow)| (service, name, rounding.round(slow))),
    );
    Ok(())
}

/// Counts all predicates, at most 32, in one query.
pub(super) fn count(
    source: &Source<'_>,
    thresholds: &[SlowThreshold],
    predicates: &[&LabelledPredicate],
) -> Result<Vec<MatchCounts>, ClickHouseError> {
    let mut period = source.period_ns.clone();
    period.end = period.end.saturating_add(AFTER_NS);
    let bit = |(place, counted): (usize, &&LabelledPredicate)| {
        let condition = match &counted.predicate {
            Predicate::OnRoot(condition) => meets(&source.table, condition),
            // Hashing the trace ID cuts memory use to a third.
            Predicate::OnAnySpan(all) => format!(
                "cityHash64(TraceId) GLOBAL IN (SELECT cityHash64(TraceId) FROM {} WHERE {} AND {})",
                source.table.name,
                sql::starts_in(&period),
                all.iter()
                    .map(|condition| meets(&source.table, condition))
                    .collect::<Vec<_>>()
                    .join(" AND ")
            ),
        };
        format!("if({condition}, {}, 0)", 1_u32 << place)
    };
    let Range { start, end } = source.period_ns;
    let slot_ns = ((end - start) / SLOTS).max(1);
    let bits: Vec<String> = predicates.iter().enumerate().map(bit).collect();
    let bits = if bits.is_empty() { "0".to_owned() } else { bits.join("\n + ") };
    let sql = format!(
        "SELECT {} AS is_slow, {FAILED} AS has_failed,\n{bits} AS predicates,\n\
         toUInt16(intDiv({START} - {start}, {slot_ns})) AS slot, sum({})\nFROM {}\nWHERE {}\n\
         GROUP BY is_slow, has_failed, predicates, slot ORDER BY is_slow, has_failed, predicates, slot",
        is_slow(thresholds),
        source.table.weight(),
        source.table.name,
        source.requests()
    );
    let statement = SqlQuery::new("requests that match each finding", sql, "[1, 0, 1, 0, 10000]");
    let mut all: Vec<ClickHouseRow> = rows(source.database, &statement)?;
    let mut rounding = Rounding::default();
    all.iter_mut().for_each(|row| row.requests = rounding.round(row.requests) as f64);
    let selected = predicates.iter().enumerate().filter(|(_, it)| !it.is_location);
    let selected: u32 = selected.map(|(place, _)| 1 << place).sum();
    let mut all_by_slot = vec![0; SLOTS as usize + 1];
    for row in &all {
        all_by_slot[usize::from(row.slot).min(SLOTS as usize)] += row.requests as u64;
    }
    let count_one = |place: usize| {
        let none = Counts { slow_with: 0, slow: 0, others_with: 0, others: 0 };
        let mut found =
            MatchCounts { by_latency: none, by_failure: none, slow_alone: 0, window_ns: None };
        let mut slots = vec![0; SLOTS as usize + 1];
        let before = selected & ((1 << place) - 1);
        for row in &all {
            let requests = row.requests as u64;
            let has = row.predicates >> place & 1 == 1;
            if row.is_slow == 1 && has {
                found.slow_alone += if row.predicates & before == 0 { requests } else { 0 };
                slots[usize::from(row.slot).min(SLOTS as usize)] += requests;
            }
            for (counts, matches) in
                [(&mut found.by_latency, row.is_slow), (&mut found.by_failure, row.has_failed)]
            {
                let (with, of) = match matches {
                    0 => (&mut counts.others_with, &mut counts.others),
                    _ => (&mut counts.slow_with, &mut counts.slow),
                };
                *of += requests;
                *with += if has { requests } else { 0 };
            }
        }
        found.window_ns = onset(&slots, &all_by_slot).map(|slots| {
            start + slots.start as u64 * slot_ns..(start + slots.end as u64 * slot_ns).min(end)
        });
        found
    };
    Ok((0..predicates.len()).map(count_one).collect())
}
