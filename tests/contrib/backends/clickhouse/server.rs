//! ClickHouse's engine behind HTTP on a free port, with the tables of the Collector's exporter. It
//! stops on drop.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

/// The column type of attributes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Maps,
    Json,
}

/// A running engine.
pub(crate) struct ClickHouse {
    child: Child,
    port: u16,
    kind: Kind,
    /// The restrictions that were passed to `server.py`.
    guard: Vec<String>,
    _folder: tempfile::TempDir,
}

impl Drop for ClickHouse {
    fn drop(&mut self) {
        // Also runs when the test fails. Killing a process that has exited fails, which is
        // harmless.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl ClickHouse {
    /// Starts one, and waits until it listens.
    pub(crate) fn start(kind: Kind, guard: &[&str]) -> ClickHouse {
        let python = std::env::var_os("RAFTLENS_CHDB").expect(
            "RAFTLENS_CHDB names no Python with ClickHouse's engine: run `make test-clickhouse`",
        );
        let folder = tempfile::tempdir().unwrap();
        let mut child = Command::new(python)
            .args(["backends/clickhouse/server.py", folder.path().to_str().unwrap()])
            .args(guard)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut port = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut port).unwrap();
        let port = port.trim().parse().expect("the engine ends before it listens");
        let guard = guard.iter().map(ToString::to_string).collect();
        ClickHouse { child, port, kind, guard, _folder: folder }
    }

    /// Returns the input URL of its traces.
    pub(crate) fn input(&self, parameters: &str) -> String {
        format!("clickhouse:http://127.0.0.1:{}?{parameters}", self.port)
    }

    /// Returns a SQL literal with these attributes.
    pub(crate) fn attributes(&self, pairs: &str) -> String {
        match self.kind {
            Kind::Maps => format!("map({pairs})"),
            Kind::Json => format!("toJSONString(map({pairs}))"),
        }
    }

    /// Runs a query, and returns the response without its last newline.
    pub(crate) fn ask(&self, sql: &str) -> String {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        let value = |name: &str| {
            let at = self.guard.iter().position(|known| known == name);
            at.and_then(|at| self.guard.get(at + 1)).map_or("", String::as_str)
        };
        write!(
            stream,
            "POST /?default_format=JSONCompactEachRow HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\
             X-ClickHouse-User: {}\r\nX-ClickHouse-Key: {}\r\nContent-Length: {}\r\n\r\n{sql}",
            value("--user"),
            value("--password"),
            sql.len()
        )
        .unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        assert!(head.starts_with("HTTP/1.1 200"), "{answer}");
        body.trim_end().to_owned()
    }

    /// Creates the exporter's tables, with the columns that raftlens queries.
    pub(crate) fn create(&self) {
        let attributes = match self.kind {
            Kind::Maps => "Map(LowCardinality(String), String)",
            Kind::Json => "JSON",
        };
        self.ask(&format!(
            "CREATE TABLE otel_traces (
                Timestamp DateTime64(9), TraceId String, SpanId String, ParentSpanId String, TraceState String,
                SpanName LowCardinality(String), SpanKind LowCardinality(String),
                ServiceName LowCardinality(String), ResourceAttributes {attributes}, ScopeName String,
                ScopeVersion String, SpanAttributes {attributes}, Duration UInt64,
                StatusCode LowCardinality(String), StatusMessage String,
                Events Nested (Timestamp DateTime64(9), Name LowCardinality(String), Attributes {attributes}),
                Links Nested (TraceId String, SpanId String, TraceState String, Attributes {attributes})
            ) ENGINE = MergeTree PARTITION BY toDate(Timestamp)
            ORDER BY (ServiceName, SpanName, toDateTime(Timestamp))"
        ));
        self.ask(
            "CREATE TABLE otel_traces_trace_id_ts (TraceId String, Start DateTime, End DateTime)
             ENGINE = MergeTree PARTITION BY toDate(Start) ORDER BY (TraceId, Start)",
        );
        self.ask(
            "CREATE MATERIALIZED VIEW otel_traces_trace_id_ts_mv TO otel_traces_trace_id_ts AS
             SELECT TraceId, min(Timestamp) AS Start, max(Timestamp) AS End FROM otel_traces
             WHERE TraceId != '' GROUP BY TraceId",
        );
    }
}
