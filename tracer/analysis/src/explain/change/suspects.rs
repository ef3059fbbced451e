//! Which service a change of times comes from, and not to whom it spreads.
//!
//! Own times and ways are of one operation or call each, so what a caller waits for is in none of its
//! own pieces. What is left is whose way it is: a way between two services got longer, and either of
//! them may be the reason. The one whose other ways got longer as well is it. Where only one service
//! calls it, nothing but the caller's other ways can tell; they did not change, so it is the called one.

use std::collections::BTreeMap;

use super::compare::{Moved, Pair, usual_ns};
use raftlens_model::sorting::Order as _;

/// Requests that reach a service must take this part of their usual time more.
const SHARE_MIN: f64 = 0.1;
/// How unlikely that must be by chance, in standard deviations.
const DEVIATIONS_MIN: f64 = 3.2;
/// Of two services that explain the ways between them as well, it is the called one.
const OF_CALLER: f64 = 0.9;
/// So many services are named.
const SUSPECTS_MAX: usize = 3;

/// A service whose pieces take longer.
#[derive(Debug)]
pub(crate) struct Suspect {
    pub(crate) workload: u32,
    /// Extra time of all requests together: its own, and on the ways from and to it.
    pub(crate) own_ns: f64,
    pub(crate) to_it_ns: f64,
    pub(crate) from_it_ns: f64,
    /// Extra time of a request that reaches it, as a part of the usual one.
    pub(crate) share: f64,
    pub(crate) requests: u64,
    /// How unlikely it is by chance, in standard deviations.
    pub(crate) deviations: f64,
    /// Its pieces, those with the most extra time first.
    pub(crate) pieces: Vec<Moved>,
}

impl Suspect {
    pub(crate) fn all_ns(&self) -> f64 {
        self.own_ns + self.to_it_ns + self.from_it_ns
    }
}

/// The ways between a service and another one.
#[derive(Clone, Copy, Default)]
struct Neighbour {
    calls: f64,
    longer: f64,
}

/// The services whose pieces take longer, the one with the most extra time first.
pub(crate) fn suspects(pair: &Pair<'_>) -> Vec<Suspect> {
    let mut moved = pair.moved();
    let mut found = Vec::new();
    while found.len() < SUSPECTS_MAX {
        let all = (0..pair.after.pieces.workloads.len() as u32)
            .filter_map(|workload| suspect(pair, workload, &moved));
        let Some(most) = all.max_by(|a, b| a.all_ns().total_cmp(&b.all_ns())) else { break };
        moved.retain(|it| !is_of(pair, it, most.workload));
        found.push(most);
    }
    found
}

fn is_of(pair: &Pair<'_>, moved: &Moved, workload: u32) -> bool {
    pair.after.workload_of(moved.operation) == workload
        || moved.to.is_some_and(|to| pair.after.workload_of(to) == workload)
}

/// What speaks for a service, if it is enough.
fn suspect(pair: &Pair<'_>, workload: u32, moved: &[Moved]) -> Option<Suspect> {
    let mut pieces: Vec<Moved> =
        moved.iter().filter(|it| is_of(pair, it, workload)).cloned().collect();
    // Without extra time it is no suspect, and looking up every service takes quadratic time.
    if pieces.is_empty() {
        return None;
    }
    // By direction, to it and from it.
    let mut neighbours: [BTreeMap<u32, Neighbour>; 2] = Default::default();
    let (mut own_ns, mut to_it_ns, mut from_it_ns) = (0.0, 0.0, 0.0);
    for piece in &pieces {
        let caller = pair.after.workload_of(piece.operation);
        let Some(to) = piece.to.map(|to| pair.after.workload_of(to)) else {
            own_ns += piece.all_ns();
            continue;
        };
        let is_to_it = to == workload;
        *(if is_to_it { &mut to_it_ns } else { &mut from_it_ns }) += piece.all_ns();
        let of = neighbours[usize::from(!is_to_it)].entry(if is_to_it { caller } else { to });
        let of = of.or_default();
        of.calls += piece.calls as f64;
        of.longer += piece.calls as f64 * piece.longer;
    }
    // Of its callers, and of those that it calls, the part with longer ways.
    let [to_it, from_it] = neighbours.map(|of| {
        let longer = of.values().map(|it| it.longer / it.calls.max(1.0)).sum::<f64>();
        longer / of.len().max(1) as f64
    });
    (to_it_ns, from_it_ns) = (to_it_ns * to_it, from_it_ns * from_it * OF_CALLER);
    let [before, after] = pair.workloads(workload)?;
    let usual_ns = usual_ns(&pair.before.of(&before.reaching));
    let requests = pair.after.count(&after.reaching).requests;
    let share = (own_ns + to_it_ns + from_it_ns) / (requests.max(1) as f64 * usual_ns.max(1.0));
    let deviations = deviations(&pieces);
    if share < SHARE_MIN || deviations < DEVIATIONS_MIN {
        return None;
    }
    pieces.order_by(|a, b| b.all_ns().total_cmp(&a.all_ns()));
    Some(Suspect { workload, own_ns, to_it_ns, from_it_ns, share, requests, deviations, pieces })
}

/// How unlikely it is by chance that all of these got longer, where each counts by its extra time.
fn deviations(pieces: &[Moved]) -> f64 {
    let weights: f64 = pieces.iter().map(|it| it.all_ns().powi(2)).sum::<f64>().sqrt();
    let sum: f64 = pieces.iter().map(|it| it.all_ns() * it.deviations).sum();
    if weights > 0.0 { sum / weights } else { 0.0 }
}
