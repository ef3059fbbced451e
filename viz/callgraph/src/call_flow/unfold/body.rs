//! Lists the drawn calls of one body in the order of execution, and moves the calls in a closure to the
//! function that runs it.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_source::internal::data_flow::Flag;
use raftlens_source::internal::execution_order::Runner;
use raftlens_source::internal::outline::{BlockKind, Exit, StepKind};

use super::frames::Framer;
use super::{Call, Unfolder};
use crate::call_flow::branches::{blocks_around, final_jump};
use crate::call_flow::comments::tokens;
use crate::call_flow::hand_offs::Site;
use crate::call_flow::program::{ProgramEdge, ProgramNode, ProgramRelation};

/// A closure whose calls are drawn below the function that it is passed to.
pub(super) struct Passed {
    creator: ProgramNode,
    closure: Site,
    edges: Vec<ProgramEdge>,
}

/// A body that is being drawn.
struct Body<'a> {
    tail: &'a ProgramNode,
    site: Site,
    is_hidden: bool,
    /// The functions that are being drawn around it.
    ancestors: &'a [usize],
}

impl Unfolder<'_, '_> {
    /// Returns the drawn calls below `call`.
    pub(super) fn calls_below(
        &self,
        call: &Call,
        passed: Option<Passed>,
        ancestors: &[usize],
    ) -> Vec<Call> {
        let is_hidden = call.is_hidden;
        let edges = match is_hidden {
            true => self.hidden.calls(&call.node),
            false => self.selection.calls(self.program, &call.node),
        };

        let Some((function, block)) = call.node.body() else {
            return self.alternatives(&call.node, edges);
        };

        // The arm that receives a message is drawn inside its loop and its `match`.
        let block = if matches!(call.node, ProgramNode::Handler(_)) { 0 } else { block };
        let body = Body { tail: &call.node, site: (function, block), is_hidden, ancestors };
        self.arrange(&body, edges, passed)
    }

    /// Returns the receivers of a message, or the implementations of a method.
    fn alternatives(&self, tail: &ProgramNode, edges: Vec<ProgramEdge>) -> Vec<Call> {
        let frame = (edges.len() > 1).then(|| self.frame_ids.frame("one of".to_owned()));
        let call = |edge| Call { frames: Vec::from_iter(frame.clone()), ..Call::new(tail, edge) };
        edges.into_iter().map(call).collect()
    }

    fn arrange(
        &self,
        body: &Body<'_>,
        edges: Vec<ProgramEdge>,
        passed: Option<Passed>,
    ) -> Vec<Call> {
        let function = body.site.0;

        // A hidden call that leaves nothing behind must not make its branch count as drawn.
        let mut calls = self.pass_closures(body, edges);
        calls.retain(|call| {
            let passed = call.passed.iter().flat_map(|passed| &passed.edges);
            call.edge.iter().chain(passed).any(|edge| self.hidden.leaves_node(body.tail, edge))
        });

        // `None` stands for the place where the body runs the closure that it was passed.
        let mut items: Vec<(usize, Option<Call>)> =
            calls.into_iter().filter_map(|call| Some((call.step()?.1, Some(call)))).collect();
        if passed.is_some() {
            items.extend(self.only_invocation(function).map(|step| (step, None)));
        }
        let ranks = self.program.ranks(function);
        items.sort_by_key(|(step, _)| ranks[*step]);

        let name = self.program.model.graph.functions[function].short_name();
        let framer = Framer {
            wording: &self.wording,
            ids: &self.frame_ids,
            outline: self.program.outline(function),
            body: body.site,
            inlined_name: body.is_hidden.then_some(name),
            is_draft: self.options.is_draft(),
            has_guards: self.options.guards,
        };
        let steps: Vec<usize> = items.iter().map(|(step, _)| *step).collect();

        let (mut result, mut passed) = (Vec::new(), passed);
        for ((step, call), frames) in items.into_iter().zip(framer.frames(&steps)) {
            let calls = match call {
                Some(call) => vec![call],
                None => self.closure_calls(body, passed.take()),
            };
            for mut call in calls {
                call.frames.splice(0..0, frames.clone());
                call.is_detour |= self.is_detour(body.site, step);
                call.labels.extend(self.step_labels(body.site, step, &call));
                result.push(call);
            }
        }

        self.frame_dispatches(&mut result);
        if self.options.is_draft() && !self.options.is_map() {
            self.count_operands(result)
        } else {
            result
        }
    }

    fn closure_calls(&self, runner: &Body<'_>, passed: Option<Passed>) -> Vec<Call> {
        let Some(Passed { creator, closure, edges }) = passed else { return Vec::new() };

        let body = Body { tail: &creator, site: closure, is_hidden: false, ..*runner };
        let mut calls = self.arrange(&body, edges, None);
        calls.iter_mut().for_each(|call| call.labels.insert(0, "closure".to_owned()));
        calls
    }

    /// Returns a call for each edge, except for those that move into the call that runs their closure.
    fn pass_closures(&self, body: &Body<'_>, edges: Vec<ProgramEdge>) -> Vec<Call> {
        let outline = self.program.outline(body.site.0);
        let mut moved: BTreeMap<usize, Passed> = BTreeMap::new();
        let mut calls = Vec::new();

        for edge in &edges {
            let mut runners = edge.step.map(|step| outline.runners(step)).unwrap_or_default();
            runners.retain(|runner| runner.closure > body.site.1);

            // The outermost closure moves first, and takes the inner ones along.
            if let Some(runner) = runners.iter().rfind(|runner| self.can_move(body, runner, &edges))
            {
                let passed = moved.entry(runner.call).or_insert_with(|| Passed {
                    creator: body.tail.clone(),
                    closure: (body.site.0, runner.closure),
                    edges: Vec::new(),
                });
                passed.edges.push(edge.clone());
                continue;
            }

            let mut call = Call::new(body.tail, edge.clone());
            call.closure_for =
                runners.first().and_then(|runner| outline.blocks[runner.closure].passed_to);
            calls.push(call);
        }

        for call in calls.iter_mut().filter(|call| call.node.body().is_some()) {
            call.passed = call.step().and_then(|(_, step)| moved.remove(&step));
        }
        calls
    }

    /// Whether a closure has exactly one place in a drawn function that runs it.
    fn can_move(&self, body: &Body<'_>, runner: &Runner, edges: &[ProgramEdge]) -> bool {
        let outline = self.program.outline(body.site.0);
        let Some(helper) = outline.blocks[runner.closure].passed_to else { return false };
        let is_call = |edge: &&ProgramEdge| {
            edge.step == Some(runner.call) && edge.to.function() == Some(helper)
        };
        let Some(edge) = edges.iter().find(is_call) else { return false };

        // A hidden function of a draft takes its callees with it, which these are not.
        let is_dropped = self.options.is_draft() && self.hidden.hides(body.tail, edge);
        let is_recursive = body.site.0 == helper || body.ancestors.contains(&helper);
        if is_dropped || is_recursive || edge.kind == ProgramRelation::Dispatch {
            return false;
        }

        // A map has one node for the helper, which would seem to run this closure for every caller.
        if self.options.is_map() {
            return false;
        }

        // Nothing says which of several closures an invocation runs.
        let closures =
            outline.blocks.iter().filter(|block| block.receiving_step == Some(runner.call));

        // The call must not be in another closure, which could move away without this one.
        let around_closure = blocks_around(outline, 0, runner.closure);
        let is_beside = outline.ancestors(outline.steps[runner.call].block).all(|block| {
            outline.blocks[block].kind != BlockKind::Closure || around_closure.contains(&block)
        });

        closures.count() <= 1 && is_beside && self.only_invocation(helper).is_some()
    }

    /// Returns the step at which a function calls a parameter, if it has exactly one, and no callee may have another.
    fn only_invocation(&self, function: usize) -> Option<usize> {
        if self.program.outline(function).forwards_closure {
            return None;
        }

        let steps = &self.program.outline(function).steps;
        let mut found =
            (0..steps.len()).filter(|step| matches!(steps[*step].kind, StepKind::InvokeParameter));
        found.next().filter(|_| found.next().is_none())
    }

    /// Whether a step runs only after an error, or on the way to an early return.
    fn is_detour(&self, (function, body): Site, step: usize) -> bool {
        let outline = self.program.outline(function);
        blocks_around(outline, body, outline.steps[step].block).into_iter().any(|block| {
            let returns = final_jump(outline, block).is_some_and(|jump| jump.exit == Exit::Return);
            let is_loop = matches!(outline.blocks[block].kind, BlockKind::Loop(_));
            returns && !is_loop || outline.blocks[block].is_error_path
        })
    }

    /// Returns the conditions of a step that have no frame.
    fn step_labels(&self, (function, body): Site, step: usize, call: &Call) -> Vec<String> {
        let outline = self.program.outline(function);
        let mut labels = Vec::new();

        if outline.is_in_plain_closure(body, step) {
            labels.push(match call.closure_for {
                Some(helper) => {
                    let name = self.program.model.graph.functions[helper].short_name();
                    format!("in a closure for {name}")
                }
                None => "in a closure".to_owned(),
            });
        }
        if outline.is_in_detached_future(body, step) {
            labels.push("in an async block".to_owned());
        }
        labels.extend(self.wording.short_circuit(function, step));
        labels.extend(self.program.field_use(function, step).map(str::to_owned));
        labels.extend(self.flags(function, step, &call.node));
        labels
    }

    /// Returns the literal Booleans of a call that decide which drawn calls of its callee run:
    /// `exists: false`. Without them, those calls would all seem possible.
    fn flags(&self, function: usize, step: usize, callee: &ProgramNode) -> Vec<String> {
        let flags = self.program.outline(function).flags.iter();
        let mut flags = flags.filter(|flag| flag.call.contains(&step)).peekable();
        let (Some(own), Some(_)) = (callee.function(), flags.peek()) else { return Vec::new() };

        let drawn = self.selection.calls(self.program, callee).into_iter();
        let branches = drawn
            .filter_map(|edge| edge.step)
            .flat_map(|step| self.program.branches((own, 0), step));
        let conditions: BTreeSet<String> =
            branches.map(|site| self.program.condition(site)).collect();

        let label = |flag: &Flag| {
            let mut parameters = self.program.outline(own).flag_parameters.iter();
            let (_, name) = parameters.find(|(position, _)| *position == flag.argument)?;
            let decides = conditions.iter().any(|code| tokens(code).any(|token| token == name));
            decides.then(|| format!("{name}: {}", flag.value))
        };
        flags.filter_map(label).collect()
    }

    /// Frames the implementations that one call may run, which would look like a sequence.
    fn frame_dispatches(&self, calls: &mut [Call]) {
        let dispatch = |call: &Call| {
            let (function, step) = call.step()?;
            let first = self.program.outline(function).steps[step].context.dispatch?;
            // A constructor's record shares the step of its call.
            matches!(call.node, ProgramNode::Function(_) | ProgramNode::Provided(..))
                .then_some((function, first))
        };
        let is_same_call = |a: &Call, b: &Call| {
            let is_guess = |call: &Call| call.relation() == Some(ProgramRelation::Inferred);
            is_guess(a) && is_guess(b) && a.step() == b.step()
                || dispatch(a).is_some() && dispatch(a) == dispatch(b)
        };

        for run in calls.chunk_by_mut(is_same_call).filter(|run| run.len() > 1) {
            // The calls of a moved closure were framed in their own body.
            if run[0].is_alternative {
                continue;
            }
            let frame = self.frame_ids.frame("one of".to_owned());
            for call in run {
                call.frames.push(frame.clone());
                call.is_alternative = true;
            }
        }
    }

    /// Joins adjacent calls of one callee in one statement, as in `f(a) + f(b)`, and labels their number.
    fn count_operands(&self, calls: Vec<Call>) -> Vec<Call> {
        let statement = |call: &Call| {
            let (function, step) = call.step()?;
            Some((function, self.program.outline(function).steps[step].context.statement))
        };

        let mut joined: Vec<Call> = Vec::new();
        for call in calls {
            let is_again = |last: &&mut Call| {
                (&last.node, &last.frames, &last.labels) == (&call.node, &call.frames, &call.labels)
                    && statement(last) == statement(&call)
                    && last.passed.is_none()
                    && call.passed.is_none()
            };
            match joined.last_mut().filter(is_again) {
                Some(last) => last.times += call.times,
                None => joined.push(call),
            }
        }
        joined
    }
}
