//! Measures the work that lies below a function: its effects, and the amount of code that it reaches.
//!
//! An effect is I/O, a hand-off, an await, a lock, a callback or a change of a collection. The strongest effect
//! passes up the calls almost undiminished, so a thin entry point ranks like the code that it leads
//! to, while a tree of pure helpers ranks low however large it is. The numbers are set by hand; only
//! their order is meant.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};

use raftlens_source::internal::naming;
use raftlens_source::internal::outline::{BlockKind, Boundary, Step, StepKind};

use super::SourceModel;
use super::hand_offs::Site;
use super::relevance::Relevance;

/// Strengths of effects.
const IO: f64 = 1.0;
const LOCK: f64 = 0.6;
const AWAIT: f64 = 0.6;
const CALLBACK: f64 = 0.6;
const MUTATION: f64 = 0.6;
/// Share of a callee's effect, and of its size, that counts for its caller.
const EFFECT_DECAY: f64 = 0.97;
const SIZE_DECAY: f64 = 0.5;
/// Number of calls at which code counts as large.
const LARGE: f64 = 8.0;
/// Share of the rating that code without effects can reach.
const SIZE_SHARE: f64 = 0.7;
/// Maximum depth of calls that is followed; it bounds the recursion.
const MAX_DEPTH: usize = 200;

/// The work in a function or closure and in everything that it calls.
#[derive(Clone, Copy, Default)]
struct Total {
    effect: f64,
    /// Number of calls; deeper ones count less.
    size: f64,
    /// Whether it starts a thread or a task.
    spawns: bool,
}

/// Computes work on first use. A recursive call adds nothing.
pub(super) struct Work<'a> {
    model: &'a SourceModel,
    own_calls: RefCell<HashMap<Site, usize>>,
    totals: RefCell<HashMap<Site, Total>>,
}

/// Returns the strength of the effect of a call that leaves the source.
pub(super) fn effect(boundary: &Boundary, step: &Step) -> f64 {
    let (owner, name) = (boundary.owner.as_deref(), boundary.name.as_str());
    if naming::is_lock(owner, name) {
        LOCK
    } else if naming::is_io(name)
        && !boundary.is_unresolved
        && !owner.is_some_and(naming::is_plain_std)
        || naming::is_storage(owner, name)
        || naming::is_scheduling(name)
    {
        IO
    } else if step.context.is_on_self && naming::is_mutation(name) {
        MUTATION
    } else {
        0.0
    }
}

impl<'a> Work<'a> {
    pub(super) fn new(model: &'a SourceModel) -> Work<'a> {
        Work { model, own_calls: RefCell::default(), totals: RefCell::default() }
    }

    /// Rates the work below a function or closure, from 0 to 1.
    pub(super) fn below(&self, site: Site) -> f64 {
        let Total { effect, size, .. } = self.total(site, 0);
        1.0 - (1.0 - effect) * (1.0 - SIZE_SHARE * (size / LARGE).min(1.0))
    }

    /// Returns the strength of the strongest effect below a function or closure.
    pub(super) fn effect(&self, site: Site) -> f64 {
        self.total(site, 0).effect
    }

    /// Whether a function or one below it starts a thread or a task.
    pub(super) fn spawns(&self, function: usize) -> bool {
        self.total((function, 0), 0).spawns
    }

    pub(super) fn size(&self, site: Site) -> f64 {
        self.total(site, 0).size
    }

    fn steps(&self, (function, block): Site) -> impl Iterator<Item = &'a Step> {
        let outline = &self.model.outlines.functions[function];
        let steps = outline.steps[outline.blocks[block].steps.clone()].iter();
        steps.filter(|step| !step.is_field() && Relevance::context_noise(step).is_none())
    }

    /// Returns the number of calls in a body that are neither plumbing nor accessors.
    pub(super) fn own_calls(&self, site: Site) -> usize {
        let outlines = &self.model.outlines.functions;
        let counts = |step: &&Step| match &step.kind {
            StepKind::Call { to, .. } => {
                !outlines[*to].has_accessor_shape && outlines[*to].constructs.is_none()
            }
            StepKind::Boundary(boundary) => {
                (boundary.has_arguments || !boundary.is_method || effect(boundary, step) > 0.0)
                    && Relevance::boundary(boundary, step).1.is_none()
            }
            StepKind::Invoke | StepKind::InvokeParameter | StepKind::Send(_) => true,
            StepKind::Build(_)
            | StepKind::Field { .. }
            | StepKind::Closure(_)
            | StepKind::Retracted => false,
        };
        *self
            .own_calls
            .borrow_mut()
            .entry(site)
            .or_insert_with(|| self.steps(site).filter(counts).count())
    }

    fn total(&self, site: Site, depth: usize) -> Total {
        if let Some(known) = self.totals.borrow().get(&site) {
            return *known;
        }
        let outline = &self.model.outlines.functions[site.0];
        let mut total = Total {
            effect: if outline.awaits { AWAIT } else { 0.0 },
            size: self.own_calls(site) as f64,
            spawns: false,
        };
        let mut callees = BTreeSet::new();
        for step in self.steps(site) {
            let blocks = || outline.ancestors(step.block).map(|block| &outline.blocks[block]);
            if blocks().any(|block| block.is_error_path) {
                continue;
            }
            let is_spawned = blocks().any(|block| block.kind == BlockKind::Spawn);
            total.spawns |= is_spawned;
            total.effect = total.effect.max(match &step.kind {
                _ if is_spawned => IO,
                StepKind::Send(_) => IO,
                StepKind::Invoke | StepKind::InvokeParameter => CALLBACK,
                StepKind::Boundary(boundary) => effect(boundary, step),
                _ => 0.0,
            });
            if let StepKind::Call { to, .. } = step.kind {
                callees.insert(to);
            }
        }
        self.totals.borrow_mut().insert(site, total);
        let is_metric =
            |callee: &usize| naming::is_metric(&self.model.graph.functions[*callee].name);
        for callee in callees.into_iter().filter(|callee| depth < MAX_DEPTH && !is_metric(callee)) {
            let below = self.total((callee, 0), depth + 1);
            total.effect = total.effect.max(EFFECT_DECAY * below.effect);
            total.size += SIZE_DECAY * below.size;
            total.spawns |= below.spawns;
        }
        self.totals.borrow_mut().insert(site, total);
        total
    }
}
