//! The destination of each forwarded signal.

use std::time::Duration;

use hyper::Uri;
use hyper::http::uri::{Authority, Scheme};
use raftlens_http::TlsError;
use raftlens_http::otlp::{ConfigError, Endpoint, Environment, Rules, Variables, process_variable};
use raftlens_model::redact;
use raftlens_net::internal::otlp::Destination;
use raftlens_net::internal::receiver::Signal;

use super::{ForwardError, Forwarding};

/// Default export timeout, from the OpenTelemetry specification.
const TIMEOUT: Duration = Duration::from_secs(10);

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

/// Resolves a signal's destination from `given`, or else from the environment; `None` if neither has
/// an endpoint.
pub(super) fn resolve(
    signal: Signal,
    given: Option<&str>,
    variables: Variables<'_>,
) -> Result<Option<Destination>, DestinationError> {
    let environment = Environment::new(signal.otlp(), variables);
    let redacted = |ConfigError { text, reason, .. }| DestinationError {
        text: redact::endpoint(&text),
        reason,
    };

    let endpoint = Endpoint::resolve(given, Rules::Forwarder, environment).map_err(redacted)?;
    let Some(endpoint) = endpoint else { return Ok(None) };
    Destination::new(endpoint, environment, TIMEOUT).map(Some).map_err(redacted)
}

/// The destination of each signal; always includes traces.
#[derive(Clone, Debug)]
pub(super) struct Destinations(pub(super) Vec<(Signal, Destination)>);

impl Destinations {
    pub(super) fn resolve(forwarding: &Forwarding) -> Result<Destinations, ForwardError> {
        let mut found = Vec::new();
        for signal in Signal::ALL {
            let destination = resolve(signal, forwarding.to.as_deref(), &process_variable)?;
            found.extend(destination.map(|destination| (signal, destination)));
        }
        match found.first() {
            Some((Signal::Traces, _)) => Ok(Destinations(found)),
            _ => Err(ForwardError::Nowhere),
        }
    }

    /// Returns the destination of traces, if another `signal` goes to the same host and port.
    pub(super) fn traces_beside(&self, signal: Signal, own: &Destination) -> Option<&Destination> {
        let (_, traces) = self.0.first().filter(|_| signal != Signal::Traces)?;
        (traces.endpoint.uri.authority() == own.endpoint.uri.authority()).then_some(traces)
    }

    fn trace_uri(&self) -> Option<&Uri> {
        self.0.first().map(|(_, destination)| &destination.endpoint.uri)
    }

    /// Host and port of the trace backend.
    pub(super) fn authority(&self) -> String {
        self.trace_uri().and_then(Uri::authority).map(Authority::to_string).unwrap_or_default()
    }

    pub(super) fn describe(&self) -> String {
        let is_grpc = self.0.first().is_some_and(|(_, destination)| destination.is_grpc());
        let protocol = if is_grpc { "gRPC" } else { "HTTP" };
        format!("{} over {protocol}", self.authority())
    }

    /// Host and port of the trace backend, for DNS lookup.
    pub(super) fn host_and_port(&self) -> Option<(String, u16)> {
        let uri = self.trace_uri()?;
        let host = uri.host()?.trim_matches(['[', ']']).to_owned();
        let default_port = if uri.scheme() == Some(&Scheme::HTTPS) { 443 } else { 80 };
        Some((host, uri.port_u16().unwrap_or(default_port)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn destination(
        signal: Signal,
        given: Option<&str>,
        variables: &[(&str, &str)],
    ) -> Result<Option<Destination>, DestinationError> {
        resolve(signal, given, &|name| {
            let name = name.strip_prefix("OTEL_EXPORTER_OTLP_").unwrap();
            let found = variables.iter().find(|(key, _)| *key == name);
            found.map(|(_, value)| (*value).to_owned())
        })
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
}
