//! A real three-member etcd cluster on loopback. Each member has a proxy for its peer traffic, and
//! its own log file.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use raftlens_test_support::ports::reserved_address;

use crate::proxy::Proxy;

/// An etcd version and its log format.
#[derive(Clone, Debug)]
pub(crate) struct Edition {
    /// Its name in the result matrix.
    pub(crate) name: &'static str,
    pub(crate) program: PathBuf,
    pub(crate) arguments: Vec<&'static str>,
}

/// One member.
pub(crate) struct Member {
    pub(crate) name: String,
    /// The proxy for its peer traffic.
    pub(crate) proxy: Proxy,
    client_port: u16,
    process: Child,
}

impl Member {
    pub(crate) fn pid(&self) -> u32 {
        self.process.id()
    }

    /// Sends a request to the JSON gateway, and returns the response.
    pub(crate) fn ask(&self, path: &str, body: &str, limit: Duration) -> io::Result<String> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.client_port))?;
        stream.set_read_timeout(Some(limit))?;
        write!(
            stream,
            "POST {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )?;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer)?;
        let answer = String::from_utf8_lossy(&answer);
        let (_, body) = answer.split_once("\r\n\r\n").ok_or(io::ErrorKind::InvalidData)?;
        Ok(body.to_owned())
    }

    pub(crate) fn put(&self, key: &str, value: &[u8]) -> io::Result<String> {
        let body = format!(r#"{{"key":"{}","value":"{}"}}"#, base64(key.as_bytes()), base64(value));
        self.ask("/v3/kv/put", &body, Duration::from_secs(8))
    }

    /// A linearizable read of one key, or of all from `key` to `end`.
    pub(crate) fn range(&self, key: &str, end: Option<&str>) -> io::Result<String> {
        let end = end.map(|end| format!(r#","range_end":"{}""#, base64(end.as_bytes())));
        let body = format!(r#"{{"key":"{}"{}}}"#, base64(key.as_bytes()), end.unwrap_or_default());
        self.ask("/v3/kv/range", &body, Duration::from_secs(12))
    }

    /// Returns its `/metrics` page.
    pub(crate) fn metrics(&self) -> io::Result<String> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.client_port))?;
        stream.set_read_timeout(Some(Duration::from_secs(5)))?;
        write!(stream, "GET /metrics HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n")?;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer)?;
        let answer = String::from_utf8_lossy(&answer);
        let (_, body) = answer.split_once("\r\n\r\n").ok_or(io::ErrorKind::InvalidData)?;
        Ok(body.to_owned())
    }

    /// Returns its member id and that of its leader.
    fn leader(&self) -> Option<(String, String)> {
        let answer = self.ask("/v3/maintenance/status", "{}", Duration::from_secs(2)).ok()?;
        let text = |name: &str| {
            let rest = answer.split_once(&format!(r#""{name}":""#))?.1;
            Some(rest.split_once('"')?.0.to_owned())
        };
        Some((text("member_id")?, text("leader")?))
    }

    pub(crate) fn signal(&self, signal: &str) {
        let _ = Command::new("kill").arg(signal).arg(self.pid().to_string()).status();
    }
}

pub(crate) struct Cluster {
    pub(crate) members: Vec<Member>,
}

impl Cluster {
    /// Starts the members, and waits until they agree on a leader.
    pub(crate) fn start(edition: &Edition, folder: &Path, size: usize) -> io::Result<Cluster> {
        let ports: Vec<u16> = (0..2 * size).map(|_| reserved_address().port()).collect();
        let mut proxies = Vec::new();
        for port in &ports[..size] {
            proxies.push(Proxy::start(*port)?);
        }
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let peers: Vec<String> = proxies
            .iter()
            .enumerate()
            .map(|(at, proxy)| format!("n{}={}", at + 1, url(proxy.port)))
            .collect();
        let mut members = Vec::new();
        for (at, proxy) in proxies.into_iter().enumerate() {
            let name = format!("n{}", at + 1);
            let log = folder.join(format!("{name}.log"));
            let (peer, client) = (url(ports[at]), url(ports[at + size]));
            let mut command = Command::new(&edition.program);
            command
                .args(["--name", &name, "--data-dir"])
                .arg(folder.join(format!("{name}.etcd")))
                .args(["--listen-peer-urls", &peer])
                .args(["--initial-advertise-peer-urls", &url(proxy.port)])
                .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
                .args(["--initial-cluster", &peers.join(",")])
                .args(&edition.arguments)
                .env("ETCD_UNSUPPORTED_ARCH", std::env::consts::ARCH)
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(File::create(&log)?);
            let process = command.spawn()?;
            members.push(Member { name, proxy, client_port: ports[at + size], process });
        }
        let cluster = Cluster { members };
        let deadline = Instant::now() + Duration::from_secs(60);
        while cluster.leader().is_none() {
            if Instant::now() > deadline {
                return Err(io::Error::new(io::ErrorKind::TimedOut, "there is no leader"));
            }
            std::thread::sleep(Duration::from_millis(200));
        }
        Ok(cluster)
    }

    /// Stops the members one by one with SIGTERM. The last one outlives an election timeout.
    pub(crate) fn shut_down(&self) {
        for member in &self.members {
            member.signal("-TERM");
            std::thread::sleep(Duration::from_millis(2_200));
        }
    }

    /// Returns the index of the leader.
    pub(crate) fn leader(&self) -> Option<usize> {
        let known: Option<Vec<_>> = self.members.iter().map(Member::leader).collect();
        let known = known?;
        let (_, leader) = known.first()?;
        let is_agreed = known.iter().all(|(_, it)| it == leader);
        known.iter().position(|(id, _)| id == leader).filter(|_| is_agreed)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for member in &mut self.members {
            let _ = member.process.kill();
            let _ = member.process.wait();
        }
    }
}

pub(crate) fn base64(bytes: &[u8]) -> String {
    BASE64_STANDARD.encode(bytes)
}
