//! Changes in sentences.

use super::compare::{Moved, Pair, usual_ns};
use super::more_calls::MoreCalls;
use super::steps::{How, OtherSteps};
use super::suspects::Suspect;
use raftlens_model::duration::write_duration;
use raftlens_model::sorting::Order as _;

/// What has this part of the extra time is what got longer.
const MOST: f64 = 0.6;
/// So many pieces are named.
const PIECES_MAX: usize = 4;
/// A piece with less of the extra time of the largest is not named.
const PIECE_MIN: f64 = 0.05;
/// So many calls are named one by one.
const CALLS_MAX: usize = 3;

/// A sentence, and what it rests on.
pub(super) struct Said {
    pub(super) sentence: String,
    pub(super) evidence: Vec<String>,
}

/// `calls to cart take 245 ms more on the way, from every caller; cart itself is as fast as before`.
pub(super) fn suspect(pair: &Pair<'_>, it: &Suspect, when: &str) -> Said {
    let name = match pair.after.workload_name(it.workload) {
        "" => "the service",
        name => name,
    };
    let all_ns = it.all_ns().max(1.0);
    let [own, to_it, from_it] = [it.own_ns, it.to_it_ns, it.from_it_ns].map(|ns| ns / all_ns);
    let workload_of = |operation: u32| pair.after.workload_of(operation);
    let is_to_it = |piece: &&Moved| piece.to.is_some_and(|to| workload_of(to) == it.workload);
    let is_from_it = |piece: &&Moved| piece.to.is_some() && !is_to_it(piece);
    let is_own = |piece: &&Moved| piece.to.is_none();
    let sentence = if own >= MOST {
        let most = it.pieces.iter().find(is_own);
        let operation = most.map_or("", |piece| pair.after.name_of(piece.operation));
        let time = most.map_or(0.0, |piece| piece.more_ns);
        format!("{name} itself takes {} more in each {operation}", duration(time))
    } else if to_it >= MOST {
        let time = mean(it.pieces.iter().filter(is_to_it));
        let own = match own < 0.1 {
            true => format!("; {name} itself is as fast as before"),
            false => format!("; {name} itself is slower, too"),
        };
        let callers = if neighbours(pair, it, true) > 1 { ", from every caller" } else { "" };
        format!("calls to {name} take {} more on the way{callers}{own}", duration(time))
    } else if from_it >= MOST {
        let time = mean(it.pieces.iter().filter(is_from_it));
        format!(
            "the calls that {name} makes take {} more on the way{}: it is slow to send and to receive",
            duration(time),
            if neighbours(pair, it, false) > 1 { ", to whichever service" } else { "" },
        )
    } else {
        let each_ns = all_ns / it.requests.max(1) as f64;
        format!(
            "{name} takes {} more in each request, in itself and on the ways from and to it, as when it \
             lacks processor time or its network is slow",
            duration(each_ns)
        )
    };
    let version = pair.new_version(it.workload).map(|it| match it.before {
        "" => format!(": it is version {} now", it.now),
        before => format!(": it is version {} now, before {before}", it.now),
    });
    let sentence = format!("{when}{sentence}{}", version.unwrap_or_default());
    let most_ns = it.pieces.first().map_or(0.0, Moved::all_ns);
    let pieces = it.pieces.iter().filter(|piece| piece.all_ns() >= most_ns * PIECE_MIN);
    let mut evidence: Vec<String> = pieces.take(PIECES_MAX).map(|it| piece(pair, it)).collect();
    evidence.push(reached(pair, it));
    Said { sentence, evidence }
}

fn mean<'a>(pieces: impl Iterator<Item = &'a Moved>) -> f64 {
    let (mut ns, mut calls) = (0.0, 0.0);
    for piece in pieces {
        ns += piece.more_ns.max(0.0) * piece.calls as f64;
        calls += piece.calls as f64;
    }
    ns / f64::max(calls, 1.0)
}

/// How many services call it, or are called by it, on ways that got longer.
fn neighbours(pair: &Pair<'_>, it: &Suspect, are_callers: bool) -> usize {
    let mut found: Vec<u32> = Vec::new();
    for piece in it.pieces.iter().filter(|piece| piece.longer >= 0.5) {
        let Some(to) = piece.to.map(|to| pair.after.workload_of(to)) else { continue };
        if (to == it.workload) == are_callers {
            found.push(if are_callers { pair.after.workload_of(piece.operation) } else { to });
        }
    }
    found.order();
    found.dedup();
    found.len()
}

/// `POST /cart on the way from web to cart: 4.5 ms, now 248 ms (355 calls)`.
fn piece(pair: &Pair<'_>, it: &Moved) -> String {
    let [before, after] = it.median_ns.map(duration);
    let name = pair.after.name_of(it.operation);
    let service = |operation: u32| pair.after.workload_name(pair.after.workload_of(operation));
    let place = match it.to {
        Some(to) => format!(" on the way from {} to {}", service(it.operation), service(to)),
        None if service(it.operation).is_empty() => " itself".to_owned(),
        None => format!(" in {} itself", service(it.operation)),
    };
    format!(
        "{name}{place}: {after}, before {before} (medians of {} and {} calls)",
        it.calls, it.calls_before
    )
}

/// `415 of 450 requests reach it: 482 ms, before 235 ms`.
fn reached(pair: &Pair<'_>, it: &Suspect) -> String {
    let all = pair.after.count(&pair.after.pieces.all).requests;
    let times = pair.workloads(it.workload).map(|[before, after]| {
        [(&pair.before, before), (&pair.after, after)]
            .map(|(period, of)| duration(usual_ns(&period.of(&of.reaching))))
    });
    let [before, after] = times.unwrap_or_default();
    format!("{} of {all} requests reach it: they take {after}, before {before}", it.requests)
}

/// `ads stops early: 17 % of GetAds end before they call SELECT ads, none did before`.
pub(super) fn steps(pair: &Pair<'_>, it: &OtherSteps, when: &str) -> Said {
    let service = pair.after.workload_name(pair.after.workload_of(it.operation));
    let name = pair.after.name_of(it.operation);
    let counts = &it.counts;
    let part = |with: u64, all: u64| percent(with as f64 / all.max(1) as f64);
    let now = part(counts.slow_with, counts.slow);
    let before = part(counts.others_with, counts.others);
    let mut evidence = vec![format!(
        "{} of {}, before {} of {}",
        counts.slow_with, counts.slow, counts.others_with, counts.others
    )];
    let subject = |verb: &str| match service {
        "" => String::new(),
        service => format!("{service} {verb}: "),
    };
    let sentence = match &it.how {
        How::Fail => format!(
            "{}{now} of {name} fail, and nothing that they call does; {before} did before",
            subject("fails")
        ),
        How::Stop { called, missing } => {
            if !called.is_empty() {
                let called = called.iter().map(|it| pair.after.name_of(*it));
                evidence.push(format!("they still call {}", list(called)));
            }
            let is_way = |to: &u32| {
                let of = pair.before(it.operation);
                let of = of.and_then(|it| pair.before.pieces.operations.get(it as usize));
                of.is_some_and(|of| of.ways.iter().any(|(it, _)| it == to))
            };
            let missing_names = list(missing.iter().map(|it| pair.before.name_of(*it)));
            match missing.iter().all(is_way) {
                true => format!(
                    "{now} of the calls {service} {name} do not arrive at {missing_names}; {before} did \
                     not before"
                ),
                false => format!(
                    "{}{now} of {name} end before they call {missing_names}; {before} did before",
                    subject("stops early")
                ),
            }
        }
    };
    Said { sentence: format!("{when}{sentence}"), evidence }
}

/// `shop calls SELECT price 40 times in each GET /cart, once before: 82 ms more`.
pub(super) fn more_calls(pair: &Pair<'_>, it: &MoreCalls, when: &str) -> Said {
    let service = pair.after.workload_name(pair.after.workload_of(it.operation));
    let [operation, called] = [it.operation, it.called].map(|it| pair.after.name_of(it));
    let time = duration(it.more_ns);
    let times = |count: f64| match count {
        0.0 => "never".to_owned(),
        count if (count - 1.0).abs() < 0.05 => "once".to_owned(),
        count if count < 9.5 => format!("{count:.1} times"),
        count => format!("{count:.0} times"),
    };
    let [before, now] = it.counts.map(times);
    let who = if service.is_empty() { "a request" } else { service };
    let sentence = format!(
        "{when}{who} calls {called} {now} in each {operation}, {before} before: {time} more"
    );
    let evidence = format!("in {} spans, before in {}", it.spans[1], it.spans[0]);
    Said { sentence, evidence: vec![evidence] }
}

fn list<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<&str> = names.collect();
    let more = names.len().saturating_sub(CALLS_MAX);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    let named = names.into_iter().take(CALLS_MAX).collect::<Vec<_>>().join(", ");
    format!("{named}{more}")
}

fn percent(part: f64) -> String {
    match part * 100.0 {
        0.0 => "none".to_owned(),
        percent if percent < 10.0 => format!("{percent:.1} %"),
        percent => format!("{percent:.0} %"),
    }
}

fn duration(ns: f64) -> String {
    // Three digits are more than a comparison of histograms knows.
    write_duration(ns.max(0.0) as u64)
}
