//! Crossing minimization: orders the items within each rank.
//!
//! Step 6 of the layered layout. `search` finds a good ordering, this module tries alternative ways
//! for edges to pass through the clusters of their endpoints, and `stabilize` moves the best ordering
//! towards the input order.

pub(crate) mod blocks;
pub(crate) mod conflicts;
pub(crate) mod crossings;
pub(crate) mod derive_lists;
pub(crate) mod exchange;
pub(crate) mod kicks;
pub(crate) mod search;
pub(crate) mod shorten;
pub(crate) mod sift;
pub(crate) mod sort_keys;
pub(crate) mod stabilize;
pub(crate) mod transpose;

use std::rc::Rc;

use crate::layout::layered::component::Component;
use crate::layout::layered::layers::{Kind, Layers};
use crate::layout::layered::order::crossings::{CROSSING_COST, CrossingCounter, RankGaps};
use crate::layout::layered::order::search::{LARGE_GRAPH_ITEMS, Search, search};
use crate::layout::layered::order::sift::Sifter;
use crate::layout::layered::rank::Ranking;

/// Work budget for testing whether edges should exit their clusters early.
const EARLY_EXIT_BUDGET: u64 = 200_000;
/// Work budget for moving the best ordering towards the input order.
const STABILIZE_BUDGET: u64 = 300_000;

/// Returns the layers of a ranked component in the best ordering found, and in equally good
/// alternatives, closest to the input order first.
///
/// With clusters, it also tests whether edges should exit them immediately: first all edges, then
/// one at a time.
pub(crate) fn order(component: &Component, ranking: &Ranking) -> (Layers, Vec<Layers>) {
    let (best, cost) = minimize_crossings(component, ranking);
    // In a large graph, input order does not help readers find a node.
    let is_large = best.items.len() > LARGE_GRAPH_ITEMS;
    let has_previous = component.previous.iter().any(Option::is_some);
    let keeps_order = has_previous || is_large;
    let stable = if keeps_order { Vec::new() } else { stabilized(component, &best, cost) };
    (best, stable)
}

/// Returns the layers in the best ordering found, and its cost.
fn minimize_crossings(component: &Component, ranking: &Ranking) -> (Layers, u64) {
    let mut exits_early = vec![false; component.edges.len()];
    let mut best = Layers::new(component, ranking, &exits_early);
    let mut work = 0;
    let mut cost = search(component, &mut best, &mut work);
    let passes_through_cluster = |index: &usize| {
        let chain = &best.chains[*index];
        let edge = &component.edges[*index];
        let clusters = [edge.from, edge.to].map(|end| component.nodes[end].cluster);
        let shared = component.common_ancestor(clusters[0], clusters[1]);
        chain.len() > 2
            && chain[1..chain.len() - 1]
                .iter()
                .any(|item| best.items[*item as usize].cluster != shared)
    };
    let candidates: Vec<usize> =
        (0..component.edges.len()).filter(passes_through_cluster).collect();
    if cost == 0 || component.previous.iter().any(Option::is_some) {
        return (best, cost);
    }
    if candidates.is_empty() {
        cost = iterated_local_search(component, &mut best, cost);
        return (best, cost);
    }
    let all = vec![true; component.edges.len()];
    let mut other = Layers::new(component, ranking, &all);
    let other_cost = search(component, &mut other, &mut work);
    if other_cost < cost {
        (best, cost, exits_early) = (other, other_cost, all);
    }
    for round in 0..2 {
        let before = cost;
        for index in &candidates {
            if cost == 0 || work > EARLY_EXIT_BUDGET {
                break;
            }
            exits_early[*index] = !exits_early[*index];
            let mut other = Layers::new(component, ranking, &exits_early);
            let other_cost =
                reorder_after_reroute(component, &best, cost, &mut other, *index, &mut work);
            // On a tie, prefer the straight route through the cluster.
            if other_cost < cost || (other_cost == cost && !exits_early[*index] && round == 0) {
                (best, cost) = (other, other_cost);
            } else {
                exits_early[*index] = !exits_early[*index];
            }
        }
        if cost == before {
            break;
        }
    }
    cost = iterated_local_search(component, &mut best, cost);
    (best, cost)
}

/// Returns the layers with ties broken by input order: once fully, and once by mirroring clusters
/// and the whole layout only.
fn stabilized(component: &Component, best: &Layers, cost: u64) -> Vec<Layers> {
    let mut layers = best.clone();
    let gaps = Rc::new(RankGaps::new(component, &layers));
    let mut positions = layers.positions();
    let mut sifter = Sifter::new(component, &layers, &gaps);
    sifter.derive_lists(&mut layers, &mut positions);
    let reversed = sifter.stabilize(&mut layers, &mut positions, STABILIZE_BUDGET);
    let mut counter = CrossingCounter::new(&gaps);
    // Block orderings cannot express what only swaps within a rank achieve.
    let is_as_good =
        |other: &Layers| counter.cost(component, other, &other.positions(), cost) <= cost;
    let mut found = vec![layers, reversed];
    found.retain(is_as_good);
    found
}

/// Tries to improve the ordering of `layers` with kicks; returns its cost.
fn iterated_local_search(component: &Component, layers: &mut Layers, cost: u64) -> u64 {
    let mut search = Search::new(component, layers);
    search.best = Some((cost, layers.ranks.clone()));
    search.kick(layers);
    search.finish(layers)
}

/// Orders `other`, which differs from `best` in one edge's route, starting from `best`; returns its
/// cost. If moving that edge alone does not approach the best cost, nothing else is moved.
fn reorder_after_reroute(
    component: &Component,
    best: &Layers,
    best_cost: u64,
    other: &mut Layers,
    edge: usize,
    work: &mut u64,
) -> u64 {
    /// Maximum excess over the best cost for which a full reordering is tried: two crossings.
    const MAX_EXCESS: u64 = 2 * CROSSING_COST;
    // Rebuilding the layers costs as much as a few visits to every segment.
    *work += 30 * (other.segments.len() + other.items.len()) as u64;
    let mut search = Search::new(component, other);
    let mut keys = relative_positions(best);
    keys.resize(other.items.len(), 0.5);
    // Nodes and dummy nodes are created in the same order; placeholders come last and may differ.
    for (key, item) in keys.iter_mut().zip(&other.items) {
        if item.kind == Kind::Placeholder {
            *key = 0.5;
        }
    }
    let mut positions = other.positions();
    let mut sifter = Sifter::new(component, other, &search.gaps);
    sifter.start(other, &mut positions, &keys);
    sifter.sift_edge(other, &mut positions, edge);
    let cost = search.counter.cost(component, other, &positions, u64::MAX);
    if cost > best_cost + MAX_EXCESS {
        *work += sifter.work + other.segments.len() as u64;
        return cost;
    }
    sifter.run(other, &mut positions, u64::MAX);
    search.transpose_and_record(other, &mut positions, false);
    *work += search.work + sifter.work;
    search.finish(other)
}

/// Returns each item's relative position in its rank, from 0 to 1.
pub(crate) fn relative_positions(layers: &Layers) -> Vec<f64> {
    let mut keys = vec![0.0; layers.items.len()];
    for rank in &layers.ranks {
        for (position, item) in rank.iter().enumerate() {
            keys[*item as usize] = (position as f64 + 0.5) / rank.len() as f64;
        }
    }
    keys
}
