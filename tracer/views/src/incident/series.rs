//! The lanes of a cluster whose metrics have time: each has the signal that decided the cause.

use raftlens_analysis::internal::results::{MemberEvents, Plot};
use raftlens_analysis::internal::stats::periods;
use raftlens_analysis::{Analysis, Change, Finding, Place};

use super::list::IncidentList;
use super::model::{Incident, Lane, Mark, MarkKind, Overview, OverviewPlot};

/// Replaces the period and the lanes of a timeline with those of a plot. Logged requests and lines
/// stay on it.
pub(super) fn draw(incident: &mut Incident, plot: &Plot, finding: Option<&Finding>) {
    let mut logged = std::mem::take(&mut incident.lanes);
    incident.time_ns = plot.time_ns.clone();
    incident.latency.clone_from(&plot.latency);
    incident.signal.clone_from(&plot.signal);

    for requests in &mut incident.requests {
        requests.dots.retain(|dot| plot.time_ns.contains(&dot.time_ns.start));
    }
    incident.requests.retain(|requests| !requests.dots.is_empty());
    incident.notes.clear();
    if !incident.requests.is_empty() && plot.latency.is_some() {
        incident
            .notes
            .push("Lines are means between two scrapes; dots are single requests.".to_owned());
    }

    for member in &plot.members {
        let of_log = logged.iter_mut().find(|lane| lane.name == member.name);
        let marks = of_log.map(|lane| std::mem::take(&mut lane.marks)).unwrap_or_default();
        incident.lanes.push(lane(member, marks, plot, finding));
    }
}

/// Returns the whole range around the finding with this index, unless its own plot shows all of that.
pub(super) fn overview(analysis: &Analysis, index: usize) -> Option<Overview> {
    let own = analysis.report().findings.get(index)?.store().measured.as_ref()?;
    let lists = IncidentList::all(analysis);
    let list = lists
        .iter()
        .find(|list| list.incidents.iter().any(|listed| listed.finding == Some(index)))?;

    let drawn_ns = &own.plot.as_ref()?.time_ns;
    if list.incidents.len() == 1
        && periods::overlap(drawn_ns, &list.period_ns) == periods::length(&list.period_ns)
    {
        return None;
    }

    let mut incidents: Vec<_> =
        list.incidents.iter().map(|listed| (listed.period_ns.clone(), listed.label)).collect();
    incidents.sort_by_key(|(period_ns, label)| {
        (Some(period_ns), *label) != (own.period_ns.as_ref(), own.id.as_str())
    });
    let plot = OverviewPlot::Series(list.plot()?.clone());
    Some(Overview { time_ns: list.period_ns.clone(), plot, incidents })
}

fn lane(
    member: &MemberEvents,
    mut marks: Vec<Mark>,
    plot: &Plot,
    finding: Option<&Finding>,
) -> Lane {
    // A log has the exact time of an election.
    let is_line = |mark: &Mark| matches!(mark.kind, MarkKind::Event | MarkKind::Election);
    marks.retain(|mark| is_line(mark) && plot.time_ns.contains(&mark.time_ns.start));
    if marks.iter().all(|mark| mark.kind != MarkKind::Election) {
        let election = |ns: &u64| Mark {
            label: "new leader".to_owned(),
            ..Mark::new(*ns..*ns, MarkKind::Election)
        };
        marks.extend(member.elected_ns.iter().map(election));
    }
    marks.extend(
        member
            .failures_ns
            .iter()
            .map(|period| Mark::new(period.end..period.end, MarkKind::Failure)),
    );

    let mut unobserved = member.down_ns.clone();
    periods::merge(&mut unobserved);

    let place = Place::Node(member.name.clone());
    let role = member.is_leader.map(|is_leader| if is_leader { "leader" } else { "follower" });
    Lane {
        name: member.name.clone(),
        role: role.unwrap_or_default().to_owned(),
        fault: finding.map(|finding| fault(finding, &place)).unwrap_or_default(),
        place: Some(place),
        marks,
        unobserved,
        ..Lane::default()
    }
}

/// Says what is wrong with a member; empty if it is not at fault.
fn fault(finding: &Finding, place: &Place) -> String {
    // A cause without a place, such as the quota, lies with each member that shows it.
    let own = finding
        .store()
        .changes
        .iter()
        .filter(|change| change.is_cause && Place::Node(change.member.clone()) == *place);
    let is_at_fault = match finding.at_fault.is_empty() {
        true => own.clone().next().is_some(),
        false => finding.at_fault.iter().flat_map(Place::ends).any(|end| end == place),
    };
    if !is_at_fault {
        return String::new();
    }

    // Logs have explained a symptom in the metrics.
    if finding
        .store()
        .measured
        .as_ref()
        .is_some_and(|incident| Some(incident.id.nearest()) != finding.cause)
    {
        return finding.headline.clone();
    }

    let describe = |change: &Change| {
        let before = change.before.map(|before| format!("{} -> ", change.unit.format(before)));
        format!(
            "{} {}{}",
            change.signal,
            before.unwrap_or_default(),
            change.unit.format(change.during)
        )
    };
    let changes: Vec<String> = own.take(2).map(describe).collect();
    format!("{}: {}", finding.label, changes.join("; ")).trim_end_matches([':', ' ']).to_owned()
}
