//! Walks the macros that wait for several operations at once: `select!` and `join!`.

use proc_macro2::{TokenStream, TokenTree};
use syn::parse::{ParseStream, Parser as _};
use syn::punctuated::Punctuated;
use syn::{Expr, Pat, Token};

use super::Walker;
use super::pattern::merge_types;
use crate::outline::{Block, BlockKind, TextRange};
use crate::ty::Ty;

struct Arm {
    /// The text before `=>`.
    head: TextRange,
    operation: Operation,
    body: Expr,
}

enum Operation {
    /// `pattern = future, if guard`.
    Await(Pat, Expr, Option<Box<Expr>>),
    /// `recv(channel) -> pattern`.
    Receive(Expr, Pat),
    /// `default`, `else`, `complete` or `send(channel, value) -> result`.
    Other(TokenStream),
}

fn operation(input: ParseStream<'_>) -> syn::Result<Operation> {
    let pattern = Pat::parse_multi_with_leading_vert;
    if input.peek(syn::Ident) && input.peek2(syn::token::Paren) && input.peek3(Token![->]) {
        let (_, channel) = (input.parse::<syn::Ident>()?, input.parse::<syn::ExprParen>()?);
        input.parse::<Token![->]>()?;
        return Ok(Operation::Receive(*channel.expr, pattern(input)?));
    }
    let (pattern, _, future) = (pattern(input)?, input.parse::<Token![=]>()?, input.parse()?);
    input.parse::<Option<Token![,]>>()?;
    let guard = input.parse::<Option<Token![if]>>()?.map(|_| input.parse()).transpose()?;
    Ok(Operation::Await(pattern, future, guard))
}

fn arms(input: ParseStream<'_>) -> syn::Result<Vec<Arm>> {
    // `biased;`
    if input.peek2(Token![;]) {
        input.parse::<TokenTree>()?;
        input.parse::<Token![;]>()?;
    }
    let mut arms = Vec::new();
    while !input.is_empty() {
        input.call(syn::Attribute::parse_outer)?;
        let (start, mut tokens) = (input.span().start(), TokenStream::new());
        while !input.peek(Token![=>]) {
            tokens.extend([input.parse::<TokenTree>()?]);
        }
        let head = TextRange::new(start, input.parse::<Token![=>]>()?.spans[0].start());
        let body = Expr::parse_with_earlier_boundary_rule(input)?;
        input.parse::<Option<Token![,]>>()?;
        let operation = operation.parse2(tokens.clone()).unwrap_or(Operation::Other(tokens));
        arms.push(Arm { head, operation, body });
    }
    Ok(arms)
}

impl Walker<'_, '_> {
    /// Walks the arms in `tokens`, and returns their type; `None` if they are not those of a `select!`.
    pub(super) fn select(&mut self, tokens: &TokenStream, line: u32) -> Option<Ty> {
        let arms = arms.parse2(tokens.clone()).ok()?;
        let block = Block { kind: BlockKind::Select, line, ..Block::default() };
        Some(self.in_block(block, |walker| walker.select_arms(arms)).1)
    }

    fn select_arms(&mut self, arms: Vec<Arm>) -> Ty {
        let choice = Some(self.recorder.outline.blocks.len());
        let mut result = Ty::Unknown;
        for Arm { head, operation, body } in arms {
            let line = head.start.0;
            let block = Block { kind: BlockKind::Arm(head), line, choice, ..Block::default() };
            let (_, ty) = self.in_block(block, |walker| {
                walker.scoped(|walker| {
                    walker.operation(&operation, line);
                    walker.expr(&body)
                })
            });
            result = merge_types(&result, &ty);
        }
        result
    }

    /// Walks the futures of `join!`, or of `try_join!` if `is_fallible`, and returns the macro's type.
    pub(super) fn join(
        &mut self,
        tokens: &TokenStream,
        is_fallible: bool,
        line: u32,
    ) -> Option<Ty> {
        let futures =
            Punctuated::<Expr, Token![,]>::parse_terminated.parse2(tokens.clone()).ok()?;

        let block = Block { kind: BlockKind::Join, line, ..Block::default() };
        let (_, outputs) = self.in_block(block, |walker| {
            let outputs = futures.iter().map(|future| {
                let future = walker.awaited_expr(future);
                let output = walker.awaited(&future, line);
                if is_fallible { output.argument(0) } else { output }
            });
            Ty::Tuple(outputs.collect())
        });
        Some(if is_fallible { Ty::foreign("Result", [outputs, Ty::Unknown]) } else { outputs })
    }

    fn operation(&mut self, operation: &Operation, line: u32) {
        match operation {
            Operation::Await(pattern, future, guard) => {
                guard.iter().for_each(|guard| drop(self.condition(guard)));
                let future = self.awaited_expr(future);
                let output = self.awaited(&future, line);
                self.bind_arm(pattern, (&output, &[]));
            }
            Operation::Receive(channel, pattern) => {
                let channel = self.expr(channel);
                self.receive_from(&channel);
                let item = self.unwrap_wrappers(&channel).argument(0);
                self.bind_arm(pattern, (&Ty::foreign("Result", [item, Ty::opaque()]), &[]));
            }
            Operation::Other(tokens) => {
                for token in tokens.clone() {
                    if let TokenTree::Group(arguments) = token {
                        self.walk_arguments(&arguments.stream(), "select", line);
                    }
                }
            }
        }
    }
}
