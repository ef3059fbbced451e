//! The truth about a run: each request as its caller timed it, in a file that survives SIGKILL.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Read,
    Write,
}

impl Operation {
    pub(crate) const ALL: [Operation; 2] = [Operation::Read, Operation::Write];

    /// Returns its `population` in a report.
    pub(crate) fn population(self) -> &'static str {
        match self {
            Operation::Read => "reads",
            Operation::Write => "writes",
        }
    }
}

/// A request that has ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    pub(crate) operation: Operation,
    /// The time from the start of the log to the end of the request.
    pub(crate) end: Duration,
    pub(crate) latency: Duration,
    pub(crate) has_failed: bool,
}

/// The writer of the log. Each line is `POPULATION END_NS LATENCY_NS HAS_FAILED`.
pub(crate) struct ClientLog {
    file: File,
    start: Instant,
}

impl ClientLog {
    pub(crate) fn create(path: &Path) -> ClientLog {
        let file = File::options().append(true).create_new(true).open(path).unwrap();
        ClientLog { file, start: Instant::now() }
    }

    /// Runs a request, and logs it with one system call.
    pub(crate) async fn time<T, E>(
        &self,
        operation: Operation,
        request: impl Future<Output = Result<T, E>>,
    ) {
        let start = self.start.elapsed();
        let has_failed = request.await.is_err();
        let end = self.start.elapsed();

        let (end_ns, latency_ns) = (end.as_nanos(), (end - start).as_nanos());
        let line = format!("{} {end_ns} {latency_ns} {has_failed}\n", operation.population());
        (&self.file).write_all(line.as_bytes()).unwrap();
    }
}

/// Returns the requests of a log, in the order of their ends.
pub(crate) fn read(path: &Path) -> Vec<Request> {
    let text = fs::read_to_string(path).unwrap();

    // SIGKILL may have torn the last line.
    let lines = text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
    let mut requests = Vec::from_iter(lines.map(parse));
    requests.sort_by_key(|request| request.end);
    requests
}

fn parse(line: &str) -> Request {
    let [population, end_ns, latency_ns, has_failed] = Vec::from_iter(line.split(' '))[..] else {
        panic!("the client's log has the line {line:?}");
    };

    Request {
        operation: Operation::ALL.into_iter().find(|it| it.population() == population).unwrap(),
        end: Duration::from_nanos(end_ns.parse().unwrap()),
        latency: Duration::from_nanos(latency_ns.parse().unwrap()),
        has_failed: has_failed.parse().unwrap(),
    }
}
