//! Finds the longest gap between the log events of a span, which indicates what it waited for.

use crate::conventions::{EVENT_CASE, EVENT_STRUCT, EVENT_VARIABLE};
use crate::operation_names::ID;
use crate::text::truncated;
use crate::{ArcStr, Span, SpanEvent, Value, find};

/// Maximum message length. The start of a message is the informative part.
const MAX_LENGTH: usize = 300;
/// Generic event names. Such an event has its message in one of the [`MESSAGE_KEYS`] attributes.
const GENERIC_NAMES: [&str; 4] = ["log", "event", "message", ""];
/// Events that SDKs add automatically, such as exceptions and Zipkin's send and receive
/// annotations. They do not delimit a wait.
const AUTOMATIC_EVENTS: [&str; 11] =
    ["exception", "cs", "cr", "sr", "ss", "ms", "mr", "ws", "wr", "profiler", "profile"];
const MESSAGE_KEYS: [&str; 3] = ["message", "event", "log.message"];

/// The longest interval between two log events of a span, or between one and the span's start or
/// end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The start, in nanoseconds since the Unix epoch.
    pub from_ns: u64,
    /// The end, in nanoseconds since the Unix epoch.
    pub to_ns: u64,
    /// The preceding message; empty if the gap starts with the span.
    pub before: ArcStr,
    /// The following message; empty if the gap ends with the span.
    pub after: ArcStr,
}

impl Gap {
    /// Returns the duration in nanoseconds.
    pub fn duration_ns(&self) -> u64 {
        self.to_ns.saturating_sub(self.from_ns)
    }

    /// Returns a copy with `time` applied to both timestamps.
    pub fn moved(&self, time: impl Fn(u64) -> u64) -> Gap {
        Gap { from_ns: time(self.from_ns), to_ns: time(self.to_ns), ..self.clone() }
    }

    /// Returns the holder of the awaited resource, if the preceding message names one.
    pub fn holder(&self) -> Option<&str> {
        let held = self.before.split_once("held by ").map(|(_, holder)| holder.trim());
        held.filter(|holder| !holder.is_empty())
    }

    /// Describes the wait.
    pub fn words(&self) -> String {
        match (self.before.is_empty(), self.after.is_empty()) {
            (true, _) => format!("before \"{}\"", self.after),
            (false, true) => format!("after \"{}\"", self.before),
            (false, false) => format!("between \"{}\" and \"{}\"", self.before, self.after),
        }
    }

    /// Returns a grouping key: the description without keys, numbers and times.
    pub fn kind(&self) -> String {
        let gap = Gap {
            before: without_numbers(&self.before).into(),
            after: without_numbers(&self.after).into(),
            ..self.clone()
        };
        gap.words()
    }
}

/// The text with `*` for every word that has a digit.
pub(super) fn without_numbers(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let is_part = |character: char| character.is_alphanumeric();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = match is_part(first) {
            true => rest.find(|character| !is_part(character)).unwrap_or(rest.len()),
            false => first.len_utf8(),
        };
        let (word, others) = rest.split_at(length);
        let is_number = word.bytes().any(|byte| byte.is_ascii_digit());
        plain.push_str(if is_number { ID } else { word });
        rest = others;
    }
    plain
}

/// The longest gap of a span that has messages.
pub fn longest_gap(span: &Span) -> Option<Gap> {
    let is_message = |event: &&SpanEvent| {
        ![EVENT_CASE, EVENT_VARIABLE, EVENT_STRUCT].contains(&&*event.name)
            && !AUTOMATIC_EVENTS.contains(&&*event.name)
            && (!is_unnamed(event)
                || MESSAGE_KEYS.iter().any(|key| find(&event.attributes, key).is_some()))
    };
    // Most spans have none.
    span.events.iter().find(is_message)?;
    let mut messages: Vec<&SpanEvent> = span.events.iter().filter(is_message).collect();
    messages.sort_by_key(|event| event.time_ns);
    let end_ns = span.end_ns.max(span.start_ns);
    let time = |event: Option<&&SpanEvent>, else_ns: u64| {
        event.map_or(else_ns, |event| event.time_ns.clamp(span.start_ns, end_ns))
    };
    let between = |at: usize| {
        let before = at.checked_sub(1).and_then(|at| messages.get(at));
        (time(before, span.start_ns), time(messages.get(at), end_ns))
    };
    let length = |at: &usize| {
        let (from, to) = between(*at);
        (to.saturating_sub(from), std::cmp::Reverse(*at))
    };
    let at = (0..=messages.len()).max_by_key(length)?;
    let (from_ns, to_ns) = between(at);
    let text =
        |event: Option<&&SpanEvent>| event.map_or_else(ArcStr::new, |event| message_text(event));
    let before = at.checked_sub(1).and_then(|at| messages.get(at));
    Some(Gap { from_ns, to_ns, before: text(before), after: text(messages.get(at)) })
}

/// Returns the text of a message, without the logger's source location and tag prefix.
pub(super) fn message_text(event: &SpanEvent) -> ArcStr {
    let mut text: &str = &event.name;
    if is_unnamed(event) {
        let summary = MESSAGE_KEYS
            .iter()
            .find_map(|key| find(&event.attributes, key))
            .and_then(Value::as_str);
        text = summary.unwrap_or(text);
    }
    let mut summary = text.trim();
    // `kv/kvserver/replica_read.go:298 [n3,s3] executing read-only batch`
    if let Some((location, rest)) = summary.split_once(' ')
        && let Some((file, line)) = location.rsplit_once(':')
        && file.contains('.')
        && !line.is_empty()
        && line.bytes().all(|byte| byte.is_ascii_digit())
    {
        summary = rest.trim_start();
        if let Some((_, rest)) = summary.strip_prefix('[').and_then(|rest| rest.split_once("] ")) {
            summary = rest.trim_start();
        }
    }
    if summary.len() == event.name.len() && summary.len() <= MAX_LENGTH {
        return event.name.clone();
    }
    truncated(summary, MAX_LENGTH, "...").into()
}

/// Whether the name of an event says nothing. `tracing` names one by its source line.
fn is_unnamed(event: &SpanEvent) -> bool {
    GENERIC_NAMES.contains(&&*event.name)
        || event.name.starts_with("event ") && event.name.contains(".rs:")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(messages: &[(u64, &str)]) -> Span {
        let event = |(time_ns, name): &(u64, &str)| SpanEvent {
            time_ns: *time_ns,
            name: (*name).into(),
            attributes: Vec::new(),
            dropped_attributes: 0,
        };
        Span {
            start_ns: 100,
            end_ns: 1_000,
            events: messages.iter().map(event).collect(),
            ..Span::default()
        }
    }

    fn words(messages: &[(u64, &str)]) -> Option<(u64, String)> {
        longest_gap(&span(messages)).map(|gap| (gap.duration_ns(), gap.words()))
    }

    #[test]
    fn the_longest_gap_is_between_two_messages_or_at_an_end() {
        type Messages<'a> = &'a [(u64, &'a str)];
        let table: [(Messages<'_>, Option<(u64, &str)>); 6] = [
            (&[], None),
            (&[(200, "case")], None),
            (&[(150, "ask"), (900, "answer")], Some((750, "between \"ask\" and \"answer\""))),
            (&[(900, "answer"), (150, "ask")], Some((750, "between \"ask\" and \"answer\""))),
            (&[(800, "begin"), (900, "end")], Some((700, "before \"begin\""))),
            (&[(0, "begin"), (9_000, "end")], Some((900, "between \"begin\" and \"end\""))),
        ];
        for (messages, expected) in table {
            let expected = expected.map(|(ns, words)| (ns, words.to_owned()));
            assert_eq!(words(messages), expected, "{messages:?}");
        }
    }

    #[test]
    fn source_locations_are_stripped_and_lock_holders_extracted() {
        let gap = longest_gap(&span(&[
            (
                110,
                "kv/latch.go:566 [n3,r7/2:/T/{4-9}] waiting for /T/5, held by write latch /T/5@17",
            ),
            (900, "kv/read.go:29 reading"),
        ]));
        let gap = gap.unwrap();
        assert_eq!(
            gap.words(),
            "between \"waiting for /T/5, held by write latch /T/5@17\" and \"reading\""
        );
        assert_eq!(gap.holder(), Some("write latch /T/5@17"));
        let other =
            Gap { before: "waiting for /T/6, held by write latch /T/6@99".into(), ..gap.clone() };
        assert_eq!(gap.kind(), other.kind());
    }
}
