//! The calls of a source as a tree in which an author picks steps.
//!
//! The tree has every call, whatever the recipe says, so it comes from a [`Program`] of its own. Its steps meet
//! those of the chart as [`CallSite`]s. `picks.rs` writes a recipe for a set of those, and `routes.rs` searches.

mod names;
mod picks;
mod routes;

use std::cell::RefCell;
use std::collections::HashMap;

use raftlens_graph::internal::picker::{
    CallOutline, Match, OutlineStep, PickError, Picks, Presence, SourceLines,
};
use raftlens_source::internal::outline::StepKind;

use super::program::{Program, ProgramEdge, ProgramNode, ProgramRelation};
use super::select::Selection;
use super::text_outline::{listed_edges, minor_label, remark};
use super::unfold::{Call, SiteTree};
use super::{CallFlowError, CallFlowOptions, SourceModel, call_sites, gaps, render, site_names};
use picks::Picked;
pub(super) use routes::{Reachable, TreeRoots};

/// One callee of one call. A call through a trait, or an unresolved one, has a site for each function that it may run.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct CallSite {
    /// None for a root.
    caller: Option<ProgramNode>,
    /// The first step of the call; none for the receiver of a message, or a stated edge.
    step: Option<usize>,
    callee: ProgramNode,
}

impl CallSite {
    fn new(program: &Program<'_>, caller: &ProgramNode, edge: &ProgramEdge) -> CallSite {
        let step = caller.body().zip(edge.step);
        CallSite {
            caller: Some(without_type(caller)),
            step: step.map(|((function, _), step)| program.call_of(function, step)),
            callee: without_type(&edge.to),
        }
    }

    fn root(node: &ProgramNode) -> CallSite {
        CallSite { caller: None, step: None, callee: without_type(node) }
    }

    /// Returns the site of another function that the same call may run.
    fn with_callee(&self, callee: &ProgramNode) -> CallSite {
        CallSite { callee: without_type(callee), ..self.clone() }
    }
}

/// No name tells the calls of a provided method on one type from those on another.
fn without_type(node: &ProgramNode) -> ProgramNode {
    match node {
        ProgramNode::Provided(function, _) => ProgramNode::Function(*function),
        other => other.clone(),
    }
}

/// A step of the tree.
#[derive(Clone)]
struct Row {
    site: CallSite,
    edge: ProgramEdge,
    /// Its number among the calls of its callee in one function, if there are several.
    ordinal: Option<usize>,
    /// Whether it is one of the functions that the row above may run.
    is_alternative: bool,
}

impl Row {
    fn new(site: CallSite, edge: ProgramEdge) -> Row {
        Row { site, edge, ordinal: None, is_alternative: false }
    }

    /// Whether its callees are alternatives, and not the steps of a body.
    fn has_alternatives(&self) -> bool {
        use ProgramNode::{Boundary, Gap, Method};
        matches!(self.edge.to, Method(_) | Gap(..) | Boundary(_))
    }
}

struct SourceOutline<'a> {
    options: &'a CallFlowOptions,
    /// The program with every call.
    all: Program<'a>,
    /// The program of the chart, and what that draws of it.
    program: Program<'a>,
    selection: Selection,
    tree: SiteTree,
    /// The index of the chart's node for each call of `tree`.
    nodes: Vec<usize>,
    picked: Picked,
    /// The calls of `tree` at each site.
    calls: HashMap<CallSite, Vec<usize>>,
    function_names: RefCell<HashMap<usize, String>>,
}

impl SourceModel {
    /// Calls `visit` with the outline of the chart that `options` give. They must have a root.
    ///
    /// # Errors
    /// As for [`SourceModel::call_flow`].
    #[doc(hidden)]
    pub fn with_outline<T>(
        &self,
        options: &CallFlowOptions,
        visit: impl FnOnce(&dyn CallOutline) -> T,
    ) -> Result<T, CallFlowError> {
        let program = Program::new(self, options);
        let (selection, tree) = call_sites(&program, options)?;
        let nodes = render::node_indices(&program, &selection, &tree, options);

        let mut calls: HashMap<CallSite, Vec<usize>> = HashMap::new();
        for (index, call) in tree.calls.iter().enumerate() {
            calls.entry(site_of(&program, &tree, call)).or_default().push(index);
        }

        let unedited = CallFlowOptions {
            root: options.root.clone(),
            other_roots: options.other_roots.clone(),
            style: options.style,
            ..CallFlowOptions::default()
        };
        Ok(visit(&SourceOutline {
            all: Program::with_every_call(self, &unedited),
            picked: Picked::of(&program, &tree),
            function_names: RefCell::default(),
            options,
            program,
            selection,
            tree,
            nodes,
            calls,
        }))
    }
}

/// Returns the site of a drawn call. That of an implementation is in the caller of its trait's method.
fn site_of(program: &Program<'_>, tree: &SiteTree, call: &Call) -> CallSite {
    let (Some(caller), Some(edge)) = (&call.caller, &call.edge) else {
        return CallSite::root(&call.node);
    };

    let parent = call.parent.map(|parent| &tree.calls[parent]);
    match parent.filter(|parent| matches!(parent.node, ProgramNode::Method(_))) {
        Some(method) if *caller == method.node && edge.kind != ProgramRelation::Stated => {
            site_of(program, tree, method).with_callee(&call.node)
        }
        _ => picks::sites_along(program, caller, edge).pop().unwrap_or(CallSite::root(&call.node)),
    }
}

impl SourceOutline<'_> {
    fn roots(&self) -> Vec<Row> {
        let nodes = self.tree.roots.iter().map(|root| &self.tree.calls[*root].node);
        let row = |node: &ProgramNode| {
            let edge = ProgramEdge::new(node.clone(), ProgramRelation::Call, (1.0, None));
            Row::new(CallSite::root(node), edge)
        };
        nodes.map(row).collect()
    }

    /// Returns the rows below one. The heads of stated edges come last, so that adding one moves no other.
    fn rows_below(&self, row: &Row) -> Vec<Row> {
        let mut rows = match row.has_alternatives() {
            true => self.alternatives(row),
            false => self.steps(&row.edge.to),
        };

        for site in self.picked.stated().filter(|it| self.is_tail(row, it)) {
            let edge = ProgramEdge::new(site.callee.clone(), ProgramRelation::Stated, (1.0, None));
            rows.push(Row::new(site.clone(), edge));
        }
        rows
    }

    /// Whether a stated edge starts at a row. One external function is called for many purposes, so there it
    /// starts only at the call that the author has named.
    fn is_tail(&self, row: &Row, stated: &CallSite) -> bool {
        let calls = |site| self.calls.get(site).into_iter().flatten();
        let mut tails = calls(stated).filter_map(|head| self.tree.calls[*head].parent);
        stated.caller.as_ref() == Some(&row.site.callee)
            && (!row.has_alternatives() || tails.any(|tail| calls(&row.site).any(|it| *it == tail)))
    }

    /// Whether no entry of a recipe removes a row. A drawn function has all its calls of a root, and of itself.
    fn is_fixed(&self, row: &Row) -> bool {
        let is_root = self.picked.presence(&CallSite::root(&row.site.callee)).is_some();
        let is_recursive = row.site.caller.as_ref() == Some(&row.site.callee);
        self.picked.is_stated(&row.site)
            || (is_root || is_recursive) && self.presence(row) == Presence::Drawn
    }

    fn steps(&self, node: &ProgramNode) -> Vec<Row> {
        let edges = listed_edges(&self.all, node);
        let ordinals = site_names::ordinals(&self.all, node, &edges);

        let row = |(edge, ordinal): (ProgramEdge, _)| Row {
            ordinal,
            ..Row::new(CallSite::new(&self.all, node, &edge), edge)
        };
        edges.into_iter().zip(ordinals).map(row).collect()
    }

    /// Returns the implementations of a trait's method, or the functions that have the name of an unresolved call.
    fn alternatives(&self, row: &Row) -> Vec<Row> {
        let edges = match (&row.edge.to, &row.site.caller, row.edge.step) {
            (ProgramNode::Method(_), ..) => self.all.all_edges(&row.edge.to).to_vec(),
            // A structure chart follows no call by its name.
            (_, Some(caller), Some(step)) if !self.options.is_map() => {
                gaps::guesses_at(&self.all, caller, step)
            }
            _ => Vec::new(),
        };

        let alternative = |edge: ProgramEdge| Row {
            is_alternative: true,
            ..Row::new(row.site.with_callee(&edge.to), edge)
        };
        edges.into_iter().map(alternative).collect()
    }

    /// Returns the rows from a root to the end of a path.
    fn resolve(&self, path: &[usize]) -> Option<Vec<Row>> {
        let mut rows: Vec<Row> = Vec::new();
        for position in path {
            let siblings = rows.last().map_or_else(|| self.roots(), |row| self.rows_below(row));
            rows.push(siblings.into_iter().nth(*position)?);
        }
        Some(rows)
    }

    /// Returns how the chart has a row, provided that it has the row above.
    fn presence(&self, row: &Row) -> Presence {
        if let Some(presence) = self.picked.presence(&row.site) {
            return presence;
        }

        let is_picked = |it: &Row| self.picked.presence(&it.site).is_some();
        match row.has_alternatives() && self.alternatives(row).iter().any(is_picked) {
            true => Presence::Folded,
            false => Presence::Absent,
        }
    }

    /// Describes a row, whose callers from the root on are `above`.
    fn describe(&self, row: &Row, above: &[Row], is_reached: bool) -> OutlineStep {
        let presence = if is_reached { self.presence(row) } else { Presence::Absent };
        let calls = self.calls.get(&row.site).filter(|_| is_reached).map_or(&[][..], Vec::as_slice);

        let is_recursive = above.iter().any(|caller| caller.site == row.site);
        let has_body_here = calls.is_empty() || calls.iter().any(|it| self.tree.calls[*it].is_open);
        let below = self.rows_below(row);
        let has_picked_callee = !row.has_alternatives()
            || below.iter().any(|it| self.picked.presence(&it.site).is_some());

        OutlineStep {
            title: self.title(row),
            presence,
            nodes: calls.iter().map(|call| self.nodes[*call]).collect(),
            conditions: self.conditions(row),
            remarks: self.remarks(row),
            is_minor: row.edge.noise.is_some(),
            is_fixed: is_reached && self.is_fixed(row),
            is_open: presence != Presence::Absent
                && has_body_here
                && has_picked_callee
                && !is_recursive,
            callee_count: below.iter().filter(|it| it.edge.noise.is_none()).count(),
            has_callees: !below.is_empty(),
            call_site: self.call_site(row),
            definition: self.definition(&row.edge.to),
            figures: None,
        }
    }

    fn title(&self, row: &Row) -> String {
        let mut title = match &row.site.caller {
            Some(caller) if row.edge.noise.is_some() => minor_label(&self.all, caller, &row.edge),
            _ => self.all.label(&row.edge.to),
        };
        title.extend(row.ordinal.map(|ordinal| format!(" #{ordinal}")));
        title
    }

    fn conditions(&self, row: &Row) -> Vec<String> {
        let body = row.site.caller.as_ref().and_then(ProgramNode::body);
        let Some((body, step)) = body.zip(row.edge.step).filter(|_| !row.is_alternative) else {
            return Vec::new();
        };
        let branches = self.all.branches(body, step).into_iter();
        branches.map(|branch| self.all.branch_title(branch)).collect()
    }

    fn remarks(&self, row: &Row) -> Vec<String> {
        let mut remarks = Vec::from_iter(remark(&row.edge.to, row.edge.kind).map(str::to_owned));
        remarks.extend(row.edge.condition.map(|id| self.all.condition_label(id)));

        let caller = row.site.caller.as_ref().and_then(ProgramNode::body);
        if let Some(((function, body), step)) = caller.zip(row.edge.step) {
            let outline = self.all.outline(function);
            remarks.extend(outline.is_in_plain_closure(body, step).then(|| "in a closure".into()));
            if matches!(outline.steps[step].kind, StepKind::Field { .. }) {
                remarks.extend(self.all.field_use(function, step).map(str::to_owned));
            }
        }
        remarks
    }

    fn call_site(&self, row: &Row) -> Option<SourceLines> {
        let (function, _) = row.site.caller.as_ref()?.body()?;
        let line = self.all.outline(function).steps[row.site.step?].line;
        let file = self.all.model.graph.functions[function].file.to_string();
        Some(SourceLines { file, line, last_line: line })
    }

    fn definition(&self, node: &ProgramNode) -> Option<SourceLines> {
        let graph = &self.all.model.graph;
        if let ProgramNode::Data(id) | ProgramNode::Field(id) | ProgramNode::Returned(_, id) = node
        {
            let (file, line) = (graph.names[*id].file.to_string(), graph.names[*id].line);
            return Some(SourceLines { file, line, last_line: line });
        }

        let (function, block) = node.body().or(node.function().map(|function| (function, 0)))?;
        let (declared, outline) = (&graph.functions[function], self.all.outline(function));
        let line = if block == 0 { declared.line } else { outline.blocks[block].line };
        let last_line = outline.definition.end.0.max(line);
        Some(SourceLines { file: declared.file.to_string(), line, last_line })
    }
}

impl CallOutline for SourceOutline<'_> {
    fn callees(&self, path: &[usize]) -> Vec<OutlineStep> {
        let Some(above) = self.resolve(path) else { return Vec::new() };
        let rows = above.last().map_or_else(|| self.roots(), |row| self.rows_below(row));

        // A function may be drawn below another caller, and not below this one.
        let is_reached = above.iter().all(|row| self.presence(row) != Presence::Absent);
        rows.iter().map(|row| self.describe(row, &above, is_reached)).collect()
    }

    fn name(&self, path: &[usize]) -> Option<String> {
        Some(self.entry(&self.picked, &self.resolve(path)?.pop()?.site))
    }

    fn nodes_named(&self, name: &str) -> Vec<usize> {
        let calls = self.tree.find(&self.program, &self.selection, name).unwrap_or_default();
        calls.into_iter().map(|call| self.nodes[call]).collect()
    }

    fn search(&self, text: &str) -> Vec<Match> {
        routes::search(self, text)
    }

    fn pick(&self, path: &[usize], presence: Presence) -> Result<Picks, PickError> {
        self.picks_with(&self.resolve(path).ok_or(PickError::NoSuchStep)?, presence)
    }

    fn pick_roots(&self) -> Picks {
        self.picks_of_roots()
    }

    fn pick_without_edge(&self, position: usize) -> Option<Picks> {
        self.picks_without_edge(position)
    }

    fn titles(&self, path: &[usize]) -> Vec<String> {
        // Two routes may differ only in which of two namesakes they pass.
        let title = |row: &Row| {
            let ordinal = row.ordinal.map(|ordinal| format!(" #{ordinal}"));
            match row.edge.to {
                ProgramNode::Function(_) => {
                    self.node_name(&row.edge.to) + &ordinal.unwrap_or_default()
                }
                _ => self.title(row),
            }
        };
        self.resolve(path).unwrap_or_default().iter().map(title).collect()
    }
}
