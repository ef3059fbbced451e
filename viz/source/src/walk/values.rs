//! Follows values through the expressions and the local variables of one body, and records the uses of
//! fields.
//!
//! These are def-use chains, found in one pass over the syntax. Each expression leaves its origins on a
//! stack, a call takes those of its operands and leaves itself, and a variable keeps those of its
//! initializer. What passes through a reference, a closure or a later iteration of a loop is not followed.

use std::ops::Range;
use std::sync::Arc;

use syn::{Expr, Lit, Pat};

use super::Walker;
use super::branches::matches_error;
use crate::data_flow::{Access, Flag, Flow, Input, Origin};
use crate::outline::{NameId, StepContext, StepKind};
use crate::ty::Ty;

/// Most origins of one variable. Repeated joins could otherwise double them with each statement.
const MAX_ORIGINS: usize = 16;

/// One origin of an evaluated expression.
#[derive(Clone)]
pub(super) struct Value {
    origin: Origin,
    variable: Option<Arc<str>>,
    input: Input,
}

/// What a variable holds.
#[derive(Default)]
struct ValueBinding {
    /// The block that declares it.
    block: usize,
    origins: Vec<Origin>,
}

/// The state of the pass over one body.
#[derive(Default)]
pub(super) struct Values {
    /// The origins of the operands that were evaluated and not yet used.
    stack: Vec<Value>,
    /// For each variable of the walker, by position.
    bindings: Vec<ValueBinding>,
    /// The literal Booleans among the arguments of the latest call.
    flags: Vec<(usize, bool)>,
    /// The number of steps after the arguments of the latest call; later ones are that call's own.
    arguments_end: usize,
}

impl Walker<'_, '_> {
    /// Returns the height of the stack, from which the origins of the next expression will lie.
    pub(super) fn value_mark(&self) -> usize {
        self.values.stack.len()
    }

    /// Forgets the origins above `mark`.
    pub(super) fn drop_values(&mut self, mark: usize) {
        self.values.stack.truncate(mark);
    }

    /// Removes the origins above `mark`, and returns them.
    pub(super) fn take_origins(&mut self, mark: usize) -> Vec<Origin> {
        self.values.stack.drain(mark..).map(|value| value.origin).take(MAX_ORIGINS).collect()
    }

    /// Says where the next step takes the values above `mark`.
    pub(super) fn set_input(&mut self, mark: usize, input: Input) {
        self.values.stack[mark..].iter_mut().for_each(|value| value.input = input);
    }

    /// Declares the variable that was just added, without any origin.
    pub(super) fn declare_variable(&mut self) {
        let bindings = &mut self.values.bindings;
        bindings.resize_with(self.variables.len() - 1, ValueBinding::default);
        bindings.push(ValueBinding { block: self.recorder.block, origins: Vec::new() });
    }

    /// Binds a pattern to a value of type `ty` that comes from `origins`.
    pub(super) fn bind_value(&mut self, pattern: &Pat, ty: &Ty, origins: &[Origin]) {
        let first = self.variables.len();
        self.bind(pattern, ty);

        // In `let (a, b) = (f(), g())`, nothing here says which part comes from which call.
        if origins.len() > 1 && has_parts(pattern) {
            return;
        }

        // An error is not the value that a call is made for, and would join most calls to their handler.
        if matches_error(pattern) {
            return;
        }

        let bindings = self.values.bindings.iter_mut().take(self.variables.len()).skip(first);
        bindings.for_each(|binding| binding.origins = origins.to_vec());
    }

    /// Puts the origins of a variable on the stack.
    pub(super) fn load_variable(&mut self, name: &str) {
        let Some(binding) = self.position_of(name).and_then(|at| self.values.bindings.get(at))
        else {
            return;
        };

        // Most variables have no origin, or are parameters, and need no name.
        let is_result = |origin: &Origin| matches!(origin, Origin::Steps(_));
        let variable = binding.origins.iter().any(is_result).then(|| Arc::from(name));
        self.values.stack.extend(binding.origins.iter().map(|origin| Value {
            origin: origin.clone(),
            variable: variable.clone(),
            input: Input::Operand,
        }));
    }

    /// Assigns the values above `mark` to a variable.
    pub(super) fn store_variable(&mut self, name: &str, mark: usize) {
        let origins = self.take_origins(mark);
        let Some(binding) = self.position_of(name).and_then(|at| self.values.bindings.get_mut(at))
        else {
            return;
        };

        // After an assignment in a branch, the variable may still have its old value.
        if binding.block == self.recorder.block {
            binding.origins.clear();
        }
        binding.origins.extend(origins);
        binding.origins.dedup();
        binding.origins.truncate(MAX_ORIGINS);
    }

    fn position_of(&self, name: &str) -> Option<usize> {
        self.variables.iter().rposition(|(known, _)| &**known == name)
    }

    /// Marks the end of the arguments of a call, and notes its literal Booleans.
    pub(super) fn end_arguments<'e>(&mut self, args: impl DoubleEndedIterator<Item = &'e Expr>) {
        self.values.arguments_end = self.recorder.outline.steps.len();
        self.values.flags.clear();

        for (argument, expr) in args.rev().enumerate() {
            if let Expr::Lit(syn::ExprLit { lit: Lit::Bool(flag), .. }) = expr {
                self.values.flags.push((argument, flag.value));
            }
        }
    }

    /// Walks a call with `walk`, and gives it the values of its operands.
    pub(super) fn with_operands(&mut self, walk: impl FnOnce(&mut Self) -> Ty) -> Ty {
        let mark = self.value_mark();
        let ty = walk(self);

        let call = self.own_steps();
        let flags = self.values.flags.drain(..).filter(|_| !call.is_empty());
        let flags = flags.map(|(argument, value)| Flag { call: call.clone(), argument, value });
        self.recorder.outline.flags.extend(flags);

        self.consume_values(mark, call);
        ty
    }

    /// Returns the steps of the call that was just walked.
    pub(super) fn own_steps(&self) -> Range<usize> {
        self.values.arguments_end..self.recorder.outline.steps.len()
    }

    /// Passes the values above `mark` to `steps`, whose result replaces them. `Some(value)` has no step,
    /// and so keeps its origins.
    pub(super) fn consume_values(&mut self, mark: usize, steps: Range<usize>) {
        if steps.is_empty() {
            return;
        }

        for Value { origin, variable, input } in self.values.stack.drain(mark..) {
            if matches!(origin, Origin::Steps(_)) || matches!(input, Input::Field(_)) {
                let flow = Flow { from: origin, variable, to: steps.clone(), input };
                self.recorder.outline.flows.push(flow);
            }
        }
        let result = Value { origin: Origin::Steps(steps), variable: None, input: Input::Operand };
        self.values.stack.push(result);
    }

    /// Adds the step that reads a field.
    pub(super) fn field_step(&mut self, id: NameId, line: u32) {
        self.step(StepKind::Field { id, access: Access::Read }, line, StepContext::default());
    }

    /// Returns the step of the field that `expr` ends with, if `expr` was just walked from step `first` on.
    pub(super) fn last_field(&self, expr: &Expr, first: usize) -> Option<usize> {
        let steps = &self.recorder.outline.steps;
        let last = steps.len().checked_sub(1).filter(|last| *last >= first)?;

        (steps[last].is_field() && is_place(expr)).then_some(last)
    }

    pub(super) fn set_access(&mut self, step: usize, new: Access) {
        if let StepKind::Field { access, .. } = &mut self.recorder.outline.steps[step].kind {
            *access = new;
        }
    }

    /// Walks a place that is assigned or borrowed mutably. Returns its type, and the step of its field.
    pub(super) fn changed_place(&mut self, place: &Expr, access: Access) -> (Ty, Option<usize>) {
        // In `self.slots[self.next] = x`, only `slots` is written.
        if let Expr::Index(element) = place
            && let Expr::Field(_) = &*element.expr
        {
            let (base, step) = self.changed_place(&element.expr, access);
            let index = self.index_operand(&element.index);
            return (self.indexed(&base, &index), step);
        }

        let first = self.recorder.outline.steps.len();
        let ty = self.expr(place);
        let Some(last) = self.last_field(place, first) else { return (ty, None) };

        // A write of `self.stats.count` also changes `stats`.
        let steps = &self.recorder.outline.steps;
        let is_field = |step: &usize| steps[*step].is_field();
        let chain = (first..=last).rev().take(field_depth(place)).take_while(is_field).count();
        for step in last + 1 - chain.max(1)..=last {
            self.set_access(step, access);
        }
        (ty, Some(last))
    }

    /// Walks the index of `a[i]`, whose value is no part of the element.
    pub(super) fn index_operand(&mut self, index: &Expr) -> Ty {
        let mark = self.value_mark();
        let ty = self.expr(index);
        self.drop_values(mark);
        ty
    }
}

/// Whether an expression is a field, or what a field points to.
fn is_place(mut expr: &Expr) -> bool {
    while let Expr::Paren(syn::ExprParen { expr: inner, .. })
    | Expr::Unary(syn::ExprUnary { expr: inner, .. }) = expr
    {
        expr = inner;
    }
    matches!(expr, Expr::Field(_))
}

/// Returns the number of fields that an expression ends with: two for `a().b.c`.
fn field_depth(expr: &Expr) -> usize {
    let fields = std::iter::successors(Some(expr), |expr| match expr {
        Expr::Field(field) => Some(&*field.base),
        _ => None,
    });
    fields.count() - 1
}

/// Whether a pattern takes a tuple or a list apart.
fn has_parts(pattern: &Pat) -> bool {
    match pattern {
        Pat::Tuple(_) | Pat::Slice(_) => true,
        Pat::Type(inner) => has_parts(&inner.pat),
        Pat::Guard(inner) => has_parts(&inner.pat),
        Pat::Or(cases) => cases.cases.iter().any(has_parts),
        Pat::TupleStruct(wrapper) => wrapper.elems.iter().any(has_parts),
        _ => false,
    }
}
