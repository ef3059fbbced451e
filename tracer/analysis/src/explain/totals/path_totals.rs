//! The critical paths of many requests as one: for each operation its own time on the path, how often
//! it was there, and how much room it had when it was not.
//!
//! An operation is a span's name within its service.

use std::collections::HashMap;
use std::mem;
use std::ops::Range;

use foldhash::fast::RandomState;

use crate::explain::change::{
    CallsBetween, Named, Pieces, calls_between, changes, changes_within, same_operations,
};
use crate::explain::critical_path::CriticalPath;
use crate::explain::requests::attributes::AttributeIds;
use crate::explain::requests::{
    FEW, Pattern, Reason, ReasonKind, Reasons, Request, Requests, Seen, Summary, reasons_of_slowest,
};
use crate::explain::totals::WorseThan;
use crate::explain::totals::histogram::Sketch;
use crate::explain::totals::on_paths::OnPaths;
use crate::explain::totals::operation_ids::OperationIds;
use crate::explain::totals::stacks::Stacks;
use crate::explain::totals::walked::Walked;
use crate::explain::totals::what_if::{Outcome, WhatIf};
use raftlens_model::assemble::Assembly;
use raftlens_model::redact::Redaction;
use raftlens_model::sorting::Order as _;
use raftlens_model::threads::Threads;
use raftlens_model::view::{SpanSet, SpanView};
use raftlens_model::{ArcStr, TraceSet};

/// One operation on many critical paths.
#[derive(Clone, Debug, Default)]
pub struct Operation {
    /// The service; empty if it is not stated.
    pub service: ArcStr,
    /// The name of its spans.
    pub name: ArcStr,
    /// Its own time on the path of each request that it was on the path of.
    pub on_path: Sketch,
    /// Its spans on a path.
    pub spans: usize,
    /// The slack of its spans that were called and not on the path.
    pub slack: Sketch,
}

/// The critical paths of many requests.
#[derive(Debug, Default)]
pub struct PathTotals {
    operations: Vec<Operation>,
    ids: OperationIds,
    on_paths: OnPaths,
    requests: Requests,
    pieces: Pieces,
    /// From which duration on requests are slow, by the service and the name of their first span, where a
    /// database has counted them.
    slow_from_ns: Limits,
    /// The period that is explained, and the pieces of what came before it.
    period: Option<(Range<u64>, Pieces)>,
    is_baseline: bool,
    reasons: Reasons,
    stacks: Option<Stacks>,
}

/// Requests of one part of a window, with their operations numbered.
pub(crate) type OfPart<'a, 'b, S> = (&'a Assembly<'b, S>, Vec<Walked>);

/// Durations by the service and the name of the first span of requests.
type Limits = HashMap<[String; 2], u64, RandomState>;

/// The operation that a request begins with and from which duration on it is slow, if there are limits.
fn limit_ns<S: SpanSet>(
    limits: &Limits,
    assembly: &Assembly<'_, S>,
    request: &Request,
) -> Option<(u32, u64)> {
    let root = request.spans.first().filter(|_| !limits.is_empty())?;
    let span = assembly.traces().view(root.span)?;
    let resource = assembly.traces().resources().get(span.resource() as usize);
    let service = resource.and_then(|it| it.service_name()).unwrap_or("");
    let first = [service.to_owned(), span.name().to_string()];
    // One without a name is for the others of its service.
    let others = [service.to_owned(), String::new()];
    let limit_ns = limits.get(&first).or_else(|| limits.get(&others));
    Some((root.operation, limit_ns.copied().unwrap_or(u64::MAX)))
}

/// Whether a reason answers what has changed: who is slow or fails, if that is another one than in ordinary time.
/// Places and patterns that slow some requests on every day are none.
fn is_news(reason: &Reason, before: &[Reason]) -> bool {
    matches!(reason.kind, ReasonKind::Attribute | ReasonKind::Failures)
        && !before.iter().any(|it| it.kind == reason.kind && it.what == reason.what)
}

impl PathTotals {
    pub(crate) fn new(threshold_ns: Option<u64>, what_if: &[WhatIf]) -> Self {
        PathTotals {
            on_paths: OnPaths::new(threshold_ns, what_if),
            requests: Requests::new(threshold_ns),
            ..PathTotals::default()
        }
    }

    /// Numbers the operations of a request; whether it is to be [counted](Self::add).
    pub(crate) fn number<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        walked: &mut Walked,
    ) -> bool {
        let Some(root) = assembly.traces().view(walked.path.root) else { return false };
        if self.is_ordinary(assembly, &walked.path, root.start_ns()) {
            return false;
        }
        for below in &mut walked.request.spans {
            below.operation = self.id(assembly, below.span);
        }
        if self.on_paths.counts(walked) {
            self.add_stacks(assembly, &walked.path);
        }
        true
    }

    /// Counts requests. Each of four totals takes all of them in their order, beside the others: so what it
    /// counts in stays near its processor, and no result depends on the threads.
    pub(crate) fn add<S: SpanSet + Sync>(
        &mut self,
        parts: &[OfPart<'_, '_, S>],
        seen: Seen<'_>,
        threads: &Threads,
    ) {
        let each = || parts.iter().flat_map(|(assembly, all)| all.iter().map(|it| (*assembly, it)));
        let summarize = |(assembly, all): &OfPart<'_, '_, S>| -> Vec<Summary> {
            all.iter().map(|it| Summary::new(assembly, &it.request, &it.path, seen)).collect()
        };
        let mut summaries = threads.map(parts, summarize).into_iter().flatten();
        let PathTotals { requests, pieces, on_paths, operations, slow_from_ns, .. } = self;
        let Requests { totals, beside } = requests;
        let usual_ns = totals.usual_ns();
        pieces.know(operations);
        threads.side_by_side(&mut [
            &mut || each().for_each(|(assembly, it)| pieces.add(assembly, &it.request)),
            &mut || {
                for ((assembly, it), summary) in each().zip(&mut summaries) {
                    if let Some((root, limit_ns)) = limit_ns(slow_from_ns, assembly, &it.request) {
                        totals.set_limit_ns(root, limit_ns);
                    }
                    totals.add_request(assembly, (&it.request, &it.late), summary, seen);
                }
            },
            &mut || {
                for (assembly, it) in each() {
                    beside.add(assembly, (&it.request, &it.path), seen, usual_ns);
                }
            },
            &mut || each().for_each(|(assembly, it)| on_paths.add(assembly, it, operations)),
        ]);
    }

    /// Takes requests for slow from these durations on, by the service and the name of their first span.
    pub(crate) fn slow_from(&mut self, limits_ns: impl Iterator<Item = ([String; 2], u64)>) {
        self.slow_from_ns = limits_ns.collect();
    }

    /// The reasons, for whoever has counted more.
    #[doc(hidden)]
    pub fn reasons_mut(&mut self) -> &mut Reasons {
        &mut self.reasons
    }

    /// Looks for no change within: others are compared with these requests, and with their reasons.
    pub(crate) fn be_baseline(&mut self) {
        self.is_baseline = true;
    }

    /// Explains only requests that begin in a period; what came before it is ordinary time.
    pub(crate) fn explain_only(&mut self, period_ns: Range<u64>) {
        self.period = Some((period_ns, Pieces::default()));
    }

    /// Whether a request lies outside of the period that is explained. Takes it as ordinary if it came
    /// before.
    fn is_ordinary<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        path: &CriticalPath,
        start_ns: u64,
    ) -> bool {
        let Some((period_ns, mut before)) = self.period.take() else { return false };
        let is_outside = !period_ns.contains(&start_ns);
        if start_ns < period_ns.start {
            let mut request = Request::new(assembly, path);
            for below in &mut request.spans {
                below.operation = self.id(assembly, below.span);
            }
            before.know(&self.operations);
            before.add(assembly, &request);
        }
        self.period = Some((period_ns, before));
        is_outside
    }

    fn id<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, at: usize) -> u32 {
        self.ids.id(&mut self.operations, assembly, at) as u32
    }

    /// Keeps the stacks of critical paths, too.
    pub(crate) fn keep_stacks(&mut self) {
        self.stacks = Some(Stacks::default());
    }

    /// Keeps which requests each reason is about, too: see [`Reason::requests`].
    ///
    /// [`Reason::requests`]: crate::explain::Reason::requests
    pub(crate) fn keep_requests(&mut self) {
        self.requests.keep_requests();
        self.pieces.everyone = Some(Vec::new());
    }

    /// Whether stacks are kept.
    pub(crate) fn has_stacks(&self) -> bool {
        self.stacks.is_some()
    }

    /// Adds the stacks of a request, and nothing else.
    pub(crate) fn add_stacks<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        path: &CriticalPath,
    ) {
        if let Some(mut stacks) = self.stacks.take() {
            stacks.add(assembly, path, |at| self.id(assembly, at));
            self.stacks = Some(stacks);
        }
    }

    /// The critical paths as folded stacks, if they were kept: one line a stack, the operations from
    /// the root on separated by `;`, then microseconds.
    pub fn stacks(&self) -> Vec<String> {
        let stacks = self.stacks.as_ref();
        stacks.map_or_else(Vec::new, |it| it.lines(&|id| self.label(id as usize)))
    }

    /// Says why some requests are slow, when all have come.
    pub(crate) fn finish(&mut self, attributes: &AttributeIds, threads: &Threads) {
        let mut requests = mem::take(&mut self.requests);
        let before = self.period.as_ref().map(|it| &it.1).filter(|it| !it.is_empty());
        let (reasons, found) = threads.both(
            || requests.finish(attributes, &|id| self.label(id as usize)),
            || match before {
                _ if self.is_baseline => Vec::new(),
                Some(pieces) => changes(Named { pieces, names: &self.operations }, self.named()),
                None => changes_within(self.named(), threads),
            },
        );
        self.reasons = reasons;
        // What requests were asked for, or what happened to them, says more than since when.
        let says_why = |it: &Reason| match it.kind {
            ReasonKind::Attribute | ReasonKind::Failures => true,
            // Where a wait lies is said by the change as well, with since when.
            ReasonKind::Pattern(pattern) => {
                !matches!(pattern, Pattern::BeforeFirstCall | Pattern::OnTheWay)
            }
            _ => false,
        };
        let place =
            self.reasons.reasons.iter().take_while(|it| before.is_none() && says_why(it)).count();
        self.reasons.reasons.splice(place..place, found);
    }

    /// Where there are too few requests to compare, says why the slowest one took its time.
    pub(crate) fn explain_few(&mut self, whole: Option<&TraceSet>) {
        let found = &mut self.reasons;
        let is_few = (1..=FEW).contains(&found.requests) && found.reasons.is_empty();
        if let Some(whole) = whole.filter(|_| is_few && !self.is_baseline && self.period.is_none())
        {
            found.reasons = reasons_of_slowest(whole, found.requests);
        }
    }

    /// Puts what changed since `before` before the other reasons. Where the input itself shows since when,
    /// that is said with it.
    pub(crate) fn compare_with(&mut self, before: &PathTotals) {
        let mut found = changes(before.named(), self.named());
        let reasons = mem::take(&mut self.reasons.reasons);
        let (within, others): (Vec<Reason>, Vec<Reason>) =
            reasons.into_iter().partition(|it| it.kind == ReasonKind::Changed);
        for reason in &mut found {
            let same = within.iter().find(|it| it.what == reason.what);
            let since = same.and_then(|it| it.changed.as_ref());
            if let (Some(since), Some(changed)) = (since, &mut reason.changed) {
                (changed.since_ns, changed.until_ns) = (since.since_ns, since.until_ns);
                let when = changed.when().map(|when| format!("{when}, ")).unwrap_or_default();
                reason.sentence.insert_str(0, &when);
            }
        }
        found.extend(others.into_iter().filter(|it| is_news(it, &before.reasons.reasons)));
        self.reasons.reasons = found;
    }

    /// Compares the requests that begin with each operation with those of ordinary time.
    pub(crate) fn compare(&self, before: &PathTotals, tolerance: f64, into: &mut WorseThan) {
        let same = same_operations(&before.operations, &self.operations);
        for (id, now) in &self.on_paths.begun {
            let earlier = same.get(*id as usize).copied().flatten();
            if let Some(before) = earlier.and_then(|it| before.on_paths.begun.get(&it)) {
                into.compare(&self.label(*id as usize), [before, now], tolerance);
            }
        }
    }

    /// Redacts the findings and the names of operations.
    pub(crate) fn redact(&mut self, redaction: Redaction) {
        let Reasons { reasons, limits, .. } = &mut self.reasons;
        let of_reasons = reasons.iter_mut().flat_map(|reason| {
            let Reason { what, sentence, also, evidence, changed, .. } = reason;
            let parts = changed.iter_mut().flat_map(|changed| &mut changed.parts);
            let operations = parts.map(|part| &mut part.operation);
            [what, sentence].into_iter().chain(also).chain(evidence).chain(operations)
        });
        for text in of_reasons.chain(limits.iter_mut().map(|limit| &mut limit.operation)) {
            *text = redaction.text(text).into_owned();
        }
        for operation in &mut self.operations {
            operation.name = (&*redaction.text(&operation.name)).into();
        }
    }

    /// Who calls whom, the most frequent calls first.
    pub(crate) fn calls_between(&self) -> Vec<CallsBetween> {
        calls_between(self.named())
    }

    fn named(&self) -> Named<'_> {
        Named { pieces: &self.pieces, names: &self.operations }
    }

    /// `payment POST bank`.
    fn label(&self, id: usize) -> String {
        let Some(Operation { service, name, .. }) = self.operations.get(id) else {
            return String::new();
        };
        if service.is_empty() { name.to_string() } else { format!("{service} {name}") }
    }

    /// Why some requests are slow: what they have in common, and where their time goes.
    pub fn reasons(&self) -> &Reasons {
        &self.reasons
    }

    /// Operations whose names carry ids, with how many names each has; those with the most first.
    pub fn renamed(&self) -> Vec<(&str, usize)> {
        let mut renamed: Vec<(&str, usize)> =
            self.ids.names.values().map(|it| (&**it.as_str(), it.names())).collect();
        renamed.retain(|(_, names)| *names > 1);
        renamed.order_by_key(|(name, names)| (std::cmp::Reverse(*names), *name));
        renamed
    }

    /// How long the requests took.
    pub fn durations(&self) -> &Sketch {
        &self.on_paths.durations
    }

    /// How many requests begin with a span whose caller was not there.
    pub fn without_root(&self) -> usize {
        self.on_paths.without_root
    }

    /// How many requests caused work that went on when they had ended, and for how many nanoseconds
    /// together: no path has them.
    pub fn outlasted(&self) -> (u64, u64) {
        self.on_paths.outlasted
    }

    /// The operations, those with the most time on paths first. All their times on paths add up to
    /// the durations of the requests.
    pub fn operations(&self) -> Vec<&Operation> {
        let mut found: Vec<&Operation> = self.operations.iter().collect();
        found.order_by(|a, b| {
            let by_time = b.on_path.sum_ns().cmp(&a.on_path.sum_ns());
            by_time.then_with(|| (&a.name, &a.service).cmp(&(&b.name, &b.service)))
        });
        found
    }

    /// What would have been, in the order in which it was asked.
    pub fn outcomes(&self) -> &[Outcome] {
        &self.on_paths.outcomes
    }
}
