//! Translates request predicates to SQL.

use crate::clickhouse::sql;
use crate::clickhouse::survey::FAILED;
use crate::clickhouse::table::Table;
use crate::database::predicates::{Condition, Key, as_text};
use crate::database::thresholds::{OTHERS, SlowThreshold};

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
    services.sort();
    services.dedup();
    if services.is_empty() {
        return "0".to_owned();
    }

    let branches =
        Vec::from_iter(services.iter().map(|service| service_branch(service, thresholds)));
    format!("toInt64(Duration) >= multiIf({}, {NEVER})", branches.join(", "))
}

/// Returns the `multiIf` branch with the thresholds of one service.
fn service_branch(service: &str, thresholds: &[SlowThreshold]) -> String {
    let (mut names, mut limits_ns, mut others_ns) = (Vec::new(), Vec::new(), None);
    for limit in thresholds.iter().filter(|limit| limit.service == *service) {
        if limit.operation == OTHERS {
            others_ns.get_or_insert(limit.limit_ns.to_string());
        } else {
            names.push(&limit.operation);
            limits_ns.push(limit.limit_ns.to_string());
        }
    }

    let condition = format!("ServiceName = {}", sql::text(service));
    let others_ns = others_ns.as_deref().unwrap_or(NEVER);
    if names.is_empty() {
        return format!("{condition}, {others_ns}");
    }

    // `transform` looks names up once per block instead of once per row.
    let (names, limits_ns) = (sql::texts(names), limits_ns.join(", "));
    format!("{condition}, transform(toString(SpanName), [{names}], [{limits_ns}], {others_ns})")
}

/// A threshold that no request reaches, in nanoseconds.
const NEVER: &str = "9000000000000000000";
