//! Searches all slow requests for correlated attribute values. A sample misses rare values, such as
//! one customer in 50,000.

use raftlens_model::Value;
use raftlens_services::census::{SLOW_MIN, is_mostly_slow};
use serde::Deserialize;

use super::conditions::is_slow;
use crate::clickhouse::source::Source;
use crate::clickhouse::statement::{SqlQuery, rows};
use crate::clickhouse::survey::Survey;
use crate::clickhouse::{ClickHouseError, sql};
use crate::database::predicates::{Key, LabelledPredicate};
use crate::database::thresholds::{SlowThreshold, slow};

/// Maximum number of requests compared, drawn from `PARTS` time windows.
const REQUESTS_MAX: u64 = 500_000;
const PARTS: u64 = 16;
/// Maximum number of values compared: those most frequent among slow requests.
const VALUES_MAX: u32 = 2_000;
/// Maximum number of values that are then counted over all requests.
const REPORTED_MAX: usize = 8;

#[derive(Deserialize)]
struct ContrastRow {
    key: String,
    value: String,
    slow_with: f64,
    others_with: f64,
    is_of_resource: u8,
}

/// Attribute values whose requests are mostly slow, most frequent first.
pub(super) fn contrast(
    source: &Source<'_>,
    survey: &Survey,
    thresholds: &[SlowThreshold],
) -> Result<Vec<LabelledPredicate>, ClickHouseError> {
    let Some([of_span, of_resource]) = source.table.pairs() else { return Ok(Vec::new()) };
    let is_slow = is_slow(thresholds);
    let windows = sql::starts_in_any(&survey.windows(REQUESTS_MAX, PARTS));
    let pairs = |more: &str| {
        format!(
            "SELECT {is_slow} AS is_slow, {} AS weight, arrayJoin(arrayConcat(\n\
             arrayMap(it -> (it.1, it.2, 0), {of_span}), arrayMap(it -> (it.1, it.2, 1), {of_resource}))) AS pair\n\
             FROM {} WHERE {windows} AND {}{more}",
            source.table.weight(),
            source.table.name,
            source.requests()
        )
    };
    let sql = format!(
        "SELECT pair.1, pair.2, sumIf(weight, is_slow) AS slow_with, sumIf(weight, NOT is_slow) AS others_with, pair.3\n\
         FROM ({})\nWHERE pair GLOBAL IN (SELECT pair FROM ({})\n\
         GROUP BY pair HAVING count() >= {SLOW_MIN} ORDER BY count() DESC LIMIT {VALUES_MAX})\n\
         GROUP BY pair HAVING slow_with >= others_with ORDER BY slow_with DESC LIMIT 200",
        pairs(""),
        pairs(" AND is_slow")
    );
    let example = "[\"customer.id\", \"c-4711\", 400, 3, 0]";
    let statement = SqlQuery::new("attribute values correlated with slow requests", sql, example);
    let part = slow(thresholds) as f64 / survey.requests().max(1) as f64;
    let is_correlated = |row: &ContrastRow| is_mostly_slow(row.slow_with, row.others_with, part);
    let found: Vec<ContrastRow> = rows(source.database, &statement)?;
    let counted = |row: ContrastRow| {
        let key = Key { name: row.key, is_resource: row.is_of_resource == 1 };
        LabelledPredicate::from_value(key, Value::Str(row.value.into()))
    };
    Ok(found.into_iter().filter(is_correlated).filter_map(counted).take(REPORTED_MAX).collect())
}
