//! Each piece of the requests of a period beside the same piece in ordinary time.
//!
//! Durations have heavy tails, and a few long ones say nothing: so two things are asked of a piece. How
//! likely does a call take longer than an ordinary one (Mann and Whitney's test, where each request
//! counts once)? And how much longer do calls take, as the mean over all quantiles but the outermost?

use std::collections::HashMap;

use foldhash::fast::RandomState;

use super::pieces::{COUNT_UNIT, Known, OfOperation, OfWorkload, Pieces};
use super::timeline::{Count, Spread, Timeline};
use super::workload::workload;
use crate::explain::totals::path_totals::Operation;
use raftlens_model::TraceId;
use raftlens_model::operation_names::shape;

/// A piece with fewer ordinary calls has no usual time.
const CALLS_MIN: u64 = 4;
/// The quantiles over which times are compared: from a tenth to nine tenths.
const QUANTILES: [f64; 17] =
    [0.1, 0.15, 0.2, 0.25, 0.3, 0.35, 0.4, 0.45, 0.5, 0.55, 0.6, 0.65, 0.7, 0.75, 0.8, 0.85, 0.9];

/// So many times as long as usual says as much as more: tails are heavy.
const TIMES_MAX: f64 = 4.0;
/// So many requests are few.
const FEW: u64 = 8;

/// The requests of one period of an input.
#[derive(Clone, Copy)]
pub(crate) struct Period<'a> {
    pub(crate) pieces: &'a Pieces,
    pub(crate) names: &'a [Operation],
    pub(crate) slices: Slices,
}

/// Slices of time, from one to another one, without that one.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Slices {
    All,
    Within(u64, u64),
    Outside(u64, u64),
}

impl Slices {
    fn has(self, slice: u64) -> bool {
        match self {
            Slices::All => true,
            Slices::Within(from, to) => (from..to).contains(&slice),
            Slices::Outside(from, to) => !(from..to).contains(&slice),
        }
    }
}

impl<'a> Period<'a> {
    /// All of an input.
    pub(crate) fn whole(pieces: &'a Pieces, names: &'a [Operation]) -> Self {
        Period { pieces, names, slices: Slices::All }
    }

    pub(crate) fn of(&self, timeline: &Timeline) -> Spread {
        timeline.sum(&self.pieces.slicing, |slice| self.slices.has(slice))
    }

    pub(crate) fn count(&self, timeline: &Timeline) -> Count {
        timeline.count(&self.pieces.slicing, |slice| self.slices.has(slice))
    }

    /// The requests that reach a workload, if every request was kept.
    pub(crate) fn reaching(&self, workload: u32) -> Vec<TraceId> {
        let slicing = &self.pieces.slicing;
        let everyone = self.pieces.everyone.iter().flatten();
        let is_meant = |it: &&Known| {
            it.workloads.contains(&workload) && self.slices.has(slicing.slice(it.when.at_ns))
        };
        everyone.filter(is_meant).map(|it| it.when.trace_id).collect()
    }

    /// The workload of an operation.
    pub(crate) fn workload_of(&self, operation: u32) -> u32 {
        self.pieces.operations.get(operation as usize).map_or(0, |it| it.workload)
    }

    /// `POST bank`, or what else the spans are called.
    pub(crate) fn name_of(&self, operation: u32) -> &'a str {
        self.names.get(operation as usize).map_or("", |it| &*it.name)
    }

    pub(crate) fn workload_name(&self, workload: u32) -> &'a str {
        self.pieces.workloads.get(workload as usize).map_or("", |it| &*it.name)
    }
}

/// Ordinary time and the period that is looked at.
pub(crate) struct Pair<'a> {
    pub(crate) before: Period<'a>,
    pub(crate) after: Period<'a>,
    /// By operation of the period, the same one in ordinary time.
    same: Vec<Option<u32>>,
    /// What to look at, if not everything.
    pub(crate) focus: Option<&'a Focus>,
}

/// By operation, what may have changed at all within an input: most of it is the same all along, and
/// need not be looked at for each moment that is tried.
#[derive(Debug)]
pub(crate) struct Focus {
    times: Vec<bool>,
    steps: Vec<bool>,
    counts: Vec<bool>,
}

impl Focus {
    /// What takes this part of the time of all requests, and what differs between spans.
    pub(crate) fn new(of: &Period<'_>, least: f64) -> Focus {
        let all_ns = of.count(&of.pieces.all).sum_ns as f64;
        let time_ns = |timeline: &Timeline| of.count(timeline).sum_ns as f64;
        let operations = || of.pieces.operations.iter();
        let has_time = |it: &OfOperation| {
            time_ns(&it.own) + it.ways.iter().map(|way| time_ns(&way.1)).sum::<f64>()
                >= all_ns * least
        };
        let differs = |it: &OfOperation| it.steps.len() > 1 || of.count(&it.failed).calls > 0;
        let repeats = |it: &OfOperation| {
            let calls = of.count(&it.all).calls;
            it.counts.iter().any(|(_, seen)| {
                let seen = of.count(seen);
                seen.calls < calls || seen.sum_ns > seen.calls * COUNT_UNIT
            })
        };
        Focus {
            times: operations().map(has_time).collect(),
            steps: operations().map(differs).collect(),
            counts: operations().map(repeats).collect(),
        }
    }
}

/// What changed about the versions of a workload.
pub(crate) struct NewVersion<'a> {
    pub(crate) now: &'a str,
    /// Empty if none was stated.
    pub(crate) before: &'a str,
}

/// A piece that both periods have.
#[derive(Clone, Debug)]
pub(crate) struct Moved {
    pub(crate) operation: u32,
    /// For a way, the operation that was called in another service.
    pub(crate) to: Option<u32>,
    pub(crate) calls: u64,
    pub(crate) calls_before: u64,
    /// How much longer a call takes; negative if it takes less.
    pub(crate) more_ns: f64,
    pub(crate) median_ns: [f64; 2],
    /// The trace in which it took longest.
    pub(crate) example: TraceId,
    /// How much more likely a call is longer than an ordinary one than shorter: 1 if all are, 0 if that
    /// is as likely, or less.
    pub(crate) longer: f64,
    /// How unlikely that is by chance, in standard deviations.
    pub(crate) deviations: f64,
}

impl Moved {
    /// The extra time of all calls.
    pub(crate) fn all_ns(&self) -> f64 {
        self.more_ns.max(0.0) * self.calls as f64 * self.longer
    }
}

impl<'a> Pair<'a> {
    pub(crate) fn new(before: Period<'a>, after: Period<'a>) -> Self {
        let same = match std::ptr::eq(before.names, after.names) {
            true => (0..after.names.len() as u32).map(Some).collect(),
            false => same_operations(before.names, after.names),
        };
        Pair { before, after, same, focus: None }
    }

    /// The same operation in ordinary time.
    pub(crate) fn before(&self, operation: u32) -> Option<u32> {
        self.same.get(operation as usize).copied().flatten()
    }

    /// A workload, in ordinary time and in the period.
    pub(crate) fn workloads(&self, workload: u32) -> Option<[&'a OfWorkload; 2]> {
        let after = self.after.pieces.workloads.get(workload as usize)?;
        let before = self.before.pieces.workloads.iter().find(|it| it.name == after.name)?;
        Some([before, after])
    }

    /// The version that most requests of the period reach, if hardly any did before.
    pub(crate) fn new_version(&self, workload: u32) -> Option<NewVersion<'a>> {
        let [before, after] = self.workloads(workload)?;
        let most = |of: &'a OfWorkload, period: &Period<'_>| {
            let counted =
                of.versions.iter().map(|(name, seen)| (period.count(seen).requests, &**name));
            counted.max()
        };
        let (_, now) = most(after, &self.after)?;
        let (requests, usual) = most(before, &self.before)?;
        let known = before.versions.iter().find(|(name, _)| **name == *now);
        let known = known.map_or(0, |(_, seen)| self.before.count(seen).requests);
        (now != usual && known * 10 < requests).then_some(NewVersion { now, before: usual })
    }

    /// Whether spans of an operation may take other steps than before, or fail.
    pub(crate) fn may_step(&self, operation: u32) -> bool {
        self.focus.is_none_or(|it| it.steps.get(operation as usize).is_none_or(|it| *it))
    }

    /// Whether spans of an operation may call others more often than before.
    pub(crate) fn may_call_more(&self, operation: u32) -> bool {
        self.focus.is_none_or(|it| it.counts.get(operation as usize).is_none_or(|it| *it))
    }

    /// All pieces with a time that both periods have.
    pub(crate) fn moved(&self) -> Vec<Moved> {
        let mut found = Vec::new();
        for (operation, of) in (0..).zip(&self.after.pieces.operations) {
            let focus = self.focus.and_then(|it| it.times.get(operation as usize));
            if focus.is_some_and(|it| !it) {
                continue;
            }
            let before = self.before(operation);
            let before = before.and_then(|it| self.before.pieces.operations.get(it as usize));
            let Some(before) = before else { continue };
            found.extend(self.compare(operation, None, [&before.own, &of.own]));
            for (to, way) in &of.ways {
                let same = self.before(*to);
                let known = before.ways.iter().find(|(it, _)| Some(*it) == same);
                if let Some((_, known)) = known {
                    found.extend(self.compare(operation, Some(*to), [known, way]));
                }
            }
        }
        found
    }

    fn compare(&self, operation: u32, to: Option<u32>, of: [&Timeline; 2]) -> Option<Moved> {
        let [before, after] = [self.before.of(of[0]), self.after.of(of[1])];
        if before.calls < CALLS_MIN || after.calls == 0 {
            return None;
        }
        let longer = after.is_longer(&before);
        let by_chance = [&before, &after].map(|it| 1.0 / it.requests.max(1) as f64);
        let by_rank = (longer - 0.5) / ((by_chance[0] + by_chance[1]) / 12.0).sqrt();
        Some(Moved {
            operation,
            to,
            calls: after.calls,
            calls_before: before.calls,
            more_ns: usual_ns(&after) - usual_ns(&before),
            median_ns: [before.quantile_ns(0.5), after.quantile_ns(0.5)],
            example: after.example(),
            longer: (2.0 * longer - 1.0).max(0.0),
            deviations: by_rank.signum() * (by_rank.powi(2) + 2.0 * apart(&before, &after)).sqrt(),
        })
    }
}

/// What it says of a few requests that hardly any of their calls is near an ordinary one, however long
/// that is: the logarithm of how unlikely it is. Ranks alone cannot tell two times as long from a hundred.
fn apart(before: &Spread, after: &Spread) -> f64 {
    let [usual_ns, least_ns] = [before.quantile_ns(0.9), after.quantile_ns(0.1)];
    let times = (least_ns / usual_ns.max(1.0)).clamp(1.0, TIMES_MAX);
    // Of many requests, ranks say enough.
    if after.requests.min(before.requests) > FEW {
        0.0
    } else {
        after.requests.min(FEW) as f64 * times.ln()
    }
}

/// The mean without the longest and the shortest tenth.
pub(crate) fn usual_ns(spread: &Spread) -> f64 {
    QUANTILES.iter().map(|it| spread.quantile_ns(*it)).sum::<f64>() / QUANTILES.len() as f64
}

/// By operation of the second input, the one of the first that has its name in the same workload.
pub(crate) fn same_operations(before: &[Operation], after: &[Operation]) -> Vec<Option<u32>> {
    let key = |it: &Operation| {
        let name = shape(&it.name).unwrap_or_else(|| it.name.to_string());
        (workload(&it.service).to_owned(), name)
    };
    let known: HashMap<_, u32, RandomState> = before.iter().map(key).zip(0..).collect();
    after.iter().map(|it| known.get(&key(it)).copied()).collect()
}
