//! Walks assignments and binary operators, and records the operands that `&&` and `||` may skip.

use proc_macro2::Span;
use syn::{BinOp, Expr, ExprAssign, ExprBinary, UnOp};

use super::{Walker, path_span};
use crate::collect::ident_text;
use crate::data_flow::Access;
use crate::outline::{ShortCircuit, TextRange};
use crate::ty::Ty;

impl Walker<'_, '_> {
    /// `place = value`.
    pub(super) fn assignment(&mut self, expr: &ExprAssign) -> Ty {
        let (pending, mark) = (self.recorder.closures.len(), self.value_mark());
        let right = self.expr(&expr.right);
        if let Expr::Path(path) = &*expr.left
            && let Some(name) = path.path.get_ident().map(ident_text)
        {
            self.refine_variable(&name, &right);
            self.store_variable(&name, mark);
        }

        let (slots, assigned) = (self.recorder.outline.slots.len(), self.value_mark());
        let (_, field) = self.changed_place(&expr.left, Access::Write);
        if let Some(slot) = self.recorder.outline.slots[slots..].last().copied() {
            self.store_closures(pending, Some(slot));
        }

        self.drop_values(assigned);
        self.consume_values(mark, field.map_or(0..0, |step| step..step + 1));
        self.drop_values(mark);
        Ty::opaque()
    }

    /// `left + right`, `left += right`, `left && right` and so on.
    pub(super) fn binary(&mut self, expr: &ExprBinary) -> Ty {
        use BinOp::{And, Eq, Ge, Gt, Le, Lt, Ne, Or};

        let left = match is_compound_assignment(&expr.op) {
            true => self.changed_place(&expr.left, Access::Write).0,
            false => self.expr(&expr.left),
        };

        let operator = match &expr.op {
            And(token) => Some(("&&", token.spans[0])),
            Or(token) => Some(("||", token.spans[0])),
            _ => None,
        };
        let (outer, first) =
            (self.recorder.context.short_circuit, self.recorder.outline.steps.len());
        self.recorder.context.short_circuit = operator.map(|(text, _)| text).or(outer);
        let mut right = Ty::Unknown;
        self.without_own_jumps(|walker| right = walker.expr(&expr.right));
        self.recorder.context.short_circuit = outer;

        let steps = first..self.recorder.outline.steps.len();
        if let Some((operator, end)) = operator.filter(|_| !steps.is_empty())
            && let Some(start) = first_token(&expr.left).filter(|start| start.start() < end.start())
        {
            let left = TextRange::new(start.start(), end.start());
            self.recorder.outline.short_circuits.push(ShortCircuit { operator, left, steps });
        }

        match expr.op {
            And(_) | Eq(_) | Ge(_) | Gt(_) | Le(_) | Lt(_) | Ne(_) | Or(_) => {
                Ty::foreign("bool", [])
            }
            _ => match self.tables.assoc(&left, "Output", 0) {
                // The source may implement the operator for an external type, as in `2.0 * vector`.
                Ty::Assoc(..) if left.is_opaque() && matches!(right, Ty::Local(..)) => {
                    Ty::guessed()
                }
                Ty::Assoc(..) => left,
                output => output,
            },
        }
    }
}

fn is_compound_assignment(operator: &BinOp) -> bool {
    matches!(
        operator,
        BinOp::AddAssign(_)
            | BinOp::SubAssign(_)
            | BinOp::MulAssign(_)
            | BinOp::DivAssign(_)
            | BinOp::RemAssign(_)
            | BinOp::BitXorAssign(_)
            | BinOp::BitAndAssign(_)
            | BinOp::BitOrAssign(_)
            | BinOp::ShlAssign(_)
            | BinOp::ShrAssign(_)
    )
}

/// Returns the first token of a condition. syn is built without `Spanned`, which would do this.
fn first_token(mut expr: &Expr) -> Option<Span> {
    loop {
        expr = match expr {
            Expr::Await(inner) => &inner.base,
            Expr::Binary(inner) => &inner.left,
            Expr::Call(inner) => &inner.func,
            Expr::Cast(inner) => &inner.expr,
            Expr::Field(inner) => &inner.base,
            Expr::Index(inner) => &inner.expr,
            Expr::MethodCall(inner) => &inner.receiver,
            Expr::Try(inner) => &inner.expr,
            Expr::Let(binding) => return Some(binding.let_token.span),
            Expr::Lit(literal) => return Some(literal.lit.span()),
            Expr::Macro(call) => return Some(path_span(&call.mac.path)),
            Expr::Paren(inner) => return Some(inner.paren_token.span.open()),
            Expr::Path(path) if path.qself.is_none() => return Some(path_span(&path.path)),
            Expr::Reference(inner) => return Some(inner.and_token.span),
            Expr::Unary(syn::ExprUnary { op: UnOp::Not(token), .. }) => return Some(token.span),
            Expr::Unary(syn::ExprUnary { op: UnOp::Deref(token), .. }) => return Some(token.span),
            _ => return None,
        };
    }
}
