//! Layer-sweep search for an ordering with few crossings.
//!
//! Used by `order`. Sweeps position each item by its neighbours (weighted median and barycentre
//! heuristics: Sugiyama, Tagawa, Toda 1981; Gansner et al. 1993). Adjacent swaps
//! then remove crossings that sweeps cannot. Clusters stay contiguous in each rank, and any two
//! keep the same relative order in all ranks that they share. That order is recorded in one list
//! per enclosing cluster, which each sweep rebuilds.

use std::rc::Rc;

use crate::layered::component::Component;
use crate::layered::layers::Layers;
use crate::layered::order::crossings::{CrossingCounter, RankGaps};
use crate::layered::order::sort_keys::{
    Heuristic, depth_first_keys, input_order_keys, neighbour_position, previous_layout_keys,
};
use crate::layered::order::transpose::Transposer;

/// Work budget of one search, in segment visits.
const WORK_BUDGET: u64 = 500_000;
/// Item count above which a graph is large.
pub(crate) const LARGE_GRAPH_ITEMS: usize = 1_000;
/// Minimum number of sweeps, regardless of graph size.
const MIN_SWEEPS: u32 = 5;
/// Maximum number of sweeps per start.
const SWEEPS: u32 = 6;
/// Sweeps without progress after which a start is abandoned.
const PATIENCE: u32 = 3;

/// Searches for a good ordering of `layers`; returns its cost.
pub(crate) fn search(component: &Component, layers: &mut Layers) -> u64 {
    let mut search = Search::new(component, layers);
    let has_previous = component.previous.iter().any(Option::is_some);
    if has_previous {
        let keys = previous_layout_keys(component, layers);
        search.start(layers, &keys);
        search.improve(layers, Heuristic::Median, 0);
    } else {
        let mut starts = [
            (input_order_keys(component, layers), Heuristic::Barycenter),
            (depth_first_keys(layers, true), Heuristic::Median),
            (depth_first_keys(layers, false), Heuristic::Barycenter),
        ];
        // If the budget allows only one start, it should not depend on the input order.
        if layers.items.len() > LARGE_GRAPH_ITEMS {
            starts.rotate_left(1);
        }
        for (index, (keys, heuristic)) in starts.iter().enumerate() {
            if index > 0 && search.is_done() {
                break;
            }
            search.start(layers, keys);
            search.improve(layers, *heuristic, SWEEPS);
        }
    }
    search.finish(layers)
}

pub(super) struct Search<'a> {
    net: &'a Component,
    counter: CrossingCounter,
    transposer: Transposer<'a>,
    /// The ordered child clusters of each cluster, and finally of the root.
    siblings: Vec<Vec<usize>>,
    best: Option<(u64, Vec<Vec<u32>>)>,
    work: u64,
    is_flat: bool,
    /// Whether items with equal keys are reversed.
    reverses_ties: bool,
}

impl<'a> Search<'a> {
    pub(super) fn new(component: &'a Component, layers: &Layers) -> Self {
        let gaps = Rc::new(RankGaps::new(component, layers));
        Search {
            net: component,
            counter: CrossingCounter::new(&gaps),
            transposer: Transposer::new(component, &gaps),
            siblings: vec![Vec::new(); component.clusters.len() + 1],
            best: None,
            work: 0,
            is_flat: component.clusters.is_empty(),
            reverses_ties: false,
        }
    }

    /// Applies the best ordering found to `layers`; returns its cost.
    fn finish(self, layers: &mut Layers) -> u64 {
        let Some((cost, ranks)) = self.best else { return u64::MAX };
        layers.ranks = ranks;
        cost
    }

    fn is_done(&self) -> bool {
        self.work > WORK_BUDGET || self.best.as_ref().is_some_and(|(cost, _)| *cost == 0)
    }

    /// Starts from the ordering given by `keys`.
    pub(super) fn start(&mut self, layers: &mut Layers, keys: &[f64]) {
        self.reverses_ties = false;
        self.siblings.iter_mut().for_each(Vec::clear);
        for rank in 0..layers.ranks.len() {
            self.arrange(layers, rank, keys);
        }
    }

    /// Runs sweeps and swaps from the current ordering until convergence; keeps the best found.
    fn improve(&mut self, layers: &mut Layers, heuristic: Heuristic, sweeps: u32) {
        let mut positions = layers.positions();
        let mut best_cost = self.transpose_and_record(layers, &mut positions, false);
        let mut stale_sweeps = 0;
        for sweep in 0..sweeps {
            if stale_sweeps >= PATIENCE || (sweep >= MIN_SWEEPS && self.is_done()) || best_cost == 0
            {
                break;
            }
            let reverses_ties = sweep % 4 >= 2;
            self.sweep(layers, &mut positions, heuristic, sweep % 2 == 0, reverses_ties);
            let cost = self.transpose_and_record(layers, &mut positions, reverses_ties);
            stale_sweeps = if cost < best_cost { 0 } else { stale_sweeps + 1 };
            best_cost = best_cost.min(cost);
        }
    }

    /// Runs adjacent swaps until convergence, and keeps the ordering if it is the best so far.
    fn transpose_and_record(
        &mut self,
        layers: &mut Layers,
        positions: &mut [u32],
        swaps_ties: bool,
    ) -> u64 {
        self.work += self.transposer.run(
            layers,
            positions,
            (WORK_BUDGET.saturating_sub(self.work), swaps_ties),
        );
        let cost = self.counter.cost(self.net, layers, positions);
        self.work += layers.segments.len() as u64;
        if self.best.as_ref().is_none_or(|(best_cost, _)| cost < *best_cost) {
            self.best = Some((cost, layers.ranks.clone()));
        }
        cost
    }

    /// One pass over all ranks, forwards or backwards.
    fn sweep(
        &mut self,
        layers: &mut Layers,
        positions: &mut [u32],
        heuristic: Heuristic,
        is_forward: bool,
        reverses_ties: bool,
    ) {
        self.reverses_ties = reverses_ties;
        self.siblings.iter_mut().for_each(Vec::clear);
        let count = layers.ranks.len();
        let mut keys = vec![0.0; layers.items.len()];
        self.work += layers.segments.len() as u64 * 2;
        for step in 0..count {
            let rank = if is_forward { step } else { count - 1 - step };
            let fixed_rank = if is_forward { rank.checked_sub(1) } else { Some(rank + 1) };
            let fixed_rank = fixed_rank.and_then(|rank| layers.ranks.get(rank));
            let length = fixed_rank.map_or(1.0, |rank| rank.len() as f64);
            for item in &layers.ranks[rank] {
                let target = neighbour_position(layers, positions, *item, heuristic, is_forward);
                // Without neighbours an item keeps its slot.
                let key = target.map_or(f64::NAN, |at| at / length);
                keys[*item as usize] = key;
            }
            self.arrange(layers, rank, &keys);
            for (position, item) in layers.ranks[rank].iter().enumerate() {
                positions[*item as usize] = position as u32;
            }
        }
    }

    /// Sorts a rank by `keys`, clusters kept together and in the order of their list.
    fn arrange(&mut self, layers: &mut Layers, rank: usize, keys: &[f64]) {
        let mut items = std::mem::take(&mut layers.ranks[rank]);
        if self.is_flat {
            sort_movable(&mut items, |item| keys[*item as usize], self.reverses_ties);
        } else {
            let mut sorted = Vec::with_capacity(items.len());
            self.arrange_within(layers, None, &items, keys, &mut sorted);
            items = sorted;
        }
        layers.ranks[rank] = items;
    }

    /// Like [`Self::arrange`], for the items of one cluster in one rank.
    fn arrange_within(
        &mut self,
        layers: &Layers,
        parent: Option<usize>,
        items: &[u32],
        keys: &[f64],
        sorted: &mut Vec<u32>,
    ) {
        if items.iter().all(|item| layers.items[*item as usize].cluster == parent) {
            let from = sorted.len();
            sorted.extend_from_slice(items);
            sort_movable(&mut sorted[from..], |item| keys[*item as usize], self.reverses_ties);
            return;
        }
        let mut units: Vec<SearchUnit> = Vec::new();
        for item in items {
            let cluster = self.net.child_towards(parent, layers.items[*item as usize].cluster);
            let key = keys[*item as usize];
            let known = cluster.and_then(|_| units.iter_mut().find(|unit| unit.cluster == cluster));
            match known {
                Some(unit) => {
                    unit.items.push(*item);
                    if !key.is_nan() {
                        unit.key_sum += key;
                        unit.key_count += 1.0;
                    }
                }
                None if key.is_nan() => {
                    units.push(SearchUnit {
                        cluster,
                        key_sum: 0.0,
                        key_count: 0.0,
                        items: vec![*item],
                    });
                }
                None => units.push(SearchUnit {
                    cluster,
                    key_sum: key,
                    key_count: 1.0,
                    items: vec![*item],
                }),
            }
        }
        // Without keys the quotient is NaN, as intended.
        sort_movable(&mut units, |unit| unit.key_sum / unit.key_count, self.reverses_ties);
        self.enforce_cluster_order(parent, &mut units);
        for unit in units {
            match unit.cluster {
                Some(_) => self.arrange_within(layers, unit.cluster, &unit.items, keys, sorted),
                None => sorted.extend(unit.items),
            }
        }
    }

    /// Sorts clusters into list order; clusters missing from the list are added at their current
    /// position.
    fn enforce_cluster_order(&mut self, parent: Option<usize>, units: &mut [SearchUnit]) {
        let list = &mut self.siblings[parent.unwrap_or(self.net.clusters.len())];
        let slots: Vec<usize> =
            (0..units.len()).filter(|index| units[*index].cluster.is_some()).collect();
        let known: Vec<usize> = slots
            .iter()
            .copied()
            .filter(|slot| units[*slot].cluster.is_some_and(|cluster| list.contains(&cluster)))
            .collect();
        // Permute the known clusters among their own slots.
        let rank_of =
            |unit: &SearchUnit| list.iter().position(|cluster| Some(*cluster) == unit.cluster);
        for round in 0..known.len() {
            for pair in 0..known.len() - 1 - round {
                let (a, b) = (known[pair], known[pair + 1]);
                if rank_of(&units[a]) > rank_of(&units[b]) {
                    units.swap(a, b);
                }
            }
        }
        let mut after = 0;
        for slot in slots {
            let Some(cluster) = units[slot].cluster else { continue };
            match list.iter().position(|other| *other == cluster) {
                Some(position) => after = position + 1,
                None => {
                    list.insert(after, cluster);
                    after += 1;
                }
            }
        }
    }
}

/// A unit that moves as a whole: an item, or a cluster's items in one rank.
#[derive(Default)]
struct SearchUnit {
    cluster: Option<usize>,
    /// Sum of the keys of its items, and how many have one.
    key_sum: f64,
    key_count: f64,
    items: Vec<u32>,
}

/// Sorts the elements that have a key; the others keep their slots.
fn sort_movable<T: Default>(list: &mut [T], key: impl Fn(&T) -> f64, reverses_ties: bool) {
    let by_key = |a: &T, b: &T| key(a).total_cmp(&key(b));
    if !list.iter().any(|element| key(element).is_nan()) {
        if reverses_ties {
            list.reverse();
        }
        list.sort_by(by_key);
        return;
    }
    let slots: Vec<usize> = (0..list.len()).filter(|slot| !key(&list[*slot]).is_nan()).collect();
    let mut movable: Vec<T> = slots.iter().map(|slot| std::mem::take(&mut list[*slot])).collect();
    if reverses_ties {
        movable.reverse();
    }
    movable.sort_by(by_key);
    for (slot, element) in slots.into_iter().zip(movable) {
        list[slot] = element;
    }
}
