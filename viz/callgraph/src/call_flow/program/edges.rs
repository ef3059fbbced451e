//! Finds the edges that leave a node: its calls, the data that it uses, and its hand-offs.

use std::rc::Rc;

use raftlens_source::internal::naming;
use raftlens_source::internal::outline::{BlockKind, NameId, SelfType, Step, StepKind};

use super::{
    External, MAX_SEND_DEPTH, MAX_WRAPPERS, MESSAGE, OTHER_BUILD, Program, ProgramEdge,
    ProgramNode, ProgramRelation, RESULT,
};
use crate::call_flow::hand_offs::{Site, is_only_tested, may_send};
use crate::call_flow::relevance::{Noise, Relevance};
use crate::call_flow::site_names::SiteName;

impl Program<'_> {
    /// Returns the edges that leave `node`, in evaluation order, and runs them through wrappers.
    pub(in crate::call_flow) fn edges(&self, node: &ProgramNode) -> Rc<[ProgramEdge]> {
        let Some(kept) = &self.kept_wrappers else { return self.direct_edges(node) };
        if let Some(known) = self.edges.borrow().get(node) {
            return Rc::clone(known);
        }
        let through_wrappers = |mut edge: ProgramEdge| {
            while let ProgramNode::Function(wrapper) = edge.to
                && edge.noise.is_none()
                && matches!(edge.kind, ProgramRelation::Call | ProgramRelation::Deferred)
                && edge.condition.is_none()
                && edge.via.len() < MAX_WRAPPERS
                && !kept.contains(&wrapper)
                && let Some(callee) = self.wrapped_by(wrapper)
            {
                edge.via.push(wrapper);
                edge.to = ProgramNode::Function(callee);
            }
            edge
        };
        let edges: Rc<[ProgramEdge]> =
            self.direct_edges(node).iter().cloned().map(through_wrappers).collect();
        self.edges.borrow_mut().insert(node.clone(), Rc::clone(&edges));
        edges
    }

    /// Returns the callee of a wrapper: a function whose only call is unconditional, and to a function
    /// with the same name or an extension of it, as from `get` to `get_with_options`.
    fn wrapped_by(&self, wrapper: usize) -> Option<usize> {
        let edges = self.direct_edges(&ProgramNode::Function(wrapper));
        let mut relevant = edges.iter().filter(|edge| edge.noise.is_none());
        let only = relevant.next().filter(|only| {
            only.kind == ProgramRelation::Call && only.noise.is_none() && only.condition.is_none()
        })?;
        let (ProgramNode::Function(callee), None) = (&only.to, relevant.next()) else {
            return None;
        };
        let (outline, functions) = (self.outline(wrapper), &self.model.graph.functions);
        let is_unconditional = outline.branch(outline.steps[only.step?].block) == 0;

        // The closure that a function is passed has no edge here, but is one of its calls.
        let runs_closure =
            outline.steps.iter().any(|step| matches!(step.kind, StepKind::InvokeParameter));
        (is_unconditional
            && !runs_closure
            && *callee != wrapper
            && functions[*callee].short_name().starts_with(functions[wrapper].short_name()))
        .then_some(*callee)
    }

    /// Returns the edges that leave `node`, except for the calls that the picks in `show` leave out.
    pub(in crate::call_flow) fn direct_edges(&self, node: &ProgramNode) -> Rc<[ProgramEdge]> {
        if self.picks.is_empty() {
            return self.all_edges(node);
        }
        if let Some(known) = self.direct_edges.borrow().get(node) {
            return Rc::clone(known);
        }

        let all = self.all_edges(node);
        let edges: Rc<[ProgramEdge]> =
            all.iter().filter(|edge| self.is_picked(node, edge)).cloned().collect();
        self.direct_edges.borrow_mut().insert(node.clone(), Rc::clone(&edges));
        edges
    }

    /// Whether no pick in `show` is about the callee of an edge of `node`, or one of them names that very call.
    pub(in crate::call_flow) fn is_picked(&self, node: &ProgramNode, edge: &ProgramEdge) -> bool {
        // A pick is not about a namesake that its callee delegates to, or that is shown by its own name.
        let is_about = |pick: &&SiteName<'_>| {
            pick.callee.matches(self, &edge.to)
                && (!pick.callee.matches(self, node) || pick.has_caller(self, node))
                && !self.unpicked.iter().any(|other| other.is_narrower(self, pick, &edge.to))
        };
        let mut picks = self.picks.iter().filter(is_about).peekable();
        picks.peek().is_none() || picks.any(|pick| pick.matches(self, node, edge))
    }

    /// Returns an edge for each step of `node`.
    pub(in crate::call_flow) fn all_edges(&self, node: &ProgramNode) -> Rc<[ProgramEdge]> {
        if let Some(known) = self.all_edges.borrow().get(node) {
            return Rc::clone(known);
        }

        let mut edges = match (node, node.body()) {
            (ProgramNode::Provided(_, self_type), Some(site)) => {
                self.body_edges(site, Some(*self_type))
            }
            (_, Some(site)) => self.body_edges(site, None),
            (ProgramNode::Data(id), None) => self.receiver_edges(*id),
            (ProgramNode::Field(id), None) => self.record_edges(*id),
            (ProgramNode::Method(declared), None) => self.implementation_edges(*declared),
            (_, None) => Vec::new(),
        };
        for edge in &mut edges {
            edge.noise = edge.noise.filter(|noise| !self.shown.contains(noise));
        }

        let edges: Rc<[ProgramEdge]> = edges.into();
        self.all_edges.borrow_mut().insert(node.clone(), Rc::clone(&edges));
        edges
    }

    /// Whether a selection may follow an edge of `tail`. A helper's parameter is the closure of just one
    /// caller, so that closure is reached from its creator, unless the helper is the root or `show` pairs them.
    pub(in crate::call_flow) fn can_follow(&self, tail: &ProgramNode, edge: &ProgramEdge) -> bool {
        let Some(((function, _), step)) = tail.body().zip(edge.step) else { return true };
        let invokes_parameter = edge.kind == ProgramRelation::Invoke
            && matches!(self.outline(function).steps[step].kind, StepKind::InvokeParameter);

        !invokes_parameter
            || self.roots.contains(&function)
            || self.picks.iter().any(|pick| pick.callee.matches(self, &edge.to))
    }

    /// Whether two edges of `tail` are one call of a function that has a definition for each `cfg` condition.
    pub(in crate::call_flow) fn are_variants(
        &self,
        tail: &ProgramNode,
        one: &ProgramEdge,
        other: &ProgramEdge,
    ) -> bool {
        let call = |edge: &ProgramEdge| {
            let step = &self.outline(tail.body()?.0).steps[edge.step?];
            let StepKind::Call { to, declared: None, .. } = step.kind else { return None };
            edge.condition.map(|_| (step.line, self.model.graph.functions[to].short_name()))
        };
        one.condition != other.condition && call(one).is_some() && call(one) == call(other)
    }

    /// Whether the default build lacks a call or its callee.
    pub(in crate::call_flow) fn is_in_other_build(&self, edge: &ProgramEdge) -> bool {
        edge.condition.is_some_and(|id| !self.model.outlines.conditions[id].is_default)
            || edge.to.body().is_some_and(|(callee, _)| self.outline(callee).is_in_other_build)
    }

    /// Returns an edge to each struct that a field holds.
    fn record_edges(&self, field: NameId) -> Vec<ProgramEdge> {
        let held =
            self.model.outlines.fields.get(&field).into_iter().flat_map(|field| &field.holds);
        held.map(|id| ProgramEdge::new(ProgramNode::Data(*id), ProgramRelation::Holds, (1.0, None)))
            .collect()
    }

    /// Whether the uses of a field have edges.
    fn has_field(&self, id: NameId) -> bool {
        self.restored.is_none() || self.fields.contains(&id)
    }

    fn receiver_edges(&self, message: NameId) -> Vec<ProgramEdge> {
        let sites = self.hand_offs.receivers.get(&message).map_or(&[][..], Vec::as_slice);
        let edge = |site: &Site| {
            let to = if site.1 == 0 {
                ProgramNode::Function(site.0)
            } else {
                ProgramNode::Handler(*site)
            };
            let noise = self.relevance.is_test_double(site.0).then_some(Noise::TestDouble);
            // The receiver that does the most work is the likeliest.
            let work = |site: &Site| self.relevance.work_weight(*site);
            let rank = sites.iter().filter(|other| work(other) >= work(site)).count();
            ProgramEdge::new(
                to,
                ProgramRelation::Receive,
                (Relevance::inferred_weight(rank), noise),
            )
        };
        sites.iter().map(edge).collect()
    }

    /// Returns the edges of a body. `self_type` is the type that a provided method is called on.
    fn body_edges(&self, (function, body): Site, self_type: Option<NameId>) -> Vec<ProgramEdge> {
        let outline = self.outline(function);
        let is_built = |edge: &ProgramEdge, message: &ProgramNode| {
            let is_sent = |step: usize| matches!(outline.steps[step].kind, StepKind::Send(_));
            edge.to == *message && !edge.step.is_some_and(is_sent)
        };

        let mut edges: Vec<ProgramEdge> = Vec::new();
        for index in outline.blocks[body].steps.clone() {
            let step = &outline.steps[index];
            if matches!(step.kind, StepKind::Field { id, .. } if !self.has_field(id)) {
                continue;
            }

            let blocks: Vec<usize> =
                outline.ancestors(step.block).take_while(|block| *block != body).collect();
            if blocks.iter().any(|block| self.hand_offs.deferred.contains(&(function, *block))) {
                continue;
            }
            // Steps have a frame for a closure, so only its own task sets it apart there.
            let is_deferred = outline.makes_future(index)
                || self.is_map && outline.is_deferred(body, index)
                || blocks.iter().any(|block| outline.blocks[*block].kind == BlockKind::Spawn);
            let context_weight = Relevance::context_weight(outline, step, &blocks);
            let callee_type = match step.context.self_type {
                SelfType::Known(id) => Some(id),
                SelfType::Inherited => self_type,
                SelfType::Unknown => None,
            };
            let step_edges = self.step_edges(function, step).into_iter();
            for mut edge in step_edges.filter_map(|edge| self.on_type(step, edge, callee_type)) {
                edge.step = Some(index);
                edge.weight *= context_weight;
                edge.condition = step.context.condition;
                if !outline.is_in_other_build && self.is_in_other_build(&edge) {
                    edge.weight *= OTHER_BUILD;
                }
                edge.noise = Relevance::context_noise(step).or(edge.noise);
                if is_deferred && edge.kind == ProgramRelation::Call {
                    edge.kind = ProgramRelation::Deferred;
                }

                // A message is drawn where it is sent, and not again where it was built.
                if matches!(step.kind, StepKind::Send(_))
                    && let Some(built) = edges.iter().rposition(|own| is_built(own, &edge.to))
                {
                    edges.remove(built);
                }
                edges.push(edge);
            }

            if let Some(receiver) = self.hand_offs.channel_receiver(outline, index) {
                let edge = ProgramEdge::new(
                    ProgramNode::Function(receiver),
                    ProgramRelation::Receive,
                    (MESSAGE, None),
                );
                edges.push(ProgramEdge { step: Some(index), ..edge });
            }
        }

        self.join_implementations(function, edges)
    }

    pub(in crate::call_flow) fn step_edges(
        &self,
        function: usize,
        step: &Step,
    ) -> Vec<ProgramEdge> {
        let edge = ProgramEdge::new;
        let gap = |rating| {
            edge(
                ProgramNode::Gap(function, self.written_callee(function, step)),
                ProgramRelation::Call,
                rating,
            )
        };
        let relevance = &self.relevance;
        match &step.kind {
            StepKind::Call { to, declared: Some(_), .. } if self.is_copy(*to) => Vec::new(),
            StepKind::Call { to, declared, is_by_name } => {
                let alternatives =
                    declared.map_or(1, |declared| relevance.implementations(declared));
                let kind = match (is_by_name, alternatives) {
                    (true, _) => ProgramRelation::ByName,
                    (false, 2..) => ProgramRelation::Dispatch,
                    (false, _) => ProgramRelation::Call,
                };
                let call = edge(
                    ProgramNode::Function(*to),
                    kind,
                    relevance.call(function, step, *to, alternatives),
                );
                // A simple constructor is drawn as the record that it builds.
                let built = relevance.built_by(*to).map(|id| {
                    edge(ProgramNode::Data(id), ProgramRelation::Build, relevance.data(id))
                });
                std::iter::once(call).chain(built).collect()
            }
            StepKind::Boundary(boundary) if boundary.is_unresolved => {
                vec![gap(relevance.gap(&boundary.name))]
            }
            StepKind::Boundary(boundary) => {
                let rating = Relevance::boundary(boundary, step);
                let is_restored =
                    self.restored.as_ref().is_none_or(|names| names.contains(&&*boundary.name));
                if rating.1 == Some(Noise::Plumbing) && !is_restored {
                    return Vec::new();
                }

                let (owner, name) = (boundary.owner.clone(), boundary.name.clone());
                let receiver = boundary
                    .receiver
                    .clone()
                    .filter(|_| owner.as_deref().is_none_or(naming::is_plain_std));
                vec![edge(
                    ProgramNode::Boundary(External { owner, name, receiver }),
                    ProgramRelation::Call,
                    rating,
                )]
            }
            StepKind::Build(id) => {
                let Some(data) = self.model.outlines.data.get(id) else { return Vec::new() };
                let is_returned =
                    |id| !step.context.decides && self.outline(function).returns.contains(&id);
                let node = match data.enum_id {
                    None => ProgramNode::Data(*id),
                    Some(_) if is_only_tested(self.model, function, step, MAX_SEND_DEPTH) => {
                        return Vec::new();
                    }
                    Some(enum_id) if self.hand_offs.is_message(self.model, *id) => {
                        // A variant that stays in its function is only a value.
                        if is_returned(enum_id) || may_send(self.model, function, MAX_SEND_DEPTH) {
                            ProgramNode::Data(*id)
                        } else {
                            ProgramNode::Returned((function, 0), *id)
                        }
                    }
                    Some(enum_id) if is_returned(enum_id) => ProgramNode::Returned(
                        (function, self.outline(function).branch(step.block)),
                        *id,
                    ),
                    Some(_) if naming::is_error_type(&self.model.graph.names[*id].name) => {
                        ProgramNode::Data(*id)
                    }
                    Some(_) => return Vec::new(),
                };
                let (weight, noise) = relevance.data(*id);
                let weight =
                    if self.hand_offs.receivers.contains_key(id) { MESSAGE } else { weight };
                // A struct that is merely the function's result adds little to its name.
                let is_result = data.enum_id.is_none()
                    && !self.model.outlines.sent.contains(id)
                    && self.outline(function).returns.contains(id);
                vec![edge(
                    node,
                    ProgramRelation::Build,
                    (if is_result { RESULT * weight } else { weight }, noise),
                )]
            }
            StepKind::Field { id, .. } if self.has_field(*id) => {
                let noise = (!self.fields.contains(id)).then_some(Noise::Plumbing);
                vec![edge(ProgramNode::Field(*id), ProgramRelation::Use, (1.0, noise))]
            }
            StepKind::Send(id) if self.hand_offs.receivers.contains_key(id) => {
                vec![edge(ProgramNode::Data(*id), ProgramRelation::Build, relevance.data(*id))]
            }
            StepKind::Closure(block) if self.hand_offs.deferred.contains(&(function, *block)) => {
                let weight = relevance.work_weight((function, *block));
                vec![edge(
                    ProgramNode::Callback((function, *block)),
                    ProgramRelation::Store,
                    (weight, None),
                )]
            }
            StepKind::Invoke | StepKind::InvokeParameter => {
                let sites = self.invoked(function, step);
                // The calls of a closure that is passed directly are edges of the function that passes it.
                let is_passed = matches!(step.kind, StepKind::InvokeParameter)
                    && self.hand_offs.takes_closure.contains(&function);
                if sites.is_empty() && !is_passed {
                    return vec![gap(relevance.gap(""))];
                }
                let weight = Relevance::inferred_weight(sites.len());
                sites
                    .into_iter()
                    .map(|site| {
                        edge(ProgramNode::Callback(site), ProgramRelation::Invoke, (weight, None))
                    })
                    .collect()
            }
            StepKind::Field { .. }
            | StepKind::Send(_)
            | StepKind::Closure(_)
            | StepKind::Retracted => Vec::new(),
        }
    }

    /// Returns the closures that an invocation may run: those passed to the function, those stored in the variants that the enclosing
    /// arms match, or else in any slot that the function touches.
    fn invoked(&self, function: usize, step: &Step) -> Vec<Site> {
        if matches!(step.kind, StepKind::InvokeParameter) {
            return self.hand_offs.arguments.get(&function).cloned().unwrap_or_default();
        }
        let outline = self.outline(function);
        let matched =
            outline.ancestors(step.block).flat_map(|block| &outline.blocks[block].variants);
        let mut slots: Vec<NameId> =
            matched.copied().filter(|id| outline.slots.contains(id)).collect();
        if slots.is_empty() {
            slots.clone_from(&outline.slots);
        }
        slots.sort_unstable();
        slots.dedup();
        let stored = slots.iter().filter_map(|slot| self.hand_offs.callbacks.get(slot)).flatten();
        // A closure that wraps another callback does not invoke itself.
        stored.copied().filter(|(owner, _)| *owner != function).collect()
    }
}
