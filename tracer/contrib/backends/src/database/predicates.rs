//! Converts findings to predicates that the backend can count.
//!
//! The sample shows whether a predicate matches the root span or particular descendants, so the
//! backend searches only those spans.

use std::collections::{BTreeMap, HashSet};

use raftlens_analysis::internal::analysis;
use raftlens_analysis::{Component, Finding, ReasonKind, Test};
use raftlens_model::internal::operation_names::shape;
use raftlens_model::{Attribute, Resource, Span, Status, TraceId, TraceSet, Value};
use raftlens_services::keys::{is_of_time, is_symptom};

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
    AtLeast(Key, f64),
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
    pub(super) predicate: Predicate,
    /// The attribute test that it stands for, if any.
    pub(super) attribute: Option<analysis::Predicate>,
    /// Describes a predicate that only approximates its finding.
    pub(super) criterion: Option<String>,
    /// Whether it identifies where requests are slow, as opposed to which requests are.
    pub(super) is_location: bool,
}

impl LabelledPredicate {
    /// Predicate for an attribute value on the root span; `None` if the attribute cannot be a
    /// cause.
    pub(super) fn from_value(key: Key, value: Value) -> Option<LabelledPredicate> {
        let text = as_text(&value).filter(|text| !text.is_empty())?;
        let is_cause = !is_symptom(&key.name) && !is_of_time(&key.name);
        let attribute = Some(analysis::Predicate::new(&key.name, Test::Equals(text)));
        let predicate = Predicate::OnRoot(Condition::Is(key, value));
        is_cause.then_some(LabelledPredicate {
            predicate,
            attribute,
            criterion: None,
            is_location: false,
        })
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

/// The fetched traces.
pub(super) struct Sample<'a> {
    pub(super) traces: &'a TraceSet,
    /// Trace IDs of the slow requests.
    pub(super) slow: &'a HashSet<TraceId>,
}

impl Sample<'_> {
    /// The predicate for a finding; `None` if the backend cannot count it.
    pub(super) fn predicate(&self, finding: &Finding) -> Option<LabelledPredicate> {
        let in_component = |more: Option<Condition>| {
            let conditions = [self.operations(&finding.component)?].into_iter().chain(more);
            Some(Predicate::OnAnySpan(conditions.collect()))
        };
        let predicate = match (&finding.service().predicate, finding.kind) {
            (Some(attribute), _) => self.attribute_predicate(attribute)?,
            (None, ReasonKind::OtherCalls) => in_component(None)?,
            (None, ReasonKind::Failures) => in_component(Some(Condition::Failed))?,
            (None, ReasonKind::SlowOperation | ReasonKind::Pattern(_)) => {
                return self.slow_call_predicate(&finding.component);
            }
            // A change over time has no per-request predicate.
            _ => return None,
        };
        let attribute = finding.service().predicate.clone();
        Some(LabelledPredicate { predicate, attribute, criterion: None, is_location: false })
    }

    fn service(&self, span: &Span) -> &str {
        let resource = self.traces.resources.get(span.resource as usize);
        resource.and_then(Resource::service_name).unwrap_or("")
    }

    fn attribute_predicate(&self, predicate: &analysis::Predicate) -> Option<Predicate> {
        let (key, test) = (predicate.key.as_str(), &predicate.test);
        let matches =
            |attribute: &&Attribute| *attribute.key == *key && passes(test, &attribute.value);
        let has = |all: &[Attribute]| all.iter().any(|attribute| matches(&attribute));
        let resources: Vec<bool> =
            self.traces.resources.iter().map(|resource| has(&resource.attributes)).collect();
        let of_resource =
            |span: &Span| resources.get(span.resource as usize).is_some_and(|has| *has);
        let is_resource = resources.contains(&true);
        let named = |name: &str| Key { name: name.to_owned(), is_resource };
        match (key, test) {
            ("error", Test::Equals(text)) if !is_resource => {
                let says =
                    |span: &Span| matches!(&span.status, Status::Error(it) if **it == **text);
                if self.traces.spans.iter().any(says) {
                    let condition = Condition::StatusMessage(text.clone());
                    return self.place(says, condition);
                }
            }
            ("host", Test::Equals(host)) if !is_resource => {
                // The host was extracted from a URL.
                let address = |attribute: &&Attribute| {
                    attribute.value.as_str().is_some_and(|url| url.contains(&format!("://{host}")))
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
        let value = &of_resources.chain(of_spans).find(matches)?.value;
        let condition = match test {
            Test::Equals(_) => Condition::Is(named(key), value.clone()),
            Test::AtLeast(min) => Condition::AtLeast(named(key), *min),
            Test::Below(limit) => Condition::Below(named(key), *limit),
        };
        self.place(
            |span| if is_resource { of_resource(span) } else { has(&span.attributes) },
            condition,
        )
    }

    /// Restricts a condition to the root span, or to the operations where it matches in the sample.
    fn place(&self, matches: impl Fn(&Span) -> bool, condition: Condition) -> Option<Predicate> {
        let mut operations: BTreeMap<(&str, &str), HashSet<TraceId>> = BTreeMap::new();
        let (mut on_root, mut all) = (HashSet::new(), HashSet::new());
        for span in self.traces.spans.iter().filter(|span| matches(span)) {
            all.insert(span.trace_id);
            if span.parent_span_id.is_none() {
                on_root.insert(span.trace_id);
            }
            let operation = (self.service(span), &*span.name);
            operations.entry(operation).or_default().insert(span.trace_id);
        }
        if all.is_empty() {
            return None;
        }
        if on_root.len() as f64 >= all.len() as f64 * ROOT_SHARE_MIN {
            return Some(Predicate::OnRoot(condition));
        }
        let mut operations: Vec<_> = operations.into_iter().collect();
        operations.sort_by_key(|(_, traces)| std::cmp::Reverse(traces.len()));
        // One operation suffices if it covers every matching trace.
        let most = operations.first().map_or(0, |(_, traces)| traces.len());
        let enough = if most == all.len() { 1 } else { OPERATIONS_MAX };
        let names = operations.iter().take(enough).map(|(operation, _)| *operation);
        Some(Predicate::OnAnySpan(vec![in_operations(names), condition]))
    }

    /// Whether a span belongs to a component. Findings merge the pods of a deployment into one
    /// service, and span names that differ only in IDs into one operation.
    fn is_in(&self, component: &Component, span: &Span) -> bool {
        let is_operation = *span.name == *component.operation
            || shape(&span.name).is_some_and(|name| *name == *component.operation);
        is_operation && self.service(span).starts_with(&component.service)
    }

    /// Condition that matches the spans of a component.
    fn operations(&self, component: &Component) -> Option<Condition> {
        let found = self.traces.spans.iter().filter(|span| self.is_in(component, span));
        let mut found: Vec<(&str, &str)> =
            found.map(|span| (self.service(span), &*span.name)).collect();
        found.sort();
        found.dedup();
        // This many names means that they contain IDs and the sample has only some of them.
        let is_complete = !found.is_empty() && found.len() <= OPERATIONS_MAX;
        is_complete.then(|| in_operations(found.into_iter()))
    }

    /// Predicate for calls of an operation that take longer than they do in normal requests.
    fn slow_call_predicate(&self, component: &Component) -> Option<LabelledPredicate> {
        let operations = self.operations(component)?;
        let mut times: [Vec<u64>; 2] = Default::default();
        for span in &self.traces.spans {
            if self.is_in(component, span) {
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
        let time = raftlens_model::internal::duration::write_duration(long_ns);
        Some(LabelledPredicate {
            predicate: Predicate::OnAnySpan(vec![operations, Condition::MinDuration(long_ns)]),
            attribute: None,
            criterion: Some(format!("requests with a call of {component} of at least {time}")),
            is_location: true,
        })
    }
}

fn in_operations<'a>(all: impl Iterator<Item = (&'a str, &'a str)>) -> Condition {
    Condition::OneOf(all.map(|(service, name)| [service, name].map(str::to_owned)).collect())
}

fn passes(test: &Test, value: &Value) -> bool {
    let number = match value {
        Value::Int(number) => Some(*number as f64),
        Value::Double(number) => Some(*number),
        Value::Str(text) => text.parse().ok(),
        _ => None,
    };
    match test {
        Test::Equals(text) => as_text(value).is_some_and(|actual| actual == *text),
        Test::AtLeast(min) => number.is_some_and(|actual| actual >= *min),
        Test::Below(limit) => number.is_some_and(|actual| actual < *limit),
    }
}
