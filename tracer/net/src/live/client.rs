//! Jaeger query client. It distinguishes traces, an empty result, an error, and a server that is
//! not Jaeger.

use std::collections::HashSet;
use std::io::{BufRead, BufReader, Read as _};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use reqwest::blocking::{Client, Response};
use reqwest::{StatusCode, Url};
use serde_json::Value;

use super::{Api, JaegerQuery, LiveError, time};
use raftlens_formats::format::{Format, ReadReport, enclosed, read_shown_as};
use raftlens_model::sorting::Order as _;
use raftlens_model::{Span, Status, TraceId, Value as Attribute};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Allowance for clock skew: the traced host's clock may be ahead of ours.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(60);
/// Maximum number of bytes read from an error response.
const MAX_REFUSAL_BYTES: u64 = 4 << 10;
/// Maximum number of characters shown from an error response.
const SHOWN_CHARACTERS: usize = 200;

/// Traces fetched from Jaeger.
#[derive(Debug)]
pub struct Fetched {
    /// The spans and any warnings. Its `error` is `None`.
    pub report: ReadReport,
    /// The API that responded.
    pub api: Api,
    /// Whether the trace limit was reached, so that more traces may exist.
    pub is_limit_reached: bool,
}

/// Outcome of one HTTP request.
enum Answer {
    Traces(ReadReport),
    /// Jaeger returned an empty result.
    Nothing,
    /// The server does not have this API.
    Absent(LiveError),
}

impl JaegerQuery {
    /// Fetches the traces.
    ///
    /// # Errors
    ///
    /// [`LiveError`], including when there are no traces.
    pub fn fetch(&self) -> Result<Fetched, LiveError> {
        let client = Client::builder()
            .no_proxy()
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(self.timeout)
            .build()
            .map_err(|error| self.unreachable(&error))?;
        let asked = Asked { query: self, client };
        if self.trace_ids.is_empty() && self.service.is_none() {
            return Err(LiveError::NoService { services: asked.services()? });
        }
        let mut absent = None;
        for api in self.apis() {
            match asked.traces(*api)? {
                Answer::Traces(report) => return Ok(self.fetched(report, *api)),
                Answer::Nothing => return Err(asked.empty_result_error()?),
                Answer::Absent(error) => absent = absent.or(Some(error)),
            }
        }
        Err(absent.unwrap_or_else(|| LiveError::NoTraces { query: self.to_string() }))
    }

    fn fetched(&self, report: ReadReport, api: Api) -> Fetched {
        let mut ids: Vec<TraceId> = report.traces.spans.iter().map(|span| span.trace_id).collect();
        ids.order();
        ids.dedup();
        let is_limit_reached = self.trace_ids.is_empty() && ids.len() >= self.limit as usize;
        Fetched { report, api, is_limit_reached }
    }

    fn address(&self) -> String {
        shown_url(&self.base)
    }

    fn unreachable(&self, error: &reqwest::Error) -> LiveError {
        if error.is_timeout() && !error.is_connect() {
            return LiveError::Timeout { address: self.address(), waited: self.timeout };
        }
        // The innermost error is the informative one: connection refused, no such host.
        let mut cause: &dyn std::error::Error = error;
        while let Some(deeper) = cause.source() {
            cause = deeper;
        }
        LiveError::Unreachable { address: self.address(), reason: cause.to_string() }
    }
}

/// A query with its HTTP client.
struct Asked<'a> {
    query: &'a JaegerQuery,
    client: Client,
}

impl Asked<'_> {
    fn traces(&self, api: Api) -> Result<Answer, LiveError> {
        if self.query.trace_ids.is_empty() {
            let url = match api {
                Api::V3 => self.search_v3(),
                Api::Legacy => self.search_legacy(),
            };
            let mut answer = self.request(url, api)?;
            if let (Answer::Traces(report), Api::V3, false) =
                (&mut answer, api, self.query.tags.is_empty())
            {
                keep_tagged(report, &self.query.tags);
                if report.traces.spans.is_empty() {
                    return Ok(Answer::Nothing);
                }
            }
            return Ok(answer);
        }
        // One request per trace: only the legacy API supports several IDs at once.
        let mut all: Option<ReadReport> = None;
        for id in &self.query.trace_ids {
            let (path, raw) = match api {
                Api::V3 => (format!("/api/v3/traces/{id}"), "raw_traces"),
                Api::Legacy => (format!("/api/traces/{id}"), "raw"),
            };
            let mut url = self.query.url(&path);
            url.query_pairs_mut().append_pair(raw, "true");
            match (self.request(url, api)?, &mut all) {
                (Answer::Traces(report), None) => all = Some(report),
                (Answer::Traces(report), Some(all)) => {
                    all.traces.append(report.traces);
                    all.warnings.extend(report.warnings);
                }
                (Answer::Nothing, _) => {}
                (absent @ Answer::Absent(_), _) => return Ok(absent),
            }
        }
        Ok(all.map_or(Answer::Nothing, Answer::Traces))
    }

    fn search_v3(&self) -> Url {
        let query = self.query;
        let (start_ns, end_ns) = self.window_ns();
        let mut url = query.url("/api/v3/traces");
        let mut pairs = url.query_pairs_mut();
        let mut add = |name: &str, value: &str| {
            pairs.append_pair(&format!("query.{name}"), value);
        };
        query.service.iter().for_each(|service| add("service_name", service));
        query.operation.iter().for_each(|operation| add("operation_name", operation));
        add("start_time_min", &time::rfc3339(start_ns));
        add("start_time_max", &time::rfc3339(end_ns));
        add("num_traces", &query.limit.to_string());
        add("search_depth", &query.limit.to_string());
        query.min_duration.iter().for_each(|min| add("duration_min", &in_ns(*min)));
        query.max_duration.iter().for_each(|max| add("duration_max", &in_ns(*max)));
        if !query.tags.is_empty() {
            let tags = query.tags.iter();
            let tags = tags.map(|(key, value)| (key.clone(), Value::from(value.as_str())));
            add("attributes", &Value::Object(tags.collect()).to_string());
        }
        add("raw_traces", "true");
        drop(pairs);
        url
    }

    fn search_legacy(&self) -> Url {
        let query = self.query;
        let (start_ns, end_ns) = self.window_ns();
        let mut url = query.url("/api/traces");
        let mut pairs = url.query_pairs_mut();
        let mut add = |name: &str, value: &str| {
            pairs.append_pair(name, value);
        };
        query.service.iter().for_each(|service| add("service", service));
        query.operation.iter().for_each(|operation| add("operation", operation));
        add("start", &(start_ns / 1_000).to_string());
        add("end", &(end_ns / 1_000).to_string());
        add("limit", &query.limit.to_string());
        query.min_duration.iter().for_each(|min| add("minDuration", &in_ns(*min)));
        query.max_duration.iter().for_each(|max| add("maxDuration", &in_ns(*max)));
        if !query.tags.is_empty() {
            let tags = query.tags.iter();
            let tags = tags.map(|(key, value)| (key.clone(), Value::from(value.as_str())));
            add("tags", &Value::Object(tags.collect()).to_string());
        }
        add("raw", "true");
        drop(pairs);
        url
    }

    /// Queried range of span start times, in nanoseconds since the Unix epoch.
    fn window_ns(&self) -> (u64, u64) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let ns = |moment: Duration| u64::try_from(moment.as_nanos()).unwrap_or(u64::MAX);
        (ns(now.saturating_sub(self.query.lookback)), ns(now + CLOCK_TOLERANCE))
    }

    fn get(&self, url: Url) -> Result<Response, LiveError> {
        self.client.get(url).send().map_err(|error| self.query.unreachable(&error))
    }

    fn request(&self, url: Url, api: Api) -> Result<Answer, LiveError> {
        let response = self.get(url.clone())?;
        let status = response.status();
        if !status.is_success() {
            return self.refusal(response, &url);
        }
        let mut body = BufReader::with_capacity(1 << 16, response);
        let start = body.fill_buf().map_err(|error| self.cut(&url, error))?;
        if start.trim_ascii_start().first() != Some(&b'{') {
            // Jaeger serves its UI for every unknown path.
            let found = shown(&String::from_utf8_lossy(start));
            return Ok(Answer::Absent(LiveError::NotJaeger { url: shown_url(&url), found }));
        }
        let format = match api {
            Api::V3 => Format::OtlpJsonLines,
            Api::Legacy => Format::JaegerJson,
        };
        let mut report = read_shown_as(body, format);
        let answered: HashSet<TraceId> =
            report.traces.spans.iter().map(|span| span.trace_id).collect();
        report.traces = enclosed::open(report.traces);
        if self.query.selects_traces() {
            // Drop the stores' background traces that were enclosed in the requested ones.
            report.traces.spans.retain(|span| answered.contains(&span.trace_id));
        }
        match report.error.take() {
            Some(raftlens_formats::format::FormatError::Io(error)) => Err(self.cut(&url, error)),
            Some(error) => Err(LiveError::Format { url: shown_url(&url), source: Box::new(error) }),
            None if report.traces.spans.is_empty() => Ok(Answer::Nothing),
            None => Ok(Answer::Traces(report)),
        }
    }

    /// The error for a truncated response.
    fn cut(&self, url: &Url, error: std::io::Error) -> LiveError {
        let waited = self.query.timeout;
        let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<reqwest::Error>());
        let is_timeout = error.kind() == std::io::ErrorKind::TimedOut
            || inner.is_some_and(reqwest::Error::is_timeout);
        match is_timeout {
            true => LiveError::Timeout { address: self.query.address(), waited },
            false => LiveError::Unreachable { address: shown_url(url), reason: error.to_string() },
        }
    }

    fn refusal(&self, response: Response, url: &Url) -> Result<Answer, LiveError> {
        let status = response.status();
        let mut bytes = Vec::new();
        response
            .take(MAX_REFUSAL_BYTES)
            .read_to_end(&mut bytes)
            .map_err(|error| self.cut(url, error))?;
        let text = String::from_utf8_lossy(&bytes);
        let json: Option<Value> = serde_json::from_str(&text).ok();
        // Both APIs return an error message for an empty result; a server without them returns a
        // bare 404.
        let message = json.as_ref().and_then(|json| {
            let v3 = json.pointer("/error/message");
            v3.or_else(|| json.pointer("/errors/0/msg")).and_then(Value::as_str)
        });
        let body = shown(message.unwrap_or(&text));
        let (url, code) = (shown_url(url), status.as_u16());
        if status == StatusCode::NOT_FOUND {
            return Ok(match message {
                Some(_) => Answer::Nothing,
                None => Answer::Absent(LiveError::NotJaeger { url, found: body }),
            });
        }
        Err(LiveError::Status { url, status: code, body })
    }

    /// Builds the error for an empty result, checking whether the service exists.
    fn empty_result_error(&self) -> Result<LiveError, LiveError> {
        if let (Some(service), true) = (&self.query.service, self.query.trace_ids.is_empty()) {
            let services = self.services()?;
            if !services.contains(service) {
                return Ok(LiveError::UnknownService { service: service.clone(), services });
            }
        }
        Ok(LiveError::NoTraces { query: self.query.to_string() })
    }

    /// Lists Jaeger's services, using whichever API is available.
    fn services(&self) -> Result<Vec<String>, LiveError> {
        let mut absent = None;
        for (path, member) in [("/api/v3/services", "services"), ("/api/services", "data")] {
            let url = self.query.url(path);
            let response = self.get(url.clone())?;
            let status = response.status();
            let text = response.text().map_err(|error| self.query.unreachable(&error))?;
            let json: Option<Value> = serde_json::from_str(&text).ok();
            match json {
                Some(json) if status.is_success() && json.is_object() => {
                    let names = json.get(member).and_then(Value::as_array);
                    let names = names.into_iter().flatten().filter_map(Value::as_str);
                    let mut names: Vec<String> = names.map(str::to_owned).collect();
                    names.order();
                    return Ok(names);
                }
                _ => absent = Some((url, text)),
            }
        }
        let (url, text) = absent.unwrap_or_else(|| (self.query.base.clone(), String::new()));
        Err(LiveError::NotJaeger { url: shown_url(&url), found: shown(&text) })
    }
}

/// Formats a duration in nanoseconds, as both APIs accept it.
fn in_ns(duration: Duration) -> String {
    format!("{}ns", duration.as_nanos())
}

/// Formats a URL without its credentials.
fn shown_url(url: &Url) -> String {
    let mut shown = url.clone();
    // Neither call fails for a URL with a host.
    let _ = (shown.set_username(""), shown.set_password(None));
    shown.to_string()
}

/// Keeps the traces that have a span with all of the tags. Jaeger filters by tag since 2.19; older
/// servers silently ignore the parameter.
///
/// As in Jaeger, a tag may be on the span, its process, or one of its logs.
fn keep_tagged(report: &mut ReadReport, tags: &[(String, String)]) {
    let resources = &report.traces.resources;
    let has = |span: &Span, (key, value): &(String, String)| {
        let resource = resources.get(span.resource as usize);
        let lists = [&span.attributes]
            .into_iter()
            .chain(resource.map(|resource| &resource.attributes))
            .chain(span.events.iter().map(|event| &event.attributes));
        let mut said = lists.flatten().filter(|attribute| *attribute.key == **key);
        said.any(|attribute| is_text(&attribute.value, value)) || is_field(span, key, value)
    };
    let spans = &report.traces.spans;
    let tagged = spans.iter().filter(|span| tags.iter().all(|tag| has(span, tag)));
    let kept: HashSet<TraceId> = tagged.map(|span| span.trace_id).collect();
    report.traces.spans.retain(|span| kept.contains(&span.trace_id));
}

/// Whether an attribute value equals its string form in a query.
fn is_text(value: &Attribute, text: &str) -> bool {
    match value {
        Attribute::Str(value) => **value == *text,
        Attribute::Int(number) => number.to_string() == text,
        Attribute::Bool(truth) => truth.to_string() == text,
        Attribute::Double(number) => number.to_string() == text,
        _ => false,
    }
}

/// Whether the tag maps to an OpenTelemetry span field with a matching value.
fn is_field(span: &Span, key: &str, value: &str) -> bool {
    let has_failed = matches!(span.status, Status::Error(_));
    match key {
        "error" => has_failed == (value == "true"),
        "otel.status_code" => has_failed && value.eq_ignore_ascii_case("error"),
        "span.kind" => format!("{:?}", span.kind).eq_ignore_ascii_case(value),
        "otel.scope.name" | "otel.library.name" => *span.scope_name == *value,
        _ => false,
    }
}

/// Truncates text and joins it into one line.
fn shown(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    words.join(" ").chars().take(SHOWN_CHARACTERS).collect()
}
