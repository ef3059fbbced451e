//! HTTP setup shared by the backends: certificates and headers from the environment.

use std::env;
use std::io::Read;
use std::time::Duration;

use raftlens_http::header::{ACCEPT, CONTENT_TYPE, HeaderMap, HeaderValue};
use raftlens_http::{
    BlockingClient, Body, Bytes, Certificates, Error, InvalidHeader, Method, Options, Request,
    Response, Url, parse_headers,
};
use raftlens_model::redact::mask_echoes;

/// Maximum number of bytes read from an error response.
const MAX_ERROR_BYTES: u64 = 16 << 10;

/// A client for one backend. Throttled requests are retried.
pub struct Http {
    client: BlockingClient,
    headers: HeaderMap,
}

impl Http {
    /// Creates a client without connecting. The certificate variables start with `prefix`.
    pub fn new(
        base: &Url,
        prefix: &'static str,
        headers: HeaderMap,
        timeout: Duration,
    ) -> Result<Http, Error> {
        let load = || Certificates::from_variables(prefix, |name| variable(prefix, name));
        let certificates = (base.scheme() == "https").then(load).transpose()?;
        let options = Options { certificates, ..Options::default() };
        Ok(Http { client: BlockingClient::new(&options, timeout)?.staying_on_host(), headers })
    }

    /// Sends a GET request for JSON.
    pub fn get(&self, url: &Url) -> Result<Response<Body>, Error> {
        let mut request = self.request(url, Bytes::new())?;
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static("application/json"));
        self.client.send_with_retries(request)
    }

    /// Sends a GET request for plain text.
    pub fn get_text(&self, url: &Url) -> Result<Response<Body>, Error> {
        let mut request = self.request(url, Bytes::new())?;
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static("text/plain"));
        self.client.send_with_retries(request)
    }

    /// Sends a POST request that changes nothing on the server.
    pub fn post(&self, url: &Url, body: String) -> Result<Response<Body>, Error> {
        let mut request = self.request(url, body.into())?;
        *request.method_mut() = Method::POST;
        self.client.send_with_retries(request)
    }

    /// Sends the query string of a URL as a form, for a query that changes nothing on the server.
    pub fn post_form(&self, url: &Url) -> Result<Response<Body>, Error> {
        let (form, mut url) = (url.query().unwrap_or_default().to_owned(), url.clone());
        url.set_query(None);

        let mut request = self.request(&url, form.into())?;
        *request.method_mut() = Method::POST;
        let kind = HeaderValue::from_static("application/x-www-form-urlencoded");
        request.headers_mut().insert(CONTENT_TYPE, kind);
        self.client.send_with_retries(request)
    }

    fn request(&self, url: &Url, body: Bytes) -> Result<Request<Bytes>, Error> {
        let request = Request::builder().method(Method::GET).uri(url.as_str()).body(body);
        let mut request = request.map_err(|error| Error::Request(error.to_string()))?;
        request.headers_mut().extend(self.headers.clone());
        Ok(request)
    }

    /// Reads the start of an error response, masking any credentials that the server repeats. A
    /// server may abort the connection after the message, so read errors are ignored.
    pub fn error_text(&self, body: impl Read) -> String {
        let mut bytes = Vec::new();
        let _ = body.take(MAX_ERROR_BYTES).read_to_end(&mut bytes);
        let secrets = self.headers.values().filter(|value| value.is_sensitive());
        mask_echoes(&mut bytes, secrets.map(HeaderValue::as_bytes));
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

/// The headers in the variable `prefix` + `HEADERS`.
pub fn headers(prefix: &str) -> Result<HeaderMap, InvalidHeader> {
    parse_headers(&variable(prefix, "HEADERS").unwrap_or_default())
}

fn variable(prefix: &str, name: &str) -> Option<String> {
    env::var(format!("{prefix}{name}")).ok().filter(|value| !value.trim().is_empty())
}
