//! Guesses a field's role from the words in its key: `start_usecs` is a start time in microseconds,
//! for any producer.

use raftlens_formats::internal::format::{Unit, unit_named};

/// The lowercase words of a key.
pub(crate) struct Words(Vec<String>);

/// Words for an operation, most reliable first.
const OPERATIONS: &[&str] = &[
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
/// Fallback words for a name, if no field names the operation.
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
/// Words that mark a name as belonging to something other than the span.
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
/// Words for configured values and aggregates.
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
/// Words that only apply to work; songs and meetings have durations too.
const LATENCY_WORDS: &[&str] = &["latency", "elapsed", "elapse", "took", "realtime", "walltime"];
const BEFORE_TIME: &[&str] =
    &["execution", "exec", "processing", "response", "wall", "run", "total"];
/// Words for an entity whose id all spans of a trace share, most reliable first.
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
    /// Splits a key into words, at non-alphanumeric characters and at camelCase boundaries.
    pub(crate) fn new(key: &str) -> Words {
        /// More words are a sentence, such as the first line of a log that is mistaken for a
        /// header.
        const MAX_WORDS: usize = 6;
        let mut words = vec![String::new()];
        let mut is_behind_small = false;
        for character in key.chars() {
            if !character.is_alphanumeric() || character.is_uppercase() && is_behind_small {
                words.push(String::new());
            }
            if let Some(word) = words.last_mut().filter(|_| character.is_alphanumeric()) {
                word.extend(character.to_lowercase());
            }
            is_behind_small = character.is_lowercase();
        }
        words.retain(|word| !word.is_empty());
        Words(if words.len() > MAX_WORDS { Vec::new() } else { words })
    }

    /// Whether one of the words is among `known`.
    pub(crate) fn has(&self, known: &[&str]) -> bool {
        self.rank(known).is_some()
    }

    /// Whether there is one word, and that is among `known`.
    pub(crate) fn is(&self, known: &[&str]) -> bool {
        self.0.len() == 1 && self.has(known)
    }

    fn rank(&self, known: &[&str]) -> Option<usize> {
        known.iter().position(|known| self.0.iter().any(|word| word == known))
    }

    fn ends_with(&self, known: &[&str]) -> bool {
        self.0.last().is_some_and(|word| known.contains(&&**word))
    }

    /// The unit of time among them.
    pub(crate) fn unit(&self) -> Option<Unit> {
        self.0.iter().rev().find_map(|word| unit_named(word))
    }

    /// Ranks the key as a span name; lower is better.
    pub(crate) fn rank_as_name(&self) -> Option<usize> {
        if self.has(OTHERS) {
            return None;
        }
        let of_kind = self.rank(KINDS).map(|rank| OPERATIONS.len() + 2 + rank);
        if self.ends_with(&["name"]) {
            let unknown = if self.0.len() == 1 { 0 } else { OPERATIONS.len() + 1 };
            return Some(self.rank(OPERATIONS).map(|rank| rank + 1).or(of_kind).unwrap_or(unknown));
        }
        let of_done =
            self.rank(OPERATIONS).filter(|_| self.ends_with(OPERATIONS)).map(|rank| rank + 1);
        of_done.or(of_kind.filter(|_| self.ends_with(KINDS)))
    }

    /// Ranks the key as a trace id; lower is better.
    pub(crate) fn rank_as_trace(&self) -> Option<usize> {
        self.rank(RUNS).filter(|_| self.is_id() && !self.is_parent())
    }

    pub(crate) fn is_id(&self) -> bool {
        self.ends_with(&["id", "uuid", "uid", "guid"])
    }

    pub(crate) fn is_parent(&self) -> bool {
        self.has(&["parent", "caller"])
    }

    pub(crate) fn is_start(&self) -> bool {
        self.has(&["start", "started", "begin", "began", "starttime"]) && !self.has(SETTINGS)
    }

    pub(crate) fn is_end(&self) -> bool {
        self.has(&["end", "ended", "finish", "finished", "stop", "stopped", "completed", "endtime"])
            && !self.has(SETTINGS)
    }

    /// Returns whether the key is a generic timestamp.
    pub(crate) fn is_time(&self) -> bool {
        self.has(&["timestamp", "time", "ts", "t", "datetime", "date", "created", "logged"])
    }

    pub(crate) fn is_duration(&self) -> bool {
        let is_short_time = self.unit().is_some() && self.has(&["time", "total", "runtime"]);
        let is_match =
            self.has(&["duration", "dur"]) || self.is_duration_of_work() || is_short_time;
        is_match && self.may_be_measured()
    }

    /// Returns whether the key is neither a configured value nor an aggregate.
    pub(crate) fn may_be_measured(&self) -> bool {
        !self.has(SETTINGS) && !self.has(STATISTICS)
    }

    pub(crate) fn is_duration_of_work(&self) -> bool {
        self.has(LATENCY_WORDS) || self.has(BEFORE_TIME) && self.has(&["time"])
    }

    /// Returns whether the key is an aggregate over many calls.
    pub(crate) fn is_statistic(&self) -> bool {
        self.has(STATISTICS)
            && (self.unit().is_some() || self.has(LATENCY_WORDS) || self.0.len() == 1)
    }
}
