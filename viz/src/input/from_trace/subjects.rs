//! Distinguishes operations that share a span name. For example, Datadog names every framework step
//! `django.middleware` and identifies it in `resource`.
//!
//! Spans with the same name that call each other are unlikely to be one operation. The
//! distinguishing attribute is a string that differs between caller and callee, such that calls
//! lead from one value to another and not back. Request-wide attributes such as user, host or
//! thread are equal in both. Among several candidates, the one with the lowest cardinality wins.

use std::collections::{BTreeMap, HashMap, HashSet};

use raftlens_tracer::conventions::FUNCTION;
use raftlens_tracer::model::{Span, TraceSet, Value};
use raftlens_tracer::operation_names::shape;

use super::places::Places;
use super::scope::Scope;
use crate::graph::flow_graph::{EdgeKind, FlowGraph, NodeId};

/// Number of an operation's self-calls that are examined.
const CALLS_MAX: usize = 2_000;
/// Minimum percentage of calls in which the attribute is present and differs.
const PERCENT_MIN: usize = 90;
/// Maximum cardinality of a subject attribute.
const VALUES_MAX: usize = 100;
/// Maximum percentage of value transitions that may have a reverse transition.
const PERCENT_BACK_MAX: usize = 10;
/// Maximum value length; longer strings are payloads.
const LENGTH_MAX: usize = 200;

/// The distinguishing attribute (subject) of each operation name.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Subjects {
    keys: BTreeMap<String, String>,
}

/// Statistics of a candidate subject attribute.
#[derive(Default)]
struct Candidate {
    differs: usize,
    /// The distinct (caller value, callee value) transitions.
    ways: HashSet<(String, String)>,
}

impl Candidate {
    fn add(&mut self, from: String, to: String) {
        if from != to {
            self.differs += 1;
            // Beyond this many, the candidate is rejected anyway.
            if self.ways.len() <= VALUES_MAX * VALUES_MAX {
                self.ways.insert((from, to));
            }
        }
    }

    /// Returns its cardinality, if it distinguishes `calls` calls.
    fn values(&self, calls: usize) -> Option<usize> {
        let values: HashSet<&String> = self.ways.iter().flat_map(|(from, to)| [from, to]).collect();
        let is_back =
            |(from, to): &&(String, String)| self.ways.contains(&(to.clone(), from.clone()));
        let tells = self.differs * 100 >= calls * PERCENT_MIN
            && (2..=VALUES_MAX).contains(&values.len())
            && self.ways.iter().filter(is_back).count() * 100 <= self.ways.len() * PERCENT_BACK_MAX;
        tells.then_some(values.len())
    }
}

impl Subjects {
    /// Looks at the operations that call themselves in `graph`, which was made without subjects.
    pub(super) fn find(
        traces: &TraceSet,
        scope: &Scope<'_>,
        (graph, places): &(FlowGraph, Places),
    ) -> Subjects {
        let calls_itself: HashSet<NodeId> = graph
            .edges()
            .filter(|(_, from, to, arrow)| from == to && arrow.kind == EdgeKind::Call)
            .map(|(_, from, ..)| from)
            .collect();
        let mut subjects = Subjects::default();
        if calls_itself.is_empty() {
            return subjects;
        }
        let mut calls: HashMap<&str, Vec<(&Span, &Span)>> = HashMap::new();
        for index in &scope.spans {
            let place = places.of_span(*index).filter(|node| calls_itself.contains(node));
            let span = &traces.spans[*index];
            // Function names are authoritative, and functions may really be recursive.
            if place.is_none() || span.attribute(FUNCTION).is_some() {
                continue;
            }
            let caller = scope.parent_of(span).filter(|parent| places.of_span(*parent) == place);
            let Some(caller) = caller.map(|parent| &traces.spans[parent]) else { continue };
            let known = calls.entry(&span.name).or_default();
            if known.len() < CALLS_MAX {
                known.push((caller, span));
            }
        }
        for (name, calls) in calls {
            if let Some(key) = subject(&calls) {
                subjects.keys.insert(name.to_owned(), key.to_owned());
            }
        }
        subjects
    }

    /// Whether no operation needs a subject.
    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Returns a span's subject.
    pub(super) fn of<'a>(&self, span: &'a Span) -> Option<&'a str> {
        if self.keys.is_empty() {
            return None;
        }
        text(span.attribute(self.keys.get(&*span.name)?)?)
    }

    /// Merges in the subjects found for other spans.
    pub(super) fn add(&mut self, others: &Subjects) {
        for (name, key) in &others.keys {
            self.keys.entry(name.clone()).or_insert_with(|| key.clone());
        }
    }
}

/// Returns the attribute that distinguishes callers from callees, if any.
fn subject<'a>(calls: &[(&'a Span, &'a Span)]) -> Option<&'a str> {
    let mut candidates: BTreeMap<&str, Candidate> = BTreeMap::new();
    for (caller, called) in calls {
        for attribute in &called.attributes {
            let (Some(own), Some(other)) = (
                text(&attribute.value).map(kind_of),
                caller.attribute(&attribute.key).and_then(text).map(kind_of),
            ) else {
                continue;
            };
            candidates.entry(&attribute.key).or_default().add(other, own);
        }
    }
    let telling = candidates.iter().filter_map(|(key, it)| Some((it.values(calls.len())?, *key)));
    telling.min().map(|(_, key)| key)
}

/// A text that may be a subject.
fn text(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.is_empty() && text.len() <= LENGTH_MAX)
}

/// Strips IDs from the text. All values that are only an ID become equal.
fn kind_of(text: &str) -> String {
    // After a slash, short numbers are IDs too.
    let path = format!("/{text}");
    shape(&path).unwrap_or(path)
}
