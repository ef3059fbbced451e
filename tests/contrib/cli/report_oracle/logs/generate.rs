//! Generates logs of etcd, kube-apiserver and TiDB whose requests have known delays.

use std::collections::BTreeSet;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use super::truth::{Delay, Group, Request, clock};

/// The time between episodes, in which no event can explain a request of the next.
const EPISODE_MS: u64 = 120_000;
/// The duration from which a TiDB statement is slow, as the manual says.
const SLOW_STATEMENT_MS: u64 = 10;

const fn cause(label: &'static str, headline: &'static str) -> Delay {
    Delay { cause: Some(label), headline }
}

const fn unexplained(headline: &'static str) -> Delay {
    Delay { cause: None, headline }
}

const FSYNC: Delay = cause("disk_sync", "slow disk");
const LARGE_RANGE: Delay = cause("large_range", "large");
const CONSENSUS: Delay = unexplained("n1 waited for Raft consensus");
const ENGINE: Delay = unexplained("the storage engine of n1");
const CANCELED: Delay = unexplained("n1 was slow");

const ADMISSION: Delay = cause("admission", "slow admission");
const STORAGE: Delay = unexplained("the API server waited for etcd");
const NO_STEPS: Delay = unexplained("the API server was slow");

const PLANNING: Delay = cause("planning", "slow query planning");
const TSO: Delay = cause("timestamp_oracle", "slow TSO");
const PREWRITE: Delay = unexplained("a write was slow in TiKV");
const UNLOGGED: Delay = unexplained("most of the time is in no logged step");

/// The files of one case, with the truth about them.
pub(super) struct Input {
    /// The name and the text of each file.
    pub files: Vec<(&'static str, String)>,
    pub threshold_ms: Option<u64>,
    /// The date as the files state it.
    pub date: &'static str,
    pub requests: Vec<Request>,
}

impl Input {
    pub(super) fn is_slow(&self, request: &Request) -> bool {
        request.took_ms >= self.threshold_ms.unwrap_or(SLOW_STATEMENT_MS)
    }

    /// Returns the requests that are slow or have failed.
    pub(super) fn counted(&self) -> Group<'_> {
        let all = Group(self.requests.iter().collect());
        all.only(|request| request.has_failed || self.is_slow(request))
    }
}

pub(super) fn input(seed: u64) -> Input {
    let mut generator = Generator {
        rng: SmallRng::seed_from_u64(seed),
        now_ms: 10 * 3_600_000,
        durations_ms: BTreeSet::new(),
        requests: Vec::new(),
        lines: Vec::new(),
    };

    let files = match seed % 5 {
        0 => vec![("n1.log", generator.etcd())],
        1 => vec![("api.log", generator.api_traces())],
        2 => vec![("db.log", generator.tidb())],
        3 => vec![("n1.log", generator.etcd()), ("api.log", generator.api_traces())],
        _ => vec![("api.log", generator.api_http_log())],
    };
    let date = if seed % 5 == 4 { "06-17" } else { "2022-06-17" };

    // The threshold is the duration of a request, so that at least one is slow.
    let Generator { mut rng, requests, .. } = generator;
    let chosen_ms = requests.choose(&mut rng).unwrap().took_ms;
    let has_threshold = rng.random_bool(0.25) && chosen_ms >= SLOW_STATEMENT_MS;
    Input { files, threshold_ms: has_threshold.then_some(chosen_ms), date, requests }
}

struct Generator {
    rng: SmallRng,
    /// The start of the current episode, in milliseconds after midnight.
    now_ms: u64,
    durations_ms: BTreeSet<u64>,
    requests: Vec<Request>,
    /// The records of the current file, each with the time at which it is logged.
    lines: Vec<(u64, String)>,
}

impl Generator {
    /// Returns the size of each episode. Some logs have more requests than a percentile is exact for.
    fn episodes(&mut self) -> Vec<u64> {
        let most = if self.rng.random_bool(0.15) { 60 } else { 6 };
        (0..self.rng.random_range(1..=6)).map(|_| self.rng.random_range(1..=most)).collect()
    }

    /// Returns a request of the current episode, without steps.
    fn request(&mut self, program: &'static str, verb: &'static str, delay: Delay) -> Request {
        let mut took_ms = self.rng.random_range(1_100..2_900);
        while !self.durations_ms.insert(took_ms) {
            took_ms += 1;
        }

        let reads = ["range", "Get", "List", "GET", "LIST", "HEAD", "select", "show"];
        Request {
            program,
            is_write: !reads.contains(&verb),
            verb,
            marker: format!("obj{}x", self.requests.len()),
            start_ms: self.now_ms + self.rng.random_range(1..100),
            took_ms,
            steps: Vec::new(),
            has_failed: false,
            delay,
            digest: String::new(),
        }
    }

    /// Gives most of a request's time to one step, and returns that time.
    fn main_step(&mut self, request: &mut Request, name: &str) -> u64 {
        let ms = request.took_ms * self.rng.random_range(82..96) / 100;
        request.steps.push((name.to_owned(), ms));
        ms
    }

    /// Logs a request at its end. The time outside its steps is unattributed on `node`, or a row of TiDB.
    fn log(&mut self, mut request: Request, node: &str, record: String) {
        let rest_ms = request.took_ms - request.steps.iter().map(|(_, ms)| ms).sum::<u64>();
        let rest = match request.program {
            "TiDB" => "not itemized".to_owned(),
            _ => format!("unattributed on {node}"),
        };
        request.steps.push((rest, rest_ms));
        self.lines.push((request.end_ms(), record));
        self.requests.push(request);
    }

    fn finish_file(&mut self) -> String {
        self.lines.sort();
        self.lines.drain(..).map(|(_, record)| record + "\n").collect()
    }

    fn etcd(&mut self) -> String {
        for size in self.episodes() {
            self.now_ms += EPISODE_MS;

            // Nothing proceeds during an fsync. The other delays occur at once.
            let has_fsync = self.rng.random_bool(0.3);
            let others = [LARGE_RANGE, CONSENSUS, CONSENSUS, ENGINE, CANCELED];
            for _ in 0..size {
                let delay = if has_fsync { FSYNC } else { *others.choose(&mut self.rng).unwrap() };
                self.etcd_request(delay);
            }
            if has_fsync {
                let at_ms = self.now_ms + 3_400;
                let record = json!({"level": "warn", "ts": stamp(at_ms), "caller": "wal/wal.go:805",
                    "msg": "slow fdatasync", "took": "3.4s", "expected-duration": "1s"});
                self.lines.push((at_ms, record.to_string()));
            }
        }
        self.finish_file()
    }

    fn etcd_request(&mut self, delay: Delay) {
        let is_consensus = delay == FSYNC || delay == CONSENSUS;
        let verbs = if is_consensus { &["range", "put", "transaction"][..] } else { &["range"] };
        let verb = verbs.choose(&mut self.rng).unwrap();
        let mut request = self.request("etcd", verb, delay);
        let (key, took) = (request.marker.clone(), format!("{}ms", request.took_ms));
        let end = stamp(request.end_ms());

        if delay == CANCELED {
            request.has_failed = true;
            let record = json!({"level": "warn", "ts": end, "caller": "etcdserver/util.go:170",
                "msg": "apply request took too long", "took": took, "expected-duration": "100ms",
                "prefix": "read-only range ", "request": format!("key:\"/{key}\" "), "response": "",
                "error": "context canceled"});
            return self.log(request, "n1", record.to_string());
        }

        let (logged, name) = match (is_consensus, request.is_write) {
            (true, true) => ("process raft request", "Raft consensus on n1"),
            (true, false) => {
                ("agreement among raft nodes before linearized reading", "Raft consensus on n1")
            }
            (false, true) => ("range keys from bolt db", "apply on n1"),
            (false, false) => ("range keys from bolt db", "engine read on n1"),
        };
        let step_ms = self.main_step(&mut request, name);
        let keys = if delay == LARGE_RANGE { 80_000 } else { 1 };
        let detail = match request.is_write {
            true => format!("{{key:/{key}; req_size:90; response_revision:7; }}"),
            false => format!("{{range_begin:/{key}; range_end:; response_count:{keys}; }}"),
        };
        let trace = format!("trace[{}]", 1_000 + self.requests.len());
        let record = json!({"level": "info", "ts": end, "caller": "traceutil/trace.go:171",
            "msg": format!("{trace} {verb}"), "detail": detail, "duration": took,
            "start": stamp(request.start_ms), "end": end,
            "steps": [format!("{trace} '{logged}'  (duration: {step_ms}ms)")], "step_count": 1});
        self.log(request, "n1", record.to_string());
    }

    fn api_traces(&mut self) -> String {
        for size in self.episodes() {
            self.now_ms += EPISODE_MS;
            for _ in 0..size {
                let delays = [ADMISSION, LARGE_RANGE, STORAGE, STORAGE];
                let delay = *delays.choose(&mut self.rng).unwrap();
                self.api_trace(delay);
            }
        }
        self.finish_file()
    }

    fn api_trace(&mut self, delay: Delay) {
        let verbs: &[&str] = match delay {
            ADMISSION => &["Create", "Update"],
            LARGE_RANGE => &["List"],
            _ => &["Get", "List", "Create", "Update", "Patch", "Delete"],
        };
        let verb = verbs.choose(&mut self.rng).unwrap();
        let mut request = self.request("kube-apiserver", verb, delay);
        request.has_failed = delay == STORAGE && request.is_write && self.rng.random_bool(0.3);

        let (logged, name) = match delay {
            ADMISSION => ("\"About to store object in database\"", "admission on api"),
            LARGE_RANGE => ("\"Writing http response done\" count:9000", "send to client on api"),
            _ if request.has_failed => {
                ("\"Txn call failed\" err:context canceled", "storage call from api")
            }
            _ if request.is_write => ("\"Object stored in database\"", "storage call from api"),
            _ => ("\"About to write a response\"", "storage call from api"),
        };
        let step_ms = self.main_step(&mut request, name);

        // These IDs look like seconds since 1970.
        let trace = format!("Trace[{}]:", 1_400_000_000 + self.requests.len());
        let Request { marker, start_ms, took_ms, .. } = &request;
        let (start, end) = (clock_ms(*start_ms), clock_ms(request.end_ms()));
        let record = format!(
            "I0617 {end}000       1 trace.go:205] {trace} \"{verb}\" url:/api/v1/pods/{marker} \
             (17-Jun-2022 {start}) (total time: {took_ms}ms):\n\
             {trace} ---{logged} {step_ms}ms ({})\n\
             {trace} [{took_ms}ms] [{took_ms}ms] END",
            clock_ms(start_ms + step_ms)
        );
        self.log(request, "api", record);
    }

    /// Returns a log of HTTP requests, whose lines have neither steps nor a year.
    fn api_http_log(&mut self) -> String {
        for size in self.episodes() {
            self.now_ms += EPISODE_MS;
            for _ in 0..size {
                let verbs = ["GET", "LIST", "HEAD", "POST", "PUT", "PATCH", "DELETE"];
                let verb = verbs.choose(&mut self.rng).unwrap();
                let mut request = self.request("kube-apiserver", verb, NO_STEPS);
                let status = *[200, 200, 201, 404, 500, 504].choose(&mut self.rng).unwrap();
                request.has_failed = status >= 500;

                let record = format!(
                    "I0617 {}000       1 httplog.go:131] \"HTTP\" verb=\"{verb}\" \
                     URI=\"/api/v1/pods/{}\" latency=\"{}ms\" userAgent=\"helm\" resp={status}",
                    clock_ms(request.end_ms()),
                    request.marker,
                    request.took_ms
                );
                self.log(request, "api", record);
            }
        }
        self.finish_file()
    }

    fn tidb(&mut self) -> String {
        for size in self.episodes() {
            self.now_ms += EPISODE_MS;
            for _ in 0..size {
                let delay = *[PLANNING, TSO, PREWRITE, UNLOGGED].choose(&mut self.rng).unwrap();
                self.statement(delay, None);
            }
        }

        // With a low `tidb_slow_log_threshold`, the log also has statements that are not slow.
        for took_ms in 1..self.rng.random_range(0..SLOW_STATEMENT_MS) {
            self.statement(UNLOGGED, Some(took_ms));
        }
        self.finish_file()
    }

    fn statement(&mut self, delay: Delay, fast_ms: Option<u64>) {
        let verbs = ["insert", "update", "delete", "replace", "commit", "select", "select", "show"];
        let number = self.rng.random_range(0..if delay == PREWRITE { 5 } else { verbs.len() });
        let mut request = self.request("TiDB", verbs[number], delay);
        request.took_ms = fast_ms.unwrap_or(request.took_ms);
        request.has_failed = self.rng.random_bool(0.15);
        request.digest = format!("d19e570{number}");

        let step = match delay {
            PLANNING => Some(("Compile_time", "in TiDB")),
            TSO => Some(("Wait_TS", "in TiDB")),
            PREWRITE => Some(("Prewrite_time", "locks and commit")),
            _ => None,
        };
        let mut fields = String::new();
        if let Some((field, name)) = step {
            fields = format!("# {field}: {}\n", seconds(self.main_step(&mut request, name)));
        }

        // Drivers put a comment before the verb.
        let comment = if self.rng.random_bool(0.2) { "/* app=shop */ " } else { "" };
        let Request { verb, marker, digest, .. } = &request;
        let record = format!(
            "# Time: {}\n# Query_time: {}\n{fields}# Digest: {digest}\n# Succ: {}\n\
             {comment}{verb} {marker};",
            stamp(request.end_ms()),
            seconds(request.took_ms),
            !request.has_failed
        );
        self.log(request, "db", record);
    }
}

fn seconds(ms: u64) -> String {
    format!("{}.{:03}", ms / 1_000, ms % 1_000)
}

fn clock_ms(ms: u64) -> String {
    format!("{}.{:03}", clock(ms), ms % 1_000)
}

fn stamp(ms: u64) -> String {
    format!("2022-06-17T{}Z", clock_ms(ms))
}
