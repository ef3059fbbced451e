//! Builds the OTLP exporter for an argument or the standard environment variables.
//!
//! OTLP/HTTP uses protobuf bodies and a blocking client: an async client would need a runtime on
//! the export thread, and fails silently without one. For gRPC, `otlp_grpc.rs` provides a runtime.

use std::sync::Arc;

use opentelemetry_otlp::{
    Protocol as Encoding, SpanExporter, WithExportConfig as _, WithHttpConfig as _,
};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::SpanExporter as _;
use raftlens_http::header::HeaderName;
use raftlens_http::otlp::{ConfigError, Endpoint, Environment, Rules, Signal};
use raftlens_model::redact;

use super::environment::{self, BatchConfig, EnvironmentExporter, Variables};
use super::error::InitError;
use super::link_filter::LinkFilter;
use super::otlp_http::CheckedClient;
use super::pipeline::Sink;
use super::queue::{ExportQueue, Failures};
use crate::warn::warn;

pub(super) use raftlens_http::otlp::Protocol;

/// Whether the environment disables export. A program without another destination then runs
/// unrecorded.
pub(super) fn is_off(argument: Option<&(Protocol, String)>) -> bool {
    let variables: Variables<'_> = &environment::process_variable;
    environment::is_disabled(variables)
        || argument.is_none() && environment::exporter(variables) == EnvironmentExporter::None
}

/// Builds the sink for the endpoint in the argument or the environment, if there is one.
pub(super) fn sink(
    argument: Option<&(Protocol, String)>,
    resource: &Resource,
    failures: Failures,
) -> Result<Option<Arc<dyn Sink>>, InitError> {
    let variables: Variables<'_> = &environment::process_variable;
    let Some(endpoint) = endpoint(argument, variables)? else { return Ok(None) };
    let Endpoint { url, protocol, certificates, takes_headers, .. } = endpoint;
    let config = BatchConfig::from_variables(variables);
    let timeout = environment::export_timeout(variables);

    // The exporters read headers and compression from the environment themselves. So headers for another
    // origin are removed from their requests.
    if let Err(error) = Environment::new(Signal::TRACES, variables).headers() {
        warn(&format!("{} is ignored: {error}", error.text));
    }
    let withheld = if takes_headers { Vec::new() } else { header_names(variables) };

    let redacted = redact::endpoint(&url);
    let to_error = |reason: String| InitError::Otlp {
        endpoint: redacted.clone(),
        reason: reason.replace(&url, &redacted),
    };
    let (resource, target) = (resource.clone(), url.clone());
    let own = redacted.clone();
    let queue = match protocol {
        Protocol::Http => ExportQueue::start(own, config, failures, move || {
            let exporter = SpanExporter::builder()
                .with_http()
                .with_http_client(CheckedClient::new(certificates, withheld, timeout)?)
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
            let exporter = super::otlp_grpc::GrpcExporter::new(
                &target,
                certificates,
                withheld,
                timeout,
                &resource,
            )?;
            Ok(LinkFilter::new(exporter, &resource))
        }),
        _ => Err("this build has no gRPC (feature `otlp-grpc`)".to_owned()),
    };
    Ok(Some(Arc::new(queue.map_err(to_error)?)))
}

/// Returns the names of the headers in the environment, also beside a malformed entry.
fn header_names(variables: Variables<'_>) -> Vec<HeaderName> {
    let (_, text) =
        Environment::new(Signal::TRACES, variables).entry("HEADERS").unwrap_or_default();
    let names = text.split(',').filter_map(|entry| Some(entry.split_once('=')?.0.trim()));
    names.filter_map(|name| name.parse().ok()).collect()
}

/// Resolves the endpoint in the argument or the environment. Returns `None` if neither asks for export.
pub(super) fn endpoint(
    argument: Option<&(Protocol, String)>,
    variables: Variables<'_>,
) -> Result<Option<Endpoint>, InitError> {
    let environment = Environment::new(Signal::TRACES, variables);
    let (protocol, url) = match argument {
        Some((protocol, url)) => (*protocol, Some(url.as_str())),
        None if is_wanted(environment, variables) => (protocol(environment), None),
        None => return Ok(None),
    };

    Endpoint::resolve(url, Rules::Exporter(protocol), environment).map_err(
        |ConfigError { text, reason, .. }| InitError::Otlp {
            endpoint: redact::endpoint(&text),
            reason,
        },
    )
}

/// Whether the environment asks for export.
fn is_wanted(environment: Environment<'_>, variables: Variables<'_>) -> bool {
    let is_selected = match environment::exporter(variables) {
        EnvironmentExporter::Otlp => true,
        EnvironmentExporter::None => false,
        EnvironmentExporter::Unspecified => environment.entry("ENDPOINT").is_some(),
    };
    is_selected && !environment::is_disabled(variables)
}

/// Reads the protocol from the environment. An unsupported one causes a warning, not a startup
/// failure.
fn protocol(environment: Environment<'_>) -> Protocol {
    let Some((name, value)) = environment.entry("PROTOCOL") else { return Protocol::Http };
    if cfg!(feature = "otlp-grpc") && matches!(environment.protocol(), Ok(Some(Protocol::Grpc))) {
        return Protocol::Grpc;
    }

    if !value.eq_ignore_ascii_case("http/protobuf") {
        let known = match cfg!(feature = "otlp-grpc") {
            true => "grpc (port 4317) and http/protobuf (port 4318) are built in",
            false => "only http/protobuf (port 4318) is built in",
        };
        warn(&format!("{name} is {value:?}, but {known}; spans are sent as http/protobuf"));
    }
    Protocol::Http
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENDPOINT: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
    const TRACES_ENDPOINT: &str = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT";
    const PROTOCOL: &str = "OTEL_EXPORTER_OTLP_PROTOCOL";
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
        let found = endpoint(argument.as_ref(), &variable).unwrap()?;
        Some((found.protocol, found.url))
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
        let own = ("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "http/protobuf");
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
        let check = |url: &str| endpoint(Some(&(Protocol::Http, url.to_owned())), &|_| None);
        assert!(check("https://a:1/v1/traces").is_ok());
        assert!(check("a:1").unwrap_err().to_string().contains("http://"));
    }

    #[test]
    fn an_unknown_protocol_does_not_stop_the_service() {
        for unknown in ["http/json", "carrier pigeon"] {
            let expected = Some((Protocol::Http, "http://a:1/v1/traces"));
            assert_resolves(&[(PROTOCOL, unknown), (ENDPOINT, "http://a:1")], expected);
        }
    }
}
