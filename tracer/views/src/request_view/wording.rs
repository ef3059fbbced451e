//! The phrases that all views of a request share.

use std::ops::Range;

use raftlens_analysis::internal::stats::periods::length;
use raftlens_analysis::{Analysis, Class, Confidence, Request};
use raftlens_model::TraceId;
use raftlens_model::internal::duration::write_duration;

use super::Label;

/// Returns a label such as `fsync 25.3 ms`.
pub fn timed(name: &str, time_ns: &Range<u64>) -> Label {
    Label::new(format!("{name} {}", write_duration(length(time_ns))))
}

/// Returns `1 call` or `2 calls`.
pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

pub fn capitalized(text: &str) -> String {
    let mut characters = text.chars();
    characters.next().into_iter().flat_map(char::to_uppercase).chain(characters).collect()
}

/// Returns `trace` and the whole ID, which every tool accepts.
pub fn trace(id: TraceId) -> String {
    let digits = id.to_string();
    format!("trace {}", digits.strip_prefix("0000000000000000").unwrap_or(&digits))
}

/// Returns the title of a read or write: its verdict, and how much of its time that explains.
pub fn verdict_title(
    sentence: &str,
    what: &str,
    (cause_ns, total_ns): (u64, u64),
    request: &Request,
) -> String {
    let [part, total] = [cause_ns, total_ns].map(write_duration);
    let is_guess =
        request.explanation().is_some_and(|verdict| verdict.confidence < Confidence::Confirmed);
    let sentence = if request.is_tail() && is_guess {
        format!("{sentence} (latency tail)")
    } else {
        sentence.to_owned()
    };

    if request.class == Class::Failed {
        format!("{sentence}: this {what} failed after {total}")
    } else if cause_ns == 0 || part == total {
        format!("{sentence}: this {what} took {total}")
    } else {
        format!("{sentence}: {part} of this {total} {what}")
    }
}

/// The start of the title of a request that has no cause.
pub const NOT_SLOW: &str = "Not slow";

/// Returns the label of a request's cause and how sure that is, if `raftlens slow` has that cause.
pub fn strength(analysis: &Analysis, request: &Request) -> Option<String> {
    if request.is_tail() {
        return Some("no significant cause among all requests".to_owned());
    }
    let verdict = request.explanation().filter(|_| analysis.cause_tag(request).is_some())?;
    Some(format!("{} ({})", verdict.label, verdict.confidence))
}
