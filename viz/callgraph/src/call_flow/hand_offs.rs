//! Hand-offs: which code receives a message, and which closures a stored callback can be.
//!
//! Both are inferred from types, not from the flow of values. A *message* is a variant of an enum that
//! is sent somewhere, and its receiver is a `match` arm for that variant; or it is a struct that is
//! sent, and its receiver takes that type from a channel or implements a handler trait for it. A
//! *callback* is a closure stored in a field or variant, and its invoker calls a value from there.

use std::collections::{BTreeSet, HashMap};

use raftlens_source::internal::naming;
use raftlens_source::internal::outline::{BlockKind, NameId, Outline, Step, StepKind};

use super::SourceModel;

/// A block of a function.
pub(super) type Site = (usize, usize);

/// The receivers of messages and the closures in slots.
#[derive(Default)]
pub(super) struct HandOffs {
    /// By variant or struct. Block 0 stands for the whole function.
    pub(super) receivers: HashMap<NameId, Vec<Site>>,
    /// The functions that receive from a channel, by the text of its item type.
    channel_receivers: HashMap<String, BTreeSet<usize>>,
    /// By the field or variant that they are stored in.
    pub(super) callbacks: HashMap<NameId, Vec<Site>>,
    /// Callbacks by the function that they are passed to.
    pub(super) arguments: HashMap<usize, Vec<Site>>,
    /// Functions that are passed a closure.
    pub(super) takes_closure: BTreeSet<usize>,
    /// Enums whose variants are messages.
    pub(super) message_enums: BTreeSet<NameId>,
    /// Closures that run later than the call that they are passed to.
    pub(super) deferred: BTreeSet<Site>,
}

impl HandOffs {
    pub(super) fn new(model: &SourceModel) -> HandOffs {
        let mut found = HandOffs { message_enums: message_enums(model), ..HandOffs::default() };
        for (function, outline) in model.outlines.functions.iter().enumerate() {
            found.add_callbacks(model, function, outline);
            for (item, _) in channel_calls(outline).filter(|(_, name)| naming::removes_value(name))
            {
                found.channel_receivers.entry(item.to_owned()).or_default().insert(function);
            }

            let declared = &model.graph.functions[function];
            if !declared.of_trait.as_deref().is_some_and(naming::is_conversion_trait) {
                found.add_receivers(model, function, outline);
            }
        }
        found.keep_dispatchers(model);
        found
    }

    fn add_callbacks(&mut self, model: &SourceModel, function: usize, outline: &Outline) {
        for (index, block) in outline.blocks.iter().enumerate() {
            self.takes_closure.extend(block.passed_to);
            // A callee that touches a slot and invokes nothing from it is taken to store the closure.
            let callee = block.passed_to.map(|callee| &model.outlines.functions[callee]);
            let storing = callee.filter(|callee| {
                !callee.slots.is_empty()
                    && !callee.steps.iter().any(|step| {
                        matches!(step.kind, StepKind::Invoke | StepKind::InvokeParameter)
                    })
            });
            if block.kind != BlockKind::Callback
                && !(block.kind == BlockKind::Closure && storing.is_some())
            {
                continue;
            }
            self.deferred.insert((function, index));
            if let Some(callee) = block.passed_to {
                self.arguments.entry(callee).or_default().push((function, index));
            }
            let slots = match storing {
                Some(callee) if block.slots.is_empty() => &callee.slots,
                _ => &block.slots,
            };
            for slot in slots.iter().collect::<BTreeSet<_>>() {
                self.callbacks.entry(*slot).or_default().push((function, index));
            }
        }
    }

    fn add_receivers(&mut self, model: &SourceModel, function: usize, outline: &Outline) {
        let declared = &model.graph.functions[function];
        let is_handler = declared.of_trait.is_some()
            && declared.name.rsplit("::").next().is_some_and(naming::is_handler);
        let handled = outline.first_input.filter(|_| is_handler);
        for item in outline.receives.iter().copied().chain(handled).collect::<BTreeSet<_>>() {
            // An enum goes to the arms for its variants, if the function that receives it has any.
            let has_no_arm = model.outlines.data.get(&item).is_some_and(|data| {
                !outline
                    .blocks
                    .iter()
                    .flat_map(|block| &block.variants)
                    .any(|id| data.variants.contains(id))
                    && (data.variants.is_empty() || outline.receives.contains(&item))
            });
            if has_no_arm && model.outlines.sent.contains(&item) {
                self.receivers.entry(item).or_default().push((function, 0));
            }
        }
        // A pattern under `Err` takes back a message that could not be sent.
        for (index, block) in
            outline.blocks.iter().enumerate().filter(|(_, block)| !block.is_error_path)
        {
            let calls = outline.steps[block.steps.clone()].iter().any(|step| {
                matches!(step.kind, StepKind::Call { .. } | StepKind::Boundary(_))
                    && !step.context.is_logging
            });
            for variant in block
                .variants
                .iter()
                .filter(|variant| calls && self.is_message(model, **variant))
                .copied()
                .collect::<BTreeSet<_>>()
            {
                self.receivers.entry(variant).or_default().push((function, index));
            }
        }
    }

    /// Of several functions that match a variant, keeps those that handle at least half as many
    /// variants of its enum as the one that handles most. The others only peek at the message.
    fn keep_dispatchers(&mut self, model: &SourceModel) {
        let enum_of =
            |variant: &NameId| model.outlines.data.get(variant).and_then(|data| data.enum_id);
        let mut handled: HashMap<(Option<NameId>, usize), BTreeSet<NameId>> = HashMap::new();
        for (variant, sites) in &self.receivers {
            for (function, _) in sites {
                handled.entry((enum_of(variant), *function)).or_default().insert(*variant);
            }
        }
        for (variant, sites) in self.receivers.iter_mut().filter(|(id, _)| enum_of(id).is_some()) {
            let count = |site: &Site| handled[&(enum_of(variant), site.0)].len();
            let max = sites.iter().map(count).max().unwrap_or(0);
            sites.retain(|site| 2 * count(site) >= max);
        }
    }

    /// Returns the only function that receives what a step sends, if no type of the source is the message.
    pub(super) fn channel_receiver(&self, outline: &Outline, step: usize) -> Option<usize> {
        let (item, name) = channel_call(&outline.steps[step])?;
        let has_message = step
            .checked_sub(1)
            .is_some_and(|before| matches!(outline.steps[before].kind, StepKind::Send(_)));

        // Unrelated channels share `()`, `bool` and the numbers.
        let is_specific = item.contains(char::is_uppercase);
        let receivers = self.channel_receivers.get(item).filter(|all| all.len() == 1)?;
        receivers.first().copied().filter(|_| naming::is_send(name) && is_specific && !has_message)
    }

    /// Whether `variant` belongs to a message enum.
    pub(super) fn is_message(&self, model: &SourceModel, variant: NameId) -> bool {
        let enum_id = model.outlines.data.get(&variant).and_then(|data| data.enum_id);
        enum_id.is_some_and(|id| self.message_enums.contains(&id))
    }
}

/// Returns the item type and the method of a step that calls one end of a channel.
pub(super) fn channel_call(step: &Step) -> Option<(&str, &str)> {
    let StepKind::Boundary(call) = &step.kind else { return None };
    Some((call.channel.as_deref()?, &call.name))
}

fn channel_calls(outline: &Outline) -> impl Iterator<Item = (&str, &str)> {
    outline.steps.iter().filter_map(channel_call)
}

/// Whether a function sends anything or puts it into a collection, itself or within `depth` calls.
pub(super) fn may_send(model: &SourceModel, function: usize, depth: usize) -> bool {
    model.outlines.functions[function].steps.iter().any(|step| step_may_send(model, step, depth))
}

/// Whether a step builds a value only for a condition, in which nothing could send it.
pub(super) fn is_only_tested(
    model: &SourceModel,
    function: usize,
    step: &Step,
    depth: usize,
) -> bool {
    let steps = model.outlines.functions[function].steps.iter();
    let mut condition =
        steps.filter(|it| it.context.decides && it.context.statement == step.context.statement);
    step.context.decides && !condition.any(|it| step_may_send(model, it, depth))
}

fn step_may_send(model: &SourceModel, step: &Step, depth: usize) -> bool {
    match &step.kind {
        StepKind::Send(_) | StepKind::Invoke | StepKind::InvokeParameter => true,
        StepKind::Boundary(call) => naming::is_send(&call.name) || naming::puts_value(&call.name),
        StepKind::Call { to, .. } => {
            naming::is_send(model.graph.functions[*to].short_name())
                || depth > 0 && may_send(model, *to, depth - 1)
        }
        _ => false,
    }
}

/// Returns the enums that are sent, and those that are the sole payload of their variants.
fn message_enums(model: &SourceModel) -> BTreeSet<NameId> {
    let data = &model.outlines.data;
    let mut found = BTreeSet::new();
    // An enum without fields is more often an option of a sending function than its message.
    let is_option = |id: &NameId| {
        let has_fields =
            |variant: &NameId| data.get(variant).is_some_and(|variant| !variant.fields.is_empty());
        let takes = |outline: &Outline| outline.receives.contains(id);
        data.get(id)
            .is_some_and(|own| !own.variants.is_empty() && !own.variants.iter().any(has_fields))
            && !model.outlines.functions.iter().any(takes)
            && !model.outlines.channel_items.contains(id)
    };
    let mut stack: Vec<NameId> =
        model.outlines.sent.iter().copied().filter(|id| !is_option(id)).collect();
    while let Some(id) = stack.pop() {
        let variants = || {
            data.get(&id).into_iter().flat_map(|data| &data.variants).filter_map(|id| data.get(id))
        };
        // An enum of closures is a callback type, and an error is a reply.
        let is_callback =
            2 * variants().filter(|variant| variant.holds_function).count() >= variants().count();
        if !is_callback && !naming::is_error_type(&model.graph.names[id].name) && found.insert(id) {
            stack.extend(variants().filter_map(|variant| variant.payload));
        }
    }
    found
}
