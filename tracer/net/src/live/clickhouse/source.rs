//! Selects requests from the span table and fetches their complete traces.

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;

use serde::Deserialize;

use super::address::Wanted;
use super::question::{Database, SqlQuery, rows};
use super::spans::{self, number};
use super::survey::Survey;
use super::table::{START, Table};
use super::{ClickHouseError, ClickHouseQuery, sql};
use raftlens_formats::format::builder::Builder;
use raftlens_model::sorting::Order as _;
use raftlens_model::{SpanId, TraceId, TraceSet};

const SECOND_NS: u64 = 1_000_000_000;
/// Margin for a trace with an unknown time range, in nanoseconds: async work may outlast the
/// request, and clocks are skewed.
const MARGIN_NS: u64 = 60 * SECOND_NS;
/// Up to this many spans are fetched in full, without sampling.
const UNSAMPLED_SPANS_MAX: u64 = 60_000;
/// Maximum number of spans fetched.
const SPANS_MAX: usize = 150_000;
/// Number of trace IDs per query.
const TRACES_PER_QUERY: usize = 500;
/// Maximum number of traces matched by an ID prefix.
const BEGIN_SO_MAX: u32 = 6;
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
        let table = Table::look_up(database, query.spans())?;
        Ok(Source { database, query, table, period_ns: query.period_ns(now_ns) })
    }

    /// SQL condition that matches the root spans of the queried requests.
    pub(crate) fn requests(&self) -> String {
        let mut all = vec![sql::begins_in(&self.period_ns), self.is_request()];
        all.extend(
            self.query
                .operation
                .iter()
                .map(|operation| format!("SpanName = {}", sql::text(operation))),
        );
        all.join(" AND ")
    }

    /// With a service filter, requests are that service's entry spans; otherwise they are root
    /// spans.
    fn is_request(&self) -> String {
        match &self.query.service {
            None => "ParentSpanId = ''".to_owned(),
            Some(service) => format!(
                "ServiceName = {} AND (SpanKind IN ('Server', 'Consumer', 'SPAN_KIND_SERVER', \
                 'SPAN_KIND_CONSUMER') OR ParentSpanId = '')",
                sql::text(service)
            ),
        }
    }

    /// Fetches the queried traces: all if there are few, otherwise a sample of time windows.
    pub(crate) fn fetch(&self) -> Result<Fetched, ClickHouseError> {
        let ids: Option<Vec<String>> = match &self.query.wanted {
            Wanted::Some => None,
            Wanted::Traces(ids) => Some(ids.iter().map(ToString::to_string).collect()),
            Wanted::Prefix(digits) => Some(self.ids_with_prefix(digits)?),
            Wanted::Slowest => {
                let requests = self.slowest()?;
                return Ok(Fetched { traces: self.traces_of(&requests)?, of: None });
            }
        };
        if let Some(ids) = ids {
            let periods = self.times_of(&ids)?;
            let traces = self.spans_of(&ids, &periods)?;
            return Ok(Fetched { traces, of: None });
        }
        let selects = self.query.service.is_some() || self.query.operation.is_some();
        if !selects && self.count_spans()? <= UNSAMPLED_SPANS_MAX {
            return Ok(Fetched { traces: self.all_spans()?, of: None });
        }
        let survey = Survey::take(self)?;
        if survey.requests() == 0 {
            return Err(self.no_requests()?);
        }
        let windows = survey.windows(self.query.limit as u64, WINDOWS);
        let is_all = windows == [self.period_ns.clone()];
        // Leave headroom: uneven traffic puts more requests in the windows than estimated.
        let requests = self.requests_in(&windows, None, self.query.limit * 3 / 2)?;
        let traces = self.traces_of(&requests)?;
        Ok(Fetched { traces, of: (!is_all).then_some(survey) })
    }

    fn count_spans(&self) -> Result<u64, ClickHouseError> {
        // Stop counting once the limit is exceeded.
        let sql = format!(
            "SELECT count() FROM (SELECT 1 FROM {} WHERE {} LIMIT {})",
            self.table.name,
            sql::begins_in(&self.period_ns),
            UNSAMPLED_SPANS_MAX + 1
        );
        let question = SqlQuery::new("whether there are few spans", sql, "[60001]");
        let found: Vec<CountRow> = rows(self.database, &question)?;
        Ok(found.first().map_or(0, |row| u64::try_from(row.count).unwrap_or(0)))
    }

    /// Fetches all traces of the time range, including their spans just outside it.
    fn all_spans(&self) -> Result<TraceSet, ClickHouseError> {
        let Range { start, end } = self.period_ns;
        let around = start.saturating_sub(MARGIN_NS)..end.saturating_add(MARGIN_NS);
        let condition = format!(
            "{} AND TraceId GLOBAL IN (SELECT TraceId FROM {} WHERE {})",
            sql::begins_in(&around),
            self.table.name,
            sql::begins_in(&self.period_ns)
        );
        let mut builder = Builder::default();
        self.read_spans(&condition, &mut builder)?;
        match builder.traces.spans.is_empty() {
            true => Err(ClickHouseError::NoSpans(format!("no span there ({})", self.query))),
            false => Ok(in_order(builder.traces)),
        }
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
            sql::begins_in(&self.period_ns)
        );
        let question = SqlQuery::new("which services there are", sql, "[\"SERVICE\"]");
        let found: Vec<ServiceRow> = rows(self.database, &question)?;
        let names: Vec<String> = found.into_iter().map(|row| row.service).collect();
        let names = match names.as_slice() {
            [] => "it has no spans there".to_owned(),
            _ => format!("service=NAME asks about one of {}", names.join(", ")),
        };
        Ok(ClickHouseError::NoSpans(format!("no request there ({}): {names}", self.query)))
    }

    /// Trace IDs with this prefix.
    fn ids_with_prefix(&self, digits: &str) -> Result<Vec<String>, ClickHouseError> {
        let ids = |table: &str| -> Result<Vec<String>, ClickHouseError> {
            let sql = format!(
                "SELECT TraceId FROM {table} WHERE TraceId LIKE {} GROUP BY TraceId LIMIT {BEGIN_SO_MAX}",
                sql::text(&format!("{digits}%"))
            );
            let example = format!("[\"{digits:0<32}\"]");
            let question = SqlQuery::new("which traces are meant", sql, example);
            let found: Vec<[String; 1]> = rows(self.database, &question)?;
            Ok(found.into_iter().flatten().collect())
        };
        match ids(&self.query.times_of_traces()) {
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
        let question = SqlQuery::new("the slowest requests", sql, self.example_request());
        let found: Vec<RequestRow> = rows(self.database, &question)?;
        if found.is_empty() { Err(self.no_requests()?) } else { Ok(found) }
    }

    fn example_request(&self) -> String {
        format!("[\"{:032x}\", \"{:016x}\", {}, 1000000]", 1, 1, self.period_ns.start)
    }

    /// Up to `most` requests that start in `periods_ns` and meet the SQL condition `more`.
    pub(crate) fn requests_in(
        &self,
        periods_ns: &[Range<u64>],
        more: Option<&str>,
        most: usize,
    ) -> Result<Vec<RequestRow>, ClickHouseError> {
        let more = more.map(|more| format!(" AND {more}")).unwrap_or_default();
        let sql = format!(
            "SELECT TraceId, SpanId, {START}, Duration\nFROM {}\nWHERE {} AND {}{more}\n\
             ORDER BY cityHash64(TraceId) LIMIT {most}",
            self.table.name,
            sql::begins_in_one(periods_ns),
            self.requests()
        );
        let example = self.example_request();
        let what =
            if more.is_empty() { "the requests of some periods" } else { "some slow requests" };
        let question = SqlQuery::new(what, sql, example);
        rows(self.database, &question)
    }

    /// Fetches the requests' traces; with a service filter, only that service's subtrees.
    pub(crate) fn traces_of(&self, requests: &[RequestRow]) -> Result<TraceSet, ClickHouseError> {
        let ids: HashSet<&str> = requests.iter().map(|request| &*request.trace_id).collect();
        let mut ids: Vec<String> = ids.into_iter().map(str::to_owned).collect();
        ids.order();
        let mut periods = self.times_of(&ids)?;
        for it in requests {
            let start_ns = u64::try_from(it.start_ns).unwrap_or(0);
            let end_ns = start_ns.saturating_add(u64::try_from(it.duration_ns).unwrap_or(0));
            periods.entry(it.trace_id.clone()).or_insert_with(|| {
                start_ns.saturating_sub(MARGIN_NS)..end_ns.saturating_add(MARGIN_NS)
            });
        }
        let traces = self.spans_of(&ids, &periods)?;
        if self.query.service.is_none() {
            return Ok(traces);
        }
        let begins =
            |it: &RequestRow| Some((it.id()?, SpanId(u64::from_str_radix(&it.span_id, 16).ok()?)));
        Ok(super::below::below(traces, &requests.iter().filter_map(begins).collect()))
    }

    /// Time range of each trace, from the exporter's lookup table; empty if there is no such table.
    fn times_of(&self, ids: &[String]) -> Result<BTreeMap<String, Range<u64>>, ClickHouseError> {
        let mut times = BTreeMap::new();
        for ids in ids.chunks(TRACES_PER_QUERY * 4) {
            let sql = format!(
                "SELECT TraceId, toUnixTimestamp(min(Start)), toUnixTimestamp(max(End))\nFROM {}\n\
                 WHERE TraceId IN ({}) GROUP BY TraceId",
                self.query.times_of_traces(),
                sql::texts(ids)
            );
            let at_s = self.period_ns.start / SECOND_NS;
            let example = format!("[\"{:032x}\", {at_s}, {at_s}]", 1);
            let question = SqlQuery::new("when these traces were", sql, example);
            let found: Vec<TimesRow> = match rows(self.database, &question) {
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

    /// Fetches the traces' spans, up to `SPANS_MAX`.
    fn spans_of(
        &self,
        ids: &[String],
        periods: &BTreeMap<String, Range<u64>>,
    ) -> Result<TraceSet, ClickHouseError> {
        let mut builder = Builder::default();
        // Traces close in time are stored close together.
        let mut ids: Vec<&String> = ids.iter().collect();
        ids.order_by_key(|id| periods.get(*id).map(|period| period.start));
        for ids in ids.chunks(TRACES_PER_QUERY) {
            let known: Vec<Range<u64>> =
                ids.iter().filter_map(|id| periods.get(*id)).cloned().collect();
            let mut condition = format!("TraceId IN ({})", sql::texts(ids));
            if known.len() == ids.len() {
                condition = format!("{} AND {condition}", sql::begins_about(&known));
            }
            self.read_spans(&condition, &mut builder)?;
            if builder.traces.spans.len() >= SPANS_MAX {
                break;
            }
        }
        Ok(in_order(builder.traces))
    }

    fn read_spans(&self, condition: &str, builder: &mut Builder) -> Result<(), ClickHouseError> {
        let room = SPANS_MAX.saturating_sub(builder.traces.spans.len());
        let sql = format!(
            "SELECT {}\nFROM {}\nWHERE {condition}\nLIMIT {room}",
            self.table.columns_of_spans(),
            self.table.name
        );
        let question = SqlQuery::new("the spans of these traces", sql, "");
        self.database.ask(&question, &mut |row| spans::add(row, builder))
    }
}

/// Sorts spans by start time, as programs write them; the table is sorted by service.
fn in_order(mut traces: TraceSet) -> TraceSet {
    traces.spans.order_by_key(|span| (span.start_ns, span.span_id));
    traces
}
