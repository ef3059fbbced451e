//! Chooses the most upstream change that explains an episode, and the members at fault.

use std::collections::BTreeSet;

use raftlens_model::sorting::Order as _;

use super::compare::{Compared, Comparison};
use super::signals::{Blame, Rule};
use crate::results::place::Place;

/// A member shares the blame from this share of the largest change on.
const SHARE_OF_LARGEST: f64 = 0.25;
/// Both ends of a lossy link retransmit about equally. A member with two such links does twice as often.
const SHARE_OF_BUSIEST: f64 = 0.7;

/// A rule whose conditions hold.
pub(super) struct Explanation<'a> {
    pub(super) rule: &'static Rule,
    /// The changes of its signal that meet its conditions, the largest first.
    pub(super) changes: Vec<Compared<'a>>,
    pub(super) at_fault: Vec<Place>,
}

/// Returns the first rule of the store that applies.
pub(super) fn find<'a>(comparison: &Comparison<'a>) -> Option<Explanation<'a>> {
    comparison.curves.table.causes.iter().find_map(|rule| {
        let candidates = comparison.changes_of(&rule.signal).copied();
        let mut changes: Vec<Compared<'a>> =
            candidates.filter(|change| applies(rule, change, comparison)).collect();
        changes.order_by(|one, other| other.size().total_cmp(&one.size()));

        let least = changes.first()?.size() * SHARE_OF_LARGEST;
        changes.retain(|change| change.size() >= least);
        Some(Explanation { rule, at_fault: blame(rule, &changes, comparison), changes })
    })
}

fn applies(rule: &Rule, change: &Compared<'_>, comparison: &Comparison<'_>) -> bool {
    let member = change.curve.member;
    let here = |id: &String| comparison.changes_of(id).any(|other| other.is_on(member));
    let anywhere = |id: &String| comparison.has_changed(id);
    let is_measured = |id: &String| {
        comparison.all.iter().any(|other| other.curve.signal.id == *id && other.is_on(member))
    };

    (rule.labels.is_empty() || rule.labels.iter().any(|label| label == change.curve.label))
        && (rule.needs.is_empty() || rule.needs.iter().any(here))
        && (rule.needs_anywhere.is_empty() || rule.needs_anywhere.iter().any(anywhere))
        && !rule.unless.iter().any(here)
        && !rule.unless_anywhere.iter().any(anywhere)
        && !rule.without.iter().any(is_measured)
        && rule.reach.is_none_or(|reach| change.size() * reach >= comparison.latency_rise_s())
}

fn node(name: &str) -> Place {
    Place::Node(name.to_owned())
}

fn blame(rule: &Rule, changes: &[Compared<'_>], comparison: &Comparison<'_>) -> Vec<Place> {
    let period_ns = &comparison.episode.period_ns;
    match rule.blame {
        Blame::Nobody => Vec::new(),
        Blame::Highest => {
            let names: BTreeSet<&str> =
                changes.iter().map(|change| &*change.curve.member.name.name).collect();
            names.into_iter().map(node).collect()
        }
        Blame::Leader => {
            let members = comparison.curves.cluster.members.iter();
            let leaders =
                members.filter(|member| member.is_leader_at(period_ns.start) == Some(true));
            leaders.map(|leader| node(&leader.name.name)).take(1).collect()
        }
        Blame::Links => blame_links(changes, comparison),
        Blame::Busiest => {
            let events = |change: &Compared<'_>| change.curve.sum_in(period_ns).amount;
            let most = changes.iter().map(events).fold(0.0, f64::max);
            let busiest = changes.iter().filter(|change| events(change) >= most * SHARE_OF_BUSIEST);
            let mut nodes: Vec<Place> =
                busiest.map(|change| node(&change.curve.member.name.name)).collect();

            nodes.order();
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

    let mut ends = links.iter().flat_map(Place::ends).filter(|_| links.len() > 1);
    match ends.find(|end| links.iter().all(|link| link.ends().contains(end))) {
        Some(common) => vec![common.clone()],
        None => links.iter().cloned().collect(),
    }
}
