//! Where the extra time of slow requests goes: into patterns, or into one operation.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::{CHANCE, Look, Ranked, Reason, ReasonKind, SLOW_MIN, Who};
use crate::explain::requests::chance::{Counts, ln_at_least};
use crate::explain::requests::features::{Feature, counts, is_asked_for};
use crate::explain::requests::patterns::Pattern;
use crate::explain::requests::totals::{OfPattern, STEPS, from_step};
use crate::explain::requests::words;
use raftlens_model::sorting::Order as _;

/// A pattern must account for so much of the extra time.
const PATTERN_MIN: f64 = 0.3;
/// And an operation, to be where it goes.
const OPERATION_MIN: f64 = 0.5;
/// A slow request is slow in an operation that has so much of its extra time.
const IN_ONE_MIN: f64 = 0.5;
/// A pattern that most requests of an operation show must take so much of their time.
pub(super) const ALWAYS_MIN: f64 = 0.4;
/// A way that few requests go must take so many times as long as the work at its end.
const WAY_TIMES: u64 = 3;
/// And longer than any client needs to send a call in one data centre.
const WAY_MIN_NS: u64 = 20_000_000;

/// The slow one of many calls is named by what it has alone in this part of the requests.
const MARK_MIN: f64 = 0.5;
/// Pauses at random hit no more than this part of the requests.
const PAUSES_MAX: f64 = 0.02;

impl Look<'_> {
    /// How much longer the slow requests took together than others of their operation.
    fn extra_ns(&self, first: usize) -> f64 {
        self.totals.roots.values().map(|it| extra(&it.ns, &it.requests, first, it.median_ns)).sum()
    }

    /// Patterns that account for the extra time of slow requests.
    pub(super) fn patterns(&self, first: usize) -> Vec<Ranked> {
        let extra_ns = self.extra_ns(first);
        let limit = CHANCE.ln() - (self.totals.patterns.len().max(1) as f64).ln();
        let mut found = Vec::new();
        for (id, ((pattern, operation, _), of_pattern, wait)) in (0..).zip(&self.totals.patterns) {
            let counts = counts(&of_pattern.requests, &self.totals.all, first);
            let mean = |ns: u64, count: u64| ns as f64 / count.max(1) as f64;
            let [others_ns, slow_ns] = split(&of_pattern.ns, first);
            let more = mean(slow_ns, counts.slow) - mean(others_ns, counts.others);
            let share = more * counts.slow as f64 / extra_ns.max(1.0);
            let is_clear = counts.slow_with >= SLOW_MIN.min(3) && counts.ln_chance() < limit;
            let is_rare =
                (counts.slow_with as f64) < PAUSES_MAX * from_step(&self.totals.all, 0) as f64;
            let is_pause = *pattern == Pattern::OneSlowOfMany
                && is_rare
                && self.may_be_pauses(*operation, (counts.slow_with, counts.slow));
            let is_usual = *pattern == Pattern::DelayedAcknowledgement;
            if share < PATTERN_MIN || !is_clear || is_pause || is_usual {
                continue;
            }
            let what = (self.name_of)(*operation);
            let (mut sentence, evidence) = words::pattern(*pattern, &what, of_pattern, wait, first);
            if let Some(mark) = self.mark_of(of_pattern) {
                sentence = format!("{sentence}: {mark}");
            }
            let evidence = [words::counts(&counts)].into_iter().chain(evidence).collect();
            let traces = of_pattern.examples.iter().map(|(_, id)| id.to_string()).collect();
            let kind = ReasonKind::Pattern(*pattern);
            let reason = Reason::new((kind, what), share, &counts, sentence, evidence, traces);
            found.push(Ranked::new(reason, false, Who::Show(id)));
        }
        strongest_of_each(found)
    }

    /// Delayed acknowledgements, if requests wait longer for them than for all else that varies.
    pub(super) fn acknowledgements(&self, extra_ns: f64) -> Option<Ranked> {
        let all_ns = self.totals.acknowledged_ns as f64;
        let share = all_ns / (extra_ns + all_ns).max(1.0);
        let pattern = Pattern::DelayedAcknowledgement;
        let known = (0..).zip(&self.totals.patterns);
        let of_it = known.filter(|(_, ((of, ..), ..))| *of == pattern);
        let most = of_it.max_by_key(|(_, (_, it, _))| it.ns.iter().sum::<u64>())?;
        let (id, ((_, operation, _), of_pattern, wait)) = most;
        if share < OPERATION_MIN {
            return None;
        }
        let what = (self.name_of)(*operation);
        let (sentence, _) = words::pattern(pattern, &what, of_pattern, wait, 0);
        let with = from_step(&of_pattern.requests, 0);
        let all = self.totals.requests_of(*operation);
        let counts = Counts { slow_with: 0, slow: 0, others_with: with, others: all };
        let evidence = vec![words::always(&what, with, all, share)];
        let traces = of_pattern.examples.iter().map(|(_, id)| id.to_string()).collect();
        let about = (ReasonKind::Pattern(pattern), what);
        let reason = Reason::new(about, share, &counts, sentence, evidence, traces);
        Some(Ranked::new(reason, false, Who::Show(id)))
    }

    /// What the slow one of many calls mostly has alone.
    fn mark_of(&self, of_pattern: &OfPattern) -> Option<String> {
        let is_told = |id: &u32| is_asked_for(self.attributes, *id);
        let marks = of_pattern.marks.iter().filter(|(id, _)| is_told(id));
        let (id, count) = marks.max_by_key(|(id, count)| (**count, Reverse(**id)))?;
        let all: u32 = of_pattern.roots.values().map(|(requests, _)| *requests).sum();
        let words = Feature::Attribute(*id).words(self.attributes);
        (f64::from(*count) >= f64::from(all) * MARK_MIN)
            .then(|| format!("{words} in {count} of {all}"))
    }

    /// The operation that most of the extra time of slow requests is in, if there is one.
    pub(super) fn slow_operation(&self, first: usize) -> Option<Ranked> {
        let totals = self.totals;
        let extra_ns = self.extra_ns(first);
        let mut by_operation: BTreeMap<u32, f64> = BTreeMap::new();
        for ((root, operation), ns) in &totals.own_ns {
            let Some(of_root) = totals.roots.get(root) else { continue };
            *by_operation.entry(*operation).or_default() += extra(ns, &of_root.requests, first, 0);
        }
        let most = by_operation.into_iter().max_by(|a, b| a.1.total_cmp(&b.1).then(b.0.cmp(&a.0)));
        let (operation, more_ns) = most?;
        let share = more_ns / extra_ns.max(1.0);
        if share < OPERATION_MIN {
            return None;
        }
        // A few very slow ones may be there by chance: most of them must be slow in the same place.
        if !self.is_in_most(operation, first) {
            return None;
        }
        let steps = totals.operations.get(operation as usize).copied().unwrap_or_default();
        let counts = counts(&steps, &totals.all, first);
        let what = (self.name_of)(operation);
        let each_ns = (more_ns / counts.slow.max(1) as f64) as u64;
        let sentence = words::slow_operation(&what, share, each_ns);
        let mut slowest: Vec<(u64, String)> = Vec::new();
        for kept in totals.samples[first..].iter().flat_map(|it| &it.kept) {
            if let Ok(at) = kept.own_ns.binary_search_by_key(&operation, |it| it.0) {
                slowest.push((kept.own_ns[at].1, kept.trace_id.to_string()));
            }
        }
        slowest.order_by(|a, b| b.cmp(a));
        let traces = slowest.into_iter().take(3).map(|(_, id)| id).collect();
        let evidence = vec![words::counts(&counts)];
        let kind = ReasonKind::SlowOperation;
        let reason = Reason::new((kind, what), share, &counts, sentence, evidence, traces);
        Some(Ranked::new(reason, false, Who::Have(Feature::Calls(operation))))
    }

    /// Whether an operation has half of the extra time in most slow requests.
    fn is_in_most(&self, operation: u32, first: usize) -> bool {
        let totals = self.totals;
        let (mut with, mut all) = (0.0, 0.0);
        let (mut kept_with, mut kept_all) = (0, 0);
        for sample in &totals.samples[first..] {
            for kept in &sample.kept {
                let Some(of_root) = totals.roots.get(&kept.root) else { continue };
                let others = from_step(&of_root.requests, 0) - from_step(&of_root.requests, first);
                let usual = |ns: &[u64; STEPS]| split(ns, first)[0] as f64 / others.max(1) as f64;
                let own = kept.own_ns.binary_search_by_key(&operation, |it| it.0);
                let own_ns = own.map_or(0, |at| kept.own_ns[at].1) as f64;
                let usual_ns = totals.own_ns.get(&(kept.root, operation)).map_or(0.0, usual);
                let extra_ns = kept.duration_ns as f64 - usual(&of_root.ns);
                (all, kept_all) = (all + sample.weight(), kept_all + 1);
                if own_ns - usual_ns >= extra_ns * IN_ONE_MIN {
                    (with, kept_with) = (with + sample.weight(), kept_with + 1);
                }
            }
        }
        kept_with >= SLOW_MIN
            && with >= all * OPERATION_MIN
            && !self.may_be_pauses(operation, (kept_with, kept_all))
    }

    /// Whether pauses at random explain that so many of the slow requests are slow in an operation: a
    /// pause may hit any span, and so most often one of an operation that has many.
    fn may_be_pauses(&self, operation: u32, slow: (u64, u64)) -> bool {
        let spans = self.totals.spans.get(operation as usize).copied().unwrap_or(0);
        let by_chance = spans as f64 / self.totals.all_spans.max(1) as f64;
        ln_at_least(slow, by_chance) >= CHANCE.ln()
    }

    /// Patterns that most requests of an operation show, and that take most of their time.
    pub(super) fn always(&self, found: &[Ranked]) -> Vec<Ranked> {
        let mut always = Vec::new();
        for (id, ((pattern, operation, _), of_pattern, _)) in (0..).zip(&self.totals.patterns) {
            let can_be_always = matches!(
                pattern,
                Pattern::RepeatedCalls
                    | Pattern::Retries
                    | Pattern::OnTheWay
                    | Pattern::Queue
                    | Pattern::BetweenMessages
            );
            let what = (self.name_of)(*operation);
            let kind = ReasonKind::Pattern(*pattern);
            let is_told = found.iter().any(|it| it.reason.kind == kind && it.reason.what == what);
            if !can_be_always || is_told {
                continue;
            }
            let before = always.len();
            for (root, (with, ns)) in &of_pattern.roots {
                let Some(of_root) = self.totals.roots.get(root) else { continue };
                let all_ns: u64 = of_root.ns.iter().sum();
                let most = Most {
                    with: u64::from(*with),
                    requests: from_step(&of_root.requests, 0),
                    share: *ns as f64 / all_ns.max(1) as f64,
                };
                if most.is_always() {
                    let place = (self.name_of)(*root);
                    let who = Who::AlwaysShow { pattern: id, root: *root };
                    always.push(self.most(id, &place, &most, who));
                }
            }
            if always.len() == before && *pattern == Pattern::OnTheWay {
                always.extend(self.always_on_the_way(id, of_pattern));
            }
        }
        strongest_of_each(always)
    }

    /// A way that takes most of the time of the requests that go it, if these are few.
    fn always_on_the_way(&self, id: u32, found: &OfPattern) -> Option<Ranked> {
        let of_all: u64 = self.totals.roots.values().flat_map(|it| &it.ns).sum();
        let ns: u64 = found.ns.iter().sum();
        let with = from_step(&found.requests, 0);
        let called = found.called.iter().map(|it| self.totals.requests_of(*it)).sum::<u64>();
        let most = Most { with, requests: called.max(with), share: found.share() };
        let work_ns = found.others.quantile_ns(0.5).unwrap_or(0);
        let least_ns = work_ns.saturating_mul(WAY_TIMES).max(WAY_MIN_NS);
        if with < SLOW_MIN || ns / with.max(1) < least_ns || !most.is_always() {
            return None;
        }
        let mut ranked = self.most(id, "that go it", &most, Who::Show(id));
        // It does not matter more than it does to all requests.
        ranked.reason.share = ns as f64 / of_all.max(1) as f64;
        Some(ranked)
    }

    fn most(&self, pattern: u32, place: &str, most: &Most, who: Who) -> Ranked {
        let ((kind, operation, _), of_pattern, wait) = &self.totals.patterns[pattern as usize];
        let what = (self.name_of)(*operation);
        let (sentence, mut evidence) = words::pattern(*kind, &what, of_pattern, wait, 0);
        let Most { with, requests, share } = *most;
        evidence.insert(0, words::always(place, with, requests, share));
        let counts = Counts { slow_with: 0, slow: 0, others_with: with, others: requests };
        let traces = of_pattern.examples.iter().map(|(_, id)| id.to_string()).collect();
        let about = (ReasonKind::Pattern(*kind), what);
        Ranked::new(Reason::new(about, share, &counts, sentence, evidence, traces), false, who)
    }
}

/// How many of some requests show a pattern, and the part of their time that it takes.
struct Most {
    with: u64,
    requests: u64,
    share: f64,
}

impl Most {
    fn is_always(&self) -> bool {
        self.with * 2 >= self.requests && self.share >= ALWAYS_MIN
    }
}

/// Of reasons of one kind the strongest alone: the others are mostly its echo in callers.
fn strongest_of_each(mut found: Vec<Ranked>) -> Vec<Ranked> {
    found.order_by(|a, b| b.reason.share.total_cmp(&a.reason.share));
    let mut kinds = Vec::new();
    found.retain(|it| {
        let is_new = !kinds.contains(&it.reason.kind);
        kinds.push(it.reason.kind);
        is_new
    });
    found
}

/// The sums before a step, and from it on.
fn split(ns: &[u64; STEPS], first: usize) -> [u64; 2] {
    [ns[..first].iter().sum(), ns[first..].iter().sum()]
}

/// How much more time slow requests took than as many others; those of an operation that has slow
/// ones alone are compared with `usual_ns`.
fn extra(ns: &[u64; STEPS], requests: &[u32; STEPS], first: usize, usual_ns: u64) -> f64 {
    let slow = from_step(requests, first);
    let others = from_step(requests, 0) - slow;
    let [others_ns, slow_ns] = split(ns, first);
    let mean = if others > 0 { others_ns as f64 / others as f64 } else { usual_ns as f64 };
    slow_ns as f64 - mean * slow as f64
}
