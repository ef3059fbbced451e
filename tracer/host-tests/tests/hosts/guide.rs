//! The block of `docs/one-line.md` on axum compiles.
#![allow(dead_code, reason = "only compiled")]

use axum::Router;
use axum::extract::MatchedPath;
use axum::http::Request;
use tower_http::trace::TraceLayer;
use tracing::info_span;

#[rustfmt::skip]
fn traced(router: Router) -> Router {
    router.layer(
        TraceLayer::new_for_http().make_span_with(|request: &Request<_>| {
            let matched_path = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
            info_span!("request", method = ?request.method(), matched_path)
        })
    )
}
