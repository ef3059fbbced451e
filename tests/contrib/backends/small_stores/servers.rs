//! Three Vault, Nomad or Consul servers on loopback, with a proxy for each one's Raft traffic.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use raftlens_test_support::ports::reserved_address;
use serde_json::{Value, json};

use crate::proxy::Proxy;

/// A program that is built on hashicorp/raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Program {
    Vault,
    Nomad,
    Consul,
}

pub(crate) struct Server {
    pub(crate) proxy: Proxy,
    pub(crate) process: Child,
    http_port: u16,
    raft_port: u16,
}

pub(crate) struct Servers {
    program: Program,
    directory: PathBuf,
    pub(crate) all: Vec<Server>,
    /// Vault's root token.
    token: String,
}

/// Returns the first value that `attempt` gives within two minutes.
fn retry<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let until = Instant::now() + Duration::from_secs(120);
    loop {
        if let Some(value) = attempt() {
            return value;
        }
        assert!(Instant::now() < until, "timed out waiting for {what}");
        sleep(Duration::from_millis(300));
    }
}

/// Returns a server's configuration. No server checks for updates or sends metrics anywhere.
fn configuration(
    program: Program,
    name: &str,
    data: &Path,
    [http, raft, serf, proxy, join]: [u16; 5],
    is_json: bool,
) -> Value {
    let address = |port: u16| format!("127.0.0.1:{port}");
    // The JSON logs are at the default level, and so have no requests.
    let level = if is_json { "info" } else { "debug" };
    match program {
        Program::Vault => json!({
            "storage": {"raft": {"path": data, "node_id": name}},
            "listener": [{"tcp": {
                "address": address(http), "cluster_address": address(raft), "tls_disable": true,
                "telemetry": {"unauthenticated_metrics_access": true},
            }}],
            "api_addr": format!("http://{}", address(http)),
            "cluster_addr": format!("https://{}", address(proxy)),
            "disable_mlock": true, "log_level": level, "log_requests_level": "debug",
            "log_format": if is_json { "json" } else { "standard" },
            "telemetry": {"disable_hostname": true, "prometheus_retention_time": "1h"},
        }),
        Program::Nomad => json!({
            "name": name, "data_dir": data, "bind_addr": "127.0.0.1", "disable_update_check": true,
            "log_level": level, "log_json": is_json,
            "ports": {"http": http, "rpc": raft, "serf": serf},
            "advertise": {"http": "127.0.0.1", "rpc": address(proxy), "serf": "127.0.0.1"},
            "server": {
                "enabled": true, "bootstrap_expect": 3, "num_schedulers": 1,
                "server_join": {"retry_join": [address(join)], "retry_interval": "1s"},
            },
            "consul": {"auto_advertise": false, "server_auto_join": false, "client_auto_join": false},
            "telemetry": {"prometheus_metrics": true, "disable_hostname": true},
        }),
        Program::Consul => json!({
            "node_name": name, "data_dir": data, "bind_addr": "127.0.0.1", "disable_update_check": true,
            "log_level": level, "log_json": is_json, "server": true, "bootstrap_expect": 3,
            "retry_join": [address(join)], "retry_interval": "1s",
            "ports": {"http": http, "server": raft, "serf_lan": serf, "serf_wan": -1, "dns": -1},
            "telemetry": {"disable_hostname": true, "prometheus_retention_time": "1h"},
        }),
    }
}

impl Servers {
    /// Starts the servers, which log to `directory`, and waits until three voters accept writes.
    pub(crate) fn start(
        program: Program,
        binary: &Path,
        directory: &Path,
        is_json: bool,
    ) -> io::Result<Servers> {
        let ports = [(); 9].map(|()| reserved_address().port());
        let proxies =
            ports.chunks(3).map(|own| Proxy::start(own[1])).collect::<io::Result<Vec<_>>>()?;
        let mut servers = Servers {
            program,
            directory: directory.to_owned(),
            all: Vec::new(),
            token: String::new(),
        };
        for ((number, own), proxy) in (1..).zip(ports.chunks(3)).zip(proxies) {
            // raftlens skips hidden files.
            let (name, data) = (format!("n{number}"), directory.join(format!(".n{number}")));
            let file = directory.join(format!(".n{number}.json"));
            fs::create_dir_all(&data)?;
            let ports = [own[0], own[1], own[2], proxy.port, ports[2]];
            fs::write(&file, configuration(program, &name, &data, ports, is_json).to_string())?;
            let arguments = match program {
                Program::Vault => ["server", "-config"],
                Program::Nomad => ["agent", "-config"],
                Program::Consul => ["agent", "-config-file"],
            };
            let log = File::create(directory.join(format!("{name}.log")))?;
            let mut command = Command::new(binary);
            command
                .args(arguments)
                .arg(file)
                .env_clear()
                .env("HOME", &data)
                .env("CHECKPOINT_DISABLE", "1");
            command.env("PATH", "/usr/bin:/bin:/usr/sbin:/sbin");
            let process =
                command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).spawn()?;
            servers.all.push(Server { proxy, process, http_port: own[0], raft_port: own[1] });
        }
        if program == Program::Vault {
            servers.set_up_vault();
        }
        retry("a write", || servers.access(servers.leader()?, "PUT"));
        Ok(servers)
    }

    fn set_up_vault(&mut self) {
        retry("Vault", || self.request(0, "GET", "sys/seal-status", ""));
        let keys = self
            .request(0, "PUT", "sys/init", r#"{"secret_shares":1,"secret_threshold":1}"#)
            .unwrap();
        let keys: Value = serde_json::from_str(&keys).unwrap();
        keys["root_token"].as_str().unwrap().clone_into(&mut self.token);
        let key = json!({"key": keys["keys"][0]}).to_string();
        let leader =
            json!({"leader_api_addr": format!("http://127.0.0.1:{}", self.all[0].http_port)})
                .to_string();
        self.request(0, "PUT", "sys/unseal", &key).unwrap();
        retry("a mount", || self.request(0, "POST", "sys/mounts/kv", r#"{"type":"kv"}"#));
        for at in 1..3 {
            retry("a join", || self.request(at, "POST", "sys/storage/raft/join", &leader));
            self.request(at, "PUT", "sys/unseal", &key).unwrap();
        }
        let members = || self.request(0, "GET", "sys/storage/raft/configuration", "");
        retry("three voters", || {
            members().filter(|text| text.matches(r#""voter":true"#).count() == 3)
        });
    }

    /// Returns the body of a successful response.
    fn request(&self, at: usize, method: &str, path: &str, body: &str) -> Option<String> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.all[at].http_port)).ok()?;
        stream
            .set_read_timeout(Some(Duration::from_secs(if path.starts_with("sys/") {
                60
            } else {
                8
            })))
            .ok()?;
        let headers = format!("X-Vault-Token: {}\r\nContent-Length: {}", self.token, body.len());
        stream
            .write_all(
                format!("{method} /v1/{path} HTTP/1.0\r\n{headers}\r\n\r\n{body}").as_bytes(),
            )
            .ok()?;
        let mut response = String::new();
        stream.read_to_string(&mut response).ok()?;
        let (head, body) = response.split_once("\r\n\r\n")?;
        head.split(' ').nth(1)?.starts_with('2').then(|| body.to_owned())
    }

    /// Reads (`GET`) or writes (`PUT`) a key through one server.
    pub(crate) fn access(&self, at: usize, method: &str) -> Option<String> {
        let path = if self.program == Program::Nomad { "var/pear" } else { "kv/pear" };
        self.request(at, method, path, if method == "PUT" { r#"{"Items":{"a":"b"}}"# } else { "" })
    }

    /// Returns the index of the leader.
    pub(crate) fn leader(&self) -> Option<usize> {
        let path = if self.program == Program::Vault { "sys/leader" } else { "status/leader" };
        let text = self.request(0, "GET", path, "")?;
        let has = |port: u16| text.contains(&format!(":{port}\""));
        self.all.iter().position(|server| has(server.proxy.port) || has(server.raft_port))
    }

    /// Saves the metrics of each server that responds as `n1-WHEN.txt` and so on.
    pub(crate) fn save_metrics(&self, when: &str) {
        let path = match self.program {
            Program::Vault => "sys/metrics?format=prometheus",
            Program::Nomad => "metrics?format=prometheus",
            Program::Consul => "agent/metrics?format=prometheus",
        };
        for at in 0..self.all.len() {
            if let Some(text) = self.request(at, "GET", path, "") {
                fs::write(self.directory.join(format!("n{}-{when}.txt", at + 1)), text).unwrap();
            }
        }
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        // Kill all before waiting for any, or the last one logs that it lost its peers.
        self.all.iter_mut().for_each(|server| drop(server.process.kill()));
        self.all.iter_mut().for_each(|server| drop(server.process.wait()));
    }
}
