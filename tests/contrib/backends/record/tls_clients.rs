//! Every client works over mutual TLS: the library's exporter and the three backends.

use std::env;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::Command;

use raftlens_test_support::http::{Server, response};

use super::encrypted::encrypted;
use super::recorder::{Recorder, raftlens};

/// Sets the certificate variables with this prefix to the files that `encrypted` wrote.
fn trust(command: &mut Command, prefix: &str, folder: &Path) {
    for (name, file) in [
        ("CERTIFICATE", "server.pem"),
        ("CLIENT_CERTIFICATE", "client.pem"),
        ("CLIENT_KEY", "client.key"),
    ] {
        command.env(format!("{prefix}{name}"), folder.join(file));
    }
}

/// The exporter is configured by the environment, so the test runs itself as the exporting program.
#[test]
fn the_exporter_uses_tls_and_proxies() {
    const IS_CHILD: &str = "RAFTLENS_TEST_EXPORT";
    if env::var_os(IS_CHILD).is_some() {
        let (subscriber, guard) = raftlens_tracer::init().build().unwrap();
        tracing::subscriber::with_default(subscriber, || drop(tracing::info_span!("read")));
        guard.shutdown().unwrap();
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let mut backend = Recorder::start(folder.path(), &[]);
    let tls = format!("https://localhost:{}", encrypted(backend.http, folder.path()));
    // The recorder accepts absolute request URIs, so it can be the proxy for a port that is silent.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let (proxied, proxy) = (format!("http://{}", silent.local_addr().unwrap()), backend.http);
    for (protocol, endpoint) in
        [("grpc", &tls), ("http/protobuf", &tls), ("http/protobuf", &proxied)]
    {
        let mut command = Command::new(env::current_exe().unwrap());
        command
            .args(["--exact", "record::tls_clients::the_exporter_uses_tls_and_proxies"])
            .env_clear();
        command.env(IS_CHILD, "1").env("HTTP_PROXY", format!("http://{proxy}"));
        command.env("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint);
        command.env("OTEL_EXPORTER_OTLP_PROTOCOL", protocol);
        trust(&mut command, "OTEL_EXPORTER_OTLP_", folder.path());
        let output = command.output().unwrap();
        assert!(output.status.success(), "{protocol} {endpoint}: {output:?}");
    }
    backend.signal("-INT");
    assert_eq!(backend.end().0["spans"], 3);
}

/// A server that answers every request with status 500 and this text.
fn failing(text: &'static str) -> SocketAddr {
    Server::start(move |_, _| response("500 Error", text)).address
}

#[test]
fn backends_are_queried_over_tls() {
    let folder = tempfile::tempdir().unwrap();
    let port = encrypted(failing("behind the handshake"), folder.path());
    for backend in ["jaeger", "tempo", "clickhouse"] {
        let prefix = format!("RAFTLENS_{}_", backend.to_uppercase());
        let mut command = raftlens(folder.path());
        command.args(["slow", &format!("{backend}:https://localhost:{port}?service=shop")]);
        let untrusted = String::from_utf8(command.output().unwrap().stderr).unwrap();
        assert!(untrusted.contains(&format!("{prefix}CERTIFICATE")), "{untrusted}");
        trust(&mut command, &prefix, folder.path());
        let trusted = String::from_utf8(command.output().unwrap().stderr).unwrap();
        assert!(trusted.contains("behind the handshake"), "{trusted}");
    }
}
