//! Finds functions by a part of their name, and the routes from a root to each.
//!
//! A breadth-first search from the roots gives each node its depth and its callers. The routes are then enumerated
//! backwards from the function, by A* (Hart, Nilsson and Raphael, 1968) with that depth as the estimate. It is exact
//! but for recursion, so the shortest routes come first, and hardly any partial route is extended in vain.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, HashMap, VecDeque};
use std::sync::Arc;

use raftlens_graph::internal::picker::{MAX_MATCHES, MAX_ROUTES, Match, match_rank};

use super::{CallSite, Row, SourceOutline};
use crate::call_flow::literal_arguments::rules_out;
use crate::call_flow::program::{ProgramNode, ProgramRelation};
use crate::call_flow::relevance::Noise;

/// Extra length of a step that may not happen: a guess by name, a stored callback, a test double or another build's call. A route of
/// certain calls thus comes first at any usual depth.
const GUESS_LENGTH: usize = 20;
/// Most partial routes that are extended for one function. Only recursion needs many.
const MAX_EXPANSIONS: usize = 20_000;

/// A row below a node.
struct Arrival {
    /// None for a root.
    caller: Option<ProgramNode>,
    /// The positions that lead from the caller to the row: two for an alternative.
    positions: Vec<usize>,
    step: Option<usize>,
    length: usize,
}

/// All that a call tree takes from its recipe.
#[derive(PartialEq, Eq, Hash)]
pub(in crate::call_flow) struct TreeRoots {
    roots: Vec<ProgramNode>,
    stated: Vec<CallSite>,
    /// The names of their tails, which choose among the calls of a function.
    tails: Vec<String>,
    is_map: bool,
}

/// All that the roots lead to.
#[derive(Default)]
pub(in crate::call_flow) struct Reachable {
    arrivals: HashMap<ProgramNode, Vec<Arrival>>,
    /// The length of the shortest route to each node.
    depths: HashMap<ProgramNode, usize>,
}

pub(super) fn search(outline: &SourceOutline<'_>, text: &str) -> Vec<Match> {
    let program = &outline.all;
    let roots = TreeRoots {
        roots: outline.roots().into_iter().map(|row| row.edge.to).collect(),
        stated: outline.picked.stated().cloned().collect(),
        tails: outline.options.edges.iter().map(|edge| edge.from.clone()).collect(),
        is_map: outline.options.is_map(),
    };
    let reachable = program.model.memo.reachable.get(roots, || Arc::new(Reachable::new(outline)));

    // A function that no root leads to can still be the head of a stated edge. It comes last.
    let functions = (0..program.model.graph.functions.len()).map(ProgramNode::Function);
    let unreached = functions.filter(|node| !reachable.depths.contains_key(node));

    let mut found: BTreeMap<_, Vec<ProgramNode>> = BTreeMap::new();
    for node in reachable.depths.keys().cloned().chain(unreached) {
        let label = program.label(&node);

        // A label may have type arguments, which nobody types.
        let plain = node.function().map(|function| &program.model.graph.functions[function].name);
        let Some((class, length)) = match_rank(&label, text).or_else(|| match_rank(plain?, text))
        else {
            continue;
        };
        let depth = reachable.depths.get(&node);
        let is_guess = depth.is_none_or(|depth| *depth >= GUESS_LENGTH);

        // A name in lower case fits many fields and structs, which are rarely what is wanted.
        let is_data = matches!(node, ProgramNode::Field(_) | ProgramNode::Data(_));
        let is_minor = is_data && (class > 0 || !label.ends_with(text));
        let depth = depth.copied().unwrap_or(usize::MAX);
        let key = (is_minor, class, is_guess, depth, length, label, node.function());
        found.entry(key).or_default().push(node);
    }

    let mut matches = Vec::new();
    for mut nodes in found.into_values().take(MAX_MATCHES) {
        nodes.sort();
        let mut routes = reachable.routes(outline, &nodes);
        let has_more_routes = routes.len() > MAX_ROUTES;
        routes.truncate(MAX_ROUTES);
        matches.push(Match { title: outline.node_name(&nodes[0]), routes, has_more_routes });
    }
    matches
}

impl Reachable {
    fn new(outline: &SourceOutline<'_>) -> Reachable {
        let mut reachable = Reachable::default();
        let (mut queue, mut guesses) = (VecDeque::new(), VecDeque::new());
        for (position, root) in outline.roots().into_iter().enumerate() {
            let arrival =
                Arrival { caller: None, positions: vec![position], step: None, length: 1 };
            reachable.arrivals.entry(root.edge.to.clone()).or_default().push(arrival);
            queue.push_back((root, 1));
        }

        // Each of the two queues is sorted, since all of its steps have one length.
        loop {
            let is_guess_next = match (queue.front(), guesses.front()) {
                (Some((_, certain)), Some((_, guess))) => guess < certain,
                (certain, _) => certain.is_none(),
            };
            let next = if is_guess_next { guesses.pop_front() } else { queue.pop_front() };
            let Some((row, depth)) = next else { return reachable };
            if reachable.depths.contains_key(&row.edge.to) {
                continue;
            }

            reachable.depths.insert(row.edge.to.clone(), depth);
            for (callee, arrival) in arrivals_below(outline, &row) {
                let queue = if arrival.length == 1 { &mut queue } else { &mut guesses };
                queue.push_back((callee.clone(), depth + arrival.length));
                reachable.arrivals.entry(callee.edge.to).or_default().push(arrival);
            }
        }
    }

    /// Returns the paths to any of `targets` that pass no node twice, up to one more than the limit.
    fn routes(&self, outline: &SourceOutline<'_>, targets: &[ProgramNode]) -> Vec<Vec<usize>> {
        /// The end of a route: its nodes with the arrival at each, from the target upwards.
        type Suffix<'a> = Vec<(&'a ProgramNode, &'a Arrival)>;

        let mut suffixes: Vec<Suffix<'_>> = Vec::new();
        let mut open = BinaryHeap::new();
        let mut next = Vec::from_iter(targets.iter().map(|target| (Suffix::new(), target)));
        let mut routes = Vec::new();

        for _ in 0..MAX_EXPANSIONS {
            for (suffix, node) in next.drain(..) {
                for arrival in self.arrivals.get(node).into_iter().flatten() {
                    let caller = arrival.caller.as_ref();
                    let is_cycle =
                        caller == Some(node) || suffix.iter().any(|it| Some(it.0) == caller);
                    if is_cycle
                        || is_ruled_out(outline, node, arrival, suffix.last().map(|it| it.1))
                    {
                        continue;
                    }

                    let longer = [&suffix[..], &[(node, arrival)]].concat();
                    let known: usize = longer.iter().map(|(_, arrival)| arrival.length).sum();
                    let estimate = known + caller.map_or(0, |caller| self.depths[caller]);

                    // Among equal estimates, the longest suffix is nearest to a root.
                    open.push((Reverse(estimate), longer.len(), Reverse(suffixes.len())));
                    suffixes.push(longer);
                }
            }

            let Some((.., Reverse(index))) = open.pop().filter(|_| routes.len() <= MAX_ROUTES)
            else {
                break;
            };
            let suffix = std::mem::take(&mut suffixes[index]);
            match suffix.last().and_then(|(_, arrival)| arrival.caller.as_ref()) {
                Some(caller) => next.push((suffix, caller)),
                None => {
                    routes.push(suffix.iter().rev().flat_map(|it| it.1.positions.clone()).collect())
                }
            }
        }
        routes
    }
}

/// Returns the rows below the node of a row, and the alternatives below those. These depend on their call, and not
/// only on the node above them.
fn arrivals_below(outline: &SourceOutline<'_>, row: &Row) -> Vec<(Row, Arrival)> {
    if row.has_alternatives() {
        return Vec::new();
    }

    let mut found = Vec::new();
    for (position, callee) in outline.rows_below(row).into_iter().enumerate() {
        let arrival = |positions, own: &Row| {
            let is_guess = own.edge.noise == Some(Noise::TestDouble)
                || outline.all.is_in_other_build(&own.edge)
                || matches!(own.edge.kind, ProgramRelation::Inferred | ProgramRelation::Invoke);
            let (caller, length) =
                (Some(row.edge.to.clone()), if is_guess { GUESS_LENGTH } else { 1 });
            (own.clone(), Arrival { caller, positions, step: callee.edge.step, length })
        };

        found.push(arrival(vec![position], &callee));
        if callee.has_alternatives() {
            let alternatives = outline.rows_below(&callee).into_iter().enumerate();
            found.extend(alternatives.map(|(inner, own)| arrival(vec![position, inner], &own)));
        }
    }
    found
}

/// Whether a literal argument of the call of `node` keeps that from making the `next` call of a route.
fn is_ruled_out(
    outline: &SourceOutline<'_>,
    node: &ProgramNode,
    arrival: &Arrival,
    next: Option<&Arrival>,
) -> bool {
    let call = arrival.caller.as_ref().and_then(ProgramNode::body).zip(arrival.step);
    let inner = node.body().zip(next.and_then(|next| next.step));
    call.zip(inner).is_some_and(|(((caller, _), call), ((callee, _), step))| {
        rules_out(&outline.all, (caller, call), (callee, step))
    })
}
