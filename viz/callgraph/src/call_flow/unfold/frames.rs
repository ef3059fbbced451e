//! Puts the drawn steps of one body into frames: their branches and loops, and the guards before them.
//!
//! A guard with a drawn step says in its own title that it returns. Any other guard is stated once, in a
//! frame around the next step. If its `return` leaves something that has no node, only a frame can show
//! what it skips, and that frame holds all those steps.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use raftlens_source::internal::outline::{BlockKind, Exit, Jump, Outline};

use crate::call_flow::branches::{Guard, blocks_around, final_jump, guards};
use crate::call_flow::hand_offs::Site;
use crate::call_flow::wording::{Wording, jump_suffix};

/// Most guards that one frame of a draft spells out; more would dwarf its steps.
const MAX_DRAFT_GUARDS: usize = 3;

/// A frame around consecutive calls.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::call_flow) struct UnfoldFrame {
    /// Unique in the chart.
    pub id: usize,
    /// It may have several lines.
    pub title: String,
    /// Whether an author has added it.
    pub is_group: bool,
}

/// Creates frames with unique IDs.
#[derive(Default)]
pub(super) struct FrameIds(Cell<usize>);

impl FrameIds {
    pub(super) fn frame(&self, title: String) -> UnfoldFrame {
        self.0.set(self.0.get() + 1);
        UnfoldFrame { id: self.0.get(), title, is_group: false }
    }
}

/// A block around the latest step, with its own frame and those of the guards directly in it.
struct Level {
    block: usize,
    frames: Vec<UnfoldFrame>,
    /// The frame of the guards before the latest item of the block.
    guards: Option<(FrameItem, UnfoldFrame)>,
}

impl Level {
    fn new(block: usize, frames: Vec<UnfoldFrame>) -> Level {
        Level { block, frames, guards: None }
    }
}

/// A part of a block that a frame must not split.
#[derive(Clone, Copy, PartialEq)]
enum FrameItem {
    /// A call, by its first step.
    Call(usize),
    /// A loop, or an `if` or a `match` with all its branches, by its first block.
    Block(usize),
}

/// The settings for the frames of one body.
pub(super) struct Framer<'a, 'm> {
    pub(super) wording: &'a Wording<'a, 'm>,
    pub(super) ids: &'a FrameIds,
    pub(super) outline: &'a Outline,
    pub(super) body: Site,
    /// The name of the function, if it has no node. A reader then cannot see where its `return` leads.
    pub(super) inlined_name: Option<&'a str>,
    pub(super) is_draft: bool,
    pub(super) has_guards: bool,
}

impl Framer<'_, '_> {
    /// Returns the frames of each of `steps`, which are in the order of execution.
    pub(super) fn frames(&self, steps: &[usize]) -> Vec<Vec<UnfoldFrame>> {
        let paths: Vec<Vec<usize>> = steps.iter().map(|step| self.path(*step)).collect();
        let drawn: BTreeSet<usize> = paths.iter().flatten().copied().collect();

        let mut levels = vec![Level::new(self.body.1, Vec::new())];
        let (mut shown_guards, mut tests) = (BTreeSet::new(), BTreeMap::new());
        let mut result = Vec::new();
        for (step, path) in steps.iter().zip(&paths) {
            let is_open = |(level, block): &(&Level, &usize)| level.block == **block;
            let open = levels[1..].iter().zip(path).take_while(is_open).count();
            levels.truncate(1 + open);
            levels.extend(path[open..].iter().map(|block| self.level(*block, &drawn, &mut tests)));

            for (depth, level) in levels.iter_mut().enumerate() {
                level.guards.take_if(|(item, _)| *item != self.item(*step, path, depth));
            }
            if self.has_guards {
                self.add_guards((*step, path), &drawn, &mut levels, &mut shown_guards);
            }

            let frames = levels.iter().flat_map(|level| {
                level.frames.iter().chain(level.guards.as_ref().map(|(_, frame)| frame))
            });
            result.push(frames.cloned().collect());
        }
        result
    }

    /// Returns the item that has a step, in the block at `depth` of its path.
    fn item(&self, step: usize, path: &[usize], depth: usize) -> FrameItem {
        match path.get(depth) {
            Some(block) => FrameItem::Block(self.outline.blocks[*block].choice.unwrap_or(*block)),
            None => FrameItem::Call(self.outline.steps[step].context.dispatch.unwrap_or(step)),
        }
    }

    /// Adds the frames of the guards before a step that are not yet `shown`.
    fn add_guards(
        &self,
        (step, path): (usize, &[usize]),
        drawn: &BTreeSet<usize>,
        levels: &mut [Level],
        shown: &mut BTreeSet<(usize, Option<usize>)>,
    ) {
        let mut titles = vec![Vec::new(); levels.len()];
        let mut holds_the_rest = vec![false; levels.len()];

        let mut all = guards(self.outline, self.body.1, step, path);
        while self.merge_branches(&mut all, drawn).is_some() {}
        for guard in all.iter().filter(|guard| !is_implied(guard, &all)) {
            // Where the reader sees what a jump leaves, one mention covers all later steps.
            let from = self.left_scope(guard.jump);
            let is_plain = from.is_empty();
            let scope = (!is_plain).then_some(levels[guard.depth].block);
            let has_own_frame = guard.blocks.iter().any(|block| {
                drawn.contains(block)
                    && self.outline.is_framed(*block)
                    && final_jump(self.outline, *block).is_some()
            });

            if !(is_plain && has_own_frame) && shown.insert((guard.index, scope)) {
                let title = self.wording.guard(self.body.0, guard.jump, &guard.blocks, from);
                titles[guard.depth].push(title);
                holds_the_rest[guard.depth] |= !is_plain;
            }
        }

        for (depth, (level, titles)) in levels.iter_mut().zip(titles).enumerate() {
            let Some(frame) = self.guard_frame(titles) else { continue };
            if holds_the_rest[depth] {
                level.guards = None;
                level.frames.push(frame);
            } else {
                level.guards = Some((self.item(step, path, depth), frame));
            }
        }
    }

    /// Replaces the guards in the branches of one inner `if` or `match` by one, if every branch leaves in
    /// the same way. Returns none if there are no such guards.
    fn merge_branches(&self, guards: &mut Vec<Guard<'_>>, drawn: &BTreeSet<usize>) -> Option<()> {
        let blocks = &self.outline.blocks;
        let merged = guards.iter().filter(|guard| guard.blocks.len() > 1).find_map(|guard| {
            // The last branch of a choice that is exhaustive knows all the others.
            let last = *guard.blocks.last()?;
            let is_last = matches!(blocks[last].kind, BlockKind::Else(_) | BlockKind::Arm(_))
                && blocks[last].previous.is_some()
                && !blocks[last..].iter().any(|later| later.previous == Some(last));
            let branches = std::iter::successors(Some(last), |branch| blocks[*branch].previous);

            let guard_of = |branch: usize| {
                let own = guards.iter().find(|own| own.blocks.last() == Some(&branch))?;
                let fits = leaves_alike(own, guard) && own.jump.condition.is_none();
                (is_last && fits && !drawn.contains(&branch)).then_some(own.index)
            };
            branches.map(guard_of).collect::<Option<Vec<usize>>>()
        })?;

        guards.retain(|guard| !merged[1..].contains(&guard.index));
        guards.iter_mut().find(|guard| guard.index == merged[0])?.blocks.pop().map(drop)
    }

    /// Returns the blocks under which a step runs, outermost first. A closure that is kept in a
    /// variable runs under the conditions of the call that receives it.
    fn path(&self, mut step: usize) -> Vec<usize> {
        let outline = self.outline;
        let mut inner: Vec<usize> = Vec::new();
        loop {
            let path = blocks_around(outline, self.body.1, outline.steps[step].block);
            let moved = path.iter().enumerate().rev().find_map(|(depth, block)| {
                let call = outline.blocks[*block].receiving_step.filter(|call| *call > step)?;
                let home = outline.steps.get(call)?.block;
                let is_in_body = outline.blocks[self.body.1].steps.contains(&call);
                (is_in_body && home != self.body.1 && !path.contains(&home))
                    .then_some((depth, call))
            });

            let Some((depth, call)) = moved else { return [path, inner].concat() };
            inner = [&path[depth..], &inner].concat();
            step = call;
        }
    }

    /// Opens a block. `tests` has the frames of the `else if` conditions so far: a later branch depends on
    /// the calls in such a condition, and so lies in its frame.
    fn level(
        &self,
        block: usize,
        drawn: &BTreeSet<usize>,
        tests: &mut BTreeMap<usize, UnfoldFrame>,
    ) -> Level {
        if !self.outline.is_framed(block) {
            return Level::new(block, Vec::new());
        }

        let mut title = self.wording.branch((self.body.0, block), drawn);
        if final_jump(self.outline, block).is_some() {
            title += &jump_suffix(&self.ways_out(block));
        }
        let (own, blocks) = (self.ids.frame(title), &self.outline.blocks);

        let before = tests.iter().filter(|(test, _)| blocks[**test].choice == blocks[block].choice);
        let frames = before.map(|(_, frame)| frame.clone()).chain([own.clone()]).collect();
        if matches!(blocks[block].kind, BlockKind::ElseIfTest(_)) {
            tests.insert(block, own);
        }
        Level::new(block, frames)
    }

    /// Returns the jumps by which a branch, or an iteration of a loop, can end.
    fn ways_out(&self, block: usize) -> Vec<(&Jump, &str)> {
        let is_inside = |inner: usize| self.outline.ancestors(inner).any(|around| around == block);
        let leaves = |jump: &&Jump| {
            is_inside(jump.block) && (jump.target == block || !is_inside(jump.target))
        };
        self.outline.jumps.iter().filter(leaves).map(|jump| (jump, self.left_scope(jump))).collect()
    }

    /// Names what a `return` leaves, if that is neither a node nor a frame; otherwise it is empty.
    fn left_scope(&self, jump: &Jump) -> &str {
        let target = &self.outline.blocks[jump.target];
        match jump.exit {
            Exit::Break | Exit::Continue => "",
            Exit::Return if jump.target == 0 => self.inlined_name.unwrap_or(""),
            Exit::Return if target.kind == BlockKind::Inline => "the async block",
            Exit::Return => "the closure",
        }
    }

    fn guard_frame(&self, mut titles: Vec<String>) -> Option<UnfoldFrame> {
        if titles.is_empty() {
            return None;
        }

        // An author may give several guards one label.
        titles.dedup();
        if self.is_draft && titles.len() > MAX_DRAFT_GUARDS {
            let omitted = titles.split_off(MAX_DRAFT_GUARDS - 1).len();
            titles.push(format!("and {omitted} more guards"));
        }
        Some(self.ids.frame(titles.join("\n")))
    }
}

/// Whether a guard lies in the branch of a later one that leaves in the same way, and so adds nothing.
fn is_implied(guard: &Guard<'_>, all: &[Guard<'_>]) -> bool {
    let later = all.iter().filter(|other| other.index > guard.index);
    let mut around = later.take_while(|other| other.blocks.first() == guard.blocks.first());

    // A jump of another kind between the two could be taken instead of the outer one.
    let is_same_exit = |other: &&Guard<'_>| leaves_alike(other, guard);
    around.by_ref().take_while(is_same_exit).any(|other| guard.blocks.starts_with(&other.blocks))
}

fn leaves_alike(one: &Guard<'_>, other: &Guard<'_>) -> bool {
    (one.jump.exit, one.jump.target) == (other.jump.exit, other.jump.target)
}
