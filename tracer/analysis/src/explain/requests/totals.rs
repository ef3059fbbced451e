//! What is kept of many requests to say why some are slow: for each attribute, operation and pattern
//! how many requests have it, by how long they took, and a sample of whole requests.
//!
//! How long a request took is counted in steps of the median of its own operation, so that a slow
//! `GET /cart` is slow beside the others and not beside `POST /order`. The median is that of the first
//! requests of an operation, which wait until there are enough.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem;

use foldhash::fast::RandomState;

use super::estimates::Unseen;
use super::patterns::{Found, Pattern};
use super::request::Request;
use crate::explain::totals::histogram::Sketch;
use raftlens_model::sorting::Order as _;
use raftlens_model::{ArcStr, TraceId};

/// How many times the median of its operation a request takes from each step but the first on.
#[doc(hidden)]
pub const STEP_LIMITS: [f64; 11] = [1.25, 1.5, 1.75, 2.0, 2.5, 3.0, 4.0, 5.0, 7.0, 10.0, 20.0];
pub(crate) const STEPS: usize = STEP_LIMITS.len() + 1;
/// How many requests there are in each step.
pub(crate) type Steps = [u32; STEPS];

/// The median of an operation is known after so many requests.
const MEDIAN_OF: usize = 400;
/// So many requests wait for medians; then those count that there are.
const WAITING_MAX: usize = 8_192;
/// Of each step so many requests are kept whole.
const SAMPLES_MAX: usize = 2_000;
/// Different patterns, and pairs of an operation and one that requests begin with, that are counted.
const KINDS_MAX: usize = 20_000;
/// Attributes that are counted for each pattern.
const MARKS_MAX: usize = 2_000;
/// First calls that are remembered.
const FIRST_MAX: usize = 200_000;
/// A first call counts if it takes this part of its request.
const FIRST_SHARE: f64 = 0.2;
/// Traces that are named for each pattern.
const EXAMPLES: usize = 3;
/// A standard deviation lies so far below the median, as a part of all that is below it.
const DEVIATION_BELOW: f64 = 0.158_7;

/// A request, as far as it is kept.
#[derive(Clone, Debug, Default)]
pub(crate) struct Kept {
    pub(crate) trace_id: TraceId,
    pub(crate) root: u32,
    pub(crate) duration_ns: u64,
    /// How long it took, also where only a piece of it is looked at.
    pub(crate) whole_ns: u64,
    /// Sorted; of each key the highest place alone.
    pub(crate) attributes: Vec<u32>,
    /// Own time on the path by operation, sorted by operation; zero for those beside the path.
    pub(crate) own_ns: Vec<(u32, u64)>,
    /// Patterns by their ids, with their time and numbers.
    pub(crate) patterns: Vec<(u32, Evidence)>,
    /// Of a request that failed, the operation that failed first.
    pub(crate) failed: Option<u32>,
}

/// What was seen of a pattern in one request.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Evidence {
    pub(crate) ns: u64,
    pub(crate) calls: u64,
    pub(crate) others_ns: u64,
}

/// Requests that begin with one operation.
#[derive(Clone, Debug, Default)]
pub(crate) struct OfRoot {
    pub(crate) median_ns: u64,
    /// The standard deviation of the logarithm of durations, as those below the median have it.
    pub(crate) deviation: f64,
    /// How much of the median does not vary, and how many deviations it lies below the middle: zero
    /// for whole requests.
    pub(crate) rest_ns: u64,
    pub(crate) below_middle: f64,
    pub(crate) requests: Steps,
    pub(crate) ns: [u64; STEPS],
    pub(super) unseen: Unseen,
}

/// What makes two patterns the same: what, of which operation, and for waits their kind, for ways where they
/// lead.
type PatternKey = (Pattern, u32, Option<String>);

/// A pattern in many requests.
#[derive(Clone, Debug, Default)]
pub(crate) struct OfPattern {
    pub(crate) requests: Steps,
    pub(crate) ns: [u64; STEPS],
    pub(crate) calls: Sketch,
    pub(crate) others: Sketch,
    /// By the operation that requests begin with: how many have it, and its time.
    pub(crate) roots: BTreeMap<u32, (u32, u64)>,
    /// The traces in which it took longest.
    pub(crate) examples: Vec<(u64, TraceId)>,
    /// Attributes that the slow one of many calls has and the others do not, with how often.
    pub(crate) marks: BTreeMap<u32, u32>,
    /// The time of all requests that have it.
    pub(crate) whole_ns: u64,
    /// Of a way, the operations that it leads to.
    pub(crate) called: BTreeSet<u32>,
}

/// The wait as one request had it, for the pattern's words.
#[derive(Clone, Debug, Default)]
pub(crate) struct Wait {
    pub(crate) ns: u64,
    pub(crate) words: String,
    pub(crate) holder: Option<String>,
    /// The service that a call was on its way to.
    pub(crate) to: Option<ArcStr>,
}

/// Requests of one step that are kept, chosen evenly among all of it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sample {
    pub(crate) kept: Vec<Kept>,
    seen: u64,
}

/// Many requests.
#[derive(Debug, Default)]
pub(crate) struct RequestTotals {
    threshold_ns: Option<u64>,
    /// The same by the operation that requests begin with, where somebody has counted more of them than come
    /// here.
    limits_ns: BTreeMap<u32, u64>,
    pub(crate) roots: BTreeMap<u32, OfRoot>,
    waiting: Vec<Kept>,
    waiting_of: HashMap<u32, usize, RandomState>,
    pub(crate) all: Steps,
    /// How many requests failed.
    pub(crate) failed: u64,
    /// By id.
    pub(crate) attributes: Vec<Steps>,
    /// By id, whether a request's first span had it: what requests are asked for stands there.
    is_of_root: Vec<bool>,
    /// By operation: how many requests have it.
    pub(crate) operations: Vec<Steps>,
    /// Time in which delayed acknowledgements were waited for, which no request has.
    pub(crate) acknowledged_ns: u64,
    /// How many spans each operation has, and all.
    pub(crate) spans: Vec<u64>,
    pub(crate) all_spans: u64,
    /// Own time on the path by root and operation.
    pub(crate) own_ns: HashMap<(u32, u32), [u64; STEPS], RandomState>,
    pattern_ids: HashMap<PatternKey, u32, RandomState>,
    pub(crate) patterns: Vec<(PatternKey, OfPattern, Wait)>,
    pub(crate) samples: [Sample; STEPS],
    /// Every request with its step, if somebody wants to know which ones a reason is about.
    pub(crate) everyone: Option<Vec<(usize, Kept)>>,
    /// By caller's and callee's process and operation, the earliest call.
    first_calls: HashMap<(u64, u32), u64, RandomState>,
    random: u64,
}

impl RequestTotals {
    pub(crate) fn new(threshold_ns: Option<u64>) -> Self {
        RequestTotals { threshold_ns, ..RequestTotals::default() }
    }

    /// From which duration on a request that begins with an operation is slow, if that was given.
    pub(crate) fn threshold_ns(&self, root: u32) -> Option<u64> {
        self.limits_ns.get(&root).copied().or(self.threshold_ns)
    }

    /// From now on, requests that begin with an operation are slow from a duration on.
    pub(crate) fn set_limit_ns(&mut self, root: u32, limit_ns: u64) {
        self.limits_ns.insert(root, limit_ns);
    }

    pub(crate) fn set_threshold_ns(&mut self, threshold_ns: u64) {
        self.threshold_ns = Some(threshold_ns);
    }

    /// The same patterns and spans, and no request.
    pub(crate) fn without_requests(&self) -> RequestTotals {
        let pattern = |(key, known, wait): &(PatternKey, OfPattern, Wait)| {
            let (marks, called) = (known.marks.clone(), known.called.clone());
            (key.clone(), OfPattern { marks, called, ..OfPattern::default() }, wait.clone())
        };
        RequestTotals {
            is_of_root: self.is_of_root.clone(),
            spans: self.spans.clone(),
            all_spans: self.all_spans,
            patterns: self.patterns.iter().map(pattern).collect(),
            everyone: self.everyone.as_ref().map(|_| Vec::new()),
            ..RequestTotals::default()
        }
    }

    /// The median of all requests, by how often each operation begins one.
    pub(crate) fn usual_ns(&self) -> u64 {
        let mut all: Vec<(u64, u64)> =
            self.roots.values().map(|it| (it.median_ns, from_step(&it.requests, 0))).collect();
        all.order();
        let half = all.iter().map(|it| it.1).sum::<u64>() / 2;
        let mut below = 0;
        let found = all.iter().find(|(_, requests)| {
            below += requests;
            below > half
        });
        found.map_or(0, |it| it.0)
    }

    /// How many requests call an operation.
    pub(crate) fn requests_of(&self, operation: u32) -> u64 {
        self.operations.get(operation as usize).map_or(0, |steps| from_step(steps, 0))
    }

    /// Notes what sets the slow one of many calls apart.
    pub(crate) fn mark(&mut self, pattern: u32, ids: impl Iterator<Item = u32>) {
        let Some((_, of_pattern, _)) = self.patterns.get_mut(pattern as usize) else { return };
        for id in ids {
            if of_pattern.marks.len() < MARKS_MAX || of_pattern.marks.contains_key(&id) {
                *of_pattern.marks.entry(id).or_default() += 1;
            }
        }
    }

    /// Whether a limit was given from which on a request is slow.
    pub(crate) fn has_threshold(&self) -> bool {
        self.threshold_ns.is_some() || !self.limits_ns.is_empty()
    }

    /// Notes where a way leads.
    pub(crate) fn note_called(&mut self, pattern: u32, operation: u32) {
        if let Some((_, of_pattern, _)) = self.patterns.get_mut(pattern as usize)
            && of_pattern.called.len() < MARKS_MAX
        {
            of_pattern.called.insert(operation);
        }
    }

    /// The id of a pattern, if it is one of those that are counted.
    pub(crate) fn pattern(&mut self, found: &Found, operation: u32) -> Option<u32> {
        let to = || found.to.as_ref().map(ToString::to_string);
        let kind = found.gap.as_ref().map(|gap| gap.kind()).or_else(to);
        let key = (found.pattern, operation, kind);
        let id = match self.pattern_ids.get(&key) {
            Some(id) => *id,
            None if self.patterns.len() >= KINDS_MAX => return None,
            None => {
                let id = self.patterns.len() as u32;
                self.pattern_ids.insert(key.clone(), id);
                let wait = Wait { to: found.to.clone(), ..Wait::default() };
                self.patterns.push((key, OfPattern::default(), wait));
                id
            }
        };
        if let (Some(gap), Some((.., wait))) = (&found.gap, self.patterns.get_mut(id as usize))
            && found.ns > wait.ns
        {
            let holder = gap.holder().map(str::to_owned);
            *wait = Wait { ns: found.ns, words: gap.words(), holder, to: None };
        }
        Some(id)
    }

    /// Counts a span of an operation.
    pub(crate) fn count_span(&mut self, operation: u32) {
        let at = operation as usize;
        if self.spans.len() <= at {
            self.spans.resize(at + 1, 0);
        }
        self.spans[at] += 1;
        self.all_spans += 1;
    }

    /// Whether a call is the first of its kind between two processes, as far as was seen.
    pub(crate) fn is_first_call(&mut self, processes: u64, operation: u32, start_ns: u64) -> bool {
        let key = (processes, operation);
        if let Some(first) = self.first_calls.get_mut(&key) {
            let is_earlier = start_ns < *first;
            *first = start_ns.min(*first);
            return is_earlier;
        }
        let has_room = self.first_calls.len() < FIRST_MAX;
        if has_room {
            self.first_calls.insert(key, start_ns);
        }
        has_room
    }

    /// The least time that a first call must take to count.
    pub(crate) fn least_first_ns(request: &Request) -> u64 {
        (request.duration_ns as f64 * FIRST_SHARE) as u64
    }

    /// Notes that the first span of a request has these attributes.
    pub(crate) fn note_root(&mut self, ids: &[u32]) {
        let most = ids.iter().max().map_or(0, |most| *most as usize + 1);
        if self.is_of_root.len() < most {
            self.is_of_root.resize(most, false);
        }
        ids.iter().for_each(|id| self.is_of_root[*id as usize] = true);
    }

    /// Whether the first span of some request had an attribute.
    pub(crate) fn is_of_root(&self, id: u32) -> bool {
        self.is_of_root.get(id as usize).is_some_and(|it| *it)
    }

    /// Takes a request.
    pub(crate) fn add(&mut self, request: Kept) {
        let root = request.root;
        if self.roots.contains_key(&root) {
            return self.count(request);
        }
        self.waiting.push(request);
        let waiting = self.waiting_of.entry(root).or_default();
        *waiting += 1;
        if *waiting >= MEDIAN_OF {
            self.end_waiting(Some(root));
        } else if self.waiting.len() >= WAITING_MAX {
            self.end_waiting(None);
        }
    }

    /// Takes the medians of what there is.
    pub(crate) fn finish(&mut self) {
        self.end_waiting(None);
    }

    fn end_waiting(&mut self, root: Option<u32>) {
        let waiting = mem::take(&mut self.waiting);
        let is_due = |it: &Kept| root.is_none_or(|root| it.root == root);
        let (due, others): (Vec<Kept>, Vec<Kept>) = waiting.into_iter().partition(is_due);
        self.waiting = others;
        let mut durations: BTreeMap<u32, Vec<u64>> = BTreeMap::new();
        for request in &due {
            durations.entry(request.root).or_default().push(request.duration_ns);
        }
        for (root, mut of_root) in durations {
            self.waiting_of.remove(&root);
            of_root.sort_unstable();
            let median_ns = of_root[(of_root.len() - 1) / 2].max(1);
            let below = of_root[(of_root.len() as f64 * DEVIATION_BELOW) as usize].max(1);
            let deviation = (median_ns as f64 / below as f64).ln();
            let of_root = OfRoot { median_ns, deviation, ..OfRoot::default() };
            self.roots.insert(root, of_root);
        }
        due.into_iter().for_each(|request| self.count(request));
    }

    pub(super) fn step(&self, request: &Kept) -> usize {
        if let Some(threshold_ns) = self.threshold_ns(request.root) {
            return if request.duration_ns >= threshold_ns { STEPS - 1 } else { 0 };
        }
        let median_ns = self.roots.get(&request.root).map_or(1, |it| it.median_ns);
        let times = request.duration_ns as f64 / median_ns as f64;
        STEP_LIMITS.partition_point(|limit| *limit <= times)
    }

    fn count(&mut self, request: Kept) {
        let step = self.step(&request);
        self.all[step] += 1;
        self.failed += u64::from(request.failed.is_some());
        if let Some(of_root) = self.roots.get_mut(&request.root) {
            of_root.requests[step] += 1;
            of_root.ns[step] = of_root.ns[step].saturating_add(request.duration_ns);
        }
        for id in &request.attributes {
            count_at(&mut self.attributes, *id, step);
        }
        for (operation, ns) in &request.own_ns {
            count_at(&mut self.operations, *operation, step);
            let key = (request.root, *operation);
            if *ns > 0 && (self.own_ns.len() < KINDS_MAX || self.own_ns.contains_key(&key)) {
                let sums = self.own_ns.entry(key).or_default();
                sums[step] = sums[step].saturating_add(*ns);
            }
        }
        for (id, evidence) in &request.patterns {
            let Some((_, pattern, _)) = self.patterns.get_mut(*id as usize) else { continue };
            pattern.add(step, &request, *evidence);
        }
        if let Some(everyone) = &mut self.everyone {
            everyone.push((step, request.clone()));
        }
        self.keep(step, request);
    }

    /// Keeps the request in its sample, so that each of its step is in there with the same
    /// probability (Vitter 1985, algorithm R).
    fn keep(&mut self, step: usize, request: Kept) {
        let sample = &mut self.samples[step];
        sample.seen += 1;
        if sample.kept.len() < SAMPLES_MAX {
            return sample.kept.push(request);
        }
        self.random = self.random.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.random ^ (self.random >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        let place = ((mixed ^ (mixed >> 31)) % sample.seen) as usize;
        if let Some(kept) = sample.kept.get_mut(place) {
            *kept = request;
        }
    }
}

impl Sample {
    /// For how many requests each one stands.
    pub(crate) fn weight(&self) -> f64 {
        self.seen as f64 / self.kept.len().max(1) as f64
    }
}

impl OfPattern {
    /// The part that it takes of the time of the requests that have it.
    pub(crate) fn share(&self) -> f64 {
        self.ns.iter().sum::<u64>() as f64 / self.whole_ns.max(1) as f64
    }

    fn add(&mut self, step: usize, request: &Kept, evidence: Evidence) {
        self.requests[step] += 1;
        self.ns[step] = self.ns[step].saturating_add(evidence.ns);
        self.calls.add(evidence.calls);
        self.others.add(evidence.others_ns);
        self.whole_ns = self.whole_ns.saturating_add(request.duration_ns);
        let of_root = self.roots.entry(request.root).or_default();
        *of_root = (of_root.0 + 1, of_root.1.saturating_add(evidence.ns));
        let place = self.examples.partition_point(|(ns, _)| *ns >= evidence.ns);
        if place < EXAMPLES {
            self.examples.insert(place, (evidence.ns, request.trace_id));
            self.examples.truncate(EXAMPLES);
        }
    }
}

fn count_at(steps: &mut Vec<Steps>, id: u32, step: usize) {
    let id = id as usize;
    if steps.len() <= id {
        steps.resize(id + 1, Steps::default());
    }
    steps[id][step] += 1;
}

/// How many requests are in step `first` or a later one.
pub(crate) fn from_step(steps: &Steps, first: usize) -> u64 {
    steps[first..].iter().map(|it| u64::from(*it)).sum()
}
