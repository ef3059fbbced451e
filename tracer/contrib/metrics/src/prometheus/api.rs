//! Sends queries to Prometheus' HTTP API.

use std::cell::Cell;
use std::io::Read as _;

use raftlens_http::{Body, Response, Url};
use raftlens_net::internal::live::http::{Http, headers};
use serde_json::Value;

use super::{PrometheusError, PrometheusQuery};

/// Prefix of the environment variables for headers and certificates.
const VARIABLES: &str = "RAFTLENS_PROMETHEUS_";
/// Maximum size of a response in bytes: about five million samples.
const RESPONSE_BYTES_MAX: u64 = 128 << 20;
/// A longer URL is sent as a form, in bytes; nginx allows 8 kB for the request line.
const URL_BYTES_MAX: usize = 4_000;
/// The HTTP statuses that ask for credentials.
const DENIED: [u16; 2] = [401, 403];
/// VictoriaMetrics adds this header to every response.
const VICTORIA_HEADER: &str = "x-server-hostname";
/// Within this many seconds before now, it repeats earlier values: its default `-search.latencyOffset`.
const VICTORIA_DELAY_S: u64 = 30;

/// A connection to the server of a query.
pub(super) struct Api<'a> {
    base: &'a Url,
    http: Http,
    has_credentials: bool,
    delay_s: Cell<u64>,
}

impl PrometheusQuery {
    /// Asks the server whether it has Prometheus' API. Credentials are sent only if it demands some.
    /// A server that refuses to say is taken for one, unless there are credentials for a Jaeger.
    pub fn is_served(&self) -> bool {
        let ask = |has_credentials| {
            let api = Api::connect(self, has_credentials).ok()?;
            api.http.get(&api.url("query", &[("query", "1")])).ok()
        };
        let is_denied = |response: &Response<Body>| DENIED.contains(&response.status().as_u16());

        let Some(mut response) = ask(false) else { return false };
        if is_denied(&response) {
            let Some(again) = ask(true) else { return false };
            response = again;
        }
        if is_denied(&response) {
            return headers("RAFTLENS_JAEGER_").is_ok_and(|headers| headers.is_empty());
        }

        let json = serde_json::from_reader::<_, Value>(response.into_body().take(1 << 16));
        json.is_ok_and(|json| json["data"]["resultType"].is_string())
    }
}

impl<'a> Api<'a> {
    /// Prepares a client, with the headers in the environment if `is_authenticated`.
    pub(super) fn connect(
        query: &'a PrometheusQuery,
        is_authenticated: bool,
    ) -> Result<Api<'a>, PrometheusError> {
        let invalid =
            |_| PrometheusError::Address(format!("{VARIABLES}HEADERS is not a list of name=value"));
        let headers = if is_authenticated {
            headers(VARIABLES).map_err(invalid)?
        } else {
            Default::default()
        };

        let has_credentials = !headers.is_empty();
        let http = Http::new(&query.base, VARIABLES, headers, query.timeout).map_err(failed)?;
        Ok(Api { base: &query.base, http, has_credentials, delay_s: Cell::new(0) })
    }

    /// Returns the age of the newest values that the server returns, as far as its responses have shown.
    pub(super) fn delay_s(&self) -> u64 {
        self.delay_s.get()
    }

    fn url(&self, endpoint: &str, parameters: &[(&str, &str)]) -> Url {
        let mut url = self.base.clone();
        url.set_path(&format!("{}/api/v1/{endpoint}", self.base.path().trim_end_matches('/')));
        url.query_pairs_mut().extend_pairs(parameters);
        url
    }

    /// Sends one query, and returns the body of the response.
    pub(super) fn send(
        &self,
        endpoint: &str,
        parameters: &[(&str, &str)],
    ) -> Result<Vec<u8>, PrometheusError> {
        let response = self.request(&self.url(endpoint, parameters)).map_err(failed)?;
        if !response.status().is_success() {
            return Err(self.refusal(response));
        }
        if response.headers().contains_key(VICTORIA_HEADER) {
            self.delay_s.set(VICTORIA_DELAY_S);
        }

        let mut body = Vec::new();
        response.into_body().take(RESPONSE_BYTES_MAX + 1).read_to_end(&mut body).map_err(failed)?;
        if body.len() as u64 > RESPONSE_BYTES_MAX {
            let megabytes = RESPONSE_BYTES_MAX >> 20;
            return Err(failed(format!(
                "a response exceeds {megabytes} MiB; select fewer members with match="
            )));
        }
        Ok(body)
    }

    fn request(&self, url: &Url) -> Result<Response<Body>, raftlens_http::Error> {
        if url.as_str().len() <= URL_BYTES_MAX {
            return self.http.get(url);
        }

        // A read-only proxy may allow nothing but GET.
        let response = self.http.post_form(url)?;
        match response.status().as_u16() {
            403 | 405 | 501 => self.http.get(url),
            _ => Ok(response),
        }
    }

    /// Returns the error in a response, with the next step if credentials are the problem.
    fn refusal(&self, response: Response<Body>) -> PrometheusError {
        let status = response.status();
        let text = self.http.error_text(response.into_body());
        let json: Value = serde_json::from_str(&text).unwrap_or_default();
        let error = format!("HTTP {status}: {}", json["error"].as_str().unwrap_or(text.trim()));

        if !DENIED.contains(&status.as_u16()) {
            return failed(error);
        }
        if self.has_credentials {
            return failed(format!(
                "{error}; check the token and the tenant in {VARIABLES}HEADERS"
            ));
        }

        // An example of a token would be redacted, with the rest of the message.
        failed(format!(
            "{error}; set the header Authorization or X-Scope-OrgID in {VARIABLES}HEADERS, as NAME=VALUE"
        ))
    }
}

pub(super) fn failed(error: impl ToString) -> PrometheusError {
    PrometheusError::Request(error.to_string())
}
