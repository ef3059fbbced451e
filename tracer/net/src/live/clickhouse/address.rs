//! Parses a `clickhouse:` URL into a query.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use reqwest::Url;

use super::ClickHouseError;
use super::sql;
use raftlens_formats::logs::moment_ns;
use raftlens_model::TraceId;
use raftlens_model::duration::write_duration;

/// Prefix that marks an input as a ClickHouse URL instead of a file.
pub const CLICKHOUSE_SCHEME: &str = "clickhouse:";

/// The OpenTelemetry Collector's default span table. `TIMES_OF_TRACES` is the suffix of its table
/// of trace time ranges.
const TABLE: &str = "otel_traces";
const TIMES_OF_TRACES: &str = "_trace_id_ts";
const PARAMETERS: &str = "service, operation, since, until, lookback, limit, traceID, table, timeout, maxRows \
                          and maxMemory";

/// A relative or absolute time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Moment {
    /// Relative to now.
    Ago(Duration),
    /// In nanoseconds since the Unix epoch.
    At(u64),
}

/// Selects the traces to fetch.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Wanted {
    /// A sample of all traces.
    Some,
    Traces(Vec<TraceId>),
    /// Traces whose ID has this prefix.
    Prefix(String),
    Slowest,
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
             max_memory_usage = {memory_bytes}"
        )
    }
}

/// A ClickHouse endpoint and query parameters, parsed with [`FromStr`].
#[derive(Clone, PartialEq)]
pub struct ClickHouseQuery {
    pub(super) base: Url,
    pub(super) database: Option<String>,
    table: String,
    pub(super) service: Option<String>,
    pub(super) operation: Option<String>,
    since: Moment,
    until: Option<Moment>,
    pub(super) limit: usize,
    pub(super) wanted: Wanted,
    pub(super) bounds: Bounds,
}

impl FromStr for ClickHouseQuery {
    type Err = ClickHouseError;

    fn from_str(text: &str) -> Result<Self, ClickHouseError> {
        let address = text.strip_prefix(CLICKHOUSE_SCHEME).unwrap_or(text);
        let fault = |reason: &str| ClickHouseError::Address(reason.to_owned());
        let mut base = Url::parse(address)
            .ok()
            .filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host())
            .ok_or_else(|| fault("not an address with http:// or https://"))?;
        if !base.username().is_empty() || base.password().is_some() {
            // Command-line arguments are visible in the process list.
            return Err(fault(
                "a user and a password do not belong into an address: set CLICKHOUSE_USER and \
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
            service: None,
            operation: None,
            since: Moment::Ago(Duration::from_secs(3_600)),
            until: None,
            limit: 1_500,
            wanted: Wanted::Some,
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
    pub fn beginning(&self, digits: &str) -> ClickHouseQuery {
        let digits = digits.to_ascii_lowercase();
        ClickHouseQuery { wanted: Wanted::Prefix(digits), ..self.clone() }
    }

    /// Returns the same query restricted to the slowest requests.
    pub fn slowest(&self) -> ClickHouseQuery {
        let wanted = match &self.wanted {
            Wanted::Some => Wanted::Slowest,
            asked => asked.clone(),
        };
        ClickHouseQuery { wanted, ..self.clone() }
    }

    fn set(&mut self, name: &str, value: String) -> Result<(), ClickHouseError> {
        let bad = |expected: &str| {
            ClickHouseError::Address(format!("{name}={value}: expected {expected}"))
        };
        let number = || value.parse().ok().filter(|number| *number > 0);
        match name {
            "service" => self.service = Some(value),
            "operation" => self.operation = Some(value),
            "since" | "lookback" => {
                self.since = moment(&value).ok_or_else(|| bad(MOMENTS))?;
            }
            "until" => self.until = Some(moment(&value).ok_or_else(|| bad(MOMENTS))?),
            "limit" => {
                let limit = number().ok_or_else(|| bad("a number from 1 on"))?;
                self.limit = usize::try_from(limit).unwrap_or(usize::MAX);
            }
            "traceID" => {
                let digits =
                    value.len() <= 32 && value.bytes().all(|byte| byte.is_ascii_hexdigit());
                let id = u128::from_str_radix(&value, 16).ok().filter(|id| digits && *id > 0);
                let id = id.ok_or_else(|| bad("up to 32 hexadecimal digits"))?;
                match &mut self.wanted {
                    Wanted::Traces(ids) => ids.push(TraceId(id)),
                    wanted => *wanted = Wanted::Traces(vec![TraceId(id)]),
                }
            }
            "table" if !value.is_empty() => self.table = value,
            "timeout" => {
                let time = raftlens_model::duration::parse_duration(&value)
                    .filter(|duration| duration.as_secs() > 0);
                self.bounds.time = time.ok_or_else(|| bad("a time from 1s on, such as 2m"))?;
            }
            "maxRows" => self.bounds.rows = number().ok_or_else(|| bad("a number of rows"))?,
            "maxMemory" => {
                self.bounds.memory_bytes = number().ok_or_else(|| bad("a number of bytes"))?;
            }
            _ => {
                return Err(ClickHouseError::Address(format!(
                    "there is no parameter {name}, but {PARAMETERS}"
                )));
            }
        }
        Ok(())
    }

    /// Queried range of span start times, in nanoseconds since the Unix epoch.
    pub(super) fn period_ns(&self, now_ns: u64) -> Range<u64> {
        let at = |moment: Moment| match moment {
            Moment::At(ns) => ns,
            Moment::Ago(time) => {
                now_ns.saturating_sub(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
            }
        };
        let since_ns = at(self.since);
        since_ns..self.until.map_or(now_ns, at).max(since_ns)
    }

    /// Quoted name of the span table.
    pub(super) fn spans(&self) -> String {
        self.table_named(&self.table)
    }

    /// Quoted name of the table of trace time ranges.
    pub(super) fn times_of_traces(&self) -> String {
        self.table_named(&format!("{}{TIMES_OF_TRACES}", self.table))
    }

    fn table_named(&self, table: &str) -> String {
        let parts = self.database.iter().map(String::as_str).filter(|_| !table.contains('.'));
        let parts: Vec<String> = parts.chain(table.splitn(2, '.')).map(sql::name).collect();
        parts.join(".")
    }

    /// The host and port, for messages.
    pub(super) fn place(&self) -> String {
        let port = self.base.port_or_known_default().unwrap_or_default();
        format!("{}:{port}", self.base.host_str().unwrap_or_default())
    }
}

const MOMENTS: &str =
    "how long ago, such as 90s, 15m or 7d, or a moment such as 2026-03-01T14:02:10Z";

/// Parses a relative time such as `1h`, or a timestamp.
fn moment(text: &str) -> Option<Moment> {
    let ago = raftlens_model::duration::parse_duration(text)
        .filter(|duration| !duration.is_zero())
        .map(Moment::Ago);
    ago.or_else(|| text.contains(['-', 'T']).then(|| moment_ns(text))?.map(Moment::At))
}

fn decoded(segment: &str) -> String {
    percent_encoding::percent_decode_str(segment).decode_utf8_lossy().into_owned()
}

/// Describes the query for messages.
impl fmt::Display for ClickHouseQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.wanted {
            Wanted::Traces(ids) => {
                let ids: Vec<String> = ids.iter().map(|id| format!("traceID={id}")).collect();
                return f.write_str(&ids.join("&"));
            }
            Wanted::Prefix(digits) => return write!(f, "traceID={digits}..."),
            Wanted::Some | Wanted::Slowest => {}
        }
        let since = match self.since {
            Moment::Ago(time) => write_duration(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)),
            Moment::At(ns) => crate::live::time::rfc3339(ns),
        };
        write!(f, "table {}, since {since}", self.table)?;
        for (name, value) in [("service", &self.service), ("operation", &self.operation)] {
            value.iter().try_for_each(|value| write!(f, ", {name} {value}"))?;
        }
        Ok(())
    }
}

impl fmt::Debug for ClickHouseQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClickHouseQuery({}: {self})", self.place())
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
        assert_eq!(query.service.as_deref(), Some("cart"));
        assert_eq!(query.spans(), "`otel`.`otel_traces`");
        assert_eq!(query.times_of_traces(), "`otel`.`otel_traces_trace_id_ts`");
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
            ("clickhouse:http://h/otel?limit=0", "from 1"),
            ("clickhouse:http://ann:secret@h/otel", "CLICKHOUSE_PASSWORD"),
        ] {
            let error = parse(text).unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("secret"), "{text}: {error}");
        }
    }
}
