//! Properties that requests may have in common, and which of them say the same.

use std::collections::HashSet;

use foldhash::fast::RandomState;

use super::attributes::{AttributeIds, What, least_of};
use super::chance::Counts;
use super::keys::{describes_call, is_of_call, is_of_client, is_of_time, is_port, is_symptom};
use super::totals::{Kept, RequestTotals, STEPS, Steps, from_step};
use raftlens_model::sorting::Order as _;

/// A number must have so many different values for ranges of it to be looked at.
const RANGE_VALUES_MIN: usize = 3;

/// A property of requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Feature {
    /// One of its spans, or where that came from, has this attribute.
    Attribute(u32),
    /// The highest number of a key is in a range, given by the ids of its places.
    Range { ids: Vec<u32>, words: String, is_symptom: bool },
    /// It calls an operation.
    Calls(u32),
}

/// A property with how often slow and other requests have it.
#[derive(Clone, Debug)]
pub(crate) struct Common {
    pub(crate) feature: Feature,
    /// Requests from this step on are slow.
    pub(crate) first: usize,
    pub(crate) counts: Counts,
    /// Whether it tells what became of requests, or which operation they begin with, and not what they
    /// were.
    pub(crate) is_symptom: bool,
}

impl Feature {
    /// Whether a request that was kept has it.
    pub(crate) fn is_of(&self, kept: &Kept) -> bool {
        let has = |id: &u32| kept.attributes.binary_search(id).is_ok();
        match self {
            Feature::Attribute(id) => has(id),
            Feature::Range { ids, .. } => {
                kept.attributes.iter().any(|id| ids.binary_search(id).is_ok())
            }
            Feature::Calls(id) => kept.own_ns.binary_search_by_key(id, |it| it.0).is_ok(),
        }
    }

    /// Whether it tells what became of a request rather than what it was.
    pub(crate) fn is_symptom(&self, all: &AttributeIds) -> bool {
        match self {
            Feature::Attribute(id) => {
                all.get(*id).is_some_and(|(key, _)| is_symptom(all.key_name(key)))
            }
            Feature::Range { is_symptom, .. } => *is_symptom,
            Feature::Calls(_) => true,
        }
    }

    /// `region=eu-2`, `items>=64`.
    pub(crate) fn words(&self, all: &AttributeIds) -> String {
        match self {
            Feature::Attribute(id) => {
                let Some((key, what)) = all.get(*id) else { return String::new() };
                let value = match what {
                    What::Text(text) => text.to_string(),
                    What::Bool(truth) => truth.to_string(),
                    What::Number(number) => number.to_string(),
                    What::Place(place) => number(least_of(*place)),
                };
                format!("{}={value}", all.key_name(key))
            }
            Feature::Range { words, .. } => words.clone(),
            Feature::Calls(_) => String::new(),
        }
    }
}

/// Attributes of calls and of where these ran that the same requests have as call an operation or a
/// service: the only instance of a service is no news beside the service.
pub(crate) fn echoes(totals: &RequestTotals, all: &AttributeIds) -> HashSet<u32, RandomState> {
    let services = (0..)
        .zip(&totals.attributes)
        .filter(|(id, _)| all.get(*id).is_some_and(|(key, _)| is_of_call(all.key_name(key))));
    let calls = services.map(|(_, steps)| steps).chain(&totals.operations);
    let calls: HashSet<&Steps, RandomState> = calls.collect();
    // A flag that makes a service call another one is news, though.
    let is_of_call =
        |id: u32| all.get(id).is_some_and(|(key, _)| describes_call(all.key_name(key)));
    let is_echo = |(id, steps): &(u32, &Steps)| {
        !totals.is_of_root(*id) && is_of_call(*id) && calls.contains(steps)
    };
    (0..).zip(&totals.attributes).filter(is_echo).map(|(id, _)| id).collect()
}

fn number(value: f64) -> String {
    if value.fract() == 0.0 && value.abs() < 1e15 {
        format!("{value:.0}")
    } else {
        format!("{value}")
    }
}

/// How often slow requests, from a step on, and others have what `steps` counts.
pub(crate) fn counts(steps: &Steps, all: &Steps, first: usize) -> Counts {
    let (slow_with, slow) = (from_step(steps, first), from_step(all, first));
    let (with, requests) = (from_step(steps, 0), from_step(all, 0));
    Counts { slow_with, slow, others_with: with - slow_with, others: requests - slow }
}

/// Whether an attribute can be a cause: what counts connections stands for the time, and how long a
/// span took explains nothing.
fn can_explain(all: &AttributeIds, id: u32) -> bool {
    let Some((key, what)) = all.get(id) else { return false };
    let name = all.key_name(key);
    let is_fit = match what {
        What::Place(_) => !is_port(name),
        What::Number(number) => !(all.is_duration(key) || is_port(name) && is_of_client(*number)),
        What::Text(_) | What::Bool(_) => true,
    };
    is_fit && !is_of_time(name) && !all.only_counts_up(key)
}

/// Whether it can, and tells what was asked for.
pub(crate) fn is_asked_for(all: &AttributeIds, id: u32) -> bool {
    let is_of_request = |(key, _): (u32, &What)| !is_symptom(all.key_name(key));
    can_explain(all, id) && all.get(id).is_some_and(is_of_request)
}

/// Calls `look` with every property that was counted.
pub(crate) fn each(
    totals: &RequestTotals,
    all: &AttributeIds,
    mut look: impl FnMut(&Steps, &dyn Fn() -> Feature),
) {
    let mut places: Vec<(u32, i32, u32)> = Vec::new();
    for (id, steps) in (0..).zip(&totals.attributes) {
        match all.get(id) {
            Some(_) if !can_explain(all, id) => {}
            Some((key, What::Place(place))) => places.push((key, *place, id)),
            Some(_) => look(steps, &|| Feature::Attribute(id)),
            None => {}
        }
    }
    places.order();
    for of_key in places.chunk_by(|one, other| one.0 == other.0) {
        let key = of_key.first().map_or(0, |it| it.0);
        if of_key.len() >= RANGE_VALUES_MIN && !all.is_duration(key) {
            ranges(totals, all, of_key, &mut look);
        }
    }
    for (id, steps) in (0..).zip(&totals.operations) {
        look(steps, &|| Feature::Calls(id));
    }
}

/// All ranges of a key's numbers that are open at one end.
fn ranges(
    totals: &RequestTotals,
    all: &AttributeIds,
    places: &[(u32, i32, u32)],
    look: &mut impl FnMut(&Steps, &dyn Fn() -> Feature),
) {
    let mut below = Steps::default();
    let mut above = Steps::default();
    let steps_of = |id: u32| totals.attributes.get(id as usize).copied().unwrap_or_default();
    places.iter().for_each(|(.., id)| add(&mut above, &steps_of(*id), 1));
    let made = |ids: &[(u32, i32, u32)], sign: &str, from: i32| {
        let name = all.key_name(places.first().map_or(0, |it| it.0));
        let mut ids: Vec<u32> = ids.iter().map(|(.., id)| *id).collect();
        ids.sort_unstable();
        let words = format!("{name}{sign}{}", number(least_of(from)));
        Feature::Range { ids, words, is_symptom: is_symptom(name) }
    };
    for at in 1..places.len() {
        let (_, _, id) = places[at - 1];
        let steps = steps_of(id);
        add(&mut below, &steps, 1);
        add(&mut above, &steps, -1);
        let from = places[at].1;
        look(&above, &|| made(&places[at..], ">=", from));
        look(&below, &|| made(&places[..at], "<", from));
    }
}

fn add(sums: &mut Steps, steps: &Steps, sign: i64) {
    for at in 0..STEPS {
        sums[at] = (i64::from(sums[at]) + sign * i64::from(steps[at])) as u32;
    }
}

/// How alike two properties are, and how often requests have the second one that do not have the
/// first.
pub(crate) struct Overlap {
    /// Requests that have both, as a part of those that have one.
    pub(crate) both: f64,
    /// Among those without the first.
    pub(crate) rest: Counts,
}

/// Which of the requests that were kept have a property, step by step.
pub(crate) fn marks(totals: &RequestTotals, feature: &Feature) -> Vec<bool> {
    let kept = totals.samples.iter().flat_map(|sample| &sample.kept);
    let Feature::Range { ids, .. } = feature else {
        return kept.map(|kept| feature.is_of(kept)).collect();
    };
    // A range may have thousands of places, too many to search for each attribute of each request.
    let mut is_in = vec![false; ids.last().map_or(0, |last| *last as usize + 1)];
    ids.iter().for_each(|id| is_in[*id as usize] = true);
    kept.map(|kept| kept.attributes.iter().any(|id| is_in.get(*id as usize) == Some(&true)))
        .collect()
}

/// Compares two properties by the requests that were kept.
pub(crate) fn overlap(
    totals: &RequestTotals,
    first: usize,
    known: &[bool],
    new: &[bool],
) -> Overlap {
    let (mut both, mut any) = (0.0, 0.0);
    let mut rest = Counts { slow_with: 0, slow: 0, others_with: 0, others: 0 };
    let mut at = 0;
    for (step, sample) in totals.samples.iter().enumerate() {
        let weight = sample.weight();
        for _ in &sample.kept {
            let (known, new) = (known[at], new[at]);
            both += if known && new { weight } else { 0.0 };
            any += if known || new { weight } else { 0.0 };
            if !known {
                let (with, all) = match step >= first {
                    true => (&mut rest.slow_with, &mut rest.slow),
                    false => (&mut rest.others_with, &mut rest.others),
                };
                *with += u64::from(new);
                *all += 1;
            }
            at += 1;
        }
    }
    Overlap { both: if any > 0.0 { both / any } else { 0.0 }, rest }
}
