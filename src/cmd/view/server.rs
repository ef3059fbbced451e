//! The routes of the page and of its data API.

use std::sync::{Arc, Mutex, PoisonError};

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{Html, IntoResponse as _, Response};
use axum::routing::{MethodRouter, get};
use raftlens_viz::page::{METRICS_SHELL, Page, SHELL};
use serde::Deserialize;

use super::metrics::MetricsSource;
use super::serve::Shared;
use crate::output::{MAX_PAGE_BYTES, redaction};

struct Server {
    page: Shared,
    metrics: Option<MetricsSource>,
    /// Response cache, keyed by path and page version.
    cache: Mutex<Vec<(&'static str, u64, Bytes)>>,
}

/// The query parameters of all routes.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Parameters {
    /// The version of the page that the browser has.
    version: String,
    values: String,
    open: String,
    finding: String,
    id: String,
    /// The period of the metrics, in milliseconds since the Unix epoch.
    since: String,
    until: String,
}

/// One request.
struct Call<'a> {
    server: &'a Server,
    page: &'a Page,
    query: Parameters,
}

/// Returns the routes of a page, or of that of `metrics`.
pub(super) fn routes(page: Shared, metrics: Option<MetricsSource>) -> Router {
    let shell = if metrics.is_some() { METRICS_SHELL } else { SHELL };
    Router::new()
        .route("/", get(Html(shell)))
        .route("/api/metrics", route(|call| call.metrics()))
        .route(
            "/api/overview",
            route(|call| call.if_changed(|| call.cached("overview", Page::overview))),
        )
        .route("/api/all", route(|call| call.if_changed(|| call.all())))
        .route("/api/work", route(|call| call.cached("work", Page::work)))
        .route("/api/values", route(|call| call.cached("values", Page::values)))
        .route("/api/chart", route(|call| json_if_found(call.page.chart(&call.query.open))))
        .route("/api/incident", route(|call| call.incident()))
        .route("/api/timeline", route(|call| json_if_found(call.page.timeline(&call.query.id))))
        .route("/report.html", route(|call| call.file()))
        .with_state(Arc::new(Server { page, metrics, cache: Mutex::default() }))
}

/// Makes a route of a function. Serializing a large page is slow, and must not block other requests.
fn route(respond: fn(&Call<'_>) -> Response) -> MethodRouter<Arc<Server>> {
    get(move |State(server): State<Arc<Server>>, Query(query)| async move {
        let response = tokio::task::spawn_blocking(move || {
            let page = server.page.read().unwrap_or_else(PoisonError::into_inner);
            respond(&Call { server: &server, page: &page, query })
        });
        response.await.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
    })
}

impl Call<'_> {
    fn if_changed(&self, respond: impl FnOnce() -> Response) -> Response {
        if self.query.version == self.page.version().to_string() {
            return StatusCode::NO_CONTENT.into_response();
        }
        respond()
    }

    /// One response, so that all rows belong to the same version.
    fn all(&self) -> Response {
        let values = if self.query.values.is_empty() { "null".into() } else { self.page.values() };
        let (overview, work) = (self.page.overview(), self.page.work());
        json(format!("{{\"overview\":{overview},\"work\":{work},\"values\":{values}}}").into())
    }

    fn incident(&self) -> Response {
        json_if_found(self.page.incident(self.query.finding.parse().unwrap_or(0)))
    }

    fn file(&self) -> Response {
        let name = [(CONTENT_DISPOSITION, "attachment; filename=\"report.html\"")];
        match self.page.file(MAX_PAGE_BYTES) {
            Ok(file) => (name, Html(file)).into_response(),
            Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
        }
    }

    fn metrics(&self) -> Response {
        let Some(source) = &self.server.metrics else { return json_if_found(None) };
        let period_ms = self.query.since.parse().ok().zip(self.query.until.parse().ok());

        match source.json(period_ms.map(|(since, until)| since..until)) {
            Ok(content) => json(content.into()),
            Err(error) => {
                let message = redaction::selected().text(&format!("{error:#}")).to_string();
                (StatusCode::BAD_GATEWAY, message).into_response()
            }
        }
    }

    /// Serializes a response once per page version.
    fn cached(&self, name: &'static str, write: fn(&Page) -> String) -> Response {
        let version = self.page.version();
        let mut written = self.server.cache.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((.., known)) = written.iter().find(|it| (it.0, it.1) == (name, version)) {
            return json(known.clone());
        }

        let bytes = Bytes::from(write(self.page));
        written.retain(|entry| entry.0 != name);
        written.push((name, version, bytes.clone()));
        json(bytes)
    }
}

fn json(content: Bytes) -> Response {
    ([(CONTENT_TYPE, "application/json")], content).into_response()
}

fn json_if_found(content: Option<String>) -> Response {
    match content {
        Some(content) => json(content.into()),
        None => (StatusCode::NOT_FOUND, "not found").into_response(),
    }
}
