//! Lazy arguments: the closures, tasks and functions that run only once their receiving call has begun.

use super::Walker;
use crate::CallKind;
use crate::keywords::FALLBACKS;
use crate::outline::{Block, BlockKind, Outline, StepKind};
use crate::ty::Ty;

impl Outline {
    /// Marks the fallback among the lazy arguments of an external `method`, if it takes one.
    pub(super) fn mark_fallback(&mut self, method: &str, lazy_arguments: &[usize]) {
        let arity = if method == "map_or_else" { 2 } else { 1 };
        if lazy_arguments.len() == arity {
            self.blocks[lazy_arguments[0]].fallback_of =
                FALLBACKS.into_iter().find(|known| *known == method);
        }
    }
}

impl Walker<'_, '_> {
    /// Walks an argument that is a path. If it names a function, its steps get their own block.
    pub(super) fn path_argument(&mut self, path: &syn::ExprPath) -> Ty {
        let first = self.recorder.outline.steps.len();
        let ty = self.path_value(path, CallKind::Callback);

        let outline = &mut self.recorder.outline;
        let is_function = outline.steps.get(first).is_some_and(|step| match &step.kind {
            StepKind::Call { .. } => true,
            StepKind::Boundary(boundary) => !boundary.name.starts_with(char::is_uppercase),
            _ => false,
        });
        if !is_function {
            return ty;
        }

        for step in &mut outline.steps[first..] {
            step.block = outline.blocks.len();
        }
        outline.blocks.push(Block {
            parent: self.recorder.block,
            kind: BlockKind::FunctionArgument,
            steps: first..outline.steps.len(),
            line: outline.steps[first].line,
            ..Block::default()
        });
        ty
    }

    /// Returns the blocks of the lazy arguments that were just evaluated, in source order. `first_block`
    /// is the number of blocks before the arguments, and `closures` are the closures among them.
    pub(super) fn lazy_arguments(&self, first_block: usize, closures: &[usize]) -> Vec<usize> {
        let blocks = &self.recorder.outline.blocks;

        // A variable that an async block initializes may hold only its output, as after `join!`.
        let mut lazy = closures.to_vec();
        lazy.retain(|block| *block >= first_block || blocks[*block].kind != BlockKind::Inline);

        for (index, block) in blocks.iter().enumerate().skip(first_block) {
            if matches!(block.kind, BlockKind::FunctionArgument | BlockKind::Spawn) {
                lazy.push(index);
            }
        }
        lazy.retain(|block| blocks[*block].receiving_step.is_none());
        lazy.sort_unstable();
        lazy
    }
}
