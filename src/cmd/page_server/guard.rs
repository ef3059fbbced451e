//! Access control for the page. On loopback it allows any local client but not other websites in
//! the browser; on other addresses, and for a page that writes files, it requires a token.

use std::net::SocketAddr;

use axum::extract::Query;
use axum::http::header::{HOST, ORIGIN};
use axum::http::{HeaderMap, StatusCode, Uri};
use serde::Deserialize;
use uuid::Uuid;

/// Who may use a server on loopback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// Any program on this machine.
    Local,
    /// Only the page at the printed URL. Other users of the machine do not have its token.
    OwnPage,
}

/// The access policy of a server.
#[derive(Debug)]
pub(super) struct Guard {
    address: SocketAddr,
    access: Access,
    /// `None` for local access on loopback.
    token: Option<String>,
}

#[derive(Default, Deserialize)]
struct Credentials {
    token: String,
}

impl Guard {
    pub(super) fn new(address: SocketAddr, access: Access) -> Guard {
        let token = || Uuid::new_v4().simple().to_string();
        let needs_token = access == Access::OwnPage || !address.ip().is_loopback();
        Guard { address, access, token: needs_token.then(token) }
    }

    /// The page's URL, including the token if there is one.
    pub(super) fn url(&self) -> String {
        match &self.token {
            None => format!("http://{}/", self.address),
            Some(token) => format!("http://{}/?token={token}", self.address),
        }
    }

    /// # Errors
    /// The status and message for a denied request.
    pub(super) fn check(&self, uri: &Uri, headers: &HeaderMap) -> Result<(), (StatusCode, String)> {
        // Check the `Host` header to prevent DNS rebinding.
        let host = headers.get(HOST).and_then(|value| value.to_str().ok()).unwrap_or("");
        if self.address.ip().is_loopback() && !is_loopback(host) {
            let message = format!("unexpected Host header; use http://{}/", self.address);
            return Err((StatusCode::FORBIDDEN, message));
        }

        let is_foreign =
            headers.get(ORIGIN).is_some_and(|origin| *origin != format!("http://{host}"));
        if self.access == Access::OwnPage && is_foreign {
            return Err((StatusCode::FORBIDDEN, "only the page itself may ask".to_owned()));
        }

        let Some(token) = &self.token else { return Ok(()) };
        let Query(Credentials { token: given }) = Query::try_from_uri(uri).unwrap_or_default();
        let is_same = given.len() == token.len()
            // Constant-time comparison, to avoid a timing side channel.
            && given.bytes().zip(token.bytes()).fold(0, |sum, (a, b)| sum | (a ^ b)) == 0;
        match is_same {
            true => Ok(()),
            false => {
                let message = "missing or wrong token; use the full URL that raftlens printed";
                Err((StatusCode::UNAUTHORIZED, message.to_owned()))
            }
        }
    }
}

fn is_loopback(host: &str) -> bool {
    if let Ok(address) = host.parse::<SocketAddr>() {
        return address.ip().is_loopback();
    }
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    name.eq_ignore_ascii_case("localhost")
        || name
            .trim_matches(['[', ']'])
            .parse::<std::net::IpAddr>()
            .is_ok_and(|ip| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status_of(guard: &Guard, uri: &str, host: &str) -> Option<StatusCode> {
        let mut headers = HeaderMap::new();
        headers.insert(HOST, host.parse().unwrap());
        guard.check(&uri.parse().unwrap(), &headers).err().map(|(status, _)| status)
    }

    #[test]
    fn loopback_accepts_only_local_host_headers() {
        let guard = Guard::new("127.0.0.1:7238".parse().unwrap(), Access::Local);
        assert_eq!(guard.url(), "http://127.0.0.1:7238/");
        for host in ["127.0.0.1:7238", "localhost:7238", "LOCALHOST", "[::1]:7238", "127.0.0.1"] {
            assert_eq!(status_of(&guard, "/", host), None, "{host}");
        }
        for host in ["example.org", "example.org:7238", "localhost.example.org", ""] {
            assert_eq!(status_of(&guard, "/", host), Some(StatusCode::FORBIDDEN), "{host}");
        }
    }

    #[test]
    fn non_loopback_requires_a_token() {
        let guard = Guard::new("192.0.2.1:7238".parse().unwrap(), Access::Local);
        let url = guard.url();
        let (_, query) = url.split_once('?').unwrap();
        assert_eq!(status_of(&guard, &format!("/api/work?{query}"), "192.0.2.1:7238"), None);
        for uri in ["/", "/?token=", "/?token=00000000000000000000000000000000"] {
            assert_eq!(
                status_of(&guard, uri, "192.0.2.1:7238"),
                Some(StatusCode::UNAUTHORIZED),
                "{uri}"
            );
        }
    }
}
