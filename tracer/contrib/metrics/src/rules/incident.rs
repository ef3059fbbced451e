//! Puts the changes of some periods and their cause into the words and figures of an incident.

use std::collections::BTreeSet;
use std::{ptr, slice};

use raftlens_analysis::internal::results::{Evidence, MeasuredIncident, Recency, Rejected};
use raftlens_analysis::internal::stats::periods::{
    Period, hull, intersection, length, overlap, widened,
};
use raftlens_analysis::{Cause, Change, Confidence, Place, Unit};
use raftlens_model::ArcStr;
use raftlens_model::internal::duration::write_duration as duration;

use super::causes::Candidate;
use super::compare::{Compared, Comparison};
use super::signals::{
    Blame, DOWN, ELECTIONS, FAILURES, Measure, NO_LEADER, Tier, Trigger, exporter,
};
use super::trial::Trial;
use super::{budget, guidelines, harm, plot, promql, summary};

/// A rise in mean latency that nothing explains is a finding from this many seconds on. Members on a
/// busy host without a fault stayed below it.
const UNEXPLAINED_RISE_S: f64 = 0.025;
/// Maximum number of members that a headline names.
const NAMED_MAX: usize = 5;
/// A single request may take this many times a mean between two dumps, which includes calm periods.
/// Vault's slowest took 31 times its log write. A guideline gets a fifth of that.
const REQUEST_RATIO: f64 = 100.0;
const GUIDELINE_REQUEST_RATIO: f64 = 20.0;
/// An incident has only just ended within this many nanoseconds: an alert needs as long to reach someone.
const JUST_ENDED_NS: u64 = 120_000_000_000;
/// An incident goes on until it has been calm for this many nanoseconds, and for one step.
const CALM_MIN_NS: u64 = 10_000_000_000;

/// Returns the incident of a cause.
pub(super) fn explained(
    comparison: &Comparison<'_>,
    trial: &Trial<'_>,
    rejected: Vec<Rejected>,
) -> MeasuredIncident {
    let Trial { candidate, acting_ns, outcomes } = trial;
    let rule = candidate.rule;

    // The incident goes on while a worse one hides it.
    let compared_ns = comparison.period_ns();
    let continued = acting_ns.iter().filter(|period_ns| overlap(period_ns, &compared_ns) > 0);
    let period_ns = continued.cloned().fold(compared_ns.clone(), hull);
    let period_ns = intersection(&period_ns, &comparison.episode.period_ns);

    // The advice of a rule has etcd's flags and tools, which PD lacks.
    let store = &comparison.curves.cluster.store;
    let is_embedded = exporter(store) != &**store
        && rule.help.iter().any(|line| line.contains("etcd") || line.contains("--"));

    let mut incident = MeasuredIncident {
        id: rule.cause(),
        headline: fill(&rule.headline, comparison, candidate),
        title: fill(&title(candidate), comparison, candidate),
        is_symptom: rule.is_symptom,
        at_fault: candidate.at_fault.clone(),
        members: suspects(comparison, candidate),
        confidence: outcomes.confidence(),
        outcomes: Some(outcomes.clone()),
        topic: rule.topic.as_deref(),
        help: if is_embedded { Vec::new() } else { rule.help.clone() },
        ..outline(comparison, &period_ns, rejected)
    };

    // Events between two dumps are a change too, although they have no earlier value.
    let is_new_event = |change: &Compared<'_>| {
        change.curve.signal.measure.counts_events()
            && !change.curve.member.is_one_dump
            && !comparison.episode.is_guideline
    };
    let has_changed =
        candidate.changes.iter().any(|change| change.before.is_some() || is_new_event(change));
    let is_undated = comparison.episode.is_guideline || !comparison.curves.cluster.is_timed;
    incident.is_guideline = is_undated && !has_changed && !rule.needs_no_test();
    let is_state = |change: &Compared<'_>| {
        matches!(change.curve.signal.measure, Measure::Zero | Measure::Gaps)
    };
    if comparison.episode.is_condition() && candidate.changes.iter().any(is_state) {
        // A member that froze counts its failed requests only when it runs again.
        incident.is_condition =
            incident.recency == Recency::Ongoing || !comparison.has_changed(FAILURES);
        incident.harmed_ns = harmed_ns(comparison, &period_ns);
    }
    if incident.id == Cause::MemberDown {
        add_consequence(&mut incident, comparison);
    }
    if is_undated {
        add_own_time(&mut incident, comparison, candidate);
    }

    add_evidence(&mut incident, comparison, Some(candidate));
    incident
}

/// Returns the parts of a condition that can explain a slow request: its symptoms, and both its ends.
fn harmed_ns(comparison: &Comparison<'_>, period_ns: &Period) -> Option<Vec<Period>> {
    let ends = [period_ns.start, period_ns.end].map(|ns| widened(&(ns..ns), comparison.step_ns));
    let all = comparison.episode.symptoms_ns.iter().cloned().chain(ends);
    (comparison.curves.cluster.is_timed && comparison.curves.has_latency()).then(|| all.collect())
}

/// Returns the incident of periods without a cause, unless it is slight.
pub(super) fn unexplained(
    comparison: &Comparison<'_>,
    rejected: Vec<Rejected>,
) -> Option<MeasuredIncident> {
    let symptom = symptom(comparison).filter(|_| !comparison.episode.is_guideline)?;
    if is_slight(comparison) {
        return None;
    }

    let member = &symptom.curve.member.name.name;
    let mut incident = outline(comparison, &comparison.period_ns(), rejected);
    incident.headline = format!(
        "{} on {member}; no other metric explains it",
        describe_change(comparison, symptom)
    );
    incident.title = format!("unknown; {} rose", symptom.curve.subject(comparison.curves.cluster));
    incident.notes = summary::missing_sources(comparison.curves, |_| true);

    // One member is the place only if the others were not affected.
    if comparison
        .changes_of(&symptom.curve.signal.id)
        .all(|other| other.is_on(symptom.curve.member))
    {
        incident.at_fault.push(Place::Node(member.to_string()));
        incident.members.push(member.clone());
    }

    add_evidence(&mut incident, comparison, None);
    Some(incident)
}

/// Returns whether latency rose too little to be an incident by itself, and nothing else happened.
pub(super) fn is_slight(comparison: &Comparison<'_>) -> bool {
    let least_s = comparison.curves.table.unexplained_rise.unwrap_or(UNEXPLAINED_RISE_S);
    comparison.curves.has_latency()
        && comparison.latency_rise_s() < least_s
        && !has_events(comparison)
}

/// Returns whether there was more than a rise in latency, such as failures or an election.
fn has_events(comparison: &Comparison<'_>) -> bool {
    let is_event = |change: &Compared<'_>| {
        change.curve.signal.trigger == Trigger::Always && change.curve.signal.id != DOWN
    };
    comparison.episode.has_events && comparison.changed().any(is_event)
}

/// Returns the time and the harm of an incident, without a cause.
fn outline(
    comparison: &Comparison<'_>,
    period_ns: &Period,
    rejected: Vec<Rejected>,
) -> MeasuredIncident {
    let cluster = comparison.curves.cluster;
    let nanoseconds = |seconds: f64| (seconds * 1e9) as u64;

    // An outage loses no time that was measured, and counts with its length.
    let excess_ns = nanoseconds(comparison.excess_s(&comparison.periods_ns));
    let is_outage = cluster.is_timed && (excess_ns == 0 || has_events(comparison));
    let excess_ns = if is_outage { excess_ns.max(length(period_ns)) } else { excess_ns };

    // The incidents during a state have their own harm.
    let whole_ns = slice::from_ref(period_ns);
    let harmed_ns = if comparison.episode.has_state { &comparison.periods_ns } else { whole_ns };

    MeasuredIncident {
        finding: 0,
        store: cluster.store.clone(),
        id: Cause::Unknown,
        headline: String::new(),
        title: String::new(),
        is_symptom: true,
        is_guideline: false,
        is_condition: false,
        is_background: false,
        harmed_ns: None,
        at_fault: Vec::new(),
        members: Vec::new(),
        period_ns: (cluster.is_timed && !comparison.episode.is_guideline)
            .then(|| period_ns.clone()),
        recency: recency(comparison, period_ns),
        is_selected: false,
        excess_ns,
        harm_ns: excess_ns.max(nanoseconds(comparison.harm_s(harmed_ns))),
        reach_ns: u64::MAX,
        latency: summary::latency_change(comparison),
        failed: comparison.failed(),
        confidence: Confidence::Possible,
        outcomes: None,
        rejected,
        budgets: budget::budgets(comparison),
        changes: Vec::new(),
        evidence: Vec::new(),
        notes: Vec::new(),
        topic: None,
        help: Vec::new(),
        plot: None,
    }
}

fn recency(comparison: &Comparison<'_>, period_ns: &Period) -> Recency {
    let cluster = comparison.curves.cluster;
    if !cluster.is_timed || comparison.episode.is_guideline {
        return Recency::Past;
    }

    // The samples of a cluster that was removed end before the range does.
    let calm_ns = cluster.sampled_ns.end.saturating_sub(period_ns.end);
    let age_ns = cluster.range_ns.end.saturating_sub(period_ns.end);
    if cluster.has_blind_end() {
        return if age_ns <= JUST_ENDED_NS { Recency::JustEnded } else { Recency::Past };
    }
    match age_ns <= JUST_ENDED_NS.max(comparison.step_ns.saturating_mul(2)) {
        true if calm_ns < comparison.step_ns.max(CALM_MIN_NS) => Recency::Ongoing,
        true => Recency::JustEnded,
        false => Recency::Past,
    }
}

/// Sizes an incident without a time by its cause, since no period ties it to requests.
fn add_own_time(
    incident: &mut MeasuredIncident,
    comparison: &Comparison<'_>,
    candidate: &Candidate<'_>,
) {
    let Some(largest) = candidate.changes.first() else { return };
    if largest.curve.signal.unit != Unit::Seconds {
        return;
    }

    let own_ns = (harm::excess(largest, &comparison.periods_ns).amount * 1e9) as u64;
    incident.excess_ns = incident.excess_ns.max(own_ns);
    incident.harm_ns = incident.harm_ns.max(own_ns);
    let ratio = if incident.is_guideline { GUIDELINE_REQUEST_RATIO } else { REQUEST_RATIO };
    incident.reach_ns = (largest.during * ratio * 1e9) as u64;
}

/// Adds the table of changes, the cited ones and the plot.
fn add_evidence(
    incident: &mut MeasuredIncident,
    comparison: &Comparison<'_>,
    candidate: Option<&Candidate<'_>>,
) {
    let cluster = comparison.curves.cluster;
    if !cluster.name.is_empty() {
        incident.headline += &format!(", in the cluster {}", cluster.name);
    }
    if comparison.episode.is_standing && incident.period_ns.is_some() {
        let note = "this lasts for the whole range; an earlier --since may show when it began";
        incident.notes.push(note.to_owned());
    }

    if incident.failed.is_some_and(|failed| failed > 0) {
        incident.notes.extend(summary::uncounted(comparison.curves, &comparison.periods_ns));
    }

    let deciding = candidate.map(|found| found.changes.clone());
    let deciding = deciding.unwrap_or_else(|| symptom(comparison).into_iter().copied().collect());
    incident.evidence =
        deciding.iter().take(NAMED_MAX).map(|change| cite(comparison, change)).collect();

    let drawn = candidate.and_then(|found| found.rule.plot.as_deref());
    let period_ns = incident.period_ns.clone().unwrap_or(comparison.period_ns());
    incident.plot =
        cluster.is_timed.then(|| plot::of_incident(comparison, &period_ns, &deciding, drawn));

    // Without a baseline nothing has changed, so there is no table for the rule's other conditions.
    if incident.is_guideline || cluster.members.iter().all(|member| member.is_one_dump) {
        let is_needed = |change: &&Compared<'_>| {
            candidate.is_some_and(|found| {
                found
                    .rule
                    .needs
                    .iter()
                    .chain(&found.rule.needs_anywhere)
                    .any(|id| *id == change.curve.signal.id)
            })
        };
        let needed = comparison.changed().filter(is_needed).take(NAMED_MAX);
        incident.evidence.extend(needed.map(|change| cite(comparison, change)));
        return;
    }
    let is_cause =
        |change: &Compared<'_>| candidate.is_some_and(|found| shows_cause(found, change));
    let is_own = |change: &Compared<'_>| {
        candidate.is_some_and(|found| found.rule.signal == change.curve.signal.id)
    };
    let mut changes: Vec<&Compared<'_>> = comparison.changed().collect();
    changes.retain(|change| is_cause(change) || !change.curve.signal.is_auxiliary);
    changes.sort_by_key(|change| (!is_cause(change), !is_own(change)));
    incident.changes =
        changes.iter().map(|change| to_change(comparison, change, is_cause(change))).collect();
    if let Some(plot) = &mut incident.plot {
        plot.changes = plot::of_changes(comparison, &changes, &plot.time_ns);
    }
}

/// Returns the first clause of a rule's headline, with the members at fault.
fn title(candidate: &Candidate<'_>) -> String {
    let clause =
        candidate.rule.headline.split([':', ',', '(']).next().unwrap_or_default().trim_end();
    let has_place = clause.contains("{members}")
        || matches!(candidate.rule.blame, Blame::Leader | Blame::Nobody);
    if has_place { clause.to_owned() } else { format!("{clause} on {{members}}") }
}

/// Replaces the placeholders in a text of a rule.
fn fill(template: &str, comparison: &Comparison<'_>, candidate: &Candidate<'_>) -> String {
    let Some(largest) = candidate.changes.first() else { return String::new() };
    let signal = largest.curve.signal;

    // Without a baseline, "from A to B" is only "B", or the p99 that exceeds its guideline.
    let during = signal.unit.format(largest.during);
    let histogram = comparison.exceeded_histogram(largest.curve);
    let change =
        match (largest.before, histogram.and_then(|own| guidelines::slow_p99(signal, &own))) {
            (Some(before), _) => format!("{} -> {during}", signal.unit.format(before)),
            (None, Some(p99)) => format!("p99 over {}", duration(p99.above_ns)),
            (None, None) => during.clone(),
        };

    // Labels and names are the user's text, and may have braces themselves.
    let mut headline = String::new();
    for part in template.split(['{', '}']) {
        match part {
            "change" => headline += &change,
            "during" => headline += &during,
            "label" => headline += largest.curve.label,
            "members" => headline += &describe(comparison, &candidate.at_fault),
            text => headline += text,
        }
    }
    headline
}

/// Returns the members at fault. Of a link, the peer comes before the member that measured it.
fn suspects(comparison: &Comparison<'_>, candidate: &Candidate<'_>) -> Vec<ArcStr> {
    let link = candidate.changes.first().filter(|change| change.curve.signal.is_link);
    let peer = link.map(|change| change.curve.label_in(comparison.curves.cluster));

    let mut members: Vec<&str> = candidate.members().into_iter().collect();
    members.sort_by_key(|name| Some(*name) != peer);
    members.into_iter().map(ArcStr::from).collect()
}

/// Says what the loss of a member did to the cluster.
fn add_consequence(incident: &mut MeasuredIncident, comparison: &Comparison<'_>) {
    let is_running = |change: &Compared<'_>| {
        !incident.at_fault.contains(&Place::Node(change.curve.member.name.name.to_string()))
    };
    let consequences = [
        (NO_LEADER, Cause::MemberDownNoQuorum, ", and the others had no quorum"),
        (ELECTIONS, Cause::MemberDownElection, ", which caused an election"),
    ];

    // A member that has started counts the leader that it finds as a change.
    let found = consequences.into_iter().find(|(id, ..)| comparison.changes_of(id).any(is_running));
    if let Some((_, cause, text)) = found {
        incident.id = cause;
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

/// Returns whether a change is that of the rule's signal, or one that it needs on the same member.
fn shows_cause(candidate: &Candidate<'_>, change: &Compared<'_>) -> bool {
    let (rule, signal) = (candidate.rule, change.curve.signal);
    let is_needed = (rule.needs.contains(&signal.id) || rule.uses.contains(&signal.id))
        && signal.tier < Tier::Stage;
    candidate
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
    let checks = comparison.of(id).filter(|other| other.is_on(change.curve.member));

    let highest = checks
        .max_by(|one, other| one.during.total_cmp(&other.during))
        .filter(|check| !check.has_changed)?;
    Some(format!("a symptom: device at {}", highest.curve.signal.unit.format(highest.during)))
}

fn describe_change(comparison: &Comparison<'_>, change: &Compared<'_>) -> String {
    let histogram = comparison.exceeded_histogram(change.curve);
    if let Some(text) = histogram.and_then(|own| guidelines::describe(change.curve.signal, &own)) {
        return format!("{} {text}", change.curve.subject(comparison.curves.cluster));
    }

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
        .find(|member| member.is_leader_at(comparison.period_ns().start) == Some(true));
    let is_all = names.len() == members.len() && !comparison.curves.cluster.is_partial;
    match &names[..] {
        [] => "a member".to_owned(),
        [only] if leader.is_some_and(|leader| *leader.name.name == **only) => {
            format!("the leader ({only})")
        }
        [only] => only.clone(),
        [_, _, _, ..] if is_all => "all members".to_owned(),
        [first @ .., last] if names.len() <= NAMED_MAX => {
            format!("{} and {last}", first.join(", "))
        }
        _ => format!("{} and {} more", names[..NAMED_MAX].join(", "), names.len() - NAMED_MAX),
    }
}
