//! Jaeger errors, with suggested fixes.

use std::time::Duration;

use raftlens_formats::FormatError;

/// A failed Jaeger query.
#[derive(Debug, thiserror::Error)]
pub enum LiveError {
    /// The URL is invalid.
    #[error(
        "{address:?} is not a Jaeger URL: {reason}; expected \
         jaeger:http://HOST:16686?service=NAME"
    )]
    Address {
        /// The URL as given.
        address: String,
        /// The reason it is invalid.
        reason: String,
    },
    /// A parameter is unknown.
    #[error("unknown parameter {name:?}; expected one of {}", super::query::PARAMETERS.join(", "))]
    UnknownParameter {
        /// The name.
        name: String,
    },
    /// A parameter value is invalid.
    #[error("{name}={value}: {reason}")]
    BadParameter {
        /// The parameter.
        name: &'static str,
        /// Its value.
        value: String,
        /// The expected form.
        reason: String,
    },
    /// A search needs a service.
    #[error("service=NAME is required, or traceID=HEX for one trace; {}", listed(.services))]
    NoService {
        /// The services that Jaeger knows.
        services: Vec<String>,
    },
    /// Jaeger has no traces of such a service.
    #[error("Jaeger knows no service {service:?}; {}", listed(.services))]
    UnknownService {
        /// The requested service.
        service: String,
        /// The services that Jaeger knows.
        services: Vec<String>,
    },
    /// The service is known, but nothing matches.
    #[error(
        "Jaeger has no trace for this query ({query}); widen it, for instance with a longer lookback"
    )]
    NoTraces {
        /// The query.
        query: String,
    },
    /// The server is unreachable.
    #[error(
        "{address} cannot be reached: {reason}; check that Jaeger runs there and that this is its \
         query port (16686), not an ingestion port; the port of Prometheus is 9090"
    )]
    Unreachable {
        /// The server's address.
        address: String,
        /// The connection error.
        reason: String,
    },
    /// The request timed out.
    #[error("{address} did not respond within {waited:?}; lower limit= or raise timeout=")]
    Timeout {
        /// The server's address.
        address: String,
        /// The timeout that expired.
        waited: Duration,
    },
    /// Jaeger returned an error status.
    #[error("{url} returned {status}: {body}")]
    Status {
        /// The request URL.
        url: String,
        /// The HTTP status code.
        status: u16,
        /// The error message, or the start of the body.
        body: String,
    },
    /// The server is not Jaeger, or lacks the requested API.
    #[error(
        "{url} is not this Jaeger API (the response starts with {found:?}); check the address, and \
         try api=v3 or api=legacy; for Prometheus, pass the address of its UI with any path prefix"
    )]
    NotJaeger {
        /// The request URL.
        url: String,
        /// The start of the body.
        found: String,
    },
    /// The response is malformed.
    #[error("{url}: {source}")]
    Format {
        /// The request URL.
        url: String,
        /// The parse error.
        source: Box<FormatError>,
    },
}

fn listed(services: &[String]) -> String {
    match services {
        [] => "it has no services yet".to_owned(),
        _ => format!("it has {}", services.join(", ")),
    }
}
