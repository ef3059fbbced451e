//! Pass 3: walks every function body, tracking variable types and recording each call.

mod branches;
mod calls;
mod expand;
mod expr;
mod external;
mod implicit;
mod jumps;
mod lazy_arguments;
mod macros;
mod methods;
mod operators;
mod path;
mod pattern;
mod record;
mod select;
mod values;

use std::rc::Rc;
use std::sync::Arc;

use proc_macro2::{LineColumn, Span};

use super::cfg::{self, Condition, ConditionId};
use super::data_flow::Origin;
use super::declare::enclosing_scope;
use super::lower::Scope;
use super::outline::{Outline, Outlines, SelfType, StepContext, StepKind};
use super::signatures::signature;
use super::tables::{Generics, Tables};
use super::ty::{TraitRef, Ty};
use super::{Call, CallKind, External, Mention, Unresolved, UnresolvedReason};
pub(super) use expand::TOTAL_BUDGET as MACRO_BUDGET;
use record::Recorder;
use values::Values;

/// Maximum nesting depth walked in a body.
const MAX_DEPTH: usize = 4_000;

/// The results collected from function bodies.
#[derive(Debug, Default)]
pub(super) struct Collected {
    pub(super) calls: Vec<Call>,
    pub(super) mentions: Vec<Mention>,
    pub(super) external: Vec<External>,
    pub(super) unresolved: Vec<Unresolved>,
    /// Number of tokens that macros have expanded to.
    pub(super) expanded_tokens: usize,
    pub(super) outlines: Outlines,
}

/// Walks the body of one function, and returns its outline.
pub(super) fn function(
    tables: &Tables<'_>,
    index: usize,
    body: Option<&syn::Block>,
    collected: &mut Collected,
) -> Outline {
    let def = &tables.functions[index];
    let module = tables.blocks.get(&index).copied().unwrap_or(def.module);
    let (self_ty, _) = enclosing_scope(tables, def.owner);
    let mut recorder = Recorder::default();
    recorder.outline = signature(tables, def, body, self_ty.as_ref());
    let Some(body) = body else { return recorder.outline };
    let mut walker = Walker {
        recorder,
        values: Values::default(),
        macro_budget: expand::FUNCTION_BUDGET,
        invocations: Vec::new(),
        conditions: def.conditions.clone(),
        tables,
        collected,
        function: index,
        module,
        file: tables.public_functions[index].file.clone(),
        self_ty,
        generics: &def.generics,
        variables: Vec::new(),
        closure_depth: 0,
        logging_depth: 0,
        depth: 0,
    };
    if def.has_self
        && let Some(self_ty) = &walker.self_ty
    {
        walker.variables.push(("self".into(), self_ty.clone()));
    }
    let typed = def.signature.inputs.iter().filter_map(|input| match input {
        syn::FnArg::Typed(input) => Some(input),
        syn::FnArg::Receiver(_) => None,
    });
    for (position, (input, ty)) in typed.zip(&def.inputs).enumerate() {
        walker.bind_value(&input.pat, ty, &[Origin::Parameter(def.inputs.len() - 1 - position)]);
    }
    walker.recorder.parameters = walker.variables.len();
    let result = walker.block(body);
    // Callers see only `impl Future`, so the future's `poll` counts as called here.
    if def.signature.asyncness.is_none() && walker.unwrap_wrappers(&def.output).is_named("Future") {
        walker.implicit_call(&result, "Future", "poll", line(body.brace_token.span.close()));
    }
    let mut outline = walker.recorder.outline;
    outline.blocks[0].steps = 0..outline.steps.len();
    outline.steps.shrink_to_fit();
    outline.flows.shrink_to_fit();
    outline.blocks.shrink_to_fit();
    outline
}

/// A walk through one body.
pub(super) struct Walker<'t, 'a> {
    tables: &'t Tables<'a>,
    collected: &'t mut Collected,
    function: usize,
    module: usize,
    file: Arc<str>,
    self_ty: Option<Ty>,
    generics: &'t Generics,
    /// Variables in scope, innermost last.
    variables: Vec<(Rc<str>, Ty)>,
    /// Number of enclosing closures.
    closure_depth: usize,
    /// Number of enclosing logging or tracing macros.
    logging_depth: usize,
    depth: usize,
    recorder: Recorder,
    values: Values,
    /// Number of tokens that macros may still expand to in this body.
    macro_budget: usize,
    /// Positions of the macro invocations that are being expanded.
    invocations: Vec<LineColumn>,
    /// The `cfg` conditions of the function and of the enclosing statements.
    conditions: Vec<ConditionId>,
}

/// A call site being recorded.
#[derive(Clone, Copy)]
struct CallInfo {
    line: u32,
    kind: CallKind,
    /// Whether the callee's name comes from the body of a macro.
    is_expanded: bool,
}

impl<'t> Walker<'t, '_> {
    fn scope(&self) -> Scope<'_> {
        Scope { module: self.module, self_ty: self.self_ty.as_ref(), generics: self.generics }
    }

    /// Returns the segments of a path. In the impl of one of several `cfg` alternatives of a type, its
    /// name becomes `Self`, because it would resolve to the first alternative.
    fn segments(&self, path: &syn::Path) -> Vec<String> {
        let mut names = super::lower::segments(path);
        if let (Some(Ty::Local(index, _)), Some(first)) = (&self.self_ty, names.first_mut()) {
            let own = &self.tables.types[*index];
            let definitions = &self.tables.modules[own.module].names;
            if *own.name == **first && definitions.get(&own.name).is_some_and(|all| all.len() > 1) {
                *first = "Self".to_owned();
            }
        }
        names
    }

    fn variable(&self, name: &str) -> Option<&Ty> {
        self.variables.iter().rev().find(|(known, _)| &**known == name).map(|(_, ty)| ty)
    }

    /// Returns the call site whose callee is named at `span`.
    fn call_info(&self, span: Span, kind: CallKind) -> CallInfo {
        CallInfo { line: line(span), kind, is_expanded: self.is_expanded(span) }
    }

    /// Whether code with these attributes is for tests, or needs features that were not selected.
    fn is_excluded(&self, attributes: &[syn::Attribute]) -> bool {
        cfg::is_excluded_with(attributes, self.tables.features(self.module))
    }

    /// Runs `inner` under the `cfg` conditions among `attributes`.
    fn under_conditions<T>(
        &mut self,
        attributes: &[syn::Attribute],
        inner: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let (count, outer) = (self.conditions.len(), self.recorder.context.condition);
        for predicate in cfg::predicates(attributes) {
            let Some(condition) = Condition::new(predicate, self.tables.features(self.module))
            else {
                continue;
            };
            let known = &mut self.collected.outlines.conditions;
            let id = known.iter().position(|other| *other == condition).unwrap_or(known.len());
            known.extend((id == known.len()).then_some(condition));
            self.conditions.push(id);
            self.recorder.context.condition = Some(id);
        }
        let result = inner(self);
        self.conditions.truncate(count);
        self.recorder.context.condition = outer;
        result
    }

    /// Whether code under `conditions` can be in the same build as the current statement.
    fn is_compatible(&self, conditions: &[ConditionId]) -> bool {
        let all = &self.collected.outlines.conditions;
        !conditions.iter().any(|a| self.conditions.iter().any(|b| all[*a].contradicts(&all[*b])))
    }

    /// Records a call of `to`, and of its alternatives under other `cfg` conditions.
    fn record_call(&mut self, to: usize, at: CallInfo, declared: Option<usize>, is_by_name: bool) {
        let tables = self.tables;
        let own_module = tables.functions[self.function].module;
        let alternatives = tables.alternatives.get(&to).filter(|all| {
            declared.is_none()
                && all.iter().all(|one| one.scope.is_none_or(|scope| scope == own_module))
        });
        let mut callees: Vec<(usize, &[ConditionId])> = match (alternatives, declared) {
            (Some(all), _) => all.iter().map(|one| (one.function, &one.conditions[..])).collect(),
            (None, Some(_)) => vec![(to, &tables.functions[to].conditions)],
            (None, None) => return self.record_edge(to, at, declared, is_by_name),
        };
        // Code under one of the conditions calls only the alternative under the same condition.
        let is_selected = |(_, conditions): &(usize, &[ConditionId])| {
            conditions.iter().all(|id| self.conditions.contains(id))
        };
        if callees.iter().any(is_selected) {
            callees.retain(is_selected);
        }
        callees.retain(|(_, conditions)| self.is_compatible(conditions));
        let outer = self.recorder.context.condition;
        for (callee, conditions) in callees {
            let own = conditions.iter().rfind(|id| !self.conditions.contains(id));
            self.recorder.context.condition = own.copied().or(outer);
            self.record_edge(callee, at, declared, is_by_name);
        }
        self.recorder.context.condition = outer;
    }

    fn record_edge(&mut self, to: usize, at: CallInfo, declared: Option<usize>, is_by_name: bool) {
        let step = StepKind::Call { to, declared, is_by_name };
        self.recorder.context.is_expanded = at.is_expanded;
        match at.kind {
            CallKind::Callback | CallKind::Value | CallKind::Macro => {
                let is_reference = at.kind != CallKind::Macro;
                self.step(step, at.line, StepContext { is_reference, ..StepContext::default() })
            }
            _ => self.call_step(step, at.line),
        }
        self.recorder.context.is_expanded = false;
        // A call in a closure runs when the closure does; `declared` still identifies the possible
        // callees.
        let kind = match at.kind {
            CallKind::Direct | CallKind::Method if self.logging_depth > 0 || at.is_expanded => {
                CallKind::Macro
            }
            CallKind::Direct | CallKind::Method if self.closure_depth > 0 => CallKind::Closure,
            kind => kind,
        };
        let (from, file) = (self.function, self.file.clone());
        self.collected.calls.push(Call {
            from,
            to,
            kind,
            declared,
            is_by_name,
            file,
            line: at.line,
        });
    }

    /// Records a trait call to every possible implementation.
    fn record_trait_call(&mut self, declared: usize, at: CallInfo, is_by_name: bool) {
        let at = CallInfo { kind: CallKind::Trait, ..at };
        self.recorder.context.dispatch = Some(self.recorder.outline.steps.len());
        for to in self.tables.implementations(declared) {
            self.record_call(to, at, Some(declared), is_by_name);
        }
        self.recorder.context.dispatch = None;
    }

    /// Runs `record`, whose calls are methods of the type `owner`.
    fn on_type(&mut self, owner: &Ty, record: impl FnOnce(&mut Self)) {
        self.recorder.context.self_type = match owner {
            Ty::Local(index, _) => {
                self.tables.type_id(*index).map_or(SelfType::Unknown, SelfType::Known)
            }
            Ty::Param(_) if self.self_ty.as_ref() == Some(owner) => SelfType::Inherited,
            _ => SelfType::Unknown,
        };
        record(self);
        self.recorder.context.self_type = SelfType::Unknown;
    }

    fn record_mention(&mut self, ty: usize, name: &str, line: u32) {
        self.touch_slot(ty, name);
        if let Some(to) = self.tables.types[ty].names.get(name) {
            self.collected.mentions.push(Mention { from: self.function, to: *to, line });
            if name.starts_with('.') {
                self.field_step(*to, line);
            }
        }
    }

    fn record_external(&mut self, name: &str, line: u32) {
        let name = name.to_owned();
        self.collected.external.push(External { from: self.function, name, line });
    }

    fn record_unresolved(&mut self, text: String, line: u32, reason: UnresolvedReason) {
        let (from, file) = (self.function, self.file.clone());
        self.collected.unresolved.push(Unresolved { from, text, file, line, why: reason });
    }

    /// Converts a type known only by its trait bounds to the equivalent external type: an
    /// `Iterator` bound yields items.
    fn as_external(&self, ty: &Ty) -> Ty {
        let from_bounds = |bounds: &[TraitRef]| {
            let found = bounds.iter().find_map(|bound| match bound {
                TraitRef::Foreign(name, args) if !args.is_empty() => {
                    Some(Ty::Foreign(name.clone(), args.clone()))
                }
                TraitRef::Call(signature) => Some(Ty::Function(signature.clone())),
                TraitRef::Foreign(..) | TraitRef::Local(..) => None,
            });
            found.unwrap_or_else(|| ty.clone())
        };
        match ty {
            Ty::Param(index) => from_bounds(&self.tables.params[*index].bounds),
            Ty::Bound(bounds) => from_bounds(bounds),
            Ty::Local(..) => match self.tables.assoc(ty, "Item", 0) {
                Ty::Assoc(..) => ty.clone(),
                item => Ty::iterator(item),
            },
            Ty::Assoc(base, name) => match self.tables.assoc(base, name, 1) {
                Ty::Bound(bounds) => from_bounds(&bounds),
                _ => ty.clone(),
            },
            other => other.clone(),
        }
    }

    /// Runs `inner` in a new scope.
    fn scoped<T>(&mut self, inner: impl FnOnce(&mut Self) -> T) -> T {
        let bound = self.variables.len();
        let result = inner(self);
        self.variables.truncate(bound);
        result
    }
}

fn line(span: Span) -> u32 {
    span.start().line as u32
}

/// The first segment of a path.
fn path_span(path: &syn::Path) -> Span {
    path.segments.first().map_or_else(Span::call_site, |segment| segment.ident.span())
}

/// The line that a path begins on.
fn path_line(path: &syn::Path) -> u32 {
    line(path_span(path))
}
