//! Resolves the export endpoint and its options from an explicit URL and the standard OpenTelemetry
//! exporter environment variables.

use std::env;
use std::time::Duration;

use super::{ForwardError, Forwarding};
use crate::receiver::Signal;
use hyper::Uri;
use hyper::header::HeaderMap;
use hyper::http::uri::{Authority, PathAndQuery, Scheme};
use raftlens_http::{
    Certificates, InvalidHeader, TlsError, is_credential, is_loopback, split_query,
};
use raftlens_model::redact;

/// Default export timeout, from the OpenTelemetry specification.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The standard OTLP/gRPC port.
const GRPC_PORT: u16 = 4317;

/// Looks up an environment variable; an empty one counts as unset.
pub(super) type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// An invalid endpoint or exporter environment variable.
#[derive(Debug, thiserror::Error)]
#[error("{text:?}: {reason}")]
pub struct DestinationError {
    /// The offending value, without credentials.
    pub text: String,
    /// The problem and the expected form.
    pub reason: String,
}

impl From<TlsError> for DestinationError {
    fn from(TlsError { text, reason }: TlsError) -> Self {
        DestinationError { text, reason }
    }
}

/// Prefix of the environment variables that apply to all signals.
const VARIABLES: &str = "OTEL_EXPORTER_OTLP_";

/// OTLP transport.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    Http,
    Grpc,
}

/// Endpoint and options for one signal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Destination {
    pub(super) uri: Uri,
    pub(super) protocol: Protocol,
    pub(super) headers: HeaderMap,
    /// `None` if unlimited.
    pub(super) timeout: Option<Duration>,
    /// Whether bodies are gzip-compressed.
    pub(super) is_compressed: bool,
    /// Certificates, if the connection uses TLS.
    pub(super) certificates: Option<Certificates>,
    /// Explains how TLS was chosen for credentials, if the endpoint did not specify it.
    pub(super) notice: Option<String>,
}

impl Destination {
    /// Resolves a signal's destination from `given`, or else from the environment; `None` if
    /// neither has an endpoint.
    pub(super) fn resolve(
        signal: Signal,
        given: Option<&str>,
        variables: Variables<'_>,
    ) -> Result<Option<Destination>, DestinationError> {
        let own =
            |name: &str| variables(&format!("OTEL_EXPORTER_OTLP_{}_{name}", signal.variable()));
        let shared = |name: &str| variables(&format!("OTEL_EXPORTER_OTLP_{name}"));
        let lookup = |name: &str| own(name).or_else(|| shared(name));
        let own_endpoint = own("ENDPOINT").filter(|_| given.is_none());
        let is_exact = own_endpoint.is_some();
        let endpoint =
            own_endpoint.or_else(|| given.map(str::to_owned)).or_else(|| shared("ENDPOINT"));
        let Some(endpoint) = endpoint else { return Ok(None) };
        let invalid =
            |reason: String| DestinationError { text: redact::endpoint(&endpoint), reason };
        let headers =
            lookup("HEADERS").map(|value| headers(&value)).transpose()?.unwrap_or_default();
        let mut address = Address::parse(&endpoint).map_err(invalid)?;
        let has_credentials = headers.keys().any(is_credential) || address.path.contains('?');
        let insecure = lookup("INSECURE").and_then(|value| value.to_ascii_lowercase().parse().ok());
        let notice = address.choose_scheme(insecure, has_credentials);
        let protocol = match lookup("PROTOCOL").as_deref() {
            _ if address.is_grpc => Protocol::Grpc,
            Some("grpc") => Protocol::Grpc,
            // JSON encodes the same requests, and a server that accepts it also accepts protobuf.
            Some("http/protobuf" | "http/json") => Protocol::Http,
            Some(other) => {
                let reason = "expected grpc or http/protobuf in OTEL_EXPORTER_OTLP_PROTOCOL";
                return Err(DestinationError { text: other.to_owned(), reason: reason.to_owned() });
            }
            None if address.authority.port_u16() == Some(GRPC_PORT) => Protocol::Grpc,
            None => Protocol::Http,
        };
        let path = match protocol {
            Protocol::Grpc => signal.grpc_path().to_owned(),
            Protocol::Http if is_exact => address.path.clone(),
            Protocol::Http => address.path_for(signal),
        };
        let uri = address.uri(&path).map_err(invalid)?;
        let timeout = match lookup("TIMEOUT") {
            None => Some(TIMEOUT),
            Some(text) => match text.parse() {
                Ok(ms) => (ms > 0).then(|| Duration::from_millis(ms)),
                Err(_) => {
                    let reason = "expected milliseconds in OTEL_EXPORTER_OTLP_TIMEOUT".to_owned();
                    return Err(DestinationError { text, reason });
                }
            },
        };
        let is_compressed =
            lookup("COMPRESSION").is_some_and(|value| value.eq_ignore_ascii_case("gzip"));
        let is_encrypted = uri.scheme() == Some(&Scheme::HTTPS);
        let certificates =
            is_encrypted.then(|| Certificates::from_variables(VARIABLES, lookup)).transpose()?;
        Ok(Some(Destination {
            uri,
            protocol,
            headers,
            timeout,
            is_compressed,
            certificates,
            notice,
        }))
    }

    /// Host and port, for display.
    pub(super) fn authority(&self) -> String {
        self.uri.authority().map(Authority::to_string).unwrap_or_default()
    }

    pub(super) fn port(&self) -> u16 {
        let default = if self.uri.scheme() == Some(&Scheme::HTTPS) { 443 } else { 80 };
        self.uri.port_u16().unwrap_or(default)
    }
}

/// The destination of each signal; always includes traces.
#[derive(Clone, Debug)]
pub(super) struct Destinations(pub(super) Vec<(Signal, Destination)>);

impl Destinations {
    pub(super) fn resolve(forwarding: &Forwarding) -> Result<Destinations, ForwardError> {
        let variables = |name: &str| {
            let value = env::var(name).ok()?;
            let value = value.trim();
            (!value.is_empty()).then(|| value.to_owned())
        };
        let mut found = Vec::new();
        for signal in Signal::ALL {
            let destination = Destination::resolve(signal, forwarding.to.as_deref(), &variables)?;
            found.extend(destination.map(|destination| (signal, destination)));
        }
        match found.first() {
            Some((Signal::Traces, _)) => Ok(Destinations(found)),
            _ => Err(ForwardError::Nowhere),
        }
    }

    /// Host and port of the trace backend.
    pub(super) fn authority(&self) -> String {
        self.0.first().map(|(_, destination)| destination.authority()).unwrap_or_default()
    }

    pub(super) fn describe(&self) -> String {
        let protocol = self.0.first().map(|(_, destination)| destination.protocol);
        let protocol = if protocol == Some(Protocol::Grpc) { "gRPC" } else { "HTTP" };
        format!("{} over {protocol}", self.authority())
    }

    /// Host and port of the trace backend, for DNS lookup.
    pub(super) fn host_and_port(&self) -> Option<(String, u16)> {
        let (_, destination) = self.0.first()?;
        let host = destination.uri.host()?.trim_matches(['[', ']']).to_owned();
        Some((host, destination.port()))
    }
}

/// A parsed endpoint URL.
struct Address {
    scheme: Scheme,
    authority: Authority,
    path: String,
    /// Whether the scheme selects gRPC, as `grpc://` does.
    is_grpc: bool,
    /// Whether the user wrote a scheme.
    has_scheme: bool,
}

impl Address {
    /// Parses an endpoint.
    fn parse(text: &str) -> Result<Address, String> {
        let example = "like http://127.0.0.1:4318, or http://127.0.0.1:4317 for gRPC";
        // `grpcs` is to `https` what `grpc` is to `http`.
        let grpc_rest = text.strip_prefix("grpc");
        let grpc_rest =
            grpc_rest.filter(|rest| rest.starts_with("://") || rest.starts_with("s://"));
        let url = match grpc_rest {
            Some(rest) => format!("http{rest}"),
            None if text.contains("://") => text.to_owned(),
            None => format!("http://{text}"),
        };
        let uri: Uri =
            url.parse().map_err(|error| format!("{error}; expected an address {example}"))?;
        let parts = uri.into_parts();
        let (Some(scheme), Some(authority)) = (parts.scheme, parts.authority) else {
            return Err(format!("expected an address {example}"));
        };
        if scheme != Scheme::HTTP && scheme != Scheme::HTTPS {
            return Err(format!("unsupported scheme {scheme}; expected an address {example}"));
        }
        if authority.as_str().contains('@') {
            return Err("the endpoint must not contain a password: set credentials in \
                        OTEL_EXPORTER_OTLP_HEADERS, as authorization=..."
                .to_owned());
        }
        let path = parts.path_and_query.map(|path| path.as_str().to_owned()).unwrap_or_default();
        let path = if path == "/" { String::new() } else { path };
        Ok(Address {
            scheme,
            authority,
            path,
            is_grpc: grpc_rest.is_some(),
            has_scheme: text.contains("://"),
        })
    }

    /// Selects TLS if `OTEL_EXPORTER_OTLP_INSECURE` is false and there is no scheme, or if
    /// credentials would otherwise leave this machine in plaintext without the user's consent.
    /// Returns a notice if credentials are involved in the choice.
    fn choose_scheme(&mut self, insecure: Option<bool>, has_credentials: bool) -> Option<String> {
        if !self.has_scheme && insecure == Some(false) {
            self.scheme = Scheme::HTTPS;
        }
        let is_explicit = self.has_scheme && !self.is_grpc || insecure == Some(true);
        if self.scheme == Scheme::HTTPS || is_explicit || !has_credentials {
            return None;
        }
        let authority = &self.authority;
        if is_loopback(authority.host()) {
            return Some(format!(
                "sending credentials without TLS to {authority}, which is this machine; use \
                 https:// for TLS"
            ));
        }
        self.scheme = Scheme::HTTPS;
        Some(format!(
            "using TLS for {authority} because credentials are sent; for plaintext, use http:// or \
             set {VARIABLES}INSECURE=true"
        ))
    }

    /// Appends a signal's path to the base path, replacing any signal path already there.
    fn path_for(&self, signal: Signal) -> String {
        let (path, query) = split_query(&self.path);
        let path = path.trim_end_matches('/');
        let base = Signal::ALL.iter().find_map(|known| path.strip_suffix(known.http_path()));
        format!("{}{}{query}", base.unwrap_or(path), signal.http_path())
    }

    fn uri(&self, path: &str) -> Result<Uri, String> {
        let path = if path.is_empty() { "/" } else { path };
        let path: PathAndQuery = path.parse().map_err(|error| format!("the path: {error}"))?;
        let parts = Uri::builder().scheme(self.scheme.clone()).authority(self.authority.clone());
        parts.path_and_query(path).build().map_err(|error| error.to_string())
    }
}

/// Parses `key=value,key=value` with percent-encoded values.
fn headers(text: &str) -> Result<HeaderMap, DestinationError> {
    raftlens_http::parse_headers(text).map_err(|InvalidHeader { number, reason }| {
        let reason = format!("{reason} in {VARIABLES}HEADERS; expected name=value,name=value");
        DestinationError { text: format!("header {number}"), reason }
    })
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderValue;

    use super::*;

    fn destination(
        signal: Signal,
        given: Option<&str>,
        variables: &[(&str, &str)],
    ) -> Result<Option<Destination>, DestinationError> {
        Destination::resolve(signal, given, &|name| {
            let name = name.strip_prefix("OTEL_EXPORTER_OTLP_").unwrap();
            let found = variables.iter().find(|(key, _)| *key == name);
            found.map(|(_, value)| (*value).to_owned())
        })
    }

    #[track_caller]
    fn goes_to(signal: Signal, given: Option<&str>, variables: &[(&str, &str)], uri: &str) {
        let found = destination(signal, given, variables).unwrap().unwrap();
        assert_eq!(found.uri.to_string(), uri, "{given:?} {variables:?}");
    }

    #[test]
    fn endpoint_resolution_matches_exporters() {
        let traces = Signal::Traces;
        let grpc = format!("http://tempo:4317{}", traces.grpc_path());
        goes_to(traces, Some("http://jaeger:4318"), &[], "http://jaeger:4318/v1/traces");
        goes_to(traces, Some("jaeger:4318/"), &[], "http://jaeger:4318/v1/traces");
        goes_to(Signal::Logs, Some("http://a/b/v1/traces"), &[], "http://a/b/v1/logs");
        goes_to(traces, Some("http://a?key=k/"), &[], "http://a/v1/traces?key=k/");
        goes_to(Signal::Logs, Some("http://a/v1/traces?key=k"), &[], "http://a/v1/logs?key=k");
        goes_to(traces, Some("tempo:4317"), &[], &grpc);
        goes_to(traces, Some("grpcs://a:1"), &[], &format!("https://a:1{}", traces.grpc_path()));
        goes_to(traces, Some("grpc://tempo:4317"), &[("PROTOCOL", "http/protobuf")], &grpc);
        goes_to(
            traces,
            Some("tempo:4317"),
            &[("PROTOCOL", "http/protobuf")],
            "http://tempo:4317/v1/traces",
        );
        goes_to(traces, None, &[("ENDPOINT", "http://a:1")], "http://a:1/v1/traces");
        let exact = [("TRACES_ENDPOINT", "http://a:1/here"), ("ENDPOINT", "http://b:2")];
        goes_to(traces, None, &exact, "http://a:1/here");
        goes_to(Signal::Metrics, None, &exact, "http://b:2/v1/metrics");
        goes_to(traces, Some("http://c:3"), &exact, "http://c:3/v1/traces");
        assert_eq!(destination(traces, None, &[]).unwrap(), None);
    }

    #[test]
    fn credentials_leave_the_machine_in_plaintext_only_on_request() {
        let key = ("HEADERS", "x-api-key=k");
        for (given, variables, scheme, has_notice) in [
            ("tempo:4317", &[][..], "http", false),
            ("tempo:4317", &[("HEADERS", "X-Scope-OrgID=a")], "http", false),
            ("tempo:4317", &[("INSECURE", "false")], "https", false),
            ("tempo:4317", &[key], "https", true),
            ("tempo:4318", &[key], "https", true),
            ("tempo:4318/?token=k", &[], "https", true),
            ("grpc://tempo:4317", &[key], "https", true),
            ("http://tempo:4317", &[key], "http", false),
            ("tempo:4317", &[key, ("INSECURE", "TRUE")], "http", false),
            ("localhost:4317", &[key], "http", true),
        ] {
            let found = destination(Signal::Traces, Some(given), variables).unwrap().unwrap();
            let actual = (found.uri.scheme_str().unwrap(), found.notice.is_some());
            assert_eq!(actual, (scheme, has_notice), "{given} {variables:?}");
        }
    }

    #[test]
    fn configuration_errors_omit_secrets() {
        for (given, variables, expected) in [
            ("ftp://a", &[][..], "ftp"),
            ("http://", &[], "expected"),
            ("http://me:secret@a", &[], "HEADERS"),
            ("http://a", &[("PROTOCOL", "udp")], "udp"),
            ("http://a", &[("TIMEOUT", "soon")], "milliseconds"),
            ("http://a", &[("HEADERS", "authorization")], "missing value"),
            ("http://a", &[("HEADERS", "a b=secret")], "invalid name"),
            ("http://a", &[("HEADERS", "a=b,authorization: Bearer secret")], "header 2"),
            ("http://a", &[("HEADERS", "Basic secret==")], "invalid name"),
            ("me:secret@a:4317", &[], "HEADERS"),
            ("http://me:a/secret @a", &[], "expected"),
            ("ftp://a/?token=secret", &[], "ftp"),
        ] {
            let error = destination(Signal::Traces, Some(given), variables).unwrap_err();
            let message = error.to_string();
            assert!(message.contains(expected), "{given}: {message}");
            assert!(!message.contains("secret"), "{message}");
        }
    }

    #[test]
    fn headers_are_decoded_and_per_signal_ones_win() {
        let variables =
            [("HEADERS", "authorization=Basic%20YQ==, x-org = 7"), ("LOGS_HEADERS", "x-org=8")];
        let found = destination(Signal::Traces, Some("a:1"), &variables).unwrap().unwrap();
        assert_eq!(found.headers["authorization"], "Basic YQ==");
        assert_eq!(found.headers["x-org"], "7");
        let logs = destination(Signal::Logs, Some("a:1"), &variables).unwrap().unwrap();
        assert_eq!(
            (logs.headers.len(), &logs.headers["x-org"]),
            (1, &HeaderValue::from_static("8"))
        );
    }
}
