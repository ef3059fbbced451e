//! `slow` on a real Prometheus, which scrapes a mock TiKV whose counters grow.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Serves metrics in which a million old reads were fast, and all new ones wait for a ReadIndex.
fn serve_metrics(listener: &TcpListener) {
    for (scrape, mut stream) in (1_u64..).zip(listener.incoming().flatten()) {
        let _ = stream.read(&mut [0; 4_096]);
        let bucket = |(bound, slow): (&str, u64)| {
            let name = "tikv_storage_engine_async_request_duration_seconds_bucket";
            let count = 1_000_000 + slow * scrape;
            format!("{name}{{type=\"snapshot_read_index_confirm\",le=\"{bound}\"}} {count}\n")
        };
        let body = [("0.01", 0), ("0.16", 0), ("0.64", 50), ("+Inf", 50)].map(bucket).concat();
        let _ = write!(
            stream,
            "HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
    }
}

#[test]
#[ignore = "needs prometheus: make test-etcd"]
fn a_time_range_gives_the_increase_of_each_instance() {
    let directory = tempfile::tempdir().unwrap();
    let store = TcpListener::bind("127.0.0.1:0").unwrap();
    let instance = store.local_addr().unwrap().to_string();
    std::thread::spawn(move || serve_metrics(&store));
    let config = format!(
        "scrape_configs: [{{job_name: tikv, scrape_interval: 500ms, static_configs: [{{targets: ['{instance}']}}]}}]"
    );
    fs::write(directory.path().join("prometheus.yml"), config).unwrap();
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let mut command = Command::new("prometheus");
    command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"]);
    command.arg(format!("--web.listen-address={address}")).current_dir(directory.path());
    let _server = Server(command.stderr(Stdio::null()).spawn().unwrap());
    let slow = |parameters: &str| {
        let url = format!("prometheus:http://{address}?{parameters}");
        Command::new(env!("CARGO_BIN_EXE_raftlens"))
            .args(["slow", "--json", &url])
            .output()
            .unwrap()
    };
    let deadline = Instant::now() + Duration::from_secs(90);
    let report: Value = loop {
        let output = slow("lookback=5m&match=job=\"tikv\"");
        if output.status.success() {
            break serde_json::from_slice(&output.stdout).unwrap();
        }
        assert!(Instant::now() < deadline, "{}", String::from_utf8_lossy(&output.stderr));
        std::thread::sleep(Duration::from_millis(500));
    };
    let finding = &report["log_findings"][0];
    assert_eq!(finding["cause"], "quorum_slow", "{report:#}");
    assert_eq!(finding["evidence"][0]["node"], instance);
    for (parameters, error) in
        [("end=2020-01-01T00:00:00Z", "no etcd or TiKV metrics"), ("match=job==", "parse error")]
    {
        let stderr = String::from_utf8(slow(parameters).stderr).unwrap();
        assert!(stderr.contains(error), "{stderr}");
    }
}
