//! Turns the mined blocks of a step into the frames that its chart may have.

use std::collections::HashMap;

use raftlens_render::internal::{NodeId, units};

use super::ChartBuilder;
use crate::call_tree::{Block, BlockKind};
use crate::from_spans::bodies::Body;
use crate::from_spans::contexts::RunDetail;
use crate::from_spans::steps::CallId;

/// The names of the frames that no source or author names.
pub(super) const FIRST_BRANCH: &str = "either";
const LATER_BRANCH: &str = "or";
pub(super) const REPEATS: &str = "repeats";
const BETWEEN_ROUNDS: &str = "between rounds";

/// A callee, or some mined frames that stand or fall together.
#[derive(Clone)]
pub(super) struct Item {
    /// The parts of its condition that no frame states so far. Those of a frame are common to its callees.
    pub(super) unsaid: Vec<String>,
    pub(super) kind: ItemKind,
}

#[derive(Clone)]
pub(super) enum ItemKind {
    Callee(FramedCallee),
    /// A loop, the steps between its rounds, or the branches of a choice.
    Frames(Vec<MinedFrame>),
}

#[derive(Clone, Copy)]
pub(super) struct FramedCallee {
    pub(super) node: NodeId,
    /// Its call; `None` if it also runs for others, as shared code does.
    pub(super) call: Option<CallId>,
    /// In a loop, the number of rounds that have it, if that is known.
    pub(super) rounds: Option<u64>,
}

#[derive(Clone)]
pub(super) struct MinedFrame {
    pub(super) name: &'static str,
    /// How often it ran, if that is known, and the text for that.
    pub(super) count: Option<u64>,
    pub(super) count_text: Option<String>,
    pub(super) items: Vec<Item>,
}

impl Item {
    pub(super) fn callees(&self) -> Vec<FramedCallee> {
        match &self.kind {
            ItemKind::Callee(callee) => vec![*callee],
            ItemKind::Frames(frames) => {
                frames.iter().flat_map(|it| &it.items).flat_map(Item::callees).collect()
            }
        }
    }

    fn has_condition(&self) -> bool {
        !self.unsaid.is_empty()
    }
}

/// Removes and returns the parts with which the conditions of all items begin.
pub(super) fn take_common_condition<'a>(items: impl Iterator<Item = &'a mut Item>) -> Vec<String> {
    let mut items = Vec::from_iter(items);
    let mut common = items.first().map(|item| item.unsaid.clone()).unwrap_or_default();
    while !items.iter().all(|item| item.unsaid.starts_with(&common)) {
        common.pop();
    }
    items.iter_mut().for_each(|item| _ = item.unsaid.drain(..common.len()));
    common
}

/// What a count is a part of.
#[derive(Clone, Copy)]
struct Whole {
    /// The calls of the caller, or the rounds of the nearest loop, if they are known.
    count: Option<u64>,
    is_loop: bool,
}

/// The conversion of one body.
struct Framer<'a> {
    builder: &'a ChartBuilder<'a>,
    body: &'a Body,
    /// The node that stands for each call below this caller. Shared code may stand elsewhere.
    nodes: HashMap<CallId, NodeId>,
}

impl ChartBuilder<'_> {
    /// Returns the nodes below a caller, in the mined frames of its body.
    pub(super) fn items(&self, nodes: &[NodeId], body: &Body, calls: u64) -> Vec<Item> {
        let node_of = |call: &CallId| {
            let node = self.queues.get(call).or(self.nodes.get(&self.steps.calls[*call].step))?;
            nodes.contains(node).then_some((*call, *node))
        };
        let framer =
            Framer { builder: self, body, nodes: body.calls.iter().filter_map(node_of).collect() };

        // The counts of a comparison are those of two runs.
        let tree = body.tree.as_ref().filter(|_| !self.tree.is_comparison);
        let whole = Whole { count: Some(calls), is_loop: false };
        let mut items = tree.map(|tree| framer.items(tree, whole)).unwrap_or_default();

        // Fields, records and the group of undrawn calls come last. An outcome may stand out of its turn.
        let framed = Vec::from_iter(items.iter().flat_map(Item::callees).map(|it| it.node));
        if !nodes.starts_with(&framed) {
            return nodes.iter().map(|node| self.item(*node, None)).collect();
        }
        items.extend(nodes[framed.len()..].iter().map(|node| self.item(*node, None)));
        items
    }

    fn item(&self, node: NodeId, rounds: Option<u64>) -> Item {
        let callee = FramedCallee { node, call: self.only_calls.get(&node).copied(), rounds };
        let unsaid = self.conditions.get(&node).map(|it| it.parts.clone()).unwrap_or_default();
        Item { unsaid, kind: ItemKind::Callee(callee) }
    }
}

impl Framer<'_> {
    fn items(&self, block: &Block, whole: Whole) -> Vec<Item> {
        match &block.kind {
            BlockKind::Call(callee) => {
                let rounds = whole.count.and(Some(block.count)).filter(|_| whole.is_loop);
                let node = self.nodes.get(&self.body.calls[*callee]);
                node.map(|node| self.builder.item(*node, rounds)).into_iter().collect()
            }
            BlockKind::Choice { branches, is_proven: true } => self.choice(branches, whole),
            BlockKind::Repeat { round, between } => self.repeat(round, between.as_deref()),
            _ => block.children().into_iter().flat_map(|it| self.items(it, whole)).collect(),
        }
    }

    fn calls(&self, block: &Block) -> impl Iterator<Item = CallId> {
        block.callees().into_iter().map(|callee| self.body.calls[callee])
    }

    fn choice(&self, branches: &[Block], whole: Whole) -> Vec<Item> {
        let steps = self.builder.steps;
        let frames = branches.iter().enumerate().map(|(at, branch)| {
            let count = whole.count.and(Some(branch.count));
            let text = |all| format!("{} of {}", units::count(branch.count), units::count(all));
            MinedFrame {
                name: if at == 0 { FIRST_BRANCH } else { LATER_BRANCH },
                count,
                count_text: whole.count.map(text),
                items: self.items(branch, whole),
            }
        });
        let mut frames = Vec::from_iter(frames);

        // The condition of a source may hold earlier callees too, and must keep them in one frame.
        let plain =
            frames.first().and_then(|first| first.items.iter().position(|it| !it.has_condition()));
        let mut items = Vec::from_iter(
            frames.iter_mut().take(1).flat_map(|first| first.items.drain(..plain.unwrap_or(0))),
        );

        // A frame around shared code would claim its branch for the other callers too.
        let is_shared = |item: &Item| item.callees().iter().any(|callee| callee.call.is_none());
        let after = frames.last_mut().map(|last| {
            let own = last.items.iter().rposition(|item| !is_shared(item)).map_or(0, |at| at + 1);
            last.items.split_off(own)
        });
        let has_own_items =
            |it: &MinedFrame| !it.items.is_empty() && !it.items.iter().any(is_shared);

        // A recorded branch is its own condition, and so is that of a source.
        let mut calls = branches.iter().flat_map(|branch| self.calls(branch));
        let is_known = calls.all(|call| steps.has_known_callers(call));
        let is_recorded =
            |branch: &Block| self.calls(branch).all(|it| steps.is_recorded_branch(it));
        let mut stripped = frames.clone();
        let unsaid = take_common_condition(stripped.iter_mut().flat_map(|it| &mut it.items));
        let is_in_source = |frame: &MinedFrame| frame.items.iter().all(Item::has_condition);

        let is_drawn = is_known
            && frames.iter().all(has_own_items)
            && !branches.iter().any(is_recorded)
            && !stripped.iter().any(is_in_source);
        if is_drawn {
            items.push(Item { unsaid, kind: ItemKind::Frames(stripped) });
        } else {
            items.extend(frames.into_iter().flat_map(|frame| frame.items));
        }
        items.extend(after.into_iter().flatten());
        items
    }

    fn repeat(&self, round: &Block, between: Option<&Block>) -> Vec<Item> {
        // A sample of the callees has other rounds than the program.
        let steps = self.builder.steps;
        let caller = steps.calls[self.body.calls[0]].caller;
        let is_exact = self.body.detail == RunDetail::Whole
            && caller.is_some_and(|caller| !steps.steps[caller].figures.lacks_callees);
        let count = |block: &Block| is_exact.then_some(block.count);

        let mut items = self.items(round, Whole { count: count(round), is_loop: true });
        let mut later = between
            .map(|block| self.items(block, Whole { count: count(block), is_loop: true }))
            .unwrap_or_default();

        // One step that repeats has its count, and no frame.
        if items.is_empty() || items.iter().chain(&later).flat_map(Item::callees).count() < 2 {
            return items.into_iter().chain(later).collect();
        }

        let unsaid = take_common_condition(items.iter_mut().chain(&mut later));
        if let Some(block) = between.filter(|_| !later.is_empty()) {
            let count_text = count(block).map(|count| format!("{}×", units::count(count)));
            let frame =
                MinedFrame { name: BETWEEN_ROUNDS, count: count(block), count_text, items: later };
            items.push(Item { unsaid: Vec::new(), kind: ItemKind::Frames(vec![frame]) });
        }

        let count_text = count(round).map(|count| format!("{} rounds", units::count(count)));
        let frame = MinedFrame { name: REPEATS, count: count(round), count_text, items };
        vec![Item { unsaid, kind: ItemKind::Frames(vec![frame]) }]
    }
}
