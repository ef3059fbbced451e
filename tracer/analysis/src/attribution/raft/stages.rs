//! Collects the spans that one read or write caused, through children and links on any node, by their roles.

use std::collections::HashSet;

use foldhash::fast::RandomState;
use raftlens_model::TraceId;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::read_stages::{STAGES, StageRole};

use crate::attribution::raft::client_side::{READ_POOL, SAFE_TS};
use crate::attribution::raft::errors::{is_cancellation, known_error};
use crate::prepare::roles::{Role, RoleMessageKind};

/// The spans of one read or write.
pub struct Stages<V> {
    pub(crate) is_write: bool,
    pub route: Option<V>,
    pub propose: Option<V>,
    pub(crate) inspect: Option<V>,
    pub(crate) persisted: Option<V>,
    pub apply_reads: Option<(usize, V)>,
    /// The attempts, and the `raft.apply_wait` and `raft.storage_read` spans, by start time.
    pub(crate) phases: Vec<(Role, V)>,
    /// Handled messages, by start time.
    pub(crate) steps: Vec<StageStep<V>>,
    pub(crate) read_index: Option<usize>,
    /// The index of its `raft.retry` span. The stages below that are not collected.
    pub retry: Option<usize>,
    /// The indices of the stages that are calls within another.
    pub calls: Vec<usize>,
    /// The waits in a read pool, and the check of a stale read.
    pub(crate) outer: Vec<V>,
    pub(crate) lease_of_leader: Option<V>,
    pub(crate) last: Option<V>,
    /// The distinct traces of the reads that joined its ReadIndex batch.
    pub(crate) joined_by: Vec<TraceId>,
}

/// A message that a Raft thread handled.
pub(crate) struct StageStep<V> {
    /// The index of its span.
    pub(crate) at: usize,
    pub(crate) span: V,
    pub(crate) message: Option<RoleMessageKind>,
}

/// Maximum counted batch size. Every read of a batch walks the batch, so the cost is quadratic.
const MAX_JOINED: usize = 1_000;
/// The number of visited spans up to which a linear search replaces a hash set.
const FEW: usize = 32;

/// A set of visited span indices.
#[derive(Default)]
struct SeenStage {
    few: [usize; FEW],
    count: usize,
    many: HashSet<usize, RandomState>,
}

impl SeenStage {
    /// Returns whether the index is new.
    fn insert(&mut self, at: usize) -> bool {
        let few = self.few.get(..self.count).unwrap_or(&self.few);
        if few.contains(&at) {
            return false;
        }
        if let Some(place) = self.few.get_mut(self.count) {
            *place = at;
            self.count += 1;
            return true;
        }
        self.many.insert(at)
    }
}

impl<'a, V: SpanView<'a>> Stages<V> {
    pub fn new<S: SpanSet<View<'a> = V>>(assembly: &Assembly<'a, S>, root: usize) -> Self {
        let spans = assembly.traces();
        let mut stages = Stages {
            is_write: is_of_write(assembly, root),
            route: None,
            propose: None,
            inspect: None,
            persisted: None,
            apply_reads: None,
            phases: Vec::new(),
            steps: Vec::new(),
            read_index: None,
            retry: None,
            calls: Vec::new(),
            outer: Vec::new(),
            lease_of_leader: None,
            last: None,
            joined_by: Vec::new(),
        };
        let trace = spans.view(root).map(V::trace_id);
        let mut seen = SeenStage::default();
        seen.insert(root);
        // Most spans have one successor, which bypasses the stack.
        let (mut open, mut next_up) = (Vec::new(), Some(root));
        while let Some(at) = next_up.take().or_else(|| open.pop()) {
            let Some(span) = spans.view(at) else { continue };
            stages.take(at, span);
            if stages.retry == Some(at) {
                continue;
            }
            let called = assembly.children(at).iter().map(|child| (*child, None));
            let followers = assembly.followers(at).iter().map(|link| (link.to, link.kind));
            for (next, kind) in called.chain(followers) {
                let Some(of) = spans.view(next).map(V::trace_id) else { continue };
                if Some(of) != trace {
                    let joins = kind == Some("batch") && stages.joined_by.len() < MAX_JOINED;
                    stages.joined_by.extend(joins.then_some(of));
                } else if seen.insert(next) {
                    open.extend(next_up.replace(next));
                }
            }
        }
        // Several spans of one read may link to the batch.
        stages.joined_by.sort_unstable();
        stages.joined_by.dedup();
        stages.steps.sort_by(|a, b| assembly.compare(a.at, b.at));
        stages.phases.sort_by_key(|(role, span)| (span.start_ns(), *role, span.span_id()));
        stages
    }

    fn take(&mut self, at: usize, span: V) {
        let is_stage = match Role::from_span(span) {
            Some(Role::Route) => keep_first(&mut self.route, span),
            Some(Role::Propose) => keep_first(&mut self.propose, span),
            Some(Role::Persisted) => keep_first(&mut self.persisted, span),
            Some(Role::Step) => {
                self.steps.push(StageStep { at, span, message: RoleMessageKind::from_span(span) });
                true
            }
            Some(role @ (Role::ReadIndex | Role::Commit | Role::ApplyWait | Role::StorageRead)) => {
                self.phases.push((role, span));
                true
            }
            Some(Role::ApplyReads) => {
                self.apply_reads = self.apply_reads.or(Some((at, span)));
                true
            }
            Some(Role::Inspect) if span.has(Key::LeaseRenewedBy) => {
                keep_first(&mut self.inspect, span)
            }
            Some(Role::Inspect) if span.has(Key::LeaseState) => {
                keep_first(&mut self.lease_of_leader, span)
            }
            Some(Role::Retry) => {
                self.retry = Some(at);
                false
            }
            None => self.take_without_role(at, span),
            _ => false,
        };
        if is_stage && self.last.is_none_or(|last| last.start_ns() < span.start_ns()) {
            self.last = Some(span);
        }
    }

    /// Takes a stage that delimits no wait. Returns whether it is a step of the read's way.
    fn take_without_role(&mut self, at: usize, span: V) -> bool {
        if matches!(&**span.name(), READ_POOL | SAFE_TS) {
            self.outer.push(span);
        }

        let Some(stage) = STAGES.iter().find(|stage| stage.name == &**span.name()) else {
            return false;
        };
        if stage.role == StageRole::Call {
            self.calls.push(at);
        }

        // raft-rs has a function of that name too.
        let is_read_index = stage.role == StageRole::ReadIndex
            && span.text(Key::Function).is_some_and(|function| **function == *stage.function);
        if is_read_index {
            self.read_index = Some(at);
        }
        is_read_index
    }

    /// Returns the last span with this role.
    pub(crate) fn phase(&self, role: Role) -> Option<V> {
        self.phases.iter().rfind(|(found, _)| *found == role).map(|(_, span)| *span)
    }

    /// Iterates over the `raft.read_index` or `raft.commit` spans.
    pub(crate) fn attempts(&self) -> impl DoubleEndedIterator<Item = V> {
        self.phases.iter().filter(|(role, _)| role.is_attempt()).map(|(_, span)| *span)
    }

    /// Whether `attempt` is the last one, and ended because the client went away.
    pub(crate) fn is_cancelled(&self, attempt: V) -> bool {
        attempt.text(Key::ErrorType).is_some_and(|error| is_cancellation(error))
            && self.attempts().next_back().is_some_and(|last| last.span_id() == attempt.span_id())
    }

    /// Returns the first failed attempt, preferring one with a more specific error than a timeout.
    pub(crate) fn failed_attempt(&self) -> Option<V> {
        let attempts = self.attempts().filter(|span| !self.is_cancelled(*span));
        let failed = attempts.filter_map(|span| Some((span, span.text(Key::ErrorType)?)));
        failed.min_by_key(|(_, error)| known_error(Some(error), "").is_none()).map(|(span, _)| span)
    }

    /// Returns the span of the batch leader: the read whose ReadIndex round this one joined.
    pub(crate) fn batch_leader<S: SpanSet>(&self, assembly: &Assembly<'_, S>) -> Option<usize> {
        let ends = self.apply_reads.map(|(at, _)| at).into_iter().chain(self.read_index);
        let mut links = ends.flat_map(|at| assembly.follows(at));
        links.find(|link| link.kind == Some("batch")).map(|link| link.from)
    }

    pub(crate) fn steps_of(&self, kind: RoleMessageKind) -> impl Iterator<Item = V> {
        self.steps.iter().filter(move |step| step.message == Some(kind)).map(|step| step.span)
    }
}

/// Whether the span at index `at` is a write, or a later attempt of one.
fn is_of_write<S: SpanSet>(assembly: &Assembly<'_, S>, at: usize) -> bool {
    let role_at = |at: usize| Role::from_span(assembly.traces().view(at)?);
    let request = match role_at(at) {
        Some(Role::RetryAttempt) => assembly.parent(at).and_then(|retry| assembly.parent(retry)),
        _ => Some(at),
    };
    request.and_then(role_at) == Some(Role::Write)
}

/// Returns the span that sent the message of the step at index `at`: its `message` link or its parent.
pub(crate) fn sender<S: SpanSet>(assembly: &Assembly<'_, S>, at: usize) -> Option<usize> {
    let link = assembly.follows(at).iter().find(|link| link.kind == Some("message"));
    link.map(|link| link.from).or_else(|| assembly.parent(at))
}

fn keep_first<'a, V: SpanView<'a>>(slot: &mut Option<V>, span: V) -> bool {
    if slot.is_none_or(|kept| span.start_ns() < kept.start_ns()) {
        *slot = Some(span);
    }
    true
}
