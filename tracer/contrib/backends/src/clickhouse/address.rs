//! Parses a `clickhouse:` URL into a query.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use raftlens_formats::internal::format::moment_ns;
use raftlens_http::Url;
use raftlens_model::TraceId;
use raftlens_model::internal::duration::write_duration;

use super::{ClickHouseError, sql};
pub(crate) use raftlens_net::internal::live::CLICKHOUSE_SCHEME;

/// The OpenTelemetry Collector's default span table.
const TABLE: &str = "otel_traces";
const PARAMETERS: &str = "service, operation, since, until, lookback, limit, maxSpans, traceID, table, \
                          timeout, maxRows, maxMemory";
/// Makes a query fail when it exceeds a limit. With `break`, which a user's profile may set, it
/// would return a partial result without any sign.
pub(super) const OVERFLOW_SETTINGS: &str = "read_overflow_mode = 'throw', read_overflow_mode_leaf = 'throw', \
    timeout_overflow_mode = 'throw', result_overflow_mode = 'throw', group_by_overflow_mode = 'throw', \
    sort_overflow_mode = 'throw', set_overflow_mode = 'throw', transfer_overflow_mode = 'throw'";

/// A relative or absolute time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Time {
    /// Relative to now.
    Ago(Duration),
    /// In nanoseconds since the Unix epoch.
    At(u64),
}

/// Selects the traces to fetch.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Selection {
    /// A sample of all traces.
    Some,
    Traces(Vec<TraceId>),
    /// Traces whose ID has this prefix.
    Prefix(String),
    Slowest,
    /// Up to `limit` whole traces with a span that meets this SQL condition.
    Matching(String),
}

/// Per-query resource limits, enforced by ClickHouse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bounds {
    pub(super) time: Duration,
    pub(super) rows: u64,
    pub(super) memory_bytes: u64,
}

impl Bounds {
    /// The `SETTINGS` clause that applies the limits.
    pub(super) fn settings(&self) -> String {
        let Bounds { time, rows, memory_bytes } = self;
        let seconds = time.as_secs().max(1);
        format!(
            "SETTINGS readonly = 2, max_execution_time = {seconds}, max_rows_to_read = {rows}, \
             max_memory_usage = {memory_bytes}, {OVERFLOW_SETTINGS}"
        )
    }
}

/// A ClickHouse endpoint and query parameters, parsed with [`FromStr`].
#[derive(Clone, PartialEq)]
pub struct ClickHouseQuery {
    pub(super) base: Url,
    pub(super) database: Option<String>,
    pub(super) table: String,
    pub(crate) services: Vec<String>,
    pub(crate) operation: Option<String>,
    since: Time,
    until: Option<Time>,
    pub(crate) limit: usize,
    /// Maximum number of spans per fetch.
    pub(super) max_spans: usize,
    pub(crate) wanted: Selection,
    pub(super) bounds: Bounds,
}

impl FromStr for ClickHouseQuery {
    type Err = ClickHouseError;

    fn from_str(text: &str) -> Result<Self, ClickHouseError> {
        let address = text.strip_prefix(CLICKHOUSE_SCHEME).unwrap_or(text);
        let invalid = |reason: &str| ClickHouseError::Address(reason.to_owned());
        let mut base = Url::parse(address)
            .ok()
            .filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host())
            .ok_or_else(|| invalid("not an http:// or https:// URL"))?;
        if !base.username().is_empty() || base.password().is_some() {
            // Command-line arguments are visible in the process list.
            return Err(invalid(
                "the URL must not contain credentials: set CLICKHOUSE_USER and \
                 CLICKHOUSE_PASSWORD",
            ));
        }
        let pairs: Vec<(String, String)> = base.query_pairs().into_owned().collect();
        let mut path: Vec<String> =
            base.path_segments().into_iter().flatten().map(decoded).collect();
        path.retain(|segment| !segment.is_empty());
        // Behind a proxy, a path prefix may precede the database name.
        let database = path.pop();
        base.set_path(&path.join("/"));
        base.set_query(None);
        base.set_fragment(None);
        let mut query = ClickHouseQuery {
            base,
            database,
            table: TABLE.to_owned(),
            services: Vec::new(),
            operation: None,
            since: Time::Ago(Duration::from_secs(3_600)),
            until: None,
            limit: 1_500,
            max_spans: 150_000,
            wanted: Selection::Some,
            bounds: Bounds {
                time: Duration::from_secs(60),
                rows: 20_000_000_000,
                memory_bytes: 8 << 30,
            },
        };
        for (name, value) in pairs {
            query.set(&name, value)?;
        }
        Ok(query)
    }
}

impl ClickHouseQuery {
    /// Returns a query on the same table for the traces whose ID has this hexadecimal prefix.
    pub fn with_id_prefix(&self, digits: &str) -> ClickHouseQuery {
        let digits = digits.to_ascii_lowercase();
        ClickHouseQuery { wanted: Selection::Prefix(digits), ..self.clone() }
    }

    /// Returns the same query restricted to the slowest requests.
    pub fn slowest(&self) -> ClickHouseQuery {
        let wanted = match &self.wanted {
            Selection::Some => Selection::Slowest,
            other => other.clone(),
        };
        ClickHouseQuery { wanted, ..self.clone() }
    }

    fn set(&mut self, name: &str, value: String) -> Result<(), ClickHouseError> {
        let bad = |expected: &str| {
            ClickHouseError::Address(format!("{name}={value}: expected {expected}"))
        };
        let number = || value.parse().ok().filter(|number| *number > 0);
        // No table has more, and the cap keeps arithmetic from overflowing.
        let count = || match number() {
            Some(count) => Ok(u64::min(count, i32::MAX as u64) as usize),
            None => Err(bad("a positive integer")),
        };
        match name {
            "service" => self.services.push(value),
            "operation" => self.operation = Some(value),
            "since" | "lookback" => {
                self.since = time_value(&value).ok_or_else(|| bad(TIME_FORMS))?;
            }
            "until" => self.until = Some(time_value(&value).ok_or_else(|| bad(TIME_FORMS))?),
            "limit" => self.limit = count()?,
            "maxSpans" => self.max_spans = count()?,
            "traceID" => {
                let digits =
                    value.len() <= 32 && value.bytes().all(|byte| byte.is_ascii_hexdigit());
                let id = u128::from_str_radix(&value, 16).ok().filter(|id| digits && *id > 0);
                let id = id.ok_or_else(|| bad("up to 32 hexadecimal digits"))?;
                match &mut self.wanted {
                    Selection::Traces(ids) => ids.push(TraceId(id)),
                    wanted => *wanted = Selection::Traces(vec![TraceId(id)]),
                }
            }
            "table" if !value.is_empty() => self.table = value,
            "timeout" => {
                let time = raftlens_model::internal::duration::parse_duration(&value)
                    .filter(|duration| duration.as_secs() > 0);
                self.bounds.time =
                    time.ok_or_else(|| bad("a duration of at least 1s, such as 2m"))?;
            }
            "maxRows" => self.bounds.rows = number().ok_or_else(|| bad("a number of rows"))?,
            "maxMemory" => {
                self.bounds.memory_bytes = number().ok_or_else(|| bad("a number of bytes"))?;
            }
            _ => {
                return Err(ClickHouseError::Address(format!(
                    "unknown parameter {name}; the parameters are {PARAMETERS}"
                )));
            }
        }
        Ok(())
    }

    /// Queried range of span start times, in nanoseconds since the Unix epoch.
    pub(crate) fn period_ns(&self, now_ns: u64) -> Range<u64> {
        let at = |time_value: Time| match time_value {
            Time::At(ns) => ns,
            Time::Ago(time) => {
                now_ns.saturating_sub(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
            }
        };
        let since_ns = at(self.since);
        since_ns..self.until.map_or(now_ns, at).max(since_ns)
    }

    /// Replaces that range.
    pub(crate) fn set_period(&mut self, period_ns: Range<u64>) {
        (self.since, self.until) = (Time::At(period_ns.start), Some(Time::At(period_ns.end)));
    }

    /// Whether the query leaves out some traces of its time range.
    pub fn is_restricted(&self) -> bool {
        !self.services.is_empty() || self.operation.is_some() || self.wanted != Selection::Some
    }

    /// Quoted name of the span table.
    pub(super) fn spans(&self) -> String {
        self.table_named(&self.table)
    }

    /// Quotes a table name, and qualifies it with the database unless it has one.
    pub(super) fn table_named(&self, table: &str) -> String {
        let parts = self.database.iter().map(String::as_str).filter(|_| !table.contains('.'));
        let parts: Vec<String> = parts.chain(table.splitn(2, '.')).map(sql::name).collect();
        parts.join(".")
    }

    /// The host and port, for messages.
    pub(super) fn authority(&self) -> String {
        let port = self.base.port_or_known_default().unwrap_or_default();
        format!("{}:{port}", self.base.host_str().unwrap_or_default())
    }
}

const TIME_FORMS: &str =
    "a relative time such as 90s, 15m or 7d, or a timestamp such as 2026-03-01T14:02:10Z";

/// Parses a relative time such as `1h`, or a timestamp.
fn time_value(text: &str) -> Option<Time> {
    let ago = raftlens_model::internal::duration::parse_duration(text)
        .filter(|duration| !duration.is_zero())
        .map(Time::Ago);
    ago.or_else(|| text.contains(['-', 'T']).then(|| moment_ns(text))?.map(Time::At))
}

fn decoded(segment: &str) -> String {
    percent_encoding::percent_decode_str(segment).decode_utf8_lossy().into_owned()
}

/// Describes the query for messages.
impl fmt::Display for ClickHouseQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.wanted {
            Selection::Traces(ids) => {
                let ids: Vec<String> = ids.iter().map(|id| format!("traceID={id}")).collect();
                return f.write_str(&ids.join("&"));
            }
            Selection::Prefix(digits) => return write!(f, "traceID={digits}..."),
            Selection::Some | Selection::Slowest | Selection::Matching(_) => {}
        }
        let since = match self.since {
            Time::Ago(time) => write_duration(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)),
            Time::At(ns) => raftlens_net::internal::live::time::rfc3339(ns),
        };
        write!(f, "table {}, since {since}", self.table)?;
        for (name, value) in
            [("service", &self.services[..]), ("operation", self.operation.as_slice())]
        {
            value.iter().try_for_each(|value| write!(f, ", {name} {value}"))?;
        }
        Ok(())
    }
}

impl fmt::Debug for ClickHouseQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClickHouseQuery({}: {self})", self.authority())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<ClickHouseQuery, ClickHouseError> {
        text.parse()
    }

    #[test]
    fn url_parameters_are_parsed() {
        let query = parse(
            "clickhouse:http://h:8123/otel?service=cart&since=2h&until=1h&limit=7&timeout=5s&maxRows=9",
        )
        .unwrap();
        assert_eq!(query.services, ["cart"]);
        assert_eq!(query.spans(), "`otel`.`otel_traces`");
        assert_eq!(query.base.as_str(), "http://h:8123/");
        let hour_ns = 3_600_000_000_000;
        assert_eq!(query.period_ns(5 * hour_ns), 3 * hour_ns..4 * hour_ns);
        let settings = query.bounds.settings();
        assert!(settings.contains("max_execution_time = 5, max_rows_to_read = 9,"), "{settings}");
    }

    #[test]
    fn custom_tables_and_absolute_times_are_parsed() {
        let query =
            parse("clickhouse:https://h/a/otel?table=traces&since=2026-09-21T14:13:20Z").unwrap();
        assert_eq!((query.spans().as_str(), query.base.path()), ("`otel`.`traces`", "/a"));
        assert_eq!(query.period_ns(u64::MAX).start, 1_790_000_000_000_000_000);
        let elsewhere = parse("clickhouse:http://h?table=shop.spans").unwrap();
        assert_eq!(elsewhere.spans(), "`shop`.`spans`");
    }

    #[test]
    fn invalid_urls_report_the_expected_form() {
        for (text, expected) in [
            ("clickhouse:localhost:8123", "http://"),
            ("clickhouse:http://h/otel?servise=x", "operation"),
            ("clickhouse:http://h/otel?since=soon", "15m"),
            ("clickhouse:http://h/otel?traceID=xyz", "hexadecimal"),
            ("clickhouse:http://h/otel?limit=0", "positive"),
            ("clickhouse:http://ann:secret@h/otel", "CLICKHOUSE_PASSWORD"),
        ] {
            let error = parse(text).unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("secret"), "{text}: {error}");
        }
    }
}
