//! Words the headline of a cause in a store, so that it is true of all of its requests.
//!
//! It names every place that has a real part of them, or what those places share. The few requests in
//! other places are counted.

use std::collections::BTreeSet;

use super::cause_totals::{CauseTotals, PlaceTotals};
use crate::requests::explanation::Subject;
use crate::results::cause::CauseId;
use crate::results::figures::count;
use crate::results::place::{Place, list_stores};

/// A place is named from 1/N of the excess time of the first one, as in [`CauseTotals::at_fault`].
const NAMED_DIVISOR: u64 = 5;
/// Maximum number of different verdicts in one headline: what fits two lines.
const MAX_VERDICTS: usize = 2;

/// The requests whose verdicts differ only in their place.
struct Alike<'a> {
    /// The text before and after the place.
    around: (&'a str, &'a str),
    first: &'a PlaceTotals,
    places: Vec<Place>,
}

/// Names the cause, its places, the application's requests that it slows, and the other voters that
/// were missed.
pub(super) fn headline(totals: &CauseTotals, callers: &[String]) -> String {
    let (cause, elsewhere) = describe(totals);
    let slows = match callers {
        [] => String::new(),
        [caller] => format!(", which slows {caller}"),
        [caller, others @ ..] => {
            format!(", which slows {caller} and {}", count(others.len(), "other operation"))
        }
    };

    let mut headline = format!("{cause}{slows}");
    if elsewhere > 0 {
        headline += &format!("; {} on other stores, links or regions", count(elsewhere, "request"));
    }

    // A headline speaks of all requests, so it says how many if they are few.
    let at_fault = totals.at_fault();
    let mut awaited = totals.awaited.clone();
    awaited.retain(|voter, _| {
        !at_fault.iter().any(|place| place.ends().contains(&Place::Store(*voter)))
    });
    let Some(most) = awaited.values().max().copied() else { return headline };

    let voters = list_stores(&Vec::from_iter(awaited.keys().copied()));
    match awaited.len() == 1 && most <= totals.count / NAMED_DIVISOR {
        true => format!(
            "{headline}; in {}, the quorum also waited for {voters}",
            count(most, "request")
        ),
        false => format!("{headline}; the quorum also waited for {voters}"),
    }
}

/// Returns the cause with its places, and the number of requests in other places.
fn describe(totals: &CauseTotals) -> (String, u64) {
    let (groups, at_fault) = (totals.places(), totals.at_fault());
    let Some(main) = groups.first() else { return (String::new(), 0) };

    let (named, others) = split_named(&groups, &at_fault);
    let shared = shared_holdup(&named, &at_fault).or_else(|| shared_fault(main, &at_fault));

    // Links that are listed without a direction stand for both.
    let links = || named.iter().filter_map(|group| group.explanation.at_fault.first());
    let ends =
        |side: usize| links().filter_map(|link| link.ends().get(side)).collect::<BTreeSet<_>>();
    let (from, to) = (ends(0), ends(1));
    let is_undirected = from.len() > 1 && to.len() > 1;
    let is_covered = |place: &Place| {
        at_fault.contains(place)
            || is_undirected
                && place.ends().iter().all(|end| from.contains(end) || to.contains(end))
    };

    let text = shared.unwrap_or_else(|| join(&named, &at_fault));
    let elsewhere =
        others.iter().filter(|group| !group.explanation.at_fault.iter().all(is_covered));
    (text, elsewhere.map(|group| group.count).sum())
}

/// Splits the groups, which are sorted by excess time, into those that a headline names and the others.
/// It names each place at fault, and each other verdict with a real part of the time or of the failures.
fn split_named<'a>(
    groups: &[&'a PlaceTotals],
    at_fault: &[Place],
) -> (Vec<&'a PlaceTotals>, Vec<&'a PlaceTotals>) {
    let least_ns = groups.first().map_or(0, |main| main.excess_ns / NAMED_DIVISOR);
    let failures: u64 = groups.iter().map(|group| group.failed).sum();
    let (mut named, mut others) = (Vec::new(), Vec::new());
    let mut unnamed: Vec<&Place> = at_fault.iter().collect();

    for group in groups {
        let place = group.explanation.at_fault.first();
        let is_needed = place.is_some_and(|place| unnamed.contains(&place));
        let has_part = group.excess_ns > least_ns || group.failed > failures / NAMED_DIVISOR;
        if named.is_empty() || is_needed || has_part {
            unnamed.retain(|other| Some(*other) != place);

            // The sentence of a holdup has all of its stores.
            if group.explanation.holdup().is_some() {
                unnamed.retain(|other| !group.explanation.at_fault.contains(other));
            }
            named.push(*group);
        } else {
            others.push(*group);
        }
    }
    (named, others)
}

/// Describes the holdup of several stores, if all groups have the same.
fn shared_holdup(groups: &[&PlaceTotals], at_fault: &[Place]) -> Option<String> {
    let holdup = groups.first()?.explanation.holdup()?;
    if at_fault.len() < 2 || groups.iter().any(|it| it.explanation.holdup() != Some(holdup)) {
        return None;
    }

    let stores = BTreeSet::from_iter(at_fault.iter().filter_map(Place::store_id));
    Some(holdup.headline(&Vec::from_iter(stores)))
}

/// Describes a fault that one request can have on several stores at once.
fn shared_fault(main: &PlaceTotals, at_fault: &[Place]) -> Option<String> {
    let (names, verdict) = (list(at_fault), &main.explanation);
    match verdict.id {
        _ if at_fault.len() < 2 => None,
        CauseId::DiskSync => Some(format!("slow Raft log fsync on {names}")),
        CauseId::MemberDown => Some(format!("{names} each went down")),
        CauseId::StoreUnreachable => Some(format!("{names} stopped responding")),
        CauseId::Partition if verdict.at_fault.len() < at_fault.len() => {
            Some(partition_sides(at_fault).unwrap_or(format!("network partition {names}")))
        }
        CauseId::Partition => Some(verdict.headline.clone()),
        // Advice of its own means that the verdict names a mechanism, such as packet loss.
        CauseId::QuorumNetwork
            if verdict.chain.is_some() && verdict.help == verdict.id.next_step() =>
        {
            let what = if verdict.at_fault.len() > 1 { "loss or delay" } else { "delay" };
            Some(format!("network {what} {names}"))
        }
        CauseId::QuorumVoter => Some(format!("{names} slow to ack")),
        CauseId::RuntimeStall if verdict.blocker.is_some() && verdict.subject.is_none() => {
            Some(format!("{names} stalled (blocked worker, GC pause or CPU starvation)"))
        }
        _ => None,
    }
}

/// Names the two sides of a partition. One is all that the first store lost, and every link must end in it.
fn partition_sides(links: &[Place]) -> Option<String> {
    let first = links.first()?.ends().first()?;
    let lost = links.iter().map(Place::ends).filter(|ends| ends.contains(first)).flatten();
    let others: BTreeSet<i64> =
        lost.filter(|end| *end != first).filter_map(Place::store_id).collect();

    let mut cut_off = BTreeSet::new();
    for link in links {
        let mut ends =
            link.ends().iter().filter_map(Place::store_id).filter(|id| !others.contains(id));
        let (Some(store), None) = (ends.next(), ends.next()) else { return None };
        cut_off.insert(store);
    }

    let verb = if cut_off.len() == 1 { "was" } else { "were" };
    let [cut_off, others] = [cut_off, others].map(|side| list_stores(&Vec::from_iter(side)));
    Some(format!("network partition: {cut_off} {verb} cut off from {others}"))
}

/// Joins the verdicts of several places. Too many different ones give way to the name of their cause.
fn join(groups: &[&PlaceTotals], at_fault: &[Place]) -> String {
    let mut kinds: Vec<Alike<'_>> = Vec::new();
    for group in groups {
        let (text, place) = (&group.explanation.headline, group.explanation.at_fault.first());
        let around = place.and_then(|place| text.split_once(&place.to_string()));
        let places = Vec::from_iter(place.filter(|_| around.is_some()).cloned());

        let around = around.unwrap_or((text, ""));
        match kinds.iter_mut().find(|kind| kind.around == around) {
            Some(kind) => kind.places.extend(places),
            None => kinds.push(Alike { around, first: group, places }),
        }
    }
    if kinds.len() > MAX_VERDICTS {
        return by_name(groups, at_fault);
    }

    let sentences =
        kinds.iter().map(|Alike { around: (before, after), first, places }| match places.len() {
            0 | 1 => first.explanation.headline.clone(),
            _ => format!("{before}{}{after}", list(places)),
        });
    sentences.collect::<Vec<_>>().join("; ")
}

/// Returns the name of a cause with all of its places, regions and blocking spans.
fn by_name(groups: &[&PlaceTotals], at_fault: &[Place]) -> String {
    let mut text = groups[0].explanation.id.name().to_owned();
    match at_fault.first() {
        Some(Place::Link(_)) => text += &format!(", {}", list(at_fault)),
        Some(_) => text += &format!(" on {}", list(at_fault)),
        None => {}
    }

    let subjects = groups.iter().filter_map(|group| match group.explanation.subject.as_ref()? {
        Subject::Region(region) => Some(format!("region {region}")),
        Subject::Span(name) | Subject::Error(name) => Some(format!("`{name}`")),
        Subject::Holdup(holdup) => Some(holdup.name().to_owned()),
        _ => None,
    });
    let subjects: Vec<String> = subjects.collect::<BTreeSet<_>>().into_iter().collect();
    if subjects.is_empty() { text } else { format!("{text} ({})", subjects.join(", ")) }
}

/// Lists stores, or links by the store that they share.
fn list(places: &[Place]) -> String {
    let ids = |end: &dyn Fn(&Place) -> Option<&Place>| -> Vec<i64> {
        let stores = places.iter().filter_map(|place| end(place)?.store_id());
        stores.collect::<BTreeSet<_>>().into_iter().collect()
    };
    let (from, to) = (ids(&|place| place.ends().first()), ids(&|place| place.ends().get(1)));
    if to.is_empty() {
        return list_stores(&from);
    }
    if from.len() == 1 || to.len() == 1 {
        return format!("from {} to {}", list_stores(&from), list_stores(&to));
    }

    let mut all: Vec<i64> =
        from.into_iter().chain(to).collect::<BTreeSet<_>>().into_iter().collect();
    let is_hub = |id: &i64| places.iter().all(|link| link.ends().contains(&Place::Store(*id)));
    match all.iter().position(is_hub) {
        Some(at) => format!("between store {} and {}", all.remove(at), list_stores(&all)),
        None => format!("among {}", list_stores(&all)),
    }
}

/// Returns the verdict with the most excess time on each place.
pub(super) fn verdicts(totals: &CauseTotals) -> Vec<(Place, String)> {
    let mut verdicts: Vec<(Place, String)> = Vec::new();
    for group in totals.places() {
        let Some(place) = group.explanation.at_fault.first() else { continue };
        if verdicts.iter().all(|(known, _)| known != place) {
            verdicts.push((place.clone(), group.explanation.headline.clone()));
        }
    }
    verdicts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_listed_by_the_store_that_they_share() {
        let listed = |links: &[(i64, i64)]| {
            let link =
                |(from, to): &(i64, i64)| Place::link(Place::Store(*from), Place::Store(*to));
            list(&links.iter().map(link).collect::<Vec<_>>())
        };

        assert_eq!(listed(&[(3, 1), (2, 1)]), "from stores 2 and 3 to store 1");
        assert_eq!(listed(&[(3, 1), (1, 2)]), "between store 1 and stores 2 and 3");
        assert_eq!(listed(&[(3, 1), (1, 3)]), "between store 1 and store 3");
        assert_eq!(listed(&[(1, 2), (3, 4)]), "among stores 1, 2, 3 and 4");
    }
}
