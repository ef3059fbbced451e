//! Resolves the OTLP endpoint and protocol from an argument or the standard environment variables.
//!
//! OTLP/HTTP uses protobuf bodies and a blocking client: an async client would need a runtime on
//! the export thread, and fails silently without one. For gRPC, `otlp_grpc.rs` provides a runtime.

use std::sync::Arc;

use opentelemetry_otlp::{
    Protocol as Encoding, SpanExporter, WithExportConfig as _, WithHttpConfig as _,
};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::SpanExporter as _;

use super::environment::{self, BatchConfig, Exporter, Variables};
use super::error::InitError;
use super::link_filter::LinkFilter;
use super::otlp_http::CheckedClient;
use super::pipeline::Sink;
use super::queue::{ExportQueue, Failures};
use crate::warn::warn;
use raftlens_http::{Certificates, Uri, is_credential, is_loopback, parse_headers, split_query};
use raftlens_model::redact;

const ENDPOINT: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
const TRACES_ENDPOINT: &str = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT";
const PROTOCOL: &str = "OTEL_EXPORTER_OTLP_PROTOCOL";
const TRACES_PROTOCOL: &str = "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL";
const PREFIX: &str = "OTEL_EXPORTER_OTLP_";
const PATH: &str = "/v1/traces";
const DEFAULT_HTTP: &str = "http://localhost:4318";
const DEFAULT_GRPC: &str = "http://localhost:4317";

/// The OTLP transport.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    /// POST requests with protobuf bodies.
    Http,
    /// Calls of the trace service.
    Grpc,
}

/// Whether the environment disables export. A program without another destination then runs
/// unrecorded.
pub(super) fn is_off(argument: Option<&(Protocol, String)>) -> bool {
    let variables: Variables<'_> = &environment::process_variable;
    environment::is_disabled(variables)
        || argument.is_none() && environment::exporter(variables) == Exporter::None
}

/// Builds the sink for the endpoint in the argument or the environment, if there is one.
pub(super) fn sink(
    argument: Option<&(Protocol, String)>,
    resource: &Resource,
    failures: Failures,
) -> Result<Option<Arc<dyn Sink>>, InitError> {
    let variables: Variables<'_> = &environment::process_variable;
    let Some((protocol, endpoint)) = destination(argument, variables) else { return Ok(None) };
    let config = BatchConfig::from_variables(variables);
    let timeout = environment::export_timeout(variables);
    let redacted = redact::endpoint(&endpoint);
    let to_error = |reason: String| InitError::Otlp {
        endpoint: redacted.clone(),
        reason: reason.replace(&endpoint, &redacted),
    };
    check(&endpoint, protocol).map_err(to_error)?;
    let certificates = endpoint
        .starts_with("https://")
        .then(|| Certificates::from_variables(PREFIX, |name| option(variables, name)))
        .transpose()
        .map_err(|error| to_error(error.to_string()))?;
    let resource = resource.clone();
    let target = endpoint.clone();
    // Headers and compression are read from the environment by the exporters themselves.
    if option(variables, "HEADERS").is_some_and(|text| parse_headers(&text).is_err()) {
        warn(&format!(
            "{PREFIX}HEADERS has an entry that is ignored: expected name=value,name=value"
        ));
    }
    let own = redacted.clone();
    let queue = match protocol {
        Protocol::Http => ExportQueue::start(own, config, failures, move || {
            let exporter = SpanExporter::builder()
                .with_http()
                .with_http_client(CheckedClient::new(certificates, timeout)?)
                .with_protocol(Encoding::HttpBinary)
                .with_timeout(timeout)
                .with_endpoint(target);
            let mut exporter = exporter.build().map_err(|error| error.to_string())?;
            // There is no batch processor that would do this; without it the service has no name.
            exporter.set_resource(&resource);
            Ok(LinkFilter::new(exporter, &resource))
        }),
        #[cfg(feature = "otlp-grpc")]
        Protocol::Grpc => ExportQueue::start(own, config, failures, move || {
            let exporter =
                super::otlp_grpc::GrpcExporter::new(&target, certificates, timeout, &resource)?;
            Ok(LinkFilter::new(exporter, &resource))
        }),
        #[cfg(not(feature = "otlp-grpc"))]
        Protocol::Grpc => Err("this build has no gRPC (feature `otlp-grpc`)".to_owned()),
    };
    Ok(Some(Arc::new(queue.map_err(to_error)?)))
}

/// Resolves the protocol and URL as the specification requires.
///
/// Over HTTP, the traces endpoint variable is used as is, while the general variable and the
/// default get the signal's path. gRPC has no path.
fn destination(
    argument: Option<&(Protocol, String)>,
    variables: Variables<'_>,
) -> Option<(Protocol, String)> {
    match argument {
        Some((Protocol::Http, url)) => return Some((Protocol::Http, with_default_path(url))),
        Some((Protocol::Grpc, url)) => {
            let scheme = if needs_tls(url, variables) { "https" } else { "http" };
            return Some((Protocol::Grpc, with_scheme(url, scheme)));
        }
        None => {}
    }
    let exporter = environment::exporter(variables);
    let (own, general) = (variables(TRACES_ENDPOINT), variables(ENDPOINT));
    let is_wanted = own.is_some() || general.is_some() || exporter == Exporter::Otlp;
    if exporter == Exporter::None || environment::is_disabled(variables) || !is_wanted {
        return None;
    }
    let protocol = protocol(variables);
    let endpoint = match protocol {
        Protocol::Http => {
            own.unwrap_or_else(|| with_path(general.as_deref().unwrap_or(DEFAULT_HTTP)))
        }
        Protocol::Grpc => {
            let url = own.or(general).unwrap_or_else(|| DEFAULT_GRPC.to_owned());
            with_scheme(&url, if is_insecure(variables) { "http" } else { "https" })
        }
    };
    Some((protocol, endpoint))
}

/// Looks up an exporter variable by its name without the prefix; the one for traces wins.
fn option(variables: Variables<'_>, name: &str) -> Option<String> {
    variables(&format!("{PREFIX}TRACES_{name}")).or_else(|| variables(&format!("{PREFIX}{name}")))
}

fn is_insecure(variables: Variables<'_>) -> bool {
    option(variables, "INSECURE").is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// Whether plaintext to this host and port would expose credentials without the user's consent.
fn needs_tls(authority: &str, variables: Variables<'_>) -> bool {
    let has_credentials = option(variables, "HEADERS").is_some_and(|text| {
        parse_headers(&text).map_or(true, |headers| headers.keys().any(is_credential))
    });
    let uri = with_scheme(authority, "http").parse::<Uri>();
    let is_local = uri.is_ok_and(|uri| uri.host().is_some_and(is_loopback));
    has_credentials && !is_local && !is_insecure(variables)
}

/// Reads the protocol from the environment. An unsupported one causes a warning, not a startup
/// failure.
fn protocol(variables: Variables<'_>) -> Protocol {
    let named = [TRACES_PROTOCOL, PROTOCOL].iter().find_map(|name| Some((name, variables(name)?)));
    let Some((name, value)) = named else { return Protocol::Http };
    match value.to_ascii_lowercase().as_str() {
        "http/protobuf" => Protocol::Http,
        "grpc" if cfg!(feature = "otlp-grpc") => Protocol::Grpc,
        _ => {
            let known = match cfg!(feature = "otlp-grpc") {
                true => "grpc (port 4317) and http/protobuf (port 4318) are built in",
                false => "only http/protobuf (port 4318) is built in",
            };
            warn(&format!("{name} is {value:?}, but {known}; spans are sent as http/protobuf"));
            Protocol::Http
        }
    }
}

fn with_path(base: &str) -> String {
    let (base, query) = split_query(base);
    format!("{}{PATH}{query}", base.trim_end_matches('/'))
}

/// Appends the path unless the address has one.
fn with_default_path(url: &str) -> String {
    let (base, _) = split_query(url);
    let after_scheme = base.split_once("://").map_or(base, |(_, rest)| rest);
    match after_scheme.split_once('/') {
        None | Some((_, "")) => with_path(url),
        Some(_) => url.to_owned(),
    }
}

/// Adds a scheme to a bare host and port, which gRPC clients accept.
fn with_scheme(url: &str, scheme: &str) -> String {
    let url = url.trim_end_matches('/');
    if url.contains("://") { url.to_owned() } else { format!("{scheme}://{url}") }
}

fn check(endpoint: &str, protocol: Protocol) -> Result<(), String> {
    if !endpoint.starts_with("http://") && !endpoint.starts_with("https://") {
        let example = if protocol == Protocol::Http { "4318" } else { "4317" };
        return Err(format!("expected a URL such as http://127.0.0.1:{example}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXPORTER: &str = "OTEL_TRACES_EXPORTER";

    fn resolve(
        argument: Option<(Protocol, &str)>,
        variables: &[(&str, &str)],
    ) -> Option<(Protocol, String)> {
        let variable = |name: &str| {
            let found = variables.iter().find(|(key, _)| *key == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        let argument = argument.map(|(protocol, url)| (protocol, url.to_owned()));
        destination(argument.as_ref(), &variable)
    }

    #[track_caller]
    fn assert_resolves(variables: &[(&str, &str)], expected: Option<(Protocol, &str)>) {
        let found = resolve(None, variables);
        let found = found.as_ref().map(|(protocol, endpoint)| (*protocol, endpoint.as_str()));
        assert_eq!(found, expected, "{variables:?}");
    }

    #[test]
    fn the_endpoint_follows_the_specification() {
        let http = |endpoint| Some((Protocol::Http, endpoint));
        assert_resolves(&[], None);
        assert_resolves(&[(PROTOCOL, "http/protobuf")], None);
        assert_resolves(&[(ENDPOINT, "http://a:1/")], http("http://a:1/v1/traces"));
        assert_resolves(&[(ENDPOINT, "http://a:1/?key=k")], http("http://a:1/v1/traces?key=k"));
        assert_resolves(&[(TRACES_ENDPOINT, "http://a:1/x")], http("http://a:1/x"));
        let both = [(ENDPOINT, "http://a:1"), (TRACES_ENDPOINT, "http://b:2/own")];
        assert_resolves(&both, http("http://b:2/own"));
        assert_resolves(&[(ENDPOINT, "http://a:1"), (EXPORTER, "none")], None);
        assert_resolves(&[(EXPORTER, "otlp")], http("http://localhost:4318/v1/traces"));
        assert_resolves(&[(EXPORTER, "otlp"), ("OTEL_SDK_DISABLED", "true")], None);
        for (url, expected) in [
            ("http://c:3", "http://c:3/v1/traces"),
            ("http://c:3/own", "http://c:3/own"),
            ("http://c:3?key=k/", "http://c:3/v1/traces?key=k/"),
        ] {
            let found = resolve(Some((Protocol::Http, url)), &both);
            assert_eq!(found, Some((Protocol::Http, expected.to_owned())));
        }
    }

    #[cfg(feature = "otlp-grpc")]
    #[test]
    fn the_protocol_follows_the_specification() {
        let grpc = |endpoint| Some((Protocol::Grpc, endpoint));
        let by_grpc = (PROTOCOL, "grpc");
        assert_resolves(&[by_grpc], None);
        assert_resolves(&[by_grpc, (EXPORTER, "otlp")], grpc("http://localhost:4317"));
        assert_resolves(&[by_grpc, (ENDPOINT, "http://a:1/")], grpc("http://a:1"));
        assert_resolves(&[by_grpc, (ENDPOINT, "a:1")], grpc("https://a:1"));
        let insecure = ("OTEL_EXPORTER_OTLP_INSECURE", "true");
        assert_resolves(&[by_grpc, (ENDPOINT, "a:1"), insecure], grpc("http://a:1"));
        assert_resolves(&[by_grpc, (ENDPOINT, "https://a:1"), insecure], grpc("https://a:1"));
        assert_resolves(&[(PROTOCOL, "GRPC"), (ENDPOINT, "http://a:1")], grpc("http://a:1"));
        let own = (TRACES_PROTOCOL, "http/protobuf");
        let expected = Some((Protocol::Http, "http://a:1/v1/traces"));
        assert_resolves(&[by_grpc, own, (ENDPOINT, "http://a:1")], expected);
        let argument = resolve(Some((Protocol::Grpc, "c:3")), &[own]);
        assert_eq!(argument, Some((Protocol::Grpc, "http://c:3".to_owned())));
        let key = ("OTEL_EXPORTER_OTLP_HEADERS", "x-api-key=k");
        let url = |given, variables| resolve(Some((Protocol::Grpc, given)), variables).unwrap().1;
        let (secure, plain) = ([key], [key, insecure]);
        assert_eq!([url("c:3", &secure), url("c:3", &plain)], ["https://c:3", "http://c:3"]);
        assert_eq!(url("localhost:3", &secure), "http://localhost:3");
    }

    #[test]
    fn unusable_endpoints_are_rejected() {
        assert_eq!(check("https://a:1/v1/traces", Protocol::Http), Ok(()));
        assert!(check("a:1", Protocol::Http).unwrap_err().contains("http://"));
    }

    #[test]
    fn an_unknown_protocol_does_not_stop_the_service() {
        for unknown in ["http/json", "carrier pigeon"] {
            let expected = Some((Protocol::Http, "http://a:1/v1/traces"));
            assert_resolves(&[(PROTOCOL, unknown), (ENDPOINT, "http://a:1")], expected);
        }
    }
}
