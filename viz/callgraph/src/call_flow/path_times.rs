//! Gives each node of a chart of the source the times of the spans that ran along its own path.
//!
//! `of_spans/places.rs` finds the function of each span. The spans are then walked from their roots, beside
//! the chart. In a chart of steps, a span matches a site of its function directly below the site of its
//! nearest matched ancestor; a span of another function ends the path, because what runs below it has
//! another caller. In a map, a span counts if it ran below a root of the map.

use std::collections::{HashMap, HashSet};

use raftlens_graph::internal::{ContextTree, Placement, RecordedCall, SpanSite, unplaced};
use raftlens_graph::{FlowGraph, FromTraceError};
use raftlens_model::TraceSet;
use raftlens_render::internal::{ChartLayout, EdgeId, EdgeKind, Mark, NodeId, NodeKind};

use super::SourceModel;
use super::labels::base_name;
use super::of_spans::places::Place;
use super::of_spans::places::{Places, stated_function};
use super::render::DEFERRED;

/// The function that a span stands for.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct PathTimeCallee<'a> {
    name: &'a str,
    /// Its index; none for a function of another crate, which the span names.
    function: Option<usize>,
}

/// A site that a span may match, with the functions without a node on the way to it.
#[derive(Clone)]
struct Candidate<'a> {
    site: NodeId,
    via: Vec<&'a str>,
    /// Whether a path starts at it, whoever calls it: it is a root, or the head of a hand-off.
    is_entry: bool,
}

/// The position of a span relative to the chart.
#[derive(Clone, Copy, Default)]
struct Position<'a> {
    /// The site of the nearest matched span.
    site: Option<NodeId>,
    /// The nearest unmatched span below that one which is a function of the source.
    other_function: Option<&'a str>,
}

struct Matcher<'a> {
    chart: &'a FlowGraph,
    /// In a tree: the parent of each node, with the edge from it.
    parents: Vec<Option<(NodeId, EdgeId)>>,
    /// The function of each node that has any span.
    callees: HashMap<NodeId, PathTimeCallee<'a>>,
    /// The names of the functions that lead to a root.
    root_callers: HashSet<&'a str>,
    /// The sites that a path can start with, and those that can follow each site.
    entries: Vec<Candidate<'a>>,
    next: HashMap<NodeId, Vec<Candidate<'a>>>,
    /// The sites that stand for several, because nothing in a span tells them apart, with their number.
    merged: HashMap<NodeId, usize>,
}

impl SourceModel {
    /// Returns the name of the function whose spans have the most time.
    pub fn longest_function(&self, traces: &TraceSet) -> Option<String> {
        let tree = ContextTree::by_site(traces).ok()?;
        let calls = tree.recorded_calls();
        let mut totals: HashMap<usize, u128> = HashMap::new();
        for (call, callee) in calls.iter().zip(callees(self, &calls).0) {
            if let Some(function) = callee.and_then(|callee| callee.function) {
                *totals.entry(function).or_default() += call.figures.latency.sum_ns();
            }
        }

        let (longest, _) = totals.into_iter().max_by_key(|(function, ns)| (*ns, *function))?;
        let function = &self.graph.functions[longest];
        Some(match self.find_functions(&function.name).len() {
            1 => function.name.clone(),
            _ => format!("{}::{}", function.module, function.name),
        })
    }

    /// Adds the call counts and latencies in `traces` to a chart of this source. Returns the number of
    /// nodes that were measured. The warnings of the chart count the spans without a place.
    ///
    /// # Errors
    /// Fails if there are no spans.
    pub fn add_times(
        &self,
        chart: &mut FlowGraph,
        traces: &TraceSet,
    ) -> Result<usize, FromTraceError> {
        let tree = ContextTree::by_site(traces)?;
        let calls = tree.recorded_calls();
        let (callees, warnings) = callees(self, &calls);
        let mut matcher = Matcher::new(self, chart, &callees);

        // Only a tree of callees has paths.
        let is_tree = chart.is_tree() && chart.annotations.layout != ChartLayout::Callers;
        let roots = matcher
            .roots_with_spans()
            .filter(|_| chart.annotations.layout == ChartLayout::Structure);
        let nodes = match is_tree {
            true => matcher.match_paths(self, &calls, &callees),
            false => matcher.match_functions(&calls, &callees, roots.as_ref()),
        };
        let merged = matcher.merged;

        for (call, node) in calls.iter().zip(nodes) {
            if let Some(node) = node {
                call.figures.add_to(chart, node);
            }
        }
        for (site, count) in merged {
            chart.node_mut(site).add_note(format!("times of all {count} call sites"));
        }

        let measured = chart.nodes().filter(|(_, node)| node.calls > 0).count();
        if measured > 0 {
            chart.annotations.legend.push("times: from the trace".to_owned());
        }
        if measured > 0 && !is_tree && roots.is_none() {
            chart.annotations.legend.push("a function has the calls of all callers".to_owned());
        }
        chart.annotations.warnings.extend(warnings);
        chart.indent_if_too_wide();
        Ok(measured)
    }
}

/// Returns the names of the functions that lead to any of `roots`.
fn caller_names<'a>(model: &'a SourceModel, roots: &HashSet<&str>) -> HashSet<&'a str> {
    let functions = &model.graph.functions;
    let mut callers = vec![Vec::new(); functions.len()];
    model.graph.calls.iter().for_each(|call| callers[call.to].push(call.from));

    let mut stack: Vec<usize> =
        (0..functions.len()).filter(|index| roots.contains(&*functions[*index].name)).collect();
    let mut found = HashSet::new();
    while let Some(function) = stack.pop() {
        stack.extend(callers[function].iter().filter(|caller| found.insert(**caller)));
    }
    found.into_iter().map(|function| &*functions[function].name).collect()
}

/// Visits each call after its caller, with what `visit` has returned for that.
fn walk<T: Copy + Default>(calls: &[RecordedCall<'_>], mut visit: impl FnMut(usize, T) -> T) {
    let mut results: Vec<T> = Vec::new();
    for (index, call) in calls.iter().enumerate() {
        let above = call.caller.map(|caller| results[caller]).unwrap_or_default();
        results.push(visit(index, above));
    }
}

/// Returns the function of each call, and warnings about the spans that have no place.
fn callees<'a>(
    model: &'a SourceModel,
    calls: &[RecordedCall<'a>],
) -> (Vec<Option<PathTimeCallee<'a>>>, Vec<String>) {
    let mut counts: HashMap<&SpanSite, u64> = HashMap::new();
    let mut sites = Vec::new();
    for call in calls {
        let Some(site) = call.site else { continue };
        *counts.entry(site).or_insert_with(|| {
            sites.push(site);
            0
        }) += call.figures.calls;
    }

    // For a span without a line, a name that no other function has is enough.
    let all = Places::new(model);
    let mut places = all.find_all(&sites);
    for (place, site) in places.iter_mut().zip(&sites) {
        if let Err(reason @ (Placement::NoLocation | Placement::Ambiguous)) = place {
            *place = all.only_function(site).ok_or(reason.clone());
        }
    }

    let mut by_site = HashMap::new();
    for (place, site) in places.iter().zip(&sites) {
        let Ok(Place { function, .. }) = *place else { continue };
        let name = function
            .map(|function| &*model.graph.functions[function].name)
            .or(stated_function(site));
        by_site.extend(name.map(|name| (*site, PathTimeCallee { name, function })));
    }

    let found = Placement::Found(Default::default());
    let reasons = places.iter().map(|place| place.as_ref().err().unwrap_or(&found));
    let warnings =
        unplaced(sites.iter().copied().zip(reasons).zip(sites.iter().map(|site| counts[site])));
    (calls.iter().map(|call| by_site.get(call.site?).copied()).collect(), warnings)
}

impl<'a> Matcher<'a> {
    fn new(
        model: &SourceModel,
        chart: &'a FlowGraph,
        spans: &[Option<PathTimeCallee<'a>>],
    ) -> Matcher<'a> {
        let distinct: HashSet<&PathTimeCallee<'a>> = spans.iter().flatten().collect();

        let mut callees = HashMap::new();
        for (id, node) in chart.nodes().filter(|(_, node)| node.kind == NodeKind::Function) {
            let is_external = chart.annotations.mark(&node.identity) == Some(Mark::External);
            let is_own = |callee: &&&PathTimeCallee<'a>| match callee.function {
                Some(function) => {
                    let declared = &model.graph.functions[function];
                    !is_external
                        && node.file.as_deref() == Some(&declared.file)
                        && node.line == Some(declared.line)
                        && node.identity.contains(declared.short_name())
                }
                None => is_external && base_name(&node.identity) == callee.name,
            };
            callees.extend(distinct.iter().find(is_own).map(|callee| (id, **callee)));
        }

        Matcher {
            chart,
            parents: Vec::new(),
            callees,
            root_callers: HashSet::new(),
            entries: Vec::new(),
            next: HashMap::new(),
            merged: HashMap::new(),
        }
    }

    /// Returns the nodes that nothing calls, if those without any edge into them all have spans.
    fn roots_with_spans(&self) -> Option<HashSet<NodeId>> {
        let edges = || self.chart.edges().filter(|(_, from, to, _)| from != to);
        let entered: HashSet<NodeId> = edges().map(|(_, _, to, _)| to).collect();
        let calls = edges().filter(|(.., edge)| edge.kind == EdgeKind::Call);
        let called: HashSet<NodeId> = calls.map(|(_, _, to, _)| to).collect();

        let functions = self.chart.nodes().filter(|(_, node)| node.kind == NodeKind::Function);
        let roots = Vec::from_iter(functions.map(|(id, _)| id).filter(|id| !called.contains(id)));
        let is_known = |id: &NodeId| entered.contains(id) || self.callees.contains_key(id);
        (!roots.is_empty() && roots.iter().all(is_known)).then(|| roots.into_iter().collect())
    }

    /// Returns the node of each span in a chart that has one for each function. With `roots`, only the
    /// spans of those and below them count.
    fn match_functions(
        &self,
        calls: &[RecordedCall<'_>],
        spans: &[Option<PathTimeCallee<'a>>],
        roots: Option<&HashSet<NodeId>>,
    ) -> Vec<Option<NodeId>> {
        let mut by_callee: HashMap<PathTimeCallee<'a>, NodeId> = HashMap::new();
        for (id, callee) in &self.callees {
            by_callee.entry(*callee).and_modify(|first| *first = *id.min(first)).or_insert(*id);
        }

        let mut nodes = vec![None; spans.len()];
        walk(calls, |index, is_below_root: bool| {
            let node = spans[index].and_then(|callee| by_callee.get(&callee).copied());
            let is_root = |id: NodeId| roots.is_none_or(|roots| roots.contains(&id));

            nodes[index] = node.filter(|id| is_below_root || is_root(*id));
            is_below_root || nodes[index].is_some()
        });
        nodes
    }

    /// Returns the site of each span in a tree of callees.
    fn match_paths(
        &mut self,
        model: &'a SourceModel,
        calls: &[RecordedCall<'_>],
        spans: &[Option<PathTimeCallee<'a>>],
    ) -> Vec<Option<NodeId>> {
        self.find_candidates(model);

        let mut sites = vec![None; spans.len()];
        walk(calls, |index, above: Position<'a>| {
            let Some(callee) = spans[index] else { return above };
            sites[index] = self.find_site(callee, above);

            match sites[index] {
                Some(site) => Position { site: Some(site), other_function: None },
                None if callee.function.is_none() => above,
                None => Position { other_function: Some(callee.name), ..above },
            }
        });
        sites
    }

    fn find_candidates(&mut self, model: &'a SourceModel) {
        let (chart, parents) = (self.chart, self.chart.tree_parents());
        let is_entry = |site: NodeId| {
            parents[site.index()].is_none_or(|(_, edge)| chart.edge(edge).kind != EdgeKind::Call)
        };

        let mut entry_names = HashSet::new();
        for (site, node) in chart.nodes() {
            entry_names.extend(is_entry(site).then(|| base_name(&node.identity)));
            if !self.callees.contains_key(&site) {
                continue;
            }

            // Climb to the nearest site that has spans.
            let mut candidate = Candidate { site, via: Vec::new(), is_entry: is_entry(site) };
            let mut below = site;
            loop {
                let via = chart.annotations.via.get(&chart.node(below).identity);
                candidate.via.extend(via.into_iter().flatten().map(String::as_str));
                if is_entry(below) {
                    self.entries.push(candidate.clone());
                }

                let Some((parent, _)) = parents[below.index()] else { break };
                if self.callees.contains_key(&parent) {
                    self.next.entry(parent).or_default().push(candidate);
                    break;
                }
                below = parent;
            }
        }
        self.root_callers = caller_names(model, &entry_names);
        self.parents = parents;
    }

    /// Whether the spans of a site may have a parent at `above`. A future or a closure has the span of a function that
    /// leads to it in the chart, if any. A message may come from anywhere.
    fn may_run_below(&self, site: NodeId, above: NodeId) -> bool {
        let mut edges =
            std::iter::successors(self.parents[site.index()], |(it, _)| self.parents[it.index()]);
        let hand_off = edges
            .clone()
            .map(|(_, edge)| self.chart.edge(edge))
            .find(|it| it.kind != EdgeKind::Call);
        hand_off.is_none_or(|edge| edge.via.as_deref() != Some(DEFERRED))
            || edges.any(|(caller, _)| caller == above)
    }

    fn find_site(&mut self, callee: PathTimeCallee<'a>, above: Position<'_>) -> Option<NodeId> {
        let is_own = |candidate: &&Candidate<'_>| self.callees[&candidate.site] == callee;
        let is_on_path = |candidate: &&Candidate<'_>| {
            above.other_function.is_none_or(|other| candidate.via.contains(&other))
        };
        let next = above.site.and_then(|site| self.next.get(&site)).into_iter().flatten();
        let mut found: Vec<NodeId> =
            next.filter(is_own).filter(is_on_path).map(|next| next.site).collect();

        // Below a root without spans, any span that could lead to that root may be the parent.
        if found.is_empty() {
            let may_start = |candidate: &&Candidate<'_>| {
                let is_from_root =
                    above.other_function.is_some_and(|other| self.root_callers.contains(other));
                (candidate.is_entry || is_from_root || is_on_path(candidate))
                    && above.site.is_none_or(|site| self.may_run_below(candidate.site, site))
            };
            found.extend(self.entries.iter().filter(is_own).filter(may_start).map(|it| it.site));
            found.dedup();
        }

        let (first, others) = found.split_first()?;
        if !others.is_empty() {
            self.merged.insert(*first, found.len());
        }
        Some(*first)
    }
}
