//! Describes the queue that a hand-off records, or finds the only one that it can have gone through.
//!
//! A candidate is a collection or a channel that the code of the parent span fills, and that the child, or
//! the code that leads to it, uses in any other way. Its items must have room for a span or a trace context,
//! since the parent travels with them. With two candidates, there is no queue.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use raftlens_render::internal::{Queue, QueueEnd, State};
use raftlens_source::internal::naming;
use raftlens_source::internal::outline::{BlockKind, NameId, Outline, StepKind};

use super::ChartOfSpans;
use super::places::Place;
use super::routes::Distances;
use crate::call_flow::comments::tokens;
use crate::call_flow::fields::find_fields;
use crate::call_flow::hand_offs::channel_call;

/// The "method" of a loop over a channel.
const FOR_LOOP: &str = "for loop";

/// A field that is a collection, or the channels with one item type.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Holder<'a> {
    Field(NameId),
    Channel(&'a str),
}

/// A use of a holder. Its method is empty if it calls none of another crate.
#[derive(Clone, Copy)]
struct Use<'a> {
    function: usize,
    method: &'a str,
}

type Uses<'a> = BTreeMap<Holder<'a>, Vec<Use<'a>>>;

/// Whether the items of a holder have a span or a trace context.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Carries {
    No,
    /// They are of a generic type, or trait objects.
    Possibly,
    Yes,
}

impl ChartOfSpans<'_> {
    /// Returns the queue that spans name, if that is a field. Nothing records the methods at its ends.
    pub(super) fn recorded_queue(&self, name: &str) -> Option<Queue> {
        let [field] = find_fields(self.program.model, name)[..] else { return None };
        Some(Queue { state: self.source.state(field), ..Queue::default() })
    }

    /// Returns the only candidate for a hand-off.
    pub(super) fn only_queue(
        &self,
        from: Place,
        to: Place,
        distances: &Distances,
    ) -> Option<Queue> {
        let is_put = |it: &Use<'_>| naming::puts_value(it.method);
        let mut puts = self.uses_below(from.host);
        puts.values_mut().for_each(|uses| uses.retain(is_put));

        let (on_the_way, in_child) =
            (self.uses_on_the_way(from, to, distances), self.uses_below(to.host));
        puts.retain(|holder, puts| {
            let mut uses =
                [&on_the_way, &in_child].into_iter().filter_map(|it| it.get(holder)).flatten();
            !puts.is_empty()
                && uses.any(|it| !is_put(it))
                && self.carries_context(*holder) != Carries::No
        });

        let (holder, own_puts) = puts.pop_first()?;
        if !puts.is_empty() || self.carries_context(holder) != Carries::Yes {
            return None;
        }

        // A function that the parent calls itself may create the child's span without any queue.
        let is_helper = !to.is_whole && self.callers[to.host].contains(&from.host);
        if is_helper && !in_child.contains_key(&holder) {
            return None;
        }

        // What only the child takes out cannot have started it.
        let mut takes = on_the_way.get(&holder)?.clone();
        takes.retain(|it| is_take(holder, it.method));

        let state = match holder {
            Holder::Field(id) => self.source.state(id),
            Holder::Channel(item) => State {
                name: "channel".to_owned(),
                type_name: Some(item.to_owned()),
                ..State::default()
            },
        };
        Some(Queue { state, put: self.describe_end(&own_puts)?, take: self.describe_end(&takes)? })
    }

    /// Returns the uses in a function, and in all that it calls.
    fn uses_below(&self, start: usize) -> Uses<'_> {
        let mut uses = Uses::new();
        for function in self.reach(start, usize::MAX, |_| true).into_keys() {
            self.add_uses(function, &|_| true, &mut uses);
        }
        uses
    }

    /// Returns the uses in the callers of the child, and in all that those call on the same task.
    fn uses_on_the_way(&self, from: Place, to: Place, distances: &Distances) -> Uses<'_> {
        // The child names its parent, so its worker may lie above other spans.
        let mut callers = BTreeSet::new();
        let mut open = Vec::from_iter(distances.keys().copied());
        while let Some(function) = open.pop() {
            if callers.insert(function) {
                open.extend(&self.callers[function]);
            }
        }

        let mut uses = Uses::new();
        let mut seen = BTreeSet::from([from.host]);
        seen.extend(to.is_whole.then_some(to.host));
        open.extend(&callers);

        while let Some(function) = open.pop() {
            if !seen.insert(function) {
                continue;
            }
            let outline = self.program.outline(function);
            let is_on_task = |block| function == to.host || is_on_task(outline, block, &callers);
            self.add_uses(function, &is_on_task, &mut uses);

            // The futures of `join!` are neighbours, as tasks are.
            for step in &outline.steps {
                if let StepKind::Call { to, .. } = step.kind
                    && is_on_task(step.block)
                    && outline.blocks[step.block].kind != BlockKind::Join
                {
                    open.push(to);
                }
            }
        }
        uses
    }

    /// Adds the uses in those blocks of a function that `is_wanted` accepts.
    fn add_uses<'a>(
        &'a self,
        function: usize,
        is_wanted: &dyn Fn(usize) -> bool,
        uses: &mut Uses<'a>,
    ) {
        let outline = self.program.outline(function);
        let mut add =
            |holder, method| uses.entry(holder).or_default().push(Use { function, method });

        for (index, step) in outline.steps.iter().enumerate() {
            if step.context.is_logging || step.context.is_metric || !is_wanted(step.block) {
                continue;
            }
            if let Some((item, method)) =
                channel_call(step).filter(|(_, method)| *method != "clone")
            {
                add(Holder::Channel(item), method);
            }

            // A field with one end of a channel is no second holder.
            let method = self.program.method_on_field(function, index);
            if let StepKind::Field { id, .. } = step.kind
                && method.is_none_or(|method| channel_call(&outline.steps[method]).is_none())
            {
                add(
                    Holder::Field(id),
                    self.program.collection_method(function, index).unwrap_or(""),
                );
            }
        }
        for own in outline.channel_loops.iter().filter(|own| is_wanted(own.block)) {
            add(Holder::Channel(&own.item), FOR_LOOP);
        }
    }

    /// Looks for a span or a context in the type of a holder, and in the fields of the source's types.
    fn carries_context(&self, holder: Holder<'_>) -> Carries {
        let mut texts = match holder {
            Holder::Field(id) => Vec::from_iter(self.program.field_declaration(id)),
            Holder::Channel(item) => vec![item.to_owned()],
        };

        let (names, data) = (&self.program.model.graph.names, &self.program.model.outlines.data);
        let (mut known, mut carries) = (HashSet::new(), Carries::No);
        while !texts.is_empty() {
            let types: HashSet<&str> = texts.iter().flat_map(|text| tokens(text)).collect();

            // A type of the source is judged by its fields: a `FontContext` is no trace context.
            let is_own = |name: &str| data.keys().any(|id| &*names[*id].name == name);
            let is_context = |name: &&str| {
                (name.ends_with("Span") || name.ends_with("Context")) && !is_own(name)
                    || ["trace_id", "span_id", "traceparent"].contains(name)
            };
            if types.iter().any(is_context) {
                return Carries::Yes;
            }
            if types.iter().any(|name| hides_type(name)) {
                carries = Carries::Possibly;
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
        carries
    }

    /// Names the method and the function that all of some uses have. Returns `None` without a use.
    fn describe_end(&self, uses: &[Use<'_>]) -> Option<QueueEnd> {
        let Use { function, method } = *uses.first()?;
        let mut end = QueueEnd::default();
        if uses.iter().all(|other| other.method == method) {
            method.clone_into(&mut end.method);
        }
        if uses.iter().all(|other| other.function == function) {
            end.function.clone_from(&self.program.model.graph.functions[function].name);
        }
        Some(end)
    }
}

/// Whether a word of a type stands for any type: a parameter, a trait object or a boxed future.
fn hides_type(word: &str) -> bool {
    let is_parameter = word.len() == 1 && word.starts_with(char::is_uppercase);
    is_parameter || word == "dyn" || word.ends_with("Future")
}

/// Whether a method takes a value out. An iterator does so only from a channel.
fn is_take(holder: Holder<'_>, method: &str) -> bool {
    match holder {
        Holder::Field(_) => naming::removes_value(method),
        Holder::Channel(_) => {
            naming::takes_value(method) || [FOR_LOOP, "into_iter"].contains(&method)
        }
    }
}

/// Whether a block lies in no spawned task, or in one that calls any of `callers`.
fn is_on_task(outline: &Outline, block: usize, callers: &BTreeSet<usize>) -> bool {
    let mut blocks = outline.ancestors(block).map(|block| &outline.blocks[block]);
    blocks.find(|block| block.kind == BlockKind::Spawn).is_none_or(|task| {
        let mut steps = outline.steps[task.steps.clone()].iter();
        steps.any(|step| matches!(step.kind, StepKind::Call { to, .. } if callers.contains(&to)))
    })
}
