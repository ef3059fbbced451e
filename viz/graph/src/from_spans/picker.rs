//! The calling contexts of some spans as a tree in which an author picks steps.
//!
//! An author's edits change the contexts that a chart counts, since hidden steps and wrappers have none. So the
//! outline is a second tree without edits, and each of its contexts is paired with those of the chart.

mod picks;

use std::collections::BTreeMap;

use raftlens_render::internal::units;

use super::contexts::{ContextId, ContextTree, Operation};
use super::{Edits, TreeChart, names};
use crate::call_tree::names::CALLS;
use crate::call_tree::picker::{
    CallOutline, MAX_MATCHES, MAX_ROUTES, Match, OutlineStep, PickError, Picks, Presence,
    SourceLines, StepFigures, match_rank,
};

/// The outline of a chart of spans.
pub struct SpanOutline<'a> {
    all: NamedTree<'a>,
    /// The tree that the chart has counted.
    edited: NamedTree<'a>,
    chart: &'a TreeChart,
    edits: &'a Edits,
    /// Whether the spans between the steps to show are folded into the edges.
    folds_wrappers: bool,
    /// By context of `all`: its contexts in `edited` that have a node.
    drawn: Vec<Vec<ContextId>>,
    presences: Vec<Presence>,
}

/// A tree without the node that stands for a whole run, which is no step.
struct NamedTree<'a> {
    tree: &'a ContextTree,
    /// By operation, as a recipe takes it.
    names: Vec<String>,
    /// By caller, in the order of their first starts.
    callees: BTreeMap<Option<ContextId>, Vec<ContextId>>,
}

impl<'a> NamedTree<'a> {
    fn new(tree: &'a ContextTree) -> NamedTree<'a> {
        let names = names::arguments(tree.operations());
        let mut named = NamedTree { tree, names, callees: BTreeMap::new() };

        let mut steps = Vec::from_iter(0..tree.node_count());
        steps.retain(|id| !tree.operation(*id).is_run && !tree.operation(*id).is_rest);
        steps.sort_by_key(|id| tree.contexts[*id].start_ns);
        for id in steps {
            named.callees.entry(named.caller(id)).or_default().push(id);
        }
        named
    }

    fn caller(&self, id: ContextId) -> Option<ContextId> {
        self.tree.contexts[id].caller.filter(|caller| !self.tree.operation(*caller).is_run)
    }

    fn callees(&self, caller: Option<ContextId>) -> &[ContextId] {
        self.callees.get(&caller).map_or(&[], Vec::as_slice)
    }

    /// Iterates over a context and its callers, upwards.
    fn upwards(&self, id: ContextId) -> impl Iterator<Item = ContextId> {
        std::iter::successors(Some(id), |id| self.caller(*id))
    }

    fn name(&self, id: ContextId) -> &str {
        &self.names[self.tree.contexts[id].operation]
    }

    /// Returns the shortest name `a > b > c` of a context that means none that `is_other`. Only the callers that
    /// are `kept` count as such.
    fn distinct_name(
        &self,
        id: ContextId,
        is_kept: &dyn Fn(ContextId) -> bool,
        is_other: &dyn Fn(ContextId) -> bool,
    ) -> String {
        let mut name = self.name(id).to_owned();
        let mut others = Vec::from_iter((0..self.tree.node_count()).filter(|it| is_other(*it)));

        for caller in self.upwards(id).skip(1).filter(|caller| is_kept(*caller)) {
            others.retain(|other| self.is_meant(*other, &name, is_kept));
            if others.is_empty() {
                break;
            }
            name = format!("{}{CALLS}{name}", self.name(caller));
        }
        name
    }

    /// As [`names::is_context`], in the tree that has only the `kept` callers.
    fn is_meant(&self, id: ContextId, name: &str, is_kept: &dyn Fn(ContextId) -> bool) -> bool {
        let operation = self.tree.contexts[id].operation;
        if names::is_part(self.tree, operation, name) {
            return true;
        }

        let Some((outer, own)) = name.rsplit_once(CALLS) else { return false };
        let caller = self.upwards(id).skip(1).find(|caller| is_kept(*caller));
        names::means(self.tree, operation, own)
            && caller.is_some_and(|caller| self.is_meant(caller, outer, is_kept))
    }
}

/// Whether an operation of the edited tree is one of the outline. A name with an attribute splits that into several.
fn is_same_operation(edited: &Operation, plain: &Operation) -> bool {
    let is_renamed = plain.renamed_from.is_none()
        && edited.renamed_from.as_deref() == Some(plain.recorded_name());
    (&edited.service, &edited.site) == (&plain.service, &plain.site)
        && (edited.recorded_name() == plain.recorded_name() || is_renamed)
}

impl<'a> SpanOutline<'a> {
    /// `chart` is that of the tree `edited`. `all` has the same spans, without any edit.
    pub fn new(
        all: &'a ContextTree,
        edited: &'a ContextTree,
        chart: &'a TreeChart,
        edits: &'a Edits,
    ) -> SpanOutline<'a> {
        let mut outline = SpanOutline {
            folds_wrappers: all.source.is_none(),
            drawn: vec![Vec::new(); all.node_count()],
            presences: vec![Presence::Absent; all.node_count()],
            all: NamedTree::new(all),
            edited: NamedTree::new(edited),
            chart,
            edits,
        };
        outline.pair_contexts();

        // A callee comes after its caller.
        for id in (0..all.node_count()).rev() {
            if !outline.drawn[id].is_empty() {
                outline.presences[id] = Presence::Drawn;
            }
            if let Some(caller) = outline.all.caller(id)
                && outline.presences[id] != Presence::Absent
            {
                outline.presences[caller] = Presence::Folded;
            }
        }
        outline
    }

    /// Walks both trees from their roots. A context without a counterpart passes its caller's on to its callees.
    fn pair_contexts(&mut self) {
        let mut stack = vec![(None, vec![None])];
        while let Some((caller, counterparts)) = stack.pop() {
            for id in self.all.callees(caller).iter().copied() {
                let operation = self.all.tree.operation(id);
                let candidates = counterparts.iter().flat_map(|it| self.edited.callees(*it));
                let mut own = Vec::from_iter(candidates.copied());
                own.retain(|it| is_same_operation(self.edited.tree.operation(*it), operation));

                self.drawn[id] = own.iter().copied().filter(|it| self.has_node(*it)).collect();
                stack.push(match own.is_empty() {
                    true => (Some(id), counterparts.clone()),
                    false => (Some(id), own.into_iter().map(Some).collect()),
                });
            }
        }
    }

    /// Whether a context of the edited tree has a node. A client span may be only the edge to its server span.
    fn has_node(&self, id: ContextId) -> bool {
        let Some(node) = self.chart.nodes.get(&id) else { return false };
        let mut callees = self.edited.callees(Some(id)).iter();
        !self.edited.tree.operation(id).is_client
            || !callees.any(|callee| self.chart.nodes.get(callee) == Some(node))
    }

    fn resolve(&self, path: &[usize]) -> Option<Option<ContextId>> {
        path.iter()
            .try_fold(None, |caller, at| self.all.callees(caller).get(*at).copied().map(Some))
    }

    fn path_of(&self, id: ContextId) -> Option<Vec<usize>> {
        let position = |id| self.all.callees(self.all.caller(id)).iter().position(|it| *it == id);
        let mut path: Vec<usize> = self.all.upwards(id).map(position).collect::<Option<_>>()?;
        path.reverse();
        Some(path)
    }

    fn describe(&self, id: ContextId) -> OutlineStep {
        let (context, operation) = (&self.all.tree.contexts[id], self.all.tree.operation(id));
        let caller = self.all.caller(id).map(|caller| self.all.tree.operation(caller));

        let mut remarks = Vec::new();
        if caller.is_some_and(|caller| caller.service != operation.service) {
            remarks.push(format!("in {}", operation.service));
        }
        if caller.is_some() && context.arrivals.inferred > 0 {
            remarks.push("during".to_owned());
        }
        if context.figures.failures > 0 {
            remarks.push(format!("{} failed", units::count(context.figures.failures)));
        }

        let place = operation.node.file.clone().zip(operation.node.line);
        let callee_count = self.all.callees(Some(id)).len();
        OutlineStep {
            title: self.all.name(id).to_owned(),
            presence: self.presences[id],
            nodes: self.drawn[id].iter().map(|it| self.chart.nodes[it].index()).collect(),
            remarks,
            is_fixed: operation.is_wait && self.presences[id] == Presence::Drawn,
            is_open: self.presences[id] != Presence::Absent,
            callee_count,
            has_callees: callee_count > 0,
            definition: place.map(|(file, line)| SourceLines { file, line, last_line: line }),
            figures: Some(StepFigures {
                calls: context.figures.calls,
                total_ns: u64::try_from(context.figures.open_ns).unwrap_or(u64::MAX),
                median_ns: context.figures.median_ns().unwrap_or(0),
            }),
            ..OutlineStep::default()
        }
    }
}

impl CallOutline for SpanOutline<'_> {
    fn callees(&self, path: &[usize]) -> Vec<OutlineStep> {
        let Some(caller) = self.resolve(path) else { return Vec::new() };
        self.all.callees(caller).iter().map(|id| self.describe(*id)).collect()
    }

    fn name(&self, path: &[usize]) -> Option<String> {
        let id = self.resolve(path)??;
        let [own] = self.drawn[id][..] else {
            return Some(self.all.distinct_name(id, &|_| true, &|other| other != id));
        };

        // Shared code has one node for several contexts.
        let is_other = |other| self.chart.nodes.get(&other) != self.chart.nodes.get(&own);
        Some(self.edited.distinct_name(own, &|_| true, &is_other))
    }

    fn nodes_named(&self, name: &str) -> Vec<usize> {
        let nodes = self.chart.nodes.iter();
        let named = nodes.filter(|(id, _)| names::is_step(self.edited.tree, **id, name));
        named.map(|(_, node)| node.index()).collect()
    }

    fn search(&self, text: &str) -> Vec<Match> {
        let mut found: BTreeMap<_, Vec<Vec<usize>>> = BTreeMap::new();
        for id in 0..self.all.tree.node_count() {
            let name = self.all.name(id);
            if let Some(rank) = match_rank(name, text) {
                found.entry((rank, name)).or_default().extend(self.path_of(id));
            }
        }
        found.retain(|_, routes| !routes.is_empty());

        let mut matches = Vec::new();
        for ((_, title), mut routes) in found.into_iter().take(MAX_MATCHES) {
            let has_more_routes = routes.len() > MAX_ROUTES;
            routes.sort_by_key(|path| (path.len(), path.clone()));
            routes.truncate(MAX_ROUTES);
            matches.push(Match { title: title.to_owned(), routes, has_more_routes });
        }
        matches
    }

    fn pick(&self, path: &[usize], presence: Presence) -> Result<Picks, PickError> {
        let id = self.resolve(path).flatten().ok_or(PickError::NoSuchStep)?;
        self.picks_with(id, presence)
    }

    fn pick_roots(&self) -> Picks {
        self.picks_of_roots()
    }

    /// Both ends of an edge are recorded steps, so nothing hangs from it.
    fn pick_without_edge(&self, _: usize) -> Option<Picks> {
        None
    }

    fn titles(&self, path: &[usize]) -> Vec<String> {
        let upwards = self.resolve(path).flatten().into_iter().flat_map(|id| self.all.upwards(id));
        let mut titles = Vec::from_iter(upwards.map(|id| self.all.name(id).to_owned()));
        titles.reverse();
        titles
    }
}
