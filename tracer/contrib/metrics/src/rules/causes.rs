//! Finds the changes that meet the conditions of a rule, and the members at fault.

use std::collections::BTreeSet;

use raftlens_analysis::Place;

use super::compare::{Compared, Comparison};
use super::member::Member;
use super::signals::{Blame, RTT, Rule};

/// A member shares the blame from this share of the largest change on.
const SHARE_OF_LARGEST: f64 = 0.25;
/// Both ends of a lossy link retransmit about equally. A member with two such links does twice as often.
const SHARE_OF_BUSIEST: f64 = 0.7;

/// A rule whose conditions hold. It is a cause only if it passes the tests.
#[derive(Clone)]
pub(super) struct Candidate<'a> {
    pub(super) rule: &'static Rule,
    /// The changes of its signal that meet its conditions, the largest first; never empty.
    pub(super) changes: Vec<Compared<'a>>,
    pub(super) at_fault: Vec<Place>,
}

impl Candidate<'_> {
    /// Returns the names of the members in the places at fault.
    pub(super) fn members(&self) -> BTreeSet<&str> {
        let ends = self.at_fault.iter().flat_map(Place::ends);
        ends.filter_map(|end| match end {
            Place::Node(name) => Some(name.as_str()),
            _ => None,
        })
        .collect()
    }
}

/// Returns the candidate of a rule. Changes on the `excluded` members and their links do not count.
pub(super) fn candidate<'a>(
    rule: &'static Rule,
    comparison: &Comparison<'a>,
    excluded: &BTreeSet<&str>,
) -> Option<Candidate<'a>> {
    let is_excluded = |change: &Compared<'_>| {
        let curve = change.curve;
        excluded.contains(&*curve.member.name.name)
            || curve.signal.is_link && excluded.contains(curve.label_in(comparison.curves.cluster))
    };
    let mut changes: Vec<Compared<'a>> = comparison.changes_of(&rule.signal).copied().collect();
    changes.retain(|change| !is_excluded(change) && applies(rule, change, comparison));
    changes.sort_by(|one, other| other.size().total_cmp(&one.size()));

    let least = changes.first()?.size() * SHARE_OF_LARGEST;
    changes.retain(|change| change.size() >= least);
    Some(Candidate { rule, at_fault: blame(rule, &changes, comparison), changes })
}

fn applies(rule: &Rule, change: &Compared<'_>, comparison: &Comparison<'_>) -> bool {
    let member = change.curve.member;
    let here = |id: &String| comparison.changes_of(id).any(|other| other.is_on(member));
    let anywhere = |id: &String| comparison.has_changed(id);

    let is_used = rule.uses.iter().any(here) || rule.uses_anywhere.iter().any(anywhere);
    (rule.labels.is_empty() || rule.labels.iter().any(|label| label == change.curve.label))
        && (rule.needs.is_empty() || rule.needs.iter().any(here))
        && (rule.needs_anywhere.is_empty() || rule.needs_anywhere.iter().any(anywhere))
        && (is_used || !is_use_measured(rule, member, comparison))
        && !rule.unless.iter().any(here)
        && !rule.unless_anywhere.iter().any(anywhere)
        && !rule.without.iter().any(|id| is_measured(id, member, comparison))
}

fn is_measured(id: &str, member: &Member, comparison: &Comparison<'_>) -> bool {
    comparison.of(id).any(|other| other.is_on(member))
}

/// Returns whether a member has the metrics of any resource that a rule's workload uses.
pub(super) fn is_use_measured(rule: &Rule, member: &Member, comparison: &Comparison<'_>) -> bool {
    rule.uses.iter().chain(&rule.uses_anywhere).any(|id| is_measured(id, member, comparison))
}

fn node(name: &str) -> Place {
    Place::Node(name.to_owned())
}

fn blame(rule: &Rule, changes: &[Compared<'_>], comparison: &Comparison<'_>) -> Vec<Place> {
    match rule.blame {
        Blame::Nobody => Vec::new(),
        Blame::Highest => {
            let names: BTreeSet<&str> =
                changes.iter().map(|change| &*change.curve.member.name.name).collect();
            names.into_iter().map(node).collect()
        }
        Blame::Leader => {
            let members = comparison.curves.cluster.members.iter();
            let leaders = members
                .filter(|member| member.is_leader_at(comparison.period_ns().start) == Some(true));
            leaders.map(|leader| node(&leader.name.name)).take(1).collect()
        }
        Blame::Links => blame_links(changes, comparison),
        Blame::Busiest => {
            // A leader sends the most to a lossy follower, but only the links of that one are slow.
            let round_trips: Vec<Compared<'_>> = comparison.changes_of(RTT).copied().collect();
            if let [only @ Place::Node(_)] = &blame_links(&round_trips, comparison)[..] {
                return vec![only.clone()];
            }

            let events = |change: &Compared<'_>| change.curve.sum_in(&comparison.periods_ns).amount;
            let most = changes.iter().map(events).fold(0.0, f64::max);
            let busiest = changes.iter().filter(|change| events(change) >= most * SHARE_OF_BUSIEST);
            let mut nodes: Vec<Place> =
                busiest.map(|change| node(&change.curve.member.name.name)).collect();

            nodes.sort();
            match &nodes[..] {
                [from, to] => vec![Place::link(from.clone(), to.clone())],
                _ => nodes,
            }
        }
    }
}

fn blame_links(changes: &[Compared<'_>], comparison: &Comparison<'_>) -> Vec<Place> {
    let cluster = comparison.curves.cluster;
    let link = |change: &Compared<'_>| {
        Place::link(node(&change.curve.member.name.name), node(cluster.name_of(change.curve.label)))
            .undirected()
    };
    let links: BTreeSet<Place> = changes.iter().map(link).collect();

    // The minority that all of them lead to is the place, such as the members in one zone.
    let ends = common_ends(&links);
    let is_minority = ends.len() == 1 || ends.len() * 2 < cluster.members.len();
    if is_minority && ends.len() < links.len() { ends } else { links.into_iter().collect() }
}

/// Returns few members that every link has as an end: the greedy approximation of a vertex cover.
fn common_ends(links: &BTreeSet<Place>) -> Vec<Place> {
    let (mut open, mut ends): (Vec<&Place>, Vec<Place>) = (links.iter().collect(), Vec::new());
    loop {
        let degree = |end: &&Place| open.iter().filter(|link| link.ends().contains(end)).count();
        let Some(end) = open.iter().copied().flat_map(Place::ends).max_by_key(degree) else {
            break;
        };

        open.retain(|link| !link.ends().contains(end));
        ends.push(end.clone());
    }
    ends.sort();
    ends
}
