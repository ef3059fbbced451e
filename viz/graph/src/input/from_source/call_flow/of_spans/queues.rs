//! Finds the queue or channel of a recorded hand-off.
//!
//! The code of the parent span must put something into it, and the code that leads to the child must take
//! something out. Its items must have room for a span or a trace context, since the parent travels with them.
//! If several qualify, the one that is emptied nearest to the child counts, or else none.

use std::collections::{BTreeMap, HashSet};

use raftlens_source::naming;
use raftlens_source::outline::{NameId, StepKind};

use super::Chart;
use super::places::Place;
use super::routes::Distances;
use crate::graph::span_source::{Queue, QueueEnd, State};
use crate::input::from_source::call_flow::comments::tokens;
use crate::input::from_source::call_flow::hand_offs::channel_call;

/// Most calls between a span and its end of the queue. A read of `core/` needs four on each side.
const MAX_CALLS: usize = 5;
/// Most calls from a worker's loop down to the method that takes the value.
const MAX_TAKING_CALLS: usize = 2;
/// Most types around the context in an item. A command of `core/` has two.
const MAX_NESTING: usize = 4;

/// A field that is a collection, or the channels with one item type.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Holder<'a> {
    Field(NameId),
    Channel(&'a str),
}

/// A call that puts a value in, or takes one out.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct End<'a> {
    /// The number of calls between it and the span.
    distance: usize,
    function: usize,
    method: &'a str,
}

impl Chart<'_> {
    pub(super) fn queue(&self, from: Place, to: Place, distances: &Distances) -> Option<Queue> {
        let mut puts = BTreeMap::new();
        for (function, distance) in self.reach(from.host, MAX_CALLS, |_| true) {
            self.add_ends(function, distance, naming::puts_value, &mut puts);
        }

        // A function with the child's span takes values only after that has begun.
        let mut takes = BTreeMap::new();
        for (worker, distance) in distances.iter().filter(|(_, it)| **it <= MAX_CALLS) {
            if *worker == to.host && to.is_whole || *worker == from.host {
                continue;
            }
            let is_other = |function: usize| !distances.contains_key(&function);
            for (function, depth) in self.reach(*worker, MAX_TAKING_CALLS, is_other) {
                self.add_ends(function, distance + depth, naming::removes_value, &mut takes);
            }
        }

        takes.retain(|holder, _| puts.contains_key(holder) && self.carries_context(*holder));
        let nearest = takes.values().map(|end| end.distance).min()?;
        takes.retain(|_, end| end.distance == nearest);
        let (holder, take) = takes.pop_first().filter(|_| takes.is_empty())?;

        let state = match holder {
            Holder::Field(id) => self.source.state(id),
            Holder::Channel(item) => State {
                name: "channel".to_owned(),
                type_name: Some(item.to_owned()),
                ..State::default()
            },
        };
        Some(Queue { state, put: self.describe_end(puts[&holder]), take: self.describe_end(take) })
    }

    /// Whether the type of a holder names a span or a context, itself or in the fields of the source's types.
    fn carries_context(&self, holder: Holder<'_>) -> bool {
        let mut texts = match holder {
            Holder::Field(id) => Vec::from_iter(self.program.field_declaration(id)),
            Holder::Channel(item) => vec![item.to_owned()],
        };

        let (names, data) = (&self.program.model.graph.names, &self.program.model.outlines.data);
        let mut known = HashSet::new();
        for _ in 0..=MAX_NESTING {
            let types: HashSet<&str> = texts.iter().flat_map(|text| tokens(text)).collect();
            if types.iter().any(|name| name.ends_with("Span") || name.ends_with("Context")) {
                return true;
            }

            let named = data
                .iter()
                .filter(|(id, _)| types.contains(&*names[**id].name) && known.insert(**id));
            let parts = Vec::from_iter(named.flat_map(|(id, own)| own.variants.iter().chain([id])));
            let fields = parts
                .into_iter()
                .filter_map(|id| Some((self.program.text(&names[*id].file), data.get(id)?)));
            texts = fields
                .flat_map(|(text, own)| own.fields.iter().map(move |range| text.code(*range)))
                .collect();
        }
        false
    }

    /// Adds the calls in a function whose method `is_end` accepts, and keeps the nearest for each holder.
    fn add_ends<'a>(
        &'a self,
        function: usize,
        distance: usize,
        is_end: fn(&str) -> bool,
        ends: &mut BTreeMap<Holder<'a>, End<'a>>,
    ) {
        let steps = &self.program.outline(function).steps;
        for (index, step) in steps.iter().enumerate() {
            let found = match step.kind {
                _ if step.context.is_logging || step.context.is_metric => None,
                StepKind::Field { id, .. } => self
                    .program
                    .collection_method(function, index)
                    .map(|it| (Holder::Field(id), it)),
                _ => channel_call(step).map(|(item, method)| (Holder::Channel(item), method)),
            };

            if let Some((holder, method)) = found.filter(|(_, method)| is_end(method)) {
                let end = End { distance, function, method };
                ends.entry(holder).and_modify(|known| *known = end.min(*known)).or_insert(end);
            }
        }
    }

    fn describe_end(&self, end: End<'_>) -> QueueEnd {
        let function = self.program.model.graph.functions[end.function].name.clone();
        QueueEnd { method: end.method.to_owned(), function }
    }
}
