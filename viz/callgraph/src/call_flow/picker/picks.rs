//! Writes the `show` and `hide` of a chart that has a given set of call sites.
//!
//! An author's entries stay if adding or removing some gives exactly that set. A plain name may select further calls,
//! and a first draft has no entries, so otherwise each site gets its own. Either list is tried before it is used.

use std::collections::BTreeSet;

use raftlens_graph::internal::picker::{PickError, Picks, Presence};
use raftlens_source::internal::outline::StepKind;

use super::{CallSite, Row, SourceOutline, site_of, without_type};
use crate::call_flow::program::{Program, ProgramEdge, ProgramNode, ProgramRelation};
use crate::call_flow::site_names::SiteName;
use crate::call_flow::unfold::{SiteTree, unfold};
use crate::call_flow::{CallFlowError, CallFlowOptions, select};

/// The sites of a chart, callers first.
#[derive(Clone, Default)]
pub(super) struct Picked(Vec<PickedSite>);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct PickedSite {
    site: CallSite,
    is_hidden: bool,
    /// Whether an edge of the author's gives it, and no entry of `show`.
    is_stated: bool,
}

/// Returns the sites that an edge stands for. In a first draft, it may run through wrappers.
pub(super) fn sites_along(
    program: &Program<'_>,
    caller: &ProgramNode,
    edge: &ProgramEdge,
) -> Vec<CallSite> {
    let mut site = CallSite::new(program, caller, edge);
    let called = caller.body().zip(edge.step).and_then(|((function, _), step)| {
        let StepKind::Call { to, .. } = program.outline(function).steps[step].kind else {
            return None;
        };
        Some(to)
    });

    // The functions before those in `via` are hidden ones, which have their own sites.
    let first = edge.via.iter().rposition(|function| Some(*function) == called);
    let first = first.filter(|_| edge.to.function() != called);

    let mut sites = Vec::new();
    for wrapper in &edge.via[first.unwrap_or(edge.via.len())..] {
        let wrapper = ProgramNode::Function(*wrapper);
        let edges = program.direct_edges(&wrapper);
        let Some(only) = edges.iter().find(|edge| edge.noise.is_none()) else { break };
        sites.push(site.with_callee(&wrapper));
        site = CallSite::new(program, &wrapper, only);
    }
    sites.push(site);
    sites
}

impl Picked {
    pub(super) fn of(program: &Program<'_>, tree: &SiteTree) -> Picked {
        let mut picked = Picked::default();
        for root in &tree.roots {
            picked.add(CallSite::root(&tree.calls[*root].node), false, false);
        }

        for call in &tree.sites {
            let is_stated = call.edge.kind == ProgramRelation::Stated;
            if matches!(call.caller, ProgramNode::Method(_)) && !is_stated {
                let methods = picked.0.iter().filter(|it| it.site.callee == call.caller);
                for site in Vec::from_iter(methods.map(|it| it.site.with_callee(&call.edge.to))) {
                    picked.add(site, call.is_hidden, false);
                }
                continue;
            }

            // A draft gives its wrappers no node, just as `hide` does.
            let sites = sites_along(program, &call.caller, &call.edge);
            for (position, site) in sites.iter().enumerate() {
                picked.add(site.clone(), call.is_hidden || position + 1 < sites.len(), is_stated);
            }
        }
        picked
    }

    fn add(&mut self, site: CallSite, is_hidden: bool, is_stated: bool) {
        if self.presence(&site).is_none() {
            self.0.push(PickedSite { site, is_hidden, is_stated });
        }
    }

    pub(super) fn presence(&self, site: &CallSite) -> Option<Presence> {
        let own = self.0.iter().find(|own| own.site == *site)?;
        Some(if own.is_hidden { Presence::Folded } else { Presence::Drawn })
    }

    pub(super) fn is_stated(&self, site: &CallSite) -> bool {
        self.0.iter().any(|own| own.is_stated && own.site == *site)
    }

    /// Iterates over the stated edges that stand for no call in a body.
    pub(super) fn stated(&self) -> impl Iterator<Item = &CallSite> {
        let stated = self.0.iter().filter(|own| own.is_stated && own.site.step.is_none());
        stated.map(|own| &own.site)
    }

    fn remove(&mut self, site: &CallSite) {
        self.0.retain(|own| own.site != *site);
    }

    /// Removes the sites that no root leads to, and the hidden ones that leave nothing behind.
    fn prune(&mut self) {
        loop {
            let mut reached = BTreeSet::from([None]);
            loop {
                let next = self.0.iter().filter(|own| reached.contains(&own.site.caller));
                let next = Vec::from_iter(next.map(|own| Some(own.site.callee.clone())));
                if next.into_iter().filter(|node| reached.insert(node.clone())).count() == 0 {
                    break;
                }
            }

            let callers =
                BTreeSet::from_iter(self.0.iter().filter_map(|it| it.site.caller.clone()));
            let count = self.0.len();
            self.0.retain(|PickedSite { site, is_hidden, .. }| {
                reached.contains(&site.caller) && (!is_hidden || callers.contains(&site.callee))
            });
            if self.0.len() == count {
                return;
            }
        }
    }

    fn has_same_sites(&self, other: &Picked) -> bool {
        BTreeSet::from_iter(&self.0) == BTreeSet::from_iter(&other.0)
    }
}

impl SourceOutline<'_> {
    /// Returns the picks that give the last of `rows` a presence. They are its way from a root.
    pub(super) fn picks_with(&self, rows: &[Row], presence: Presence) -> Result<Picks, PickError> {
        let (row, above) = rows.split_last().ok_or(PickError::NoSuchStep)?;
        if self.is_fixed(row) && presence != Presence::Drawn {
            return Err(PickError::Fixed(self.title(row)));
        }

        let mut wanted = self.picked.clone();
        match presence {
            Presence::Absent => self.remove_row(&mut wanted, row),
            _ => self.add_row(&mut wanted, row, above, presence),
        }
        wanted.prune();

        if !self.options.is_draft() {
            let mut picks = self.changed_entries(&wanted);
            if self.try_picks(&mut picks).is_some_and(|drawn| drawn.has_same_sites(&wanted)) {
                return Ok(picks);
            }
        }

        // Two calls that no name tells apart come and go together.
        let mut picks = self.exact_entries(&wanted);
        match self.try_picks(&mut picks) {
            Some(drawn) if drawn.presence(&row.site) == wanted.presence(&row.site) => Ok(picks),
            _ => Err(PickError::Inexact(self.title(row))),
        }
    }

    pub(super) fn picks_of_roots(&self) -> Picks {
        let names = Vec::from_iter(self.options.roots());
        let functions =
            Vec::from_iter(names.iter().flat_map(|it| self.all.model.find_functions(it)));
        let functions = self.all.model.with_implementations(functions);

        // The tail of a stated edge may be a root of the chart, and none of the recipe.
        let mut wanted = self.picked.clone();
        wanted.0.retain(|PickedSite { site, .. }| {
            site.caller.is_none()
                && site.callee.function().is_some_and(|it| functions.contains(&it))
        });

        let mut picks = self.exact_entries(&wanted);
        self.try_picks(&mut picks);
        picks
    }

    /// Returns the picks without all that hangs from a stated edge, if anything does.
    pub(super) fn picks_without_edge(&self, position: usize) -> Option<Picks> {
        let edge = self.options.edges.get(position)?;
        let heads = self.tree.find(&self.program, &self.selection, &edge.to).ok()?;

        let mut wanted = self.picked.clone();
        for head in heads.into_iter().map(|head| &self.tree.calls[head]) {
            if head.relation() == Some(ProgramRelation::Stated) {
                wanted.remove(&site_of(&self.program, &self.tree, head));
            }
        }
        wanted.prune();
        if wanted.has_same_sites(&self.picked) {
            return None;
        }

        let mut picks = self.exact_entries(&wanted);
        self.try_picks(&mut picks);
        Some(picks)
    }

    fn remove_row(&self, wanted: &mut Picked, row: &Row) {
        wanted.remove(&row.site);
        if row.has_alternatives() {
            self.alternatives(row).iter().for_each(|it| wanted.remove(&it.site));
        }
    }

    fn add_row(&self, wanted: &mut Picked, row: &Row, above: &[Row], presence: Presence) {
        for (caller, callee) in above.iter().zip(above.iter().skip(1).chain([row])) {
            // One of its alternatives takes the place of a call. Only a trait's method in a tree can have them below it.
            if !callee.is_alternative {
                wanted.add(caller.site.clone(), false, false);
            } else if !self.holds_alternatives(caller) {
                wanted.remove(&caller.site);
            }
        }

        if row.has_alternatives() && presence == Presence::Folded {
            return wanted.remove(&row.site);
        }
        if row.has_alternatives() && !self.holds_alternatives(row) {
            self.remove_row(wanted, row);
        }
        wanted.add(row.site.clone(), false, false);
        for own in wanted.0.iter_mut().filter(|own| own.site == row.site) {
            own.is_hidden = presence == Presence::Folded;
        }
    }

    fn holds_alternatives(&self, row: &Row) -> bool {
        matches!(row.edge.to, ProgramNode::Method(_)) && !self.options.is_map()
    }

    /// Returns the author's lists, without the entries of removed sites and with those of new ones.
    fn changed_entries(&self, wanted: &Picked) -> Picks {
        let (mut show, mut hide) = (self.options.show.clone(), self.options.hide.clone());
        show.retain(|name| {
            !self.is_removed(name, wanted) && self.options.root.as_ref() != Some(name)
        });

        for old in self.picked.0.iter().filter(|old| old.is_hidden && !wanted.0.contains(old)) {
            hide.retain(|name| !self.is_site_named(&old.site, name));
            if wanted.presence(&old.site).is_none() {
                show.retain(|name| !self.is_site_named(&old.site, name));
            }
        }

        for new in wanted.0.iter().filter(|new| !self.picked.0.contains(new)) {
            let entry = self.entry(wanted, &new.site);
            hide.extend(new.is_hidden.then(|| entry.clone()));
            show.extend((!show.contains(&entry)).then_some(entry));
        }
        self.picks(show, hide, wanted)
    }

    fn exact_entries(&self, wanted: &Picked) -> Picks {
        let (mut show, mut hide) = (Vec::new(), Vec::new());
        for own in wanted.0.iter().filter(|own| own.site.caller.is_some() && !own.is_stated) {
            let entry = self.entry(wanted, &own.site);
            hide.extend((own.is_hidden && !hide.contains(&entry)).then(|| entry.clone()));
            show.extend((!show.contains(&entry)).then_some(entry));
        }
        Picks { is_complete: true, ..self.picks(show, hide, wanted) }
    }

    fn picks(&self, mut show: Vec<String>, hide: Vec<String>, wanted: &Picked) -> Picks {
        // Without any step to show, a recipe draws a first draft.
        if show.is_empty() {
            show.extend(self.options.root.clone());
        }

        // A stated edge would keep both of its ends in the chart.
        let ends = self.options.edges.iter().flat_map(|edge| [&edge.from, &edge.to]);
        let removed_names = ends.filter(|name| self.is_removed(name, wanted)).cloned().collect();
        Picks { show, hide, removed_names, ..Picks::default() }
    }

    /// Whether a name means drawn calls, and none of them is wanted.
    fn is_removed(&self, name: &str, wanted: &Picked) -> bool {
        let Ok(calls) = self.tree.find(&self.program, &self.selection, name) else { return false };
        let mut sites =
            calls.iter().map(|it| site_of(&self.program, &self.tree, &self.tree.calls[*it]));
        sites.all(|site| wanted.presence(&site).is_none())
    }

    fn is_site_named(&self, site: &CallSite, name: &str) -> bool {
        let Some(caller) = &site.caller else { return false };
        let (name, edges) = (SiteName::new(self.all.model, name), self.program.all_edges(caller));
        edges.iter().any(|edge| {
            without_type(&edge.to) == site.callee
                && CallSite::new(&self.program, caller, edge).step == site.step
                && name.matches(&self.program, caller, edge)
        })
    }

    /// Returns the sites that some picks give; none if they cannot be drawn. It adds the names that they leave
    /// without a step.
    fn try_picks(&self, picks: &mut Picks) -> Option<Picked> {
        let (show, hide) = (picks.show.clone(), picks.hide.clone());
        let mut options = CallFlowOptions { show, hide, ..self.options.clone() };
        options
            .edges
            .retain(|it| !picks.removed_names.iter().any(|n| [&it.from, &it.to].contains(&n)));
        if picks.is_complete {
            (options.to, options.expand) = (None, Vec::new());
        }

        let (program, mut errors) = (Program::new(self.all.model, &options), Vec::new());
        let selection = select::select(&program, &options, &mut errors).ok()?;
        let tree = unfold(&program, &selection, &options, &mut errors).ok()?;

        for error in &errors {
            use CallFlowError::{NoBranch, NoCondition, NoSuchCall, NotDrawn};
            let (NotDrawn { name, .. }
            | NoSuchCall { name }
            | NoCondition { name }
            | NoBranch { name, .. }) = error
            else {
                continue;
            };
            picks.removed_names.push(name.clone());
        }

        // The name of a hidden step is in `show`, and may be in a note too. Only the selection itself must be right.
        let is_wrong = |error: &CallFlowError| {
            let is_listed =
                |name: &str| options.show.iter().chain(&options.hide).any(|it| it == name);
            match error {
                CallFlowError::NoSuchCall { name } => {
                    is_listed(name) && !options.hide.contains(name)
                }
                CallFlowError::NotCalled { .. } | CallFlowError::NotReached { .. } => true,
                CallFlowError::NothingToShow { .. } => true,
                _ => false,
            }
        };
        (!errors.iter().any(is_wrong)).then(|| Picked::of(&program, &tree))
    }
}
