//! Jaeger query client. It distinguishes traces, an empty result, an error, and a server that is
//! not Jaeger.

use std::collections::{BTreeSet, HashSet};
use std::io::{self, BufRead, BufReader, Read};
use std::ops::Range;
use std::time::{Duration, SystemTime};

use raftlens_formats::internal::format::{enclosed, read_shown_as};
use raftlens_formats::{Format, ReadReport};
use raftlens_http::header::HeaderMap;
use raftlens_http::{Body, Error, Response, StatusCode, Url};
use raftlens_model::{Span, Status, TraceId, TraceSet, Value as Attribute};
use serde_json::Value;

use super::http::Http;
use super::query::ALL_SERVICES;
use super::{Api, JaegerQuery, LiveError, time};

/// Prefix of the certificate variables.
const VARIABLES: &str = "RAFTLENS_JAEGER_";
/// Number of trailing bytes of a response that are searched for an error.
const TAIL_BYTES: usize = 8 << 10;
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
    /// That limit. It is lower than the query's if Jaeger allows no more.
    pub limit: u32,
}

/// The traces of one or more responses.
pub(super) struct Found {
    pub(super) fetched: Fetched,
    /// The services under which Jaeger has display spans. Those of their recorded spans may differ.
    pub(super) displayed: BTreeSet<String>,
}

impl Found {
    fn merge(&mut self, more: Found) {
        let Fetched { mut report, is_limit_reached, .. } = more.fetched;
        let all = &mut self.fetched.report;
        let known = trace_ids(&all.traces);
        report.traces.spans.retain(|span| !known.contains(&span.trace_id));

        all.traces.append(report.traces);
        all.warnings.extend(report.warnings);
        self.fetched.is_limit_reached |= is_limit_reached;
        self.displayed.extend(more.displayed);
    }
}

/// Returns the limit to try next, if an error message refuses `limit`.
///
/// Jaeger 2.21 and later state their maximum, as in `search depth must be in [0, 10000]`. The memory storage
/// does not tell its `max_traces`, so that is found by halving.
fn lower_limit(message: &str, limit: u32) -> Option<u32> {
    if !message.contains("search depth") && !message.contains("max traces") {
        return None;
    }
    let stated = message.strip_suffix(']').and_then(|start| start.rsplit(' ').next()?.parse().ok());
    Some(stated.filter(|most| *most < limit).unwrap_or(limit / 2)).filter(|lower| *lower > 0)
}

pub fn trace_ids(traces: &TraceSet) -> HashSet<TraceId> {
    traces.spans.iter().map(|span| span.trace_id).collect()
}

/// Outcome of one HTTP request.
enum Reply {
    Traces(Found),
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
        match self.find()? {
            Some(found) => Ok(found.fetched),
            None => Err(self.why_empty()),
        }
    }

    /// Fetches the traces, with one request per ID or service. Returns `None` if there are none.
    ///
    /// A limit that Jaeger refuses is lowered until it takes it.
    pub(super) fn find(&self) -> Result<Option<Found>, LiveError> {
        let mut query = self.clone();
        query.resolve_services()?;

        loop {
            let result = query.find_exactly();
            let Err(LiveError::Status { body, .. }) = &result else { return result };
            let Some(limit) = lower_limit(body, query.limit()) else { return result };
            query.limit = Some(limit);
        }
    }

    /// Replaces the UI's name for all services by those that Jaeger has.
    pub(super) fn resolve_services(&mut self) -> Result<(), LiveError> {
        if !self.trace_ids.is_empty() || !self.services.iter().any(|name| name == ALL_SERVICES) {
            return Ok(());
        }

        let services = self.session()?.services()?;
        if services.is_empty() {
            return Err(LiveError::NoTraces { query: self.to_string() });
        }
        self.services = services;
        Ok(())
    }

    fn find_exactly(&self) -> Result<Option<Found>, LiveError> {
        let session = self.session()?;
        if self.trace_ids.is_empty() && self.services.is_empty() {
            return Err(LiveError::NoService { services: session.services()? });
        }

        let mut absent = None;
        for api in self.apis() {
            match session.traces(*api)? {
                Reply::Traces(found) => return Ok(Some(found)),
                Reply::Nothing => return Ok(None),
                Reply::Absent(error) => absent = absent.or(Some(error)),
            }
        }
        absent.map_or(Ok(None), Err)
    }

    /// Builds the error for an empty result.
    pub(super) fn why_empty(&self) -> LiveError {
        self.check_services()
            .err()
            .unwrap_or_else(|| LiveError::NoTraces { query: self.to_string() })
    }

    /// Fails if a search names a service that Jaeger does not know.
    pub(super) fn check_services(&self) -> Result<(), LiveError> {
        if !self.trace_ids.is_empty() {
            return Ok(());
        }

        let services = self.session()?.services()?;
        let is_known = |name: &&String| *name == ALL_SERVICES || services.contains(name);
        match self.services.iter().find(|name| !is_known(name)) {
            Some(service) => Err(LiveError::UnknownService { service: service.clone(), services }),
            None => Ok(()),
        }
    }

    /// Returns the address of a trace in the Jaeger UI up to its ID, without credentials.
    pub fn trace_url(&self) -> String {
        shown_url(&self.url("/trace/"))
    }

    fn session(&self) -> Result<Session<'_>, LiveError> {
        let client = Http::new(&self.base, VARIABLES, HeaderMap::new(), self.timeout)
            .map_err(|error| self.unreachable(&error))?;
        Ok(Session {
            query: self,
            client,
            period_ns: self.period_ns(time::epoch_ns(SystemTime::now())),
        })
    }

    fn address(&self) -> String {
        shown_url(&self.base)
    }

    fn unreachable(&self, error: &Error) -> LiveError {
        match error {
            Error::Timeout(waited) => {
                LiveError::Timeout { address: self.address(), waited: *waited }
            }
            _ => LiveError::Unreachable { address: self.address(), reason: error.to_string() },
        }
    }
}

/// A query with its HTTP client.
struct Session<'a> {
    query: &'a JaegerQuery,
    client: Http,
    period_ns: Range<u64>,
}

impl Session<'_> {
    fn traces(&self, api: Api) -> Result<Reply, LiveError> {
        // One request per trace: only the legacy API supports several IDs at once.
        let mut urls: Vec<Url> =
            self.query.trace_ids.iter().map(|id| self.lookup(*id, api)).collect();
        if urls.is_empty() {
            urls.extend(self.query.services.iter().map(|service| match api {
                Api::V3 => self.search_v3(service),
                Api::Legacy => self.search_legacy(service),
            }));
        }

        let mut all: Option<Found> = None;
        for url in urls {
            match (self.request(url, api)?, &mut all) {
                (Reply::Traces(found), None) => all = Some(found),
                (Reply::Traces(found), Some(all)) => all.merge(found),
                (Reply::Nothing, _) => {}
                (absent @ Reply::Absent(_), _) => return Ok(absent),
            }
        }
        Ok(all.map_or(Reply::Nothing, Reply::Traces))
    }

    fn lookup(&self, id: TraceId, api: Api) -> Url {
        let (path, raw) = match api {
            Api::V3 => (format!("/api/v3/traces/{id}"), "raw_traces=true&rawTraces=true"),
            Api::Legacy => (format!("/api/traces/{id}"), "raw=true"),
        };
        let mut url = self.query.url(&path);
        url.set_query(Some(raw));
        url
    }

    /// Each parameter is sent under all of its names: Jaeger 1.75 reads only those in snake case, which
    /// later releases have deprecated.
    fn search_v3(&self, service: &str) -> Url {
        let query = self.query;
        let mut url = query.url("/api/v3/traces");
        let mut pairs = url.query_pairs_mut();
        let mut add = |names: &[&str], value: &str| {
            pairs.extend_pairs(names.iter().map(|name| (format!("query.{name}"), value)));
        };

        add(&["service_name", "serviceName"], service);
        query.operation.iter().for_each(|name| add(&["operation_name", "operationName"], name));
        add(&["start_time_min", "startTimeMin"], &time::rfc3339(self.period_ns.start));
        add(&["start_time_max", "startTimeMax"], &time::rfc3339(self.period_ns.end));
        add(&["num_traces", "search_depth", "searchDepth"], &query.limit().to_string());
        query
            .min_duration
            .iter()
            .for_each(|min| add(&["duration_min", "durationMin"], &in_ns(*min)));
        query
            .max_duration
            .iter()
            .for_each(|max| add(&["duration_max", "durationMax"], &in_ns(*max)));
        if !query.tags.is_empty() {
            let tags = query.tags.iter();
            let tags = tags.map(|(key, value)| (key.clone(), Value::from(value.as_str())));
            add(&["attributes"], &Value::Object(tags.collect()).to_string());
        }
        add(&["raw_traces", "rawTraces"], "true");
        drop(pairs);
        url
    }

    fn search_legacy(&self, service: &str) -> Url {
        let query = self.query;
        let Range { start: start_ns, end: end_ns } = self.period_ns;
        let mut url = query.url("/api/traces");
        let mut pairs = url.query_pairs_mut();
        let mut add = |name: &str, value: &str| {
            pairs.append_pair(name, value);
        };
        add("service", service);
        query.operation.iter().for_each(|operation| add("operation", operation));
        add("start", &(start_ns / 1_000).to_string());
        add("end", &end_ns.div_ceil(1_000).to_string());
        add("limit", &query.limit().to_string());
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

    fn get(&self, url: &Url) -> Result<Response<Body>, LiveError> {
        self.client.get(url).map_err(|error| self.query.unreachable(&error))
    }

    fn request(&self, url: Url, api: Api) -> Result<Reply, LiveError> {
        let response = self.get(&url)?;
        let status = response.status();
        if !status.is_success() {
            return self.error_response(response, &url);
        }
        let mut body = BufReader::with_capacity(
            1 << 16,
            Tail { body: response.into_body(), last: Vec::new() },
        );
        let start = body.fill_buf().map_err(|error| self.truncated(&url, error))?;
        if start.trim_ascii_start().first() != Some(&b'{') {
            // Jaeger serves its UI for every unknown path.
            let found = shown(&String::from_utf8_lossy(start));
            return Ok(Reply::Absent(LiveError::NotJaeger { url: shown_url(&url), found }));
        }
        let format = match api {
            Api::V3 => Format::OtlpJsonLines,
            Api::Legacy => Format::JaegerJson,
        };
        let mut report = read_shown_as(&mut body, format);
        // The parser may have stopped early, and a server may abort after its message.
        let _ = io::copy(&mut body, &mut io::sink());
        if let Some((code, message)) = embedded_error(&body.get_ref().last) {
            if code != 404 {
                let (url, status) = (shown_url(&url), status.as_u16());
                return Err(LiveError::Status { url, status, body: shown(&message) });
            }
            if report.traces.spans.is_empty() {
                return Ok(Reply::Nothing);
            }
        }
        match report.error.take() {
            Some(raftlens_formats::FormatError::Io(error)) => Err(self.truncated(&url, error)),
            Some(error) => Err(LiveError::Format { url: shown_url(&url), source: Box::new(error) }),
            None => Ok(self.open(report, api)),
        }
    }

    /// Replaces the display spans of a response with the recorded ones.
    fn open(&self, mut report: ReadReport, api: Api) -> Reply {
        let (query, is_search) = (self.query, self.query.trace_ids.is_empty());
        let is_limit_reached =
            is_search && trace_ids(&report.traces).len() >= query.limit() as usize;
        if is_search && api == Api::V3 && !query.tags.is_empty() {
            keep_tagged(&mut report, &query.tags);
        }

        let TraceSet { resources, spans } = &report.traces;
        let displayed = spans.iter().filter(|span| *span.scope_name == *enclosed::SCOPE);
        let displayed =
            displayed.filter_map(|span| resources.get(span.resource as usize)?.service_name());
        let displayed = displayed.map(str::to_owned).collect();

        let returned = trace_ids(&report.traces);
        report.traces = enclosed::open(report.traces);
        if query.selects_traces() {
            // Drop the stores' background traces that were enclosed in the requested ones.
            report.traces.spans.retain(|span| returned.contains(&span.trace_id));
        }

        if report.traces.spans.is_empty() {
            return Reply::Nothing;
        }
        let fetched = Fetched { report, api, is_limit_reached, limit: query.limit() };
        Reply::Traces(Found { fetched, displayed })
    }

    /// The error for a truncated response.
    fn truncated(&self, url: &Url, error: io::Error) -> LiveError {
        let waited = self.query.timeout;
        match error.kind() == io::ErrorKind::TimedOut {
            true => LiveError::Timeout { address: self.query.address(), waited },
            false => LiveError::Unreachable { address: shown_url(url), reason: error.to_string() },
        }
    }

    fn error_response(&self, response: Response<Body>, url: &Url) -> Result<Reply, LiveError> {
        let status = response.status();
        let text = self.client.error_text(response.into_body());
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
                Some(_) => Reply::Nothing,
                None => Reply::Absent(LiveError::NotJaeger { url, found: body }),
            });
        }
        Err(LiveError::Status { url, status: code, body })
    }

    /// Lists Jaeger's services, using whichever API is available.
    fn services(&self) -> Result<Vec<String>, LiveError> {
        let mut absent = None;
        for (path, member) in [("/api/v3/services", "services"), ("/api/services", "data")] {
            let url = self.query.url(path);
            let response = self.get(&url)?;
            let status = response.status();
            let mut bytes = Vec::new();
            response
                .into_body()
                .read_to_end(&mut bytes)
                .map_err(|error| self.truncated(&url, error))?;
            let text = String::from_utf8_lossy(&bytes).into_owned();
            let json: Option<Value> = serde_json::from_str(&text).ok();
            match json {
                Some(json) if status.is_success() && json.is_object() => {
                    let names = json.get(member).and_then(Value::as_array);
                    let names = names.into_iter().flatten().filter_map(Value::as_str);
                    let mut names: Vec<String> = names.map(str::to_owned).collect();
                    names.sort();
                    return Ok(names);
                }
                _ => absent = Some((url, text)),
            }
        }
        let (url, text) = absent.unwrap_or_else(|| (self.query.base.clone(), String::new()));
        Err(LiveError::NotJaeger { url: shown_url(&url), found: shown(&text) })
    }
}

/// A response body that remembers its last bytes.
struct Tail {
    body: Body,
    last: Vec<u8>,
}

impl Read for Tail {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.body.read(buffer)?;
        self.last.extend_from_slice(&buffer[count.saturating_sub(TAIL_BYTES)..count]);
        self.last.drain(..self.last.len().saturating_sub(TAIL_BYTES));
        Ok(count)
    }
}

/// The code and message of an error at the end of a response with status 200: the legacy API's
/// `errors` list, or the `error` object that ends a v3 stream.
fn embedded_error(tail: &[u8]) -> Option<(u64, String)> {
    let text = String::from_utf8_lossy(tail);
    let fields = [("\"errors\":", "/0/code", "/0/msg"), ("\"error\":", "/httpCode", "/message")];
    fields.into_iter().find_map(|(key, code, message)| {
        let (_, rest) = text.rsplit_once(key)?;
        let value: Value = serde_json::Deserializer::from_str(rest).into_iter().next()?.ok()?;
        let code = value.pointer(code).and_then(Value::as_u64).unwrap_or(0);
        Some((code, value.pointer(message)?.as_str()?.to_owned()))
    })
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
        let mut attributes = lists.flatten().filter(|attribute| *attribute.key == **key);
        attributes.any(|attribute| is_text(&attribute.value, value)) || is_field(span, key, value)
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
pub(super) fn shown(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    words.join(" ").chars().take(SHOWN_CHARACTERS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_after_status_200_are_found() {
        for (body, expected) in [
            (
                r#"{"data":[],"errors":[{"code":500,"msg":"shard down"}]}"#,
                Some((500, "shard down")),
            ),
            (r#"{"result":{}} {"error":{"httpCode":504,"message":"late"}}"#, Some((504, "late"))),
            (r#"{"data":[{"key":"error","value":"\"errors\":[1]"}],"errors":null}"#, None),
        ] {
            let found = embedded_error(body.as_bytes());
            assert_eq!(found.as_ref().map(|(code, text)| (*code, &**text)), expected);
        }
    }
}
