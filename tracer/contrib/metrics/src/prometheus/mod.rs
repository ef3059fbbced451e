//! Reads the metrics of stores for a time range from Prometheus' HTTP API.
//!
//! This file parses the URL. `fetch.rs` finds the members and fetches their series. `steps.rs` chooses
//! the periods and steps of its queries, `promql.rs` writes them, and `api.rs` sends them.

mod api;
mod dump;
mod fetch;
mod promql;
mod steps;

use std::str::FromStr;
use std::time::Duration;

use raftlens_formats::internal::format::moment_ns;
use raftlens_http::Url;
use raftlens_model::internal::duration::{parse_duration, parse_lookback};
pub use raftlens_net::internal::live::PROMETHEUS_SCHEME;

pub use dump::fetch_dump;

/// The pages of the web interfaces of Prometheus, Thanos and VictoriaMetrics, whose API is beside them.
const PAGES: [&str; 7] =
    ["/classic/graph", "/graph", "/query", "/alerts", "/targets", "/vmui", "/api/v1"];
/// The parameters of the URL, apart from those of a graph page.
const PARAMETERS: [&str; 5] = ["start", "end", "lookback", "timeout", "match"];

/// A failure to read from Prometheus.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PrometheusError {
    /// The URL or the environment is invalid.
    #[error(
        "Prometheus URL: {0}; expected prometheus:http://HOST:9090 with lookback=1h, or start= and \
         end=, and optionally match=job=\"tikv\""
    )]
    Address(String),
    /// The server could not be reached, or its response was not a query result.
    #[error("Prometheus: {0}")]
    Request(String),
    /// The server has none of the metrics.
    #[error(
        "Prometheus has no etcd or TiKV metrics in that time range, nor any of the API server, \
         Consul, Nomad or Vault; check --since and --until, and that match= selects an instance"
    )]
    NoMetrics,
}

/// A Prometheus endpoint and a time range, parsed with [`FromStr`].
///
/// | parameter | meaning | default |
/// |---|---|---|
/// | `end` | the end of the range: RFC 3339, or seconds since 1970 | now |
/// | `start`, `lookback` | its start, or its length | `1h` |
/// | `match` | PromQL label matchers, such as `job="tikv"` | all series |
/// | `timeout` | response timeout | `60s` |
///
/// The address of a graph page works too, and gives the range of its first graph. That of a table,
/// which is what an alert links to, gives its evaluation time.
#[derive(Clone, Debug, PartialEq)]
pub struct PrometheusQuery {
    base: Url,
    start_ns: Option<u64>,
    end_ns: Option<u64>,
    /// The time at which a link to a table evaluates its query, as that of an alert does.
    at_ns: Option<u64>,
    lookback: Duration,
    matchers: Vec<String>,
    timeout: Duration,
}

impl FromStr for PrometheusQuery {
    type Err = PrometheusError;

    fn from_str(text: &str) -> Result<Self, PrometheusError> {
        let address = text.strip_prefix(PROMETHEUS_SCHEME).unwrap_or(text);
        let mut base = Url::parse(address)
            .ok()
            .filter(|url| matches!(url.scheme(), "http" | "https"))
            .ok_or_else(|| PrometheusError::Address("not an http:// or https:// URL".to_owned()))?;
        let pairs: Vec<(String, String)> = base.query_pairs().into_owned().collect();
        base.set_query(None);
        base.set_fragment(None);

        let path = base.path().trim_end_matches('/').to_owned();
        base.set_path(PAGES.iter().find_map(|page| path.strip_suffix(page)).unwrap_or(&path));

        let mut query = PrometheusQuery {
            base,
            start_ns: None,
            end_ns: None,
            at_ns: None,
            lookback: Duration::from_secs(3_600),
            matchers: Vec::new(),
            timeout: Duration::from_secs(60),
        };
        let is_table = |(name, value): &(String, String)| {
            name == "g0.tab" && ["1", "table"].contains(&&**value)
        };
        let is_table = pairs.iter().any(is_table);
        for (name, value) in pairs {
            let invalid = || PrometheusError::Address(format!("invalid value in {name}={value}"));
            // In a query string, the `+` of a UTC offset is decoded to a space.
            let time = || {
                let text =
                    if value.contains('T') { value.replace(' ', "+") } else { value.clone() };
                moment_ns(&text).ok_or_else(invalid)
            };
            match name.as_str() {
                "start" => query.start_ns = Some(time()?),
                "end" => query.end_ns = Some(time()?),
                "g0.moment_input" | "g0.end_input" if is_table && !value.is_empty() => {
                    query.at_ns = Some(time()?)
                }
                "g0.end_input" if !value.is_empty() => query.end_ns = Some(time()?),
                "lookback" | "g0.range_input" => {
                    query.lookback = parse_lookback(&value).ok_or_else(invalid)?;
                }
                "timeout" => query.timeout = parse_duration(&value).ok_or_else(invalid)?,
                "match" => query.matchers.push(value),
                _ if is_of_graph(&name) => {}
                _ => return Err(PrometheusError::Address(format!("unknown parameter {name}"))),
            }
        }
        Ok(query)
    }
}

impl PrometheusQuery {
    /// Returns whether a URL without the prefix could be one of Prometheus, by its parameters.
    pub fn fits(address: &str) -> bool {
        let is_known = |name: &str| PARAMETERS.contains(&name) || is_of_graph(name);
        let is_trace_page =
            |url: &Url| url.path().contains("/trace/") || url.path().ends_with("/search");

        Url::parse(address).is_ok_and(|url| {
            !is_trace_page(&url) && url.query_pairs().all(|(name, _)| is_known(&name))
        })
    }

    /// Returns the end of the range in nanoseconds since the Unix epoch, if the URL has one.
    pub fn end_ns(&self) -> Option<u64> {
        self.end_ns
    }

    /// Returns the time that a link asks about, in nanoseconds since the Unix epoch.
    pub fn at_ns(&self) -> Option<u64> {
        self.at_ns
    }

    /// Returns whether the URL has a start or an end.
    pub fn has_range(&self) -> bool {
        self.start_ns.or(self.end_ns).is_some()
    }

    /// Replaces the ends of the range that are given, in nanoseconds since the Unix epoch.
    #[must_use]
    pub fn within(self, start_ns: Option<u64>, end_ns: Option<u64>) -> PrometheusQuery {
        PrometheusQuery {
            start_ns: start_ns.or(self.start_ns),
            end_ns: end_ns.or(self.end_ns),
            ..self
        }
    }
}

/// Returns whether a parameter belongs to a graph of the web interface, as `g0.expr` does.
fn is_of_graph(name: &str) -> bool {
    let graph = name.strip_prefix('g').and_then(|rest| rest.split_once('.'));
    graph.is_some_and(|(number, _)| number.parse::<u32>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gives_the_range_and_the_matchers() {
        let url = r#"prometheus:http://p:9090/x?start=2026-01-01T08:00:00+08:00&match=job="kv""#;
        let query: PrometheusQuery = url.parse().unwrap();
        assert_eq!(query.start_ns, moment_ns("2026-01-01T00:00:00Z"));
        assert_eq!(query.matchers, [r#"job="kv""#]);

        for invalid in
            ["prometheus:p:9090", "prometheus:http://p?end=soon", "prometheus:http://p?step=1"]
        {
            assert!(matches!(invalid.parse::<PrometheusQuery>(), Err(PrometheusError::Address(_))));
        }
    }

    #[test]
    fn the_link_of_an_alert_gives_its_time() {
        let url = "http://p/graph?g0.expr=up&g0.tab=1&g0.moment_input=2026-01-01%2008%3A00%3A00";
        let query: PrometheusQuery = url.parse().unwrap();
        assert_eq!((query.at_ns, query.end_ns), (moment_ns("2026-01-01T08:00:00Z"), None));
    }

    #[test]
    fn a_graph_page_gives_its_range() {
        let url = "http://p/prom/graph?g0.expr=up&g0.range_input=1h30m&g0.end_input=2026-01-01%2008%3A00%3A00";
        let query: PrometheusQuery = url.parse().unwrap();

        assert_eq!(query.base.path(), "/prom");
        assert_eq!(query.lookback, Duration::from_secs(5_400));
        assert_eq!(query.end_ns, moment_ns("2026-01-01T08:00:00Z"));
        assert_eq!(parse_lookback("1w"), Some(Duration::from_secs(604_800)));
        assert!(PrometheusQuery::fits(url) && !PrometheusQuery::fits("http://j/?service=a"));
    }
}
