//! The phrases that all sequence diagrams share.

use std::ops::Range;

use super::model::{Label, length};
use raftlens_model::TraceId;
use raftlens_model::duration::write_duration;

/// Returns a label such as `fsync 25.3 ms`.
pub(super) fn timed(name: &str, time_ns: &Range<u64>) -> Label {
    Label::new(format!("{name} {}", write_duration(length(time_ns))))
}

/// Returns `1 call` or `2 calls`.
pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

pub(super) fn capitalized(text: &str) -> String {
    let mut characters = text.chars();
    characters.next().into_iter().flat_map(char::to_uppercase).chain(characters).collect()
}

/// Returns `trace` and the whole ID, which every tool accepts.
pub(super) fn trace(id: TraceId) -> String {
    let digits = id.to_string();
    format!("trace {}", digits.strip_prefix("0000000000000000").unwrap_or(&digits))
}

/// Returns the title of a read or write: its verdict, and how much of its time that explains.
pub(super) fn verdict_title(
    sentence: &str,
    what: &str,
    (cause_ns, total_ns): (u64, u64),
    has_failed: bool,
) -> String {
    let [part, total] = [cause_ns, total_ns].map(write_duration);
    if has_failed {
        format!("{sentence}: this {what} failed after {total}")
    } else if cause_ns == 0 || part == total {
        format!("{sentence}: this {what} took {total}")
    } else {
        format!("{sentence}: {part} of this {total} {what}")
    }
}

/// The start of the title of a request that has no cause.
pub(super) const NOT_SLOW: &str = "Not slow";
