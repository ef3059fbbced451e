//! The subset of TraceQL that selects spans within one trace. Anything else fails the test.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde_json::Value;

/// Fields by their names in TraceQL. In a trace, each span is the parent of the next.
pub(crate) type Span = BTreeMap<&'static str, Value>;

/// A bit mask of the selected spans of a trace.
pub(crate) type Selection = Box<dyn Fn(&[Span]) -> u8>;

/// Parses an expression whose strings contain no brackets.
pub(crate) fn parse(text: &str) -> Selection {
    let text = text.trim();
    for operator in [" | ", " || ", " && ", " << "] {
        let is_outside = |at: &usize| {
            text[..*at].matches(['(', '{']).count() == text[..*at].matches([')', '}']).count()
        };
        if let Some(at) = text.match_indices(operator).map(|found| found.0).find(is_outside) {
            let (left, right) = (parse(&text[..at]), parse(&text[at + operator.len()..]));
            return Box::new(move |trace| match (operator, left(trace)) {
                (" || ", left) => left | right(trace),
                (_, 0) => 0,
                (" << ", left) => ((1 << left.ilog2()) - 1) & right(trace),
                (_, left) => left & right(trace),
            });
        }
    }
    if text.starts_with(['(', '{']) {
        return parse(&text[1..text.len() - 1]);
    }
    if text.is_empty() { Box::new(|_| u8::MAX) } else { comparison(text) }
}

fn comparison(text: &str) -> Selection {
    let [field, sign, value] = text.splitn(3, ' ').collect::<Vec<_>>()[..] else {
        panic!("{text}")
    };
    let field = field.replace('"', "");
    let value: Value = match value {
        "error" | "server" => value.into(),
        _ => serde_json::from_str(value.trim_end_matches("ns")).unwrap(),
    };
    let holds = match sign {
        "=" => Ordering::is_eq,
        "!=" => Ordering::is_ne,
        ">=" => Ordering::is_ge,
        ">" => Ordering::is_gt,
        "<" => Ordering::is_lt,
        _ => panic!("{text}"),
    };
    let compare = move |span: &Span| match (span.get(&*field)?, &value) {
        (Value::String(own), Value::String(value)) => Some(own.cmp(value)),
        (own, value) => own.as_f64()?.partial_cmp(&value.as_f64()?),
    };
    Box::new(move |trace| {
        (0..).zip(trace).map(|(at, span)| u8::from(compare(span).is_some_and(holds)) << at).sum()
    })
}
