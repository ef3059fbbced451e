//! The conditions under which a step runs, and the order in which steps do.

use raftlens_model::sorting::Order as _;

use super::comments::{else_title, without_self};
use super::hand_offs::Site;
use super::program::Program;
use crate::input::from_source::outline::{BlockKind, Exit, Outline, StepKind};

impl Program<'_> {
    /// Returns the condition of a branch, or the header of a loop.
    pub(super) fn condition(&self, (function, block): Site) -> String {
        if let Some(method) = self.outline(function).blocks[block].fallback_of {
            return format!("fallback of {method}");
        }

        let text = self.text(&self.model.graph.functions[function].file);
        let code = |range| without_self(&text.code(range));
        match self.outline(function).blocks[block].kind {
            BlockKind::If(range) => format!("if {}", code(range)),
            BlockKind::ElseIf(range) => format!("else if {}", code(range)),
            BlockKind::Else(range) => else_title(&code(range)),
            BlockKind::Arm(range) => format!("{} =>", code(range)),
            BlockKind::Loop(range) => code(range),
            BlockKind::Spawn => "spawned task".to_owned(),
            BlockKind::Inline
            | BlockKind::Closure
            | BlockKind::FunctionArgument
            | BlockKind::Callback => "on error".to_owned(),
        }
    }

    /// Returns the condition of a branch, followed by its jump if it is a guard.
    pub(super) fn branch_title(&self, site: Site) -> String {
        let suffix = match self.outline(site.0).blocks[site.1].exit {
            Some(Exit::Return) => " · returns",
            Some(Exit::Break) => " · breaks",
            Some(Exit::Continue) => " · continues",
            None => "",
        };
        self.condition(site) + suffix
    }

    /// Returns the innermost guard between a body and one of its steps.
    pub(super) fn guard(&self, body: Site, step: usize) -> Option<Site> {
        let blocks = &self.outline(body.0).blocks;
        self.branches(body, step).into_iter().rfind(|(_, block)| blocks[*block].exit.is_some())
    }

    /// Returns the branches and loops between a body and one of its steps, outermost first.
    pub(super) fn branches(&self, (function, body): Site, step: usize) -> Vec<Site> {
        let outline = self.outline(function);
        let mut branches = Vec::new();
        for block in outline.ancestors(outline.steps[step].block).take_while(|block| *block != body)
        {
            if outline.is_framed(block) {
                branches.push((function, block));
            }
        }
        branches.reverse();
        branches
    }
}

/// A closure, and the call that it is passed to.
#[derive(Clone, Copy)]
pub(super) struct Runner {
    pub(super) closure: usize,
    pub(super) call: usize,
}

impl Outline {
    /// Whether a block has a condition to show. Of the closures, fallbacks and error handlers have.
    fn is_framed(&self, block: usize) -> bool {
        let parent = &self.blocks[self.blocks[block].parent];
        match self.blocks[block].kind {
            _ if self.blocks[block].fallback_of.is_some() => true,
            BlockKind::Inline | BlockKind::Callback => false,
            BlockKind::Closure | BlockKind::FunctionArgument => {
                parent.kind == BlockKind::Inline && parent.is_error_path
            }
            _ => true,
        }
    }

    /// Whether a step lies in a closure of the block `body` that no frame stands for.
    pub(super) fn is_in_plain_closure(&self, body: usize, step: usize) -> bool {
        let mut blocks = self.ancestors(self.steps[step].block).take_while(|block| *block != body);
        blocks.any(|block| {
            let is_spawned = self.blocks[self.blocks[block].parent].kind == BlockKind::Spawn;
            self.blocks[block].kind == BlockKind::Closure && !self.is_framed(block) && !is_spawned
        })
    }

    /// Returns the closures around a step that are passed to a function of the source, innermost first.
    pub(super) fn runners(&self, step: usize) -> Vec<Runner> {
        let runner = |closure: usize| {
            let block = &self.blocks[closure];
            let callee = block.passed_to.filter(|_| block.kind == BlockKind::Closure)?;
            let is_call = |at: &usize| matches!(self.steps[*at].kind, StepKind::Call { to, .. } if to == callee);
            Some(Runner { closure, call: (block.steps.end..self.steps.len()).find(is_call)? })
        };
        self.ancestors(self.steps[step].block).filter_map(runner).collect()
    }

    /// Returns the call that receives the innermost lazy argument around a step.
    fn receiving_step(&self, step: usize) -> Option<usize> {
        let mut blocks = self.ancestors(self.steps[step].block);
        blocks.find_map(|block| self.blocks[block].receiving_step).filter(|call| *call > step)
    }

    /// Returns the rank of each step in the order of execution. A closure is evaluated before the call
    /// that takes it, but runs after that call has begun.
    pub(super) fn execution_ranks(&self) -> Vec<usize> {
        let key = |step| {
            let mut chain: Vec<usize> =
                std::iter::successors(Some(step), |step| self.receiving_step(*step)).collect();
            chain.reverse();
            chain
        };
        let mut keys: Vec<(Vec<usize>, usize)> =
            (0..self.steps.len()).map(|step| (key(step), step)).collect();
        keys.order();

        let mut ranks = vec![0; keys.len()];
        for (rank, (_, step)) in keys.iter().enumerate() {
            ranks[*step] = rank;
        }
        ranks
    }
}
