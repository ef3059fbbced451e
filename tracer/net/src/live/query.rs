//! Parses a `jaeger:` URL, or the address of a page of the Jaeger UI, into a query.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use raftlens_http::Url;
use raftlens_model::{TraceId, redact};
use serde_json::{Map, Value};

use super::{LiveError, SCHEME, browser, time};

/// The supported URL parameters.
pub(super) const PARAMETERS: [&str; 12] = [
    "service",
    "operation",
    "lookback",
    "start",
    "end",
    "limit",
    "minDuration",
    "maxDuration",
    "tags",
    "traceID",
    "api",
    "timeout",
];

/// The service with which the UI of Jaeger 2.21 and later searches all of them. Its API does not know that name.
pub(super) const ALL_SERVICES: &str = "__all_services__";

/// Enough traces for a baseline. The Jaeger UI requests 20, which only suits browsing.
const DEFAULT_LIMIT: u32 = 1_000;
const DEFAULT_LOOKBACK: Duration = Duration::from_secs(3_600);
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

/// A Jaeger query API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Api {
    /// OTLP JSON, under `/api/v3`.
    V3,
    /// Jaeger JSON, under `/api`.
    Legacy,
}

impl fmt::Display for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Api::V3 { "v3" } else { "legacy" })
    }
}

/// A Jaeger endpoint and query parameters, parsed with [`FromStr`].
#[derive(Clone, Debug, PartialEq)]
pub struct JaegerQuery {
    /// Base URL of Jaeger's APIs, without parameters.
    pub(super) base: Url,
    pub(super) services: Vec<String>,
    pub(super) operation: Option<String>,
    pub(super) lookback: Duration,
    /// The ends of the period in nanoseconds since the Unix epoch, instead of `lookback` and now.
    pub(super) start_ns: Option<u64>,
    pub(super) end_ns: Option<u64>,
    pub(super) limit: Option<u32>,
    pub(super) min_duration: Option<Duration>,
    pub(super) max_duration: Option<Duration>,
    pub(super) tags: Vec<(String, String)>,
    pub(super) trace_ids: Vec<TraceId>,
    pub(super) api: Option<Api>,
    pub(super) timeout: Duration,
}

impl JaegerQuery {
    /// Whether the query filters traces, as opposed to requesting all of a service.
    pub(super) fn selects_traces(&self) -> bool {
        let has_durations = self.min_duration.is_some() || self.max_duration.is_some();
        let has_filters = self.operation.is_some() || !self.tags.is_empty();
        !self.trace_ids.is_empty() || has_filters || has_durations
    }
}

impl FromStr for JaegerQuery {
    type Err = LiveError;

    fn from_str(text: &str) -> Result<Self, LiveError> {
        let address = text.strip_prefix(SCHEME).unwrap_or(text);
        let invalid =
            |reason: String| LiveError::Address { address: redact::endpoint(address), reason };
        let mut base = Url::parse(address).map_err(|error| invalid(error.to_string()))?;
        match base.scheme() {
            "http" | "https" => {}
            other => return Err(invalid(format!("{other}: is not http: or https:"))),
        }
        let pairs = browser::take_parameters(&mut base);
        let mut query = JaegerQuery {
            base,
            services: Vec::new(),
            operation: None,
            lookback: DEFAULT_LOOKBACK,
            start_ns: None,
            end_ns: None,
            limit: None,
            min_duration: None,
            max_duration: None,
            tags: Vec::new(),
            trace_ids: Vec::new(),
            api: None,
            timeout: DEFAULT_TIMEOUT,
        };
        for (name, value) in pairs {
            query.set(name, value)?;
        }
        query.check()?;
        Ok(query)
    }
}

impl JaegerQuery {
    /// The baseline query: the traces that this one excludes for being faster than `minDuration`.
    /// `None` if it excludes none for that reason.
    pub fn faster(&self) -> Option<JaegerQuery> {
        let min = self.min_duration.filter(|_| self.trace_ids.is_empty())?;
        Some(JaegerQuery { min_duration: None, max_duration: Some(min), ..self.clone() })
    }

    /// Maximum number of traces requested for each service.
    pub fn limit(&self) -> u32 {
        self.limit.unwrap_or(DEFAULT_LIMIT)
    }

    /// Queried range of span start times, in nanoseconds since the Unix epoch.
    pub(super) fn period_ns(&self, now_ns: u64) -> Range<u64> {
        let back_ns = self.end_ns.unwrap_or(now_ns).saturating_sub(time::ns(self.lookback));
        self.start_ns.unwrap_or(back_ns)
            ..self.end_ns.unwrap_or(now_ns.saturating_add(time::CLOCK_TOLERANCE_NS))
    }

    /// The explicitly requested trace IDs.
    pub fn trace_ids(&self) -> &[TraceId] {
        &self.trace_ids
    }

    fn set(&mut self, name: String, value: String) -> Result<(), LiveError> {
        match name.as_str() {
            "service" if self.services.contains(&value) => {}
            "service" => self.services.push(value),
            "start" => self.start_ns = Some(timestamp_ns("start", &value)?),
            "end" => self.end_ns = Some(timestamp_ns("end", &value)?),
            "operation" => self.operation = Some(value),
            "lookback" => self.lookback = duration("lookback", &value)?,
            "minDuration" => self.min_duration = Some(duration("minDuration", &value)?),
            "maxDuration" => self.max_duration = Some(duration("maxDuration", &value)?),
            "timeout" => self.timeout = duration("timeout", &value)?,
            "limit" => {
                let limit = value.parse().ok().filter(|limit| *limit > 0);
                self.limit =
                    Some(limit.ok_or_else(|| bad("limit", &value, "expected a positive integer"))?);
            }
            "tags" if value.starts_with('{') => self.tags.extend(json_tags(&value)?),
            "tags" => match value.split_once('=') {
                Some((key, value)) if !key.is_empty() => {
                    self.tags.push((key.to_owned(), value.to_owned()));
                }
                _ => return Err(bad("tags", &value, "expected key=value")),
            },
            "traceID" => self.trace_ids.push(trace_id(&value)?),
            "api" => {
                self.api = Some(match value.as_str() {
                    "v3" => Api::V3,
                    "legacy" => Api::Legacy,
                    _ => return Err(bad("api", &value, "expected v3 or legacy")),
                });
            }
            _ => return Err(LiveError::UnknownParameter { name }),
        }
        Ok(())
    }

    fn check(&self) -> Result<(), LiveError> {
        if let (Some(start_ns), Some(end_ns)) = (self.start_ns, self.end_ns)
            && end_ns < start_ns
        {
            return Err(bad("end", &(end_ns / 1_000).to_string(), "it is before start"));
        }
        if let (Some(min), Some(max)) = (self.min_duration, self.max_duration)
            && max < min
        {
            return Err(bad("maxDuration", &format!("{max:?}"), "it is less than minDuration"));
        }
        Ok(())
    }

    /// The APIs to try, in order.
    pub(super) fn apis(&self) -> &'static [Api] {
        match self.api {
            Some(Api::V3) => &[Api::V3],
            Some(Api::Legacy) => &[Api::Legacy],
            // Older servers ignore the tags in v3, and apply the limit before the client can filter.
            None if !self.tags.is_empty() => &[Api::Legacy, Api::V3],
            None => &[Api::V3, Api::Legacy],
        }
    }

    /// The URL of an API path.
    pub(super) fn url(&self, path: &str) -> Url {
        let mut url = self.base.clone();
        url.set_path(&format!("{}{path}", self.base.path().trim_end_matches('/')));
        url
    }
}

/// Formats the parameters in URL syntax, for messages.
impl fmt::Display for JaegerQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.trace_ids.is_empty() {
            let ids: Vec<String> =
                self.trace_ids.iter().map(|id| format!("traceID={id}")).collect();
            return f.write_str(&ids.join("&"));
        }
        write!(f, "service={}", self.services.join("&service="))?;
        if let Some(operation) = &self.operation {
            write!(f, "&operation={operation}")?;
        }
        match self.start_ns {
            Some(start_ns) => write!(f, "&start={}", time::rfc3339(start_ns))?,
            None => write!(f, "&lookback={:?}", self.lookback)?,
        }
        if let Some(end_ns) = self.end_ns {
            write!(f, "&end={}", time::rfc3339(end_ns))?;
        }
        for (name, limit) in
            [("minDuration", self.min_duration), ("maxDuration", self.max_duration)]
        {
            if let Some(limit) = limit {
                write!(f, "&{name}={limit:?}")?;
            }
        }
        self.tags.iter().try_for_each(|(key, value)| write!(f, "&tags={key}={value}"))
    }
}

fn bad(name: &'static str, value: &str, reason: &str) -> LiveError {
    LiveError::BadParameter { name, value: value.to_owned(), reason: reason.to_owned() }
}

fn duration(name: &'static str, value: &str) -> Result<Duration, LiveError> {
    raftlens_model::internal::duration::parse_duration(value)
        .filter(|duration| !duration.is_zero())
        .ok_or_else(|| {
            bad(name, value, "expected a number with ns, us, ms, s, m, h or d, like 15m")
        })
}

fn timestamp_ns(name: &'static str, value: &str) -> Result<u64, LiveError> {
    let ns = value.parse().ok().and_then(|us: u64| us.checked_mul(1_000));
    ns.ok_or_else(|| {
        bad(name, value, "expected microseconds since the Unix epoch; or use --since and --until")
    })
}

/// Parses tags as the Jaeger UI writes them: `{"slow":"true"}`.
fn json_tags(json: &str) -> Result<Vec<(String, String)>, LiveError> {
    let tags: Map<String, Value> = serde_json::from_str(json)
        .map_err(|_| bad("tags", json, "expected key=value, or a JSON object"))?;
    let pairs = tags.into_iter().map(|(key, value)| match value {
        Value::String(text) => (key, text),
        other => (key, other.to_string()),
    });
    Ok(pairs.collect())
}

fn trace_id(value: &str) -> Result<TraceId, LiveError> {
    let digits = value.len() <= 32 && value.bytes().all(|byte| byte.is_ascii_hexdigit());
    match u128::from_str_radix(value, 16) {
        Ok(id) if digits && id != 0 => Ok(TraceId(id)),
        _ => Err(bad("traceID", value, "a trace id is up to 32 hexadecimal digits, not all zero")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<JaegerQuery, LiveError> {
        text.parse()
    }

    #[test]
    fn url_parameters_are_parsed() {
        let query = parse(
            "jaeger:http://h:1/ui/?service=store%201&operation=read&lookback=2d&limit=7\
             &minDuration=1.5ms&maxDuration=2s&tags=read.mode=lease&tags=a=b=c&timeout=5s",
        )
        .unwrap();
        assert_eq!(query.services, ["store 1"]);
        assert_eq!(query.operation.as_deref(), Some("read"));
        assert_eq!((query.lookback, query.limit()), (Duration::from_secs(172_800), 7));
        assert_eq!(query.min_duration, Some(Duration::from_micros(1_500)));
        assert_eq!(query.max_duration, Some(Duration::from_secs(2)));
        assert_eq!(query.timeout, Duration::from_secs(5));
        let tags =
            [("read.mode".to_owned(), "lease".to_owned()), ("a".to_owned(), "b=c".to_owned())];
        assert_eq!(query.tags, tags);
        assert_eq!(query.apis(), [Api::Legacy, Api::V3]);
        assert_eq!(query.url("/api/traces").as_str(), "http://h:1/ui/api/traces");
        let one = parse("http://h:1?traceID=0aB&api=v3").unwrap();
        assert_eq!((one.trace_ids.as_slice(), one.apis()), (&[TraceId(0xab)][..], &[Api::V3][..]));
    }

    #[test]
    fn browser_addresses_equal_their_queries() {
        for (page, query) in [
            ("/trace/a1?uiFind=fsync#x", "?traceID=a1"),
            ("/ops/jaeger/trace/a1/", "/ops/jaeger?traceID=a1"),
            ("/trace/a1...b2?cohort=a1&cohort=b2&cohort=c3", "?traceID=a1&traceID=b2"),
            ("/trace/ui/search?traceID=a1", "/trace/ui?traceID=a1"),
            (
                "/search?end=9&limit=20&lookback=custom&maxDuration&operation=all&service=s&start=5",
                "?service=s&start=5&end=9",
            ),
            ("/search?service=s&tags=%7B%22slow%22%3A%22true%22%7D", "?service=s&tags=slow=true"),
        ] {
            let expected = parse(&format!("jaeger:http://h{query}")).unwrap();
            assert_eq!(parse(&format!("http://h{page}")).unwrap(), expected);
        }
    }

    #[test]
    fn invalid_urls_report_the_expected_form() {
        for (text, expected) in [
            ("jaeger:localhost", "jaeger:http://"),
            ("jaeger:file:///x", "not http"),
            ("jaeger:http://h?servise=x", "minDuration"),
            ("jaeger:http://h?service=x&limit=0", "positive"),
            ("jaeger:http://h?service=x&lookback=5", "15m"),
            ("jaeger:http://h?service=x&tags=lease", "key=value"),
            ("jaeger:http://h?traceID=xyz", "hexadecimal"),
            ("jaeger:http://h?traceID=0", "hexadecimal"),
            ("jaeger:http://h?traceID=+1", "hexadecimal"),
            ("jaeger:http://h?service=x&api=v2", "legacy"),
            ("jaeger:ftp://ann:secret@h", "ftp://h"),
            ("jaeger:http://h?service=x&minDuration=2s&maxDuration=1s", "less"),
        ] {
            let error = parse(text).unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
