//! Walks expressions and statements, recording calls and inferring types.

use std::rc::Rc;

use syn::{Block, Expr, Member, Stmt, UnOp};

use super::pattern::{merge_types, unknown_part};
use super::{MAX_DEPTH, Walker, line, path_line};
use crate::CallKind;
use crate::cfg;
use crate::collect::ident_text;
use crate::data_flow::{Access, Input, Origin};
use crate::outline::{BlockKind, Exit, ExitKind};
use crate::std_types;
use crate::ty::{Signature, Substitutions, Ty, unify};

impl Walker<'_, '_> {
    /// Walks a block in its own scope; its type is that of its last expression.
    pub(super) fn block(&mut self, block: &Block) -> Ty {
        self.scoped(|walker| walker.statements(&block.stmts))
    }

    pub(super) fn statements(&mut self, statements: &[Stmt]) -> Ty {
        let mut last = Ty::Tuple(Rc::new([]));
        let outer = self.value_mark();
        for statement in statements {
            // An `if` or a `match` without a semicolon has a value only as the last statement.
            self.drop_values(outer);
            let pending = self.recorder.closures.len();
            let attributes = cfg::statement_attributes(statement);
            if self.is_excluded(attributes) {
                continue;
            }
            self.recorder.context.statement += 1;
            last = self.under_conditions(attributes, |walker| walker.statement(statement));
            if !matches!(statement, Stmt::Expr(_, None)) {
                self.recorder.closures.truncate(pending);
                self.drop_values(outer);
            }
        }
        last
    }

    fn statement(&mut self, statement: &Stmt) -> Ty {
        match statement {
            Stmt::Local(local) => {
                let pending = self.recorder.closures.len();
                let (mut found, mut origins) = (Ty::Unknown, Vec::new());
                if let Some(init) = &local.init {
                    (found, origins) = self.value(&init.expr);
                    if let Some((keyword, otherwise)) = &init.diverge {
                        self.let_else(local, keyword.span, otherwise);
                    }
                }
                let bound = self.variables.len();
                self.bind_value(&local.pat, &found, &origins);
                let closure = self.recorder.closures.get(pending).copied();
                if let (Some(closure), Some((name, _))) = (closure, self.variables.get(bound)) {
                    self.recorder.closure_variables.push((name.clone(), closure));
                }
            }
            Stmt::Item(_) => {}
            Stmt::Expr(expr, None) => return self.expr(expr),
            // A branch that ends like this has the type of the other branches.
            Stmt::Expr(expr @ (Expr::Return(_) | Expr::Break(_) | Expr::Continue(_)), _) => {
                return self.expr(expr);
            }
            Stmt::Expr(expr, Some(_)) => drop(self.expr(expr)),
            Stmt::Macro(statement) => return self.macro_call(&statement.mac),
        }
        Ty::Tuple(Rc::new([]))
    }

    pub(super) fn expr(&mut self, expr: &Expr) -> Ty {
        if self.depth >= MAX_DEPTH {
            return Ty::Unknown;
        }
        self.depth += 1;
        let ty = self.expr_kind(expr);
        self.depth -= 1;
        ty
    }

    /// Walks a future that is polled where it stands.
    pub(super) fn awaited_expr(&mut self, expr: &Expr) -> Ty {
        let was_awaited = std::mem::replace(&mut self.recorder.context.is_awaited, true);
        let ty = self.expr(expr);
        self.recorder.context.is_awaited = was_awaited;
        self.add_wait(expr, &ty);
        ty
    }

    /// Walks an expression that a pattern binds, and returns its type and its origins.
    pub(super) fn value(&mut self, expr: &Expr) -> (Ty, Vec<Origin>) {
        let mark = self.value_mark();
        let ty = self.expr(expr);
        (ty, self.take_origins(mark))
    }

    fn expr_kind(&mut self, expr: &Expr) -> Ty {
        match expr {
            Expr::Paren(expr) => self.expr(&expr.expr),
            Expr::Group(expr) => self.expr(&expr.expr),
            Expr::Reference(expr) if expr.mutability.is_some() => {
                self.changed_place(&expr.expr, Access::Borrow).0
            }
            Expr::Reference(expr) => self.expr(&expr.expr),
            Expr::RawAddr(expr) => self.expr(&expr.expr),
            Expr::Path(expr) => self.path_value(expr, CallKind::Value),
            Expr::Call(expr) => self.with_operands(|walker| walker.call(expr)),
            Expr::MethodCall(expr) => self.with_operands(|walker| walker.method_call(expr)),
            Expr::Field(expr) => {
                let base = self.expr(&expr.base);
                self.field(&base, &expr.member)
            }
            Expr::Macro(expr) => self.macro_call(&expr.mac),
            Expr::Block(expr) => self.block_expr(expr),
            Expr::Unsafe(expr) => self.block(&expr.block),
            Expr::Const(expr) => self.block(&expr.block),
            Expr::TryBlock(expr) => Ty::foreign("Result", [self.block(&expr.block)]),
            Expr::Async(expr) => {
                let at = line(expr.async_token.span);
                let output =
                    self.in_closure(BlockKind::Inline, at, |walker| walker.block(&expr.block));
                Ty::foreign("Future", [output])
            }
            Expr::Await(expr) => {
                let pending = self.recorder.closures.len();
                let base = self.awaited_expr(&expr.base);
                // An async block that is awaited here is no argument of a later call.
                self.recorder.closures.truncate(pending);
                self.awaited(&base, line(expr.await_token.span))
            }
            Expr::Try(expr) => {
                let base = self.expr(&expr.expr);
                self.possible_return(ExitKind::QuestionMark);
                match base {
                    Ty::Foreign(name, args) if matches!(&*name, "Option" | "Result") => {
                        args.first().cloned().unwrap_or(Ty::Unknown)
                    }
                    // `?` takes the error out of a `Poll<Result<T, E>>`.
                    Ty::Foreign(name, args) if &*name == "Poll" => {
                        let ready = args.first().cloned().unwrap_or(Ty::Unknown);
                        let ok = match ready.is_named("Option") {
                            true => Ty::option(ready.argument(0).argument(0)),
                            false => ready.argument(0),
                        };
                        Ty::foreign("Poll", [ok])
                    }
                    // An alias of `Result` that is not known by its name.
                    Ty::Foreign(_, args) if !args.is_empty() => args[0].clone(),
                    other => unknown_part(&other),
                }
            }
            Expr::Closure(expr) => self.closure(expr, &[]),
            Expr::If(expr) => self.if_expr(expr, None),
            Expr::Let(expr) => {
                let (value, origins) = self.value(&expr.expr);
                self.bind_value(&expr.pat, &value, &origins);
                Ty::foreign("bool", [])
            }
            Expr::Match(expr) => self.match_expr(expr),
            Expr::While(expr) => {
                self.loop_body(expr.while_token.span, expr.label.as_ref(), &expr.body, |walker| {
                    walker.condition(&expr.cond);
                });
                Ty::opaque()
            }
            Expr::ForLoop(expr) => {
                let at = line(expr.for_token.span);
                let (iterable, origins) = self.value(&expr.expr);
                let iterator = self.iterated(&iterable, at);
                self.loop_body(expr.for_token.span, expr.label.as_ref(), &expr.body, |walker| {
                    let item = walker.next_item(&iterator, at);
                    walker.bind_value(&expr.pat, &item, &origins);
                });
                Ty::opaque()
            }
            Expr::Loop(expr) => {
                self.loop_body(expr.loop_token.span, expr.label.as_ref(), &expr.body, |_| {});
                Ty::Unknown
            }
            Expr::Assign(expr) => self.assignment(expr),
            Expr::Binary(expr) => self.binary(expr),
            Expr::Unary(expr) => {
                let ty = self.expr(&expr.expr);
                match expr.op {
                    UnOp::Deref(_) => match &ty {
                        Ty::Foreign(name, args) if super::super::lookup::is_wrapper(name) => {
                            args.first().cloned().unwrap_or(Ty::Unknown)
                        }
                        Ty::Local(..) => match self.tables.assoc(&ty, "Target", 0) {
                            Ty::Assoc(..) => ty,
                            target => target,
                        },
                        _ => ty,
                    },
                    _ => ty,
                }
            }
            Expr::Cast(expr) => {
                self.expr(&expr.expr);
                self.tables.lower(&expr.ty, self.scope())
            }
            Expr::Index(expr) => {
                let base = self.expr(&expr.expr);
                let index = self.index_operand(&expr.index);
                self.indexed(&base, &index)
            }
            Expr::Range(expr) => {
                let start = expr.start.as_ref().map(|start| self.expr(start));
                let end = expr.end.as_ref().map(|end| self.expr(end));
                let item = start.or(end).unwrap_or(Ty::opaque());
                Ty::foreign("Range", [item])
            }
            Expr::Tuple(expr) => {
                Ty::Tuple(expr.elems.iter().map(|element| self.expr(element)).collect())
            }
            Expr::Array(expr) => {
                let items: Vec<Ty> = expr.elems.iter().map(|element| self.expr(element)).collect();
                let known = items.into_iter().find(|item| !item.is_unknown());
                Ty::foreign("Vec", [known.unwrap_or(Ty::Unknown)])
            }
            Expr::Repeat(expr) => {
                let item = self.expr(&expr.expr);
                self.expr(&expr.len);
                Ty::foreign("Vec", [item])
            }
            Expr::Struct(expr) => self.struct_value(expr),
            Expr::Return(expr) => {
                if let Some(value) = &expr.expr {
                    self.value(value);
                }
                self.jump(Exit::Return, None);
                Ty::Unknown
            }
            Expr::Continue(expr) => {
                self.jump(Exit::Continue, expr.label.as_ref());
                Ty::Unknown
            }
            Expr::Break(expr) => {
                if let Some(value) = &expr.expr {
                    self.expr(value);
                }
                self.jump(Exit::Break, expr.label.as_ref());
                Ty::Unknown
            }
            Expr::Yield(expr) => {
                if let Some(value) = &expr.expr {
                    self.expr(value);
                }
                Ty::Unknown
            }
            Expr::Lit(_) => Ty::foreign("literal", []),
            Expr::Infer(_) | Expr::Verbatim(_) => Ty::Unknown,
            _ => Ty::Unknown,
        }
    }

    /// Sets the type of a variable whose type was unknown.
    pub(super) fn refine_variable(&mut self, name: &str, ty: &Ty) {
        if let Some((_, known)) =
            self.variables.iter_mut().rev().find(|(variable, _)| &**variable == name)
        {
            *known = merge_types(known, ty);
        }
    }

    /// Returns the type of a field access.
    pub(super) fn field(&mut self, base: &Ty, member: &Member) -> Ty {
        let name: Rc<str> = match member {
            Member::Named(name) => ident_text(name),
            Member::Unnamed(index) => index.index.to_string().as_str().into(),
        };
        let at = match member {
            Member::Named(name) => line(name.span()),
            Member::Unnamed(index) => line(index.span),
        };
        let mut base = self.tables.normalize(base);
        for _ in 0..8 {
            match &base {
                Ty::Local(index, args) => {
                    let def = &self.tables.types[*index];
                    if let Some((_, ty)) = def.fields.iter().find(|(known, _)| *known == name) {
                        let known: Substitutions =
                            def.params.iter().copied().zip(args.iter().cloned()).collect();
                        let ty = self.tables.normalize(&ty.substitute(&known));
                        self.record_mention(*index, &format!(".{name}"), at);
                        return ty;
                    }
                    base = match self.tables.assoc(&base, "Target", 0) {
                        Ty::Assoc(..) => return Ty::Unknown,
                        target => target,
                    };
                }
                Ty::Tuple(parts) => {
                    let at = name.parse::<usize>().ok();
                    return at.and_then(|at| parts.get(at).cloned()).unwrap_or(Ty::Unknown);
                }
                Ty::Foreign(outer, args) if super::super::lookup::is_wrapper(outer) => {
                    base = args.first().cloned().unwrap_or(Ty::Unknown);
                }
                // The field belongs to an external type, unless its type argument has a field of
                // that name.
                Ty::Foreign(_, args) => match args.first() {
                    Some(Ty::Local(index, _)) if self.has_field(*index, &name) => {
                        base = args[0].clone();
                    }
                    _ if base.is_unnamed() || base.is_opaque() => return base.external_part(),
                    _ => return Ty::Part(Rc::new(base)),
                },
                // The value may be a type of the source, whose field may have any type.
                Ty::Part(holder) if self.holds_type_with_field(holder, &name) => {
                    return Ty::guessed();
                }
                other => return unknown_part(other),
            }
        }
        Ty::Unknown
    }

    fn holds_type_with_field(&self, holder: &Ty, name: &str) -> bool {
        let has_field =
            |held: &Ty| matches!(held, Ty::Local(index, _) if self.has_field(*index, name));
        self.tables.held_types(holder).iter().any(has_field)
    }

    fn has_field(&self, index: usize, name: &str) -> bool {
        self.tables.types[index].fields.iter().any(|(known, _)| &**known == name)
    }

    pub(super) fn indexed(&self, base: &Ty, index: &Ty) -> Ty {
        let base = match self.unwrap_wrappers(base) {
            Ty::Local(..) => match self.tables.assoc(base, "Output", 0) {
                Ty::Assoc(..) => return Ty::Unknown,
                output => return output,
            },
            base => base,
        };
        match (&base, index) {
            (Ty::Foreign(..), Ty::Foreign(name, _)) if &**name == "Range" => base,
            (Ty::Foreign(_, args), _) if args.len() == 2 => args[1].clone(),
            (Ty::Foreign(..), _) => match std_types::item_type(&base) {
                Ty::Unknown => unknown_part(&base),
                item => item,
            },
            (Ty::Part(_), _) => base,
            _ => Ty::Unknown,
        }
    }

    fn struct_value(&mut self, expr: &syn::ExprStruct) -> Ty {
        let names = self.segments(&expr.path);
        let found = self.struct_or_variant(&names, path_line(&expr.path));
        // The variant, if the path names one; otherwise the struct itself.
        let variant = found.as_ref().zip(names.last()).and_then(|((index, _), last)| {
            self.tables.types[*index].variants.contains_key(last.as_str()).then_some(last.as_str())
        });
        let (uses, mark) = (self.recorder.parameter_uses, self.value_mark());
        let mut known = Substitutions::new();
        for field in &expr.fields {
            let (pending, own) = (self.recorder.closures.len(), self.value_mark());
            let name = match &field.member {
                Member::Named(name) => ident_text(name),
                Member::Unnamed(index) => index.index.to_string().as_str().into(),
            };
            let expected = found.as_ref().and_then(|(_, fields)| {
                fields.iter().find(|(known, _)| *known == name).map(|(_, ty)| ty.clone())
            });
            let actual = match (&field.expr, &expected) {
                (Expr::Closure(closure), Some(expected)) => {
                    let inputs = self.inputs_of(expected);
                    self.closure(closure, &inputs)
                }
                (value, _) => self.expr(value),
            };
            if let (Some((index, _)), Some(expected)) = (&found, expected) {
                let id = self.tables.types[*index].names.get(format!(".{name}").as_str());
                self.set_input(own, id.map_or(Input::Operand, |id| Input::Field(*id)));
                if self.tables.holds_function(&expected) {
                    let slot = self.touch_slot(*index, variant.unwrap_or(&format!(".{name}")));
                    self.store_closures(pending, slot);
                }
                self.recorder.closures.truncate(pending);
                unify(&expected, &actual, &mut known);
            }
        }
        if let Some(rest) = &expr.rest {
            self.expr(rest);
        }
        match found {
            Some((index, _)) => {
                let first = self.recorder.outline.steps.len();
                self.build_step(index, variant.unwrap_or(""), path_line(&expr.path), uses);
                self.consume_values(mark, first..self.recorder.outline.steps.len());
                if names.first().is_some_and(|name| name == "Self")
                    && let Some(self_ty) = &self.self_ty
                {
                    return self_ty.clone();
                }
                let params = self.tables.types[index].params.iter();
                let args =
                    params.map(|param| known.get(param).cloned().unwrap_or(Ty::Unknown)).collect();
                Ty::Local(index, args)
            }
            None => Ty::constructed(),
        }
    }

    /// Returns the parameter types of a function value.
    pub(super) fn inputs_of(&self, ty: &Ty) -> Vec<Ty> {
        match ty {
            Ty::Function(signature) => signature.inputs.clone(),
            Ty::Foreign(_, args) if args.len() == 1 => self.inputs_of(&args[0]),
            Ty::Param(_) | Ty::Bound(_) => match self.as_external(ty) {
                Ty::Function(signature) => signature.inputs.clone(),
                _ => Vec::new(),
            },
            _ => Vec::new(),
        }
    }

    /// Walks a closure with the parameter types `inputs`, as far as they are known.
    pub(super) fn closure(&mut self, closure: &syn::ExprClosure, inputs: &[Ty]) -> Ty {
        self.closure_depth += 1;
        let (bound, output) = self.scoped(|walker| {
            let mut bound = Vec::new();
            for (at, pat) in closure.inputs.iter().enumerate() {
                let ty = inputs.get(at).map_or(Ty::Unknown, |ty| walker.tables.normalize(ty));
                walker.bind(pat, &ty);
                bound.push(ty);
            }
            let at = line(closure.inputs_begin.spans[0]);
            (bound, walker.in_closure(BlockKind::Closure, at, |walker| walker.expr(&closure.body)))
        });
        self.closure_depth -= 1;
        let output = match &closure.output {
            syn::ReturnType::Default => output,
            syn::ReturnType::Type(_, ty) => self.tables.lower(ty, self.scope()),
        };
        let output = match closure.asyncness {
            Some(_) => Ty::foreign("Future", [output]),
            None => output,
        };
        Ty::Function(Rc::new(Signature { inputs: bound, output, is_known: true }))
    }
}
