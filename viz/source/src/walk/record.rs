//! Records the outline of a body while the walker infers its types.

use std::rc::Rc;

use syn::{Expr, ExprMethodCall, Member};

use super::Walker;
use super::external::is_drawn_as_gap;
use super::jumps::{JumpScope, ScopeKind};
use crate::collect::ident_text;
use crate::naming;
use crate::outline::{Block, BlockKind, Boundary, NameId, Outline, Step, StepContext, StepKind};
use crate::signatures::borrows_closure;
use crate::tables::Namespace;
use crate::ty::{TraitRef, Ty};

/// Longest chain of fields and calls that is searched for the origin of a receiver.
const RECEIVER_HOPS: usize = 8;

/// The outline of the current body, and the state needed to extend it.
#[derive(Default)]
pub(super) struct Recorder {
    pub(super) outline: Outline,
    /// The innermost open block.
    pub(super) block: usize,
    /// Flags of the enclosing expressions: `decides`, `is_awaited`, `is_logging`, `is_metric` and `is_expanded`.
    pub(super) context: StepContext,
    /// Whether an awaited `join_all` polls the futures that the next closure makes.
    is_joining: bool,
    /// Number of walker variables that are `self` and the parameters.
    pub(super) parameters: usize,
    /// Number of parameter references so far.
    pub(super) parameter_uses: usize,
    /// The call whose arguments are evaluated next.
    next_call: CallSite,
    /// The call whose arguments were evaluated last.
    last_call: CallSite,
    /// Closures and async blocks that were evaluated and not yet consumed by a call or a statement.
    pub(super) closures: Vec<usize>,
    /// Variables that hold a closure or an async block, with its block.
    pub(super) closure_variables: Vec<(Rc<str>, usize)>,
    /// The enclosing loops, closures and labelled blocks, innermost last.
    pub(super) jump_scopes: Vec<JumpScope>,
}

/// The properties of a call other than its callee.
#[derive(Default)]
struct CallSite {
    role: CallRole,
    context: StepContext,
    receiver: Option<String>,
    has_arguments: bool,
    /// The closures among its arguments.
    closures: Vec<usize>,
    /// The blocks of its lazy arguments.
    lazy_arguments: Vec<usize>,
    /// The types of the source that a sending call is given.
    sent: Vec<NameId>,
    /// The item type of its receiver, if that is one end of a channel.
    channel: Option<String>,
}

/// The role of a callee with respect to its arguments.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum CallRole {
    #[default]
    Plain,
    /// Runs them in another task.
    Spawn,
    /// Polls the futures that they give, as `join_all` does.
    Join,
    /// Passes them to another task.
    Send,
    /// Evaluates them only after a failure.
    OnError,
    /// Wraps them: `Some`, `Ok`.
    Wrap,
    /// Keeps them for later, in this field or variant if it is known.
    Store(Option<NameId>),
}

impl CallRole {
    fn new(owner: Option<&str>, name: &str) -> CallRole {
        match (owner, name) {
            (Some("Box" | "Arc" | "Rc"), "new") => CallRole::Store(None),
            (_, "join_all" | "try_join_all") => CallRole::Join,
            (_, "Some" | "Ok") => CallRole::Wrap,
            (_, "Err" | "map_err" | "inspect_err" | "ok_or" | "ok_or_else") => CallRole::OnError,
            _ if name.split('_').any(|word| word == "spawn") => CallRole::Spawn,
            _ if naming::is_send(name) => CallRole::Send,
            _ => CallRole::Plain,
        }
    }
}

impl Walker<'_, '_> {
    /// Adds a step to the innermost block.
    pub(super) fn step(&mut self, kind: StepKind, line: u32, site: StepContext) {
        let is_async = match kind {
            StepKind::Call { to, .. } => self.tables.functions[to].signature.asyncness.is_some(),
            _ => false,
        };

        let recorder = &mut self.recorder;
        let context = StepContext {
            is_async,
            passes_input: site.passes_input,
            is_on_self: site.is_on_self,
            is_reference: site.is_reference,
            is_metric: site.is_metric || recorder.context.is_metric,
            ..recorder.context
        };
        recorder.outline.steps.push(Step {
            kind,
            block: recorder.block,
            line,
            context,
            receiver: None,
        });
    }

    /// Adds the step of the call whose arguments were just evaluated.
    pub(super) fn call_step(&mut self, kind: StepKind, line: u32) {
        if let StepKind::Call { to, .. } = kind {
            for closure in &self.recorder.last_call.closures {
                self.recorder.outline.blocks[*closure].passed_to = Some(to);
            }
        }

        let outline = &mut self.recorder.outline;
        for block in &self.recorder.last_call.lazy_arguments {
            outline.blocks[*block].receiving_step = Some(outline.steps.len());
        }
        self.step(kind, line, self.recorder.last_call.context);

        let Recorder { outline, last_call, .. } = &mut self.recorder;
        if let Some(step) = outline.steps.last_mut() {
            step.receiver = last_call.receiver.clone().filter(|receiver| !receiver.is_empty());
        }
    }

    /// Makes the next step that of a call without arguments.
    pub(super) fn forget_last_call(&mut self) {
        self.recorder.last_call = CallSite::default();
        self.recorder.last_call.context.passes_input = true;
    }

    /// Adds the step of a call that leaves the source.
    pub(super) fn boundary_step(
        &mut self,
        owner: Option<String>,
        name: &str,
        line: u32,
        is_unresolved: bool,
    ) {
        let site = &self.recorder.last_call;
        let boundary = Boundary {
            owner,
            is_method: site.receiver.is_some(),
            receiver: site.receiver.clone().filter(|receiver| !receiver.is_empty()),
            name: name.to_owned(),
            has_arguments: site.has_arguments,
            is_unresolved,
            channel: site.channel.clone(),
        };
        self.recorder.outline.mark_fallback(name, &site.lazy_arguments);
        for sent in site.sent.clone() {
            self.call_step(StepKind::Send(sent), line);
        }
        self.call_step(StepKind::Boundary(Box::new(boundary)), line);
    }

    /// Adds the step of a foreign function that is passed as an argument.
    pub(super) fn function_argument_step(&mut self, owner: Option<String>, name: &str, line: u32) {
        // A bare name that is not imported is a variable that some macro has bound.
        let is_imported =
            || self.tables.resolve(self.module, &[name.to_owned()], Namespace::Value).is_some();
        if owner.is_some() || is_imported() {
            let candidates = self.possible_implementations(owner.as_deref(), name, &Ty::Unknown);
            self.record_unmatched_path(owner.as_deref(), name, line, candidates);

            let is_unresolved = is_drawn_as_gap(owner.as_deref(), candidates);
            let name = name.to_owned();
            let boundary = Boundary { owner, name, is_unresolved, ..Boundary::default() };
            self.step(StepKind::Boundary(Box::new(boundary)), line, StepContext::default());
        }
    }

    /// Returns the name of the foreign type or trait that a method of `ty` belongs to.
    pub(super) fn owner_name(&self, ty: &Ty) -> Option<String> {
        match &self.unwrap_wrappers(ty) {
            unnamed if unnamed.is_unnamed() => None,
            Ty::Foreign(name, _) => Some(name.to_string()),
            Ty::Local(index, _) => Some(self.tables.types[*index].name.to_string()),
            Ty::Param(index) => only_foreign_bound(&self.tables.params[*index].bounds),
            Ty::Bound(bounds) => only_foreign_bound(bounds),
            Ty::Assoc(_, name) => Some(name.to_string()),
            Ty::Unknown | Ty::Tuple(_) | Ty::Function(_) | Ty::Part(_) => None,
        }
    }

    /// Runs `inner` inside a new block, and returns the block's index too.
    pub(super) fn in_block<T>(
        &mut self,
        block: Block,
        inner: impl FnOnce(&mut Self) -> T,
    ) -> (usize, T) {
        let recorder = &mut self.recorder;
        let (index, parent) = (recorder.outline.blocks.len(), recorder.block);
        let first = recorder.outline.steps.len();
        // The tokens of a macro's body share one position, so their conditions have no text.
        let kind = match block.kind {
            BlockKind::If(text)
            | BlockKind::ElseIf(text)
            | BlockKind::ElseIfTest(text)
            | BlockKind::Else(text)
            | BlockKind::ArmTest(text)
            | BlockKind::Arm(text)
            | BlockKind::Loop(text)
                if text.start >= text.end =>
            {
                BlockKind::Inline
            }
            kind => kind,
        };
        let has_hidden_condition = kind != block.kind;
        recorder.outline.blocks.push(Block { parent, kind, has_hidden_condition, ..block });
        recorder.block = index;
        let decides = std::mem::take(&mut recorder.context.decides);
        let result = inner(self);
        let recorder = &mut self.recorder;
        (recorder.block, recorder.context.decides) = (parent, decides);
        recorder.outline.blocks[index].steps = first..recorder.outline.steps.len();
        (index, result)
    }

    /// Runs `inner` as the body of a closure, or of an async block if `kind` is inline.
    pub(super) fn in_closure<T>(
        &mut self,
        kind: BlockKind,
        line: u32,
        inner: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let (pending, uses) = (self.recorder.closures.len(), self.recorder.parameter_uses);
        let mark = self.value_mark();
        // A closure that a timer measures holds real work.
        let was_metric = std::mem::take(&mut self.recorder.context.is_metric);
        let is_joined = std::mem::take(&mut self.recorder.is_joining);
        let was_awaited = std::mem::replace(&mut self.recorder.context.is_awaited, is_joined);
        let is_deferred = kind != BlockKind::Inline || !was_awaited;

        let block = Block { kind, line, is_deferred, ..Block::default() };
        let (block, result) =
            self.in_block(block, |walker| walker.in_jump_scope(ScopeKind::Closure, None, inner));
        (self.recorder.context.is_awaited, self.recorder.is_joining) = (was_awaited, is_joined);
        self.recorder.context.is_metric = was_metric;
        self.recorder.closures.truncate(pending);
        // The call that takes a closure does not take the closure's result.
        self.drop_values(mark);
        self.recorder.closures.push(block);
        let passes_input = self.recorder.parameter_uses > uses;
        self.step(
            StepKind::Closure(block),
            line,
            StepContext { passes_input, ..StepContext::default() },
        );
        result
    }

    /// Records a mention of a variable.
    pub(super) fn variable_used(&mut self, name: &str) {
        self.load_variable(name);
        if name != "self" && self.is_parameter(name) {
            self.recorder.parameter_uses += 1;
        }
        let held = self.recorder.closure_variables.iter().rev().find(|(known, _)| &**known == name);
        self.recorder.closures.extend(held.map(|(_, block)| *block));
    }

    /// Whether the variable `name` is a parameter that no `let` shadows.
    pub(super) fn is_parameter(&self, name: &str) -> bool {
        let position = self.variables.iter().rposition(|(known, _)| &**known == name);
        position.is_some_and(|position| position < self.recorder.parameters)
    }

    /// Announces a call by path, before its arguments are evaluated.
    pub(super) fn announce_call(&mut self, path: &syn::Path) {
        let mut names = path.segments.iter().rev().map(|segment| ident_text(&segment.ident));
        let (name, owner) = (names.next().unwrap_or_default(), names.next());
        self.announce_role(CallRole::new(owner.as_deref(), &name));
    }

    /// Corrects the role of the announced call by the signature of its callee, which outweighs its name.
    pub(super) fn announce_callee(&mut self, function: usize) {
        let role = &mut self.recorder.next_call.role;
        if *role == CallRole::Spawn && borrows_closure(self.tables.functions[function].signature) {
            *role = CallRole::Plain;
        }
    }

    /// Announces a call with a known role, before its arguments are evaluated.
    pub(super) fn announce_role(&mut self, role: CallRole) {
        self.recorder.next_call = CallSite { role, ..CallSite::default() };
    }

    /// Announces a method call after its receiver was evaluated; `slots_before` is the number of
    /// slots that the body had touched before that.
    pub(super) fn announce_method(
        &mut self,
        call: &ExprMethodCall,
        name: &str,
        receiver: &Ty,
        slots_before: usize,
    ) {
        let slot = self.recorder.outline.slots[slots_before..].last().copied();
        let role = match slot {
            Some(_) if name.starts_with("push") || matches!(name, "insert" | "replace" | "set") => {
                CallRole::Store(slot)
            }
            _ => CallRole::new(None, name),
        };
        if name.split('_').any(|word| word == "recv")
            || matches!(name, "next" | "iter" | "try_iter")
        {
            self.receive_from(receiver);
        }
        let channel = self.channel_item(receiver);
        let mut site =
            CallSite { role, channel, receiver: Some(String::new()), ..CallSite::default() };
        let (mut origin, mut is_named) = (&*call.receiver, true);
        for _ in 0..RECEIVER_HOPS {
            let (ident, inner) = match origin {
                Expr::Field(field) => match &field.member {
                    Member::Named(ident) => (Some(ident), Some(&*field.base)),
                    Member::Unnamed(_) => (None, Some(&*field.base)),
                },
                Expr::Path(path) => (path.path.segments.last().map(|last| &last.ident), None),
                Expr::MethodCall(inner) => {
                    is_named = false;
                    (None, Some(&*inner.receiver))
                }
                Expr::Paren(inner) => (None, Some(&*inner.expr)),
                Expr::Reference(inner) => (None, Some(&*inner.expr)),
                _ => break,
            };
            if let Some(ident) = ident.map(ident_text) {
                site.context.is_metric |= naming::is_metric(&ident);
                site.context.is_on_self |= &*ident == "self";
                site.context.passes_input |=
                    inner.is_none() && &*ident != "self" && self.is_parameter(&ident);
                if std::mem::take(&mut is_named) {
                    site.receiver = Some(ident.to_string());
                }
            }
            let Some(inner) = inner else { break };
            origin = inner;
        }
        self.recorder.next_call = site;
    }

    /// Marks the announced method call as a metric update if it has the name of one in `prometheus`.
    /// This is for callees outside the source; the others are rated by their type and module.
    pub(super) fn mark_metric_update(&mut self, name: &str) {
        self.recorder.next_call.context.is_metric |=
            matches!(name, "inc" | "inc_by" | "observe" | "with_label_values");
    }

    /// Returns the type of the items, if `ty` is one end of a channel.
    pub(super) fn channel_item(&self, ty: &Ty) -> Option<String> {
        match self.unwrap_wrappers(ty) {
            Ty::Foreign(name, items) if naming::is_channel(&name) => {
                self.tables.type_text(items.first()?)
            }
            _ => None,
        }
    }

    /// Records that the body receives from a value of type `channel`, if that is a channel.
    pub(super) fn receive_from(&mut self, channel: &Ty) {
        self.recorder.outline.has_receiver |=
            self.owner_name(channel).is_some_and(|name| naming::is_channel(&name));
        self.recorder.outline.receives.extend(self.tables.channel_items(channel));
    }

    /// Evaluates the arguments of the announced call with `evaluate`.
    pub(super) fn with_call_site(
        &mut self,
        evaluate: impl FnOnce(&mut Self) -> Vec<Ty>,
    ) -> Vec<Ty> {
        let mut site = std::mem::take(&mut self.recorder.next_call);
        let (pending, uses) = (self.recorder.closures.len(), self.recorder.parameter_uses);
        let was_metric = self.recorder.context.is_metric;
        self.recorder.context.is_metric |= site.context.is_metric;
        let first_block = self.recorder.outline.blocks.len();
        let types = match site.role {
            CallRole::OnError => {
                self.in_block(Block { is_error_path: true, ..Block::default() }, evaluate).1
            }
            CallRole::Spawn => {
                let (block, types) = self.in_block(Block::default(), |walker| {
                    let types = evaluate(walker);
                    let line = walker.recorder.outline.steps.last().map_or(0, |step| step.line);
                    types
                        .iter()
                        .for_each(|ty| drop(walker.implicit_call(ty, "Future", "poll", line)));
                    types
                });
                self.mark_spawned(block, first_block, pending, &types);
                types
            }
            CallRole::Join => {
                let was_joining = std::mem::replace(
                    &mut self.recorder.is_joining,
                    self.recorder.context.is_awaited,
                );
                let types = evaluate(self);
                self.recorder.is_joining = was_joining;
                types
            }
            _ => evaluate(self),
        };
        self.recorder.context.is_metric = was_metric;
        site.has_arguments = !types.is_empty();
        site.context.passes_input |= self.recorder.parameter_uses > uses;
        match site.role {
            CallRole::Store(slot) => self.store_closures(pending, slot),
            CallRole::Wrap => {}
            _ => {
                site.closures =
                    self.recorder.closures.split_off(pending.min(self.recorder.closures.len()))
            }
        }
        site.lazy_arguments = self.lazy_arguments(first_block, &site.closures);
        if site.role == CallRole::Send {
            site.sent = types.iter().flat_map(|ty| self.tables.carried_types(ty)).collect();
            self.collected.outlines.sent.extend(&site.sent);
        }
        self.recorder.last_call = site;
        types
    }

    /// Marks the arguments of a spawning call as a task, if they are a closure or a future.
    fn mark_spawned(
        &mut self,
        arguments: usize,
        first_new_block: usize,
        pending: usize,
        types: &[Ty],
    ) {
        let is_task = |ty: &Ty| match ty {
            Ty::Foreign(name, _) => &**name == "Future",
            Ty::Function(_) => true,
            _ => false,
        };
        let recorder = &mut self.recorder;
        let closures = recorder.closures.get(pending..).unwrap_or_default();
        if types.len() == 1 || types.iter().any(is_task) || !closures.is_empty() {
            recorder.outline.blocks[arguments].kind = BlockKind::Spawn;
        }
        // A task that was built earlier and held in a variable.
        for earlier in closures.iter().filter(|block| **block < first_new_block) {
            recorder.outline.blocks[*earlier].kind = BlockKind::Spawn;
        }
    }

    /// Marks the closures evaluated since there were `pending` ones as callbacks kept in `slot`.
    pub(super) fn store_closures(&mut self, pending: usize, slot: Option<NameId>) {
        for closure in self.recorder.closures.iter().skip(pending) {
            let block = &mut self.recorder.outline.blocks[*closure];
            if matches!(block.kind, BlockKind::Closure | BlockKind::Callback) {
                block.kind = BlockKind::Callback;
                block.slots.extend(slot);
            }
        }
    }

    /// Records an access to a field (`.name`) or a variant of a type, and returns it if it holds a
    /// function.
    pub(super) fn touch_slot(&mut self, type_index: usize, name: &str) -> Option<NameId> {
        let declared = &self.tables.types[type_index];
        let holds = |(_, ty): &(Rc<str>, Ty)| self.tables.holds_function(ty);
        let is_slot = match name.strip_prefix('.') {
            Some(field) => {
                declared.fields.iter().find(|(known, _)| &**known == field).is_some_and(holds)
            }
            None => declared.variants.get(name).is_some_and(|fields| fields.iter().any(holds)),
        };
        let slot = *declared.names.get(name).filter(|_| is_slot)?;
        self.recorder.outline.slots.push(slot);
        Some(slot)
    }

    /// Adds the step that builds a struct (`name` is empty) or a variant.
    pub(super) fn build_step(
        &mut self,
        type_index: usize,
        name: &str,
        line: u32,
        uses_before: usize,
    ) {
        if let Some(id) = self.tables.types[type_index].names.get(name) {
            let passes_input = self.recorder.parameter_uses > uses_before;
            self.step(
                StepKind::Build(*id),
                line,
                StepContext { passes_input, ..StepContext::default() },
            );
        }
    }
}

/// Returns the trait of another crate that must declare a method of a type with these bounds. Of several, any may.
fn only_foreign_bound(bounds: &[TraitRef]) -> Option<String> {
    let is_marker = |name: &str| {
        matches!(name, "Send" | "Sync" | "Clone" | "Copy" | "Sized" | "Unpin" | "Debug")
    };
    let mut names = bounds.iter().filter_map(|bound| match bound {
        TraitRef::Foreign(name, _) if !is_marker(name) => Some(name),
        TraitRef::Foreign(..) | TraitRef::Local(..) | TraitRef::Call(_) => None,
    });

    let first = names.next()?;
    names.all(|other| other == first).then(|| first.to_string())
}
