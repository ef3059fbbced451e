//! Selects requests from the span table and fetches their complete traces.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashSet};
use std::ops::Range;

use raftlens_formats::internal::format::Builder;
use raftlens_model::{SpanId, TraceId, TraceSet};
use serde::Deserialize;

use super::address::Selection;
use super::spans::{self, number};
use super::statement::{Database, SqlQuery, rows};
use super::survey::Survey;
use super::table::{START, Table};
use super::{ClickHouseError, ClickHouseQuery, roots, sql};

const SECOND_NS: u64 = 1_000_000_000;
/// Margin for a trace with an unknown time range, in nanoseconds: async work may outlast the
/// request, and clocks are skewed.
const MARGIN_NS: u64 = 60 * SECOND_NS;
/// Up to this many spans are fetched in full, without sampling.
const UNSAMPLED_SPANS_MAX: u64 = 60_000;
/// Number of trace IDs per query.
const TRACES_PER_QUERY: usize = 500;
/// Maximum number of traces matched by an ID prefix.
const PREFIX_MATCHES_MAX: u32 = 6;
/// Number of requests fetched when the slowest are wanted.
const SLOWEST: u32 = 20;
/// Number of time windows sampled.
const WINDOWS: u64 = 12;

/// A span table and the query to run on it.
pub(crate) struct Source<'a> {
    pub(crate) database: &'a dyn Database,
    pub(crate) query: &'a ClickHouseQuery,
    pub(crate) table: Table,
    /// Range of request start times, in nanoseconds since the Unix epoch.
    pub(crate) period_ns: Range<u64>,
    /// SQL condition for the root span of a request.
    is_root: String,
    /// Reasons why results may be incomplete.
    pub(crate) caveats: RefCell<Vec<String>>,
}

/// The root span of a request.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct RequestRow {
    pub(crate) trace_id: String,
    pub(crate) span_id: String,
    #[serde(deserialize_with = "number")]
    start_ns: i64,
    #[serde(deserialize_with = "number")]
    duration_ns: i64,
}

impl RequestRow {
    /// The parsed trace ID.
    pub(crate) fn id(&self) -> Option<TraceId> {
        u128::from_str_radix(&self.trace_id, 16).ok().map(TraceId)
    }
}

#[derive(Deserialize)]
struct TimesRow {
    trace_id: String,
    #[serde(deserialize_with = "number")]
    start_s: i64,
    #[serde(deserialize_with = "number")]
    end_s: i64,
}

#[derive(Deserialize)]
struct CountRow {
    #[serde(deserialize_with = "number")]
    count: i64,
}

/// The fetched traces.
pub(crate) struct Fetched {
    pub(crate) traces: TraceSet,
    /// Statistics of all requests, if the traces are a sample.
    pub(crate) of: Option<Survey>,
}

impl<'a> Source<'a> {
    pub(crate) fn open(
        database: &'a dyn Database,
        query: &'a ClickHouseQuery,
        now_ns: u64,
    ) -> Result<Source<'a>, ClickHouseError> {
        let table = Table::look_up(database, query)?;
        // With a service filter, requests are that service's entry spans.
        let is_root = match &query.services[..] {
            [] => "ParentSpanId = ''".to_owned(),
            services => format!(
                "ServiceName IN ({}) AND (SpanKind IN ('Server', 'Consumer', 'server', 'consumer', \
                 'SPAN_KIND_SERVER', 'SPAN_KIND_CONSUMER') OR ParentSpanId = '')",
                sql::texts(services)
            ),
        };
        let (period_ns, caveats) = (query.period_ns(now_ns), RefCell::default());
        let source = Source { database, query, table, period_ns, is_root, caveats };
        source.check_overflow_modes()?;
        Ok(source)
    }

    /// Records a reason why results may be incomplete.
    pub(crate) fn caveat(&self, text: String) {
        let mut caveats = self.caveats.borrow_mut();
        if !caveats.contains(&text) {
            caveats.push(text);
        }
    }

    /// Reports the settings that truncate results silently and that this user cannot override.
    fn check_overflow_modes(&self) -> Result<(), ClickHouseError> {
        let sql = "SELECT name, value FROM system.settings WHERE value IN ('break', 'any') AND \
                   match(name, '^(read|timeout|result|group_by|sort|set|transfer)_overflow_mode')";
        let statement = SqlQuery::new("settings that truncate results", sql.to_owned(), "");
        let found: Vec<[String; 2]> = match rows(self.database, &statement) {
            Err(error) if error.is_about_table() => Vec::new(),
            found => found?,
        };
        for [name, value] in found {
            self.caveat(format!(
                "results may be partial: the server enforces {name}={value}; set it to throw"
            ));
        }
        Ok(())
    }

    /// The time range with a margin for spans of its requests that start outside it.
    fn around_ns(&self) -> Range<u64> {
        self.period_ns.start.saturating_sub(MARGIN_NS)..self.period_ns.end.saturating_add(MARGIN_NS)
    }

    /// SQL condition that matches the root spans of the queried requests.
    pub(crate) fn requests(&self) -> String {
        let mut all = vec![sql::starts_in(&self.period_ns), self.is_root.clone()];
        all.extend(
            self.query
                .operation
                .iter()
                .map(|operation| format!("SpanName = {}", sql::text(operation))),
        );
        all.join(" AND ")
    }

    /// Fetches the queried traces: all if there are few, otherwise a sample of time windows.
    pub(crate) fn fetch(&mut self) -> Result<Fetched, ClickHouseError> {
        let ids: Option<Vec<String>> = match &self.query.wanted {
            Selection::Some => None,
            Selection::Traces(ids) => Some(ids.iter().map(ToString::to_string).collect()),
            Selection::Prefix(digits) => Some(self.ids_with_prefix(digits)?),
            Selection::Matching(condition) => {
                return Ok(Fetched { traces: self.matching(condition)?, of: None });
            }
            Selection::Slowest => {
                self.include_orphans()?;
                let requests = self.slowest()?;
                return Ok(Fetched { traces: self.traces_of(&requests)?, of: None });
            }
        };
        if let Some(ids) = ids {
            let periods = self.times_of(&ids)?;
            let traces = self.spans_of(&ids, &periods)?;
            return Ok(Fetched { traces, of: None });
        }
        if !self.query.is_restricted()
            && self.count_spans()? <= UNSAMPLED_SPANS_MAX.min(self.query.max_spans as u64)
        {
            return Ok(Fetched { traces: self.all_spans()?, of: None });
        }
        self.include_orphans()?;
        let survey = Survey::take(self)?;
        if survey.requests() == 0 {
            return Err(self.no_requests()?);
        }
        let windows = survey.windows(self.query.limit as u64, WINDOWS);
        let is_all = windows == [self.period_ns.clone()];
        // Leave headroom: uneven traffic puts more requests in the windows than estimated.
        let requests = self.requests_in(&windows, None, self.query.limit + self.query.limit / 2)?;
        let traces = self.traces_of(&requests)?;
        let fetched: HashSet<TraceId> = traces.spans.iter().map(|span| span.trace_id).collect();
        let is_fetched = |request: &RequestRow| request.id().is_none_or(|id| fetched.contains(&id));
        let is_all = is_all && requests.iter().all(is_fetched);
        Ok(Fetched { traces, of: (!is_all).then_some(survey) })
    }

    /// Extends the requests by those whose parent span was exported elsewhere.
    fn include_orphans(&mut self) -> Result<(), ClickHouseError> {
        if self.query.services.is_empty() {
            let around_ns = self.around_ns();
            self.is_root =
                roots::condition(self.database, &self.table, &self.period_ns, &around_ns)?;
        }
        Ok(())
    }

    fn count_spans(&self) -> Result<u64, ClickHouseError> {
        // Stop counting once the limit is exceeded.
        let sql = format!(
            "SELECT count() FROM (SELECT 1 FROM {} WHERE {} LIMIT {})",
            self.table.name,
            sql::starts_in(&self.period_ns),
            UNSAMPLED_SPANS_MAX + 1
        );
        let statement =
            SqlQuery::new("the number of spans, up to the sampling limit", sql, "[60001]");
        let found: Vec<CountRow> = rows(self.database, &statement)?;
        Ok(found.first().map_or(0, |row| u64::try_from(row.count).unwrap_or(0)))
    }

    /// Fetches all traces of the time range, including their spans just outside it.
    fn all_spans(&self) -> Result<TraceSet, ClickHouseError> {
        let condition = format!(
            "{} AND TraceId GLOBAL IN (SELECT TraceId FROM {} WHERE {})",
            sql::starts_in(&self.around_ns()),
            self.table.name,
            sql::starts_in(&self.period_ns)
        );
        let mut builder = Builder::default();
        if !self.read_spans(&condition, &mut builder)? {
            self.span_limit_caveat("traces are truncated");
        }
        match builder.traces.spans.is_empty() {
            true => {
                Err(ClickHouseError::NoSpans(format!("no spans in this range ({})", self.query)))
            }
            false => Ok(in_order(builder.traces)),
        }
    }

    /// Fetches up to `limit` traces with a span in the time range that meets `condition`.
    fn matching(&self, condition: &str) -> Result<TraceSet, ClickHouseError> {
        let condition = format!(
            "{} AND TraceId GLOBAL IN (SELECT TraceId FROM {} WHERE {} AND {condition} \
             GROUP BY TraceId ORDER BY cityHash64(TraceId) LIMIT {})",
            sql::starts_in(&self.around_ns()),
            self.table.name,
            sql::starts_in(&self.period_ns),
            self.query.limit
        );

        let mut builder = Builder::default();
        if !self.read_spans(&condition, &mut builder)? {
            self.span_limit_caveat("traces are truncated");
        }
        Ok(in_order(builder.traces))
    }

    /// Builds the error for an empty result, listing the services that do have spans.
    fn no_requests(&self) -> Result<ClickHouseError, ClickHouseError> {
        #[derive(Deserialize)]
        struct ServiceRow {
            service: String,
        }
        let sql = format!(
            "SELECT ServiceName FROM {} WHERE {} GROUP BY ServiceName ORDER BY count() DESC LIMIT 20",
            self.table.name,
            sql::starts_in(&self.period_ns)
        );
        let statement = SqlQuery::new("the services", sql, "[\"SERVICE\"]");
        let found: Vec<ServiceRow> = rows(self.database, &statement)?;
        let names: Vec<String> = found.into_iter().map(|row| row.service).collect();
        let names = match names.as_slice() {
            [] => "the range is empty".to_owned(),
            _ => format!("service=NAME selects one of {}", names.join(", ")),
        };
        Ok(ClickHouseError::NoSpans(format!("no requests in this range ({}): {names}", self.query)))
    }

    /// Trace IDs with this prefix.
    fn ids_with_prefix(&self, digits: &str) -> Result<Vec<String>, ClickHouseError> {
        let ids = |table: &str| -> Result<Vec<String>, ClickHouseError> {
            let sql = format!(
                "SELECT TraceId FROM {table} WHERE TraceId LIKE {} GROUP BY TraceId LIMIT {PREFIX_MATCHES_MAX}",
                sql::text(&format!("{digits}%"))
            );
            let example = format!("[\"{digits:0<32}\"]");
            let statement = SqlQuery::new("trace IDs with this prefix", sql, example);
            let found: Vec<[String; 1]> = rows(self.database, &statement)?;
            Ok(found.into_iter().flatten().collect())
        };
        match ids(&self.table.time_table) {
            Err(error) if error.is_about_table() => ids(&self.table.name),
            found => found,
        }
    }

    /// The slowest requests.
    fn slowest(&self) -> Result<Vec<RequestRow>, ClickHouseError> {
        let sql = format!(
            "SELECT TraceId, SpanId, {START}, Duration\nFROM {}\nWHERE {}\n\
             ORDER BY toInt64(Duration) DESC LIMIT {SLOWEST}",
            self.table.name,
            self.requests()
        );
        let statement = SqlQuery::new("the slowest requests", sql, self.example_request());
        let found: Vec<RequestRow> = rows(self.database, &statement)?;
        if found.is_empty() { Err(self.no_requests()?) } else { Ok(found) }
    }

    fn example_request(&self) -> String {
        format!("[\"{:032x}\", \"{:016x}\", {}, 1000000]", 1, 1, self.period_ns.start)
    }

    /// Up to `limit` requests that start in `periods_ns` and meet the SQL condition `more`.
    pub(crate) fn requests_in(
        &self,
        periods_ns: &[Range<u64>],
        more: Option<&str>,
        limit: usize,
    ) -> Result<Vec<RequestRow>, ClickHouseError> {
        let more = more.map(|more| format!(" AND {more}")).unwrap_or_default();
        let sql = format!(
            "SELECT TraceId, SpanId, {START}, Duration\nFROM {}\nWHERE {} AND {}{more}\n\
             ORDER BY cityHash64(TraceId) LIMIT {limit}",
            self.table.name,
            sql::starts_in_any(periods_ns),
            self.requests()
        );
        let example = self.example_request();
        let purpose = if more.is_empty() {
            "the requests of the sampled time windows"
        } else {
            "a sample of slow requests"
        };
        let statement = SqlQuery::new(purpose, sql, example);
        rows(self.database, &statement)
    }

    /// Fetches the requests' traces; with a service filter, only that service's subtrees.
    pub(crate) fn traces_of(&self, requests: &[RequestRow]) -> Result<TraceSet, ClickHouseError> {
        let ids: HashSet<&str> = requests.iter().map(|request| &*request.trace_id).collect();
        let mut ids: Vec<String> = ids.into_iter().map(str::to_owned).collect();
        ids.sort();
        let mut periods = self.times_of(&ids)?;
        for request in requests {
            let start_ns = u64::try_from(request.start_ns).unwrap_or(0);
            let end_ns = start_ns.saturating_add(u64::try_from(request.duration_ns).unwrap_or(0));
            periods.entry(request.trace_id.clone()).or_insert_with(|| {
                start_ns.saturating_sub(MARGIN_NS)..end_ns.saturating_add(MARGIN_NS)
            });
        }
        let traces = self.spans_of(&ids, &periods)?;
        if self.query.services.is_empty() {
            return Ok(traces);
        }
        let entry = |request: &RequestRow| {
            Some((request.id()?, SpanId(u64::from_str_radix(&request.span_id, 16).ok()?)))
        };
        Ok(super::subtrees::subtrees(traces, &requests.iter().filter_map(entry).collect()))
    }

    /// Time range of each trace, from the exporter's lookup table; empty if there is no such table.
    fn times_of(&self, ids: &[String]) -> Result<BTreeMap<String, Range<u64>>, ClickHouseError> {
        let mut times = BTreeMap::new();
        for ids in ids.chunks(TRACES_PER_QUERY * 4) {
            let sql = format!(
                "SELECT TraceId, toUnixTimestamp(min(Start)), toUnixTimestamp(max(`End`))\nFROM {}\n\
                 WHERE TraceId IN ({}) GROUP BY TraceId",
                self.table.time_table,
                sql::texts(ids)
            );
            let at_s = self.period_ns.start / SECOND_NS;
            let example = format!("[\"{:032x}\", {at_s}, {at_s}]", 1);
            let statement = SqlQuery::new("the time range of each trace", sql, example);
            let found: Vec<TimesRow> = match rows(self.database, &statement) {
                Err(error) if error.is_about_table() => return Ok(times),
                found => found?,
            };
            for TimesRow { trace_id, start_s, end_s } in found {
                let [start_s, end_s] =
                    [start_s, end_s].map(|seconds| u64::try_from(seconds).unwrap_or(0));
                // The table has one-second resolution.
                times.insert(trace_id, start_s * SECOND_NS..(end_s + 1) * SECOND_NS);
            }
        }
        Ok(times)
    }

    /// Fetches the traces' spans. If they exceed the span limit, whole traces are left out.
    fn spans_of(
        &self,
        ids: &[String],
        periods: &BTreeMap<String, Range<u64>>,
    ) -> Result<TraceSet, ClickHouseError> {
        let read = |ids: &[String]| {
            let (mut builder, mut is_complete) = (Builder::default(), true);
            for condition in trace_conditions(ids, periods) {
                is_complete = is_complete && self.read_spans(&condition, &mut builder)?;
            }
            Ok::<_, ClickHouseError>((in_order(builder.traces), is_complete))
        };
        let (truncated, is_complete) = read(ids)?;
        if is_complete {
            return Ok(truncated);
        }
        let fitting = self.traces_within_limit(ids, periods)?;
        if fitting.is_empty() {
            self.span_limit_caveat("traces are truncated");
            return Ok(truncated);
        }
        drop(truncated);
        let omitted = ids.len() - fitting.len();
        self.span_limit_caveat(&format!("{omitted} of {} traces were not fetched", ids.len()));
        Ok(read(&fitting)?.0)
    }

    /// Selects traces that fit within the span limit, in hash order so that no time is favoured.
    fn traces_within_limit(
        &self,
        ids: &[String],
        periods: &BTreeMap<String, Range<u64>>,
    ) -> Result<Vec<String>, ClickHouseError> {
        let mut sizes: Vec<(f64, String, f64)> = Vec::new();
        for condition in trace_conditions(ids, periods) {
            let sql = format!(
                "SELECT toFloat64(cityHash64(TraceId)), TraceId, toFloat64(count()) FROM {} \
                 WHERE {condition} GROUP BY TraceId",
                self.table.name
            );
            sizes.extend(rows::<(f64, String, f64)>(
                self.database,
                &SqlQuery::new("spans per trace", sql, ""),
            )?);
        }
        sizes.sort_by(|a, b| a.0.total_cmp(&b.0));
        let mut room = self.query.max_spans;
        sizes.retain(|(.., spans)| {
            room.checked_sub(*spans as usize).map(|left| room = left).is_some()
        });
        Ok(sizes.into_iter().map(|(_, id, _)| id).collect())
    }

    fn span_limit_caveat(&self, effect: &str) {
        self.caveat(format!("{effect}: the limit is {} spans (maxSpans=)", self.query.max_spans));
    }

    /// Adds the matching spans, and returns whether all of them fit within the span limit.
    fn read_spans(&self, condition: &str, builder: &mut Builder) -> Result<bool, ClickHouseError> {
        let max_spans = self.query.max_spans;
        let sql = format!(
            "SELECT {}\nFROM {}\nWHERE {condition}\nLIMIT {}",
            self.table.span_columns(),
            self.table.name,
            max_spans.saturating_sub(builder.traces.spans.len()) + 1
        );
        let statement = SqlQuery::new("the spans of these traces", sql, "");
        self.database.run(&statement, &mut |row| spans::add(row, builder))?;
        let is_complete = builder.traces.spans.len() <= max_spans;
        builder.traces.spans.truncate(max_spans);
        Ok(is_complete)
    }
}

/// Conditions that together match the spans of these traces, one per query.
fn trace_conditions(ids: &[String], periods: &BTreeMap<String, Range<u64>>) -> Vec<String> {
    // Traces close in time are stored close together.
    let mut ids: Vec<&String> = ids.iter().collect();
    ids.sort_by_key(|id| periods.get(*id).map(|period| period.start));
    let condition = |ids: &[&String]| {
        let is_listed = format!("TraceId IN ({})", sql::texts(ids));
        match ids.iter().map(|id| periods.get(*id).cloned()).collect::<Option<Vec<_>>>() {
            Some(known) => format!("{} AND {is_listed}", sql::starts_around(&known)),
            None => is_listed,
        }
    };
    ids.chunks(TRACES_PER_QUERY).map(condition).collect()
}

/// Sorts spans by start time, as programs write them; the table is sorted by service.
fn in_order(mut traces: TraceSet) -> TraceSet {
    traces.spans.sort_by_key(|span| (span.start_ns, span.span_id));
    traces
}
