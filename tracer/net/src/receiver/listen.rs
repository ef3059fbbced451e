//! Parses listen addresses from a single argument.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs as _};
use std::str::FromStr;

/// The listen addresses; at least one is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Listen {
    /// The gRPC address.
    pub grpc: Option<SocketAddr>,
    /// The HTTP address.
    pub http: Option<SocketAddr>,
}

/// An invalid listen argument.
#[derive(Debug, thiserror::Error)]
#[error(
    "{text:?}: {reason}; expected HOST:PORT for gRPC and after a comma one for HTTP, like \
     127.0.0.1:4317,4318, or grpc=HOST:PORT, or http=HOST:PORT"
)]
pub struct ListenError {
    /// The argument as given.
    pub text: String,
    /// The reason it is invalid.
    pub reason: String,
}

impl FromStr for Listen {
    type Err = ListenError;

    /// Parses `127.0.0.1:4317,4318`: gRPC first, then HTTP, unless prefixed with `grpc=` or
    /// `http=`. A bare port uses the preceding host, initially 127.0.0.1.
    fn from_str(text: &str) -> Result<Self, ListenError> {
        let invalid = |reason: String| ListenError { text: text.to_owned(), reason };
        let mut listen = Listen { grpc: None, http: None };
        let mut host = IpAddr::V4(Ipv4Addr::LOCALHOST);
        for item in text.split(',').map(str::trim) {
            let (protocol, address) = match item.split_once('=') {
                Some(("grpc", address)) => ("grpc", address),
                Some(("http", address)) => ("http", address),
                Some((other, _)) => return Err(invalid(format!("unknown protocol {other}"))),
                None if listen.grpc.is_none() && listen.http.is_none() => ("grpc", item),
                None => ("http", item),
            };
            let address = match address.parse::<u16>() {
                Ok(port) => SocketAddr::new(host, port),
                Err(_) => resolve(address).map_err(invalid)?,
            };
            host = address.ip();
            let slot = if protocol == "grpc" { &mut listen.grpc } else { &mut listen.http };
            if slot.replace(address).is_some() {
                return Err(invalid(format!("two addresses for {protocol}")));
            }
        }
        Ok(listen)
    }
}

fn resolve(address: &str) -> Result<SocketAddr, String> {
    let mut found = address.to_socket_addrs().map_err(|error| format!("{address:?}: {error}"))?;
    found.next().ok_or_else(|| format!("{address:?} does not resolve"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_taken_in_order_or_by_name() {
        let at = |text: &str| text.parse::<SocketAddr>().ok();
        for (text, grpc, http) in [
            ("127.0.0.1:4317,4318", at("127.0.0.1:4317"), at("127.0.0.1:4318")),
            ("4317", at("127.0.0.1:4317"), None),
            ("0.0.0.0:1, 2", at("0.0.0.0:1"), at("0.0.0.0:2")),
            ("[::1]:1,127.0.0.1:2", at("[::1]:1"), at("127.0.0.1:2")),
            ("http=127.0.0.2:2", None, at("127.0.0.2:2")),
            ("http=2,grpc=0", at("127.0.0.1:0"), at("127.0.0.1:2")),
        ] {
            assert_eq!(text.parse::<Listen>().unwrap(), Listen { grpc, http }, "{text}");
        }
        for (text, reason) in [
            ("", "\"\""),
            ("127.0.0.1", "127.0.0.1"),
            ("1,2,3", "two addresses for http"),
            ("grpc=1,grpc=2", "two addresses for grpc"),
            ("tcp=1", "unknown protocol"),
            ("1:2:3", "1:2:3"),
            ("70000", "70000"),
        ] {
            let error = text.parse::<Listen>().unwrap_err();
            assert!(error.reason.contains(reason), "{text}: {error}");
        }
    }
}
