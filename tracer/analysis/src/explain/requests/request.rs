//! One request, laid out for whoever looks for reasons: all spans below its root, callers before
//! what they call, with their time on the critical path.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use crate::explain::critical_path::{CriticalPath, Doing};
use raftlens_model::assemble::Assembly;
use raftlens_model::view::SpanSet;

/// Of a span whose operation has no number yet.
const NONE: u32 = u32::MAX;

/// A span of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Below {
    /// As an index into the set's spans.
    pub(crate) span: usize,
    /// The place of its caller in the request; its own for those without one.
    pub(crate) caller: u32,
    /// Where what it called begins, and how many that are: they stand together, earliest first.
    first: u32,
    called: u32,
    /// Its own time on the critical path, and with that of all below it.
    pub(crate) own_ns: u64,
    pub(crate) path_ns: u64,
    /// The operation, numbered by whoever fills it in.
    pub(crate) operation: u32,
}

/// A request.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) duration_ns: u64,
    pub(crate) spans: Vec<Below>,
    /// By index of the set's spans, the place here.
    places: HashMap<u32, u32, RandomState>,
}

impl Request {
    /// Lays out the spans below the root of `path`, and those that are on it by other ways.
    pub(crate) fn new<S: SpanSet>(assembly: &Assembly<'_, S>, path: &CriticalPath) -> Self {
        /// Most requests need no more room.
        const USUAL_SPANS: usize = 28;
        let mut request = Request {
            duration_ns: path.duration_ns(),
            spans: Vec::with_capacity(USUAL_SPANS),
            places: HashMap::with_capacity_and_hasher(USUAL_SPANS, RandomState::default()),
        };
        request.fill(assembly, path);
        request
    }

    fn fill<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, path: &CriticalPath) {
        self.add_all_below(assembly, path.root);
        for step in &path.steps {
            // What was handed over has no caller here.
            if self.place(step.span).is_none() {
                self.add_all_below(assembly, step.span);
            }
            if let Some(below) = self.place(step.span).and_then(|it| self.spans.get_mut(it)) {
                below.own_ns += step.duration_ns();
            }
        }
        for at in (0..self.spans.len()).rev() {
            let Below { caller, own_ns, .. } = self.spans[at];
            self.spans[at].path_ns += own_ns;
            let path_ns = self.spans[at].path_ns;
            if caller as usize != at {
                self.spans[caller as usize].path_ns += path_ns;
            }
        }
    }

    fn add_all_below<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, top: usize) {
        let mut at = self.spans.len();
        self.add(top, at as u32);
        while let Some(below) = self.spans.get(at).copied() {
            let first = self.spans.len() as u32;
            for called in assembly.children(below.span) {
                if self.place(*called).is_none() {
                    self.add(*called, at as u32);
                }
            }
            let called = self.spans.len() as u32 - first;
            let below = &mut self.spans[at];
            (below.first, below.called) = (first, called);
            at += 1;
        }
    }

    fn add(&mut self, span: usize, caller: u32) {
        self.places.insert(span as u32, self.spans.len() as u32);
        let (first, called, own_ns, path_ns, operation) = (0, 0, 0, 0, NONE);
        self.spans.push(Below { span, caller, first, called, own_ns, path_ns, operation });
    }

    /// Where a span of the set stands in the request.
    pub(crate) fn place(&self, span: usize) -> Option<usize> {
        self.places.get(&(span as u32)).map(|it| *it as usize)
    }

    /// What a span called, earliest first, with their places.
    pub(crate) fn called(&self, at: usize) -> impl Iterator<Item = (usize, &Below)> + Clone {
        let range = self
            .spans
            .get(at)
            .map_or(0..0, |it| it.first as usize..it.first as usize + it.called as usize);
        range.filter_map(|place| Some((place, self.spans.get(place)?)))
    }

    /// The caller of a span, if it is in the request.
    pub(crate) fn caller(&self, at: usize) -> Option<usize> {
        let caller = self.spans.get(at)?.caller as usize;
        (caller != at).then_some(caller)
    }
}

/// Time of the path that lies between two moments.
pub(crate) fn within_ns(path: &CriticalPath, (from_ns, to_ns): (u64, u64)) -> u64 {
    let first = path.steps.first().map_or(0, |step| step.from_ns);
    let last = path.steps.last().map_or(0, |step| step.to_ns);
    to_ns.min(last).saturating_sub(from_ns.max(first))
}

/// Time in which a span itself ran on the path, between two moments.
pub(crate) fn running_ns(path: &CriticalPath, span: usize, (from_ns, to_ns): (u64, u64)) -> u64 {
    let own = path.steps.iter().filter(|it| it.span == span && it.doing == Doing::Running);
    own.map(|it| it.to_ns.min(to_ns).saturating_sub(it.from_ns.max(from_ns))).sum()
}

/// Time on the path between two moments in which a span had been handed over and had not begun.
pub(crate) fn handed_over_ns(
    path: &CriticalPath,
    span: usize,
    (from_ns, to_ns): (u64, u64),
) -> u64 {
    let own = path.steps.iter().filter(|it| it.span == span && it.doing != Doing::Running);
    own.map(|it| it.to_ns.min(to_ns).saturating_sub(it.from_ns.max(from_ns))).sum()
}
