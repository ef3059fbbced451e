//! Selects the nodes of a chart.
//!
//! Below a root, importance flows down the calls as in personalised PageRank (Haveliwala, 2002), but
//! along the single best path: a callee's score is its caller's score times the edge weight, damped by
//! the caller's total outgoing weight. A thin wrapper thus passes on nearly all of its score, and a
//! large dispatcher little. Nodes are taken best first, so the selection is a tree. Paths and callers
//! are found with Dijkstra's algorithm.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, HashMap};

use raftlens_model::sorting::Order as _;

use super::program::{Edge, Node, Program, Relation, WRAPPERS};
use super::relevance::Noise;
use super::search::{CALL_COST, dijkstra, path_to, predecessors, successors};
use super::{CallFlowError, CallFlowOptions, Collapsed};
use crate::input::from_source::{flow, naming};

/// Exponent of the damping: 0 would favour depth without limit, 1 would be PageRank's even split.
const DAMPING: f64 = 0.3;
/// Largest share of its caller's score that a callee gets, so that chains of wrappers end.
const MAX_SHARE: f64 = 0.97;
/// The root's own calls are the subject of the chart; this factor is not passed on to their callees.
const ROOT_BONUS: f64 = 1.5;
/// Where a function may invoke more stored closures than this, their callees are not drawn.
const MAX_FOLLOWED_CALLBACKS: usize = 2;
/// Share of the node limit that paths to storage may take, and the least score of their nodes.
const STORAGE_SHARE: f64 = 0.55;
const STORAGE_SCORE: f64 = 0.2;
/// Number of nodes that may fail to fit before a chart counts as full.
const MAX_MISFITS: usize = 30;
/// Paths that cost at most this much more than the cheapest one are drawn too: two more calls.
const PATH_SLACK: u32 = 2 * CALL_COST;

/// The nodes of a chart.
#[derive(Clone, Default)]
pub(super) struct Selection {
    /// Each node with the node that it is drawn below; a parent precedes its children.
    pub(super) nodes: Vec<(Node, Option<Node>)>,
    /// The functions to highlight.
    pub(super) targets: Vec<usize>,
    pub(super) collapsed: Collapsed,
    /// The selected nodes, and the nodes that represent them.
    selected: BTreeSet<Node>,
    pub(super) displayed: BTreeSet<Node>,
}

impl Selection {
    fn add(&mut self, node: &Node, parent: Option<&Node>) -> bool {
        let is_new = self.selected.insert(node.clone());
        if is_new {
            self.displayed.insert(node.displayed_as());
            self.nodes.push((node.clone(), parent.cloned()));
        }
        is_new
    }

    /// Whether `edge` is drawn where its tail is.
    pub(super) fn draws(&self, edge: &Edge) -> bool {
        self.selected.contains(&edge.to) && edge.noise != Some(Noise::Hidden)
    }
}

/// Selects the most important nodes below `roots`, skipping those that make `fits` false.
pub(super) fn callees(
    program: &Program<'_>,
    roots: &[usize],
    options: &CallFlowOptions,
    fits: &dyn Fn(&Selection) -> bool,
) -> Result<Selection, CallFlowError> {
    let mut selection = Selection::default();
    let roots: Vec<Node> = roots.iter().copied().map(Node::Function).collect();
    let mut expanded = BTreeSet::new();
    for root in roots.iter().take(options.max_nodes.max(1)) {
        selection.add(root, None);
        // A root that calls nothing but getters would otherwise stand alone.
        if program.edges(root).iter().all(|edge| edge.noise.is_some()) {
            expanded.insert(root.clone());
        }
    }
    for name in
        options.expand.iter().filter(|name| Noise::from_name(name).is_none() && *name != WRAPPERS)
    {
        let reached = dijkstra(&roots, |node| successors(program, node));
        let functions =
            flow::require_functions(&program.model.graph, name)?.into_iter().map(Node::Function);
        let nearest = functions
            .filter(|node| reached.contains_key(node))
            .min_by_key(|node| reached[node].cost);
        let node = nearest.ok_or_else(|| CallFlowError::NothingToExpand { name: name.clone() })?;
        for step in path_to(&reached, &node) {
            selection.add(step, reached[step].previous.as_ref());
        }
        expanded.insert(node);
    }
    let subjects = selection.nodes.len();
    if expanded.is_empty() && options.max_depth.is_none() {
        for path in storage_paths(program, &roots) {
            let mut larger = selection.clone();
            path.windows(2).for_each(|pair| _ = larger.add(&pair[1], Some(&pair[0])));
            if larger.displayed.len() as f64 <= STORAGE_SHARE * options.max_nodes as f64
                && fits(&larger)
            {
                selection = larger;
            }
        }
    }
    // Scores are positive, so their bits order them. Ties go to the earlier candidate.
    let mut queue: BinaryHeap<(u64, Reverse<usize>)> = BinaryHeap::new();
    let mut candidates: Vec<(Node, Node, f64, usize)> = Vec::new();
    let mut next: Vec<(Node, f64, usize)> = Vec::new();
    let mut depths: HashMap<Node, usize> = HashMap::new();
    for (index, (node, parent)) in selection.nodes.iter().enumerate() {
        let depth = parent.as_ref().map_or(0, |parent| depths[parent] + 1);
        depths.insert(node.clone(), depth);
        let is_subject = parent.is_none() || expanded.contains(node);
        let score = match (is_subject, index < subjects) {
            (true, _) => 1.0,
            (false, true) => 0.5,
            (false, false) => STORAGE_SCORE,
        };
        next.push((node.clone(), score, depth));
    }
    // The nodes on a path to storage may yet be reached with a higher score.
    let mut provisional: BTreeSet<Node> =
        selection.nodes[subjects..].iter().map(|(node, _)| node.clone()).collect();
    let mut too_large = BTreeSet::new();
    while selection.displayed.len() < options.max_nodes && too_large.len() < MAX_MISFITS {
        for (node, score, depth) in next.drain(..) {
            let is_expanded = expanded.contains(&node);
            if options.max_depth.is_some_and(|limit| depth >= limit) && !is_expanded {
                continue;
            }
            let weights = callee_weights(&program.edges(&node), is_expanded);
            let total: f64 = weights.iter().map(|(_, weight)| weight).sum();
            let share = total.powf(-DAMPING).min(MAX_SHARE);
            for (callee, weight) in weights {
                let score = score * weight * share;
                let priority = match (is_expanded, depth) {
                    (true, _) => 2.0 + score,
                    (false, 0) => ROOT_BONUS * score,
                    (false, _) => score,
                };
                queue.push((priority.to_bits(), Reverse(candidates.len())));
                candidates.push((callee, node.clone(), score, depth + 1));
            }
        }
        let Some((_, Reverse(best))) = queue.pop() else { break };
        let (node, parent, score, depth) = &candidates[best];
        if provisional.remove(node) {
            next.push((node.clone(), *score, *depth));
        }
        let mut larger = selection.clone();
        if !too_large.contains(node) && larger.add(node, Some(parent)) {
            if !fits(&larger) {
                too_large.insert(node.clone());
                continue;
            }
            selection = larger;
            // What lies behind one of many possible callbacks is speculation.
            let edges = program.edges(parent);
            let invoked = || edges.iter().filter(|edge| edge.kind == Relation::Invoke);
            if invoked().count() <= MAX_FOLLOWED_CALLBACKS || invoked().all(|edge| edge.to != *node)
            {
                next.push((node.clone(), *score, *depth));
            }
        }
    }
    selection.collapsed = count_collapsed(program, &selection);
    Ok(selection)
}

/// Returns the best path of calls from `roots` to a file, a socket or a storage service, and then the
/// best one that avoids the second half of the first. Damping would end a chart long before it got there.
fn storage_paths(program: &Program<'_>, roots: &[Node]) -> Vec<Vec<Node>> {
    let mut paths: Vec<Vec<Node>> = Vec::new();
    let mut avoided: Vec<Node> = Vec::new();
    for _ in 0..2 {
        let reached = dijkstra(roots, |node| {
            let is_followed = |edge: &&Edge| {
                edge.noise.is_none()
                    && !matches!(
                        edge.kind,
                        Relation::Receive | Relation::Invoke | Relation::Store | Relation::Spawn
                    )
                    && !avoided.contains(&edge.to)
            };
            // Costs add where weights multiply, and each call costs a little besides.
            let cost =
                |edge: &Edge| (edge.to.clone(), (-100.0 * (edge.weight * MAX_SHARE).ln()) as u32);
            program.edges(node).iter().filter(is_followed).map(cost).collect()
        });
        let is_storage = |node: &&Node| matches!(node, Node::Boundary(owner, name) if naming::is_storage(owner.as_deref(), name));
        let Some(end) = reached.keys().filter(is_storage).min_by_key(|node| reached[*node].cost)
        else {
            break;
        };
        let path: Vec<Node> = path_to(&reached, end).into_iter().cloned().collect();
        // The last call may be shared: most programs have one function that reads a file.
        avoided.extend(
            path.iter().take(path.len().saturating_sub(2)).skip(path.len() / 2 + 1).cloned(),
        );
        paths.push(path);
    }
    paths
}

/// Returns each callee once, in order, with the largest weight of its edges.
fn callee_weights(edges: &[Edge], is_expanded: bool) -> Vec<(Node, f64)> {
    let mut weights: Vec<(Node, f64)> = Vec::new();
    let mut positions: HashMap<&Node, usize> = HashMap::new();
    let is_candidate = |edge: &&Edge| match edge.noise {
        None => true,
        Some(Noise::Hidden | Noise::Logging) => false,
        Some(_) => is_expanded && !matches!(edge.to, Node::Boundary(..)),
    };
    for edge in edges.iter().filter(is_candidate) {
        let position = *positions.entry(&edge.to).or_insert_with(|| {
            weights.push((edge.to.clone(), 0.0));
            weights.len() - 1
        });
        weights[position].1 = weights[position].1.max(edge.weight);
    }
    weights
}

fn count_collapsed(program: &Program<'_>, selection: &Selection) -> Collapsed {
    let mut reasons: BTreeMap<Node, Option<Noise>> = BTreeMap::new();
    for (node, _) in &selection.nodes {
        for edge in program.edges(node).iter().filter(|edge| edge.kind != Relation::Invoke) {
            if !selection.displayed.contains(&edge.to.displayed_as()) {
                let reason = reasons.entry(edge.to.displayed_as()).or_insert(edge.noise);
                *reason = reason.and(edge.noise);
            }
        }
    }
    let mut collapsed = Collapsed::default();
    for (node, reason) in reasons {
        match (node, reason) {
            (Node::Gap(..), None) => collapsed.unresolved += 1,
            _ => collapsed.add(reason),
        }
    }
    collapsed
}

/// Selects the cheapest path from `roots` to `targets`, whatever its length, and then those that cost
/// little more. Returns none if there is no path.
pub(super) fn paths(
    program: &Program<'_>,
    roots: &[usize],
    targets: &[usize],
    options: &CallFlowOptions,
) -> Option<Selection> {
    let nodes =
        |functions: &[usize]| functions.iter().copied().map(Node::Function).collect::<Vec<_>>();
    let is_target = |node: &Node| node.is_one_of(targets);
    let forward = dijkstra(&nodes(roots), |node| {
        if is_target(node) { Vec::new() } else { successors(program, node) }
    });
    let ends: Vec<Node> = forward.keys().filter(|node| is_target(node)).cloned().collect();
    let before = predecessors(program, forward.keys().filter(|node| !is_target(node)));
    let backward = dijkstra(&ends, |node| before.get(node).cloned().unwrap_or_default());
    let mut through: Vec<(u32, &Node)> =
        backward.iter().map(|(node, rest)| (forward[node].cost + rest.cost, node)).collect();
    through.order();
    let cheapest = through.first()?.0;
    let mut selection = Selection { targets: targets.to_vec(), ..Selection::default() };
    for (_, node) in through.iter().take_while(|(cost, _)| *cost <= cheapest + PATH_SLACK) {
        let mut path = path_to(&forward, node);
        path.extend(path_to(&backward, node).into_iter().rev().skip(1));
        let added =
            path.iter().filter(|node| !selection.displayed.contains(&node.displayed_as())).count();
        let is_simple = path.iter().map(|node| node.displayed_as()).collect::<BTreeSet<_>>().len()
            == path.len();
        if selection.nodes.is_empty()
            || (is_simple && selection.displayed.len() + added <= options.max_nodes)
        {
            for (index, node) in path.iter().enumerate() {
                selection.add(node, index.checked_sub(1).map(|previous| path[previous]));
            }
        }
    }
    let on_paths: BTreeSet<Node> = backward.keys().map(Node::displayed_as).collect();
    selection.collapsed.others = on_paths.len() - selection.displayed.len();
    Some(selection)
}

/// Selects the nearest callers of `targets`.
pub(super) fn callers(
    program: &Program<'_>,
    targets: &[usize],
    options: &CallFlowOptions,
) -> Selection {
    let functions: Vec<Node> =
        (0..program.model.graph.functions.len()).map(Node::Function).collect();
    let all = dijkstra(&functions, |node| successors(program, node));
    let before = predecessors(program, all.keys());
    let is_target = |node: &&Node| node.is_one_of(targets);
    let ends: Vec<Node> = all.keys().filter(is_target).cloned().collect();
    let backward = dijkstra(&ends, |node| before.get(node).cloned().unwrap_or_default());
    let mut nearest: Vec<(u32, &Node)> =
        backward.iter().map(|(node, found)| (found.cost, node)).collect();
    nearest.order();
    let mut selection = Selection { targets: targets.to_vec(), ..Selection::default() };
    for (_, node) in nearest {
        let fits = selection.displayed.len() < options.max_nodes.max(1)
            || selection.displayed.contains(&node.displayed_as());
        let found = &backward[node];
        let is_connected =
            found.previous.as_ref().is_none_or(|callee| selection.selected.contains(callee));
        if fits && is_connected && options.max_depth.is_none_or(|limit| found.depth <= limit) {
            selection.add(node, None);
        }
    }
    let all_callers: BTreeSet<Node> = backward.keys().map(Node::displayed_as).collect();
    selection.collapsed.others = all_callers.len() - selection.displayed.len();
    selection
}
