//! States the latencies, the tails and the counters of trouble of each member, without judging them.

use std::{ptr, slice};

use raftlens_analysis::internal::results::MeasuredMember;
use raftlens_analysis::internal::stats::periods::{Period, overlap};

use super::curve::{Curve, Curves};
use super::guidelines::{self, OBSERVATIONS_MIN};
use super::member::Member;
use super::signals::{ELECTIONS, Measure};

/// One figure of a member.
struct Fact {
    text: String,
    is_trouble: bool,
}

/// Returns the facts of each member in a period.
pub(super) fn of_members(curves: &Curves<'_>, period_ns: &Period) -> Vec<MeasuredMember> {
    let of_member = |member: &Member| {
        let stated = curves
            .all
            .iter()
            .filter(|curve| ptr::eq(curve.member, member) && curve.signal.is_stated);
        let stated: Vec<&Curve<'_>> = stated.collect();

        // Of a signal's peers or methods, only the highest is stated.
        let value = |curve: &Curve<'_>| curve.value_in(slice::from_ref(period_ns)).unwrap_or(0.0);
        let signals = stated.chunk_by(|one, next| ptr::eq(one.signal, next.signal));
        let highest = signals.filter_map(|same| {
            same.iter().max_by(|one, other| value(one).total_cmp(&value(other)))
        });
        let facts: Vec<Fact> = highest.filter_map(|curve| fact(curves, curve, period_ns)).collect();

        MeasuredMember {
            name: member.name.name.clone(),
            has_trouble: facts.iter().any(|fact| fact.is_trouble),
            facts: facts.into_iter().map(|fact| fact.text).collect(),
        }
    };
    curves.cluster.members.iter().map(of_member).collect()
}

fn fact(curves: &Curves<'_>, curve: &Curve<'_>, period_ns: &Period) -> Option<Fact> {
    let (signal, periods_ns) = (curve.signal, slice::from_ref(period_ns));
    let value = curve.value_in(periods_ns)?;
    let (name, figure) = (curve.subject(curves.cluster), signal.unit.format(value));
    let is_over_limit = signal.is_over_limit(value);

    if curve.is_computed {
        return Some(Fact { text: format!("{name}: {figure}"), is_trouble: is_over_limit });
    }
    if signal.measure.counts_events() {
        // Every member has seen one election.
        let is_trouble = value >= OBSERVATIONS_MIN as f64 && signal.id != ELECTIONS;
        return (value >= 0.5).then(|| Fact { text: format!("{name}: {figure}"), is_trouble });
    }
    if signal.measure == Measure::Share && !curve.member.exports(&signal.per) {
        // An excerpt of a dump may lack the total. Then there is no share, but only a count.
        let events = value * curve.sum_in(periods_ns).weight;
        let text = format!("{name}: {events:.0}");
        return is_over_limit.then_some(Fact { text, is_trouble: false });
    }
    if signal.measure != Measure::Mean {
        // The share of a slower branch says nothing about its latency: an idle store has no leases.
        return is_over_limit.then(|| Fact {
            text: format!("{name}: {figure}"),
            is_trouble: signal.measure != Measure::Share,
        });
    }

    let histogram = curve.histogram(&|interval| overlap(interval, period_ns) > 0);
    if let Some(text) = guidelines::describe(signal, &histogram) {
        let is_trouble = guidelines::is_exceeded(signal, &histogram)
            || guidelines::has_long_tail(signal, &histogram);
        return Some(Fact { text: format!("{name} {text}"), is_trouble });
    }

    let earlier = curve.lifetime.and_then(|sum| sum.value()).filter(|_| !curves.cluster.is_timed);
    let earlier =
        earlier.map(|mean| format!("{} -> ", signal.unit.format(mean))).unwrap_or_default();
    let sum = curve.sum_in(periods_ns);
    Some(Fact {
        text: format!("{name} mean {earlier}{figure} (n={:.0})", sum.weight),
        is_trouble: is_over_limit && curve.is_reliable(sum),
    })
}
