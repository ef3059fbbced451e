//! HTTP server for the page and its data API.

use std::convert::Infallible;
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{
    CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName,
    HeaderValue, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use raftlens_viz::page::{METRICS_SHELL, Page, SHELL};
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

use super::guard::{Guard, query};
use super::metrics::MetricsSource;
use super::serve::Shared;
use crate::output::{MAX_PAGE_BYTES, redaction};

/// Connection limit; further connections wait.
const MAX_CONNECTIONS: usize = 64;
const JSON: &str = "application/json";
const HTML: &str = "text/html; charset=utf-8";

type HttpResponse = Response<Full<Bytes>>;

struct Server {
    page: Shared,
    metrics: Option<MetricsSource>,
    guard: Guard,
    /// Response cache, keyed by path and page version.
    cache: Mutex<Vec<(&'static str, u64, Bytes)>>,
}

/// Serves the page until cancelled.
pub(super) async fn serve(
    listener: TcpListener,
    page: Shared,
    metrics: Option<MetricsSource>,
    guard: Guard,
) {
    let server = Arc::new(Server { page, metrics, guard, cache: Mutex::default() });
    let connections = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    loop {
        let Ok(permit) = Arc::clone(&connections).acquire_owned().await else { return };
        let Ok((stream, _)) = listener.accept().await else {
            // A transient error, such as too many open files.
            tokio::time::sleep(Duration::from_millis(50)).await;
            continue;
        };
        let server = Arc::clone(&server);
        tokio::spawn(async move {
            let response = service_fn(|request| answer(Arc::clone(&server), request));
            let mut http = hyper::server::conn::http1::Builder::new();
            http.timer(TokioTimer::new()).header_read_timeout(Duration::from_secs(30));
            // Ignore clients that disconnect mid-request.
            let _ = http.serve_connection(TokioIo::new(stream), response).await;
            drop(permit);
        });
    }
}

async fn answer(
    server: Arc<Server>,
    request: Request<Incoming>,
) -> Result<HttpResponse, Infallible> {
    let respond = move || server.respond(&request);
    // Serializing a large page is slow and must not block other requests.
    let response = tokio::task::spawn_blocking(respond).await;
    Ok(response
        .unwrap_or_else(|_| plain(StatusCode::INTERNAL_SERVER_ERROR, "internal server error")))
}

impl Server {
    fn respond(&self, request: &Request<Incoming>) -> HttpResponse {
        if let Err((status, message)) = self.guard.check(request.uri(), request.headers()) {
            return plain(status, &message);
        }
        if request.method() != Method::GET {
            return plain(StatusCode::METHOD_NOT_ALLOWED, "only GET is supported");
        }
        let page = self.page.read().unwrap_or_else(PoisonError::into_inner);
        let param = |key: &str| query(request.uri(), key).unwrap_or_default();
        match request.uri().path() {
            "/" => body(HTML, if self.metrics.is_some() { METRICS_SHELL } else { SHELL }),
            "/api/metrics" => {
                let period_ms = param("since").parse().ok().zip(param("until").parse().ok());
                self.metrics(period_ms.map(|(since, until)| since..until))
            }
            "/api/overview" | "/api/all" if param("version") == page.version().to_string() => {
                plain(StatusCode::NO_CONTENT, "")
            }
            "/api/overview" => self.cached("overview", &page, Page::overview),
            "/api/work" => self.cached("work", &page, Page::work),
            "/api/values" => self.cached("values", &page, Page::values),
            // One response, so that all rows belong to the same version.
            "/api/all" => {
                let values = if param("values").is_empty() { "null".into() } else { page.values() };
                let (overview, work) = (page.overview(), page.work());
                let all =
                    format!("{{\"overview\":{overview},\"work\":{work},\"values\":{values}}}");
                body(JSON, all)
            }
            "/api/chart" => json_or_not_found(page.chart(&param("open"))),
            "/api/incident" => {
                json_or_not_found(page.incident(param("finding").parse().unwrap_or(0)))
            }
            "/api/timeline" => json_or_not_found(page.timeline(&param("id"))),
            "/report.html" => match page.file(MAX_PAGE_BYTES) {
                Err(error) => plain(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
                Ok(file) => {
                    let mut response = body(HTML, file);
                    let name = HeaderValue::from_static("attachment; filename=\"report.html\"");
                    response.headers_mut().insert(CONTENT_DISPOSITION, name);
                    response
                }
            },
            _ => plain(StatusCode::NOT_FOUND, "not found"),
        }
    }

    fn metrics(&self, period_ms: Option<Range<u64>>) -> HttpResponse {
        match self.metrics.as_ref().map(|source| source.json(period_ms)) {
            Some(Ok(json)) => body(JSON, json),
            Some(Err(error)) => {
                plain(StatusCode::BAD_GATEWAY, &redaction::selected().text(&format!("{error:#}")))
            }
            None => plain(StatusCode::NOT_FOUND, "not found"),
        }
    }

    /// Serializes a response once per page version.
    fn cached(
        &self,
        name: &'static str,
        page: &Page,
        write: impl Fn(&Page) -> String,
    ) -> HttpResponse {
        let mut written = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let known = written.iter().find(|entry| (entry.0, entry.1) == (name, page.version()));
        if let Some((.., known)) = known {
            return body(JSON, known.clone());
        }
        written.retain(|entry| entry.0 != name);
        let bytes = Bytes::from(write(page));
        written.push((name, page.version(), bytes.clone()));
        body(JSON, bytes)
    }
}

fn json_or_not_found(json: Option<String>) -> HttpResponse {
    match json {
        Some(json) => body(JSON, json),
        None => plain(StatusCode::NOT_FOUND, "not found"),
    }
}

fn plain(status: StatusCode, message: &str) -> HttpResponse {
    let mut response = body("text/plain; charset=utf-8", message.to_owned());
    *response.status_mut() = status;
    response
}

fn body(kind: &'static str, content: impl Into<Bytes>) -> HttpResponse {
    let mut response = Response::new(Full::new(content.into()));
    // The page carries its own CSP; this header also forbids framing.
    let headers: [(HeaderName, &str); 5] = [
        (CONTENT_TYPE, kind),
        (CONTENT_SECURITY_POLICY, "frame-ancestors 'none'"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (REFERRER_POLICY, "no-referrer"),
        (CACHE_CONTROL, "no-store"),
    ];
    for (name, value) in headers {
        if let Ok(value) = HeaderValue::from_str(value) {
            response.headers_mut().insert(name, value);
        }
    }
    response
}
