//! The HTTP client of the OTLP exporter, the forwarder, and the Jaeger, Tempo and ClickHouse
//! sources: hyper over rustls.
//!
//! [`Client`] is async and sends exactly one request. [`BlockingClient`] adds timeouts, redirects,
//! basic authentication and retries. `otlp` resolves OTLP endpoints. This crate is an implementation
//! detail of `raftlens-tracer` and has no stable API.
//!
//! ```
//! let headers = raftlens_http::parse_headers("authorization=Bearer%20secret").expect("valid");
//! assert_eq!(headers["authorization"], "Bearer secret");
//! assert!(headers.keys().all(raftlens_http::is_credential));
//! ```

mod blocking;
mod client;
mod connector;
mod headers;
pub mod otlp;
mod tls;

pub use blocking::{BlockingClient, Body};
pub use client::{Client, Error, Options};
pub use connector::Connector;
pub use headers::{InvalidHeader, is_credential, is_loopback, parse_headers, retry_after};
pub use hyper::body::Bytes;
pub use hyper::{Method, Request, Response, StatusCode, Uri, header};
pub use tls::{Certificates, TlsError};
pub use url::Url;
