//! Adapter for `.next/trace`, whose spans have a start in milliseconds since 1970 and another one
//! in microseconds since boot. Durations are microseconds.

use raftlens_formats::internal::format::scalars::number;
use raftlens_formats::internal::format::{MAX_SPAN_NS, Record, Unit, timestamp};
use raftlens_model::Value;

/// Returns microseconds for a span with both clocks.
pub(super) fn duration_unit(record: &Record<'_>, start_ns: u64) -> Option<Unit> {
    let is_other_clock = |value: &Value| {
        number(value).is_some()
            && timestamp(value).is_none_or(|(time_ns, _)| time_ns.abs_diff(start_ns) > MAX_SPAN_NS)
    };
    (record.has("starttime") && record.sees(&["timestamp"], is_other_clock)).then_some(Unit::Micros)
}
