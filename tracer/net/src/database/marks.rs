//! What a reason says of requests, as a condition that the database counts by.
//!
//! The traces that were fetched tell where it stands: in the first span, or in which spans below it. So the
//! database looks there alone.

use std::collections::{BTreeMap, HashSet};

use raftlens_analysis::explain::keys::{is_of_time, is_symptom};
use raftlens_analysis::explain::{Reason, ReasonKind};
use raftlens_model::operation_names::shape;
use raftlens_model::sorting::Order as _;
use raftlens_model::{Attribute, Resource, Span, Status, TraceId, TraceSet, Value};

/// Spans with the most requests that have it are looked at, of so many operations.
const OPERATIONS_MAX: usize = 8;
/// Where the first spans of so many of the requests have it, the others are not looked at.
const OF_FIRST_MIN: f64 = 0.9;
/// A call is a long one if it takes so many times as long as in requests that are not slow.
const LONG_MIN: f64 = 1.5;

/// What is true of a span; each database has its own words for it.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Condition {
    /// An attribute has a value.
    Is(Key, Value),
    /// An attribute is this number or more.
    From(Key, f64),
    /// An attribute is less than this number.
    Below(Key, f64),
    /// An attribute has this text in it.
    Contains(Key, String),
    /// Its status has this message.
    Says(String),
    /// It has one of these services and names.
    OneOf(Vec<[String; 2]>),
    /// It takes so many nanoseconds or more.
    Takes(u64),
    Failed,
}

/// An attribute of a span, or of its resource.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Key {
    pub(super) name: String,
    pub(super) is_of_resource: bool,
}

/// Conditions that one span meets together, and where it is looked for.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Mark {
    /// Of the span that begins the request.
    OfFirst(Condition),
    /// Of any span of its trace.
    OfAny(Vec<Condition>),
}

/// A mark with the words for what requests have.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Counted {
    pub(super) mark: Mark,
    /// `region=eu-2`, or `a call of stock GET /stock that takes 200 ms or longer`.
    pub(super) words: String,
    /// Whether it says where requests are slow, and not which ones.
    pub(super) is_place: bool,
}

impl Counted {
    /// That the first span has a value; none if that is no cause, whoever has it.
    pub(super) fn of_value(key: Key, value: Value) -> Option<Counted> {
        let text = as_text(&value).filter(|it| !it.is_empty())?;
        let is_cause = !is_symptom(&key.name) && !is_of_time(&key.name);
        let words = format!("{}={text}", key.name);
        let mark = Mark::OfFirst(Condition::Is(key, value));
        is_cause.then_some(Counted { mark, words, is_place: false })
    }
}

/// A plain value as reasons write it.
pub(super) fn as_text(value: &Value) -> Option<String> {
    match value {
        Value::Str(text) => Some(text.to_string()),
        Value::Bool(truth) => Some(truth.to_string()),
        Value::Int(number) => Some(number.to_string()),
        Value::Double(number) => Some(number.to_string()),
        Value::Bytes(_) | Value::Array(_) | Value::Map(_) => None,
    }
}

/// What an attribute is compared with.
#[derive(Clone, Debug, PartialEq)]
enum Test {
    Is(String),
    From(f64),
    Below(f64),
}

/// The traces that were fetched.
pub(super) struct Sample<'a> {
    pub(super) traces: &'a TraceSet,
    /// Those of slow requests.
    pub(super) slow: &'a HashSet<TraceId>,
}

impl Sample<'_> {
    /// How the database counts what a reason says; none if it cannot.
    pub(super) fn counted(&self, reason: &Reason) -> Option<Counted> {
        let same = |mark| Counted { mark, words: reason.what.clone(), is_place: false };
        match reason.kind {
            ReasonKind::Attribute => self.of_attribute(&reason.what).map(same),
            ReasonKind::OtherCalls => self.of_calls(&reason.what).map(same),
            ReasonKind::Failures => {
                let of_attribute = || self.of_attribute(&reason.what);
                let of_place = || {
                    let operations = self.operations(&reason.what)?;
                    Some(Mark::OfAny(vec![operations, Condition::Failed]))
                };
                of_attribute().or_else(of_place).map(same)
            }
            ReasonKind::SlowOperation | ReasonKind::Pattern(_) => self.of_long_calls(&reason.what),
            // A change has no condition on single requests.
            _ => None,
        }
    }

    fn service(&self, span: &Span) -> &str {
        let resource = self.traces.resources.get(span.resource as usize);
        resource.and_then(Resource::service_name).unwrap_or("")
    }

    fn of_attribute(&self, what: &str) -> Option<Mark> {
        let (key, test) = parse(what)?;
        let is_it = |it: &&Attribute| *it.key == *key && test.holds(&it.value);
        let has = |all: &[Attribute]| all.iter().any(|it| is_it(&it));
        let resources: Vec<bool> =
            self.traces.resources.iter().map(|it| has(&it.attributes)).collect();
        let of_resource =
            |span: &Span| resources.get(span.resource as usize).is_some_and(|has| *has);
        let is_of_resource = resources.contains(&true);
        let named = |name: &str| Key { name: name.to_owned(), is_of_resource };
        match (&*key, &test) {
            ("error", Test::Is(text)) if !is_of_resource => {
                let says =
                    |span: &Span| matches!(&span.status, Status::Error(it) if **it == **text);
                if self.traces.spans.iter().any(says) {
                    let condition = Condition::Says(text.clone());
                    return self.place(says, condition);
                }
            }
            ("host", Test::Is(host)) if !is_of_resource => {
                // It was cut out of an address.
                let address = |it: &&Attribute| {
                    it.value.as_str().is_some_and(|it| it.contains(&format!("://{host}")))
                };
                let found =
                    self.traces.spans.iter().find_map(|it| it.attributes.iter().find(address));
                if let Some(found) = found {
                    let condition = Condition::Contains(named(&found.key), format!("://{host}"));
                    return self.place(|it| it.attributes.iter().any(|it| address(&it)), condition);
                }
            }
            _ => {}
        }
        let of_resources = self.traces.resources.iter().flat_map(|it| &it.attributes);
        let of_spans = self.traces.spans.iter().flat_map(|it| &it.attributes);
        let value = &of_resources.chain(of_spans).find(is_it)?.value;
        let condition = match test {
            Test::Is(_) => Condition::Is(named(&key), value.clone()),
            Test::From(least) => Condition::From(named(&key), least),
            Test::Below(limit) => Condition::Below(named(&key), limit),
        };
        self.place(
            |span| if is_of_resource { of_resource(span) } else { has(&span.attributes) },
            condition,
        )
    }

    /// Where spans stand of which something is true.
    fn place(&self, is_it: impl Fn(&Span) -> bool, condition: Condition) -> Option<Mark> {
        let mut operations: BTreeMap<(&str, &str), HashSet<TraceId>> = BTreeMap::new();
        let (mut of_first, mut all) = (HashSet::new(), HashSet::new());
        for span in self.traces.spans.iter().filter(|it| is_it(it)) {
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
        if of_first.len() as f64 >= all.len() as f64 * OF_FIRST_MIN {
            return Some(Mark::OfFirst(condition));
        }
        let mut operations: Vec<_> = operations.into_iter().collect();
        operations.order_by_key(|(_, traces)| std::cmp::Reverse(traces.len()));
        // One that has them all says as much as all of them.
        let most = operations.first().map_or(0, |(_, traces)| traces.len());
        let enough = if most == all.len() { 1 } else { OPERATIONS_MAX };
        let names = operations.iter().take(enough).map(|(operation, _)| *operation);
        Some(Mark::OfAny(vec![in_operations(names), condition]))
    }

    /// The condition that a span is of an operation, as reasons name it.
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
        let found = self.traces.spans.iter().filter(|it| is_it(it));
        let mut found: Vec<(&str, &str)> = found.map(|it| (self.service(it), &*it.name)).collect();
        found.order();
        found.dedup();
        // So many names have ids in them, and are not all here.
        let is_told = !found.is_empty() && found.len() <= OPERATIONS_MAX;
        is_told.then(|| in_operations(found.into_iter()))
    }

    fn of_calls(&self, label: &str) -> Option<Mark> {
        self.operations(label).map(|it| Mark::OfAny(vec![it]))
    }

    /// That an operation takes longer than it does in requests that are not slow.
    fn of_long_calls(&self, label: &str) -> Option<Counted> {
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
        Some(Counted {
            mark: Mark::OfAny(vec![operations, Condition::Takes(long_ns)]),
            words: format!("a call of {label} that takes {time} or longer"),
            is_place: true,
        })
    }
}

fn in_operations<'a>(all: impl Iterator<Item = (&'a str, &'a str)>) -> Condition {
    Condition::OneOf(all.map(|(service, name)| [service, name].map(str::to_owned)).collect())
}

/// The key and the test in `region=eu-2`, `items>=64` or `items<3`.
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
            Test::Is(text) => as_text(value).is_some_and(|it| it == *text),
            Test::From(least) => number.is_some_and(|it| it >= *least),
            Test::Below(limit) => number.is_some_and(|it| it < *limit),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_reason_says_is_read_back() {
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
