//! Adapter for Jaeger's internal span model as JSON, which has dates and Go durations.

use raftlens_formats::internal::format::{Record, Unit};
use raftlens_model::Value;

/// Returns nanoseconds for such a span. A duration below a microsecond indicates another producer.
pub(super) fn duration_unit(record: &Record<'_>, start_unit: Option<Unit>) -> Option<Unit> {
    const FIELDS: [&str; 5] =
        ["operationname", "process.servicename", "traceid", "spanid", "starttime"];
    let is_match = start_unit.is_none()
        && FIELDS.iter().all(|path| record.has(path))
        && record.sees(&["duration"], |value| matches!(value, Value::Int(1_000..)));
    is_match.then_some(Unit::Nanos)
}
