//! The pieces that requests are made of, with their times: what each operation does itself, the way
//! between a caller and the service that it calls, the steps that a span takes, and failures.
//!
//! An operation's own time is that on the critical path. The way is what a call took longer than the
//! span that it caused in the other service: clocks that differ do not matter to it.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use super::timeline::{Slicing, Timeline, When};
use super::workload::workload;
use crate::explain::requests::{Below, Request};
use crate::explain::totals::path_totals::Operation;
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{SpanSet, SpanView};
use raftlens_model::{ArcStr, SpanKind, find};

/// A call in [`OfOperation::counts`]: timelines tell durations below this apart as little as zero.
pub(crate) const COUNT_UNIT: u64 = 4;
/// What a process is a version of.
const VERSION: &str = "service.version";
/// Of each operation, so many others that it calls and so many ways to go on are told apart.
const KINDS_MAX: usize = 64;

/// What is known of one operation.
#[derive(Debug, Default)]
pub(crate) struct OfOperation {
    pub(crate) workload: u32,
    pub(crate) own: Timeline,
    /// By the called operation.
    pub(crate) ways: Vec<(u32, Timeline)>,
    /// By what its spans call, each operation once.
    pub(crate) steps: Vec<Steps>,
    /// There were more kinds of steps than are told apart.
    pub(crate) has_more_steps: bool,
    /// Its spans that failed, and called nothing that did.
    pub(crate) failed: Timeline,
    /// All its spans, with their durations.
    pub(crate) all: Timeline,
    /// By what its spans call: how often each of them does, in place of a duration.
    pub(crate) counts: Vec<(u32, Timeline)>,
}

/// What is known of one workload.
#[derive(Debug, Default)]
pub(crate) struct OfWorkload {
    pub(crate) name: ArcStr,
    /// The requests that reach it, with their durations.
    pub(crate) reaching: Timeline,
    /// The same by the version that its process states.
    pub(crate) versions: Vec<(ArcStr, Timeline)>,
}

/// Spans that call the same operations.
#[derive(Debug, Default)]
pub(crate) struct Steps {
    /// Sorted.
    pub(crate) called: Vec<u32>,
    pub(crate) seen: Timeline,
}

/// A request, and the workloads that it reaches.
#[derive(Debug)]
pub(crate) struct Known {
    pub(crate) when: When,
    pub(crate) workloads: Vec<u32>,
}

/// A workload that a request reaches, and one of its spans.
#[derive(Clone, Copy, Debug)]
struct Reached {
    workload: u32,
    resource: u32,
}

/// All pieces of an input.
#[derive(Debug, Default)]
pub(crate) struct Pieces {
    pub(crate) slicing: Slicing,
    /// By the number of the operation.
    pub(crate) operations: Vec<OfOperation>,
    /// By the number of the workload.
    pub(crate) workloads: Vec<OfWorkload>,
    ids: HashMap<ArcStr, u32, RandomState>,
    /// All requests.
    pub(crate) all: Timeline,
    requests: u64,
    /// Every request, if somebody wants to know which ones a change is about.
    pub(crate) everyone: Option<Vec<Known>>,
    /// Room for the request at hand.
    reached: Vec<Reached>,
    called: Vec<u32>,
}

impl Pieces {
    /// Whether there was no request.
    pub(crate) fn is_empty(&self) -> bool {
        self.requests == 0
    }

    /// Takes a request, whose operations are [known](Self::know).
    pub(crate) fn add<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, request: &Request) {
        let spans = assembly.traces();
        let Some(root) = request.spans.first().and_then(|it| spans.view(it.span)) else { return };
        self.requests += 1;
        let when =
            &When { at_ns: root.start_ns(), request: self.requests, trace_id: root.trace_id() };
        self.slicing.reach(root.start_ns());
        let mut called = std::mem::take(&mut self.called);
        self.reached.clear();
        for (at, below) in request.spans.iter().enumerate() {
            let Some(span) = spans.view(below.span) else { continue };
            called.clear();
            called.extend(request.called(at).map(|(_, it)| it.operation));
            called.sort_unstable();
            let other = self.other_side(request, at, span.kind());
            let way = other.and_then(|it| {
                let way_ns = match request.called(at).nth(1) {
                    None => span.duration_ns().saturating_sub(spans.view(it.span)?.duration_ns()),
                    // Looking up and connecting are pieces of their own.
                    Some(_) => below.own_ns,
                };
                Some((it.operation, way_ns))
            });
            let has_failed = span.has_failed() && {
                let mut inner = request.called(at).filter_map(|(_, it)| spans.view(it.span));
                !inner.any(SpanView::has_failed)
            };
            let slicing = self.slicing;
            let Some(of) = self.operations.get_mut(below.operation as usize) else { continue };
            if !self.reached.iter().any(|it| it.workload == of.workload) {
                let (workload, resource) = (of.workload, span.resource());
                self.reached.push(Reached { workload, resource });
            }
            of.all.add(&slicing, when, Some(span.duration_ns()));
            // What a client calls depends on who uses it.
            if way.is_none() {
                for calls in called.chunk_by(|one, next| one == next) {
                    let count = COUNT_UNIT * calls.len() as u64;
                    add_to(&mut of.counts, &slicing, when, (calls[0], count));
                }
            }
            called.dedup();
            // The calls of a client have one name, wherever they go.
            if span.kind() != SpanKind::Client {
                of.add_steps(&slicing, when, &called);
            }
            match way {
                Some(way) => add_to(&mut of.ways, &slicing, when, way),
                // Beside the path it may have waited for no one.
                None if below.own_ns > 0 => of.own.add(&slicing, when, Some(below.own_ns)),
                None => {}
            }
            if has_failed {
                of.failed.add(&slicing, when, None);
            }
        }
        self.called = called;
        if let Some(everyone) = &mut self.everyone {
            let workloads = self.reached.iter().map(|it| it.workload).collect();
            everyone.push(Known { when: *when, workloads });
        }
        self.all.add(&self.slicing, when, Some(request.duration_ns));
        for reached in &self.reached {
            let Some(of) = self.workloads.get_mut(reached.workload as usize) else { continue };
            of.reaching.add(&self.slicing, when, Some(request.duration_ns));
            let resource = spans.resources().get(reached.resource as usize);
            let version = resource.and_then(|it| find(&it.attributes, VERSION)?.as_str());
            if let Some(version) = version {
                of.add_version(&self.slicing, when, version);
            }
        }
    }

    /// Numbers the workloads of operations that are new.
    pub(crate) fn know(&mut self, names: &[Operation]) {
        for operation in names.iter().skip(self.operations.len()) {
            let name = workload(&operation.service);
            let workload = match self.ids.get(name) {
                Some(id) => *id,
                None => {
                    let id = self.workloads.len() as u32;
                    let name = ArcStr::from(name);
                    self.ids.insert(name.clone(), id);
                    self.workloads.push(OfWorkload { name, ..OfWorkload::default() });
                    id
                }
            };
            self.operations.push(OfOperation { workload, ..OfOperation::default() });
        }
    }

    /// What a call caused in another service, if it is one thing.
    fn other_side<'a>(&self, request: &'a Request, at: usize, kind: SpanKind) -> Option<&'a Below> {
        if matches!(kind, SpanKind::Server | SpanKind::Consumer | SpanKind::Producer) {
            return None;
        }
        let workload =
            |it: &Below| self.operations.get(it.operation as usize).map(|it| it.workload);
        let caller = request.spans.get(at).and_then(workload);
        let mut others = request.called(at).filter(|(_, it)| workload(it) != caller);
        let (Some((_, other)), None) = (others.next(), others.next()) else { return None };
        // Beside the call, only a client does nothing but to look up and to connect.
        let is_alone = request.called(at).nth(1).is_none();
        (is_alone || kind == SpanKind::Client).then_some(other)
    }
}

impl OfWorkload {
    fn add_version(&mut self, slicing: &Slicing, when: &When, version: &str) {
        let known = self.versions.iter().position(|(it, _)| **it == *version);
        let at = match known {
            Some(at) => at,
            None if self.versions.len() >= KINDS_MAX => return,
            None => {
                self.versions.push((version.into(), Timeline::default()));
                self.versions.len() - 1
            }
        };
        if let Some((_, seen)) = self.versions.get_mut(at) {
            seen.add(slicing, when, None);
        }
    }
}

impl OfOperation {
    fn add_steps(&mut self, slicing: &Slicing, when: &When, called: &[u32]) {
        // Number by number: the lists are too short for a call of `memcmp` to pay.
        let is_it = |it: &Steps| it.called.len() == called.len() && it.called.iter().eq(called);
        let known = self.steps.iter().position(is_it);
        let at = match known {
            Some(at) => at,
            None if self.steps.len() >= KINDS_MAX => {
                self.has_more_steps = true;
                return;
            }
            None => {
                self.steps.push(Steps { called: called.to_vec(), seen: Timeline::default() });
                self.steps.len() - 1
            }
        };
        if let Some(steps) = self.steps.get_mut(at) {
            steps.seen.add(slicing, when, None);
        }
    }
}

/// Counts a duration of `key` in a list that does not grow without limit.
fn add_to(all: &mut Vec<(u32, Timeline)>, slicing: &Slicing, when: &When, (key, ns): (u32, u64)) {
    let at = match all.iter().position(|(it, _)| *it == key) {
        Some(at) => at,
        None if all.len() >= KINDS_MAX => return,
        None => {
            all.push((key, Timeline::default()));
            all.len() - 1
        }
    };
    if let Some((_, timeline)) = all.get_mut(at) {
        timeline.add(slicing, when, Some(ns));
    }
}
