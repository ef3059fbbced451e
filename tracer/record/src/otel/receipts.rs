//! The OTLP/HTTP client, which rejects HTML responses. The Jaeger UI's port responds with a page
//! and status 200, which would lose the spans silently.

use std::pin::Pin;
use std::time::Duration;

use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use reqwest::blocking::Client;

/// The specification's default export timeout.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
const CONTENT_TYPE: &str = "content-type";

/// An HTTP client that treats a web page as a failed export.
#[derive(Debug)]
pub(super) struct CheckedClient(Client);

impl CheckedClient {
    pub(super) fn new(timeout: Option<Duration>) -> Result<CheckedClient, String> {
        let client = Client::builder().timeout(timeout.unwrap_or(DEFAULT_TIMEOUT)).build();
        client.map(CheckedClient).map_err(|error| error.to_string())
    }
}

/// The boxed future that the trait's macro expands to.
type Sending<'a> = Pin<Box<dyn Future<Output = Result<Response<Bytes>, HttpError>> + Send + 'a>>;

impl HttpClient for CheckedClient {
    fn send_bytes<'life, 'sending>(&'life self, request: Request<Bytes>) -> Sending<'sending>
    where
        'life: 'sending,
        Self: 'sending,
    {
        Box::pin(async move {
            let response = self.0.send_bytes(request).await?;
            match is_page(&response) {
                true => Err(
                    "a web page answered, which takes no spans; Jaeger and collectors take them \
                             at port 4318 (OTLP over HTTP), and Jaeger's pages are at 16686"
                        .into(),
                ),
                false => Ok(response),
            }
        })
    }
}

fn is_page(response: &Response<Bytes>) -> bool {
    let kind = response.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let says_so = kind.is_some_and(|kind| kind.trim_start().starts_with("text/html"));
    response.status().is_success() && (says_so || response.body().starts_with(b"<"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(kind: &str, body: &'static [u8]) -> Response<Bytes> {
        let response = Response::builder().header(CONTENT_TYPE, kind);
        response.body(Bytes::from_static(body)).expect("a response")
    }

    #[test]
    fn html_responses_are_detected() {
        assert!(is_page(&answer("text/html; charset=utf-8", b"")));
        assert!(is_page(&answer("application/octet-stream", b"<!doctype html>")));
        assert!(!is_page(&answer("application/x-protobuf", b"")));
        assert!(!is_page(&answer("application/json", b"{}")));
    }
}
