//! Calls that spans make more often than before, or did not make at all: a query for each row, or a new
//! one after a deploy.

use super::compare::{Pair, usual_ns};
use super::pieces::COUNT_UNIT;
use super::timeline::{Count, Spread};
use raftlens_model::TraceId;
use raftlens_model::sorting::Order as _;

/// Calls must be so many times as many, and so many more.
const TIMES_MIN: f64 = 2.0;
const MORE_MIN: f64 = 0.5;
/// What they take must be this part of the usual time of the span that makes them.
const SHARE_MIN: f64 = 0.1;
/// So unlikely by chance, in standard deviations.
const DEVIATIONS_MIN: f64 = 6.0;
/// An operation with fewer spans has no usual number of calls.
const SPANS_MIN: u64 = 12;

/// An operation that calls another one more often.
#[derive(Clone, Copy, Debug)]
pub(super) struct MoreCalls {
    pub(super) operation: u32,
    pub(super) called: u32,
    /// In each span of the operation, before and now.
    pub(super) counts: [f64; 2],
    /// What the additional calls take in each span.
    pub(super) more_ns: f64,
    pub(super) spans: [u64; 2],
    pub(super) deviations: f64,
    /// The trace in which there are most.
    pub(super) example: TraceId,
}

impl MoreCalls {
    pub(super) fn all_ns(&self) -> f64 {
        self.more_ns * self.spans[1] as f64
    }
}

/// The calls that are made more often, those with the most time first.
pub(super) fn more_calls(pair: &Pair<'_>) -> Vec<MoreCalls> {
    let mut found = Vec::new();
    for (operation, of) in (0..).zip(&pair.after.pieces.operations) {
        if !pair.may_call_more(operation) {
            continue;
        }
        let same = pair.before(operation);
        let before = same.and_then(|it| pair.before.pieces.operations.get(it as usize));
        let Some(before) = before else { continue };
        let all = [pair.before.count(&before.all), pair.after.count(&of.all)];
        if all.iter().any(|it| it.calls < SPANS_MIN) {
            continue;
        }
        for (called, now) in &of.counts {
            let same = pair.before(*called);
            let known = before.counts.iter().find(|(it, _)| Some(*it) == same);
            let known = known.map(|(_, known)| known);
            let made =
                [known.map(|it| pair.before.count(it)).unwrap_or_default(), pair.after.count(now)];
            let mean = |at: usize| {
                made[at].sum_ns as f64 / COUNT_UNIT as f64 / all[at].calls.max(1) as f64
            };
            let counts = [mean(0), mean(1)];
            let more = counts[1] - counts[0];
            if more < MORE_MIN || counts[1] < counts[0] * TIMES_MIN {
                continue;
            }
            let each = pair.after.pieces.operations.get(*called as usize);
            let each_ns = each.map_or(0.0, |each| usual_ns(&pair.after.of(&each.all)));
            let more_ns = more * each_ns;
            let made = [known.map(|it| pair.before.of(it)).unwrap_or_default(), pair.after.of(now)];
            let deviations = deviations(&made, &all);
            if more_ns >= usual_ns(&pair.before.of(&before.all)) * SHARE_MIN
                && deviations >= DEVIATIONS_MIN
            {
                let spans = [all[0].calls, all[1].calls];
                let called = *called;
                let example = made[1].example();
                found.push(MoreCalls {
                    operation,
                    called,
                    counts,
                    more_ns,
                    spans,
                    deviations,
                    example,
                });
            }
        }
    }
    found.order_by(|a, b| b.all_ns().total_cmp(&a.all_ns()));
    found
}

/// How unlikely it is by chance that spans call so much more often, where those that do not call at all
/// count as well.
fn deviations(made: &[Spread; 2], all: &[Count; 2]) -> f64 {
    let [before, after] =
        [0, 1].map(|at: usize| made[at].calls as f64 / all[at].calls.max(1) as f64);
    let both = after * before * made[1].is_longer(&made[0]);
    let longer = after * (1.0 - before) + both + (1.0 - after) * (1.0 - before) / 2.0;
    let by_chance: f64 = all.iter().map(|it| 1.0 / it.requests.max(1) as f64).sum();
    (longer - 0.5) / (by_chance / 12.0).sqrt()
}
