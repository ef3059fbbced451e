//! Translates request predicates to SQL.

use crate::database::limits::{OTHERS, SlowThreshold};
use crate::database::marks::{Condition, Key, as_text};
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
        Condition::From(key, least) => {
            format!("ifNull(toFloat64OrNull({}) >= {least}, 0)", column(key))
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
        Condition::MinDuration(least_ns) => format!("toInt64(Duration) >= {least_ns}"),
        Condition::Failed => FAILED.to_owned(),
    }
}

/// SQL expression that is true for slow requests.
pub(in crate::database) fn is_slow(limits: &[SlowThreshold]) -> String {
    let mut services: Vec<&str> = limits.iter().map(|limit| &*limit.service).collect();
    services.order();
    services.dedup();
    // Names are looked up once per block instead of once per row.
    let of_service = |service: &&str| {
        let of_service = || limits.iter().filter(|limit| limit.service == **service);
        let others = of_service().find(|limit| limit.operation == OTHERS);
        let others = others.map_or_else(|| NEVER.to_owned(), |limit| limit.limit_ns.to_string());
        let own = || of_service().filter(|limit| limit.operation != OTHERS);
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
    let each: Vec<String> = services.iter().map(of_service).collect();
    match each.is_empty() {
        true => "0".to_owned(),
        false => format!("toInt64(Duration) >= multiIf({}, {NEVER})", each.join(", ")),
    }
}

/// A threshold that no request reaches, in nanoseconds.
const NEVER: &str = "9000000000000000000";
