//! DNS rebinding protection. A web page can point its own host name at 127.0.0.1 and then reach a
//! loopback listener as its own origin. Such a request has that name in `Host` and in `Origin`.
//! SDKs and proxies send no `Origin`, so they may use any host name.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{PoisonError, RwLock};

use hyper::Request;
use hyper::header::{HOST, HeaderMap, HeaderValue, ORIGIN};
use hyper::http::uri::Authority;
use raftlens_http::is_loopback;

/// The host names that browsers may use on a loopback listener.
#[derive(Debug, Default)]
pub(super) struct HostFilter {
    allowed: RwLock<Vec<String>>,
    refused: AtomicU64,
}

impl HostFilter {
    pub(super) fn allow(&self, host: &str) {
        self.allowed.write().unwrap_or_else(PoisonError::into_inner).push(without_port(host));
    }

    /// Whether to serve a request on a loopback listener. Refusals are counted.
    pub(super) fn admits<B>(&self, request: &Request<B>) -> bool {
        let headers = request.headers();
        if !headers.contains_key(ORIGIN) || local_origin(headers).is_some() {
            return true;
        }
        let host = request.uri().host().or_else(|| headers.get(HOST)?.to_str().ok());
        let host = without_port(host.unwrap_or_default());
        let is_admitted = is_loopback(&host)
            || self.allowed.read().unwrap_or_else(PoisonError::into_inner).contains(&host);
        self.refused.fetch_add(u64::from(!is_admitted), Ordering::Relaxed);
        is_admitted
    }

    pub(super) fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }
}

/// The request's origin, if it is this machine. No other web page may write to local files.
pub(super) fn local_origin(headers: &HeaderMap) -> Option<HeaderValue> {
    let origin = headers.get(ORIGIN)?;
    let (_, authority) = origin.to_str().ok()?.split_once("://")?;
    is_loopback(&without_port(authority)).then(|| origin.clone())
}

fn without_port(authority: &str) -> String {
    let parsed = authority.parse::<Authority>();
    parsed.as_ref().map_or(authority, Authority::host).to_ascii_lowercase()
}
