//! What the name of an attribute tells of it: what a request was asked for can be a reason, what became
//! of it cannot, and what counts connections or threads stands for the time alone.

/// Parts of names that tell what became of a call and not what it was asked for.
const SYMPTOMS: [&str; 10] = [
    "error",
    "exception",
    "status",
    "retry",
    "retries",
    "timeout",
    "attempt",
    "success",
    "fault",
    "response",
];
/// Keys that tell which service or operation a span is of. Requests that call it have them, so they say
/// no more than the call.
const OF_CALLS: [&str; 20] = [
    "service.name",
    "service.namespace",
    "span.kind",
    "otel.scope.name",
    "otel.library.name",
    "telemetry.sdk.language",
    "telemetry.sdk.name",
    "db.system",
    "db.system.name",
    "db.name",
    "db.namespace",
    "db.statement",
    "db.query.text",
    "db.query.summary",
    "db.operation",
    "db.operation.name",
    "db.sql.table",
    "db.collection.name",
    "rpc.service",
    "rpc.method",
];
/// What the names of attributes begin with that describe a call or a process in OpenTelemetry.
const OF_CALLS_TOO: [&str; 24] = [
    "client",
    "cloud",
    "code",
    "container",
    "db",
    "host",
    "http",
    "k8s",
    "messaging",
    "net",
    "network",
    "os",
    "peer",
    "process",
    "rpc",
    "server",
    "service",
    "telemetry",
    "thread",
    "tls",
    "url",
    "user_agent",
    "otel",
    "address",
];
/// Words of names whose values come one after another: who has one is told by when it came.
const OF_TIME: [&str; 9] =
    ["thread", "goroutine", "fiber", "pid", "parent_pid", "connection_id", "offset", "seq", "lsn"];
/// Systems give clients ports from here on, each connection another one.
const CLIENT_PORT_MIN: i64 = 32_768;

/// Whether a key tells what became of a request, or whom it called.
pub fn is_symptom(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    // What a flag decided is asked for: `feature_flag.result.variant`.
    OF_CALLS.contains(&&*key)
        || key.ends_with("result")
        || SYMPTOMS.iter().any(|word| key.contains(word))
}

/// Whether a key tells which service or operation a span is of.
pub(super) fn is_of_call(key: &str) -> bool {
    OF_CALLS.contains(&key)
}

/// Whether a key describes a call, or where it ran, and not what somebody was asked for.
pub(super) fn describes_call(key: &str) -> bool {
    OF_CALLS_TOO.contains(&key.split('.').next().unwrap_or(key))
}

/// Whether the values of a key stand for the time.
pub fn is_of_time(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    let mut words = key.split(['.', '-', '/']);
    words.any(|word| OF_TIME.contains(&word)) || key.ends_with("connection.id")
}

/// Whether a key has ports: names without an order.
pub(super) fn is_port(key: &str) -> bool {
    key.rsplit(['.', '_']).next().is_some_and(|word| word.eq_ignore_ascii_case("port"))
}

/// Whether a port is one that a client has for a while.
pub(super) fn is_of_client(port: i64) -> bool {
    port >= CLIENT_PORT_MIN
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_tell_what_an_attribute_can_explain() {
        for key in ["thread.id", "thread.name", "process.pid", "db.connection.id", "kafka.offset"] {
            assert!(is_of_time(key), "{key}");
        }
        for key in [
            "region",
            "service.version",
            "feature_flag.result.variant",
            "threads",
            "cart.items",
            "session.kind",
        ] {
            assert!(!is_of_time(key) && !is_symptom(key), "{key}");
        }
        for key in ["http.response.status_code", "db.statement", "Error.kind"] {
            assert!(is_symptom(key), "{key}");
        }
        assert!(is_port("net.peer.port") && is_port("server_port") && !is_port("report"));
    }
}
