//! The SQL condition for the root spans of requests.
//!
//! A request starts at a span without a parent. If its caller, such as a browser or a load
//! balancer, exports elsewhere, the trace has no such span, and the request starts at an orphan: a
//! span whose parent is not in the table. Finding orphans needs an anti-join over all spans, so it
//! runs once, and later queries use a cheaper equivalent if there is one.

use std::ops::Range;

use super::statement::{Database, SqlQuery, rows};
use super::table::Table;
use super::{ClickHouseError, sql};

const NO_PARENT: &str = "ParentSpanId = ''";
/// Limits on the operations and spans listed in a condition. A query may contain it twice, and
/// ClickHouse's default `max_query_size` is 256 KiB.
const MAX_OPERATIONS: usize = 200;
const MAX_LISTED: usize = 1_000;
const SPAN_HASH: &str = "cityHash64(TraceId, SpanId)";

/// Returns the condition for spans that start in `period_ns`. Their parents are looked up in
/// `around_ns`.
pub(super) fn condition(
    database: &dyn Database,
    table: &Table,
    period_ns: &Range<u64>,
    around_ns: &Range<u64>,
) -> Result<String, ClickHouseError> {
    let (table, around) = (&table.name, sql::starts_in(around_ns));
    // Hashing the IDs cuts memory use to a third.
    let is_rootless = format!(
        "cityHash64(TraceId) GLOBAL NOT IN \
         (SELECT cityHash64(TraceId) FROM {table} WHERE {around} AND {NO_PARENT})"
    );
    let is_orphan = format!(
        "{is_rootless} AND cityHash64(TraceId, ParentSpanId) GLOBAL NOT IN \
         (SELECT {SPAN_HASH} FROM {table} WHERE {around} AND {is_rootless})"
    );
    let sql = format!(
        "SELECT ServiceName, SpanName, toUInt8(min(is_orphan)),\n\
         groupArrayIf({})(toString({SPAN_HASH}), is_orphan) AS orphans\n\
         FROM (SELECT ServiceName, SpanName, TraceId, SpanId, {is_orphan} AS is_orphan\n\
         FROM {table} WHERE {} AND ParentSpanId != '')\n\
         GROUP BY ServiceName, SpanName HAVING notEmpty(orphans) LIMIT {}",
        MAX_LISTED + 1,
        sql::starts_in(period_ns),
        MAX_OPERATIONS + 1
    );
    let query = SqlQuery::new("operations whose parent spans are exported elsewhere", sql, "");
    let found: Vec<(String, String, u8, Vec<String>)> = rows(database, &query)?;
    if found.len() > MAX_OPERATIONS {
        return Ok(format!("({NO_PARENT} OR {is_orphan})"));
    }
    let (mut always, mut sometimes, mut hashes) = (Vec::new(), Vec::new(), Vec::new());
    for (service, name, is_always_orphan, orphans) in found {
        let operation = format!("({})", sql::texts([service, name]));
        if is_always_orphan == 1 {
            always.push(operation);
        } else {
            sometimes.push(operation);
            hashes.extend(orphans.into_iter().filter(|hash| hash.parse::<u64>().is_ok()));
        }
    }
    let is_among = |all: &[String]| format!("(ServiceName, SpanName) IN ({})", all.join(", "));
    let mut cases = vec![NO_PARENT.to_owned()];
    cases.extend((!always.is_empty()).then(|| is_among(&always)));
    match hashes.len() {
        0 => {}
        1..=MAX_LISTED => {
            cases.push(format!(
                "{} AND {SPAN_HASH} IN ({})",
                is_among(&sometimes),
                hashes.join(",")
            ));
        }
        _ => cases.push(format!("{} AND {is_orphan}", is_among(&sometimes))),
    }
    Ok(format!("({})", cases.join(" OR ")))
}
