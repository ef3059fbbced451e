//! The order in which the steps of an outline run, which differs from their order in the source
//! where a closure is involved.

use crate::outline::{BlockKind, Outline, StepKind};

/// A closure, and the call that it is passed to.
#[derive(Clone, Copy)]
pub struct Runner {
    pub closure: usize,
    pub call: usize,
}

impl Outline {
    /// Whether a block has a condition to show. Of the closures, fallbacks and error handlers have.
    pub fn is_framed(&self, block: usize) -> bool {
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

    /// Whether a step only makes a future: it calls an `async fn`, and does not await that.
    pub fn makes_future(&self, step: usize) -> bool {
        let step = &self.steps[step];
        step.context.is_async && !step.context.is_awaited
    }

    /// Whether a step of the block `body` is not called or awaited where it stands. The syntax does not say
    /// when such code runs, or on which task.
    pub fn is_deferred(&self, body: usize, step: usize) -> bool {
        let mut blocks = self.ancestors(self.steps[step].block).take_while(|block| *block != body);
        let is_lazy = |block: usize| {
            self.blocks[block].is_deferred || self.blocks[block].kind == BlockKind::FunctionArgument
        };
        self.makes_future(step) || blocks.any(is_lazy)
    }

    /// Whether a step lies in a closure of the block `body` that no frame stands for.
    pub fn is_in_plain_closure(&self, body: usize, step: usize) -> bool {
        let mut blocks = self.ancestors(self.steps[step].block).take_while(|block| *block != body);
        blocks.any(|block| {
            let is_spawned = self.blocks[self.blocks[block].parent].kind == BlockKind::Spawn;
            self.blocks[block].kind == BlockKind::Closure && !self.is_framed(block) && !is_spawned
        })
    }

    /// Whether a step lies in an async block of the block `body` that is not awaited where it stands, and that no
    /// frame stands for. A function that awaits nothing else only wraps its body in one.
    pub fn is_in_detached_future(&self, body: usize, step: usize) -> bool {
        let mut blocks = self.ancestors(self.steps[step].block).take_while(|block| *block != body);
        blocks.any(|index| {
            let block = &self.blocks[index];
            let parent = self.blocks[block.parent].kind;
            let has_frame =
                matches!(parent, BlockKind::Spawn | BlockKind::Join | BlockKind::Select);
            let mut outside =
                self.steps.iter().enumerate().filter(|(at, _)| !block.steps.contains(at));

            block.kind == BlockKind::Inline
                && block.is_deferred
                && !has_frame
                && outside.any(|(at, own)| own.context.is_awaited && !self.is_deferred(body, at))
        })
    }

    /// Returns the closures around a step that are passed to a function of the source, innermost first.
    pub fn runners(&self, step: usize) -> Vec<Runner> {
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
    pub fn execution_ranks(&self) -> Vec<usize> {
        let key = |step| {
            let mut chain: Vec<usize> =
                std::iter::successors(Some(step), |step| self.receiving_step(*step)).collect();
            chain.reverse();
            chain
        };
        let mut keys: Vec<(Vec<usize>, usize)> =
            (0..self.steps.len()).map(|step| (key(step), step)).collect();
        keys.sort();

        let mut ranks = vec![0; keys.len()];
        for (rank, (_, step)) in keys.iter().enumerate() {
            ranks[*step] = rank;
        }
        ranks
    }
}
