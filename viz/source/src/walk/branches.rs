//! `if`, `match` and loops: their types, and the blocks that they add to the outline.

use proc_macro2::{LineColumn, Span};
use syn::{Expr, ExprIf, ExprMatch, Pat, Stmt};

use super::pattern::merge_types;
use super::{Walker, line};
use crate::NameKind;
use crate::outline::{Block, BlockKind, Exit, NameId, TextRange};
use crate::ty::Ty;

impl Walker<'_, '_> {
    /// Walks an `if`; `is_else_if` says that it continues another one.
    pub(super) fn if_expr(&mut self, expr: &ExprIf, is_else_if: bool) -> Ty {
        let condition = TextRange::new(
            expr.if_token.span.end(),
            expr.then_branch.brace_token.span.open().start(),
        );
        let pattern = match &*expr.cond {
            Expr::Let(binding) => Some(&*binding.pat),
            _ => None,
        };
        self.scoped(|walker| {
            let mentions = walker.collected.mentions.len();
            walker.condition(&expr.cond);
            let block = Block {
                kind: if is_else_if {
                    BlockKind::ElseIf(condition)
                } else {
                    BlockKind::If(condition)
                },
                line: line(expr.if_token.span),
                variants: pattern.map(|_| walker.variants_since(mentions)).unwrap_or_default(),
                is_error_path: pattern.is_some_and(matches_error),
                exit: block_exit(&expr.then_branch),
                ..Block::default()
            };
            let (_, then) = walker.in_block(block, |walker| walker.block(&expr.then_branch));
            let otherwise = expr.else_branch.as_ref().map(|(token, branch)| match &**branch {
                Expr::If(next) if walker.depth < super::MAX_DEPTH => {
                    walker.depth += 1;
                    let ty = walker.if_expr(next, true);
                    walker.depth -= 1;
                    ty
                }
                branch => {
                    let kind = BlockKind::Else(condition);
                    let block = Block {
                        kind,
                        line: line(token.span),
                        exit: exit(branch),
                        ..Block::default()
                    };
                    walker.in_block(block, |walker| walker.expr(branch)).1
                }
            });
            branch_type(then, otherwise)
        })
    }

    /// Walks a `match`.
    pub(super) fn match_expr(&mut self, expr: &ExprMatch) -> Ty {
        let value = self.condition(&expr.expr);
        let mut result = Ty::Unknown;
        // syn is built without `Spanned`, so a pattern's text is what lies between the arms.
        let mut previous_end = Some(expr.brace_token.span.open().end());
        for arm in &expr.arms {
            let arrow = arm.fat_arrow_token.spans[0].start();
            let start = previous_end.unwrap_or(LineColumn { column: 0, ..arrow });
            let body = match &*arm.body {
                Expr::Block(body) => Some(&body.block),
                _ => None,
            };
            let closing = body.map(|body| body.brace_token.span.close());
            previous_end =
                arm.comma.as_ref().map(|comma| comma.spans[0]).or(closing).map(|end| end.end());
            if self.is_excluded(&arm.attrs) {
                continue;
            }
            let block = Block {
                kind: BlockKind::Arm(TextRange::new(start, arrow)),
                is_success_path: only_unwraps(&arm.pat),
                line: arrow.line as u32,
                is_error_path: matches_error(&arm.pat),
                exit: exit(&arm.body),
                ..Block::default()
            };
            let (_, ty) = self.in_block(block, |walker| {
                walker.under_conditions(&arm.attrs, |walker| {
                    walker.scoped(|walker| {
                        walker.bind_arm(&arm.pat, &value);
                        walker.expr(&arm.body)
                    })
                })
            });
            result = branch_type(result, Some(ty));
        }
        result
    }

    /// Walks the loop that starts with `keyword`. `advance` walks what runs before each iteration.
    pub(super) fn loop_body(
        &mut self,
        keyword: Span,
        body: &syn::Block,
        advance: impl FnOnce(&mut Self),
    ) {
        let header = TextRange::new(keyword.start(), body.brace_token.span.open().start());
        let block =
            Block { kind: BlockKind::Loop(header), line: line(keyword), ..Block::default() };
        self.in_block(block, |walker| {
            walker.scoped(|walker| {
                advance(walker);
                walker.block(body)
            })
        });
    }

    /// Walks the `else` block of a `let`.
    pub(super) fn let_else(&mut self, local: &syn::Local, keyword: Span, otherwise: &Expr) {
        let block = Block {
            kind: BlockKind::Else(TextRange::new(local.let_token.span.start(), keyword.start())),
            line: line(keyword),
            exit: exit(otherwise),
            ..Block::default()
        };
        self.in_block(block, |walker| walker.expr(otherwise));
    }

    /// Binds the pattern of the arm whose block is open, and records the variants that it matches.
    pub(super) fn bind_arm(&mut self, pattern: &Pat, value: &Ty) {
        let mentions = self.collected.mentions.len();
        self.bind(pattern, value);
        let (block, variants) = (self.recorder.block, self.variants_since(mentions));
        self.recorder.outline.blocks[block].variants = variants;
    }

    /// Walks an expression that decides a branch.
    pub(super) fn condition(&mut self, expr: &Expr) -> Ty {
        let outer = std::mem::replace(&mut self.recorder.context.decides, true);
        let ty = self.expr(expr);
        self.recorder.context.decides = outer;
        ty
    }

    /// Returns the variants that were mentioned since there were `mentions` mentions.
    fn variants_since(&self, mentions: usize) -> Vec<NameId> {
        let mentioned = self.collected.mentions[mentions..].iter().map(|mention| mention.to);
        mentioned.filter(|id| self.tables.names[*id].kind == NameKind::Variant).collect()
    }
}

/// Whether a pattern matches `Err(..)`, directly or inside `Some`, `Ok` or a binding.
fn matches_error(pattern: &Pat) -> bool {
    match pattern {
        Pat::TupleStruct(pattern) => {
            pattern.path.is_ident("Err") || pattern.elems.iter().any(matches_error)
        }
        Pat::Ident(pattern) => {
            pattern.subpat.as_ref().is_some_and(|(_, inner)| matches_error(inner))
        }
        Pat::Guard(pattern) => matches_error(&pattern.pat),
        Pat::Or(pattern) => pattern.cases.iter().all(matches_error),
        _ => false,
    }
}

/// Whether a pattern only takes a value out of `Ok`. Such an arm is the success path, as after `?`.
fn only_unwraps(pattern: &Pat) -> bool {
    fn only_binds(pattern: &Pat) -> bool {
        match pattern {
            Pat::Ident(binding) => !binding.ident.to_string().starts_with(char::is_uppercase),
            Pat::Tuple(tuple) => tuple.elems.iter().all(only_binds),
            Pat::Wild(_) | Pat::Rest(_) | Pat::Reference(_) => true,
            other => only_unwraps(other),
        }
    }
    matches!(pattern, Pat::TupleStruct(wrapper)
        if wrapper.path.is_ident("Ok") && wrapper.elems.iter().all(only_binds))
}

/// Returns the jump that a branch ends with.
fn exit(branch: &Expr) -> Option<Exit> {
    match branch {
        Expr::Return(_) => Some(Exit::Return),
        Expr::Break(_) => Some(Exit::Break),
        Expr::Continue(_) => Some(Exit::Continue),
        Expr::Block(body) if body.label.is_none() => block_exit(&body.block),
        _ => None,
    }
}

fn block_exit(block: &syn::Block) -> Option<Exit> {
    let Stmt::Expr(last, _) = block.stmts.last()? else { return None };
    exit(last)
}

/// Returns the type of a branching: that of the first branch whose type is known.
fn branch_type(first: Ty, second: Option<Ty>) -> Ty {
    match (first, second) {
        (Ty::Unknown, Some(second)) => second,
        // An empty list or `None` in one branch is less informative than the other branch.
        (first, Some(second)) => merge_types(&first, &second),
        (first, None) => first,
    }
}
