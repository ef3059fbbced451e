//! Nests the frames of a chart in columns: those of its cases, and those of its services, types and groups.
//!
//! Every frame holds successive siblings with the nodes below them. That of an owner holds only its own steps,
//! so it ends at the depth of the first other one, and is left out if that would part siblings. That of a
//! case ends before shared code which is also called from outside it, and that of concurrent calls before work
//! that they do not wait for. What a frame leaves out stands to the right of it.

use std::ops::Range;

use super::blocks::{FIRST_BRANCH, REPEATS};
use super::cases::{CONCURRENT, Case, Element};
use super::{ChartBuilder, is_named};
use crate::graph::cluster::Cluster;
use crate::graph::flow_graph::NodeId;

/// Maximum length of a name with its module, in characters: one line of a column.
const MAX_QUALIFIED: usize = 21;

/// The tree of the drawn nodes, and the frames so far.
struct Nesting {
    callers: Vec<Option<usize>>,
    depths: Vec<usize>,
    /// By node: the index after the last node below it, and the range of the nodes that call it.
    ends: Vec<usize>,
    tails: Vec<Range<usize>>,
    /// By node: whether its caller does not wait for it.
    is_detached: Vec<bool>,
    frames: Vec<NestingFrame>,
    of_node: Vec<Option<usize>>,
    /// The steps by which an author has named a frame.
    used_names: Vec<String>,
}

struct NestingFrame {
    parent: Option<usize>,
    title: String,
    /// `None` for a case.
    owner: Option<Vec<String>>,
    /// The nodes that it may hold, and the depth from which it holds none.
    nodes: Range<usize>,
    end_depth: usize,
    is_concurrent: bool,
}

impl Nesting {
    /// Iterates over a frame and those around it.
    fn around(&self, frame: Option<usize>) -> impl Iterator<Item = &NestingFrame> {
        let indices = std::iter::successors(frame, |frame| self.frames[*frame].parent);
        indices.map(|frame| &self.frames[frame])
    }

    /// Returns the innermost of `frame` and the frames around it that may hold a node.
    fn admitting(&self, frame: Option<usize>, node: usize) -> Option<usize> {
        let tails = &self.tails[node];
        let refusing = self.around(frame).filter(|frame| {
            let has_all_callers = frame.nodes.start <= tails.start && tails.end <= frame.nodes.end;
            let may_run_later = frame.is_concurrent && self.is_detached[node];
            self.depths[node] >= frame.end_depth
                || may_run_later
                || frame.owner.is_none() && !has_all_callers
        });
        refusing.last().map_or(frame, |outermost| outermost.parent)
    }

    /// Returns the nodes at and below some successive elements.
    fn range(&self, elements: &[Element]) -> Range<usize> {
        let nodes = Vec::from_iter(elements.iter().flat_map(Element::nodes));
        nodes[0].index()..self.ends[nodes[nodes.len() - 1].index()]
    }

    fn add(&mut self, frame: NestingFrame) -> Option<usize> {
        self.frames.push(frame);
        Some(self.frames.len() - 1)
    }
}

impl ChartBuilder<'_> {
    /// Stores the frames in the graph, and removes from the nodes what those say.
    pub(super) fn nest_frames(&mut self, callers: Vec<Option<usize>>) {
        let mut nesting = self.nesting(callers);
        let mut callees = vec![Vec::new(); nesting.callers.len()];
        let mut roots = Vec::new();
        for (node, caller) in nesting.callers.iter().enumerate() {
            match caller {
                Some(caller) => callees[*caller].push(NodeId::new(node)),
                None => roots.push(Element::Node(NodeId::new(node))),
            }
        }

        // In pre-order, a caller has its frame before its callees need that.
        self.add_owners(&mut nesting, &roots, None);
        for (caller, callees) in callees.iter().enumerate() {
            let elements =
                self.cases(self.calling_steps.get(&NodeId::new(caller)).copied(), callees);
            let frame_of = |nesting: &Nesting, element: &Element| {
                nesting.admitting(nesting.of_node[caller], element.nodes()[0].index())
            };

            let frames = Vec::from_iter(elements.iter().map(|it| frame_of(&nesting, it)));
            let mut rest = &elements[..];
            for run in frames.chunk_by(|one, next| one == next) {
                let (own, later) = rest.split_at(run.len());
                self.add_owners(&mut nesting, own, run[0]);
                rest = later;
            }
        }

        self.add_concurrency_notes();
        self.store_frames(nesting);
    }

    fn nesting(&self, callers: Vec<Option<usize>>) -> Nesting {
        let count = callers.len();
        let mut depths: Vec<usize> = Vec::new();
        for caller in &callers {
            depths.push(caller.map_or(0, |caller| depths[caller] + 1));
        }

        let mut ends = Vec::from_iter(1..=count);
        for (node, caller) in callers.iter().enumerate().rev() {
            caller.inspect(|caller| ends[*caller] = ends[*caller].max(ends[node]));
        }

        // An edge without a count passes a value, and does not make its head run.
        let mut tails = Vec::from_iter((0..count).map(|node| node..node + 1));
        for (_, from, to, _) in self.graph.edges().filter(|(.., edge)| edge.count > 0) {
            let (tail, range) = (from.index(), &mut tails[to.index()]);
            *range = range.start.min(tail)..range.end.max(tail + 1);
        }

        let mut is_detached = vec![false; count];
        for (node, call) in &self.only_calls {
            let arrivals = &self.steps.calls[*call].arrivals;
            is_detached[node.index()] = arrivals.are_most(arrivals.detached);
        }

        let of_node = vec![None; count];
        Nesting {
            callers,
            depths,
            ends,
            tails,
            is_detached,
            frames: Vec::new(),
            of_node,
            used_names: Vec::new(),
        }
    }

    /// Puts successive siblings into the frame `outer`, and those of one owner into a further frame.
    fn add_owners(&self, nesting: &mut Nesting, elements: &[Element], outer: Option<usize>) {
        let has_same_owner = |one: &Element, next: &Element| {
            self.common_owner(one).is_some() && self.common_owner(one) == self.common_owner(next)
        };

        for run in elements.chunk_by(has_same_owner) {
            let frame = self.owner_frame(nesting, run, outer);
            let frame = frame.map_or(outer, |frame| nesting.add(frame));

            for element in run {
                match element {
                    Element::Node(node) => nesting.of_node[node.index()] = frame,
                    Element::Case(case) => {
                        let title = self.case_title(case, &mut nesting.used_names);
                        let nodes = nesting.range(&case.elements);
                        let inner = NestingFrame {
                            parent: frame,
                            title,
                            owner: None,
                            nodes,
                            end_depth: usize::MAX,
                            is_concurrent: case.name == CONCURRENT,
                        };
                        let inner = nesting.add(inner);
                        self.add_owners(nesting, &case.elements, inner);
                    }
                }
            }
        }
    }

    /// Returns the owner of all callees in an element, and whether they run on another task than their caller.
    fn common_owner(&self, element: &Element) -> Option<(&[String], bool)> {
        let nodes = element.nodes();
        let mut owners =
            nodes.iter().map(|it| (self.owner_of(it.index()), self.leaves_frame(it.index())));

        let first = owners.next().filter(|(owner, _)| !owner.is_empty())?;
        owners.all(|other| other == first).then_some(first)
    }

    /// Returns the frame of the owner of some siblings, if that holds all its steps there and nothing else.
    fn owner_frame(
        &self,
        nesting: &Nesting,
        run: &[Element],
        outer: Option<usize>,
    ) -> Option<NestingFrame> {
        let (owner, _) = self.common_owner(&run[0])?;
        let is_group = self.is_group(owner);
        let is_open = nesting.around(outer).any(|frame| frame.owner.as_deref() == Some(owner));
        if is_open || !is_group && self.form.columns == 0 {
            return None;
        }

        let nodes = nesting.range(run);
        let depth = nesting.depths[nodes.start];

        // Some callees of a step are no part of their own beside the others of its owner.
        let caller = nesting.callers[nodes.start].filter(|_| !self.leaves_frame(nodes.start));
        if !is_group && caller.is_some_and(|caller| self.owner_of(caller) == owner) {
            return None;
        }

        let is_own = |node: usize| {
            self.owner_of(node) == owner
                && (nesting.depths[node] == depth || !self.leaves_frame(node))
        };
        let others = nodes.clone().filter(|node| !is_own(*node));
        let mut end_depth = others.map(|node| nesting.depths[node]).min().unwrap_or(usize::MAX);

        // An author's group is always drawn, and then has the other steps within it.
        let parts_siblings =
            nodes.clone().any(|node| nesting.depths[node] == end_depth && is_own(node));
        if is_group && parts_siblings {
            end_depth = usize::MAX;
        }

        // A single node names its owner itself. The only service says nothing about a step.
        let members = nodes.clone().filter(|node| nesting.depths[*node] < end_depth).count();
        if !is_group && (parts_siblings || members < 2 || self.is_only_service(owner)) {
            return None;
        }

        let title = owner.join(" / ");
        Some(NestingFrame {
            parent: outer,
            title,
            owner: Some(owner.to_vec()),
            nodes,
            end_depth,
            is_concurrent: false,
        })
    }

    /// Returns the name of a case, and on a second line its count. An author's name goes before its condition.
    fn case_title(&self, case: &Case, used_names: &mut Vec<String>) -> String {
        let mut steps = Vec::new();
        for element in &case.elements {
            if let Element::Node(node) = element {
                steps.extend(self.only_calls.get(node).map(|call| self.steps.calls[*call].step));
            }
        }

        let mut names = self.growth.edits.frames.iter();
        let named = names.find(|(name, _)| steps.iter().any(|it| is_named(self.steps, *it, name)));
        let (name, condition) = match named {
            Some((step, title)) => {
                used_names.push(step.clone());
                (title, case.is_condition.then_some(&case.name))
            }
            None => (&case.name, None),
        };

        let details = Vec::from_iter(condition.into_iter().chain(&case.count).cloned());
        if details.is_empty() { name.clone() } else { format!("{name}\n{}", details.join(" · ")) }
    }

    /// Removes each module that would take a line of its own before a name. The tooltip has it.
    fn remove_long_modules(&mut self) {
        for (step, node) in self.nodes.iter().filter(|_| !self.has_services) {
            let is_type = !self.steps.operation(*step).node.owner.is_empty();
            let title = self.graph.node(*node).title.chars().count();

            if let Some(context) = self.graph.timings.contexts.get_mut(node)
                && !is_type
                && context.qualifier.chars().count() + title > MAX_QUALIFIED
            {
                context.qualifier.clear();
            }
        }
    }

    fn store_frames(&mut self, nesting: Nesting) {
        let is_in_owner = Vec::from_iter(nesting.of_node.iter().map(|frame| {
            let owner = nesting.around(*frame).find_map(|frame| frame.owner.as_ref());
            owner.is_some_and(|owner| !self.is_group(owner))
        }));
        self.remove_qualifiers(&nesting.callers, &is_in_owner);
        self.remove_long_modules();

        let annotations = &mut self.graph.annotations;
        for step in self.growth.edits.frames.keys().filter(|it| !nesting.used_names.contains(it)) {
            annotations.warnings.push(format!(
                "no frame of a case is directly around {step:?}, so none is named; `groups` adds a frame"
            ));
        }
        let has = |name| nesting.frames.iter().any(|it| it.title.lines().next() == Some(name));
        if has(FIRST_BRANCH) {
            let unit = if has(REPEATS) { "call or round" } else { "call" };
            annotations
                .legend
                .insert(0, format!("either, or: no recorded {unit} took two of them"));
        }

        let frames = &mut annotations.frames;
        frames.of_node = nesting.of_node;
        for NestingFrame { parent, title, owner, .. } in nesting.frames {
            let mut path = parent.map_or(Vec::new(), |outer| frames.clusters[outer].path.clone());
            path.push(title);

            frames.conditions.extend(owner.is_none().then_some(frames.clusters.len()));
            frames.clusters.push(Cluster { path, parent });
        }
    }
}
