//! Resolves the URL, the protocol and the certificates of a signal, from an argument or the environment.

use hyper::Uri;

use super::address::{Address, WrittenScheme};
use super::environment::{ConfigError, Environment, PREFIX, Protocol};
use crate::Certificates;

/// The standard port of OTLP/HTTP.
const HTTP_PORT: u16 = 4318;
/// The standard port of OTLP/gRPC.
const GRPC_PORT: u16 = 4317;

/// The rules by which an endpoint is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Rules {
    /// For one signal over this protocol, as in an OpenTelemetry SDK. An argument with a path is
    /// complete, HTTP needs a scheme, and the default is this machine.
    Exporter(Protocol),
    /// For all signals. An argument is their base URL, its scheme or port may select gRPC, and there is
    /// no default.
    Forwarder,
}

/// Where the requests of one signal go.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Endpoint {
    /// The URL as an OpenTelemetry exporter takes it: for gRPC, without the method.
    pub url: String,
    /// The target of each request.
    pub uri: Uri,
    /// The transport.
    pub protocol: Protocol,
    /// The certificates, if the connection uses TLS.
    pub certificates: Option<Certificates>,
    /// Whether the headers in the environment are for this origin. They are not if an argument has
    /// replaced the endpoint of the environment by another.
    pub takes_headers: bool,
    /// Says that the headers are withheld, or how TLS was chosen for credentials if the endpoint did not
    /// specify it.
    pub notice: Option<String>,
}

impl Endpoint {
    /// Resolves `argument`, or else the variables. Returns `None` if the `rules` have no default either.
    ///
    /// # Errors
    ///
    /// [`ConfigError`] if the endpoint, the protocol or the certificates are invalid.
    pub fn resolve(
        argument: Option<&str>,
        rules: Rules,
        environment: Environment<'_>,
    ) -> Result<Option<Endpoint>, ConfigError> {
        let stated = argument.map(str::to_owned).or_else(|| environment.value("ENDPOINT"));
        let text = match (stated, rules) {
            (Some(text), _) => text,
            (None, Rules::Exporter(protocol)) => format!("http://localhost:{}", port(protocol)),
            (None, Rules::Forwarder) => return Ok(None),
        };
        let invalid = |reason: String| ConfigError { text: text.clone(), reason };

        let mut address = Address::parse(&text).map_err(invalid)?;
        check(&address, rules).map_err(invalid)?;
        let protocol = protocol(&address, rules, environment)?;

        // In the specification, a host and port in a variable mean TLS by default.
        let mut insecure = environment.insecure();
        if argument.is_none() && rules != Rules::Forwarder {
            insecure.get_or_insert(false);
        }
        let takes_headers = argument.is_none() || is_configured_origin(&address, environment);
        let has_credentials =
            takes_headers && environment.has_credentials() || !address.query.is_empty();
        let mut notice = address.choose_scheme(insecure, has_credentials);
        if let (false, Some((headers, _)), Some((endpoint, _))) =
            (takes_headers, environment.entry("HEADERS"), environment.entry("ENDPOINT"))
        {
            notice = Some(format!(
                "sending no headers: {headers} is for {endpoint}; unset that to send them here"
            ));
        }

        let is_complete = match argument {
            Some(_) => rules != Rules::Forwarder && !address.path.is_empty(),
            None => environment.has_own("ENDPOINT"),
        };
        if protocol == Protocol::Http && !is_complete {
            address.append_path(environment.signal);
        }

        let url = format!("{}{}{}", address.origin(), address.path, address.query);
        let target = match protocol {
            Protocol::Http => url.clone(),
            Protocol::Grpc => format!("{}{}", address.origin(), environment.signal.grpc_path),
        };
        let uri = target.parse().map_err(|error| invalid(format!("the path: {error}")))?;
        let certificates = address.is_tls.then(|| environment.certificates()).transpose()?;
        Ok(Some(Endpoint { url, uri, protocol, certificates, takes_headers, notice }))
    }
}

/// Whether `address` has the origin of the endpoint in the environment, or that names none.
fn is_configured_origin(address: &Address, environment: Environment<'_>) -> bool {
    let Some(text) = environment.value("ENDPOINT") else { return true };
    Address::parse(&text).is_ok_and(|configured| address.has_origin_of(&configured))
}

fn port(protocol: Protocol) -> u16 {
    match protocol {
        Protocol::Http => HTTP_PORT,
        Protocol::Grpc => GRPC_PORT,
    }
}

/// Refuses an address that the `rules` do not allow.
fn check(address: &Address, rules: Rules) -> Result<(), String> {
    match (rules, address.written_scheme) {
        (Rules::Forwarder, _) if address.authority.as_str().contains('@') => Err(format!(
            "the endpoint must not contain a password: set credentials in {PREFIX}HEADERS, as \
             authorization=..."
        )),
        (Rules::Exporter(Protocol::Http), WrittenScheme::None | WrittenScheme::Grpc) => {
            Err(format!("expected a URL such as http://127.0.0.1:{HTTP_PORT}"))
        }
        _ => Ok(()),
    }
}

fn protocol(
    address: &Address,
    rules: Rules,
    environment: Environment<'_>,
) -> Result<Protocol, ConfigError> {
    if let Rules::Exporter(protocol) = rules {
        return Ok(protocol);
    }
    if address.written_scheme == WrittenScheme::Grpc {
        return Ok(Protocol::Grpc);
    }

    let has_grpc_port = address.authority.port_u16() == Some(GRPC_PORT);
    let of_port = if has_grpc_port { Protocol::Grpc } else { Protocol::Http };
    Ok(environment.protocol()?.unwrap_or(of_port))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::otlp::Signal;

    fn resolve(
        (signal, rules): (Signal, Rules),
        argument: Option<&str>,
        variables: &[(&str, &str)],
    ) -> Option<Endpoint> {
        let variables = |name: &str| {
            let found = variables.iter().find(|(key, _)| Some(*key) == name.strip_prefix(PREFIX));
            found.map(|(_, value)| (*value).to_owned())
        };
        Endpoint::resolve(argument, rules, Environment::new(signal, &variables)).unwrap()
    }

    #[test]
    fn the_forwarder_takes_a_base_url_and_infers_the_protocol() {
        let (traces, logs) = (Signal::TRACES, Signal::LOGS);
        let grpc = format!("http://tempo:4317{}", traces.grpc_path);
        let grpc_with_tls = format!("https://a:1{}", traces.grpc_path);
        let http = [("PROTOCOL", "http/protobuf")];
        let both = [("TRACES_ENDPOINT", "http://a:1/here"), ("ENDPOINT", "http://b:2")];

        for (signal, argument, variables, expected) in [
            (traces, Some("http://jaeger:4318"), &[][..], "http://jaeger:4318/v1/traces"),
            (traces, Some("jaeger:4318/"), &[], "http://jaeger:4318/v1/traces"),
            (logs, Some("http://a/b/v1/traces"), &[], "http://a/b/v1/logs"),
            (traces, Some("http://a?key=k/"), &[], "http://a/v1/traces?key=k/"),
            (logs, Some("http://a/v1/traces?key=k"), &[], "http://a/v1/logs?key=k"),
            (traces, Some("tempo:4317"), &[], &grpc),
            (traces, Some("grpcs://a:1"), &[], &grpc_with_tls),
            (traces, Some("grpc://tempo:4317"), &http, &grpc),
            (traces, Some("tempo:4317"), &http, "http://tempo:4317/v1/traces"),
            (traces, None, &[("ENDPOINT", "http://a:1")], "http://a:1/v1/traces"),
            (traces, None, &both, "http://a:1/here"),
            (Signal::METRICS, None, &both, "http://b:2/v1/metrics"),
            (traces, Some("http://c:3"), &both, "http://c:3/v1/traces"),
        ] {
            let found = resolve((signal, Rules::Forwarder), argument, variables).unwrap();
            assert_eq!(found.uri.to_string(), expected, "{argument:?} {variables:?}");
        }
        assert_eq!(resolve((traces, Rules::Forwarder), None, &[]), None);
    }

    #[test]
    fn an_exporter_keeps_the_path_and_the_user_of_its_argument() {
        let exporter = (Signal::TRACES, Rules::Exporter(Protocol::Http));
        for (argument, expected) in [
            ("http://a:4317", "http://a:4317/v1/traces"),
            ("http://a/own?key=k", "http://a/own?key=k"),
            ("https://ann:p%40ss@a/", "https://ann:p%40ss@a/v1/traces"),
        ] {
            let found = resolve(exporter, Some(argument), &[("PROTOCOL", "grpc")]).unwrap();
            assert_eq!((&*found.url, found.protocol), (expected, Protocol::Http));
        }
    }

    #[test]
    fn an_argument_takes_the_headers_only_for_the_configured_origin() {
        for (argument, configured, expected) in [
            ("https://Vendor.test/otlp", "https://vendor.test:443", true),
            ("vendor.test:4317", "https://vendor.test:4317", true),
            ("grpcs://vendor.test:4317", "vendor.test:4317", true),
            ("http://vendor.test:4318", "https://vendor.test:4318", false),
            ("https://vendor.test:4318", "https://vendor.test", false),
            ("https://other.test", "https://vendor.test", false),
            ("https://vendor.test", "not a URL", false),
        ] {
            let variables = [("ENDPOINT", configured), ("HEADERS", "x-api-key=k")];
            let found = resolve((Signal::TRACES, Rules::Forwarder), Some(argument), &variables);
            assert_eq!(found.unwrap().takes_headers, expected, "{argument}");
        }
    }

    #[test]
    fn credentials_leave_the_machine_in_plaintext_only_on_request() {
        let key = ("HEADERS", "x-api-key=k");
        for (argument, variables, scheme, has_notice) in [
            ("tempo:4317", &[][..], "http", false),
            ("tempo:4317", &[("HEADERS", "X-Scope-OrgID=a")], "http", false),
            ("tempo:4317", &[("INSECURE", "false")], "https", false),
            ("tempo:4317", &[key], "https", true),
            ("tempo:4318", &[key], "https", true),
            ("tempo:4318/?token=k", &[], "https", true),
            ("grpc://tempo:4317", &[key], "https", true),
            ("http://tempo:4317", &[key], "http", false),
            ("tempo:4317", &[key, ("INSECURE", "TRUE")], "http", false),
            ("localhost:4317", &[key], "http", true),
        ] {
            for rules in [Rules::Forwarder, Rules::Exporter(Protocol::Grpc)] {
                let found = resolve((Signal::TRACES, rules), Some(argument), variables).unwrap();
                let actual = (found.uri.scheme_str().unwrap(), found.notice.is_some());
                assert_eq!(actual, (scheme, has_notice), "{argument} {variables:?} {rules:?}");
            }
        }
    }
}
