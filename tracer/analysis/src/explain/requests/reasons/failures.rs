//! Which requests fail, what they have in common, and which call fails first.

use std::collections::BTreeMap;

use super::{Look, Ranked, Reason, ReasonKind, SLOW_MIN, Who, likest};
use crate::explain::requests::attributes::{FAILURE, What};
use crate::explain::requests::chance::Counts;
use crate::explain::requests::features::{Feature, counts};
use crate::explain::requests::totals::{RequestTotals, STEPS, from_step};
use crate::explain::requests::words;

/// Failures happen in any system: fewer are told only if they have something in common.
const PART_MIN: f64 = 0.02;
/// What they have in common must tell them from others so well.
const LIKENESS_MIN: f64 = 0.5;
/// So many of them must fail first in the same call for it to be the reason.
const FIRST_MIN: f64 = 0.6;

/// Counts of a sample as they are among all requests, and whether those that failed, and the others, were only
/// a part.
fn of_whole(counts: &Counts, whole: &RequestTotals) -> (Counts, [bool; 2]) {
    let (slow, others) = (whole.failed, from_step(&whole.all, 0).saturating_sub(whole.failed));
    let are_parts = [counts.slow != slow, counts.others != others];
    (counts.scaled(slow, others), are_parts)
}

impl Look<'_> {
    /// What most requests say that fail first in an operation.
    fn said(&self, cause: u32) -> Option<String> {
        let mut said: BTreeMap<u32, usize> = BTreeMap::new();
        let there =
            || self.totals.samples[STEPS - 1].kept.iter().filter(|it| it.failed == Some(cause));
        let is_text = |id: &&u32| {
            self.attributes.get(**id).is_some_and(|(key, what)| {
                matches!(what, What::Text(_)) && *self.attributes.key_name(key) == *FAILURE
            })
        };
        for id in there().flat_map(|it| it.attributes.iter().filter(is_text)) {
            *said.entry(*id).or_default() += 1;
        }
        let (id, count) =
            said.into_iter().max_by_key(|(id, count)| (*count, std::cmp::Reverse(*id)))?;
        let is_most = count as f64 >= there().count() as f64 * FIRST_MIN;
        match self.attributes.get(id)?.1 {
            What::Text(text) if is_most => Some(text.to_string()),
            _ => None,
        }
    }

    /// Why requests fail; those in the last step did. These may be a sample of `whole`.
    pub(super) fn failures(&self, whole: &RequestTotals) -> Option<Ranked> {
        let first = STEPS - 1;
        let all = counts(&self.totals.all, &self.totals.all, first);
        if all.slow < SLOW_MIN {
            return None;
        }
        let mut causes: BTreeMap<u32, u64> = BTreeMap::new();
        let mut of_callers = 0;
        for kept in &self.totals.samples[first].kept {
            if let Some(failed) = kept.failed {
                *causes.entry(failed).or_default() += 1;
                of_callers += u64::from(failed != kept.root);
            }
        }
        let (cause, failed_there) = causes.into_iter().max_by_key(|(id, count)| (*count, *id))?;
        let failed_there =
            (failed_there as f64 * self.totals.samples[first].weight()).round() as u64;
        let place = (self.name_of)(cause);
        let common = self.in_common();
        let main = likest(&common).filter(|it| it.counts.likeness() >= LIKENESS_MIN);
        let part = whole.failed as f64 / from_step(&whole.all, 0).max(1) as f64;
        let is_one_call = part >= PART_MIN
            && of_callers > 0
            && failed_there as f64 >= all.slow as f64 * FIRST_MIN;
        let in_common =
            main.and_then(|_| self.apart(&common, first).into_iter().find(|it| !it.is_symptom));
        // What some of them have is told beside where all of them fail.
        let (in_common, of_some) = match in_common {
            Some(it) if is_one_call && it.reason.slow_with * 2 < all.slow => {
                (None, Some(it.reason))
            }
            in_common => (in_common, None),
        };
        if in_common.is_none() && !is_one_call {
            return None;
        }
        let said = self.said(cause);
        let said = said.as_deref();
        let beside = said.filter(|_| in_common.is_some());
        let there = Counts { slow_with: failed_there, ..all };
        let mut evidence = vec![words::failed_first(&place, of_whole(&there, whole), beside)];
        evidence.extend(of_some.map(|it| words::failing_have(&it)));
        let (what, also, told) = match in_common {
            Some(Ranked { reason, .. }) => {
                evidence.extend(reason.evidence);
                (reason.what, reason.also, Some((reason.slow_with, reason.others_with)))
            }
            None => (place.clone(), Vec::new(), None),
        };
        let counted = match told {
            Some((slow_with, others_with)) => Counts { slow_with, others_with, ..all },
            None => all,
        };
        let (counted, are_parts) = of_whole(&counted, whole);
        let sentence = words::failures(&what, &counted, told.map(|_| are_parts), said);
        let kept = self.totals.samples[first].kept.iter().take(3);
        let traces = kept.map(|it| it.trace_id.to_string()).collect();
        let about = (ReasonKind::Failures, what);
        let mut reason = Reason::new(about, part, &counted, sentence, evidence, traces);
        reason.also = also;
        let who = Who::Have(Feature::Calls(cause));
        reason.requests = self.requests(&Who::Slow, first);
        Some(Ranked::new(reason, false, who))
    }
}
