//! Writes the `show` and `hide` of a chart of spans that has a given set of steps.
//!
//! An author's own entries stay for as long as they mean only wanted steps.

use std::collections::HashSet;

use super::SpanOutline;
use crate::call_tree::picker::{CallOutline as _, PickError, Picks, Presence};
use crate::from_spans::contexts::ContextId;
use crate::from_spans::names;

/// The steps that the next chart is to have.
struct Wanted<'a> {
    outline: &'a SpanOutline<'a>,
    /// By context of the outline.
    is_wanted: Vec<bool>,
    /// Whether the next chart counts the context, and so has it as the caller of those below it.
    is_kept: Vec<bool>,
    hide: Vec<String>,
}

impl SpanOutline<'_> {
    pub(super) fn picks_with(&self, id: ContextId, presence: Presence) -> Result<Picks, PickError> {
        let (tree, title) = (self.all.tree, self.all.name(id));
        let mut is_wanted = Vec::from_iter(self.presences.iter().map(|it| *it == Presence::Drawn));
        let mut hide = self.edits.hide.clone();

        match presence {
            Presence::Drawn => {
                hide.retain(|name| !names::is_context(tree, id, name));
                is_wanted[id] = true;
            }
            Presence::Folded => hide.push(title.to_owned()),
            Presence::Absent => {
                let is_removed = |it| it == id || self.have_one_edge(it, id);
                for (other, is_wanted) in is_wanted.iter_mut().enumerate() {
                    *is_wanted &= !self.all.upwards(other).any(is_removed);
                }
            }
        }

        // Without any step to show, a recipe draws a first draft.
        let wanted = Wanted::new(self, is_wanted, hide);
        if !wanted.is_wanted.contains(&true) {
            return Err(PickError::Fixed(title.to_owned()));
        }
        Ok(wanted.picks())
    }

    /// Whether two contexts are one call of shared code. The chart draws that for all of its callers or for none.
    fn have_one_edge(&self, one: ContextId, other: ContextId) -> bool {
        let node = |id: ContextId| Some(self.chart.nodes[self.drawn[id].first()?]);
        let edge = |id| Some((self.all.upwards(id).skip(1).find_map(node)?, node(id)?));
        edge(one).is_some() && edge(one) == edge(other)
    }

    pub(super) fn picks_of_roots(&self) -> Picks {
        let is_root = |id| self.all.caller(id).is_none() && self.presences[id] != Presence::Absent;
        let is_wanted = (0..self.presences.len()).map(is_root).collect();
        Wanted::new(self, is_wanted, Vec::new()).picks()
    }
}

impl<'a> Wanted<'a> {
    /// Adds the wrappers that cannot be folded into an edge.
    fn new(outline: &'a SpanOutline<'a>, is_wanted: Vec<bool>, hide: Vec<String>) -> Wanted<'a> {
        let mut wanted = Wanted::with_callers(outline, is_wanted, hide);
        while let Some(caller) = wanted.missing_caller() {
            let Wanted { mut is_wanted, hide, .. } = wanted;
            is_wanted[caller] = true;
            wanted = Wanted::with_callers(outline, is_wanted, hide);
        }
        wanted
    }

    /// Returns a wrapper above a wanted step that no name tells from an unwanted one, or that is concurrent.
    /// Without that, the successive steps of several workers would seem to be concurrent with each other.
    fn missing_caller(&self) -> Option<ContextId> {
        let all = &self.outline.all;
        let is_hidden = |id| self.hide.iter().any(|name| names::is_context(all.tree, id, name));
        let concurrent =
            HashSet::<ContextId>::from_iter(all.tree.overlaps.counts.keys().map(|it| it.0));

        (0..self.is_wanted.len()).filter(|id| self.is_wanted[*id]).find_map(|id| {
            let wrappers = || all.upwards(id).filter(|it| !self.is_kept[*it] && !is_hidden(*it));
            if let Some(wrapper) = wrappers().find(|it| concurrent.contains(it)) {
                return Some(wrapper);
            }

            let wrapper = wrappers().next()?;
            let meant = self.meant_by(&self.name(id), &|it| self.is_kept[it]);
            meant.iter().any(|other| !self.is_wanted[*other]).then_some(wrapper)
        })
    }

    fn with_callers(
        outline: &'a SpanOutline<'a>,
        mut is_wanted: Vec<bool>,
        hide: Vec<String>,
    ) -> Wanted<'a> {
        let all = &outline.all;
        let is_hidden = |id| hide.iter().any(|name| names::is_context(all.tree, id, name));
        let is_hidden = Vec::from_iter((0..is_wanted.len()).map(is_hidden));

        let mut wanted_names = HashSet::new();
        for (id, is_wanted) in is_wanted.iter_mut().enumerate() {
            *is_wanted &= !is_hidden[id];
            wanted_names.extend(is_wanted.then(|| all.name(id)));
        }

        // An operation that is named anywhere is no wrapper anywhere, and several services may have that name.
        let is_named = |one| wanted_names.iter().any(|name| names::is_part(all.tree, one, name));
        let is_named = Vec::from_iter((0..all.tree.operations().len()).map(is_named));
        let is_kept = |id: ContextId| {
            let is_named = is_named[all.tree.contexts[id].operation];
            !is_hidden[id] && (!outline.folds_wrappers || is_named || all.caller(id).is_none())
        };
        let is_kept = Vec::from_iter((0..is_wanted.len()).map(is_kept));

        // The way to a wanted step is drawn too.
        for id in (0..is_wanted.len()).rev() {
            let caller = all.upwards(id).skip(1).find(|caller| is_kept[*caller]);
            if let Some(caller) = caller.filter(|_| is_wanted[id]) {
                is_wanted[caller] = true;
            }
        }
        Wanted { outline, is_wanted, is_kept, hide }
    }

    fn picks(self) -> Picks {
        let edits = self.outline.edits;
        let mut picks = Picks { show: self.show(), is_complete: true, ..Picks::default() };

        for name in edits.named_steps().skip(edits.show.len()) {
            self.update_name(name, &mut picks);
        }
        Picks { hide: self.hide, ..picks }
    }

    fn show(&self) -> Vec<String> {
        let outline = self.outline;
        let mut is_covered = vec![false; self.is_wanted.len()];
        let mut show = Vec::new();

        for name in &outline.edits.show {
            // A field or a queue is no context.
            let is_state =
                self.meant_by(name, &|_| true).is_empty() && outline.nodes_named(name).is_empty();
            if is_state || self.cover(name, &mut is_covered) {
                show.push(name.clone());
            }
        }

        for id in (0..is_covered.len()).filter(|id| self.is_wanted[*id]) {
            if is_covered[id] || self.is_root_on_the_way(id) {
                continue;
            }

            // Equal siblings keep their one node.
            let pattern = self.sibling_pattern(id).filter(|it| self.cover(it, &mut is_covered));
            let name = pattern.unwrap_or_else(|| self.name(id));
            self.cover(&name, &mut is_covered);
            if !show.contains(&name) {
                show.push(name);
            }
        }
        show
    }

    /// Marks the contexts that a name means in the next chart, if there are any and all of them are wanted.
    fn cover(&self, name: &str, is_covered: &mut [bool]) -> bool {
        let meant = self.meant_by(name, &|id| self.is_kept[id]);
        if meant.is_empty() || !meant.iter().all(|id| self.is_wanted[*id]) {
            return false;
        }
        meant.into_iter().for_each(|id| is_covered[id] = true);
        true
    }

    fn meant_by(&self, name: &str, is_kept: &dyn Fn(ContextId) -> bool) -> Vec<ContextId> {
        let kept = (0..self.is_kept.len()).filter(|id| is_kept(*id));
        kept.filter(|id| self.outline.all.is_meant(*id, name, is_kept)).collect()
    }

    /// Whether a context is a root that leads to a wanted step. It needs no entry, which might also be the name of
    /// its service.
    fn is_root_on_the_way(&self, id: ContextId) -> bool {
        let all = &self.outline.all;
        let mut wanted = (0..self.is_wanted.len()).filter(|it| self.is_wanted[*it] && *it != id);
        all.caller(id).is_none() && wanted.any(|other| all.upwards(other).last() == Some(id))
    }

    fn sibling_pattern(&self, id: ContextId) -> Option<String> {
        let chart = self.outline.chart;
        let node = chart.graph.node(chart.nodes[self.outline.drawn[id].first()?]);
        node.identity.contains('…').then(|| names::argument(&node.identity))
    }

    /// Returns a name for this context alone, since a full chart draws only one of those that a name means.
    fn name(&self, id: ContextId) -> String {
        let is_other = |other: ContextId| self.is_kept[other] && other != id;
        self.outline.all.distinct_name(id, &|it| self.is_kept[it], &is_other)
    }

    /// Notes what becomes of a name in a note, a group or an edge. Each of those would draw its step.
    fn update_name(&self, name: &str, picks: &mut Picks) {
        let outline = self.outline;
        let is_meant = |id: &ContextId| {
            outline.drawn[*id].iter().any(|own| names::is_context(outline.edited.tree, *own, name))
        };
        let before = Vec::from_iter((0..self.is_wanted.len()).filter(is_meant));
        if before.is_empty() {
            return;
        }

        let is_kept = |id: ContextId| self.is_kept[id];
        match before.into_iter().find(|id| self.is_wanted[*id]) {
            None => picks.removed_names.push(name.to_owned()),
            Some(id) if outline.all.is_meant(id, name, &is_kept) => {}
            // A step has come between the two of `a > b`.
            Some(id) => {
                let new = outline.all.distinct_name(id, &is_kept, &|it| it != id && is_kept(it));
                picks.renamed.push((name.to_owned(), new));
            }
        }
    }
}
