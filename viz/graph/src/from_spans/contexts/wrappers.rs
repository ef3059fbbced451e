//! Folds the spans between the steps that an author shows into the edges.
//!
//! That happens before any span is counted. So the counts, the order and the overlaps of a step are those
//! below the step that it is drawn under, however many wrappers lie between.

use foldhash::HashSet;
use raftlens_model::Span;
use raftlens_model::conventions::{QUEUE, TITLE};
use raftlens_model::read_stages::StageRole;

use super::ContextTree;
use super::forest::{Callee, Forest, Visibility};
use crate::call_tree::names::{CALLS, is_path_named};
use crate::from_spans::contexts::attributes;
use crate::from_spans::contexts::attributes::event_text;
use crate::from_spans::{Edits, names};

impl ContextTree {
    /// Lets it keep only the roots and the named steps, if `edits` has steps to show. That must be set before
    /// any span is added.
    pub fn set_shown(&mut self, edits: &Edits) {
        if !edits.show.is_empty() && !edits.has_whole_paths {
            self.add_shown(edits);
        }
    }

    /// Lets it keep only the stages of Raft reads, and the steps that `edits` names. That too must be set first.
    pub fn keep_stages(&mut self, edits: &Edits) {
        self.keeps_stages = true;
        self.add_shown(edits);
    }

    fn add_shown(&mut self, edits: &Edits) {
        for name in edits.named_steps() {
            // `a > b` names both steps, unless it is the name of one.
            self.shown.push(name.clone());
            self.shown.extend(name.split(CALLS).filter(|part| part != name).map(str::to_owned));
        }
    }

    pub(crate) fn has_wrappers(&self) -> bool {
        !self.shown.is_empty() || self.keeps_stages
    }

    /// Removes the spans that are neither among `tops` nor named. `operations` has that of each span.
    pub(super) fn fold_wrappers(
        &self,
        forest: &mut Forest<'_, '_>,
        tops: &[Callee],
        operations: &[u32],
    ) {
        if !self.has_wrappers() {
            return;
        }

        let is_named = |one| self.shown.iter().any(|name| names::is_part(self, one, name));
        let is_named = Vec::from_iter((0..self.operations().len()).map(is_named));
        let tops = HashSet::from_iter(tops.iter().map(|top| top.span));

        // A slice directly within its namesake may be the same span, which is entered again.
        let assembly = forest.assembly;
        forest.remove(Visibility::Hidden, |at| {
            assembly.parent(at).is_some_and(|parent| operations[parent] == operations[at])
                && !self.operations()[operations[at] as usize].has_recorded_parents()
                && !tops.contains(&at)
        });

        let spans = &assembly.traces().spans;
        forest.remove(Visibility::Wrapper, |at| {
            let is_stage = self.keeps_stages && StageRole::of(&spans[at].name).is_some();
            !is_named[operations[at] as usize]
                && !tops.contains(&at)
                && !is_stage
                && !self.has_named_part(&spans[at])
        });
    }

    /// Whether a span has an event, a queue or a wait that may be named. Those have no node without it.
    fn has_named_part(&self, span: &Span) -> bool {
        let titles = span.events.iter().filter_map(|event| event_text(event, TITLE));
        let mut parts = titles.chain(span.text(QUEUE));

        parts.any(|part| self.shown.iter().any(|name| is_path_named(part, name)))
            || self.shown.iter().any(|name| name.contains("wait"))
                && attributes::waits(span).next().is_some()
    }

    /// Keeps the calls of all spans, since the wrappers among them get no context.
    pub(super) fn add_unfolded_calls(&mut self, forest: &Forest<'_, '_>, operations: &[u32]) {
        if !self.has_wrappers() {
            return;
        }

        for at in forest.spans.iter().copied().filter(|at| !forest.is_hidden(*at)) {
            let caller = forest.callers_of(at).find(|caller| !forest.is_hidden(*caller));
            self.unfolded_calls.insert((caller.map(|it| operations[it]), operations[at]));
        }
    }
}
