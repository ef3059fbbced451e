//! Translates request predicates to SQL.

use crate::database::predicates::{Condition, Key, as_text};
use crate::database::thresholds::{OTHERS, SlowThreshold};
use crate::live::clickhouse::sql;
use crate::live::clickhouse::survey::FAILED;
use crate::live::clickhouse::table::Table;
use raftlens_model::sorting::Order as _;

/// SQL expression for a span condition. The table stores all attribute values as strings.
pub(super) fn meets(table: &Table, condition: &Condition) -> String {
    let column = |key: &Key| {
        let column = if key.is_resource { "ResourceAttributes" } else { "SpanAttributes" };
        table.attribute(column, &key.name)
    };
    match condition {
        Condition::Is(key, value) => {
            format!("{} = {}", column(key), sql::text(&as_text(value).unwrap_or_default()))
        }
        Condition::AtLeast(key, min) => {
            format!("ifNull(toFloat64OrNull({}) >= {min}, 0)", column(key))
        }
        Condition::Below(key, limit) => {
            format!("ifNull(toFloat64OrNull({}) < {limit}, 0)", column(key))
        }
        Condition::Contains(key, text) => {
            format!("position({}, {}) > 0", column(key), sql::text(text))
        }
        Condition::StatusMessage(text) => format!("StatusMessage = {}", sql::text(text)),
        Condition::OneOf(all) => {
            let each: Vec<String> =
                all.iter().map(|pair| format!("({})", sql::texts(pair))).collect();
            format!("(ServiceName, SpanName) IN ({})", each.join(", "))
        }
        Condition::MinDuration(min_ns) => format!("toInt64(Duration) >= {min_ns}"),
        Condition::Failed => FAILED.to_owned(),
    }
}

/// SQL expression that is true for slow requests.
pub(in crate::database) fn is_slow(thresholds: &[SlowThreshold]) -> String {
    let mut services: Vec<&str> = thresholds.iter().map(|limit| &*limit.service).collect();
    services.order();
    services.dedup();
    // Names are looked up once per block instead of once per row.
    let in_service = |service: &&str| {
        let in_service = || thresholds.iter().filter(|limit| limit.service == **service);
        let others = in_service().find(|limit| limit.operation == OTHERS);
        let others = others.map_or_else(|| NEVER.to_owned(), |limit| limit.limit_ns.to_string());
        let own = || in_service().filter(|limit| limit.operation != OTHERS);
        let names = sql::texts(own().map(|limit| &limit.operation));
        let from: Vec<String> = own().map(|limit| limit.limit_ns.to_string()).collect();
        if from.is_empty() {
            return format!("ServiceName = {}, {others}", sql::text(service));
        }
        format!(
            "ServiceName = {}, transform(toString(SpanName), [{names}], [{}], {others})",
            sql::text(service),
            from.join(", ")
        )
    };
    let each: Vec<String> = services.iter().map(in_service).collect();
    match each.is_empty() {
        true => "0".to_owned(),
        false => format!("toInt64(Duration) >= multiIf({}, {NEVER})", each.join(", ")),
    }
}

/// A threshold that no request reaches, in nanoseconds.
const NEVER: &str = "9000000000000000000";
