//! One operation of many requests alone: each request as if all but that operation had taken its usual
//! time.
//!
//! Whole requests differ by whatever they do, so a cause in one place drowns there when it slows few of
//! them, or so many that the slow ones are the usual ones. In its own place it stands out. So the rules
//! for requests are asked again for each operation that much of the extra time is in, of the requests
//! that reach it.

use std::collections::BTreeMap;

use super::totals::{Kept, OfRoot, RequestTotals};

/// An operation is looked at from this part of the extra time on.
const SHARE_MIN: f64 = 0.1;
/// So many operations are looked at.
const PIECES_MAX: usize = 8;
/// What is usual for an operation: so many may be affected that its median is not.
const USUAL: f64 = 0.25;
/// How far that lies below the middle of a normal distribution, and its distance to [`LOW`].
const USUAL_DEVIATIONS: f64 = 0.674;
const LOW: f64 = 0.08;
const LOW_DEVIATIONS: f64 = 0.731;

/// An operation that much of the extra time is in.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Piece {
    pub(crate) operation: u32,
    /// Its part of the extra time of all requests.
    pub(crate) share: f64,
    /// The same of those that reach it.
    pub(crate) within: f64,
}

/// A time of a request, and for how many requests it stands.
#[derive(Clone, Copy)]
struct Weighed {
    ns: u64,
    weight: f64,
    /// The extra time of its request.
    extra_ns: f64,
}

/// The time that this part of all does not exceed.
fn quantile(all: &mut [Weighed], share: f64) -> u64 {
    all.sort_by_key(|it| it.ns);
    let whole: f64 = all.iter().map(|it| it.weight).sum();
    let mut below = 0.0;
    let found = all.iter().find(|it| {
        below += it.weight;
        below >= whole * share
    });
    found.or(all.last()).map_or(0, |it| it.ns)
}

impl RequestTotals {
    /// All requests that are kept, with how many each stands for.
    fn weighed(&self) -> impl Iterator<Item = (&Kept, f64)> {
        let samples = self.samples.iter();
        samples.flat_map(|it| it.kept.iter().map(|kept| (kept, it.weight())))
    }

    /// Every request if all were kept, else those of the samples.
    pub(crate) fn known(&self) -> Vec<(&Kept, f64)> {
        match &self.everyone {
            Some(everyone) => everyone.iter().map(|(_, kept)| (kept, 1.0)).collect(),
            None => self.weighed().collect(),
        }
    }

    /// The operations that the extra time of requests is in, the most of it first; and all extra time.
    pub(crate) fn pieces(&self) -> (Vec<Piece>, f64) {
        let mut durations: BTreeMap<u32, Vec<Weighed>> = BTreeMap::new();
        for (kept, weight) in self.weighed() {
            let taken = Weighed { ns: kept.duration_ns, weight, extra_ns: 0.0 };
            durations.entry(kept.root).or_default().push(taken);
        }
        let usual: BTreeMap<u32, u64> =
            durations.iter_mut().map(|(root, all)| (*root, quantile(all, USUAL))).collect();
        let mut own: BTreeMap<(u32, u32), Vec<Weighed>> = BTreeMap::new();
        let mut all_ns = 0.0;
        for (kept, weight) in self.weighed() {
            let usual_ns = usual.get(&kept.root).copied().unwrap_or(0);
            let extra_ns = kept.duration_ns.saturating_sub(usual_ns) as f64;
            all_ns += extra_ns * weight;
            for (operation, ns) in &kept.own_ns {
                let times = own.entry((*operation, kept.root)).or_default();
                times.push(Weighed { ns: *ns, weight, extra_ns });
            }
        }
        let mut sums: BTreeMap<u32, (f64, f64)> = BTreeMap::new();
        for ((operation, _), mut times) in own {
            let usual_ns = quantile(&mut times, USUAL);
            let sum = sums.entry(operation).or_default();
            for it in times {
                sum.0 += it.ns.saturating_sub(usual_ns) as f64 * it.weight;
                sum.1 += it.extra_ns * it.weight;
            }
        }
        let piece = |(operation, (ns, reached_ns)): (u32, (f64, f64))| Piece {
            operation,
            share: ns / f64::max(all_ns, 1.0),
            within: ns / f64::max(reached_ns, 1.0),
        };
        let mut pieces: Vec<Piece> = sums.into_iter().map(piece).collect();
        pieces.retain(|it| it.share >= SHARE_MIN);
        pieces.sort_by(|a, b| b.share.total_cmp(&a.share));
        pieces.truncate(PIECES_MAX);
        (pieces, all_ns)
    }

    /// The requests that reach an operation, as long as they would have been if it alone had not taken
    /// its usual time.
    pub(crate) fn of_piece(&self, operation: u32) -> RequestTotals {
        let own = |kept: &Kept| {
            let at = kept.own_ns.binary_search_by_key(&operation, |it| it.0).ok()?;
            kept.own_ns.get(at).map(|it| it.1)
        };
        let kept = self.known();
        let mut times: BTreeMap<u32, [Vec<Weighed>; 2]> = BTreeMap::new();
        for (kept, weight) in &kept {
            let Some(own_ns) = own(kept) else { continue };
            let [owns, rests] = times.entry(kept.root).or_default();
            let weighed = |ns| Weighed { ns, weight: *weight, extra_ns: 0.0 };
            owns.push(weighed(own_ns));
            rests.push(weighed(kept.duration_ns.saturating_sub(own_ns)));
        }
        let mut piece = self.without_requests();
        for (root, [mut own, mut rest]) in times {
            let (usual_ns, low_ns) = (quantile(&mut own, USUAL), quantile(&mut own, LOW));
            let rest_ns = quantile(&mut rest, 0.5);
            let deviation = (usual_ns.max(1) as f64 / low_ns.max(1) as f64).ln() / LOW_DEVIATIONS;
            let of_root = OfRoot {
                median_ns: (rest_ns + usual_ns).max(1),
                rest_ns,
                deviation,
                below_middle: USUAL_DEVIATIONS,
                ..OfRoot::default()
            };
            piece.roots.insert(root, of_root);
        }
        for (kept, weight) in kept {
            let (Some(own_ns), Some(of_root)) = (own(kept), piece.roots.get(&kept.root)) else {
                continue;
            };
            let duration_ns = of_root.rest_ns + own_ns;
            piece.add_sampled(Kept { duration_ns, ..kept.clone() }, weight);
        }
        piece
    }

    /// The requests that failed beside the others: those are the ones in the last step.
    pub(crate) fn of_failures(&self) -> RequestTotals {
        let mut failures = self.without_requests();
        failures.set_threshold_ns(1);
        for (kept, _) in self.known() {
            failures.roots.entry(kept.root).or_default();
            let duration_ns = u64::from(kept.failed.is_some());
            failures.add(Kept { duration_ns, ..kept.clone() });
        }
        failures
    }
}
