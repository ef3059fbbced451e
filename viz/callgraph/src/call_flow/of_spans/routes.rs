//! Finds the calls between a span and its child, and collects the conditions on that way.
//!
//! Of several ways, it keeps the tests that they begin with, and notes that something else decides too.

use std::collections::{HashMap, VecDeque};

use raftlens_render::internal::CallWords;
use raftlens_source::internal::outline::{BlockKind, MacroCall, StepKind};

use super::ChartOfSpans;
use super::conditions::{self, Condition, Test};
use super::places::Place;

/// Most functions between two spans that are followed. A condition further down is hard to relate to either.
const MAX_BETWEEN: usize = 6;

/// The number of calls from each function to a span, through functions that have none.
pub(super) type Distances = HashMap<usize, usize>;

/// What all ways from a function to a span have in common.
#[derive(Clone, Default)]
pub(super) struct Route {
    conditions: Vec<Condition>,
    /// The functions between its ends.
    via: Vec<usize>,
    /// The rank of the last way's call in each function.
    position: Vec<usize>,
    /// Whether any way leads through a closure or a future that may run elsewhere.
    pub(super) is_deferred: bool,
    /// Whether every way leads into a spawned task or thread.
    is_spawned: bool,
}

impl Route {
    /// Returns a route that the search does not follow.
    fn unknown(function: usize) -> Route {
        Route { conditions: vec![Condition::new(function, Test::Unknown)], ..Route::default() }
    }

    /// Appends the route from the callee of `step` on.
    fn followed_by(mut self, step: usize, mut inner: Route) -> Route {
        inner.conditions.iter_mut().for_each(|condition| condition.calls.push(step));
        self.conditions.extend(inner.conditions);
        self.position.extend(inner.position);
        self.is_deferred |= inner.is_deferred;
        self.is_spawned |= inner.is_spawned;
        Route { via: inner.via, ..self }
    }
}

/// The search for the routes to one span.
struct RouteSearch<'a, 'm> {
    chart: &'a ChartOfSpans<'m>,
    to: Place,
    distances: &'a Distances,
    /// By function.
    known: HashMap<usize, Option<Route>>,
}

impl ChartOfSpans<'_> {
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
        let mut search = RouteSearch { chart: self, to, distances, known: HashMap::new() };
        let mut route = search.from(from.host, 0)?;

        // What comes before a span within a function decides on that span, and not on its children.
        if let Some(call) = self.macro_call(from) {
            let decided = conditions::before_macro(self.program.outline(from.host), call);
            route.conditions.retain(|it| !(it.calls.is_empty() && decided.contains(&it.test)));
        }
        Some(route)
    }

    pub(super) fn route_words(&self, from: Place, to: Place, route: &Route) -> CallWords {
        let functions = &self.program.model.graph.functions;
        CallWords {
            position: route.position.clone(),
            condition: Some(route.conditions.iter().map(|it| self.term(from, to, it)).collect()),
            via: route.via.iter().map(|function| functions[*function].name.clone()).collect(),
            queue: None,
            is_spawned: route.is_spawned,
        }
    }

    /// Returns the macro that makes a span, unless an attribute does.
    fn macro_call(&self, place: Place) -> Option<&MacroCall> {
        self.program.outline(place.host).macro_calls.iter().find(|call| call.line == place.line)
    }
}

impl RouteSearch<'_, '_> {
    /// Returns the routes from a function that lies `depth` calls below the parent span.
    fn from(&mut self, function: usize, depth: usize) -> Option<Route> {
        if let Some(known) = self.known.get(&function) {
            return known.clone();
        }
        if depth > MAX_BETWEEN {
            return Some(Route::unknown(function));
        }

        // A recursive call is one more way, whose condition is not known yet.
        self.known.insert(function, Some(Route::unknown(function)));

        let mut ways = Vec::new();
        if function == self.to.host && !self.to.is_whole {
            ways.push(self.to_macro(function));
        }
        for step in 0..self.chart.program.outline(function).steps.len() {
            let Some(inner) = self.through(function, step, depth) else { continue };
            ways.push(self.to_step(function, step).followed_by(step, inner));
        }

        let all = ways.into_iter().reduce(|one, other| self.merged(function, one, other));
        self.known.insert(function, all.clone());
        all
    }

    /// Returns what two ways from a function have in common.
    fn merged(&self, function: usize, mut one: Route, other: Route) -> Route {
        let pairs = one.conditions.iter().zip(&other.conditions);
        let common = pairs.take_while(|(own, other)| own == other).count();

        let is_whole = match (&one.conditions[common..], &other.conditions[common..]) {
            ([], _) | (_, []) => true,
            ([first], [second]) => self.are_if_and_else(first, second),
            _ => false,
        };
        one.conditions.truncate(common);
        if !is_whole {
            one.conditions.push(Condition::new(function, Test::Unknown));
        }

        one.is_deferred |= other.is_deferred;
        one.is_spawned &= other.is_spawned;
        one.via.retain(|function| other.via.contains(function));
        Route { position: other.position, ..one }
    }

    fn are_if_and_else(&self, first: &Condition, second: &Condition) -> bool {
        let (Test::Branch(then), Test::Branch(otherwise)) = (&first.test, &second.test) else {
            return false;
        };
        let block = &self.chart.program.outline(second.function).blocks[*otherwise];

        first.calls == second.calls
            && matches!(block.kind, BlockKind::Else(_))
            && [block.choice, block.previous] == [Some(*then); 2]
    }

    /// Returns the routes from the callee of a step on, if that leads to the span.
    fn through(&mut self, function: usize, step: usize, depth: usize) -> Option<Route> {
        let (program, to) = (&self.chart.program, self.to);
        let name = |function: usize| program.model.graph.functions[function].short_name();
        let is_between = |function: &usize| !self.chart.with_spans.contains(function);

        let callee = match &program.outline(function).steps[step].kind {
            StepKind::Call { to, .. } => *to,
            StepKind::Boundary(call) if call.is_unresolved && call.name == name(to.host) => to.host,

            // It may also be to a function on the way.
            StepKind::Boundary(call) if call.is_unresolved => {
                let may_lead_on =
                    self.distances.keys().any(|it| name(*it) == call.name && is_between(it));
                return may_lead_on.then(|| Route::unknown(function));
            }
            _ => return None,
        };
        if callee == to.host && to.is_whole {
            return Some(Route::default());
        }
        if !self.distances.contains_key(&callee) || !is_between(&callee) {
            return None;
        }

        let mut route = self.from(callee, depth + 1)?;
        route.via.insert(0, callee);
        Some(route)
    }

    /// Returns the way from the start of a function to one of its steps.
    fn to_step(&self, function: usize, step: usize) -> Route {
        let outline = self.chart.program.outline(function);
        let tests = conditions::before_step(outline, step);

        let mut route = self.to_place(function, outline.steps[step].block, step, tests);
        route.is_deferred |= outline.is_deferred(0, step);
        route
    }

    /// Returns the same for the macro that makes the span.
    fn to_macro(&self, function: usize) -> Route {
        let Some(call) = self.chart.macro_call(self.to) else { return Route::unknown(function) };
        let tests = conditions::before_macro(self.chart.program.outline(function), call);
        self.to_place(function, call.block, call.next_step, tests)
    }

    fn to_place(&self, function: usize, block: usize, step: usize, tests: Vec<Test>) -> Route {
        let (outline, ranks) =
            (self.chart.program.outline(function), self.chart.program.ranks(function));
        let blocks = || outline.ancestors(block).map(|block| &outline.blocks[block]);

        Route {
            conditions: tests.into_iter().map(|test| Condition::new(function, test)).collect(),
            via: Vec::new(),
            position: vec![ranks.get(step).copied().unwrap_or(step)],
            is_spawned: blocks().any(|block| block.kind == BlockKind::Spawn),
            is_deferred: blocks().any(|block| block.kind == BlockKind::Spawn || block.is_deferred),
        }
    }
}
