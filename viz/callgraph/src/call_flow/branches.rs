//! The conditions under which a step runs: the branches around it, and the jumps that skip it.

use raftlens_source::internal::outline::{BlockKind, Jump, Outline, TextRange};

use super::comments::{negation, without_block_comments, without_self};
use super::hand_offs::Site;
use super::program::Program;
use super::wording::jump_suffix;

impl Program<'_> {
    /// Returns the code in a range of a function's file, on one line.
    pub(super) fn code_in(&self, function: usize, range: TextRange) -> String {
        let code = self.text(&self.model.graph.functions[function].file).code(range);
        without_self(&without_block_comments(&code))
    }

    /// Returns the code that a block depends on: a condition, a pattern or the header of a loop.
    pub(super) fn code(&self, (function, block): Site) -> Option<String> {
        match self.outline(function).blocks[block].kind {
            BlockKind::If(range)
            | BlockKind::ElseIf(range)
            | BlockKind::ElseIfTest(range)
            | BlockKind::Else(range)
            | BlockKind::ArmTest(range)
            | BlockKind::Arm(range)
            | BlockKind::Loop(range) => Some(self.code_in(function, range)),
            _ => None,
        }
    }

    /// Returns the condition of a branch, or the header of a loop. Snapshots store this text.
    pub(super) fn condition(&self, site: Site) -> String {
        let block = &self.outline(site.0).blocks[site.1];
        if let Some(method) = block.fallback_of {
            return format!("fallback of {method}");
        }

        let code = self.code(site).unwrap_or_default();
        match block.kind {
            BlockKind::If(_) => format!("if {code}"),
            BlockKind::ElseIf(_) => format!("else if {code}"),
            BlockKind::Else(_) | BlockKind::ElseIfTest(_) => format!("else, {}", negation(&code)),
            BlockKind::Arm(_) | BlockKind::ArmTest(_) => format!("{code} =>"),
            BlockKind::Loop(_) => code,
            BlockKind::Spawn => "spawned task".to_owned(),
            BlockKind::Select => "select!: concurrent, the first ready arm wins".to_owned(),
            BlockKind::Join => "join!: concurrent, in any order".to_owned(),
            BlockKind::Inline
            | BlockKind::Closure
            | BlockKind::FunctionArgument
            | BlockKind::Callback => "on error".to_owned(),
        }
    }

    /// Returns the condition of a branch, followed by its jump if it is a guard.
    pub(super) fn branch_title(&self, site: Site) -> String {
        let jump = final_jump(self.outline(site.0), site.1);
        self.condition(site) + &jump.map(|jump| jump_suffix(&[(jump, "")])).unwrap_or_default()
    }

    /// Returns the branches and loops between a body and one of its steps, outermost first.
    pub(super) fn branches(&self, (function, body): Site, step: usize) -> Vec<Site> {
        let outline = self.outline(function);
        let blocks = blocks_around(outline, body, outline.steps[step].block).into_iter();
        blocks.filter(|block| outline.is_framed(*block)).map(|block| (function, block)).collect()
    }
}

/// Returns the jump that ends a branch or the body of a loop.
pub(super) fn final_jump(outline: &Outline, block: usize) -> Option<&Jump> {
    if outline.blocks[block].kind == BlockKind::Closure {
        return None;
    }
    outline.jumps.iter().find(|jump| jump.block == block)
}

/// Returns `block` and the blocks around it that lie inside `body`, outermost first.
pub(super) fn blocks_around(outline: &Outline, body: usize, block: usize) -> Vec<usize> {
    let mut blocks: Vec<usize> =
        outline.ancestors(block).take_while(|block| *block != body).collect();
    blocks.reverse();
    blocks
}

/// A jump that may skip a step.
pub(super) struct Guard<'a> {
    /// Its index among the jumps of the function.
    pub(super) index: usize,
    pub(super) jump: &'a Jump,
    /// The number of blocks that lie around both the jump and the step.
    pub(super) depth: usize,
    /// The blocks that lie around the jump alone, outermost first.
    pub(super) blocks: Vec<usize>,
}

/// Returns the jumps in `body` that may skip a step, which lies in the blocks `path`.
pub(super) fn guards<'a>(
    outline: &'a Outline,
    body: usize,
    step: usize,
    path: &[usize],
) -> Vec<Guard<'a>> {
    let mut guards = Vec::new();
    let earlier = outline.jumps.iter().enumerate().take_while(|(_, jump)| jump.next_step <= step);
    for (index, jump) in earlier {
        // A branch in the body of a macro has no text, so its jump has no condition to show.
        let is_left = jump.target == body || path.contains(&jump.target);
        if !is_left || !(jump.block == body || outline.is_framed(jump.block)) {
            continue;
        }

        let around = blocks_around(outline, body, jump.block);
        let depth = around.iter().zip(path).take_while(|(a, b)| a == b).count();

        // A jump in one branch of an `if` or `match` does not skip the others.
        let choice = around.get(depth).and_then(|block| outline.blocks[*block].choice);
        let own_choice = path.get(depth).and_then(|block| outline.blocks[*block].choice);
        if choice.is_none() || choice != own_choice {
            guards.push(Guard { index, jump, depth, blocks: around[depth..].to_vec() });
        }
    }
    guards
}
