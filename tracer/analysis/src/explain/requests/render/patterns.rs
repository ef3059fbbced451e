//! The wording of patterns, shared by findings and by the explanation of one request.

use crate::explain::requests::extract::row::{Detail, Label};
use crate::explain::requests::finding::Pattern;
use raftlens_model::duration::write_duration;

/// Describes one occurrence of a pattern. `other` is the callee of a transit time or the holder of a lock.
pub(crate) fn pattern_sentence(what: &str, label: &Label, other: &str) -> String {
    let (count, [took, peers]) = (label.count, [label.ns, label.peers_ns].map(write_duration));
    match (label.pattern, &label.detail) {
        (_, Detail::Gap(gap)) => format!("{what} waits {took} {}", gap.words()),
        (_, Detail::Stall(stall, _)) => {
            let verb = if stall.is_backend { "sent no responses" } else { "paused" };
            let mean = write_duration(stall.total_ns / stall.count.max(1) as u64);
            format!("{} {verb} {} times, {mean} on average", stall.name, stall.count)
        }
        (Pattern::HeldLock | Pattern::Standstill, _) => {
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
        (Pattern::CallsInSequence, _) => {
            format!("{what} makes {count} calls in sequence; in parallel they would save {took}")
        }
        (Pattern::OnTheWay, _) => {
            format!("{what} -> {other}: {took} of network or queue time (server time {peers})")
        }
        (Pattern::Queue, _) => format!("a message waits {took} in the queue before {what}"),
        (Pattern::FirstCall, _) => {
            format!("the first call of {what} takes {took} more than later ones ({peers})")
        }
        (Pattern::BeforeFirstCall | Pattern::BetweenMessages, _) => {
            format!("{what} has a gap of {took} before its first query")
        }
        (Pattern::DelayedAcknowledgement, _) => {
            format!("responses to {what} wait 40 ms for a TCP delayed ACK")
        }
    }
}

/// Returns the next step for a pattern, with the check that tells its possible causes apart.
pub(crate) fn pattern_help(pattern: Pattern) -> &'static str {
    match pattern {
        Pattern::RepeatedCalls => {
            "fetch the data in one call (JOIN, WHERE id IN (...), or a batch API)"
        }
        Pattern::Retries => {
            "find out why the first attempt fails; check the timeout and the backoff"
        }
        Pattern::OneSlowOfMany => "check the slow shard or replica; hedged requests limit the wait",
        Pattern::CallsInSequence => {
            "make the calls concurrently if none needs the result of another"
        }
        Pattern::OnTheWay => {
            "traces cannot tell the network from an accept queue or CPU throttling: compare the RTT (ping) \
             with the worker pool usage and container_cpu_cfs_throttled_seconds_total of both ends"
        }
        Pattern::Queue => "check the consumer lag and the number of consumers",
        Pattern::FirstCall => "open connections and fill caches before taking traffic",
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

/// Returns the well-known default that a timeout of `ns` nanoseconds matches, and where to look.
pub(crate) fn timeout_help(ns: u64) -> Option<&'static str> {
    Some(match ns / 1_000_000 {
        1_000 | 3_000 | 7_000 => {
            "TCP retransmits a SYN after this time; check for a full backlog or a firewall with \
             `nstat -az TcpExtListenOverflows` on the server and `nstat -az TcpRetransSegs` on the client"
        }
        5_000 | 10_000 => {
            "a DNS resolver retries after this time; check for lost DNS responses, and `timeout`, `ndots` and \
             `search` in /etc/resolv.conf"
        }
        30_000 => "many connection pools and drivers time out after this time; check the pool size",
        50_000 => "this is InnoDB's lock wait timeout; see `SELECT * FROM sys.innodb_lock_waits`",
        60_000 => {
            "many proxies time out after this time; check the upstream service and the proxy's timeouts"
        }
        _ => return None,
    })
}
