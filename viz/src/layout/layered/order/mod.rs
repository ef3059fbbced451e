//! Crossing minimization: orders the items within each rank.
//!
//! Step 6 of the layered layout. `search` finds a good ordering, this module tries alternative ways
//! for edges to pass through the clusters of their endpoints, and `settle` moves the best ordering
//! towards the input order.

pub(crate) mod blocks;
pub(crate) mod crossings;
pub(crate) mod exchange;
pub(crate) mod kicks;
pub(crate) mod resume;
pub(crate) mod search;
pub(crate) mod settle;
pub(crate) mod shorten;
pub(crate) mod sift;
pub(crate) mod starts;
pub(crate) mod swap;
pub(crate) mod tangles;

use std::rc::Rc;

use crate::layout::layered::layers::{Kind, Layers};
use crate::layout::layered::net::Net;
use crate::layout::layered::order::crossings::{APART, Counter, Gaps};
use crate::layout::layered::order::search::{MANY, Search, search};
use crate::layout::layered::order::sift::Sifter;
use crate::layout::layered::rank::Ranking;

/// Work budget for testing whether edges should exit their clusters early.
const LEAVING_WORK: u64 = 200_000;
/// Work budget for moving the best ordering towards the input order.
const SETTLING_WORK: u64 = 300_000;

/// Returns the layers of a ranked component in the best ordering found, and in equally good
/// alternatives, closest to the input order first.
///
/// With clusters, it also tests whether edges should exit them immediately: first all edges, then
/// one at a time.
pub(crate) fn order(net: &Net, ranking: &Ranking) -> (Layers, Vec<Layers>) {
    let (best, cost) = fewest(net, ranking);
    // In a large graph, input order does not help readers find a node.
    let is_large = best.items.len() > MANY;
    let has_previous = net.previous.iter().any(Option::is_some);
    let keeps = has_previous || is_large;
    let settled = if keeps { Vec::new() } else { settled(net, &best, cost) };
    (best, settled)
}

/// Returns the layers in the best ordering found, and its cost.
fn fewest(net: &Net, ranking: &Ranking) -> (Layers, u64) {
    let mut leaves = vec![false; net.arrows.len()];
    let mut best = Layers::new(net, ranking, &leaves);
    let mut work = 0;
    let mut cost = search(net, &mut best, &mut work);
    let passes = |index: &usize| {
        let chain = &best.chains[*index];
        let arrow = &net.arrows[*index];
        let clusters = [arrow.from, arrow.to].map(|end| net.nodes[end].cluster);
        let shared = net.shared(clusters[0], clusters[1]);
        chain.len() > 2
            && chain[1..chain.len() - 1]
                .iter()
                .any(|item| best.items[*item as usize].cluster != shared)
    };
    let candidates: Vec<usize> = (0..net.arrows.len()).filter(passes).collect();
    if cost == 0 || net.previous.iter().any(Option::is_some) {
        return (best, cost);
    }
    if candidates.is_empty() {
        cost = kicked(net, &mut best, cost);
        return (best, cost);
    }
    let all = vec![true; net.arrows.len()];
    let mut other = Layers::new(net, ranking, &all);
    let other_cost = search(net, &mut other, &mut work);
    if other_cost < cost {
        (best, cost, leaves) = (other, other_cost, all);
    }
    for round in 0..2 {
        let before = cost;
        for index in &candidates {
            if cost == 0 || work > LEAVING_WORK {
                break;
            }
            leaves[*index] = !leaves[*index];
            let mut other = Layers::new(net, ranking, &leaves);
            let other_cost = again(net, &best, cost, &mut other, *index, &mut work);
            // On a tie, prefer the straight route through the cluster.
            if other_cost < cost || (other_cost == cost && !leaves[*index] && round == 0) {
                (best, cost) = (other, other_cost);
            } else {
                leaves[*index] = !leaves[*index];
            }
        }
        if cost == before {
            break;
        }
    }
    cost = kicked(net, &mut best, cost);
    (best, cost)
}

/// Returns the layers with ties broken by input order: once fully, and once by mirroring clusters
/// and the whole layout only.
fn settled(net: &Net, best: &Layers, cost: u64) -> Vec<Layers> {
    let mut layers = best.clone();
    let gaps = Rc::new(Gaps::new(net, &layers));
    let mut places = layers.places();
    let mut sifter = Sifter::new(net, &layers, &gaps);
    sifter.resume(&mut layers, &mut places);
    let reversed = sifter.settle(&mut layers, &mut places, SETTLING_WORK);
    let mut counter = Counter::new(&gaps);
    // Block orderings cannot express what only swaps within a rank achieve.
    let is_as_good = |other: &Layers| counter.cost(net, other, &other.places(), cost) <= cost;
    let mut found = vec![layers, reversed];
    found.retain(is_as_good);
    found
}

/// Tries to improve the ordering of `layers` with kicks; returns its cost.
fn kicked(net: &Net, layers: &mut Layers, cost: u64) -> u64 {
    let mut search = Search::new(net, layers);
    search.best = Some((cost, layers.ranks.clone()));
    search.kick(layers);
    search.finish(layers)
}

/// Orders `other`, which differs from `best` in one edge's route, starting from `best`; returns its
/// cost. If moving that edge alone does not approach the best cost, nothing else is moved.
fn again(
    net: &Net,
    best: &Layers,
    least: u64,
    other: &mut Layers,
    arrow: usize,
    work: &mut u64,
) -> u64 {
    /// Maximum excess over the best cost for which a full reordering is tried: two crossings.
    const NEAR: u64 = 2 * APART;
    // Rebuilding the layers costs as much as a few visits to every link.
    *work += 30 * (other.links.len() + other.items.len()) as u64;
    let mut search = Search::new(net, other);
    let mut keys = fractions(best);
    keys.resize(other.items.len(), 0.5);
    // Nodes and dummy nodes are created in the same order; placeholders come last and may differ.
    for (key, item) in keys.iter_mut().zip(&other.items) {
        if item.kind == Kind::Placeholder {
            *key = 0.5;
        }
    }
    let mut places = other.places();
    let mut sifter = Sifter::new(net, other, &search.gaps);
    sifter.start(other, &mut places, &keys);
    sifter.run_arrow(other, &mut places, arrow);
    let cost = search.counter.cost(net, other, &places, u64::MAX);
    if cost > least + NEAR {
        *work += sifter.work + other.links.len() as u64;
        return cost;
    }
    sifter.run(other, &mut places, u64::MAX);
    search.judge(other, &mut places, false);
    *work += search.work + sifter.work;
    search.finish(other)
}

/// Returns each item's relative position in its rank, from 0 to 1.
pub(crate) fn fractions(layers: &Layers) -> Vec<f64> {
    let mut keys = vec![0.0; layers.items.len()];
    for rank in &layers.ranks {
        for (place, item) in rank.iter().enumerate() {
            keys[*item as usize] = (place as f64 + 0.5) / rank.len() as f64;
        }
    }
    keys
}
