//! What requests are counted by, in TraceQL. A request is the first span of a trace.

use crate::database::limits::{OTHERS, SlowFrom};
use crate::database::marks::{Condition, Key, Mark, as_text};
use raftlens_model::Value;

pub(super) const SERVICE: &str = "resource.service.name";
pub(super) const FAILED: &str = "status = error";
/// That a span has no parent.
const IS_FIRST: &str = "nestedSetParent < 0";

/// The requests that are asked about: all, or those in which a service takes part.
pub(super) struct Requests<'a> {
    pub(super) service: Option<&'a str>,
}

impl Requests<'_> {
    pub(super) fn all(&self) -> String {
        self.first_spans("")
    }

    /// Those that have any of these marks.
    pub(super) fn with(&self, marks: &[&Mark]) -> String {
        let with = |mark: &&Mark| match mark {
            Mark::OfFirst(condition) => self.first_spans(&format!(" && {}", meets(condition))),
            Mark::OfAny(all) => {
                let all = all.iter().map(meets).collect::<Vec<_>>().join(" && ");
                // `<<` gives the ancestors, each once, and no span is its own.
                let own = self.first_spans(&format!(" && {all}"));
                format!("({own} || ({{ {all} }} << {}))", self.all())
            }
        };
        marks.iter().map(with).collect::<Vec<_>>().join(" || ")
    }

    fn first_spans(&self, more: &str) -> String {
        let first = format!("{IS_FIRST}{more}");
        match self.service.map(|it| format!("{SERVICE} = {}", text(it))) {
            None => format!("{{ {first} }}"),
            Some(of_it) => {
                format!("({{ {first} && {of_it} }} || ({{ {of_it} }} << {{ {first} }}))")
            }
        }
    }
}

/// Those of some spans that meet a condition.
pub(super) fn only(spans: &str, condition: &str) -> String {
    format!("{spans} | {{ {condition} }}")
}

/// The condition that a request is slow.
pub(super) fn is_slow(limits: &[SlowFrom]) -> String {
    let from = |limit: &SlowFrom| {
        let mut all = vec![format!("{SERVICE} = {}", text(&limit.service))];
        if limit.operation == OTHERS {
            let own =
                limits.iter().filter(|it| it.service == limit.service && it.operation != OTHERS);
            all.extend(own.map(|it| format!("name != {}", text(&it.operation))));
        } else {
            all.push(format!("name = {}", text(&limit.operation)));
        }
        format!("({} && duration >= {}ns)", all.join(" && "), limit.limit_ns)
    };
    match limits {
        [] => "false".to_owned(),
        _ => limits.iter().map(from).collect::<Vec<_>>().join(" || "),
    }
}

fn meets(condition: &Condition) -> String {
    match condition {
        Condition::Is(key, value) => format!("{} = {}", attribute(key), literal(value)),
        Condition::From(key, least) => format!("{} >= {least}", attribute(key)),
        Condition::Below(key, limit) => format!("{} < {limit}", attribute(key)),
        Condition::Contains(key, part) => {
            format!("{} =~ {}", attribute(key), text(&format!(r".*\Q{part}\E.*")))
        }
        Condition::Says(message) => format!("statusMessage = {}", text(message)),
        Condition::OneOf(all) => {
            let is = |[service, name]: &[String; 2]| {
                format!("({SERVICE} = {} && name = {})", text(service), text(name))
            };
            format!("({})", all.iter().map(is).collect::<Vec<_>>().join(" || "))
        }
        Condition::Takes(least_ns) => format!("duration >= {least_ns}ns"),
        Condition::Failed => FAILED.to_owned(),
    }
}

/// Tempo compares by type: `7` is not `"7"`.
fn literal(value: &Value) -> String {
    match value {
        Value::Str(it) => text(it),
        Value::Double(it) if it.fract() == 0.0 => format!("{it:.1}"),
        other => as_text(other).unwrap_or_default(),
    }
}

fn attribute(key: &Key) -> String {
    format!("{}.{}", if key.is_of_resource { "resource" } else { "span" }, text(&key.name))
}

/// The attribute that a label of a series names; none for what every span has, such as its kind.
pub(super) fn key(label: &str) -> Option<Key> {
    let (scope @ ("span" | "resource"), name) = label.split_once('.')? else { return None };
    let name = serde_json::from_str(name).unwrap_or_else(|_| name.to_owned());
    Some(Key { name, is_of_resource: scope == "resource" })
}

/// A text of TraceQL escapes as one of JSON does.
fn text(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_keep_their_type_and_texts_stay_texts() {
        for (label, value, expected) in [
            ("span.a.b", Value::Int(7), r#"span."a.b" = 7"#),
            ("span.a", Value::Double(7.0), r#"span."a" = 7.0"#),
            (r#"resource."a b""#, Value::Str("7\" }".into()), r#"resource."a b" = "7\" }""#),
        ] {
            assert_eq!(meets(&Condition::Is(key(label).unwrap(), value)), expected);
        }
        assert_eq!((key("kind"), key("event.name")), (None, None));
    }
}
