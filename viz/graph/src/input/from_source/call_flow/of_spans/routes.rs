//! Finds the calls between a span and its child, and the conditions that all of them stand under.
//!
//! A condition counts only if every route through the source has it, as a dominator of the call graph
//! would. So a label names what must hold for the call, though other things may have to hold too.

use std::collections::{HashMap, VecDeque};

use raftlens_source::outline::{BlockKind, StepKind, TextRange};

use super::Chart;
use super::places::Place;
use crate::graph::span_source::CallWords;
use crate::input::from_source::call_flow::branches::{blocks_around, guards};
use crate::input::from_source::call_flow::wording::Wording;

/// Most functions between two spans that are followed. A condition further down is hard to relate to either.
const MAX_BETWEEN: usize = 6;

/// The number of calls from each function to a span, through functions that have none.
pub(super) type Distances = HashMap<usize, usize>;

/// What may keep a call from running.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Condition {
    /// A block of a function.
    Branch(usize, usize),
    /// A step to the right of `&&` or `||`.
    Operand(usize, usize),
    /// A jump of a function, with the blocks that lie around it and not around the call.
    Guard(usize, usize, Vec<usize>),
}

/// What all ways from a function to a span have in common.
#[derive(Clone, Default)]
pub(super) struct Route {
    conditions: Vec<Condition>,
    /// The functions between its ends.
    via: Vec<usize>,
    /// The rank of the last way's call in each function.
    position: Vec<usize>,
    /// Whether something else may keep the call from running: a `?`, or the conditions of only some ways.
    has_other_reason: bool,
    /// Whether any way leads through a closure or a future that may run elsewhere.
    pub(super) is_deferred: bool,
}

impl Route {
    /// Appends the route from the callee on.
    fn followed_by(mut self, inner: Route) -> Route {
        self.conditions.extend(inner.conditions);
        self.position.extend(inner.position);
        self.has_other_reason |= inner.has_other_reason;
        self.is_deferred |= inner.is_deferred;
        Route { via: inner.via, ..self }
    }

    /// Keeps what it has in common with another way to the same span.
    fn merge(&mut self, other: Route) {
        self.has_other_reason |= other.has_other_reason || other.conditions != self.conditions;
        self.is_deferred |= other.is_deferred;
        self.position = other.position;
        self.conditions.retain(|condition| other.conditions.contains(condition));
        self.via.retain(|function| other.via.contains(function));
    }
}

/// The search for the routes to one span.
struct Search<'a, 'm> {
    chart: &'a Chart<'m>,
    to: Place,
    distances: &'a Distances,
    /// By function; `None` while it is being searched.
    known: HashMap<usize, Option<Route>>,
}

impl Chart<'_> {
    /// Searches breadth first from the function of a span, up to the functions that have spans themselves.
    pub(super) fn distances_to(&self, to: Place) -> Distances {
        let mut distances = Distances::from([(to.host, 0)]);
        let mut open = VecDeque::from([to.host]);

        // A call that could not be resolved may be to any function of its name.
        let graph = &self.program.model.graph;
        let name = graph.functions[to.host].short_name();
        for call in &graph.unresolved {
            let is_namesake = call.text.rsplit(['.', ':']).next() == Some(name);
            if is_namesake && !distances.contains_key(&call.from) {
                distances.insert(call.from, 1);
                open.push_back(call.from);
            }
        }

        while let Some(function) = open.pop_front() {
            if self.with_spans.contains(&function) && !(to.is_whole && function == to.host) {
                continue;
            }
            let distance = distances[&function] + 1;
            for caller in &self.callers[function] {
                if !distances.contains_key(caller) {
                    distances.insert(*caller, distance);
                    open.push_back(*caller);
                }
            }
        }
        distances
    }

    pub(super) fn route(&self, from: Place, to: Place, distances: &Distances) -> Option<Route> {
        distances.get(&from.host).filter(|distance| **distance <= MAX_BETWEEN + 1)?;
        let mut search = Search { chart: self, to, distances, known: HashMap::new() };
        let mut route = search.from(from.host, 0)?;

        // What comes before a span within a function decides on that span, and not on its children.
        let outline = self.program.outline(from.host);
        let first_line = if from.is_whole { 0 } else { from.line };
        route.conditions.retain(|condition| match condition {
            Condition::Branch(function, block) if *function == from.host => {
                outline.blocks[*block].line > first_line
            }
            Condition::Guard(function, jump, _) if *function == from.host => {
                outline.blocks[outline.jumps[*jump].block].line > first_line
            }
            _ => true,
        });
        Some(route)
    }

    pub(super) fn route_words(&self, from: Place, route: &Route) -> CallWords {
        // An early exit would seem to be the reason, so it is named only if there can be no other.
        let is_guard =
            matches!(route.conditions[..], [Condition::Guard(..)]) && !route.has_other_reason;
        let mut shown = route.conditions.clone();
        shown.retain(|condition| is_guard || !matches!(condition, Condition::Guard(..)));

        let functions = &self.program.model.graph.functions;
        let mut conditions = Vec::from_iter(shown.iter().filter_map(|it| self.label(from, it)));
        conditions.dedup();
        CallWords {
            position: route.position.clone(),
            conditions,
            via: route.via.iter().map(|function| functions[*function].name.clone()).collect(),
            queue: None,
        }
    }

    fn label(&self, from: Place, condition: &Condition) -> Option<String> {
        let (Condition::Branch(function, _)
        | Condition::Operand(function, _)
        | Condition::Guard(function, ..)) = *condition;

        let (labels, mut used) = (&self.source.options.conditions, self.used_labels.borrow_mut());
        let wording = Wording::of_function(&self.program, function, labels, &mut used);

        let label = match condition {
            Condition::Branch(_, block) => wording.branch_label((function, *block)),
            Condition::Operand(_, step) => wording.operand_label(function, *step),
            Condition::Guard(_, _, blocks) => wording.guard_label(function, blocks)?,
        };

        // A reader would take `self` for that of the drawn caller.
        let [own, drawn] = [function, from.host].map(|it| self.program.outline(it).self_type);
        if own == drawn || !label.contains("self.") {
            return Some(label);
        }
        Some(format!("{label} (in {})", self.program.model.graph.functions[function].name))
    }
}

impl Search<'_, '_> {
    /// Returns the routes from a function that lies `depth` calls below the parent span.
    fn from(&mut self, function: usize, depth: usize) -> Option<Route> {
        if let Some(known) = self.known.get(&function) {
            return known.clone();
        }

        // Too far down, any route is taken to have no further condition.
        if depth > MAX_BETWEEN {
            return Some(Route { has_other_reason: true, ..Route::default() });
        }
        self.known.insert(function, None);

        let mut all: Option<Route> = None;
        for step in 0..self.chart.program.outline(function).steps.len() {
            let Some(inner) = self.through(function, step, depth) else { continue };
            let route = self.within(function, step).followed_by(inner);
            match &mut all {
                Some(all) => all.merge(route),
                None => all = Some(route),
            }
        }

        // The macro of a span is no step, unless a method is called on it.
        if function == self.to.host && !self.to.is_whole {
            all.get_or_insert(Route { has_other_reason: true, ..Route::default() });
        }
        self.known.insert(function, all.clone());
        all
    }

    /// Returns the routes from the callee of a step on, if that leads to the span.
    fn through(&mut self, function: usize, step: usize, depth: usize) -> Option<Route> {
        let (program, to) = (&self.chart.program, self.to);
        let step = &program.outline(function).steps[step];
        if function == to.host && !to.is_whole {
            return (step.line == to.line).then(Route::default);
        }

        let callee = match &step.kind {
            StepKind::Call { to, .. } => *to,
            StepKind::Boundary(call) if call.is_unresolved => {
                let name = program.model.graph.functions[to.host].short_name();
                (call.name == name).then_some(to.host)?
            }
            _ => return None,
        };
        if callee == to.host && to.is_whole {
            return Some(Route::default());
        }
        if !self.distances.contains_key(&callee) || self.chart.with_spans.contains(&callee) {
            return None;
        }

        let mut route = self.from(callee, depth + 1)?;
        route.via.insert(0, callee);
        Some(route)
    }

    /// Returns the way from the start of a function to one of its steps.
    fn within(&self, function: usize, step: usize) -> Route {
        let outline = self.chart.program.outline(function);
        let blocks = blocks_around(outline, 0, outline.steps[step].block);

        let guards = guards(outline, 0, step, &blocks).into_iter();
        let mut conditions =
            Vec::from_iter(guards.map(|it| Condition::Guard(function, it.index, it.blocks)));

        // The future in the head of a `select!` arm runs whichever arm wins.
        let is_branch = |block: &usize| match outline.blocks[*block].kind {
            BlockKind::If(_) | BlockKind::ElseIf(_) | BlockKind::Else(_) => true,
            BlockKind::ElseIfTest(_) => true,
            BlockKind::Arm(_) => outline.blocks[*block].subject.is_some(),
            _ => false,
        };
        let branches = blocks.iter().copied().filter(is_branch);
        conditions.extend(branches.map(|block| Condition::Branch(function, block)));

        let is_operand = outline.short_circuits.iter().any(|own| own.steps.contains(&step));
        conditions.extend(is_operand.then_some(Condition::Operand(function, step)));

        let is_spawned = blocks.iter().any(|block| outline.blocks[*block].kind == BlockKind::Spawn);
        let program = &self.chart.program;
        let before = TextRange { start: outline.body.start, end: (outline.steps[step].line, 0) };
        Route {
            conditions,
            via: Vec::new(),
            position: vec![program.ranks(function)[step]],
            has_other_reason: has_question_mark(&program.code_in(function, before)),
            is_deferred: is_spawned || outline.is_deferred(0, step),
        }
    }
}

/// Whether code has the operator `?`, which follows an expression. In `{:?}` and `info!(?id)` it does not.
fn has_question_mark(code: &str) -> bool {
    let ends_expression = |last: char| last.is_alphanumeric() || ")]}".contains(last);
    code.match_indices('?').any(|(at, _)| code[..at].ends_with(ends_expression))
}
