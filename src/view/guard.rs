//! Who may ask for the page. On loopback everybody on this machine, but no other page in their browser;
//! elsewhere whoever has the token.

use std::net::SocketAddr;

use hyper::header::HOST;
use hyper::{HeaderMap, StatusCode, Uri};
use uuid::Uuid;

/// What a request must have.
#[derive(Debug)]
pub(super) struct Guard {
    address: SocketAddr,
    /// None on loopback.
    token: Option<String>,
}

impl Guard {
    pub(super) fn new(address: SocketAddr) -> Guard {
        let token = || Uuid::new_v4().simple().to_string();
        Guard { address, token: (!address.ip().is_loopback()).then(token) }
    }

    /// The page's address, for its reader.
    pub(super) fn url(&self) -> String {
        match &self.token {
            None => format!("http://{}/", self.address),
            Some(token) => format!("http://{}/?token={token}", self.address),
        }
    }

    /// # Errors
    /// What to answer to whoever may not ask.
    pub(super) fn check(&self, uri: &Uri, headers: &HeaderMap) -> Result<(), (StatusCode, String)> {
        let Some(token) = &self.token else {
            // A page from elsewhere may give its own name this machine's address.
            let host = headers.get(HOST).and_then(|it| it.to_str().ok()).unwrap_or("");
            return match is_loopback(host) {
                true => Ok(()),
                false => Err((StatusCode::FORBIDDEN, format!("ask for {}", self.url()))),
            };
        };
        let given = query(uri, "token").unwrap_or_default();
        let is_same = given.len() == token.len()
            // All letters are looked at, so that the time says nothing of them.
            && given.bytes().zip(token.bytes()).fold(0, |sum, (a, b)| sum | (a ^ b)) == 0;
        match is_same {
            true => Ok(()),
            false => {
                let words = "use the whole address that raftlens view printed: it has a token";
                Err((StatusCode::UNAUTHORIZED, words.to_owned()))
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
            .is_ok_and(|it| it.is_loopback())
}

/// A word of the address, decoded.
pub(super) fn query(uri: &Uri, key: &str) -> Option<String> {
    let words = uri.query()?.split('&');
    let value = words.filter_map(|word| word.split_once('=')).find(|(name, _)| *name == key)?.1;
    Some(
        percent_encoding::percent_decode_str(&value.replace('+', " "))
            .decode_utf8_lossy()
            .into_owned(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(guard: &Guard, uri: &str, host: &str) -> Option<StatusCode> {
        let mut headers = HeaderMap::new();
        headers.insert(HOST, host.parse().unwrap());
        guard.check(&uri.parse().unwrap(), &headers).err().map(|(status, _)| status)
    }

    #[test]
    fn on_loopback_only_names_of_this_machine_are_answered() {
        let guard = Guard::new("127.0.0.1:7238".parse().unwrap());
        assert_eq!(guard.url(), "http://127.0.0.1:7238/");
        for host in ["127.0.0.1:7238", "localhost:7238", "LOCALHOST", "[::1]:7238", "127.0.0.1"] {
            assert_eq!(asked(&guard, "/", host), None, "{host}");
        }
        for host in ["example.org", "example.org:7238", "localhost.example.org", ""] {
            assert_eq!(asked(&guard, "/", host), Some(StatusCode::FORBIDDEN), "{host}");
        }
    }

    #[test]
    fn elsewhere_a_token_is_needed() {
        let guard = Guard::new("192.0.2.1:7238".parse().unwrap());
        let url = guard.url();
        let (_, query) = url.split_once('?').unwrap();
        assert_eq!(asked(&guard, &format!("/api/work?{query}"), "192.0.2.1:7238"), None);
        for uri in ["/", "/?token=", "/?token=00000000000000000000000000000000"] {
            assert_eq!(
                asked(&guard, uri, "192.0.2.1:7238"),
                Some(StatusCode::UNAUTHORIZED),
                "{uri}"
            );
        }
    }

    #[test]
    fn words_of_addresses_are_decoded() {
        let uri: Uri = "/api/chart?open=GET+%2Fcart%C3%A9&x=%zz".parse().unwrap();
        assert_eq!(query(&uri, "open").unwrap(), "GET /carté");
        assert_eq!(query(&uri, "x").unwrap(), "%zz");
        assert_eq!(query(&uri, "y"), None);
    }
}
