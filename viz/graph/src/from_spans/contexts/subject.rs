//! Chooses what a chart is about: the repeated requests of a program, or else its one run.
//!
//! Requests have medians, so that a longer recording gives the same chart. A run has totals, and its root
//! spans are steps below one node.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_model::SpanKind;
use raftlens_model::internal::adoption::is_request;
use raftlens_model::internal::assemble::Place;
use raftlens_model::internal::profile;
use raftlens_model::internal::request_names::ROUTE;

use super::forest::{Callee, Forest};

/// Roots are one run if 1/N of their time is in operations that happen once. A linter has its set-up
/// there, and the rest in steps for each file.
const ONCE_DIVISOR: u128 = 4;
/// An operation with callees is a kind of request from this many root spans, even if none is a server's.
/// It is an order of magnitude more than a step that happens once.
const MIN_REPEATS: u64 = 10;
/// A tool works for at least 1/N of its run. A process that is idle for longer waits for requests.
const BUSY_DIVISOR: u128 = 100;

/// What a chart is about. Two runs are compared as the later variant of the two.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    /// A single request, or a part of a run.
    Single,
    #[default]
    Requests,
    /// A whole run of one process.
    Run,
}

/// The root spans of one operation.
#[derive(Clone, Default)]
struct Root {
    count: u64,
    total_ns: u128,
    /// From the first start to the last end, in nanoseconds since the Unix epoch.
    period_ns: Range<u64>,
    is_request: bool,
    has_callees: bool,
}

impl Root {
    fn looks_like_requests(&self) -> bool {
        self.has_callees && self.count >= MIN_REPEATS
    }
}

/// A summary of the spans without a caller, for the choice of a subject.
#[derive(Clone, Default)]
pub(super) struct Roots {
    by_operation: BTreeMap<u32, Root>,
    /// Whether they are a selection, which is not the whole run, or have an orphan, which is part of
    /// something else.
    is_part: bool,
    /// Whether any of them is no slice of a profile.
    has_spans: bool,
    has_several_processes: bool,
    /// Whether a single trace would be a request: a server answers it, or its root span is a client's.
    is_remote_call: bool,
}

impl Roots {
    /// Adds the spans without a caller of one chunk. `operations` has that of each span.
    pub(super) fn add(&mut self, forest: &Forest<'_, '_>, tops: &[Callee], operations: &[u32]) {
        self.is_part |= forest.spans.len() < forest.assembly.traces().spans.len();

        for top in tops {
            let span = forest.span(top.span);
            let first = Root { period_ns: span.start_ns..span.end_ns, ..Root::default() };
            let root = self.by_operation.entry(operations[top.span]).or_insert(first);

            root.count += 1;
            root.total_ns += u128::from(span.duration_ns());
            root.period_ns =
                root.period_ns.start.min(span.start_ns)..root.period_ns.end.max(span.end_ns);
            root.is_request |= is_request(span) || span.attribute(ROUTE).is_some();
            root.has_callees |= forest.has_callees(top.span);

            self.is_part |= forest.assembly.place(top.span) == Place::Orphan;
            self.has_spans |= !profile::is_slice(span);
            self.has_several_processes |= forest.is_remote(forest.span(tops[0].span), span);
        }

        if let [only] = tops {
            self.is_remote_call |= forest.span(only.span).kind == SpanKind::Client
                || forest.spans.iter().any(|at| is_request(forest.span(*at)));
        }
    }

    /// Whether they are of several operations.
    pub(super) fn are_several(&self) -> bool {
        self.by_operation.len() > 1
    }

    /// Chooses the subject.
    pub(super) fn subject(&self) -> Subject {
        let roots = Vec::from_iter(self.by_operation.values().cloned());
        let Some(longest) = roots.iter().max_by_key(|root| (root.total_ns, root.count)) else {
            return Subject::Requests;
        };
        if !self.has_spans {
            return if self.is_part { Subject::Single } else { Subject::Run };
        }

        // A job that runs once beside the requests changes nothing, however long it takes.
        let is_repeated = roots.iter().any(|root| {
            let (own_ns, job_ns) = (&root.period_ns, &longest.period_ns);
            let is_beside_job =
                longest.count == 1 && own_ns.start < job_ns.end && job_ns.start < own_ns.end;
            root.is_request && root.count > 1 || root.looks_like_requests() && is_beside_job
        });
        if is_repeated || is_mostly_idle(&roots) {
            return Subject::Requests;
        }

        let is_one_trace = roots.len() == 1 && longest.count == 1;
        let is_served =
            roots.iter().any(|root| root.is_request) || is_one_trace && self.is_remote_call;
        if !self.is_part
            && !is_served
            && !self.has_several_processes
            && are_steps_of_a_run(&roots, longest)
        {
            return Subject::Run;
        }

        if longest.count == 1 { Subject::Single } else { Subject::Requests }
    }
}

/// Whether root operations repeat in a process that is idle for nearly all of its recording.
fn is_mostly_idle(roots: &[Root]) -> bool {
    let start_ns = roots.iter().map(|root| root.period_ns.start).min().unwrap_or(0);
    let end_ns = roots.iter().map(|root| root.period_ns.end).max().unwrap_or(0);
    let busy_ns: u128 = roots.iter().map(|root| root.total_ns).sum();

    roots.iter().any(|root| root.count > 1)
        && busy_ns * BUSY_DIVISOR < end_ns.saturating_sub(start_ns).into()
}

/// Whether the root operations of one process are the steps of a tool, and not kinds of request.
fn are_steps_of_a_run(roots: &[Root], longest: &Root) -> bool {
    if longest.count == 1 {
        return true;
    }

    let once = Vec::from_iter(roots.iter().filter(|root| root.count == 1));
    let once_ns: u128 = once.iter().map(|root| root.total_ns).sum();
    let all_ns: u128 = roots.iter().map(|root| root.total_ns).sum();
    if once.len() > 2 && once_ns * ONCE_DIVISOR >= all_ns {
        return true;
    }

    // A tool prepares its work, and then does it. Later, a single span is rather a rare kind of request.
    let prepared =
        once.iter().filter(|root| root.period_ns.start < longest.period_ns.start).count();
    let least = if longest.has_callees { 2 } else { 1 };
    prepared >= least && !roots.iter().any(Root::looks_like_requests)
}
