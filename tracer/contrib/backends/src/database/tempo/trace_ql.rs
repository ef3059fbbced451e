//! Translates request predicates to TraceQL. A request is the root span of a trace.

use raftlens_model::Value;

use crate::database::predicates::{Condition, Key, Predicate, as_text};
use crate::database::thresholds::{OTHERS, SlowThreshold};

pub(super) const SERVICE: &str = "resource.service.name";
pub(super) const FAILED: &str = "status = error";
/// Matches root spans.
const IS_ROOT: &str = "nestedSetParent < 0";

/// Matches spans that are not connected to a root span.
pub(super) const IS_DETACHED: &str = "nestedSetParent = 0";
/// Matches the spans that `filter_server_spans` removes.
pub(super) const INNER_SPANS: &str = "{ nestedSetParent > 0 && kind != server }";

/// Length of a query in a URL: spaces become `+`, and other punctuation takes three bytes.
pub(super) fn encoded_len(query: &str) -> usize {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b" *-._".contains(&byte);
    query.bytes().map(|byte| if is_plain(byte) { 1 } else { 3 }).sum()
}

/// The requests under analysis: all of them, or those that involve a service.
pub(super) struct Requests<'a> {
    pub(super) service: Option<&'a str>,
}

impl Requests<'_> {
    pub(super) fn all(&self) -> String {
        self.root_spans("")
    }

    /// Selects all spans of the service, if there is one, that meet an optional condition.
    pub(super) fn spans(&self, condition: Option<&str>) -> String {
        let service = self.service.map(|service| format!("{SERVICE} = {}", text(service)));
        let all: Vec<&str> = service.as_deref().into_iter().chain(condition).collect();
        format!("{{ {} }}", all.join(" && "))
    }

    /// Selects the requests that match any of the predicates.
    pub(super) fn with(&self, predicates: &[&Predicate]) -> String {
        let with = |predicate: &&Predicate| match predicate {
            Predicate::OnRoot(condition) => self.root_spans(&format!(" && {}", meets(condition))),
            Predicate::OnAnySpan(all) => {
                let all = all.iter().map(meets).collect::<Vec<_>>().join(" && ");
                // `<<` returns each ancestor once, and a span is not its own ancestor.
                let own = self.root_spans(&format!(" && {all}"));
                format!("({own} || ({{ {all} }} << {}))", self.all())
            }
        };
        predicates.iter().map(with).collect::<Vec<_>>().join(" || ")
    }

    fn root_spans(&self, more: &str) -> String {
        let first = format!("{IS_ROOT}{more}");
        match self.service.map(|service| format!("{SERVICE} = {}", text(service))) {
            None => format!("{{ {first} }}"),
            Some(in_service) => {
                format!("({{ {first} && {in_service} }} || ({{ {in_service} }} << {{ {first} }}))")
            }
        }
    }
}

/// Filters a spanset by a condition.
pub(super) fn only(spans: &str, condition: &str) -> String {
    format!("{spans} | {{ {condition} }}")
}

/// TraceQL condition that is true for slow requests.
pub(super) fn is_slow(thresholds: &[SlowThreshold]) -> String {
    let from = |limit: &SlowThreshold| {
        let mut all = vec![format!("{SERVICE} = {}", text(&limit.service))];
        if limit.operation == OTHERS {
            let own = thresholds
                .iter()
                .filter(|other| other.service == limit.service && other.operation != OTHERS);
            all.extend(own.map(|other| format!("name != {}", text(&other.operation))));
        } else {
            all.push(format!("name = {}", text(&limit.operation)));
        }
        format!("({} && duration >= {}ns)", all.join(" && "), limit.limit_ns)
    };
    match thresholds {
        [] => "false".to_owned(),
        _ => thresholds.iter().map(from).collect::<Vec<_>>().join(" || "),
    }
}

fn meets(condition: &Condition) -> String {
    match condition {
        Condition::Is(key, value) => format!("{} = {}", attribute(key), literal(value)),
        Condition::AtLeast(key, min) => format!("{} >= {min}", attribute(key)),
        Condition::Below(key, limit) => format!("{} < {limit}", attribute(key)),
        Condition::Contains(key, part) => {
            format!("{} =~ {}", attribute(key), text(&format!(r".*\Q{part}\E.*")))
        }
        Condition::StatusMessage(message) => format!("statusMessage = {}", text(message)),
        Condition::OneOf(all) => {
            let is = |[service, name]: &[String; 2]| {
                format!("({SERVICE} = {} && name = {})", text(service), text(name))
            };
            format!("({})", all.iter().map(is).collect::<Vec<_>>().join(" || "))
        }
        Condition::MinDuration(min_ns) => format!("duration >= {min_ns}ns"),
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
    format!("{}.{}", if key.is_resource { "resource" } else { "span" }, text(&key.name))
}

/// The attribute that a series label refers to; `None` for intrinsics such as the span kind.
pub(super) fn key(label: &str) -> Option<Key> {
    let (scope @ ("span" | "resource"), name) = label.split_once('.')? else { return None };
    let name = serde_json::from_str(name).unwrap_or_else(|_| name.to_owned());
    Some(Key { name, is_resource: scope == "resource" })
}

/// Quotes a TraceQL string, which uses JSON escaping.
fn text(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_are_typed_and_escaped() {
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
