//! Words the headline of a fault in a store: one clause, with every store or link at fault.

use std::collections::BTreeSet;

use super::cause_totals::{CauseTotals, PlaceTotals};
use crate::requests::chain::LEADER_TRANSFER;
use crate::requests::explanation::{Explanation, Subject};
use crate::results::cause::Cause;
use crate::results::figures::count;
use crate::results::links::LinkSet;
use crate::results::place::{Place, list_stores};

/// Maximum length of a headline, in characters: one line of a terminal, and of a picture's title.
const MAX_CHARS: usize = 80;

/// Names the cause and its places, in the most specific words that fit. `groups` descend by excess time.
pub(super) fn headline(cause: Cause, groups: &[&PlaceTotals], at_fault: &[Place]) -> String {
    let verdicts = main_verdicts(groups, at_fault);
    let Some(main) = verdicts.first() else { return String::new() };

    if let Some(text) = several_transfers(groups) {
        return text;
    }

    if let Some(text) = of_several_stores(cause, groups).filter(|_| at_fault.is_empty()) {
        return text;
    }

    // The sentence on a lost ReadIndex has no room for the links of a wider fault.
    let is_partial = main.cause == Cause::ReadIndexLate && cause != main.cause;
    let own_words = if is_partial { None } else { in_own_words(&verdicts, at_fault) };

    let named = by_name(if is_partial { cause } else { main.cause }, at_fault);
    let candidates = [own_words, with_subjects(&named, &verdicts), Some(named)];
    let fitting = candidates.into_iter().flatten().find(|text| text.chars().count() <= MAX_CHARS);

    fitting.unwrap_or_else(|| {
        let stores = BTreeSet::from_iter(at_fault.iter().flat_map(Place::ends));
        format!("{} on {}", main.cause.traced_name(), count(stores.len(), "store"))
    })
}

/// Describes leader transfers to more than one store, of which a verdict names only its own.
fn several_transfers(groups: &[&PlaceTotals]) -> Option<String> {
    let mut targets = BTreeSet::new();
    for group in groups {
        let verdict = &group.explanation;
        let fault = &verdict.chain.as_ref()?.fault;
        match verdict.subject {
            Some(Subject::Store(store)) if fault.name == LEADER_TRANSFER => targets.insert(store),
            _ => return None,
        };
    }

    let text = format!("leader transfers to {}", list_stores(&Vec::from_iter(targets.clone())));
    (targets.len() > 1 && text.chars().count() <= MAX_CHARS).then_some(text)
}

/// Describes errors that each name the store that returned them, if there are several such stores. Their
/// sentence holds for all only if it differs in nothing else.
fn of_several_stores(cause: Cause, groups: &[&PlaceTotals]) -> Option<String> {
    if !matches!(cause, Cause::Refused | Cause::StaleLeader | Cause::NoLeader) {
        return None;
    }

    let (mut stores, mut sentences) = (BTreeSet::new(), BTreeSet::new());
    for verdict in groups.iter().map(|group| &group.explanation) {
        let Some(Subject::Store(store)) = verdict.subject else { continue };
        stores.insert(store);
        sentences.insert(verdict.headline.split_once(&format!("store {store}")));
    }
    if stores.len() < 2 {
        return None;
    }

    let names = list_stores(&Vec::from_iter(stores));
    let shared = match Vec::from_iter(sentences)[..] {
        [Some((before, after))] => Some(format!("{before}{names}{after}")),
        _ => None,
    };
    let shared = shared.filter(|text| text.chars().count() <= MAX_CHARS);
    Some(shared.unwrap_or_else(|| format!("{} on {names}", cause.traced_name())))
}

/// Returns the verdict with the most excess time, and the same for each place at fault that it lacks.
fn main_verdicts<'a>(groups: &[&'a PlaceTotals], at_fault: &[Place]) -> Vec<&'a Explanation> {
    let mut unnamed = BTreeSet::from_iter(at_fault.iter().map(Place::undirected));
    let mut verdicts = Vec::new();

    for group in groups {
        let before = unnamed.len();
        for place in &group.explanation.at_fault {
            unnamed.remove(&place.undirected());
        }
        if verdicts.is_empty() || unnamed.len() < before {
            verdicts.push(&group.explanation);
        }
    }
    verdicts
}

/// Returns the sentence of some verdicts with all places, unless they differ in more than their places.
fn in_own_words(verdicts: &[&Explanation], at_fault: &[Place]) -> Option<String> {
    let main = verdicts[0];
    if let Some(text) = shared_fault(verdicts, at_fault) {
        return Some(text);
    }

    let around = |verdict: &'_ Explanation| -> Option<(String, String)> {
        let (before, after) = verdict.headline.split_once(&list(&verdict.at_fault)?)?;
        Some((before.to_owned(), after.to_owned()))
    };
    match around(main) {
        Some(words) if verdicts.iter().all(|other| around(other).as_ref() == Some(&words)) => {
            Some(format!("{}{}{}", words.0, list(at_fault)?, words.1))
        }
        None if verdicts.len() == 1 => Some(main.headline.clone()),
        _ => None,
    }
}

/// Describes a fault whose words change with the number of its places.
fn shared_fault(verdicts: &[&Explanation], at_fault: &[Place]) -> Option<String> {
    let main = verdicts[0];
    if main.cause == Cause::Partition {
        let was_cut_off = main.chain.as_ref().map(|chain| chain.fault.store);
        let links = Some(LinkSet::new(at_fault)).filter(|links| !links.is_empty())?;
        return Some(links.describe_partition(was_cut_off));
    }

    let stores = Vec::from_iter(store_ids(at_fault));
    if stores.len() < 2 {
        return None;
    }
    if let Some(holdup) = main.holdup() {
        let is_shared = verdicts.iter().all(|other| other.holdup() == Some(holdup));
        return is_shared.then(|| holdup.headline(&stores));
    }

    let names = list_stores(&stores);
    match main.cause {
        Cause::DiskSync => Some(format!("slow Raft log fsync on {names}")),
        Cause::MemberDown if verdicts.len() == stores.len() => {
            Some(format!("{names} each went down"))
        }
        // A voter that was silent beside one that was down need not have been down itself.
        Cause::MemberDown | Cause::StoreUnreachable => Some(format!("{names} stopped responding")),
        Cause::QuorumVoter => Some(format!("{names} slow to ack")),
        Cause::RuntimeStall if main.blocker.is_some() && main.subject.is_none() => {
            Some(format!("{names} stalled (blocked worker, GC pause or CPU starvation)"))
        }
        _ => None,
    }
}

/// Returns the name of a cause with all of its places.
fn by_name(cause: Cause, at_fault: &[Place]) -> String {
    let name = cause.traced_name();
    match list(at_fault) {
        Some(links) if matches!(at_fault[0], Place::Link(_)) => format!("{name} {links}"),
        Some(stores) => format!("{name} on {stores}"),
        None => name.to_owned(),
    }
}

/// Adds the regions, blocking spans and holdups of some verdicts to a headline, if they have any.
fn with_subjects(headline: &str, verdicts: &[&Explanation]) -> Option<String> {
    let subjects = verdicts.iter().filter_map(|verdict| match verdict.subject.as_ref()? {
        Subject::Region(region) => Some(format!("region {region}")),
        Subject::Span(name) | Subject::Error(name) => Some(format!("`{name}`")),
        Subject::Holdup(holdup) => Some(holdup.name().to_owned()),
        _ => None,
    });

    let subjects = Vec::from_iter(BTreeSet::from_iter(subjects));
    (!subjects.is_empty()).then(|| format!("{headline} ({})", subjects.join(", ")))
}

fn store_ids(places: &[Place]) -> BTreeSet<i64> {
    places.iter().filter_map(Place::store_id).collect()
}

/// Lists links or else stores, if there are any.
fn list(places: &[Place]) -> Option<String> {
    let links = LinkSet::new(places);
    if !links.is_empty() {
        return Some(links.describe());
    }

    let stores = Vec::from_iter(store_ids(places));
    (!stores.is_empty()).then(|| list_stores(&stores))
}

/// Returns the verdict with the most excess time on each store.
pub(super) fn verdicts(totals: &CauseTotals) -> Vec<(Place, String)> {
    let mut verdicts: Vec<(Place, String)> = Vec::new();
    for group in totals.places() {
        let Some(place @ Place::Store(_)) = group.explanation.at_fault.first() else { continue };
        if verdicts.iter().all(|(known, _)| known != place) {
            verdicts.push((place.clone(), group.explanation.headline.clone()));
        }
    }
    verdicts
}
