//! Calls that the syntax implies: `poll` of an awaited future, the wait for it, and `next` of a `for` loop.

use syn::{Expr, Member};

use super::{CallInfo, Walker, line};
use crate::collect::ident_text;
use crate::lookup::MethodResolution;
use crate::outline::{AWAIT, Boundary, ChannelLoop, StepContext, StepKind};
use crate::ty::Ty;
use crate::{CallKind, std_types};

/// The methods of `futures`, `tracing` and `Pin` that wrap a future, and wait for the same thing.
const ADAPTERS: [&str; 13] = [
    "map",
    "map_ok",
    "map_err",
    "err_into",
    "inspect",
    "inspect_err",
    "unwrap_or_else",
    "fuse",
    "boxed",
    "compat",
    "as_mut",
    "instrument",
    "in_current_span",
];

fn without_adapters(mut future: &Expr) -> &Expr {
    loop {
        future = match future {
            Expr::Paren(inner) => &inner.expr,
            Expr::Reference(inner) => &inner.expr,
            Expr::MethodCall(call) if ADAPTERS.iter().any(|name| call.method == name) => {
                &call.receiver
            }
            other => return other,
        };
    }
}

impl Walker<'_, '_> {
    /// Records a call of `method`, if the source implements `of_trait` for `ty`, and returns the
    /// method's return type.
    pub(super) fn implicit_call(
        &mut self,
        ty: &Ty,
        of_trait: &str,
        method: &str,
        line: u32,
    ) -> Option<Ty> {
        let ty @ Ty::Local(..) = self.unwrap_wrappers(ty) else { return None };
        let MethodResolution::Function(function, owner) =
            self.tables.method(self.module, &ty, method)
        else {
            return None;
        };
        if self.tables.public_functions[function].of_trait.as_deref() != Some(of_trait) {
            return None;
        }
        self.forget_last_call();
        self.record_call(
            function,
            CallInfo { line, kind: CallKind::Method, is_expanded: false },
            None,
            false,
        );
        Some(self.return_type(function, Some(&owner), &[]))
    }

    /// Adds a step for awaiting `future`, unless a call stands for that wait: the one that makes the future, or its
    /// `poll` in the source.
    pub(super) fn add_wait(&mut self, future: &Expr, ty: &Ty) {
        if matches!(self.unwrap_wrappers(ty), Ty::Local(..)) {
            return;
        }

        let (receiver, at) = match without_adapters(future) {
            Expr::Path(path) => match path.path.get_ident() {
                Some(name) => (ident_text(name).to_string(), name.span()),
                None => return,
            },
            Expr::Field(field) => match &field.member {
                Member::Named(name) => (ident_text(name).to_string(), name.span()),
                Member::Unnamed(index) => (index.index.to_string(), index.span),
            },
            // The call that starts a task does not say that its caller waits for it.
            Expr::Call(call) if ty.is_named("JoinHandle") => {
                ("task".to_owned(), call.paren_token.span.close())
            }
            _ => return,
        };

        // The steps of an async block in a variable are drawn themselves.
        if self.recorder.closure_variables.iter().any(|(name, _)| **name == receiver)
            && !ty.is_named("JoinHandle")
        {
            return;
        }

        let boundary = Boundary {
            receiver: Some(receiver.clone()),
            name: AWAIT.to_owned(),
            is_method: true,
            ..Boundary::default()
        };
        let context = StepContext { passes_input: true, ..StepContext::default() };
        self.step(StepKind::Boundary(Box::new(boundary)), line(at), context);
        if let Some(step) = self.recorder.outline.steps.last_mut() {
            step.receiver = Some(receiver);
        }
    }

    /// Records that a value of type `future` is awaited, and returns its output.
    pub(super) fn awaited(&mut self, future: &Ty, line: u32) -> Ty {
        self.recorder.outline.awaits = true;
        // The methods of tokio's locks are typed as those of std. The locked value is not polled.
        if future.is_named(std_types::LOCK_RESULT) {
            return future.clone();
        }

        let future =
            self.implicit_call(future, "IntoFuture", "into_future", line).unwrap_or(future.clone());
        if let Some(poll) = self.implicit_call(&future, "Future", "poll", line) {
            return poll.argument(0);
        }
        match self.as_external(&self.unwrap_wrappers(&future)) {
            Ty::Foreign(name, args) if &*name == "Future" => {
                args.first().cloned().unwrap_or(Ty::Unknown)
            }
            ty @ Ty::Foreign(..) if ty.is_named("JoinHandle") || ty.is_named("Receiver") => {
                Ty::foreign("Result", [ty.argument(0), Ty::opaque()])
            }
            Ty::Local(..) => Ty::Unknown,
            _ => future,
        }
    }

    /// Records that a value of type `iterable` is iterated over, and returns its iterator.
    pub(super) fn iterated(&mut self, iterable: &Ty, line: u32) -> Ty {
        self.receive_from(iterable);
        if let Some(item) = self.channel_item(iterable) {
            let block = self.recorder.block;
            self.recorder.outline.channel_loops.push(ChannelLoop { block, item });
        }

        self.implicit_call(iterable, "IntoIterator", "into_iter", line).unwrap_or(iterable.clone())
    }

    /// Records that a loop advances `iterator`, and returns the type of its items.
    pub(super) fn next_item(&mut self, iterator: &Ty, line: u32) -> Ty {
        match self.implicit_call(iterator, "Iterator", "next", line) {
            Some(next) => next.argument(0),
            None => std_types::item_type(&self.as_external(iterator)),
        }
    }
}
