//! Unfolds a selection of functions into a tree of call sites.
//!
//! A chart is a claim about every execution. Within a drawn body, each call of a drawn callee therefore
//! has its own node, in its place and under its own conditions. A callee's body is drawn below one of its
//! calls, and the others refer to that one. A hidden call is inlined: its callees take its place and
//! inherit its frames, so hiding changes neither order nor conditions.

mod authored;
mod body;
mod emphasis;
mod find;
mod frames;
mod hide;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::hand_offs::Site;
use super::program::{Program, ProgramEdge, ProgramNode, ProgramRelation};
use super::select::Selection;
use super::wording::Wording;
use super::{CallFlowError, CallFlowOptions};
use body::Passed;
use frames::FrameIds;
pub(super) use frames::UnfoldFrame;
use hide::Hidden;

/// Most calls of a chart besides one for each selected node. Hidden functions are inlined at each of
/// their calls, which can grow exponentially; no chart of this size is readable.
const MAX_REPEATS: usize = 2_000;

/// A call site, or a root.
pub(super) struct Call {
    pub(super) node: ProgramNode,
    /// The node whose body has the call. It is not the parent if it is hidden, or passes a closure.
    pub(super) caller: Option<ProgramNode>,
    pub(super) edge: Option<ProgramEdge>,
    /// The frames between it and its parent, outermost first.
    pub(super) frames: Vec<UnfoldFrame>,
    /// The labels of its edge, besides those of the relation.
    pub(super) labels: Vec<String>,
    /// The number of adjacent calls that it stands for.
    pub(super) times: usize,
    /// The author's note.
    pub(super) note: Option<String>,
    /// Its position among the calls of a numbered function, from 1.
    pub(super) number: Option<usize>,
    pub(super) parent: Option<usize>,
    pub(super) children: Vec<usize>,
    /// Whether its callees are drawn below it. If not, they are below another call of its node.
    pub(super) is_open: bool,
    is_hidden: bool,
    /// Whether it runs only after an error, or on the way to an early return.
    is_detour: bool,
    /// Whether it is in a frame with the other callees that its call may run.
    is_alternative: bool,
    /// Whether another call is the better place for its callees.
    defers_body: bool,
    /// The function that receives the closure around it.
    pub(super) closure_for: Option<usize>,
    /// The closure that it receives and runs.
    passed: Option<Passed>,
}

impl Call {
    fn root(node: ProgramNode) -> Call {
        Call {
            node,
            caller: None,
            edge: None,
            frames: Vec::new(),
            labels: Vec::new(),
            times: 1,
            note: None,
            number: None,
            parent: None,
            children: Vec::new(),
            is_open: false,
            is_hidden: false,
            is_detour: false,
            is_alternative: false,
            defers_body: false,
            closure_for: None,
            passed: None,
        }
    }

    fn new(caller: &ProgramNode, edge: ProgramEdge) -> Call {
        let node = edge.to.clone();
        Call { caller: Some(caller.clone()), edge: Some(edge), ..Call::root(node) }
    }

    /// Returns the function that has the call, and the index of its step.
    pub(super) fn step(&self) -> Option<(usize, usize)> {
        Some((self.caller.as_ref()?.body()?.0, self.edge.as_ref()?.step?))
    }

    pub(super) fn relation(&self) -> Option<ProgramRelation> {
        self.edge.as_ref().map(|edge| edge.kind)
    }

    /// Returns the wrappers and hidden functions that its edge runs through.
    pub(super) fn via(&self) -> &[usize] {
        self.edge.as_ref().map_or(&[], |edge| &edge.via)
    }
}

/// A call that is drawn or hidden, before any hidden caller is inlined.
pub(super) struct VisitedCall {
    pub(super) caller: ProgramNode,
    pub(super) edge: ProgramEdge,
    pub(super) is_hidden: bool,
}

/// An author's edge between two calls that are drawn anyway.
pub(super) struct SideEdge {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) label: String,
}

/// A cluster of a map that an author asks for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum UnfoldCluster {
    Group(String),
    /// A branch of a function, with its condition.
    Branch(Site, String),
}

/// The calls of a chart, which refer to each other by index.
#[derive(Default)]
pub(super) struct SiteTree {
    pub(super) calls: Vec<Call>,
    pub(super) roots: Vec<usize>,
    /// The calls below the roots, with the hidden ones. A caller precedes its callees.
    pub(super) sites: Vec<VisitedCall>,
    /// For each node, the call that its body is drawn below.
    pub(super) bodies: HashMap<ProgramNode, usize>,
    pub(super) side_edges: Vec<SideEdge>,
    /// For each edge that an author removes from a map, the calls at its tail and at its head.
    pub(super) hidden_edges: Vec<(Vec<usize>, Vec<usize>)>,
    /// An author's titles, by call.
    pub(super) titles: HashMap<usize, String>,
    /// The calls that an author highlights.
    pub(super) highlighted: BTreeSet<usize>,
    /// The lines of code that a call shows of its callee.
    pub(super) quotes: HashMap<usize, Vec<String>>,
    /// For a map: the title of the group or the branch that a call is in.
    pub(super) clusters: BTreeMap<usize, UnfoldCluster>,
    /// The nodes that have a hidden call.
    pub(super) hidden: BTreeSet<ProgramNode>,
    pub(super) warnings: Vec<String>,
}

impl SiteTree {
    /// Returns the nodes that stand for its calls.
    pub(super) fn displayed(&self) -> BTreeSet<ProgramNode> {
        self.calls.iter().map(|call| call.node.displayed_as()).collect()
    }

    fn add_sites(&mut self, calls: &[Call]) {
        for call in calls {
            let Some((caller, edge)) = call.caller.clone().zip(call.edge.clone()) else { continue };
            self.sites.push(VisitedCall { caller, edge, is_hidden: call.is_hidden });
        }
    }

    /// Returns the wrappers and hidden functions that its edges run through.
    pub(super) fn passed_functions(&self) -> BTreeSet<usize> {
        self.calls.iter().flat_map(Call::via).copied().collect()
    }

    /// Iterates over a call and those above it.
    fn ancestors(&self, index: Option<usize>) -> impl Iterator<Item = &Call> {
        let first = index.map(|index| &self.calls[index]);
        std::iter::successors(first, |call| Some(&self.calls[call.parent?]))
    }
}

struct Unfolder<'a, 'm> {
    program: &'a Program<'m>,
    selection: &'a Selection,
    options: &'a CallFlowOptions,
    wording: Wording<'a, 'm>,
    hidden: Hidden<'a, 'm>,
    /// The caller through which each node was selected.
    homes: HashMap<&'a ProgramNode, Option<&'a ProgramNode>>,
    frame_ids: FrameIds,
    tree: SiteTree,
    /// The number of calls that may still be visited.
    budget: usize,
    errors: Vec<CallFlowError>,
}

/// Returns the calls of a selection, with the author's edits. Each wrong name is added to `errors`.
pub(super) fn unfold(
    program: &Program<'_>,
    selection: &Selection,
    options: &CallFlowOptions,
    errors: &mut Vec<CallFlowError>,
) -> Result<SiteTree, CallFlowError> {
    let mut unfolder = Unfolder::new(program, selection, options);
    unfolder.add_roots()?;
    unfolder.add_stated_edges()?;
    unfolder.add_hidden_edges();
    unfolder.check_picks();
    unfolder.add_notes();
    unfolder.add_titles();
    unfolder.add_groups();
    unfolder.add_emphasis();

    unfolder.tree.hidden = unfolder.hidden.take_nodes();
    errors.extend(unfolder.hidden.errors());
    errors.append(&mut unfolder.errors);
    Ok(unfolder.tree)
}

impl<'a, 'm> Unfolder<'a, 'm> {
    fn new(
        program: &'a Program<'m>,
        selection: &'a Selection,
        options: &'a CallFlowOptions,
    ) -> Unfolder<'a, 'm> {
        let functions = selection.selected.iter().filter_map(|node| Some(node.body()?.0)).collect();
        let mut errors = Vec::new();

        Unfolder {
            program,
            selection,
            options,
            wording: Wording::new(program, &functions, options, &mut errors),
            hidden: Hidden::new(program, selection, &options.hide),
            homes: selection.nodes.iter().map(|(node, parent)| (node, parent.as_ref())).collect(),
            frame_ids: FrameIds::default(),
            tree: SiteTree::default(),
            budget: selection.nodes.len() + MAX_REPEATS,
            errors,
        }
    }

    fn add_roots(&mut self) -> Result<(), CallFlowError> {
        for (root, _) in self.selection.nodes.iter().filter(|(_, parent)| parent.is_none()) {
            self.add_subtree(Call::root(root.clone()))?;
        }
        Ok(())
    }

    /// Adds a call below its `parent`, and all calls below it, depth first.
    fn add_subtree(&mut self, call: Call) -> Result<(), CallFlowError> {
        let mut stack = vec![call];
        let mut checked = self.tree.calls.len();
        loop {
            while let Some(call) = stack.pop() {
                self.budget = self.budget.checked_sub(1).ok_or(CallFlowError::TooManyCalls)?;

                let below = if call.is_hidden { self.inline(call) } else { self.add(call) };
                stack.extend(below.into_iter().rev());
            }

            // The call that a body was left for may be hidden. Its first call then takes it.
            let tree = &self.tree;
            let lacks_body = |index: &usize| {
                !tree.calls[*index].is_open && !tree.bodies.contains_key(&tree.calls[*index].node)
            };
            let Some(index) = (checked..tree.calls.len()).find(lacks_body) else { return Ok(()) };
            checked = index + 1;
            stack.extend(self.open(index).into_iter().rev());
        }
    }

    /// Adds a call to the tree, and returns the calls below it.
    fn add(&mut self, call: Call) -> Vec<Call> {
        let index = self.tree.calls.len();
        match call.parent {
            Some(parent) => self.tree.calls[parent].children.push(index),
            None => self.tree.roots.push(index),
        }

        // A body that runs a closure differs from call to call.
        let is_first = !self.tree.bodies.contains_key(&call.node) && !call.defers_body;
        let opens = is_first || call.passed.is_some();
        self.tree.calls.push(call);
        if opens { self.open(index) } else { Vec::new() }
    }

    /// Makes a call the place of its callee's body, and returns the calls of that body.
    fn open(&mut self, index: usize) -> Vec<Call> {
        let call = &mut self.tree.calls[index];
        call.is_open = true;
        let passed = call.passed.take();
        if passed.is_none() {
            self.tree.bodies.insert(call.node.clone(), index);
        }

        let mut below = self.children(&self.tree.calls[index], passed);
        self.tree.add_sites(&below);
        below.iter_mut().for_each(|child| child.parent = Some(index));
        below
    }

    /// Returns the calls that take the place of a hidden one.
    fn inline(&mut self, mut hidden: Call) -> Vec<Call> {
        let Some(outer) = hidden.edge.clone().filter(|_| self.options.root.is_some()) else {
            return Vec::new();
        };

        let mut labels = hidden.labels.clone();
        labels.extend(outer.condition.map(|id| self.program.condition_label(id)));
        labels.extend((hidden.times > 1).then(|| format!("{} times", hidden.times)));
        let via: Vec<usize> = outer.via.iter().copied().chain(hidden.node.function()).collect();

        let passed = hidden.passed.take();
        let mut below = self.children(&hidden, passed);
        self.tree.add_sites(&below);
        for call in &mut below {
            call.parent = hidden.parent;
            call.is_detour |= hidden.is_detour;
            call.frames.splice(0..0, hidden.frames.clone());
            call.labels.splice(0..0, labels.clone());

            // The joined edge is a hand-off, or uncertain, if either part is.
            let Some(edge) = &mut call.edge else { continue };
            edge.via.splice(0..0, via.clone());
            let is_plain = matches!(
                outer.kind,
                ProgramRelation::Call | ProgramRelation::Build | ProgramRelation::Dispatch
            );
            if !is_plain
                || edge.kind == ProgramRelation::Call && outer.kind != ProgramRelation::Build
            {
                edge.kind = outer.kind;
            }
        }
        below
    }

    /// Returns the calls below `call`, hidden or not.
    fn children(&self, call: &Call, passed: Option<Passed>) -> Vec<Call> {
        let mut inlined: Vec<usize> = call.via().to_vec();
        inlined.extend(call.node.function().filter(|_| call.is_hidden));

        let mut ancestors = inlined.clone();
        for above in self.tree.ancestors(call.parent) {
            ancestors.extend(above.via().iter().copied().chain(above.node.function()));
        }
        let mut calls = match self.options.root {
            Some(_) => self.calls_below(call, passed, &ancestors),
            None => self.callers(&call.node),
        };

        for child in &mut calls {
            let (Some(caller), Some(edge)) = (&child.caller, &child.edge) else { continue };

            // A hidden function that calls itself cannot be inlined, so that call stays visible.
            let is_recursive =
                child.node.function().is_some_and(|callee| inlined.contains(&callee));
            child.is_hidden = self.hidden.hides(caller, edge) && !(call.is_hidden && is_recursive);
        }

        // A body goes below the caller that selected it, which keeps the tree shallow. There a reader
        // looks for it on the main path, and not in an error guard before that.
        let mut on_main_path = BTreeSet::new();
        for call in calls.iter_mut().rev() {
            let is_elsewhere =
                self.homes.get(&call.node).is_some_and(|home| *home != call.caller.as_ref());
            call.defers_body = is_elsewhere || call.is_detour && on_main_path.contains(&call.node);
            if !call.is_detour && call.passed.is_none() && !call.is_hidden {
                on_main_path.insert(call.node.clone());
            }
        }
        calls
    }

    /// Returns the selected callers of a node. A tree of callers has no order, and each function once.
    fn callers(&self, callee: &ProgramNode) -> Vec<Call> {
        let callers =
            self.selection.nodes.iter().filter(|(_, parent)| parent.as_ref() == Some(callee));
        let call = |(caller, _): &(ProgramNode, _)| {
            Call::new(callee, ProgramEdge::new(caller.clone(), ProgramRelation::Call, (1.0, None)))
        };
        callers.map(call).collect()
    }
}
