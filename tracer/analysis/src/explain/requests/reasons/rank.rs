//! The order in which reasons are told.

use super::of_piece::HAPPENED;
use super::{Ranked, Reason, ReasonKind};
use crate::explain::requests::patterns::Pattern;
use raftlens_model::sorting::Order as _;

/// An attribute that accounts for this part of the slowness stands before places.
const ASKED_MIN: f64 = 0.3;
/// So does a pattern that says what happened there.
const HAPPENED_MIN: f64 = 0.5;
/// What other requests call less than one in so many times as often is called by slow ones alone.
const RARE_PARTS: u64 = 10;

/// The strongest reason first. What requests were asked for says which ones are slow, where their time
/// goes says it only of those: so a place never stands before an attribute that explains a good part, nor
/// before what happened there.
pub(super) fn rank(found: &mut [Ranked]) {
    name_rare_calls(found);
    let happened = |it: &Ranked| {
        HAPPENED
            .iter()
            .chain(&[Pattern::Standstill])
            .any(|of| it.reason.kind == ReasonKind::Pattern(*of))
    };
    let is_asked = |it: &Ranked| it.reason.kind == ReasonKind::Attribute && !it.is_symptom;
    let is_before = |it: &&Ranked| {
        is_asked(it) && it.reason.share >= ASKED_MIN
            || happened(it) && it.reason.share >= HAPPENED_MIN
    };
    let asked = found.iter().filter(is_before);
    let strongest = asked.map(weight).reduce(f64::max).unwrap_or(f64::INFINITY);
    let weight = |it: &Ranked| match it.reason.kind {
        ReasonKind::SlowOperation | ReasonKind::Pattern(Pattern::CallsInSequence) => {
            weight(it).min(strongest - f64::EPSILON)
        }
        _ => weight(it),
    };
    found.order_by(|a, b| weight(b).total_cmp(&weight(a)));
}

/// Where the extra time is in something that only slow requests call, the call is the reason and not what
/// came of it.
fn name_rare_calls(found: &mut [Ranked]) {
    let is_rare = |it: &&Ranked| {
        let Reason { kind, slow_with, others_with, .. } = it.reason;
        kind == ReasonKind::SlowOperation && others_with * RARE_PARTS <= slow_with
    };
    let Some(place) = found.iter().find(is_rare).map(|it| it.reason.clone()) else { return };
    let called = format!("calls of {}", place.what);
    let names_it = |it: &&mut Ranked| {
        it.reason.kind == ReasonKind::OtherCalls
            && (it.reason.what == place.what || it.reason.also.contains(&called))
    };
    if let Some(call) = found.iter_mut().find(names_it) {
        call.is_symptom = false;
        call.reason.share = call.reason.share.max(place.share);
        call.reason.evidence.push(place.sentence);
    }
}

/// Of reasons that account for as much, what the requests were asked for comes first, then what
/// happened, then where, and at last what only came of it.
fn weight(ranked: &Ranked) -> f64 {
    let more = match ranked.reason.kind {
        _ if ranked.is_symptom => -0.4,
        ReasonKind::Attribute => 0.2,
        // A first call is also one that was long on its way, or that was slow by itself.
        ReasonKind::Pattern(Pattern::FirstCall) => 0.15,
        // Who is slow, and where, comes of it.
        ReasonKind::Pattern(Pattern::HeldLock) => 0.5,
        ReasonKind::Pattern(Pattern::OnTheWay) => 0.05,
        // Calls in sequence are slow together whenever one of them is.
        ReasonKind::Pattern(Pattern::CallsInSequence) => 0.0,
        ReasonKind::Failures => 0.3,
        ReasonKind::Pattern(Pattern::BeforeFirstCall) => 0.05,
        ReasonKind::Pattern(Pattern::DelayedAcknowledgement) => -0.5,
        ReasonKind::Pattern(_) => 0.1,
        ReasonKind::SlowOperation => 0.0,
        // Only if it is no symptom.
        ReasonKind::OtherCalls => 0.05,
        // Nothing else says what is different now.
        ReasonKind::Changed => 1.0,
    };
    ranked.reason.share.min(1.0) + more
}
