//! Adapter for the parts of Elastic APM that relate several records: the metadata line, and starts
//! that are relative to a transaction.

use raftlens_formats::internal::format::scalars::number;
use raftlens_formats::internal::format::{Record, Unit, counted, timestamp};
use raftlens_model::{Attribute, Value};

/// The unit of durations and relative starts in the intake API. Its timestamps are microseconds.
pub(super) const INTAKE_UNIT: Unit = Unit::Millis;

/// Returns the service of all following lines from `{"metadata": {"service": {"name": "shop"}}}`.
pub(crate) fn header_service(line: &Value) -> Option<String> {
    let Value::Map(entries) = line else { return None };
    entries.first().filter(|first| &*first.key == "metadata")?;
    Record::new(entries).text(&["metadata.service.name"])
}

/// Returns whether an object is an action line of Elasticsearch's bulk API.
pub(crate) fn is_bulk_action(line: &Value) -> bool {
    let Value::Map(entries) = line else { return false };
    let is_action = |key: &str| matches!(key, "index" | "create" | "update" | "delete");
    matches!(&entries[..], [only] if is_action(&only.key) && matches!(only.value, Value::Map(_)))
}

/// Returns whether an entry is a span or a transaction of the intake API.
pub(super) fn is_intake_event(entry: &Attribute) -> bool {
    let is_typical =
        |field: &Attribute| matches!(&*field.key, "transaction_id" | "span_count" | "type");
    matches!(&*entry.key, "span" | "transaction")
        && matches!(&entry.value, Value::Map(fields) if fields.iter().any(is_typical))
}

/// Returns the offset in nanoseconds of a span without a timestamp, and the id of its transaction.
pub(super) fn relative_start(record: &Record<'_>, is_intake_event: bool) -> Option<(u64, String)> {
    /// Below any timestamp since 1970, and above any offset.
    const MAX_OFFSET: f64 = 1e8;
    if record.has("timestamp.us") || record.first(&["timestamp"], timestamp).is_some() {
        return None;
    }
    let parent = || record.text(&["parentid"]).filter(|_| is_intake_event);
    let transaction = record.text(&["transactionid", "transaction.id"]).or_else(parent)?;
    let offset_ns = |path: &str, unit: Unit| {
        let offset = record.first(&[path], number)?;
        (0.0..MAX_OFFSET).contains(&offset).then(|| unit.to_ns(offset))
    };
    let start_ns =
        offset_ns("start", INTAKE_UNIT).or_else(|| offset_ns("span.start.us", Unit::Micros));
    Some((start_ns?, transaction))
}

/// Returns the nanoseconds to add to a span's timestamp: early APM servers gave spans the timestamp
/// of their transaction.
pub(crate) fn start_offset_ns(record: &Record<'_>) -> u64 {
    let offset_ns = || record.first(&["span.start.us"], |value| counted(value, Unit::Micros));
    if record.has("timestamp.us") { 0 } else { offset_ns().unwrap_or(0) }
}
