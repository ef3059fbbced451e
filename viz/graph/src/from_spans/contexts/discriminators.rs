//! Distinguishes operations that share a span name. For example, Datadog names every framework step
//! `django.middleware` and identifies it in `resource`.
//!
//! Spans with the same name that call each other are unlikely to be one operation. The
//! distinguishing attribute is a string that differs between caller and callee, such that calls
//! lead from one value to another and not back. Request-wide attributes such as user, host or
//! thread are equal in both. Among several candidates, the one with the lowest cardinality wins.

use std::collections::{BTreeMap, HashMap, HashSet};

use raftlens_model::conventions::{FUNCTION, LINE};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::profile::is_slice;
use raftlens_model::internal::view::Key;
use raftlens_model::internal::view::recorded::BUSY;
use raftlens_model::{Span, SpanKind, Value};

use super::Scope;

/// Number of an operation's self-calls that are examined.
const MAX_CALLS: usize = 2_000;
/// Minimum percentage of calls in which the attribute is present and differs.
const MIN_DIFFERING_PERCENT: usize = 90;
/// Maximum cardinality of a discriminator attribute.
const MAX_VALUES: usize = 100;
/// Maximum percentage of value transitions that may have a reverse transition.
const MAX_REVERSED_PERCENT: usize = 10;
/// Maximum value length; longer strings are payloads.
const MAX_LENGTH: usize = 200;

/// The discriminator (distinguishing attribute) of each operation name.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Discriminators {
    keys: BTreeMap<String, String>,
}

/// Statistics of a candidate discriminator attribute.
#[derive(Default)]
struct DiscriminatorCandidate {
    differs: usize,
    /// The distinct (caller value, callee value) transitions.
    transitions: HashSet<(String, String)>,
}

impl DiscriminatorCandidate {
    fn add(&mut self, from: String, to: String) {
        if from != to {
            self.differs += 1;
            // Beyond this many, the candidate is rejected anyway.
            if self.transitions.len() <= MAX_VALUES * MAX_VALUES {
                self.transitions.insert((from, to));
            }
        }
    }

    /// Returns its cardinality, if it distinguishes `calls` calls.
    fn cardinality(&self, calls: usize) -> Option<usize> {
        let values: HashSet<&String> =
            self.transitions.iter().flat_map(|(from, to)| [from, to]).collect();
        let has_reverse =
            |(from, to): &&(String, String)| self.transitions.contains(&(to.clone(), from.clone()));
        let discriminates = self.differs * 100 >= calls * MIN_DIFFERING_PERCENT
            && (2..=MAX_VALUES).contains(&values.len())
            && self.transitions.iter().filter(has_reverse).count() * 100
                <= self.transitions.len() * MAX_REVERSED_PERCENT;
        discriminates.then_some(values.len())
    }
}

impl Discriminators {
    /// Looks at the spans in `scope` that have the name of their parent.
    pub(crate) fn find(assembly: &Assembly<'_>, scope: &Scope<'_>) -> Discriminators {
        let traces = assembly.traces();
        let service = |span: &Span| traces.resources.get(span.resource as usize)?.service_name();

        let mut calls: HashMap<&str, Vec<(&Span, &Span)>> = HashMap::new();
        for index in &scope.spans {
            let span = &traces.spans[*index];
            let Some(caller) = assembly.parent(*index).map(|parent| &traces.spans[parent]) else {
                continue;
            };

            // Function names are authoritative, and functions may really be recursive. So may the steps of a
            // profile, and the two sides of a call share a name.
            if caller.name != span.name
                || service(caller) != service(span)
                || span.attribute(FUNCTION).is_some()
                || is_slice(span)
                || (caller.kind, span.kind) == (SpanKind::Client, SpanKind::Server)
            {
                continue;
            }
            let known = calls.entry(&span.name).or_default();
            if known.len() < MAX_CALLS {
                known.push((caller, span));
            }
        }

        let mut discriminators = Discriminators::default();
        for (name, calls) in calls {
            if let Some(key) = best_attribute(&calls) {
                discriminators.keys.insert(name.to_owned(), key.to_owned());
            }
        }
        discriminators
    }

    /// Returns a span's discriminator.
    pub(crate) fn value<'a>(&self, span: &'a Span) -> Option<&'a str> {
        // The step of a Raft message, in the span convention.
        if &*span.name == "raft.step" {
            return span.attribute(Key::MessageType.as_str()).and_then(text);
        }
        if self.keys.is_empty() {
            return None;
        }
        text(span.attribute(self.keys.get(&*span.name)?)?)
    }

    /// Merges in the discriminators found for other spans.
    pub(crate) fn add(&mut self, others: &Discriminators) {
        for (name, key) in &others.keys {
            self.keys.entry(name.clone()).or_insert_with(|| key.clone());
        }
    }
}

/// Returns the attribute that distinguishes callers from callees, if any.
fn best_attribute<'a>(calls: &[(&'a Span, &'a Span)]) -> Option<&'a str> {
    let mut candidates: BTreeMap<&str, DiscriminatorCandidate> = BTreeMap::new();
    for (caller, callee) in calls {
        for attribute in &callee.attributes {
            let (Some(own), Some(other)) = (
                text(&attribute.value).map(strip_ids),
                caller.attribute(&attribute.key).and_then(text).map(strip_ids),
            ) else {
                continue;
            };

            // `#[instrument]` records the arguments of a recursive function in the form of `Debug`.
            if is_of_callsite(callee) && !is_plain_name(&own) {
                continue;
            }
            candidates.entry(&attribute.key).or_default().add(other, own);
        }
    }
    let discriminating = candidates
        .iter()
        .filter_map(|(key, candidate)| Some((candidate.cardinality(calls.len())?, *key)));
    discriminating.min().map(|(_, key)| key)
}

/// Whether a span comes from one place in the code, as those of `tracing` do.
fn is_of_callsite(span: &Span) -> bool {
    span.attribute(LINE).is_some() || span.attribute(BUSY).is_some()
}

/// Whether a text is a name or a path, and no formatted value.
fn is_plain_name(text: &str) -> bool {
    text.chars().all(|letter| letter.is_alphanumeric() || "_-.:/* ".contains(letter))
}

/// A text that may be a discriminator.
fn text(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.is_empty() && text.len() <= MAX_LENGTH)
}

/// Strips IDs from the text. All values that are only an ID become equal.
fn strip_ids(text: &str) -> String {
    // After a slash, short numbers are IDs too.
    let path = format!("/{text}");
    shape(&path).unwrap_or(path)
}
