//! The OTLP/HTTP client, which rejects HTML responses. The Jaeger UI's port responds with a page
//! and status 200, which would lose the spans silently.

use std::io::Read as _;
use std::pin::Pin;
use std::time::Duration;

use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use raftlens_http::header::HeaderName;
use raftlens_http::{BlockingClient, Certificates, Options};

/// Maximum number of response bytes read.
const MAX_RESPONSE_BYTES: u64 = 1 << 20;
const CONTENT_TYPE: &str = "content-type";

/// An HTTP client that treats a web page as a failed export.
#[derive(Debug)]
pub(super) struct CheckedClient {
    client: BlockingClient,
    /// The headers that are for another origin.
    withheld: Vec<HeaderName>,
}

impl CheckedClient {
    pub(super) fn new(
        certificates: Option<Certificates>,
        withheld: Vec<HeaderName>,
        timeout: Duration,
    ) -> Result<CheckedClient, String> {
        let options = Options { certificates, is_http2: false, uses_proxy: true };
        let client = BlockingClient::new(&options, timeout).map_err(|error| error.to_string())?;
        Ok(CheckedClient { client, withheld })
    }
}

/// The boxed future that the trait's macro expands to.
type Sending<'a> = Pin<Box<dyn Future<Output = Result<Response<Bytes>, HttpError>> + Send + 'a>>;

impl HttpClient for CheckedClient {
    fn send_bytes<'life, 'sending>(&'life self, mut request: Request<Bytes>) -> Sending<'sending>
    where
        'life: 'sending,
        Self: 'sending,
    {
        Box::pin(async move {
            for name in &self.withheld {
                request.headers_mut().remove(name);
            }

            let (head, body) = self.client.send(request)?.into_parts();
            let mut bytes = Vec::new();
            body.take(MAX_RESPONSE_BYTES).read_to_end(&mut bytes)?;
            let response = Response::from_parts(head, Bytes::from(bytes));
            match is_html_response(&response) {
                true => Err(
                    "the response is a web page, not OTLP; Jaeger and collectors receive OTLP/HTTP \
                     on port 4318, and 16686 is the Jaeger UI"
                        .into(),
                ),
                false => Ok(response),
            }
        })
    }
}

fn is_html_response(response: &Response<Bytes>) -> bool {
    let kind = response.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let is_html = kind.is_some_and(|kind| kind.trim_start().starts_with("text/html"));
    response.status().is_success() && (is_html || response.body().starts_with(b"<"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response_with(kind: &str, body: &'static [u8]) -> Response<Bytes> {
        let response = Response::builder().header(CONTENT_TYPE, kind);
        response.body(Bytes::from_static(body)).expect("a response")
    }

    #[test]
    fn html_responses_are_detected() {
        assert!(is_html_response(&response_with("text/html; charset=utf-8", b"")));
        assert!(is_html_response(&response_with("application/octet-stream", b"<!doctype html>")));
        assert!(!is_html_response(&response_with("application/x-protobuf", b"")));
        assert!(!is_html_response(&response_with("application/json", b"{}")));
    }
}
