//! Reads the metrics of etcd and TiKV for a time range from Prometheus' HTTP API.
//!
//! Each counter is queried as its `increase` over the range, and each gauge at the range's end. The
//! result is the same as that of two `/metrics` dumps of every instance.

use std::fmt::Write as _;
use std::io::Read as _;
use std::str::FromStr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use raftlens_http::Url;
use serde_json::Value;

use super::http::{Http, headers};
use raftlens_formats::format::{self, ReadReport};
use raftlens_formats::logs::{Metric, known_metrics, moment_ns};
use raftlens_model::duration::parse_duration;

/// Prefix that marks an input as a Prometheus URL instead of a file.
pub const PROMETHEUS_SCHEME: &str = "prometheus:";
/// Prefix of the environment variables for headers and certificates.
const VARIABLES: &str = "RAFTLENS_PROMETHEUS_";
/// Maximum size of a response in bytes: a histogram of about 10,000 instances.
const RESPONSE_BYTES_MAX: u64 = 256 << 20;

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
        "Prometheus has no etcd or TiKV metrics in that time range; it must span at least two \
         scrapes, and match= must select an instance"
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
#[derive(Clone, Debug, PartialEq)]
pub struct PrometheusQuery {
    base: Url,
    start_ns: Option<u64>,
    end_ns: Option<u64>,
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
        let mut query = PrometheusQuery {
            base,
            start_ns: None,
            end_ns: None,
            lookback: Duration::from_secs(3_600),
            matchers: Vec::new(),
            timeout: Duration::from_secs(60),
        };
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
                "lookback" => query.lookback = parse_duration(&value).ok_or_else(invalid)?,
                "timeout" => query.timeout = parse_duration(&value).ok_or_else(invalid)?,
                "match" => query.matchers.push(value),
                _ => return Err(PrometheusError::Address(format!("unknown parameter {name}"))),
            }
        }
        Ok(query)
    }
}

impl PrometheusQuery {
    /// Fetches the metrics, as one span per instance. `now` is the default end of the range.
    pub fn fetch(&self, now: SystemTime) -> Result<ReadReport, PrometheusError> {
        let end = self
            .end_ns
            .map_or(now.duration_since(UNIX_EPOCH).unwrap_or_default(), Duration::from_nanos);
        let range =
            self.start_ns.map_or(self.lookback, |ns| end.saturating_sub(Duration::from_nanos(ns)));
        if range.as_secs() == 0 {
            return Err(PrometheusError::Address("the time range is empty".to_owned()));
        }
        let headers = headers(VARIABLES).map_err(|_| {
            PrometheusError::Address(format!("{VARIABLES}HEADERS is not a list of name=value"))
        })?;
        let http = Http::new(&self.base, VARIABLES, headers, self.timeout).map_err(failed)?;
        let mut dump = String::new();
        for metric in known_metrics() {
            let result = self.query(&http, &self.expression(metric, range), end)?;
            write_samples(&mut dump, &metric.name, &result);
        }
        if dump.is_empty() {
            return Err(PrometheusError::NoMetrics);
        }
        // This links an instance to the member id in its log.
        let ids = format!("etcd_server_id{{{}}}", self.matchers.join(","));
        write_samples(&mut dump, "etcd_server_id", &self.query(&http, &ids, end)?);
        format::read(format!("# TYPE increase untyped\n{dump}").as_bytes()).map_err(failed)
    }

    /// Returns the PromQL for a metric.
    fn expression(&self, metric: &Metric, range: Duration) -> String {
        let function = if metric.is_gauge { "last_over_time" } else { "increase" };
        let mut matchers = self.matchers.clone();
        matchers
            .extend(metric.name.starts_with("container_").then(|| r#"pod=~"etcd.*""#.to_owned()));
        format!("{function}({}{{{}}}[{}s])", metric.name, matchers.join(","), range.as_secs())
    }

    /// Evaluates an instant query at the time `at` since the Unix epoch.
    fn query(&self, http: &Http, expression: &str, at: Duration) -> Result<Value, PrometheusError> {
        let mut url = self.base.clone();
        url.set_path(&format!("{}/api/v1/query", self.base.path().trim_end_matches('/')));
        let time = format!("{:.3}", at.as_secs_f64());
        url.query_pairs_mut().append_pair("query", expression).append_pair("time", &time);
        let response = http.get(&url).map_err(failed)?;
        let status = response.status();
        if !status.is_success() {
            let text = http.error_text(response.into_body());
            let json: Value = serde_json::from_str(&text).unwrap_or_default();
            return Err(failed(format!(
                "HTTP {status}: {}",
                json["error"].as_str().unwrap_or(text.trim())
            )));
        }
        let body = std::io::BufReader::new(response.into_body().take(RESPONSE_BYTES_MAX));
        let mut json: Value = serde_json::from_reader(body).unwrap_or_default();
        let result = json.pointer_mut("/data/result").map(Value::take).filter(Value::is_array);
        result.ok_or_else(|| {
            failed("the response is not a query result; check the URL's port and path")
        })
    }
}

fn failed(error: impl ToString) -> PrometheusError {
    PrometheusError::Request(error.to_string())
}

/// Appends the samples of an instant vector in the text exposition format.
fn write_samples(dump: &mut String, name: &str, vector: &Value) {
    for sample in vector.as_array().into_iter().flatten() {
        let Some(value) = sample["value"][1].as_str().and_then(|text| text.parse::<f64>().ok())
        else {
            continue;
        };
        let labels = sample["metric"].as_object().into_iter().flatten();
        let labels: Vec<String> =
            labels.map(|(key, value)| format!("{}={value}", key.escape_default())).collect();
        let _ = writeln!(dump, "{name}{{{}}} {value}", labels.join(","));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gives_the_range_and_the_matchers() {
        let url = r#"prometheus:http://p:9090/x?start=2026-01-01T08:00:00+08:00&match=job="kv""#;
        let query: PrometheusQuery = url.parse().unwrap();
        assert_eq!(query.start_ns, moment_ns("2026-01-01T00:00:00Z"));
        assert_eq!(
            query.expression(&known_metrics()[0], Duration::from_secs(90)),
            r#"increase(etcd_disk_wal_fsync_duration_seconds_bucket{job="kv"}[90s])"#
        );
        for invalid in
            ["prometheus:p:9090", "prometheus:http://p?end=soon", "prometheus:http://p?step=1"]
        {
            assert!(matches!(invalid.parse::<PrometheusQuery>(), Err(PrometheusError::Address(_))));
        }
    }
}
