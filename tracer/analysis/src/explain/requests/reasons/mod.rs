//! Why some requests are slow, the strongest reason first: what they have in common (`in_common.rs`),
//! and which pattern or operation their extra time is in (`extra_time.rs`). The same is asked of each
//! operation that much of the time is in (`of_piece.rs`), and of requests that fail (`failures.rs`).
//! Nothing is said where chance, or the usual spread of durations, explains as much.

pub(crate) mod counted;
mod extra_time;
mod failures;
mod in_common;
mod of_piece;
mod outliers;
mod rank;
mod reason;
pub(crate) mod timer;
mod who;

use std::collections::HashSet;

use foldhash::fast::RandomState;

use super::Meanwhile;
use super::attributes::AttributeIds;
use super::chance::{Counts, above};
use super::features::{Common, Feature, echoes};
use super::locks::HeldLock;
use super::patterns::Pattern;
use super::standstills::Standstill;
use super::totals::{OfRoot, RequestTotals, STEP_LIMITS, STEPS, from_step};

use super::words;
use raftlens_model::TraceId;
use raftlens_model::sorting::Order as _;

use of_piece::HAPPENED;
use rank::rank;
use who::Who;

pub use reason::{Reason, ReasonKind, Reasons, RequestLimit};

/// Chance alone may say something about this part of inputs with nothing in them.
const CHANCE: f64 = 0.001;
/// A property of fewer slow requests says nothing.
const SLOW_MIN: u64 = 4;
/// More than this part of all requests cannot be slow.
const SLOW_PART_MAX: f64 = 0.6;
/// So many slow requests that begin with one operation are unusual by themselves.
const SLOW_OF_ONE_MIN: u64 = 10;
/// Of the slow requests, the usual spread of durations may explain so many.
const USUAL_PART_MAX: f64 = 0.3;
/// The least spread that is taken as usual, as a deviation of the logarithm.
const DEVIATION_MIN: f64 = 0.15;
/// How much wider than measured the usual spread is taken to be.
const DEVIATION_TIMES: f64 = 1.25;
/// Standing still is told from this part of the extra time on.
const STANDSTILL_MIN: f64 = 0.08;
/// By how much a piece must tell slow requests better than whole ones do, to be told instead.
const MUCH_CLEARER: f64 = 0.2;
/// Where requests are slow because they are the slower ones of two groups, a reason must part these so
/// well.
const CLEARLY_DIVIDED: f64 = 0.7;
/// So many reasons are told.
const REASONS_MAX: usize = 8;
/// Where nothing sets requests apart, one is slow from so many times the median of its operation on,
const USUAL_TIMES: f64 = 3.0;
/// and from this time on,
const USUAL_MIN_NS: f64 = 1e6;
/// if so many requests say what the median is.
const USUAL_REQUESTS: u64 = 8;
/// So many operations are named that waited for the same system.
const HELD_IN_MAX: usize = 4;

/// Finds the reasons; `name_of` gives the name of an operation.
pub(crate) fn reasons(
    totals: &RequestTotals,
    meanwhile: &Meanwhile,
    attributes: &AttributeIds,
    name_of: &dyn Fn(u32) -> String,
) -> Reasons {
    let look = Look::new(totals, attributes, name_of);
    let (common, outliers) = look.without_outliers(look.in_common());
    let whole = look.of_requests(&common);
    let mut found = whole.ranked;
    let mut slow = vec![whole.slow];
    if !totals.has_threshold() {
        let (pieces, extra_ns) = totals.pieces();
        found.extend(standstill(&meanwhile.standstills, extra_ns, name_of));
        found.extend(meanwhile.lock.as_ref().and_then(|it| held_lock(it, extra_ns, name_of)));
        if found.is_empty() {
            found.extend(look.acknowledgements(extra_ns));
        }
        for piece in pieces {
            let of_piece = totals.of_piece(piece.operation);
            let look = Look::new(&of_piece, attributes, name_of);
            let Some(View { ranked, slow: slow_there }) = look.of_piece(&piece) else { continue };
            slow.push(slow_there);
            for mut ranked in ranked {
                ranked.view = slow.len() - 1;
                add_clearer(&mut found, ranked, MUCH_CLEARER);
            }
        }
    }
    if found.is_empty()
        && !totals.has_threshold()
        && let Some(divided) = totals.divided()
    {
        let look = Look::new(&divided, attributes, name_of);
        let View { ranked, slow: divided } = look.of_requests(&look.in_common());
        let is_clear = |it: &Ranked| !it.is_symptom && it.likeness() >= CLEARLY_DIVIDED;
        let says_why = |it: &Ranked| match it.reason.kind {
            ReasonKind::Pattern(pattern) => HAPPENED.contains(&pattern),
            kind => kind == ReasonKind::Attribute,
        };
        slow.push(divided);
        let view = slow.len() - 1;
        let told = ranked.into_iter().filter(|it| is_clear(it) && says_why(it));
        found.extend(told.map(|it| Ranked { view, ..it }));
    }
    found.extend(Look::new(&totals.of_failures(), attributes, name_of).failures(totals));
    rank(&mut found);
    if let Some(first) = likest(&outliers).map(|it| it.first) {
        let View { ranked, slow: few } = look.view(look.apart(&outliers, first), first);
        slow.push(few);
        let view = slow.len() - 1;
        ranked.into_iter().for_each(|it| add_clearer(&mut found, Ranked { view, ..it }, 1.0));
    }
    if !totals.has_threshold() {
        outliers::put_last(&mut found, totals.estimated(0));
    }
    timer::name_timers(&mut found, totals);
    found.truncate(REASONS_MAX);
    // What counts as slow is what the first reason is about.
    let view = found.first().map_or(0, |it| it.view);
    let Slow { count, limits, requests } = match slow.swap_remove(view) {
        Slow { count: 0, .. } if !totals.has_threshold() => look.beyond_the_usual(),
        apart => apart,
    };
    for other in found.iter_mut().filter(|it| it.view != view && it.reason.slow != count) {
        words::speak_of_the_slowest(&mut other.reason);
    }
    Reasons {
        requests: from_step(&totals.all, 0),
        slow: count,
        limits,
        reasons: found.into_iter().map(|it| it.reason).collect(),
        slow_requests: requests,
    }
}

/// The process that held requests up longest by standing still, if that is a good part of the extra time.
fn standstill(
    found: &[Standstill],
    extra_ns: f64,
    name_of: &dyn Fn(u32) -> String,
) -> Option<Ranked> {
    let most = found.first()?;
    let share = most.held_ns as f64 / extra_ns.max(1.0);
    if share < STANDSTILL_MIN {
        return None;
    }
    let open = most.open.map(|(operation, times)| (name_of(operation), times));
    let (sentence, mut evidence) = words::standstill(most, open.as_ref());
    if most.is_called {
        let held_in = most.held_in.iter().take(HELD_IN_MAX);
        let held_in: Vec<String> =
            held_in.map(|(id, count)| format!("{count} in {}", name_of(*id))).collect();
        evidence.push(format!("they waited in calls to it: {}", held_in.join(", ")));
    }
    let held = most.held as u64;
    let counts = Counts { slow_with: held, slow: held, others_with: 0, others: 0 };
    let traces = most.traces.iter().take(3).map(ToString::to_string).collect();
    let about = (ReasonKind::Pattern(Pattern::Standstill), most.service.to_string());
    let reason = Reason::new(about, share, &counts, sentence, evidence, traces);
    let ranked = Ranked::new(Reason { requests: most.traces.clone(), ..reason }, false, Who::Slow);
    Some(Ranked { lost_ns: Some(most.held_ns as f64), ..ranked })
}

/// The request that held what others waited for, if that is a good part of the extra time.
fn held_lock(found: &HeldLock, extra_ns: f64, name_of: &dyn Fn(u32) -> String) -> Option<Ranked> {
    let share = found.ns as f64 / extra_ns.max(1.0);
    if share < STANDSTILL_MIN {
        return None;
    }
    let what = name_of(found.operation);
    let (sentence, evidence) = words::held_lock(found, &what, &name_of(found.holder));
    let held = found.held as u64;
    let counts = Counts { slow_with: held, slow: held, others_with: 0, others: 0 };
    let traces = found.traces.iter().take(3).map(ToString::to_string).collect();
    let about = (ReasonKind::Pattern(Pattern::HeldLock), what);
    let reason = Reason::new(about, share, &counts, sentence, evidence, traces);
    let ranked = Ranked::new(Reason { requests: found.traces.clone(), ..reason }, false, Who::Slow);
    Some(Ranked { lost_ns: Some(found.ns as f64), ..ranked })
}

/// Adds a reason. What was found before stays, unless the new one tells slow requests better `by` so much.
fn add_clearer(found: &mut Vec<Ranked>, new: Ranked, by: f64) {
    let about = |it: &Ranked| (it.reason.kind, it.reason.what.clone());
    let Some(known) = found.iter_mut().find(|it| about(it) == about(&new)) else {
        return found.push(new);
    };
    let share = known.reason.share.max(new.reason.share);
    if new.likeness() > known.likeness() + by {
        *known = new;
    }
    known.reason.share = share;
}

/// What was found of requests, or of one piece of them.
struct View {
    ranked: Vec<Ranked>,
    slow: Slow,
}

/// Which requests are slow.
struct Slow {
    count: u64,
    limits: Vec<RequestLimit>,
    requests: Vec<TraceId>,
}

/// A reason with what decides about its place.
struct Ranked {
    reason: Reason,
    is_symptom: bool,
    who: Who,
    /// Which view of the requests it is of; the first is that of whole requests.
    view: usize,
    /// How much time its requests lost together, where that is known.
    lost_ns: Option<f64>,
}

impl Ranked {
    fn new(reason: Reason, is_symptom: bool, who: Who) -> Self {
        Ranked { reason, is_symptom, who, view: 0, lost_ns: None }
    }

    /// How well it tells slow requests from others.
    fn likeness(&self) -> f64 {
        let Reason { slow_with, slow, others_with, others, .. } = self.reason;
        Counts { slow_with, slow, others_with, others }.likeness()
    }
}

/// What tells slow requests from others best, of what they were before what became of them.
fn likest(common: &[Common]) -> Option<&Common> {
    let asked = common.iter().filter(|it| !it.is_symptom);
    asked.max_by(|a, b| a.counts.likeness().total_cmp(&b.counts.likeness()))
}

struct Look<'a> {
    totals: &'a RequestTotals,
    attributes: &'a AttributeIds,
    /// Attributes that say no more than that something is called.
    echoes: HashSet<u32, RandomState>,
    name_of: &'a dyn Fn(u32) -> String,
}

impl<'a> Look<'a> {
    fn new(
        totals: &'a RequestTotals,
        attributes: &'a AttributeIds,
        name_of: &'a dyn Fn(u32) -> String,
    ) -> Self {
        Look { totals, attributes, echoes: echoes(totals, attributes), name_of }
    }

    /// Why whole requests are slow.
    fn of_requests(&self, common: &[Common]) -> View {
        let main = likest(common);
        let unusual = self.first_unusual_step();
        let costly = self.step_of_costly_call(common);
        let first = match (main, self.totals.has_threshold()) {
            (_, true) => Some(STEPS - 1),
            (Some(main), false) => Some(main.first),
            (None, false) => unusual.or(costly),
        };
        let mut found = Vec::new();
        if let Some(first) = first {
            found.extend(self.apart(common, first));
            // Where durations are spread as usual, slow requests are slow in some place by chance.
            let is_usual = [unusual, costly].iter().all(Option::is_none) && main.is_none();
            if !is_usual || self.totals.has_threshold() {
                found.extend(self.patterns(first));
                found.extend(self.slow_operation(first));
            }
        }
        found.extend(self.always(&found));
        // How calls are marked is no reason by itself.
        let is_mark = |it: &Ranked| it.is_symptom && it.reason.kind == ReasonKind::Attribute;
        if found.iter().all(is_mark) {
            found.clear();
        }
        let mut once: Vec<Ranked> = Vec::new();
        found.into_iter().for_each(|it| add_clearer(&mut once, it, 0.0));
        self.view(once, first.unwrap_or(STEPS))
    }

    fn view(&self, mut ranked: Vec<Ranked>, first: usize) -> View {
        let (count, seen) = (self.totals.estimated(first), from_step(&self.totals.all, 0));
        for it in &mut ranked {
            it.reason.requests = self.requests(&it.who, first);
            let part = it.reason.slow_with as f64 / it.reason.slow.max(1) as f64;
            it.lost_ns = (count > 0).then(|| self.totals.lost_ns(first) * part);
            if seen < self.totals.estimated(0) {
                it.reason.evidence.push(format!("the figures rest on a sample of {seen} requests"));
            }
        }
        let requests = self.requests(&Who::Slow, first);
        View { ranked, slow: Slow { count, limits: self.limits(|_| first), requests } }
    }

    /// Which requests are slow where nothing sets any apart: those that take several times the median.
    fn beyond_the_usual(&self) -> Slow {
        let first = first_beyond_the_usual;
        let limits = self.limits(first);
        let everyone = self.totals.everyone.iter().flatten();
        let slow = everyone.filter(|(step, kept)| {
            self.totals.roots.get(&kept.root).is_some_and(|of_root| *step >= first(of_root))
        });
        let requests = slow.map(|(_, kept)| kept.trace_id).collect();
        Slow { count: limits.iter().map(|it| it.slow).sum(), limits, requests }
    }

    /// Whether a property tells what became of a request rather than what it was.
    fn is_symptom(&self, feature: &Feature) -> bool {
        let is_echo = matches!(feature, Feature::Attribute(id) if self.echoes.contains(id));
        is_echo || feature.is_symptom(self.attributes)
    }

    /// The steps from which on requests may be called slow.
    fn first_steps(&self) -> Vec<usize> {
        if self.totals.has_threshold() {
            return vec![STEPS - 1];
        }
        let all = self.totals.estimated(0);
        let is_possible = |first: &usize| {
            let slow = from_step(&self.totals.all, *first);
            slow >= SLOW_MIN && self.totals.estimated(*first) as f64 <= all as f64 * SLOW_PART_MAX
        };
        (1..STEPS).filter(is_possible).collect()
    }

    /// The step from which on requests make a call more often than chance explains and have most of their
    /// extra time in it: however wide durations are spread, such a call is why.
    fn step_of_costly_call(&self, common: &[Common]) -> Option<usize> {
        let called = common.iter().find_map(|it| match it.feature {
            Feature::Calls(operation) => Some((operation, it.first)),
            _ => None,
        });
        let (operation, first) = called?;
        let place = self.slow_operation(first)?;
        (place.reason.what == (self.name_of)(operation)).then_some(first)
    }

    /// The first step from which on there are many more requests than durations are usually spread:
    /// among all, or among those that begin with one operation.
    fn first_unusual_step(&self) -> Option<usize> {
        let usual = |of_root: &OfRoot, first: usize| {
            of_root.estimated(0) as f64 * usual_part(of_root, STEP_LIMITS[first - 1])
        };
        let roots = || self.totals.roots.values();
        let is_many = |slow: u64, usual: f64| usual <= slow as f64 * USUAL_PART_MAX;
        let of_all = |first: &usize| {
            let sum = roots().map(|it| usual(it, *first)).sum();
            is_many(self.totals.estimated(*first), sum)
        };
        let of_one = |first: &usize| {
            roots().any(|it| {
                let slow = from_step(&it.requests, *first);
                slow >= SLOW_OF_ONE_MIN && is_many(it.estimated(*first), usual(it, *first))
            })
        };
        let mut firsts = self.first_steps();
        firsts.retain(|first| STEP_LIMITS[*first - 1] >= 1.5);
        firsts.into_iter().find(|it| of_all(it) || of_one(it))
    }

    /// What counts as slow; `first` is the step from which on the requests of an operation do.
    fn limits(&self, first: impl Fn(&OfRoot) -> usize) -> Vec<RequestLimit> {
        let limit = |(root, of_root): (&u32, &OfRoot)| {
            let first = first(of_root);
            let times = STEP_LIMITS.get(first.saturating_sub(1)).copied().unwrap_or(f64::INFINITY);
            let limit_ns = match self.totals.threshold_ns(*root) {
                Some(threshold_ns) => threshold_ns,
                None => (of_root.median_ns as f64 * times) as u64,
            };
            RequestLimit {
                operation: (self.name_of)(*root),
                requests: of_root.estimated(0),
                slow: of_root.estimated(first),
                limit_ns,
                median_ns: of_root.median_ns,
            }
        };
        let mut limits: Vec<RequestLimit> = self.totals.roots.iter().map(limit).collect();
        limits.order_by_key(|it| std::cmp::Reverse((it.slow, it.requests)));
        limits
    }
}

/// The step from which on requests take several times the median.
fn first_beyond_the_usual(of_root: &OfRoot) -> usize {
    let is_slow =
        |times: &f64| *times >= USUAL_TIMES && of_root.median_ns as f64 * times >= USUAL_MIN_NS;
    let is_known = from_step(&of_root.requests, 0) >= USUAL_REQUESTS;
    let place = STEP_LIMITS.iter().position(is_slow).filter(|_| is_known);
    place.map_or(STEPS, |it| it + 1)
}

/// The part of requests that the usual spread of durations makes so many times as long as the median.
fn usual_part(of_root: &OfRoot, times: f64) -> f64 {
    let deviation = of_root.deviation.max(DEVIATION_MIN) * DEVIATION_TIMES;
    let part = |times: f64| above(times.ln() / deviation - of_root.below_middle);
    let own_ns = of_root.median_ns.saturating_sub(of_root.rest_ns).max(1) as f64;
    let own_times = (of_root.median_ns as f64 * times - of_root.rest_ns as f64) / own_ns;
    part(times).max(part(own_times.max(1.0)))
}
