//! Classifies attribute keys by their words: an input of a request can be a cause, its outcome
//! cannot, and thread or connection ids only stand for time.

/// Words that describe the outcome of a call, including its duration.
const OUTCOME_WORDS: [&str; 17] = [
    "error",
    "errors",
    "exception",
    "status",
    "retry",
    "retries",
    "resend",
    "timeout",
    "attempt",
    "success",
    "fault",
    "response",
    "duration",
    "latency",
    "elapsed",
    "ns",
    "took",
];
/// Namespaces of attributes that instrumentation adds about itself.
const TRACER_NAMESPACES: [&str; 7] =
    ["raftlens", "code", "otel", "telemetry", "sampler", "sampling", "internal"];
/// Keys that name the service or operation of a span, and so say no more than that it was called.
const OPERATION_KEYS: [&str; 17] = [
    "chrome.category",
    "service.name",
    "service.namespace",
    "span.kind",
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
/// OpenTelemetry namespaces that describe a call or a process.
const CALL_NAMESPACES: [&str; 19] = [
    "client",
    "cloud",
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
    "tls",
    "url",
    "user_agent",
];
/// Words of keys whose values are handed out in sequence.
const SEQUENTIAL_WORDS: [&str; 7] = ["thread", "goroutine", "fiber", "pid", "offset", "seq", "lsn"];
/// Words of keys that identify an instance.
const INSTANCE_WORDS: [&str; 9] =
    ["host", "hostname", "pod", "node", "address", "ip", "peer", "instance", "port"];
/// The start of Linux's ephemeral port range.
const EPHEMERAL_PORT_MIN: i64 = 32_768;

/// Splits a key at punctuation and at camel-case boundaries, in lower case.
fn words(key: &str) -> Vec<String> {
    let mut spaced = String::with_capacity(key.len());
    let mut follows_lower_case = false;
    for character in key.chars() {
        if character.is_uppercase() && follows_lower_case {
            spaced.push(' ');
        }
        follows_lower_case = character.is_lowercase();
        spaced.push(if character.is_alphanumeric() { character.to_ascii_lowercase() } else { ' ' });
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

fn has_word(key: &str, list: &[&str]) -> bool {
    words(key).iter().any(|word| list.contains(&word.as_str()))
}

fn is_in_namespace(key: &str, list: &[&str]) -> bool {
    key.split_once('.').is_some_and(|(namespace, _)| list.contains(&namespace))
}

/// Whether a key describes the outcome of a call, or the tracer that recorded it.
pub(super) fn is_outcome(key: &str) -> bool {
    // `feature_flag.result.variant` is an input.
    words(key).last().is_some_and(|word| word == "result")
        || has_word(key, &OUTCOME_WORDS)
        || is_in_namespace(key, &TRACER_NAMESPACES)
}

/// Whether a key describes the outcome of a request, or merely names what it called.
pub fn is_symptom(key: &str) -> bool {
    is_outcome(key) || OPERATION_KEYS.contains(&key)
}

/// Whether a key describes a call or a process by OpenTelemetry's semantic conventions.
pub(super) fn describes_call(key: &str) -> bool {
    key == "host" || is_in_namespace(key, &CALL_NAMESPACES) || OPERATION_KEYS.contains(&key)
}

/// Whether the values of a key stand for time.
pub fn is_of_time(key: &str) -> bool {
    has_word(key, &SEQUENTIAL_WORDS) || words(key).ends_with(&["connection".into(), "id".into()])
}

/// Whether a key identifies an instance. A service name does where it is that of a pod.
pub(super) fn is_instance(key: &str) -> bool {
    key == "service.name" || has_word(key, &INSTANCE_WORDS)
}

/// Whether a key of a client span is the address that it called, and not that of its own instance.
pub(super) fn is_callee_address(key: &str) -> bool {
    matches!(key, "host" | "http.host")
        || is_instance(key) && has_word(key, &["server", "peer", "upstream", "remote"])
}

/// Whether a key holds the version of a deployed service.
pub(super) fn is_service_version(key: &str) -> bool {
    key == "service.version"
}

/// Whether a key holds ports, which are numbers without an order.
pub(super) fn is_port(key: &str) -> bool {
    words(key).last().is_some_and(|word| word == "port")
}

/// Whether a port belongs to one connection only.
pub(super) fn is_ephemeral(port: i64) -> bool {
    port >= EPHEMERAL_PORT_MIN
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_matched_by_whole_words() {
        for key in ["thread.id", "thread.name", "process.pid", "db.connection.id", "kafka.offset"] {
            assert!(is_of_time(key), "{key}");
        }
        for key in [
            "region",
            "service.version",
            "feature_flag.result.variant",
            "threads",
            "default_oven",
            "terror_level",
            "code",
        ] {
            assert!(!is_of_time(key) && !is_symptom(key), "{key}");
        }
        for key in ["http.response.status_code", "db.statement", "errorKind", "raftlens.kept"] {
            assert!(is_symptom(key), "{key}");
        }
        assert!(is_port("net.peer.port") && is_port("serverPort") && !is_port("report"));
    }
}
