//! What a field may be, by the words in its key: `start_usecs` is a start in microseconds, whoever wrote it.

use super::names::unit_called;
use crate::format::builder::plain_durations::Unit;

/// The words of a key, in small letters.
pub(super) struct Words(Vec<String>);

/// What is done, the surest first.
const DONE: &[&str] = &[
    "span",
    "operation",
    "op",
    "step",
    "action",
    "function",
    "func",
    "fn",
    "tool",
    "stage",
    "phase",
    "task",
    "node",
    "command",
    "transaction",
    "job",
];
/// What stands for a name where nothing says what was done.
const KINDS: &[&str] = &[
    "label",
    "title",
    "endpoint",
    "route",
    "method",
    "event",
    "agent",
    "component",
    "module",
    "type",
    "kind",
    "category",
    "model",
    "msg",
    "message",
];
/// Whose name is not that of the span.
const OTHERS: &[&str] = &[
    "parent",
    "caller",
    "user",
    "file",
    "host",
    "service",
    "thread",
    "process",
    "project",
    "app",
    "pod",
    "first",
    "last",
    "customer",
    "error",
    "exception",
    "fault",
    "trace",
    "session",
    "scope",
    "library",
];
/// What is set beforehand or summed up afterwards.
const SETTINGS: &[&str] = &[
    "timeout",
    "limit",
    "budget",
    "threshold",
    "expected",
    "target",
    "estimated",
    "planned",
    "first",
];
const STATISTICS: &[&str] = &[
    "avg", "average", "mean", "median", "min", "max", "std", "stddev", "p50", "p90", "p95", "p99",
];
/// Songs and meetings have durations, too; these are said of work alone.
const OF_WORK: &[&str] = &["latency", "elapsed", "elapse", "took", "realtime", "walltime"];
const BEFORE_TIME: &[&str] =
    &["execution", "exec", "processing", "response", "wall", "run", "total"];
/// What has an id that all spans of a trace share, the surest first.
const RUNS: &[&str] = &[
    "trace",
    "run",
    "request",
    "req",
    "invocation",
    "execution",
    "query",
    "task",
    "job",
    "episode",
    "workflow",
    "pipeline",
    "correlation",
    "turn",
    "conversation",
    "session",
];

impl Words {
    /// Words end at anything but letters and digits, and before a capital behind a small letter.
    pub(super) fn of(key: &str) -> Words {
        /// More make a sentence, as in the first line of a log that is taken for a table.
        const MAX_WORDS: usize = 6;
        let mut words = vec![String::new()];
        let mut is_behind_small = false;
        for letter in key.chars() {
            if !letter.is_alphanumeric() || letter.is_uppercase() && is_behind_small {
                words.push(String::new());
            }
            if let Some(word) = words.last_mut().filter(|_| letter.is_alphanumeric()) {
                word.extend(letter.to_lowercase());
            }
            is_behind_small = letter.is_lowercase();
        }
        words.retain(|word| !word.is_empty());
        Words(if words.len() > MAX_WORDS { Vec::new() } else { words })
    }

    /// Whether one of the words is among `known`.
    pub(super) fn has(&self, known: &[&str]) -> bool {
        self.rank(known).is_some()
    }

    /// Whether there is one word, and that is among `known`.
    pub(super) fn is(&self, known: &[&str]) -> bool {
        self.0.len() == 1 && self.has(known)
    }

    fn rank(&self, known: &[&str]) -> Option<usize> {
        known.iter().position(|it| self.0.iter().any(|word| word == it))
    }

    fn ends_with(&self, known: &[&str]) -> bool {
        self.0.last().is_some_and(|word| known.contains(&&**word))
    }

    /// The unit of time among them.
    pub(super) fn unit(&self) -> Option<Unit> {
        self.0.iter().rev().find_map(|word| unit_called(word))
    }

    /// How surely it is the name of a span; the less, the surer.
    pub(super) fn rank_as_name(&self) -> Option<usize> {
        if self.has(OTHERS) {
            return None;
        }
        let of_kind = self.rank(KINDS).map(|rank| DONE.len() + 2 + rank);
        if self.ends_with(&["name"]) {
            let unknown = if self.0.len() == 1 { 0 } else { DONE.len() + 1 };
            return Some(self.rank(DONE).map(|rank| rank + 1).or(of_kind).unwrap_or(unknown));
        }
        let of_done = self.rank(DONE).filter(|_| self.ends_with(DONE)).map(|rank| rank + 1);
        of_done.or(of_kind.filter(|_| self.ends_with(KINDS)))
    }

    /// The same for the id of its trace.
    pub(super) fn rank_as_trace(&self) -> Option<usize> {
        self.rank(RUNS).filter(|_| self.is_id() && !self.is_caller())
    }

    pub(super) fn is_id(&self) -> bool {
        self.ends_with(&["id", "uuid", "uid", "guid"])
    }

    pub(super) fn is_caller(&self) -> bool {
        self.has(&["parent", "caller"])
    }

    pub(super) fn is_start(&self) -> bool {
        self.has(&["start", "started", "begin", "began", "starttime"]) && !self.has(SETTINGS)
    }

    pub(super) fn is_end(&self) -> bool {
        self.has(&["end", "ended", "finish", "finished", "stop", "stopped", "completed", "endtime"])
            && !self.has(SETTINGS)
    }

    /// Whether it is a time of which nothing says more.
    pub(super) fn is_time(&self) -> bool {
        self.has(&["timestamp", "time", "ts", "t", "datetime", "date", "created", "logged"])
    }

    pub(super) fn is_duration(&self) -> bool {
        let is_short_time = self.unit().is_some() && self.has(&["time", "total", "runtime"]);
        let is_it = self.has(&["duration", "dur"]) || self.is_duration_of_work() || is_short_time;
        is_it && self.may_be_measured()
    }

    /// Whether it is neither set beforehand nor summed up afterwards.
    pub(super) fn may_be_measured(&self) -> bool {
        !self.has(SETTINGS) && !self.has(STATISTICS)
    }

    pub(super) fn is_duration_of_work(&self) -> bool {
        self.has(OF_WORK) || self.has(BEFORE_TIME) && self.has(&["time"])
    }

    /// Whether it sums up the durations of many calls.
    pub(super) fn is_statistic(&self) -> bool {
        self.has(STATISTICS) && (self.unit().is_some() || self.has(OF_WORK) || self.0.len() == 1)
    }
}
