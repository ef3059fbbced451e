//! HTTP server for the page and its data API.

use std::convert::Infallible;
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
use raftlens_viz::page::{Page, SHELL};
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

use super::Shared;
use super::guard::{Guard, query};
use crate::output::MAX_PAGE_BYTES;

/// Connection limit; further connections wait.
const MAX_CONNECTIONS: usize = 64;
const JSON: &str = "application/json";
const HTML: &str = "text/html; charset=utf-8";

type Answer = Response<Full<Bytes>>;

struct Server {
    page: Shared,
    guard: Guard,
    /// Response cache, keyed by path and page version.
    written: Mutex<Vec<(&'static str, u64, Bytes)>>,
}

/// Serves the page until cancelled.
pub(super) async fn serve(listener: TcpListener, page: Shared, guard: Guard) {
    let server = Arc::new(Server { page, guard, written: Mutex::default() });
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
            let answer = service_fn(|request| answer(Arc::clone(&server), request));
            let mut http = hyper::server::conn::http1::Builder::new();
            http.timer(TokioTimer::new()).header_read_timeout(Duration::from_secs(30));
            // Ignore clients that disconnect mid-request.
            let _ = http.serve_connection(TokioIo::new(stream), answer).await;
            drop(permit);
        });
    }
}

async fn answer(server: Arc<Server>, request: Request<Incoming>) -> Result<Answer, Infallible> {
    let respond = move || server.respond(&request);
    // Serializing a large page is slow and must not block other requests.
    let answer = tokio::task::spawn_blocking(respond).await;
    Ok(answer.unwrap_or_else(|_| plain(StatusCode::INTERNAL_SERVER_ERROR, "internal server error")))
}

impl Server {
    fn respond(&self, request: &Request<Incoming>) -> Answer {
        if let Err((status, words)) = self.guard.check(request.uri(), request.headers()) {
            return plain(status, &words);
        }
        if request.method() != Method::GET {
            return plain(StatusCode::METHOD_NOT_ALLOWED, "only GET is supported");
        }
        let page = self.page.read().unwrap_or_else(PoisonError::into_inner);
        let word = |key: &str| query(request.uri(), key).unwrap_or_default();
        match request.uri().path() {
            "/" => body(HTML, SHELL),
            "/api/overview" | "/api/all" if word("version") == page.version().to_string() => {
                plain(StatusCode::NO_CONTENT, "")
            }
            "/api/overview" => self.once("overview", &page, Page::overview),
            "/api/work" => self.once("work", &page, Page::work),
            "/api/values" => self.once("values", &page, Page::values),
            // One response, so that all rows belong to the same version.
            "/api/all" => {
                let values = if word("values").is_empty() { "null".into() } else { page.values() };
                let (overview, work) = (page.overview(), page.work());
                let all =
                    format!("{{\"overview\":{overview},\"work\":{work},\"values\":{values}}}");
                body(JSON, all)
            }
            "/api/chart" => found(page.chart(&word("open"))),
            "/api/timeline" => found(page.timeline(&word("id"))),
            "/report.html" => match page.file(MAX_PAGE_BYTES) {
                Err(error) => plain(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
                Ok(file) => {
                    let mut answer = body(HTML, file);
                    let name = HeaderValue::from_static("attachment; filename=\"report.html\"");
                    answer.headers_mut().insert(CONTENT_DISPOSITION, name);
                    answer
                }
            },
            _ => plain(StatusCode::NOT_FOUND, "not found"),
        }
    }

    /// Serializes a response once per page version.
    fn once(&self, name: &'static str, page: &Page, write: impl Fn(&Page) -> String) -> Answer {
        let mut written = self.written.lock().unwrap_or_else(PoisonError::into_inner);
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

fn found(json: Option<String>) -> Answer {
    match json {
        Some(json) => body(JSON, json),
        None => plain(StatusCode::NOT_FOUND, "not found"),
    }
}

fn plain(status: StatusCode, words: &str) -> Answer {
    let mut answer = body("text/plain; charset=utf-8", words.to_owned());
    *answer.status_mut() = status;
    answer
}

fn body(kind: &'static str, content: impl Into<Bytes>) -> Answer {
    let mut answer = Response::new(Full::new(content.into()));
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
            answer.headers_mut().insert(name, value);
        }
    }
    answer
}
