//! Puts an episode, its changes and its cause into the words of a finding.

use std::collections::BTreeSet;
use std::ptr;

use raftlens_model::sorting::Order as _;

use super::causes::{self, Explanation};
use super::compare::{Compared, Comparison};
use super::signals::{ELECTIONS, FAILURES, NO_LEADER, Rule, Tier, Trigger};
use super::{plot, promql, summary};
use crate::results::cause::Cause;
use crate::results::changes::{Change, MetricCause};
use crate::results::confidence::Confidence;
use crate::results::evidence::Evidence;
use crate::results::measured::MeasuredIncident;
use crate::results::place::Place;

/// A rise in mean latency that nothing explains is a finding from this many seconds on. Members on a
/// busy host without a fault stayed below it.
const UNEXPLAINED_RISE_S: f64 = 0.025;
/// Maximum number of members that a headline names.
const NAMED_MAX: usize = 5;

/// Returns the incident of an episode, unless it is slight and has no cause.
pub(super) fn explain(comparison: &Comparison<'_>) -> Option<MeasuredIncident> {
    let explanation = causes::find(comparison);
    let mut incident = match &explanation {
        Some(explanation) => explained(comparison, explanation)?,
        None => unexplained(comparison)?,
    };

    let cluster = comparison.curves.cluster;
    if !cluster.name.is_empty() {
        incident.headline += &format!(", in the cluster {}", cluster.name);
    }
    if comparison.episode.is_standing {
        incident.notes.push(
            "this lasts for the whole range; an earlier --since may show when it began".to_owned(),
        );
    }

    let is_cause = |change: &Compared<'_>| {
        explanation.as_ref().is_some_and(|found| shows_cause(found, change))
    };
    let mut changes: Vec<&Compared<'_>> = comparison.changed().collect();
    let is_own = |change: &Compared<'_>| {
        explanation.as_ref().is_some_and(|found| found.rule.signal == change.curve.signal.id)
    };
    changes.retain(|change| is_cause(change) || !change.curve.signal.is_auxiliary);
    changes.order_by_key(|change| (!is_cause(change), !is_own(change)));
    incident.changes =
        changes.iter().map(|change| to_change(comparison, change, is_cause(change))).collect();

    let deciding = explanation.as_ref().map(|found| found.changes.clone());
    let deciding = deciding.unwrap_or_else(|| symptom(comparison).into_iter().copied().collect());
    incident.evidence =
        deciding.iter().take(NAMED_MAX).map(|change| cite(comparison, change)).collect();

    let drawn = explanation.as_ref().and_then(|found| found.rule.plot.as_deref());
    incident.plot = cluster.is_timed.then(|| plot::of_episode(comparison, &deciding, drawn));
    Some(incident)
}

/// Returns an incident without changes or a place.
fn outline(
    comparison: &Comparison<'_>,
    cause: Cause,
    confidence: Confidence,
    headline: String,
) -> MeasuredIncident {
    let Comparison { curves, episode, .. } = comparison;
    MeasuredIncident {
        store: curves.cluster.store.clone(),
        cause,
        kind: None,
        confidence,
        headline,
        at_fault: Vec::new(),
        is_symptom: true,
        windows_ns: curves
            .cluster
            .is_timed
            .then(|| episode.period_ns.clone())
            .into_iter()
            .collect(),
        excess_ns: episode.weight_ns(),
        changes: Vec::new(),
        evidence: Vec::new(),
        notes: Vec::new(),
        help: Vec::new(),
        plot: None,
    }
}

fn explained(
    comparison: &Comparison<'_>,
    explanation: &Explanation<'_>,
) -> Option<MeasuredIncident> {
    let Explanation { rule, changes, at_fault } = explanation;
    let largest = changes.first()?;
    let unit = largest.curve.signal.unit;

    // Without a baseline, "from A to B" is only "B".
    let during = unit.format(largest.during);
    let change = largest
        .before
        .map_or(during.clone(), |before| format!("{} -> {during}", unit.format(before)));
    let headline = rule
        .headline
        .replace("{change}", &change)
        .replace("{during}", &during)
        .replace("{label}", largest.curve.label)
        .replace("{members}", &describe(comparison, at_fault));

    let confidence =
        rule.confidence.unwrap_or(Confidence::Confirmed).min(confidence_limit(comparison, rule));

    let mut incident = outline(comparison, rule.cause?, confidence, headline);
    (incident.kind, incident.is_symptom) = (rule.kind, rule.is_symptom);
    incident.at_fault.clone_from(at_fault);
    incident.help.clone_from(&rule.help);
    if confidence < Confidence::Confirmed {
        incident.notes = summary::missing_sources(comparison.curves);
    }

    if rule.kind == Some(MetricCause::MemberDown) {
        add_consequence(&mut incident, comparison);
    }
    Some(incident)
}

/// Returns how sure a cause can be, by what shows that requests suffered from it.
fn confidence_limit(comparison: &Comparison<'_>, rule: &Rule) -> Confidence {
    if comparison.curves.has_latency() || rule.tier == Tier::Availability {
        return Confidence::Confirmed;
    }
    let has_effect = comparison.changed().any(|change| change.curve.signal.tier >= Tier::Stage);
    if has_effect { Confidence::Likely } else { Confidence::Possible }
}

/// Says what the loss of a member did to the cluster.
fn add_consequence(incident: &mut MeasuredIncident, comparison: &Comparison<'_>) {
    let is_running = |change: &Compared<'_>| {
        !incident.at_fault.contains(&Place::Node(change.curve.member.name.name.to_string()))
    };
    let consequences = [
        (NO_LEADER, Cause::NoLeader, ", and the others had no quorum"),
        (ELECTIONS, Cause::LeaderChange, ", which caused an election"),
    ];

    // A member that has started counts the leader that it finds as a change.
    let found = consequences.into_iter().find(|(id, ..)| comparison.changes_of(id).any(is_running));
    if let Some((_, cause, text)) = found {
        incident.cause = cause;
        incident.headline += text;
    }
}

/// Returns the largest change that makes the episode one, preferring failures and then latency.
fn symptom<'a, 'b>(comparison: &'a Comparison<'b>) -> Option<&'a Compared<'b>> {
    let rank = |change: &Compared<'_>| {
        let signal = change.curve.signal;
        let factor =
            change.during / change.before.unwrap_or(0.0).max(signal.floor).max(f64::MIN_POSITIVE);
        (signal.id == FAILURES, signal.trigger == Trigger::Latency, factor)
    };
    let triggers =
        comparison.changed().filter(|change| change.curve.signal.trigger != Trigger::Never);
    triggers.max_by(|one, other| {
        rank(one).partial_cmp(&rank(other)).unwrap_or(std::cmp::Ordering::Equal)
    })
}

fn unexplained(comparison: &Comparison<'_>) -> Option<MeasuredIncident> {
    let symptom = symptom(comparison)?;
    let is_slight =
        comparison.curves.has_latency() && comparison.latency_rise_s() < UNEXPLAINED_RISE_S;
    if is_slight && !comparison.episode.has_events {
        return None;
    }

    let member = &symptom.curve.member.name.name;
    let headline = format!(
        "{} on {member}; no other metric explains it",
        describe_change(comparison, symptom)
    );
    let mut incident = outline(comparison, Cause::Unknown, Confidence::Possible, headline);

    // One member is the place only if the others were not affected.
    if comparison
        .changes_of(&symptom.curve.signal.id)
        .all(|other| other.is_on(symptom.curve.member))
    {
        incident.at_fault.push(Place::Node(member.to_string()));
    }
    incident.notes = summary::missing_sources(comparison.curves);
    Some(incident)
}

/// Returns whether a change is that of the rule's signal, or one that it needs on the same member.
fn shows_cause(explanation: &Explanation<'_>, change: &Compared<'_>) -> bool {
    let is_needed = explanation.rule.needs.contains(&change.curve.signal.id)
        && change.curve.signal.tier < Tier::Stage;
    explanation
        .changes
        .iter()
        .any(|own| ptr::eq(own.curve, change.curve) || is_needed && change.is_on(own.curve.member))
}

fn to_change(comparison: &Comparison<'_>, change: &Compared<'_>, is_cause: bool) -> Change {
    let Compared { curve, before, during, .. } = *change;
    Change {
        signal: curve.name(comparison.curves.cluster),
        member: curve.member.name.name.to_string(),
        before,
        during,
        unit: curve.signal.unit,
        is_cause,
        remark: remark(comparison, change),
        query: promql::query(curve, &comparison.curves.cluster.store),
    }
}

/// Says that a stage is only a symptom, if the signal that would confirm it was measured and stayed.
fn remark(comparison: &Comparison<'_>, change: &Compared<'_>) -> Option<String> {
    let id = change.curve.signal.checked_by.as_ref()?;
    let checks = comparison
        .all
        .iter()
        .filter(|other| other.curve.signal.id == *id && other.is_on(change.curve.member));

    let highest = checks
        .max_by(|one, other| one.during.total_cmp(&other.during))
        .filter(|check| !check.has_changed)?;
    Some(format!("a symptom: device at {}", highest.curve.signal.unit.format(highest.during)))
}

fn describe_change(comparison: &Comparison<'_>, change: &Compared<'_>) -> String {
    let (name, unit) = (change.curve.name(comparison.curves.cluster), change.curve.signal.unit);
    let before =
        change.before.map(|before| format!("{} -> ", unit.format(before))).unwrap_or_default();
    format!("{name} {before}{}", unit.format(change.during))
}

fn cite(comparison: &Comparison<'_>, change: &Compared<'_>) -> Evidence {
    Evidence::from_metrics(&change.curve.member.name, describe_change(comparison, change))
}

/// Names the members of some places, as in `the leader, cp1` or `cp1 and cp2`.
fn describe(comparison: &Comparison<'_>, places: &[Place]) -> String {
    let members = &comparison.curves.cluster.members;
    let names: BTreeSet<String> =
        places.iter().flat_map(Place::ends).map(Place::to_string).collect();
    let names: Vec<String> = names.into_iter().collect();

    let leader = members
        .iter()
        .find(|member| member.is_leader_at(comparison.episode.period_ns.start) == Some(true));
    match &names[..] {
        [] => "a member".to_owned(),
        [only] if leader.is_some_and(|leader| *leader.name.name == **only) => {
            format!("the leader ({only})")
        }
        [only] => only.clone(),
        [_, _, _, ..] if names.len() == members.len() => "all members".to_owned(),
        [first @ .., last] if names.len() <= NAMED_MAX => {
            format!("{} and {last}", first.join(", "))
        }
        _ => format!("{} and {} more", names[..NAMED_MAX].join(", "), names.len() - NAMED_MAX),
    }
}
