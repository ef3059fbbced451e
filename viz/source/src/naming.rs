//! Rust naming conventions that reveal the role of a function or a type.
//!
//! The word lists come from the standard library and from common crates (tokio, crossbeam, actix,
//! prometheus, log). They hold no name that is specific to one code base.

/// Splits a `snake_case` or `CamelCase` name into lowercase words.
pub fn words(name: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    let mut previous = '_';
    for character in name.chars() {
        let starts =
            !previous.is_alphanumeric() || (character.is_uppercase() && !previous.is_uppercase());
        if character.is_alphanumeric() {
            match words.last_mut().filter(|_| !starts) {
                Some(word) => word.extend(character.to_lowercase()),
                None => words.push(character.to_lowercase().collect()),
            }
        }
        previous = character;
    }
    words
}

fn has_word(name: &str, list: &[&str]) -> bool {
    words(name).iter().any(|word| list.contains(&word.as_str()))
}

/// Whether a function of this name passes a message to another task.
pub fn is_send(function: &str) -> bool {
    const VERBS: [&str; 11] = [
        "send",
        "schedule",
        "post",
        "submit",
        "enqueue",
        "dispatch",
        "notify",
        "publish",
        "tell",
        "cast",
        "broadcast",
    ];
    function.split('_').any(|word| VERBS.contains(&word))
}

/// Whether a method of a standard collection or of a channel puts a value in.
pub fn puts_value(method: &str) -> bool {
    is_insertion(method) || method == "entry" || method.ends_with("send")
}

/// Whether a method of a standard collection or of a channel gives a value out, and changes none in place.
pub fn takes_value(method: &str) -> bool {
    removes_value(method)
        || matches!(
            without_mode(method),
            "get" | "front" | "back" | "first" | "last" | "peek" | "iter" | "next" | "values"
        )
}

/// Whether such a method also removes that value.
pub fn removes_value(method: &str) -> bool {
    let verb = without_mode(method).split('_').next();
    matches!(verb, Some("pop" | "remove" | "drain" | "take" | "recv"))
}

fn without_mode(method: &str) -> &str {
    let prefixes = ["try_", "blocking_", "poll_"];
    prefixes.iter().find_map(|prefix| method.strip_prefix(prefix)).unwrap_or(method)
}

/// Whether a method of the standard library gives access to its receiver, or to a part of it, in place.
pub fn gives_access(method: &str) -> bool {
    method.ends_with("_mut")
        || method.ends_with("entry")
        || matches!(method, "lock" | "write" | "unwrap" | "expect" | "unwrap_or_else")
}

/// Whether a trait method of this name is the entry point of an actor or a worker.
pub fn is_handler(function: &str) -> bool {
    matches!(function, "handle" | "run" | "receive" | "handle_message" | "on_message")
}

/// Whether a type of this name is one end of a channel.
pub fn is_channel(type_name: &str) -> bool {
    type_name.contains("Sender") || type_name.contains("Receiver")
}

/// Whether a type of this name is an error.
pub fn is_error_type(name: &str) -> bool {
    name.contains("Err") && has_word(name, &["error", "err"])
}

/// Whether a function of this name builds, converts or attaches an error.
pub fn is_error_function(name: &str) -> bool {
    matches!(name.rsplit('_').next(), Some("error" | "err")) || name.starts_with("err_")
}

/// Whether a variable, type, module or function of this name belongs to metrics.
pub fn is_metric(name: &str) -> bool {
    const NOUNS: [&str; 7] =
        ["metric", "metrics", "histogram", "gauge", "counter", "stats", "statistics"];
    name.split(['_', ':']).any(|word| NOUNS.iter().any(|noun| word.eq_ignore_ascii_case(noun)))
        || ["Metric", "Histogram", "Gauge", "Statistics"].iter().any(|noun| name.contains(noun))
}

/// Whether a type or module of this name is a test double.
pub fn is_test_double(name: &str) -> bool {
    has_word(name, &["test", "tests", "testing", "mock", "fake", "dummy", "stub", "noop"])
}

/// Whether a macro of this name logs, formats, asserts or builds an error.
pub(crate) fn is_diagnostic_macro(name: &str) -> bool {
    const WORDS: [&str; 26] = [
        "trace",
        "debug",
        "info",
        "warn",
        "error",
        "err",
        "crit",
        "event",
        "span",
        "log",
        "assert",
        "panic",
        "unreachable",
        "unimplemented",
        "todo",
        "format",
        "print",
        "println",
        "eprint",
        "eprintln",
        "write",
        "writeln",
        "dbg",
        "bail",
        "anyhow",
        "fail",
    ];
    // `try` macros evaluate their argument for its value, whatever else their name says.
    !name.contains("try") && name.split('_').any(|word| WORDS.contains(&word))
}

/// Whether a foreign type or module of this name belongs to logging or tracing.
pub fn is_logger(owner: &str) -> bool {
    matches!(owner, "Span" | "Logger" | "tracing" | "log" | "slog")
}

/// Whether a trait of this name only converts, copies, compares or formats.
pub fn is_conversion_trait(name: &str) -> bool {
    const TRAITS: [&str; 19] = [
        "From",
        "Into",
        "TryFrom",
        "AsRef",
        "AsMut",
        "Borrow",
        "Clone",
        "Default",
        "Deref",
        "DerefMut",
        "Debug",
        "Display",
        "PartialEq",
        "PartialOrd",
        "Ord",
        "Hash",
        "IntoIterator",
        "ToString",
        "Index",
    ];
    TRAITS.contains(&name)
}

/// Whether a foreign function of this name reads or sets a field, converts, or builds a plain value.
pub fn is_accessor(name: &str, has_arguments: bool) -> bool {
    match name.split('_').next().unwrap_or(name) {
        "set" | "mut" | "has" | "is" | "as" | "to" | "into" | "with" | "from" | "clear" => true,
        "get" | "take" => !has_arguments,
        _ => matches!(name, "new" | "default" | "builder" | "build" | "now" | "len" | "clone"),
    }
}

/// Whether a type or module of this name is a value type or a utility of the standard library, or a
/// drop-in replacement for one. I/O, threads and channels are not: calls to them do work.
pub fn is_plain_std(owner: &str) -> bool {
    const NAMES: [&str; 32] = [
        "String",
        "str",
        "bool",
        "char",
        "literal",
        "usize",
        "isize",
        "Duration",
        "Instant",
        "SystemTime",
        "Path",
        "PathBuf",
        "Bytes",
        "BytesMut",
        "Weak",
        "Entry",
        "Ordering",
        "Default",
        "From",
        "Into",
        "Clone",
        "Formatter",
        "Poll",
        "Context",
        "future",
        "mem",
        "cmp",
        "iter",
        "ptr",
        "fmt",
        "slice",
        "convert",
    ];

    NAMES.contains(&owner)
        || is_number_type(owner)
        || owner.starts_with("Atomic")
        || super::std_types::is_known(owner)
        || super::lookup::is_wrapper(owner)
}

/// Whether a method that the standard library also has does I/O or passes a message.
pub fn is_io(method: &str) -> bool {
    let verb = method.strip_prefix("try_").unwrap_or(method).split('_').next();
    matches!(verb, Some("send" | "recv" | "read" | "write" | "flush" | "seek" | "open" | "wait"))
        // These serialise: `write_to_vec`.
        && !method.starts_with("write_to_")
}

/// Whether a foreign function works on files, sockets or a storage service, by the name of its type,
/// trait or module.
pub fn is_storage(owner: Option<&str>, function: &str) -> bool {
    const NOUNS: [&str; 9] =
        ["fs", "file", "socket", "tcp", "udp", "store", "storage", "client", "connection"];
    let is_noun = |word: &String| NOUNS.contains(&word.as_str());
    owner.is_some_and(|owner| words(owner).last().is_some_and(is_noun) || owner.starts_with("Tcp"))
        && !is_accessor(function, true)
        && !matches!(function, "to_string" | "fmt" | "into" | "eq" | "seek" | "stream_position")
}

/// Whether a method of this name adds to a collection.
pub(crate) fn is_insertion(method: &str) -> bool {
    method.split('_').any(|word| matches!(word, "push" | "insert" | "extend" | "append" | "put"))
}

/// Whether a foreign method takes a lock.
pub fn is_lock(owner: Option<&str>, method: &str) -> bool {
    match method.strip_prefix("try_").unwrap_or(method) {
        "lock" | "lock_owned" | "blocking_lock" => true,
        "read" | "write" | "upgradable_read" => owner.is_some_and(|owner| owner.ends_with("Lock")),
        _ => false,
    }
}

/// Whether a foreign function of this name blocks, or wakes a thread or a task.
pub fn is_scheduling(function: &str) -> bool {
    matches!(function, "sleep" | "park" | "unpark" | "poll" | "wake" | "notify_one" | "notify_all")
}

/// Whether a method of this name adds to a collection or takes from it.
pub fn is_mutation(method: &str) -> bool {
    is_insertion(method)
        || matches!(
            method.split('_').next(),
            Some("remove" | "pop" | "truncate" | "update" | "shutdown")
        )
}

/// Whether a function of this name encodes, decodes or hashes, as `serialize` and `put_u32` do.
pub fn is_encoding(function: &str) -> bool {
    const WORDS: [&str; 9] = [
        "encode",
        "decode",
        "serialize",
        "deserialize",
        "checksum",
        "hash",
        "hasher",
        "digest",
        "varint",
    ];
    (has_word(function, &WORDS) && !function.starts_with("Hash"))
        || function.split('_').skip(1).any(is_number_type)
}

pub(super) fn is_number_type(name: &str) -> bool {
    matches!(name.strip_prefix(['u', 'i', 'f']), Some("8" | "16" | "32" | "64" | "128"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conventions_match_whole_words() {
        assert_eq!(words("MockHTTP_client2"), ["mock", "http", "client2"]);
        assert!(is_test_double("FakeClock") && !is_test_double("LatestValue"));
        assert!(is_error_type("ParseError") && !is_error_type("Errand"));
        assert!(is_send("try_send") && !is_send("sender"));
        assert!(is_accessor("get_id", false) && !is_accessor("get_row", true));
        assert!(is_plain_std("u64") && !is_plain_std("File"));
    }
}
