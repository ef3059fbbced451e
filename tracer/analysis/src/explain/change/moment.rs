//! The moment at which something changed within an input.
//!
//! Each moment may be it, and so may each later one at which it was over: what lies between is held
//! beside the rest of the input, and the least likely by chance is taken (as Pettitt's test does for one
//! moment). Since so many are tried, much more is asked of them than of two inputs.

use super::compare::{Focus, Pair, Period, Slices};
use super::more_calls::more_calls;
use super::steps::{OtherSteps, other_steps};
use super::suspects::{Suspect, suspects};
use super::{Changed, Named, told};
use crate::explain::requests::Reason;
use raftlens_model::threads::Threads;

/// So unlikely by chance a change must be, in standard deviations.
const DEVIATIONS_MIN: f64 = 6.0;
/// Requests must take this part of their usual time more.
const SHARE_MIN: f64 = 0.2;
/// And this part if that was over again: pauses and bursts come and go in ordinary time.
const SHARE_MIN_IF_OVER: f64 = 0.5;
/// So many requests must lie on each side.
const REQUESTS_MIN: u64 = 12;
/// An operation with less of the time of all requests is not looked at.
const TIME_MIN: f64 = 0.005;
/// What was over again is looked for in stretches of these parts of the input.
const PARTS: [u64; 2] = [2, 4];
/// One that has less of the requests and is over again is an accident and no change.
const PART_MIN: f64 = 0.2;
/// A change goes on if this part of what speaks for it speaks for that as well.
const STILL_ON: f64 = 0.8;
/// At first, one of so many moments is tried.
const STRIDE: u64 = 4;

/// How much speaks for a change: half the square of its standard deviations, or what that is for others.
fn strength(pair: &Pair<'_>) -> f64 {
    let all = |period: &Period<'_>| period.count(&period.pieces.all).requests;
    let [before, after] = [&pair.before, &pair.after].map(all);
    let is_over = match pair.after.slices {
        Slices::Within(_, to) => to < pair.after.pieces.slicing.range().1,
        Slices::All | Slices::Outside(..) => false,
    };
    let is_accident = is_over && (after as f64) < (before + after) as f64 * PART_MIN;
    if before < REQUESTS_MIN || after < REQUESTS_MIN || is_accident {
        return 0.0;
    }
    let least = if is_over { SHARE_MIN_IF_OVER } else { SHARE_MIN };
    let is_enough = |it: &Suspect| is_clear(it) && it.share >= least;
    let of_time = |it: &Suspect| if is_enough(it) { it.deviations.powi(2) / 2.0 } else { 0.0 };
    let of_steps = |it: &OtherSteps| -it.ln_chance();
    let time = suspects(pair).first().map_or(0.0, of_time);
    let steps = other_steps(pair).iter().map(of_steps).fold(time, f64::max);
    more_calls(pair).iter().map(|it| it.deviations.powi(2) / 2.0).fold(steps, f64::max)
}

fn is_clear(it: &Suspect) -> bool {
    it.deviations >= DEVIATIONS_MIN && it.share >= SHARE_MIN && it.requests >= REQUESTS_MIN
}

/// What changed within an input, and since when; nothing if it is the same all along.
pub(super) fn changes_within(of: Named<'_>, threads: &Threads) -> Vec<Reason> {
    let (first, end) = of.pieces.slicing.range();
    let focus = Focus::new(&Period::whole(of.pieces, of.names), TIME_MIN);
    let pair = |(from, to): (u64, u64)| {
        let period = |slices| Period { pieces: of.pieces, names: of.names, slices };
        let (before, after) = (Slices::Outside(from, to), Slices::Within(from, to));
        let mut pair = Pair::new(period(before), period(after));
        pair.focus = Some(&focus);
        pair
    };
    // What was slow at the beginning alone had only just started.
    let begins = (first + 1..end).step_by(STRIDE as usize).map(|from| (from, end));
    let short = PARTS.iter().flat_map(|part| {
        let length = ((end - first) / part).max(1);
        let from = (first + 1..end).step_by(length.div_ceil(2) as usize);
        from.map(move |from| (from, (from + length).min(end)))
    });
    let Some(mut best) = strongest(threads, &pair, begins.chain(short)) else { return Vec::new() };
    let near = |at: u64| at.saturating_sub(STRIDE).max(first + 1)..=(at + STRIDE).min(end);
    for _ in 0..2 {
        let from = near(best.0).filter(|from| *from < best.1).map(|from| (from, best.1));
        best = strongest(threads, &pair, from).unwrap_or(best);
        let to = near(best.1).filter(|to| *to > best.0).map(|to| (best.0, to));
        best = strongest(threads, &pair, to).unwrap_or(best);
    }
    // It is over only if that is plain.
    let to_end = (best.0, end);
    if strength(&pair(to_end)) >= strength(&pair(best)) * STILL_ON {
        best = to_end;
    }
    // Behind a pause of the traffic, it is known from the first request on.
    let has_requests =
        |at: &u64| of.pieces.all.sum(&of.pieces.slicing, |it| it == *at).requests > 0;
    best.0 = (best.0..best.1).find(has_requests).unwrap_or(best.0);
    let pair = pair(best);
    let begin_ns = |at: u64| of.pieces.slicing.begin_ns(at);
    let when = Changed {
        since_ns: Some(begin_ns(best.0)),
        until_ns: (best.1 != end).then(|| begin_ns(best.1)),
        ..Changed::default()
    };
    told(&pair, &when, is_clear)
}

/// The period for which the most speaks, if anything does.
fn strongest<'a>(
    threads: &Threads,
    pair: &(impl Fn((u64, u64)) -> Pair<'a> + Sync),
    periods: impl Iterator<Item = (u64, u64)>,
) -> Option<(u64, u64)> {
    let periods: Vec<_> = periods.collect();
    let with_strength = threads.map(&periods, |it| (strength(&pair(*it)), *it)).into_iter();
    let best = with_strength.max_by(|a, b| a.0.total_cmp(&b.0).then(b.1.cmp(&a.1)));
    best.filter(|(strength, _)| *strength > 0.0).map(|(_, period)| period)
}
