//! Walks the expansion of a `macro_rules!` macro of the source in place of its invocation.
//!
//! The macro's own tokens take the position of its name, so their calls belong to the invoking line,
//! while the arguments keep their lines and conditions.

use proc_macro2::Span;
use syn::parse::Parser as _;

use super::Walker;
use crate::macro_rules::Invocation;
use crate::ty::Ty;

/// Maximum nesting of invocations.
const MAX_NESTING: usize = 16;
/// Tokens that the macros of one function may expand to, and those of all functions. Beyond that,
/// only the arguments of a macro and the paths that its body calls are read.
pub(super) const FUNCTION_BUDGET: usize = 50_000;
pub(crate) const TOTAL_BUDGET: usize = 5_000_000;

impl Walker<'_, '_> {
    /// Walks the expansion of the macro with this index, and returns its type; `None` if it cannot be
    /// expanded.
    pub(super) fn expand(&mut self, index: usize, call: &syn::Macro) -> Option<Ty> {
        if self.invocations.len() >= MAX_NESTING || self.collected.expanded_tokens > TOTAL_BUDGET {
            return None;
        }
        let (def, modules) = (&self.tables.macros[index], &self.tables.modules);
        let (span, before) = (call.path.segments.last()?.ident.span(), self.macro_budget);
        let crate_name = match modules[def.module].root {
            root if root == modules[self.module].root => "crate",
            root => &modules[root].path,
        };
        let mut invocation =
            Invocation { span: Some(span), crate_name, budget: &mut self.macro_budget };
        let tokens = def.rules.expand(&call.tokens, &mut invocation);
        self.collected.expanded_tokens += before - self.macro_budget;
        let statements = syn::Block::parse_within.parse2(tokens?).ok()?;
        self.invocations.push(span.start());
        // A macro may declare a variable whose name it is given.
        let ty = match statements.last() {
            Some(syn::Stmt::Local(_)) => self.statements(&statements),
            _ => self.scoped(|walker| walker.statements(&statements)),
        };
        self.invocations.pop();
        Some(ty)
    }

    /// Whether the token at `span` comes from the body of a macro.
    pub(super) fn is_expanded(&self, span: Span) -> bool {
        !self.invocations.is_empty() && self.invocations.contains(&span.start())
    }
}
