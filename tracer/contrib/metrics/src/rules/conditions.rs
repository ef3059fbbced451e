//! Keeps lasting states apart from the incidents that happen while they last.
//!
//! A condition is a state such as a member that is down. The symptoms that begin with it are its effect,
//! and those at its end are the recovery. Any other symptom is an episode of its own, which the
//! condition neither explains nor joins to another. This is the rule to alert on symptoms and not on
//! causes (Site Reliability Engineering, chapter 6).

use std::slice;

use raftlens_analysis::internal::stats::periods::{Period, length};

use super::curve::{Curve, Curves};
use super::episodes::{Episode, GAP_NS};
use super::signals::{DOWN, Measure};

/// A state holds in a period if it covers this share of it, as in the limit of every state's signal.
const HOLDING_SHARE: f64 = 0.9;

/// Returns the time by which two things that happen together may seem apart, in nanoseconds.
fn margin_ns(episode: &Episode) -> u64 {
    GAP_NS.saturating_add(episode.step_ns)
}

/// Joins episodes of symptoms and runs of states. `end_ns` is the time of the last sample.
pub(super) fn join(mut all: Vec<Episode>, end_ns: u64) -> Vec<Episode> {
    all.sort_by_key(|episode| episode.period_ns.start);

    // Only an episode that has not ended can take a later one.
    let (mut ended, mut open): (Vec<Episode>, Vec<Episode>) = (Vec::new(), Vec::new());
    for next in all {
        let has_ended =
            |last: &mut Episode| last.period_ns.end.saturating_add(GAP_NS) < next.period_ns.start;
        ended.extend(open.extract_if(.., has_ended));

        match open.iter_mut().rfind(|last| belongs_to(&next, last, end_ns)) {
            Some(last) => last.merge(&next),
            None => open.push(next),
        }
    }
    ended.append(&mut open);
    ended
}

/// Returns whether `next`, which begins during `last` or just after it, is a part of the same event.
fn belongs_to(next: &Episode, last: &Episode, end_ns: u64) -> bool {
    let (own_ns, margin_ns) = (&next.period_ns, margin_ns(last));
    let begins_with_it = own_ns.start <= last.period_ns.start.saturating_add(margin_ns);

    // A member may miss scrapes or lose its peers for a while, because of the fault.
    let is_within_symptoms = last.symptoms_ns.iter().any(|symptom_ns| {
        own_ns.start <= symptom_ns.end.saturating_add(GAP_NS)
            && own_ns.end <= symptom_ns.end.saturating_add(margin_ns)
    });

    let has_ended = last.period_ns.end.saturating_add(last.step_ns) < end_ns;
    let is_at_end = own_ns.start.saturating_add(margin_ns) >= last.period_ns.end;
    begins_with_it || is_within_symptoms || last.has_state && has_ended && is_at_end
}

/// Returns whether a curve shows a state that began before an episode or outlasts it, and so is no part
/// of that episode.
pub(super) fn is_background(curves: &Curves<'_>, curve: &Curve<'_>, episode: &Episode) -> bool {
    let measure = curve.signal.measure;
    if !matches!(measure, Measure::Zero | Measure::Gaps) || episode.is_standing {
        return false;
    }

    let (Period { start, end }, margin_ns) = (episode.period_ns.clone(), margin_ns(episode));
    let before_ns = start.saturating_sub(margin_ns.saturating_add(episode.step_ns))..start;
    let after_ns = end..end.saturating_add(margin_ns);

    // A gap in the samples has no episode of its own.
    let lasts = |curve: &Curve<'_>| {
        holds(curve, &before_ns) || measure == Measure::Zero && holds(curve, &after_ns)
    };
    let is_peer = |down: &&Curve<'_>| {
        curve.signal.is_link && *down.member.name.name == *curve.label_in(curves.cluster)
    };
    lasts(curve) || curves.of(DOWN).filter(is_peer).any(|down| holds(down, &before_ns))
}

fn holds(curve: &Curve<'_>, period_ns: &Period) -> bool {
    let seconds = curve.sum_in(slice::from_ref(period_ns)).amount;
    seconds > 0.0 && seconds >= length(period_ns) as f64 / 1e9 * HOLDING_SHARE
}
