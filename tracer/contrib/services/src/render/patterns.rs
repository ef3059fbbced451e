//! The wording of patterns, shared by findings and by the explanation of one request.

use raftlens_analysis::{Component, Pattern};
use raftlens_model::internal::duration::write_duration;

use crate::extract::row::{Detail, Label};
use crate::extract::statements::is_sql;

/// Describes one occurrence of a pattern. `other` is the holder of a lock.
pub(crate) fn pattern_sentence(what: &str, label: &Label, other: &str) -> String {
    let (count, [took, peers]) = (label.count, [label.ns, label.peers_ns].map(write_duration));
    match (label.pattern, &label.detail) {
        (_, Detail::Gap(gap)) => format!("{what} waits {took} {}", gap.words()),
        (_, Detail::Stall(stall, _)) => {
            let verb = if stall.system.is_some() { "sent no responses" } else { "paused" };
            let mean = write_duration(stall.total_ns / stall.count.max(1) as u64);
            let subject = if stall.name.is_empty() { "the process" } else { &stall.name };
            format!("{subject} {verb} {} times, {mean} on average", stall.count)
        }
        (_, Detail::Limit(limit, ..)) => {
            let calls = match &*limit.shared_by {
                "" => format!("calls of {what}"),
                shared => shared.to_owned(),
            };
            let slots = match (limit.slots, limit.handoffs) {
                (1, _) => "one".to_owned(),
                (slots, Some(_)) => slots.to_string(),
                // Inside spans, the number is an estimate.
                (slots, None) => format!("about {slots}"),
            };
            format!(
                "{calls} run {slots} at a time; a request waits {took} in the queue, and a call takes {peers}"
            )
        }
        (Pattern::HeldLock | Pattern::Standstill | Pattern::ConcurrencyLimit, _) => {
            format!("{what} waits {took} for a lock held by {other}")
        }
        (Pattern::RepeatedCalls, _) => {
            format!("{what} is called {count} times in sequence, {took} in total")
        }
        (Pattern::Retries, _) if count == 1 => {
            format!("{what} fails and is retried once, which adds {took}")
        }
        (Pattern::Retries, _) => {
            format!("{what} fails and is retried {count} times, which adds {took}")
        }
        (Pattern::OneSlowOfMany, _) => {
            format!(
                "1 of {count} parallel calls of {what} ends {took} after the others (p50 {peers})"
            )
        }
        (Pattern::Queue, _) => format!("a message waits {took} in the queue before {what}"),
        // No detector labels these, but stored reports have them.
        (Pattern::CallsInSequence | Pattern::OnTheWay | Pattern::FirstCall, _) => what.to_owned(),
        (Pattern::BeforeFirstCall | Pattern::BetweenMessages, _) => {
            format!("{what} has a gap of {took} before its first query")
        }
        (Pattern::DelayedAcknowledgement, _) => {
            format!("responses to {what} wait 40 ms for a TCP delayed ACK")
        }
    }
}

/// The kind of system that an operation calls, as far as advice depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Callee {
    Sql,
    Redis,
    /// Another backend without spans of its own.
    Backend,
    /// A service, or code in the same process.
    Other,
}

impl Callee {
    /// Classifies a component by its backend and statement, or else by its names.
    pub(crate) fn new(component: &Component) -> Callee {
        let Component { service, operation, backend, statement, .. } = component;
        let system = backend.as_ref().unwrap_or(service).to_ascii_lowercase();
        // `DELETE /cart` is HTTP.
        let is_query = is_sql(operation) && !operation.contains('/');
        match backend {
            _ if system.contains("redis") || system.contains("valkey") => Callee::Redis,
            _ if statement.is_some() || is_query || system.contains("sql") => Callee::Sql,
            Some(_) => Callee::Backend,
            None => Callee::Other,
        }
    }
}

/// Returns the next step for one occurrence of a pattern, which may depend on its details.
pub(crate) fn label_help(label: &Label, callee: Callee) -> &'static str {
    match (&label.detail, callee) {
        (Detail::Stall(stall, _), _) if stall.system.is_none() => {
            pattern_help(label.pattern, Callee::Other)
        }
        (Detail::Limit(limit, ..), _) if limit.slots > 1 && limit.is_fan_out => {
            "enlarge the worker or connection pool that makes these calls, or make fewer of them"
        }
        (Detail::Limit(limit, ..), _) if limit.slots == 1 => {
            "look for a mutex, a pool of one connection or a single worker; hold it for less time, or allow more calls at once"
        }
        _ => pattern_help(label.pattern, callee),
    }
}

/// Returns the next step for a pattern, with the check that tells its possible causes apart.
pub(crate) fn pattern_help(pattern: Pattern, callee: Callee) -> &'static str {
    match pattern {
        Pattern::RepeatedCalls => match callee {
            Callee::Sql => "fetch the data in one query (JOIN, or WHERE id IN (...))",
            Callee::Redis => "fetch the keys in one round trip (MGET, or a pipeline)",
            Callee::Backend | Callee::Other => "use a batch API, or make fewer calls",
        },
        Pattern::ConcurrencyLimit => {
            "enlarge the pool of workers, threads or connections, or hold each for less time"
        }
        Pattern::Standstill if callee == Callee::Redis => {
            "Redis runs one command at a time: look for KEYS, a long script or a fork in SLOWLOG GET and LATENCY DOCTOR"
        }
        Pattern::Standstill if callee != Callee::Other => {
            "check the backend's slow log, its locks and checkpoints, and the disk and CPU of its host"
        }
        Pattern::Retries => {
            "find out why the first attempt fails; check the timeout and the backoff"
        }
        Pattern::OneSlowOfMany => "check the slow shard or replica; hedged requests limit the wait",
        Pattern::CallsInSequence | Pattern::FirstCall => "",
        Pattern::OnTheWay => {
            "traces cannot tell the network from an accept queue or CPU throttling: compare the RTT (ping) \
             with the worker pool usage and container_cpu_cfs_throttled_seconds_total of both ends"
        }
        Pattern::Queue => "check the consumer lag and the number of consumers",
        Pattern::BetweenMessages => "look at the code between these two log events",
        Pattern::BeforeFirstCall => {
            "probably a connection-pool wait, but CPU work looks the same: check the pool's size and wait time"
        }
        Pattern::Standstill => {
            "a GC pause, a blocked event loop and CPU starvation look the same: check the GC log and CPU throttling"
        }
        Pattern::HeldLock => {
            "shorten the holder's transaction; confirm with pg_locks or sys.innodb_lock_waits"
        }
        Pattern::DelayedAcknowledgement => {
            "set TCP_NODELAY on the server, or send each response in one write"
        }
    }
}
