//! Parses the text of an endpoint, and chooses its scheme and path.

use hyper::Uri;
use hyper::http::uri::{Authority, Scheme};

use super::environment::PREFIX;
use super::signal::Signal;
use crate::is_loopback;

const EXPECTED: &str =
    "expected a URL such as http://127.0.0.1:4318, or http://127.0.0.1:4317 for gRPC";

/// The scheme as the user wrote it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WrittenScheme {
    None,
    /// `http://` or `https://`.
    Http,
    /// `grpc://` or `grpcs://`.
    Grpc,
}

/// A parsed endpoint.
pub(super) struct Address {
    pub(super) written_scheme: WrittenScheme,
    pub(super) is_tls: bool,
    pub(super) authority: Authority,
    /// Empty for the root.
    pub(super) path: String,
    /// Empty, or with its `?`.
    pub(super) query: String,
}

impl Address {
    /// Parses a URL, or a host and port.
    pub(super) fn parse(text: &str) -> Result<Address, String> {
        let (written_scheme, url) = match text.split_once("://") {
            None => (WrittenScheme::None, format!("http://{text}")),
            Some(("grpc", rest)) => (WrittenScheme::Grpc, format!("http://{rest}")),
            Some(("grpcs", rest)) => (WrittenScheme::Grpc, format!("https://{rest}")),
            Some(_) => (WrittenScheme::Http, text.to_owned()),
        };

        let uri: Uri = url.parse().map_err(|error| format!("{error}; {EXPECTED}"))?;
        let (Some(scheme), Some(authority)) = (uri.scheme(), uri.authority()) else {
            return Err(EXPECTED.to_owned());
        };
        if *scheme != Scheme::HTTP && *scheme != Scheme::HTTPS {
            return Err(format!("unsupported scheme {scheme}; {EXPECTED}"));
        }

        Ok(Address {
            written_scheme,
            is_tls: *scheme == Scheme::HTTPS,
            authority: authority.clone(),
            path: if uri.path() == "/" { String::new() } else { uri.path().to_owned() },
            query: uri.query().map(|query| format!("?{query}")).unwrap_or_default(),
        })
    }

    /// Selects TLS if `insecure` is false and there is no scheme, or if credentials would otherwise
    /// leave this machine in plaintext without the user's consent. Returns a notice if credentials are
    /// involved in the choice.
    pub(super) fn choose_scheme(
        &mut self,
        insecure: Option<bool>,
        has_credentials: bool,
    ) -> Option<String> {
        if self.written_scheme == WrittenScheme::None && insecure == Some(false) {
            self.is_tls = true;
        }
        let is_explicit = self.written_scheme == WrittenScheme::Http || insecure == Some(true);
        if self.is_tls || is_explicit || !has_credentials {
            return None;
        }

        let authority = &self.authority;
        if is_loopback(authority.host()) {
            return Some(format!(
                "sending credentials without TLS to {authority}, which is this machine; use \
                 https:// for TLS"
            ));
        }
        self.is_tls = true;
        Some(format!(
            "using TLS for {authority} because credentials are sent; for plaintext, use http:// or \
             set {PREFIX}INSECURE=true"
        ))
    }

    /// Appends the path of `signal`, in place of that of any signal.
    pub(super) fn append_path(&mut self, signal: Signal) {
        let path = self.path.trim_end_matches('/');
        let base = Signal::ALL.iter().find_map(|known| path.strip_suffix(known.http_path));
        self.path = format!("{}{}", base.unwrap_or(path), signal.http_path);
    }

    /// Whether it has the host and the port of `other`, and does not replace its TLS by plaintext.
    pub(super) fn has_origin_of(&self, other: &Address) -> bool {
        let port =
            |it: &Address| it.authority.port_u16().unwrap_or(if it.is_tls { 443 } else { 80 });
        let is_plaintext = self.written_scheme == WrittenScheme::Http && !self.is_tls;

        self.authority.host().eq_ignore_ascii_case(other.authority.host())
            && port(self) == port(other)
            && !(is_plaintext && other.is_tls)
    }

    /// Returns the scheme and the authority.
    pub(super) fn origin(&self) -> String {
        let scheme = if self.is_tls { "https" } else { "http" };
        format!("{scheme}://{}", self.authority)
    }
}
