//! Records `return`, `break` and `continue`, each with the block that it leaves.

use super::Walker;
use crate::outline::{Block, EarlyExit, Exit, ExitKind, Jump};
use crate::ty::Ty;

/// A block that a jump can leave.
pub(super) struct JumpScope {
    kind: ScopeKind,
    block: usize,
    label: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ScopeKind {
    /// A closure or an async block, which `return` leaves.
    Closure,
    Loop,
    /// A block with a label, which only a `break` with that label leaves.
    Labelled,
}

impl Walker<'_, '_> {
    /// Runs `inner` with the open block as the target of the jumps that leave a `kind`.
    pub(super) fn in_jump_scope<T>(
        &mut self,
        kind: ScopeKind,
        label: Option<&syn::Label>,
        inner: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let label = label.map(|label| label.name.ident.to_string());
        self.recorder.jump_scopes.push(JumpScope { kind, block: self.recorder.block, label });
        let result = inner(self);
        self.recorder.jump_scopes.pop();
        result
    }

    /// Walks a block expression, which may have a label.
    pub(super) fn block_expr(&mut self, expr: &syn::ExprBlock) -> Ty {
        let Some(label) = &expr.label else { return self.block(&expr.block) };

        let (_, ty) = self.in_block(Block::default(), |walker| {
            walker
                .in_jump_scope(ScopeKind::Labelled, Some(label), |walker| walker.block(&expr.block))
        });
        ty
    }

    /// Runs `inner` for code that may not run, and has no block to say so. Its jumps are not recorded,
    /// because they would seem to end the open block.
    pub(super) fn without_own_jumps(&mut self, inner: impl FnOnce(&mut Self)) {
        let first = self.recorder.outline.jumps.len();
        let first_exit = self.recorder.outline.early_exits.len();
        inner(self);

        let block = self.recorder.block;
        let added = self.recorder.outline.jumps.split_off(first);
        self.recorder.outline.jumps.extend(added.into_iter().filter(|jump| jump.block != block));

        for exit in &mut self.recorder.outline.early_exits[first_exit..] {
            if exit.kind == ExitKind::Jump {
                exit.kind = ExitKind::Hidden;
            }
        }
    }

    /// Records that the function or the closure may return after the steps so far.
    pub(super) fn possible_return(&mut self, kind: ExitKind) {
        let recorder = &mut self.recorder;
        let closure = recorder.jump_scopes.iter().rfind(|scope| scope.kind == ScopeKind::Closure);
        let target = closure.map_or(0, |scope| scope.block);

        let (block, next_step) = (recorder.block, recorder.outline.steps.len());
        recorder.outline.early_exits.push(EarlyExit { kind, block, target, next_step });
    }

    /// Records a jump after the steps so far.
    pub(super) fn jump(&mut self, exit: Exit, label: Option<&syn::Lifetime>) {
        let label = label.map(|label| label.ident.to_string());
        let recorder = &mut self.recorder;
        let is_target = |scope: &&JumpScope| match (exit, &label) {
            (Exit::Return, _) => scope.kind == ScopeKind::Closure,
            (_, None) => scope.kind == ScopeKind::Loop,
            (_, Some(_)) => scope.label == label,
        };
        let target = recorder.jump_scopes.iter().rfind(is_target).map_or(0, |scope| scope.block);

        let next_step = recorder.outline.steps.len();
        let (block, condition) = (recorder.block, recorder.context.condition);
        recorder.outline.jumps.push(Jump { exit, label, block, target, next_step, condition });

        // The build decides on a jump under `cfg`.
        let kind = if condition.is_some() { ExitKind::Hidden } else { ExitKind::Jump };
        recorder.outline.early_exits.push(EarlyExit { kind, block, target, next_step });
    }
}
