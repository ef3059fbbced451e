//! Who calls whom, and which part of that changed: what a picture of a change needs.

use std::collections::BTreeMap;

use serde::Serialize;

use super::Named;
use super::compare::{Moved, Pair, Period};
use super::suspects::Suspect;
use raftlens_model::sorting::Order as _;

const NS_PER_S: u64 = 1_000_000_000;
/// So many different calls are named, those that are made most often.
const CALLS_MAX: usize = 400;

/// Calls between two services; in an input with one service, between two of its operations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct CallsBetween {
    /// Who calls.
    pub from: String,
    /// Who is called.
    pub to: String,
    /// How often.
    pub calls: u64,
}

/// When something changed, and which parts of requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Changed {
    /// When it began, in nanoseconds since the Unix epoch, if that was found in the input itself.
    pub since_ns: Option<u64>,
    /// When it was over, if it was.
    pub until_ns: Option<u64>,
    /// What takes longer, the part with the most extra time first.
    pub parts: Vec<ChangedPart>,
}

impl Changed {
    /// `since 14:02:10 UTC`, if that was found in the input itself.
    pub fn when(&self) -> Option<String> {
        let since = clock(self.since_ns?);
        Some(match self.until_ns {
            Some(until_ns) => format!("from {since} to {} UTC", clock(until_ns)),
            None => format!("since {since} UTC"),
        })
    }
}

/// The time of the day, in UTC.
fn clock(epoch_ns: u64) -> String {
    let second = epoch_ns / NS_PER_S % 86_400;
    format!("{:02}:{:02}:{:02}", second / 3_600, second / 60 % 60, second % 60)
}

/// A part of requests that takes longer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ChangedPart {
    /// The service; of a call the one that makes it.
    pub service: String,
    /// The operation.
    pub operation: String,
    /// The called service, if it is the way to that one.
    pub to: Option<String>,
    /// How much longer each call takes, in nanoseconds.
    pub more_ns: u64,
    /// How many calls there were.
    pub calls: u64,
}

/// The pieces of a suspect that got longer.
pub(super) fn parts(pair: &Pair<'_>, suspect: &Suspect) -> Vec<ChangedPart> {
    let service =
        |operation: u32| pair.after.workload_name(pair.after.workload_of(operation)).to_owned();
    let part = |it: &Moved| ChangedPart {
        service: service(it.operation),
        operation: pair.after.name_of(it.operation).to_owned(),
        to: it.to.map(service),
        more_ns: it.more_ns.max(0.0) as u64,
        calls: it.calls,
    };
    suspect.pieces.iter().filter(|it| it.all_ns() > 0.0).map(part).collect()
}

/// Who calls whom, the most frequent calls first.
pub(super) fn calls_between(of: Named<'_>) -> Vec<CallsBetween> {
    let period = Period::whole(of.pieces, of.names);
    let has_services = of.pieces.workloads.len() > 1;
    let place = |operation: u32| match has_services {
        true => period.workload_name(period.workload_of(operation)),
        false => period.name_of(operation),
    };
    let mut sums: BTreeMap<(&str, &str), u64> = BTreeMap::new();
    let mut add = |from: u32, to: u32, calls: u64| {
        let ends = (place(from), place(to));
        if ends.0 != ends.1 {
            *sums.entry(ends).or_default() += calls;
        }
    };
    for (operation, of) in (0..).zip(&of.pieces.operations) {
        for steps in &of.steps {
            let calls = period.count(&steps.seen).calls;
            steps.called.iter().for_each(|called| add(operation, *called, calls));
        }
        // Of a client the steps are not kept.
        let ways = of.ways.iter().filter(|_| of.steps.is_empty());
        ways.for_each(|(to, way)| add(operation, *to, period.count(way).calls));
    }
    let made = |((from, to), calls): ((&str, &str), u64)| CallsBetween {
        from: from.to_owned(),
        to: to.to_owned(),
        calls,
    };
    let mut found: Vec<CallsBetween> = sums.into_iter().map(made).collect();
    found.order_by_key(|it| std::cmp::Reverse(it.calls));
    found.truncate(CALLS_MAX);
    found
}
