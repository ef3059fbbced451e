//! What requests are counted by, in SQL.

use crate::database::limits::{OTHERS, SlowFrom};
use crate::database::marks::{Condition, Key, as_text};
use crate::live::clickhouse::sql;
use crate::live::clickhouse::survey::FAILED;
use crate::live::clickhouse::table::Table;
use raftlens_model::sorting::Order as _;

/// That a span meets a condition. The table has all attributes as texts.
pub(super) fn meets(table: &Table, condition: &Condition) -> String {
    let column = |key: &Key| {
        let column = if key.is_of_resource { "ResourceAttributes" } else { "SpanAttributes" };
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
        Condition::Says(text) => format!("StatusMessage = {}", sql::text(text)),
        Condition::OneOf(all) => {
            let each: Vec<String> = all.iter().map(|it| format!("({})", sql::texts(it))).collect();
            format!("(ServiceName, SpanName) IN ({})", each.join(", "))
        }
        Condition::Takes(least_ns) => format!("toInt64(Duration) >= {least_ns}"),
        Condition::Failed => FAILED.to_owned(),
    }
}

/// The condition that a request is slow.
pub(in crate::database) fn is_slow(limits: &[SlowFrom]) -> String {
    let mut services: Vec<&str> = limits.iter().map(|it| &*it.service).collect();
    services.order();
    services.dedup();
    // Names are looked up once for each block of the table, and not for each row.
    let of_service = |service: &&str| {
        let of_service = || limits.iter().filter(|it| it.service == **service);
        let others = of_service().find(|it| it.operation == OTHERS);
        let others = others.map_or_else(|| NEVER.to_owned(), |it| it.limit_ns.to_string());
        let own = || of_service().filter(|it| it.operation != OTHERS);
        let names = sql::texts(own().map(|it| &it.operation));
        let from: Vec<String> = own().map(|it| it.limit_ns.to_string()).collect();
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

/// No request takes so long.
const NEVER: &str = "9000000000000000000";
