//! Narrows and joins the edges of calls through a trait.

use raftlens_source::internal::outline::{NameId, SelfType, Step, StepKind};

use super::program::{Program, ProgramEdge, ProgramNode, ProgramRelation};
use super::relevance::Noise;
use super::site_names::SiteName;
use super::{CallFlowOptions, SourceModel};

/// Most implementations that a chart of steps draws for one call. Two are a choice that a reader can follow;
/// more become one node.
const MAX_IMPLEMENTATIONS: usize = 2;

/// Returns the functions that `show` names alone and `expand` does not. A trait's method among them is
/// asked for as one step.
pub(super) fn shown_methods(model: &SourceModel, options: &CallFlowOptions) -> Vec<usize> {
    let expanded: Vec<usize> =
        options.expanded_names().flat_map(|name| model.find_functions(name)).collect();
    let shown = options.show.iter().map(|entry| SiteName::new(model, entry).callee.declarations);
    shown
        .filter(|found| found.len() == 1)
        .flatten()
        .filter(|function| !expanded.contains(function))
        .collect()
}

impl Program<'_> {
    /// Returns the edge of a call on a known type; none if it leads to the method of another type.
    pub(super) fn on_type(
        &self,
        step: &Step,
        mut edge: ProgramEdge,
        self_type: Option<NameId>,
    ) -> Option<ProgramEdge> {
        let (Some(self_type), ProgramNode::Function(callee)) = (self_type, &edge.to) else {
            return Some(edge);
        };
        let callee = *callee;

        if let StepKind::Call { declared: Some(declared), .. } = step.kind {
            // Without an impl of its own, the type has the provided method or a blanket impl.
            let all = self.relevance.all_implementations(declared);
            let count =
                |wanted| all.iter().filter(|own| self.outline(**own).self_type == wanted).count();
            let wanted = Some(self_type).filter(|own| count(Some(*own)) > 0);

            if count(wanted) > 0 && self.outline(callee).self_type != wanted {
                return None;
            }
            if count(wanted) == 1 && edge.kind == ProgramRelation::Dispatch {
                edge.kind = ProgramRelation::Call;
                edge.weight = self.without_alternatives(edge.weight, declared);
            }
        }

        let mut steps = self.outline(callee).steps.iter();
        if steps.any(|step| step.context.self_type == SelfType::Inherited) {
            edge.to = ProgramNode::Provided(callee, self_type);
        }
        Some(edge)
    }

    /// Returns the weight that a call would have if its callee were the only implementation.
    fn without_alternatives(&self, weight: f64, declared: usize) -> f64 {
        (weight * (self.relevance.implementations(declared) as f64).sqrt()).min(1.0)
    }

    /// Replaces the edges of each call that has many implementations by one edge to the trait's method.
    pub(super) fn join_implementations(
        &self,
        function: usize,
        edges: Vec<ProgramEdge>,
    ) -> Vec<ProgramEdge> {
        let step = |edge: &ProgramEdge| edge.step.map(|step| &self.outline(function).steps[step]);
        let dispatch = |edge: &ProgramEdge| step(edge)?.context.dispatch;

        let mut joined = Vec::new();
        for call in edges.chunk_by(|a, b| dispatch(a).is_some() && dispatch(a) == dispatch(b)) {
            let callees = || {
                let is_real = |edge: &&ProgramEdge| edge.noise != Some(Noise::TestDouble);
                call.iter().filter(is_real).filter(|edge| edge.to.function().is_some())
            };
            let strongest =
                callees().max_by_key(|edge| (edge.noise.is_none(), edge.weight.to_bits()));

            match (strongest, step(&call[0]).map(|step| &step.kind)) {
                (Some(edge), Some(StepKind::Call { declared: Some(declared), .. }))
                    if self.is_one_node(function, *declared, &Vec::from_iter(callees())) =>
                {
                    joined.push(ProgramEdge {
                        to: ProgramNode::Method(*declared),
                        weight: self.without_alternatives(edge.weight, *declared),
                        condition: None,
                        ..edge.clone()
                    });
                }
                _ => joined.extend_from_slice(call),
            }
        }
        joined
    }

    /// Whether a call of a trait's method in `caller` is drawn as that method, and not as its `callees`.
    fn is_one_node(&self, caller: usize, declared: usize, callees: &[&ProgramEdge]) -> bool {
        if !self.is_map {
            // A wrapper's own method, if it alone were shown, would look like a recursion.
            let own_type = self.outline(caller).self_type;
            let is_own_and_named = |callee: usize| {
                self.outline(callee).self_type == own_type && self.named_functions.contains(&callee)
            };
            let mut functions = callees.iter().filter_map(|edge| edge.to.function());
            if callees.len() > 1 && own_type.is_some() && functions.any(is_own_and_named) {
                return true;
            }
            return callees.len() > MAX_IMPLEMENTATIONS
                && self.joined_methods.as_ref().is_none_or(|all| all.contains(&declared));
        }

        // A generic wrapper is an implementation itself, and nothing says which others it wraps.
        let mut functions = callees.iter().filter_map(|edge| edge.to.function());
        let is_wrapper = functions.clone().any(|callee| callee == caller);
        let is_named = |callee| callee != declared && self.named_functions.contains(&callee);
        callees.len() > 1 && (is_wrapper || !functions.any(is_named))
    }

    /// Returns the edges from a trait's method to its implementations.
    pub(super) fn implementation_edges(&self, declared: usize) -> Vec<ProgramEdge> {
        let all = self.relevance.all_implementations(declared).into_iter();
        let edge = |function: usize| {
            let noise = self.relevance.is_test_double(function).then_some(Noise::TestDouble);
            let weight = self.relevance.work_weight((function, 0));
            ProgramEdge::new(
                ProgramNode::Function(function),
                ProgramRelation::Call,
                (weight, noise),
            )
        };
        all.filter(|function| !self.is_copy(*function)).map(edge).collect()
    }
}
