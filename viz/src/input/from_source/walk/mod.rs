//! Pass 3: walks every function body, tracking variable types and recording each call.

mod branches;
mod calls;
mod expand;
mod expr;
mod macros;
mod path;
mod pattern;
mod record;

use std::rc::Rc;
use std::sync::Arc;

use super::declare::enclosing_scope;
use super::lower::Scope;
use super::outline::{Outlines, StepContext, StepKind};
use super::signatures::signature;
use super::tables::{Generics, Tables};
use super::ty::{TraitRef, Ty};
use super::{Call, CallKind, External, Mention, Unresolved, UnresolvedReason};
use record::Recorder;

/// Maximum nesting depth walked in a body.
const MAX_DEPTH: usize = 4_000;

/// The results collected from function bodies.
#[derive(Debug, Default)]
pub(super) struct Collected {
    pub(super) calls: Vec<Call>,
    pub(super) mentions: Vec<Mention>,
    pub(super) external: Vec<External>,
    pub(super) record_unresolved: Vec<Unresolved>,
    pub(super) outlines: Outlines,
}

/// Walks the body of one function.
pub(super) fn function(tables: &Tables<'_>, index: usize, collected: &mut Collected) {
    let def = &tables.functions[index];
    let module = tables.blocks.get(&index).copied().unwrap_or(def.module);
    let (self_ty, _) = enclosing_scope(tables, def.owner);
    let mut recorder = Recorder::default();
    recorder.outline = signature(tables, def, self_ty.as_ref());
    let Some(body) = def.body else { return collected.outlines.functions.push(recorder.outline) };
    let mut walker = Walker {
        recorder,
        expansions: 0,
        expanding: Vec::new(),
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
    for (input, ty) in typed.zip(&def.inputs) {
        walker.bind(&input.pat, ty);
    }
    walker.recorder.parameters = walker.variables.len();
    walker.block(body);
    let mut outline = walker.recorder.outline;
    outline.blocks[0].steps = 0..outline.steps.len();
    collected.outlines.functions.push(outline);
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
    /// Number of macros expanded in this body, and the macros being expanded.
    expansions: usize,
    expanding: Vec<usize>,
}

/// A call site being recorded.
#[derive(Clone, Copy)]
struct CallInfo {
    line: u32,
    kind: CallKind,
}

impl<'t> Walker<'t, '_> {
    fn scope(&self) -> Scope<'_> {
        Scope { module: self.module, self_ty: self.self_ty.as_ref(), generics: self.generics }
    }

    fn variable(&self, name: &str) -> Option<&Ty> {
        self.variables.iter().rev().find(|(known, _)| &**known == name).map(|(_, ty)| ty)
    }

    /// Records a call.
    fn record_call(&mut self, to: usize, at: CallInfo, declared: Option<usize>, is_by_name: bool) {
        let step = StepKind::Call { to, declared, is_by_name };
        match at.kind {
            CallKind::Callback | CallKind::Value | CallKind::Macro => {
                self.step(step, at.line, StepContext::default())
            }
            _ => self.call_step(step, at.line),
        }
        // A call in a closure runs when the closure does; `declared` still identifies the possible
        // callees.
        let kind = match at.kind {
            CallKind::Direct | CallKind::Method if self.logging_depth > 0 => CallKind::Macro,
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
    fn record_trait_call(&mut self, declared: usize, at: CallInfo) {
        for to in self.tables.implementations(declared) {
            self.record_call(to, CallInfo { kind: CallKind::Trait, ..at }, Some(declared), false);
        }
    }

    fn record_mention(&mut self, ty: usize, name: &str, line: u32) {
        self.touch_slot(ty, name);
        if let Some(to) = self.tables.types[ty].names.get(name) {
            self.collected.mentions.push(Mention { from: self.function, to: *to, line });
        }
    }

    fn record_external(&mut self, name: &str, line: u32) {
        let name = name.to_owned();
        self.collected.external.push(External { from: self.function, name, line });
    }

    fn record_unresolved(&mut self, text: String, line: u32, reason: UnresolvedReason) {
        let (from, file) = (self.function, self.file.clone());
        self.collected.record_unresolved.push(Unresolved { from, text, file, line, why: reason });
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

fn line(span: proc_macro2::Span) -> u32 {
    span.start().line as u32
}

/// The line that a path begins on.
fn path_line(path: &syn::Path) -> u32 {
    path.segments.first().map_or(0, |segment| line(segment.ident.span()))
}
