//! Reads traces from a running Jaeger, through its query service (port 16686).
//!
//! ```no_run
//! use raftlens_net::internal::live::JaegerQuery;
//!
//! # fn main() -> Result<(), raftlens_net::internal::live::LiveError> {
//! let query: JaegerQuery = "jaeger:http://127.0.0.1:16686?service=store-1&lookback=10m".parse()?;
//! let fetched = query.fetch()?;
//! println!("{} spans", fetched.report.traces.spans.len());
//! # Ok(())
//! # }
//! ```
//!
//! # Parameters
//!
//! | name | meaning | default |
//! |---|---|---|
//! | `service` | the service's name; needed unless `traceID` is there; may be repeated | |
//! | `operation` | the name of a span | any |
//! | `lookback` | how far back a span may have started, e.g. `90s`, `15m`, `2h`, `3d` | `1h` |
//! | `start`, `end` | the period instead, in microseconds since the Unix epoch | |
//! | `limit` | maximum number of traces per service | 1000 |
//! | `minDuration`, `maxDuration` | how long a span took, e.g. `500us`, `20ms` | any |
//! | `tags` | `key=value` that a span must have; may be repeated | any |
//! | `traceID` | this trace and no search; may be repeated | |
//! | `api` | `v3` or `legacy` | `v3` if it is there |
//! | `timeout` | response timeout | `60s` |
//!
//! The address of a trace, a comparison or a search in the Jaeger UI is a query too.
//!
//! `https://` uses the system trust store, or `RAFTLENS_JAEGER_CERTIFICATE`; for mutual TLS there are
//! `RAFTLENS_JAEGER_CLIENT_CERTIFICATE` and `RAFTLENS_JAEGER_CLIENT_KEY`. A user and password in the
//! URL become basic authentication.
//!
//! # The two Jaeger APIs
//!
//! - `v3` returns OTLP JSON, with everything that Jaeger stored. It supports `tags` only since
//!   Jaeger 2.19, so a query with tags uses `legacy` unless `api=v3` is set.
//! - `legacy` is the API of the Jaeger UI. It truncates span and event times to microseconds, omits
//!   flags, and keeps only the target of a link, so `link.kind` is lost unless the span carries
//!   raftlens' own tags (see [`format`](mod@raftlens_formats::internal::format)). Everything else
//!   round-trips.
//!
//! Both are queried for raw spans, without Jaeger's clock skew adjustment.
//!
//! The client is blocking; do not call it from an async runtime thread.

use raftlens_http::Url;

mod browser;
pub(crate) mod client;
mod error;
mod export;
mod export_error;
pub(crate) mod gather;
pub(crate) mod http;
mod query;
pub(crate) mod time;

pub use client::Fetched;
pub use error::LiveError;
pub use export::{OtlpSender, SendProgress};
pub use export_error::SendError;
pub use query::{Api, JaegerQuery};

/// Prefix that marks an input as a Jaeger URL instead of a file.
pub const SCHEME: &str = "jaeger:";
/// Prefix that marks an input as a ClickHouse URL instead of a file.
pub const CLICKHOUSE_SCHEME: &str = "clickhouse:";
/// Prefix that marks an input as a Tempo URL instead of a file.
pub const TEMPO_SCHEME: &str = "tempo:";
/// Prefix that marks an input as a Prometheus URL instead of a file.
pub const PROMETHEUS_SCHEME: &str = "prometheus:";

/// Parses an address if it is that of a `/metrics` page.
pub fn dump_url(address: &str) -> Option<Url> {
    let url = Url::parse(address).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
    url.path().trim_end_matches('/').ends_with("/metrics").then_some(url)
}
