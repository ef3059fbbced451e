//! Finds the values that one shown step returns and another takes, within one function.
//!
//! A value is followed through the calls that have no node, so `send(encode(id))` takes `id`.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;

use raftlens_source::internal::data_flow::{Flow, Input, Origin};
use raftlens_source::internal::outline::{NameId, Outline, StepKind};

use super::program::{Program, ProgramNode};
use super::select::Selection;
use super::unfold::SiteTree;

/// A value that passes between two calls of a [`SiteTree`].
pub(super) struct PassedValue<'a> {
    pub(super) from: usize,
    pub(super) to: usize,
    /// The first variable that holds it.
    pub(super) name: Option<&'a str>,
    /// The variable that the head takes, which may have been computed from the first.
    pub(super) taken: Option<&'a str>,
    /// The field of a record that it initializes.
    pub(super) field: Option<NameId>,
}

impl PassedValue<'_> {
    /// Names the variable that the head takes, or else the one that its argument is computed from.
    pub(super) fn label(&self) -> Option<String> {
        self.taken.map(str::to_owned).or_else(|| Some(format!("from {}", self.name?)))
    }
}

/// A call that returns a value, and the first variable that holds it.
type Producer<'a> = (usize, Option<&'a str>);

/// Returns the values that pass between the steps which an author has named.
pub(super) fn passed_values<'a>(
    program: &Program<'a>,
    selection: &Selection,
    tree: &SiteTree,
) -> Vec<PassedValue<'a>> {
    let mut by_function: BTreeMap<usize, Vec<(usize, usize)>> = BTreeMap::new();
    for (index, call) in tree.calls.iter().enumerate() {
        let Some((function, step)) = call.step() else { continue };
        let own = building_step(program.outline(function), step).map(|step| (step, index));
        by_function.entry(function).or_default().extend(own);
    }

    let bodies = by_function.into_iter().map(|(function, calls)| ValueBody {
        program,
        tree,
        function,
        calls,
    });

    // Any drawn call ends the way of a value, but only a named one has its edge.
    let is_named = |call: usize| selection.is_named(&tree.calls[call].node);
    let values = bodies.flat_map(|body| body.values());
    values.filter(|value| is_named(value.from) && is_named(value.to)).collect()
}

/// Returns the step that makes the value of a node. A message is drawn where it is sent, which is later.
fn building_step(outline: &Outline, step: usize) -> Option<usize> {
    let StepKind::Send(message) = outline.steps[step].kind else { return Some(step) };
    (0..step).rfind(
        |earlier| matches!(outline.steps[*earlier].kind, StepKind::Build(id) if id == message),
    )
}

/// The drawn calls of one function, each after its step.
struct ValueBody<'p, 'a> {
    program: &'p Program<'a>,
    tree: &'p SiteTree,
    function: usize,
    calls: Vec<(usize, usize)>,
}

impl<'a> ValueBody<'_, 'a> {
    fn values(&self) -> Vec<PassedValue<'a>> {
        // What the result of each call without a node was computed from, by its first step.
        let mut carried: HashMap<usize, BTreeSet<Producer<'a>>> = HashMap::new();
        let mut values = Vec::new();

        for flow in &self.program.outline(self.function).flows {
            let Origin::Steps(steps) = &flow.from else { continue };
            let direct = self.calls_in(steps).into_iter().map(|call| (call, None));
            let producers = direct.chain(carried.get(&steps.start).into_iter().flatten().copied());
            let producers: Vec<Producer<'a>> =
                producers.map(|(call, name)| (call, name.or(flow.variable.as_deref()))).collect();

            let consumers = self.calls_in(&flow.to);
            if consumers.is_empty() {
                carried.entry(flow.to.start).or_default().extend(&producers);
            }
            for to in consumers {
                let field = self.initialized_field(flow);
                values.extend(producers.iter().map(|&(from, name)| PassedValue {
                    from,
                    to,
                    name,
                    taken: flow.variable.as_deref(),
                    field,
                }));
            }
        }
        values
    }

    /// Returns the drawn calls among `steps`. A record stands for its constructor, which shares its step.
    fn calls_in(&self, steps: &Range<usize>) -> Vec<usize> {
        let within = self.calls.iter().filter(|(step, _)| steps.contains(step));
        let is_record = |call: &usize| matches!(self.tree.calls[*call].node, ProgramNode::Data(_));
        let (records, others): (Vec<usize>, Vec<usize>) =
            within.map(|(_, call)| *call).partition(is_record);
        if records.is_empty() { others } else { records }
    }

    /// Returns the field that a value ends up in, directly or as the argument of a constructor.
    fn initialized_field(&self, flow: &Flow) -> Option<NameId> {
        let field = |flow: &Flow| match flow.input {
            Input::Field(id) => Some(id),
            Input::Operand | Input::Argument(_) => None,
        };
        let Input::Argument(position) = flow.input else { return field(flow) };

        let step = &self.program.outline(self.function).steps[flow.to.start];
        let StepKind::Call { to, .. } = step.kind else { return None };
        let inner = self.program.outline(to).flows.iter();
        inner.filter(|own| own.from == Origin::Parameter(position)).find_map(field)
    }
}
