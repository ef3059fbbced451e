//! Runs `raftlens record` for a test, and sends spans to it.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, ChildStderr, Command, Stdio};

use raftlens_tracer::model::TraceSet;

use crate::program;

pub(crate) fn raftlens(folder: &Path) -> Command {
    let mut command = program::command(folder);
    command.env("TMPDIR", folder);
    command
}

/// A recorder that writes `out.otlp.jsonl`; killed when the test is over.
pub(crate) struct Recorder {
    pub(crate) child: Child,
    stderr: BufReader<ChildStderr>,
    pub(crate) grpc: SocketAddr,
    pub(crate) http: SocketAddr,
}

impl Drop for Recorder {
    fn drop(&mut self) {
        // Killing a process that has exited fails, which is harmless.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Recorder {
    pub(crate) fn start(folder: &Path, arguments: &[&str]) -> Recorder {
        Recorder::start_by(raftlens(folder), arguments)
    }

    /// Starts a command that is the recorder, or that execs it.
    pub(crate) fn start_by(mut command: Command, arguments: &[&str]) -> Recorder {
        let listen =
            if arguments.contains(&"--listen") { &[][..] } else { &["--listen", "127.0.0.1:0,0"] };
        let mut child = command
            .args(["record", "-o", "out.otlp.jsonl", "--json"])
            .args(listen)
            .args(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut stderr = BufReader::new(child.stderr.take().unwrap());
        let mut line = String::new();
        stderr.read_line(&mut line).unwrap();
        // raftlens: receiving gRPC on 127.0.0.1:1, HTTP on 127.0.0.1:2
        let address = |name: &str| {
            let after = line.split(name).nth(1)?;
            after.trim().split(',').next().unwrap().trim().parse().ok()
        };
        let http = address("HTTP on ").unwrap_or_else(|| panic!("{line}"));
        // Either port takes either protocol.
        Recorder { child, stderr, grpc: address("gRPC on ").unwrap_or(http), http }
    }

    pub(crate) fn signal(&self, name: &str) {
        let id = self.child.id().to_string();
        assert!(Command::new("kill").args([name, &id]).status().unwrap().success());
    }

    /// Waits for a successful exit, and returns its counts and its standard error.
    pub(crate) fn end(&mut self) -> (serde_json::Value, String) {
        self.end_with(0)
    }

    pub(crate) fn end_with(&mut self, code: i32) -> (serde_json::Value, String) {
        let (mut counts, mut words) = (String::new(), String::new());
        self.child.stdout.take().unwrap().read_to_string(&mut counts).unwrap();
        self.stderr.read_to_string(&mut words).unwrap();
        assert_eq!(self.child.wait().unwrap().code(), Some(code), "{words}");
        (serde_json::from_str(&counts).unwrap(), words)
    }
}

/// Posts spans with consecutive ids from `first`. Returns the HTTP status, or `None` without a
/// response.
pub(crate) fn post(address: SocketAddr, first: u64, count: u64) -> Option<u16> {
    let spans: Vec<_> = (first..first + count)
        .map(|id| serde_json::json!({ "traceId": format!("{id:032x}"), "spanId": format!("{id:016x}"), "name": "read" }))
        .collect();
    post_spans(address, &spans)
}

/// Posts spans in OTLP JSON; returns the HTTP status, or `None` if nobody answered.
pub(crate) fn post_spans(address: SocketAddr, spans: &[serde_json::Value]) -> Option<u16> {
    let body = serde_json::json!({ "resourceSpans": [{ "scopeSpans": [{ "spans": spans }] }] });
    post_json(address, &body.to_string())
}

/// Posts an export request in OTLP JSON, as [`post_spans`] does.
pub(crate) fn post_json(address: SocketAddr, body: &str) -> Option<u16> {
    let mut stream = TcpStream::connect(address).ok()?;
    let head = "POST /v1/traces HTTP/1.1\r\nHost: test\r\nContent-Type: application/json\r\n";
    write!(stream, "{head}Content-Length: {}\r\n\r\n{body}", body.len()).ok()?;
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line).ok()?;
    line.split(' ').nth(1)?.parse().ok()
}

/// The ids of the spans in a file, in order.
pub(crate) fn ids(traces: &TraceSet) -> BTreeSet<u64> {
    traces.spans.iter().map(|span| span.span_id.0).collect()
}
