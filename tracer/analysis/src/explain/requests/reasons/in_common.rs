//! What slow requests have in common: attributes, ranges of numbers, and calls that others do not make.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use super::extra_time::ALWAYS_MIN;
use super::of_piece::HAPPENED;
use super::{CHANCE, Look, Ranked, Reason, ReasonKind, SLOW_MIN, Who};
use crate::explain::requests::features::{Common, Feature, counts, each, marks, overlap};
use crate::explain::requests::patterns::Pattern;
use crate::explain::requests::totals::{Kept, OfPattern, STEPS, from_step};
use crate::explain::requests::words;
use raftlens_model::sorting::Order as _;

/// What accounts for less of the slowness is not told.
const SHARE_MIN: f64 = 0.15;
/// Two properties with this part of their requests in common say the same.
const SAME: f64 = 0.6;
/// So many properties are compared with each other.
const COMPARED_MAX: usize = 60;

impl Look<'_> {
    /// All properties that slow requests have more often than chance explains.
    pub(super) fn in_common(&self) -> Vec<Common> {
        let firsts = self.first_steps();
        let mut tests = 0_u64;
        let mut found: Vec<Common> = Vec::new();
        each(self.totals, self.attributes, |steps, feature| {
            tests += firsts.len() as u64;
            let at = |first: &usize| (counts(steps, &self.totals.all, *first), *first);
            let worth = firsts
                .iter()
                .map(at)
                .filter(|(counts, _)| counts.slow_with >= SLOW_MIN && counts.share() >= SHARE_MIN);
            let best = worth.max_by(|a, b| a.0.likeness().total_cmp(&b.0.likeness()));
            if let Some((counts, first)) = best {
                // The chance is reckoned when it is known how many were looked at.
                if counts.ln_chance() < CHANCE.ln() {
                    let feature = feature();
                    let is_symptom = self.is_symptom(&feature);
                    found.push(Common { feature, first, counts, is_symptom });
                }
            }
        });
        let limit = CHANCE.ln() - (tests.max(1) as f64).ln();
        found.retain(|common| common.counts.ln_chance() < limit);
        self.sort(&mut found);
        found.truncate(COMPARED_MAX);
        for common in &mut found {
            common.is_symptom |= self.goes_with_operation(common);
        }
        found
    }

    /// The likest first; of what says the same, a value before a range, and the shortest, whatever the order in
    /// which the spans came.
    fn sort(&self, found: &mut [Common]) {
        let by_name = |a: &Common, b: &Common| {
            let key = |it: &Common| {
                let words = self.words(&it.feature);
                (matches!(it.feature, Feature::Range { .. }), words.len(), words)
            };
            key(a).cmp(&key(b))
        };
        found.order_by(|a, b| likest_first(a, b).then_with(|| by_name(a, b)));
    }

    /// Whether slow requests have a property about as often as others that begin with the same
    /// operation: the only instance of a service that one slow operation calls is no reason.
    fn goes_with_operation(&self, common: &Common) -> bool {
        // With and without it, by operation: slow ones, then others.
        let mut counts: BTreeMap<u32, [[f64; 2]; 2]> = BTreeMap::new();
        let mut marks = marks(self.totals, &common.feature).into_iter();
        for (step, sample) in self.totals.samples.iter().enumerate() {
            for (kept, has_it) in sample.kept.iter().zip(&mut marks) {
                let of_root = counts.entry(kept.root).or_default();
                let of_speed = &mut of_root[usize::from(step < common.first)];
                of_speed[usize::from(!has_it)] += sample.weight();
            }
        }
        let (mut more, mut slow) = (0.0, 0.0);
        for [[slow_with, slow_without], [others_with, others_without]] in counts.into_values() {
            let of_root = slow_with + slow_without;
            let usual = others_with / (others_with + others_without).max(1.0);
            more += slow_with - usual * of_root;
            slow += of_root;
        }
        more < slow * SHARE_MIN
    }

    /// Attributes and calls that say different things of the slow requests from `first` on; what says
    /// the same stands with the one that says it best.
    pub(super) fn apart(&self, common: &[Common], first: usize) -> Vec<Ranked> {
        let totals = self.totals;
        let mut all: Vec<Common> = common.iter().map(|it| self.at_step(it, first)).collect();
        all.retain(|it| it.counts.slow_with >= SLOW_MIN && it.counts.share() >= SHARE_MIN);
        self.sort(&mut all);
        let limit = CHANCE.ln() - (all.len().max(1) as f64).ln();
        let mut told: Vec<(Common, Vec<bool>, Vec<String>)> = Vec::new();
        let mut explained: Vec<bool> = Vec::new();
        for new in all {
            let marks = marks(totals, &new.feature);
            let same = told
                .iter_mut()
                .find(|(_, known, _)| overlap(totals, first, known, &marks).both >= SAME);
            if let Some((known, _, also)) = same {
                let words = self.words(&new.feature);
                // `shard>=7` is no news beside `shard=7`.
                if key_of(&self.words(&known.feature)) != key_of(&words) {
                    also.push(words);
                }
                continue;
            }
            // It must say something of those that nothing explains yet.
            let is_news = explained.is_empty() || {
                let rest = overlap(totals, first, &explained, &marks).rest;
                rest.slow_with >= SLOW_MIN && rest.ln_chance() < limit
            };
            if is_news {
                explained.resize(marks.len(), false);
                explained.iter_mut().zip(&marks).for_each(|(it, mark)| *it |= mark);
                told.push((new, marks, Vec::new()));
            }
        }
        told.into_iter()
            .map(|(common, marks, also)| {
                let ranked = self.reason(&common, &marks, also);
                match self.what_happened(&common, &marks) {
                    Some(pattern) => self.tell_pattern(ranked, pattern),
                    None => ranked,
                }
            })
            .collect()
    }

    /// The pattern that the same requests show as have a property that only describes their calls: a
    /// statement says less than that it was made forty times.
    fn what_happened(&self, common: &Common, marks: &[bool]) -> Option<u32> {
        if !common.is_symptom {
            return None;
        }
        let with = common.counts.slow_with as f64;
        let is_likely = |of_pattern: &OfPattern| {
            let count = from_step(&of_pattern.requests, common.first) as f64;
            count >= with * SAME && count * SAME <= with
        };
        let known = (0..).zip(&self.totals.patterns);
        let says_more = |pattern: &Pattern, it: &OfPattern| match pattern {
            Pattern::OnTheWay => it.share() >= ALWAYS_MIN,
            _ => HAPPENED.contains(pattern),
        };
        let likely = known
            .filter(|(_, ((pattern, ..), it, _))| says_more(pattern, it) && is_likely(it))
            .map(|(id, _)| id);
        likely.take(COMPARED_MAX).find(|id: &u32| {
            let kept = self.totals.samples.iter().flat_map(|sample| &sample.kept);
            let shows = |it: &Kept| it.patterns.binary_search_by_key(id, |it| it.0).is_ok();
            let shown: Vec<bool> = kept.map(shows).collect();
            overlap(self.totals, common.first, marks, &shown).both >= SAME
        })
    }

    fn tell_pattern(&self, mut ranked: Ranked, pattern: u32) -> Ranked {
        let Some(((kind, operation, _), of_pattern, wait)) =
            self.totals.patterns.get(pattern as usize)
        else {
            return ranked;
        };
        let what = (self.name_of)(*operation);
        let (sentence, evidence) = words::pattern(*kind, &what, of_pattern, wait, 0);
        let reason = &mut ranked.reason;
        let property = std::mem::replace(&mut reason.sentence, sentence);
        reason.evidence.insert(0, property);
        reason.evidence.extend(evidence);
        (reason.kind, reason.what) = (ReasonKind::Pattern(*kind), what);
        ranked.is_symptom = false;
        ranked.who = Who::Show(pattern);
        ranked
    }

    fn at_step(&self, common: &Common, first: usize) -> Common {
        if common.first == first {
            return common.clone();
        }
        let mut steps = [0; STEPS];
        match &common.feature {
            Feature::Attribute(id) => {
                steps = self.totals.attributes.get(*id as usize).copied().unwrap_or_default();
            }
            Feature::Range { ids, .. } => {
                for of_id in ids.iter().filter_map(|id| self.totals.attributes.get(*id as usize)) {
                    steps.iter_mut().zip(of_id).for_each(|(sum, it)| *sum += it);
                }
            }
            Feature::Calls(id) => {
                steps = self.totals.operations.get(*id as usize).copied().unwrap_or_default();
            }
        }
        let counts = counts(&steps, &self.totals.all, first);
        Common { feature: common.feature.clone(), first, counts, is_symptom: common.is_symptom }
    }

    fn words(&self, feature: &Feature) -> String {
        match feature {
            Feature::Calls(id) => format!("calls of {}", (self.name_of)(*id)),
            Feature::Attribute(_) | Feature::Range { .. } => feature.words(self.attributes),
        }
    }

    fn reason(&self, common: &Common, marks: &[bool], also: Vec<String>) -> Ranked {
        let Common { feature, first, counts, is_symptom } = common;
        let counts = &self.totals.estimated_counts(counts, *first);
        let (kind, what) = match feature {
            Feature::Calls(id) => (ReasonKind::OtherCalls, (self.name_of)(*id)),
            _ => (ReasonKind::Attribute, self.words(feature)),
        };
        let mut slowest = Vec::new();
        let kept = self.totals.samples.iter().enumerate();
        let kept = kept.flat_map(|(step, it)| it.kept.iter().map(move |kept| (step, kept)));
        for ((step, kept), _) in kept.zip(marks).filter(|(_, mark)| **mark) {
            if step >= *first {
                slowest.push((kept.duration_ns, kept.trace_id));
            }
        }
        slowest.order_by(|a, b| b.cmp(a));
        // The first example is a typical one: the slowest often had something else happen to it as well.
        let middle = slowest.len() / 2;
        if let Some(upper) = slowest.get_mut(..=middle) {
            upper.rotate_right(1);
        }
        let traces = slowest.iter().take(3).map(|(_, id)| id.to_string()).collect();
        let sentence = words::common(kind, &what, counts);
        let evidence = words::also(&also).into_iter().collect();
        let reason = Reason::new((kind, what), counts.share(), counts, sentence, evidence, traces);
        let who = Who::Have(feature.clone());
        Ranked::new(Reason { also, ..reason }, *is_symptom, who)
    }
}

/// What requests were before what became of them, then what tells slow ones from others best.
fn likest_first(a: &Common, b: &Common) -> Ordering {
    let by_likeness = b.counts.likeness().total_cmp(&a.counts.likeness());
    // Of what came of it, the call says more than how it is marked.
    let is_mark = |it: &Common| !matches!(it.feature, Feature::Calls(_));
    let by_kind = is_mark(a).cmp(&is_mark(b));
    a.is_symptom.cmp(&b.is_symptom).then(by_likeness).then(by_kind)
}

/// `region` of `region=eu-2`, `items` of `items>=64`.
fn key_of(words: &str) -> &str {
    words.split(['=', '>', '<']).next().unwrap_or(words)
}
