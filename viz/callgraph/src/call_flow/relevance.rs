//! Rates a call: whether it is noise, and how much it matters to the function that makes it.
//!
//! A weight is a product of factors between 0 and 1. The factors are set by hand; only their order of
//! magnitude is meant. They encode that a reader follows the request (calls that are passed the
//! caller's parameters), prefers the success path, and skips small or ubiquitous helpers.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::OnceLock;

use raftlens_source::internal::naming;
use raftlens_source::internal::outline::{BlockKind, Boundary, NameId, Outline, Step};
use raftlens_source::internal::std_names::is_std;
use raftlens_source::internal::std_types::is_builder_setter;

use super::SourceModel;
use super::hand_offs::Site;
use super::work::{self, Work};

/// Factor for each branch around a call.
const BRANCH: f64 = 0.93;
/// Factor for a call that runs only after a failure.
const ERROR_PATH: f64 = 0.4;
/// Factor for a call that neither takes a parameter of its caller nor works on `self`.
const UNRELATED: f64 = 0.75;
/// Factor for a call on `self` that takes no parameter of its caller.
const ON_SELF: f64 = 0.9;
/// Weight of a function that calls nothing; it grows to 1 with the work below it.
const LEAF: f64 = 0.7;
/// Factor for a function that only computes a number or a string: it has no effect, neither decides nor
/// fails, and returns no type of the source.
const COMPUTATION: f64 = 0.6;
/// Least weight of a call whose result decides a branch.
const DECISION: f64 = 0.9;
/// Strength of the effect of I/O or a hand-off that is at most three calls away.
const NEAR_IO: f64 = 0.9;
/// Weight of an unresolved call.
const GAP: f64 = 0.45;
/// A function with more callers than this is a utility, and its weight falls with their number.
const UTILITY_CALLERS: f64 = 8.0;
/// Weight of a message or a returned variant, and of a struct that is not handed off.
const DATA: f64 = 0.8;
const RECORD: f64 = 0.6;
/// Weight of a call into another crate, and of one that has an effect such as I/O.
const BOUNDARY: f64 = 0.75;
const EFFECT: f64 = 0.85;
/// Weight of an inferred hand-off with a single candidate.
const INFERRED: f64 = 0.7;
/// A constructor with more calls than this is drawn as a function, not as its record.
const CONSTRUCTOR_CALLS: usize = 2;

/// Why a call is collapsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Noise {
    Getter,
    Conversion,
    Logging,
    Metric,
    Error,
    TestDouble,
    /// `clone`, `unwrap` and the like, which are not even counted.
    Plumbing,
}

impl Noise {
    /// Returns the kind that [`CallFlowOptions::expand`](super::CallFlowOptions::expand) calls `name`.
    pub(super) fn from_name(name: &str) -> Option<Noise> {
        Some(match name {
            "getters" => Noise::Getter,
            "conversions" => Noise::Conversion,
            "logging" => Noise::Logging,
            "metrics" => Noise::Metric,
            "errors" => Noise::Error,
            "test-doubles" => Noise::TestDouble,
            _ => return None,
        })
    }
}

/// A weight, and the reason to collapse the edge if there is one.
pub(super) type Rating = (f64, Option<Noise>);

/// Facts about all functions from which calls are rated.
pub(super) struct Relevance<'a> {
    model: &'a SourceModel,
    index: &'a FunctionIndex,
    work: Work<'a>,
}

/// What a rating needs to know about each function of a source.
pub(super) struct FunctionIndex {
    /// Number of distinct callers of each function.
    callers: Vec<usize>,
    /// Implementations of each trait method that is called dynamically.
    implementations: HashMap<usize, BTreeSet<usize>>,
    /// Types without fields whose trait methods all do nothing.
    null_objects: HashSet<NameId>,
    /// The functions of each name, without their type.
    by_name: HashMap<String, Vec<usize>>,
    /// By function, on first use, since each splits several names into words.
    is_test_double: Vec<OnceLock<bool>>,
    is_metric: Vec<OnceLock<bool>>,
}

impl FunctionIndex {
    fn new(model: &SourceModel) -> FunctionIndex {
        let mut callers = vec![0; model.graph.functions.len()];
        let mut implementations: HashMap<usize, BTreeSet<usize>> = HashMap::new();
        let mut pairs = HashSet::new();
        for call in &model.graph.calls {
            callers[call.to] += usize::from(pairs.insert((call.from, call.to)));
            if let Some(declared) = call.declared {
                implementations.entry(declared).or_default().insert(call.to);
            }
        }
        let mut is_null_object: HashMap<NameId, bool> = HashMap::new();
        for (function, outline) in model.graph.functions.iter().zip(&model.outlines.functions) {
            if let (Some(id), Some(_)) = (outline.self_type, &function.of_trait) {
                let data = model.outlines.data.get(&id);
                let is_unit =
                    data.is_some_and(|data| data.fields.is_empty() && data.variants.is_empty());
                *is_null_object.entry(id).or_insert(is_unit) &=
                    outline.steps.iter().all(Step::is_field);
            }
        }
        let null_objects = is_null_object
            .into_iter()
            .filter_map(|(id, is_null_object)| is_null_object.then_some(id))
            .collect();
        let mut by_name: HashMap<String, Vec<usize>> = HashMap::new();
        for (index, function) in model.graph.functions.iter().enumerate() {
            by_name.entry(function.short_name().to_owned()).or_default().push(index);
        }
        let unknown = || vec![OnceLock::new(); model.graph.functions.len()];
        FunctionIndex {
            callers,
            implementations,
            null_objects,
            by_name,
            is_test_double: unknown(),
            is_metric: unknown(),
        }
    }
}

impl<'a> Relevance<'a> {
    pub(super) fn new(model: &'a SourceModel) -> Relevance<'a> {
        let index = model.memo.function_index.get_or_init(|| FunctionIndex::new(model));
        Relevance { model, index, work: Work::new(model) }
    }

    /// Whether a function belongs to a mock, a fake or a null object, or to a module of test support.
    pub(super) fn is_test_double(&self, function: usize) -> bool {
        let declared = &self.model.graph.functions[function];
        let self_type = self.model.outlines.functions[function].self_type;
        *self.index.is_test_double[function].get_or_init(|| {
            declared.name.rsplit_once("::").is_some_and(|(owner, _)| naming::is_test_double(owner))
                || naming::is_test_double(&declared.module)
                || (declared.of_trait.is_some()
                    && self_type.is_some_and(|id| self.index.null_objects.contains(&id)))
        })
    }

    /// Returns the number of implementations of a trait method, without test doubles.
    pub(super) fn implementations(&self, declared: usize) -> usize {
        let all = self.index.implementations.get(&declared).into_iter().flatten();
        all.filter(|function| !self.is_test_double(**function)).count().max(1)
    }

    /// Returns the implementations of a trait method, in source order.
    pub(super) fn all_implementations(&self, declared: usize) -> Vec<usize> {
        self.index.implementations.get(&declared).into_iter().flatten().copied().collect()
    }

    /// Rates a call of `to` by `from`, which is one of `alternatives` that may run.
    pub(super) fn call(&self, from: usize, step: &Step, to: usize, alternatives: usize) -> Rating {
        let fan_in = (UTILITY_CALLERS / self.index.callers[to].max(1) as f64).min(1.0).powf(0.25);
        let (declared, outline) =
            (&self.model.graph.functions[to], &self.model.outlines.functions[to]);
        let short_name = declared.name.rsplit("::").next().unwrap_or(&declared.name);
        // A predicate that decides a branch explains the flow, however small it is.
        let decides = outline.is_predicate
            && (step.context.decides || self.model.outlines.functions[from].is_predicate);
        let work = self.work_weight((to, 0));
        let purpose = if decides || step.context.decides {
            work.max(DECISION)
        } else if outline.returns_value
            && outline.returns.is_empty()
            && self.work.effect((to, 0)) == 0.0
        {
            work * COMPUTATION
        } else {
            work
        };
        // A call that leads to I/O is part of the request even if no parameter visibly flows into it.
        let is_unrelated = !step.context.passes_input && !step.context.is_on_self;
        let relation = if is_unrelated && self.work.effect((to, 0)) >= NEAR_IO {
            ON_SELF / UNRELATED
        } else {
            1.0
        };
        let weight = purpose * relation * fan_in / (alternatives as f64).sqrt();
        let is_metric = || naming::is_metric(&declared.name) || naming::is_metric(&declared.module);
        let noise = if self.is_test_double(to) && !self.is_test_double(from) {
            Some(Noise::TestDouble)
        } else if *self.index.is_metric[to].get_or_init(is_metric) {
            Some(Noise::Metric)
        } else if outline.returns_error || naming::is_error_function(short_name) {
            Some(Noise::Error)
        } else if self.work.spawns(to) {
            None
        } else if declared.of_trait.as_deref().is_some_and(naming::is_conversion_trait)
            || self.built_by(to).is_some()
        {
            Some(Noise::Conversion)
        } else {
            (self.is_getter(to) && !decides).then_some(Noise::Getter)
        };
        (weight, noise)
    }

    /// Returns the struct that a function builds, if it is a simple constructor.
    pub(super) fn built_by(&self, function: usize) -> Option<NameId> {
        let id = self.model.outlines.functions[function].constructs?;
        let is_struct =
            self.model.outlines.data.get(&id).is_some_and(|data| data.variants.is_empty());
        let is_short = self.work.own_calls((function, 0)) <= CONSTRUCTOR_CALLS;
        let does_work = self.work.spawns(function) || self.work.effect((function, 0)) >= NEAR_IO;
        (is_struct && is_short && !does_work).then_some(id)
    }

    /// Rates the construction of a struct or a variant.
    pub(super) fn data(&self, id: NameId) -> Rating {
        let name = &self.model.graph.names[id].name;
        let type_name = name.split("::").next().unwrap_or(name);
        let data = self.model.outlines.data.get(&id);
        let is_newtype = data.is_some_and(|data| data.enum_id.is_none() && data.fields.len() < 2);
        let noise = if naming::is_error_type(type_name) {
            Some(Noise::Error)
        } else if naming::is_metric(type_name) {
            Some(Noise::Metric)
        } else {
            (is_newtype && !self.model.outlines.sent.contains(&id)).then_some(Noise::Conversion)
        };
        let is_local = data.is_some_and(|data| data.enum_id.is_none())
            && !self.model.outlines.sent.contains(&id);
        (if is_local { RECORD } else { DATA }, noise)
    }

    /// Rates a call that leaves the source.
    pub(super) fn boundary(boundary: &Boundary, step: &Step) -> Rating {
        let (owner, name) = (boundary.owner.as_deref(), boundary.name.as_str());
        if owner.is_some_and(|owner| is_builder_setter(owner, name)) {
            // These two options decide what happens to an existing file.
            let is_step = matches!(name, "create_new" | "truncate");
            return (BOUNDARY, (!is_step).then_some(Noise::Getter));
        }

        let is_dependency = owner.is_some_and(|owner| !naming::is_plain_std(owner));
        let changes_state = naming::is_mutation(name) && (is_dependency || step.context.is_on_self);
        if naming::is_lock(owner, name)
            || naming::is_scheduling(name)
            || boundary.is_wait()
            || changes_state
        {
            return (EFFECT, None);
        }

        // A method on the result of a foreign call is a setter or an adapter, unless it does I/O.
        let is_chained = boundary.is_method
            && owner.is_none()
            && boundary.receiver.is_none()
            && !step.context.is_on_self;
        let does_io = naming::is_io(name) || matches!(name, "sync_all" | "sync_data");
        let is_boilerplate = name.starts_with(char::is_uppercase)
            || name.starts_with("__")
            || matches!(name, "poll_fn" | "project" | "try_with")
            // A method of a constant, such as the bits of a flag.
            || (!boundary.has_arguments && boundary.receiver.as_ref().is_some_and(|receiver| receiver.starts_with(char::is_uppercase)))
            || name.split('_').any(|word| word == "spawn")
            || boundary.owner.as_deref().is_some_and(naming::is_plain_std)
            || (is_std(name) && !naming::is_io(name) && !(is_dependency && name == "get"))
            || (is_chained && !does_io);
        if is_boilerplate {
            return (BOUNDARY, Some(Noise::Plumbing));
        }
        let noise = if owner.is_some_and(naming::is_logger)
            || (owner.is_none() && boundary.receiver.as_deref() == Some("span"))
        {
            Some(Noise::Logging)
        } else if naming::is_error_function(name) {
            Some(Noise::Error)
        } else if naming::is_metric(name)
            || boundary.owner.as_deref().is_some_and(naming::is_metric)
        {
            Some(Noise::Metric)
        } else {
            naming::is_accessor(name, boundary.has_arguments).then_some(Noise::Getter)
        };
        (if work::effect(boundary, step) > 0.0 { EFFECT } else { BOUNDARY }, noise)
    }

    /// Returns the weight of an inferred edge that is one of `candidates`.
    pub(super) fn inferred_weight(candidates: usize) -> f64 {
        INFERRED / candidates.max(1) as f64
    }

    /// Returns the factor for the place of a step, which lies in `blocks`.
    pub(super) fn context_weight(outline: &Outline, step: &Step, blocks: &[usize]) -> f64 {
        let blocks = || blocks.iter().map(|block| &outline.blocks[*block]);
        let is_branch = |kind| {
            !matches!(
                kind,
                BlockKind::Inline
                    | BlockKind::Closure
                    | BlockKind::FunctionArgument
                    | BlockKind::Spawn
                    | BlockKind::Select
                    | BlockKind::Join
                    | BlockKind::ElseIfTest(_)
                    | BlockKind::Loop(_)
            )
        };
        let branches =
            blocks().filter(|block| is_branch(block.kind) && !block.is_success_path).count();
        let error_path = if blocks().any(|block| block.is_error_path) { ERROR_PATH } else { 1.0 };
        let relation = match (step.context.passes_input, step.context.is_on_self) {
            (true, _) => 1.0,
            (false, true) => ON_SELF,
            (false, false) => UNRELATED,
        };
        BRANCH.powi(branches as i32) * error_path * relation
    }

    /// Returns the noise that the place of a step implies.
    pub(super) fn context_noise(step: &Step) -> Option<Noise> {
        match (step.context.is_logging, step.context.is_metric) {
            (true, _) => Some(Noise::Logging),
            (false, true) => Some(Noise::Metric),
            (false, false) => None,
        }
    }

    /// Returns the weight of a function or closure by the work below it.
    pub(super) fn work_weight(&self, site: Site) -> f64 {
        LEAF + (1.0 - LEAF) * self.work.below(site)
    }

    /// Returns the number of calls in and below a function or closure; deeper ones count less.
    pub(super) fn size(&self, site: Site) -> f64 {
        self.work.size(site)
    }

    /// Returns the functions that have this name after their type.
    pub(super) fn named(&self, name: &str) -> &[usize] {
        self.index.by_name.get(name).map_or(&[], Vec::as_slice)
    }

    /// Rates an unresolved call of a function `name`. It is a getter if all its candidates are.
    pub(super) fn gap(&self, name: &str) -> Rating {
        let is_trivial = |function: &usize| {
            self.is_getter(*function)
                || self.model.graph.functions[*function]
                    .of_trait
                    .as_deref()
                    .is_some_and(naming::is_conversion_trait)
        };
        let candidates = self.named(name);
        if matches!(
            name,
            "unwrap" | "expect" | "map" | "map_err" | "and_then" | "ok" | "clone" | "into" | "iter"
        ) {
            return (GAP, Some(Noise::Conversion));
        }
        (
            GAP,
            (!candidates.is_empty() && candidates.iter().all(is_trivial)).then_some(Noise::Getter),
        )
    }

    fn is_getter(&self, function: usize) -> bool {
        let outline = &self.model.outlines.functions[function];
        let only_sets = outline.has_builder_shape && outline.blocks.len() == 1;
        (outline.has_accessor_shape || only_sets) && self.work.own_calls((function, 0)) == 0
    }
}
