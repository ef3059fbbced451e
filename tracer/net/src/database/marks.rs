//! Converts findings to predicates ("marks") that the backend can count.
//!
//! The sample shows whether a predicate matches the root span or particular descendants, so the
//! backend searches only those spans.

use std::collections::{BTreeMap, HashSet};

use raftlens_analysis::explain::keys::{is_of_time, is_symptom};
use raftlens_analysis::explain::{Reason, ReasonKind};
use raftlens_model::operation_names::shape;
use raftlens_model::sorting::Order as _;
use raftlens_model::{Attribute, Resource, Span, Status, TraceId, TraceSet, Value};

/// Maximum number of operations searched: those with the most matching requests.
const OPERATIONS_MAX: usize = 8;
/// If the root span matches in this fraction of matching requests, other spans are not searched.
const ROOT_SHARE_MIN: f64 = 0.9;
/// Minimum ratio of a call's median duration in slow requests to that in normal requests.
const LONG_MIN: f64 = 1.5;

/// A backend-independent condition on a span.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Condition {
    /// The attribute equals the value.
    Is(Key, Value),
    /// The attribute is greater than or equal to the number.
    From(Key, f64),
    /// The attribute is less than the number.
    Below(Key, f64),
    /// The attribute contains the substring.
    Contains(Key, String),
    /// The status message equals the string.
    StatusMessage(String),
    /// The service and span name are one of these pairs.
    OneOf(Vec<[String; 2]>),
    /// The duration is at least this many nanoseconds.
    MinDuration(u64),
    Failed,
}

/// Key of a span attribute or resource attribute.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Key {
    pub(super) name: String,
    pub(super) is_resource: bool,
}

/// A predicate on a request: conditions that a single span must all meet.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Predicate {
    /// Matches the root span.
    OnRoot(Condition),
    /// Matches any span of the trace.
    OnAnySpan(Vec<Condition>),
}

/// A predicate with its description.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct LabelledPredicate {
    pub(super) mark: Predicate,
    /// `region=eu-2`, or `a call of stock GET /stock that takes 200 ms or longer`.
    pub(super) words: String,
    /// Whether it identifies where requests are slow, as opposed to which requests are.
    pub(super) is_place: bool,
}

impl LabelledPredicate {
    /// Predicate for an attribute value on the root span; `None` if the attribute cannot be a
    /// cause.
    pub(super) fn from_value(key: Key, value: Value) -> Option<LabelledPredicate> {
        let text = as_text(&value).filter(|text| !text.is_empty())?;
        let is_cause = !is_symptom(&key.name) && !is_of_time(&key.name);
        let words = format!("{}={text}", key.name);
        let mark = Predicate::OnRoot(Condition::Is(key, value));
        is_cause.then_some(LabelledPredicate { mark, words, is_place: false })
    }
}

/// Formats a scalar value as findings do.
pub(super) fn as_text(value: &Value) -> Option<String> {
    match value {
        Value::Str(text) => Some(text.to_string()),
        Value::Bool(truth) => Some(truth.to_string()),
        Value::Int(number) => Some(number.to_string()),
        Value::Double(number) => Some(number.to_string()),
        Value::Bytes(_) | Value::Array(_) | Value::Map(_) => None,
    }
}

/// A comparison applied to an attribute value.
#[derive(Clone, Debug, PartialEq)]
enum Test {
    Is(String),
    From(f64),
    Below(f64),
}

/// The fetched traces.
pub(super) struct Sample<'a> {
    pub(super) traces: &'a TraceSet,
    /// Trace IDs of the slow requests.
    pub(super) slow: &'a HashSet<TraceId>,
}

impl Sample<'_> {
    /// The predicate for a finding; `None` if the backend cannot count it.
    pub(super) fn counted(&self, reason: &Reason) -> Option<LabelledPredicate> {
        let same = |mark| LabelledPredicate { mark, words: reason.what.clone(), is_place: false };
        match reason.kind {
            ReasonKind::Attribute => self.attribute_predicate(&reason.what).map(same),
            ReasonKind::OtherCalls => self.call_predicate(&reason.what).map(same),
            ReasonKind::Failures => {
                let attribute_predicate = || self.attribute_predicate(&reason.what);
                let of_place = || {
                    let operations = self.operations(&reason.what)?;
                    Some(Predicate::OnAnySpan(vec![operations, Condition::Failed]))
                };
                attribute_predicate().or_else(of_place).map(same)
            }
            ReasonKind::SlowOperation | ReasonKind::Pattern(_) => {
                self.slow_call_predicate(&reason.what)
            }
            // A change over time has no per-request predicate.
            _ => None,
        }
    }

    fn service(&self, span: &Span) -> &str {
        let resource = self.traces.resources.get(span.resource as usize);
        resource.and_then(Resource::service_name).unwrap_or("")
    }

    fn attribute_predicate(&self, what: &str) -> Option<Predicate> {
        let (key, test) = parse(what)?;
        let is_it = |it: &&Attribute| *it.key == *key && test.holds(&it.value);
        let has = |all: &[Attribute]| all.iter().any(|attribute| is_it(&attribute));
        let resources: Vec<bool> =
            self.traces.resources.iter().map(|resource| has(&resource.attributes)).collect();
        let of_resource =
            |span: &Span| resources.get(span.resource as usize).is_some_and(|has| *has);
        let is_resource = resources.contains(&true);
        let named = |name: &str| Key { name: name.to_owned(), is_resource };
        match (&*key, &test) {
            ("error", Test::Is(text)) if !is_resource => {
                let says =
                    |span: &Span| matches!(&span.status, Status::Error(it) if **it == **text);
                if self.traces.spans.iter().any(says) {
                    let condition = Condition::StatusMessage(text.clone());
                    return self.place(says, condition);
                }
            }
            ("host", Test::Is(host)) if !is_resource => {
                // The host was extracted from a URL.
                let address = |it: &&Attribute| {
                    it.value.as_str().is_some_and(|url| url.contains(&format!("://{host}")))
                };
                let found =
                    self.traces.spans.iter().find_map(|span| span.attributes.iter().find(address));
                if let Some(found) = found {
                    let condition = Condition::Contains(named(&found.key), format!("://{host}"));
                    return self.place(
                        |span| span.attributes.iter().any(|attribute| address(&attribute)),
                        condition,
                    );
                }
            }
            _ => {}
        }
        let of_resources = self.traces.resources.iter().flat_map(|resource| &resource.attributes);
        let of_spans = self.traces.spans.iter().flat_map(|span| &span.attributes);
        let value = &of_resources.chain(of_spans).find(is_it)?.value;
        let condition = match test {
            Test::Is(_) => Condition::Is(named(&key), value.clone()),
            Test::From(least) => Condition::From(named(&key), least),
            Test::Below(limit) => Condition::Below(named(&key), limit),
        };
        self.place(
            |span| if is_resource { of_resource(span) } else { has(&span.attributes) },
            condition,
        )
    }

    /// Restricts a condition to the root span, or to the operations where it matches in the sample.
    fn place(&self, is_it: impl Fn(&Span) -> bool, condition: Condition) -> Option<Predicate> {
        let mut operations: BTreeMap<(&str, &str), HashSet<TraceId>> = BTreeMap::new();
        let (mut of_first, mut all) = (HashSet::new(), HashSet::new());
        for span in self.traces.spans.iter().filter(|span| is_it(span)) {
            all.insert(span.trace_id);
            if span.parent_span_id.is_none() {
                of_first.insert(span.trace_id);
            }
            let operation = (self.service(span), &*span.name);
            operations.entry(operation).or_default().insert(span.trace_id);
        }
        if all.is_empty() {
            return None;
        }
        if of_first.len() as f64 >= all.len() as f64 * ROOT_SHARE_MIN {
            return Some(Predicate::OnRoot(condition));
        }
        let mut operations: Vec<_> = operations.into_iter().collect();
        operations.order_by_key(|(_, traces)| std::cmp::Reverse(traces.len()));
        // One operation suffices if it covers every matching trace.
        let most = operations.first().map_or(0, |(_, traces)| traces.len());
        let enough = if most == all.len() { 1 } else { OPERATIONS_MAX };
        let names = operations.iter().take(enough).map(|(operation, _)| *operation);
        Some(Predicate::OnAnySpan(vec![in_operations(names), condition]))
    }

    /// Condition that matches the operation with this label, as findings name it.
    fn operations(&self, label: &str) -> Option<Condition> {
        let named = shape(label);
        let is_it = |span: &Span| {
            let service = self.service(span);
            let own = if service.is_empty() {
                span.name.to_string()
            } else {
                format!("{service} {}", span.name)
            };
            own == label || named.is_some() && shape(&own) == named
        };
        let found = self.traces.spans.iter().filter(|span| is_it(span));
        let mut found: Vec<(&str, &str)> =
            found.map(|span| (self.service(span), &*span.name)).collect();
        found.order();
        found.dedup();
        // This many names means that they contain IDs and the sample has only some of them.
        let is_told = !found.is_empty() && found.len() <= OPERATIONS_MAX;
        is_told.then(|| in_operations(found.into_iter()))
    }

    fn call_predicate(&self, label: &str) -> Option<Predicate> {
        self.operations(label).map(|condition| Predicate::OnAnySpan(vec![condition]))
    }

    /// Predicate for calls of an operation that take longer than they do in normal requests.
    fn slow_call_predicate(&self, label: &str) -> Option<LabelledPredicate> {
        let operations = self.operations(label)?;
        let mut times: [Vec<u64>; 2] = Default::default();
        for span in &self.traces.spans {
            let service = self.service(span);
            if label.strip_prefix(service).is_some_and(|rest| *rest.trim_start() == *span.name) {
                let is_slow = self.slow.contains(&span.trace_id);
                times[usize::from(is_slow)].push(span.duration_ns());
            }
        }
        let [others_ns, slow_ns] = times.map(|mut times| {
            times.sort_unstable();
            times.get(times.len() / 2).copied().unwrap_or(0)
        });
        if others_ns == 0 || (slow_ns as f64) < others_ns as f64 * LONG_MIN {
            return None;
        }
        let long_ns = (slow_ns as f64 * others_ns as f64).sqrt() as u64;
        let time = raftlens_model::duration::write_duration(long_ns);
        Some(LabelledPredicate {
            mark: Predicate::OnAnySpan(vec![operations, Condition::MinDuration(long_ns)]),
            words: format!("a call of {label} that takes {time} or longer"),
            is_place: true,
        })
    }
}

fn in_operations<'a>(all: impl Iterator<Item = (&'a str, &'a str)>) -> Condition {
    Condition::OneOf(all.map(|(service, name)| [service, name].map(str::to_owned)).collect())
}

/// Parses `region=eu-2`, `items>=64` or `items<3` into a key and a comparison.
fn parse(what: &str) -> Option<(String, Test)> {
    let at = what.find(['=', '<', '>'])?;
    let (key, rest) = what.split_at(at);
    let test = match rest.strip_prefix(">=") {
        Some(number) => Test::From(number.parse().ok()?),
        None => match rest.split_at(1) {
            ("=", text) => Test::Is(text.to_owned()),
            ("<", number) => Test::Below(number.parse().ok()?),
            _ => return None,
        },
    };
    Some((key.to_owned(), test))
}

impl Test {
    fn holds(&self, value: &Value) -> bool {
        let number = match value {
            Value::Int(number) => Some(*number as f64),
            Value::Double(number) => Some(*number),
            Value::Str(text) => text.parse().ok(),
            _ => None,
        };
        match self {
            Test::Is(text) => as_text(value).is_some_and(|actual| actual == *text),
            Test::From(least) => number.is_some_and(|actual| actual >= *least),
            Test::Below(limit) => number.is_some_and(|actual| actual < *limit),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attribute_findings_are_parsed() {
        for (what, key, test) in [
            ("region=eu-2", "region", Test::Is("eu-2".to_owned())),
            ("url.full=/a?b>=3", "url.full", Test::Is("/a?b>=3".to_owned())),
            ("items>=64", "items", Test::From(64.0)),
            ("ratio<0.5", "ratio", Test::Below(0.5)),
        ] {
            assert_eq!(parse(what), Some((key.to_owned(), test)), "{what}");
        }
        assert_eq!(parse("items"), None);
    }
}
