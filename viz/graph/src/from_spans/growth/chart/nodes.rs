//! Adds one call, or a collapsed group of calls, as a node with its notes and its tooltip.

use std::cmp::Reverse;

use raftlens_model::internal::client_names::http_method;
use raftlens_render::internal::{
    CollapsedGroup, ContextNode, EdgeKind, FlowEdge, FlowNode, GroupMember, Latency, Mark, NodeId,
    describe, units,
};

use super::chains::Chain;
use super::{ChartBuilder, bounded_time, is_named, total_time};
use crate::from_spans::contexts::Figures;
use crate::from_spans::names;
use crate::from_spans::steps::{CallId, StepId};

/// Maximum number of undrawn callees, or of equal siblings, that a tooltip names.
const MAX_LISTED: usize = 10;

impl<'a> ChartBuilder<'a> {
    /// Adds the node of a chain of steps, which has the figures of the first. The last `grouped` of their
    /// undrawn calls get a node of their own.
    pub(super) fn add_node(&mut self, call: CallId, chain: &Chain, grouped: usize) {
        let first = chain.steps[0];
        let (step, operation) = (&self.steps.steps[first], self.steps.operation(first));
        let change = self.change(first);
        let figures = if step.figures.calls == 0 { &step.before } else { &step.figures };

        let mut node = FlowNode {
            identity: self.steps.name(first).to_owned(),
            title: self.title(first).to_owned(),
            owner: self.owner(first),
            calls: figures.calls,
            latency: self.durations(first, figures),
            provenance: change.map(|change| change.provenance()).unwrap_or_default(),
            ..operation.node.clone()
        };
        // A line number changes with every edit above it, and equal siblings have several.
        if self.tree.is_timeless || step.group.is_some() {
            (node.file, node.line) = (None, None);
        }

        change.inspect(|change| node.add_note(change.as_str().to_owned()));
        self.add_doc_comment(first, &mut node);
        self.notes(call, chain).into_iter().for_each(|note| node.add_note(note));

        let mut undrawn = Vec::from_iter(chain.steps.iter().flat_map(|id| self.calls(*id, false)));
        undrawn.truncate(undrawn.len() - grouped);
        undrawn.sort_by_key(|call| Reverse(self.steps.calls[*call].time_ns));

        // An author who has chosen the steps needs to know only of further paths to them.
        if !self.growth.edits.show.is_empty() {
            undrawn.retain(|call| self.growth.is_ordered[*call]);
        }

        // A step that has failed itself has its mark already.
        if step.figures.failures == 0 && undrawn.iter().any(|call| self.growth.has_failures[*call])
        {
            node.add_note("failures in steps that are not drawn".to_owned());
        }

        let (mut measurement, mut more) = (self.measurement(first), String::new());
        if !undrawn.is_empty() {
            more = format!("(+{} more)", self.steps.count_callees(&undrawn));
            let figures = measurement.unwrap_or_default();
            measurement = Some(format!("{figures} {more}").trim().to_owned());
        }
        let mut quotes = self.growth.edits.quotes.iter();
        let quote = quotes.find(|(name, _)| is_named(self.steps, first, name));

        let has_self_times = node.latency.count() > 0 && !figures.lacks_callees;
        let id = self.add_distinct(node);
        self.nodes.extend(chain.steps.iter().map(|step| (*step, id)));
        if step.callers.iter().filter(|call| self.is_drawn[**call]).count() == 1
            && !self.queues.contains_key(&call)
        {
            self.only_calls.insert(id, call);
        }
        self.graph.add_failures(id, step.figures.failures);
        if operation.is_wait {
            let identity = self.graph.node(id).identity.clone();
            self.graph.annotations.marks.insert(identity, Mark::Wait);
        }

        // A shade ranks the steps of a run by their totals.
        let self_ns = chain.steps.iter().map(|id| self.steps.steps[*id].figures.self_ns()).sum();
        let self_ns = if step.is_sampled && self.steps.has_totals { 0 } else { self_ns };

        let details = ContextNode {
            service: operation.service.clone(),
            operation: operation.recorded_name().to_owned(),
            measurement,
            figure: self.figure(first),
            more,
            quote: quote.map(|(_, code)| code.replace("...", "…")).unwrap_or_default(),
            qualifier: names::qualifier(operation, self.title(first), self.has_services),
            database: names::database(operation, self.title(first)),
            tooltip: self.tooltip(first, &undrawn),
            self_ns,
            in_all_ns: self.operation_ns[step.operation],
        };
        let timings = &mut self.graph.timings;
        timings.contexts.insert(id, details);
        timings.path_ns.insert(id, step.figures.own_ns);
        timings
            .self_times
            .insert(id, if has_self_times { figures.self_times.clone() } else { Latency::new() });
    }

    /// Returns the lines of a node that say how its step runs.
    pub(super) fn notes(&self, call: CallId, chain: &Chain) -> Vec<String> {
        let (first, inner) = (chain.steps[0], &chain.steps[1..]);
        let step = &self.steps.steps[first];

        let mut notes = Vec::from_iter(self.fan_out_note(call));

        // A title without a pattern counts the equal siblings itself, and so does the node above `…::name`.
        if step
            .group
            .as_ref()
            .is_some_and(|it| it.title == it.pattern && !it.title.starts_with('…'))
        {
            notes.push(units::pluralize(step.members.len(), "step", "steps"));
        }

        if chain.is_repeated {
            notes.push(format!("→ the same {} steps", inner.len()));
        } else {
            notes.extend(inner.iter().map(|step| format!("→ {}", self.title(*step))));
        }

        if let Some(recursion) = step.recursion.filter(|_| !self.steps.operation(first).is_rest) {
            // Clients and servers of any route share the name of their HTTP method.
            let name = self.steps.operation(first).recorded_name();
            let is_function = http_method(name) != Some(name);
            let is_nesting = !self.tree.operation(recursion.to).has_recorded_parents();
            notes.push(match (self.steps.step_of(recursion.to), recursion.is_call) {
                (to, true) if is_nesting && to == first => "nested in itself".to_owned(),
                (to, true) if is_nesting => format!("contains {} again", self.title(to)),
                (to, true) if to == first && is_function => "recursive".to_owned(),
                (to, false) if to == first => "one call leads to the next".to_owned(),
                (to, _) => format!("leads to {} again", self.title(to)),
            });
        }
        notes.extend(self.cancellation_note(&step.figures));
        notes.extend(self.unfinished_note(&step.figures));
        if step.figures.is_sample {
            notes.push("a sample of its calls".to_owned());
        }
        if step.figures.is_busy() && self.has_times() {
            let longest = units::duration(step.figures.longest_poll_ns);
            notes.push(format!("busy; longest poll {longest}"));
        }
        if let Some(other) = step.follows {
            // The first span of an operation cannot follow another of it.
            let verb = if other == step.operation { "some follow another" } else { "follows" };
            notes.push(format!("{verb} {}", self.tree.operations()[other].node.title));
        }

        // Its figures would otherwise seem to exceed those of its caller.
        if step.callers.iter().any(|call| !self.is_drawn[*call]) {
            notes.push("also called elsewhere".to_owned());
        }
        notes
    }

    /// Says how long a caller waits for concurrent calls, which their median does not.
    fn fan_out_note(&self, id: CallId) -> Option<String> {
        let call = &self.steps.calls[id];
        let step = &self.steps.steps[call.step];
        let has_median = self.has_times() && !self.steps.has_totals && !self.tree.is_comparison;
        let is_fan_out =
            self.concurrent(id).contains(&id) && step.callers.len() == 1 && step.group.is_none();
        let wait_ns = call.mean_wait_ns().filter(|_| has_median && is_fan_out)?;
        Some(format!("all take {} on average", total_time(wait_ns)))
    }

    /// Counts the cancelled calls. Any other call may have been cancelled too, so only "all" is exact.
    fn cancellation_note(&self, figures: &Figures) -> Option<String> {
        let count = units::count(figures.cancellations);
        match figures.cancellations {
            0 => None,
            all if all == figures.calls => Some("cancelled".to_owned()),
            _ => Some(format!("at least {count} cancelled")),
        }
    }

    /// Counts the calls that had not ended, and gives their longest time until then.
    fn unfinished_note(&self, figures: &Figures) -> Option<String> {
        let calls = match figures.unfinished {
            0 => return None,
            1 if figures.calls == 1 => "still open".to_owned(),
            count => format!("{} still open", units::count(count)),
        };

        let time = units::duration(figures.longest_unfinished_ns);
        Some(match figures.unfinished {
            _ if !self.has_times() => calls,
            1 => format!("{calls} after {time}"),
            _ => format!("{calls}, the oldest after {time}"),
        })
    }

    /// Adds a node that is not merged with another step of its operation.
    pub(super) fn add_distinct(&mut self, mut node: FlowNode) -> NodeId {
        // An operation may itself have such a number in its name.
        let name = node.identity.clone();
        let number = self.numbers.entry((node.owner.clone(), name.clone())).or_insert(1);
        while self.graph.find(&node.owner, &node.identity).is_some() {
            *number += 1;
            node.identity = format!("{name} #{number}");
        }
        self.graph.add_node(node)
    }

    pub(super) fn tooltip(&self, step: StepId, undrawn: &[CallId]) -> Vec<String> {
        let operation = self.steps.operation(step);
        let mut lines = Vec::new();
        if !operation.module.is_empty() {
            lines.push(describe::truncate(&operation.module));
        }
        if !operation.node.identity.ends_with(operation.recorded_name()) {
            lines.push(format!("span: {}", describe::truncate(operation.recorded_name())));
        }

        lines.extend(
            operation.database.iter().map(|name| format!("database: {}", describe::truncate(name))),
        );

        let members = self.steps.steps[step].members.iter().take(MAX_LISTED);
        let members = members.map(|member| &self.tree.operations()[*member].node.identity);
        lines.extend(members.map(|name| format!("stands for {}", describe::truncate(name))));

        let figures = &self.steps.steps[step].figures;
        if self.growth.edits.omits_times && self.steps.has_totals && figures.calls > 1 {
            let total = bounded_time(figures.open_ns, self.steps.steps[step].is_sampled);
            lines.push(format!("total {total}"));
        }

        for call in undrawn.iter().take(MAX_LISTED).map(|call| &self.steps.calls[*call]) {
            let name = describe::truncate(self.steps.name(call.step));
            let total = bounded_time(call.time_ns, call.is_sampled);
            lines.push(match self.tree.is_timeless {
                true => format!("not drawn: {name}"),
                false => format!("not drawn: {name}, total {total}"),
            });
        }
        if undrawn.len() > MAX_LISTED {
            lines.push(format!("and {} more", undrawn.len() - MAX_LISTED));
        }
        lines
    }

    /// Adds one node for undrawn callees that together have much of the time.
    pub(super) fn add_group(&mut self, caller: StepId, mut members: Vec<CallId>) {
        let steps = self.steps;
        members.sort_by_key(|call| Reverse(steps.calls[*call].time_ns));
        let calls = || members.iter().map(|call| &steps.calls[*call]);

        let count = units::count(steps.count_callees(&members) as u64);
        let title =
            match names::common_start(calls().map(|it| &*steps.operation(it.step).node.title)) {
                Some(start) => format!("{count} more: {start}…"),
                None => format!("{count} more"),
            };

        let mut all = Figures::default();
        calls().for_each(|call| all.merge(&call.figures));
        all.join_requests();

        // Only the calls from this caller count, and not those that return to a member from below.
        all.calls -= all.recursive_calls;

        let owner = self.owner(steps.calls[members[0]].step);
        let owner = if calls().all(|it| self.owner(it.step) == owner) { owner } else { Vec::new() };
        let name = steps.operation(caller).node.identity.clone();
        let identity = format!("{count} more below {name}");
        let node = FlowNode { identity, title, owner, calls: all.calls, ..FlowNode::default() };
        let id = self.add_distinct(node);
        self.graph.add_failures(id, all.failures);

        // Different operations have no median.
        let mut measurement = format!("{}×", units::count(all.calls));
        let mut figure = measurement.clone();
        if steps.has_totals && all.open_ns > 0 && self.has_times() {
            let is_lower_bound = all.unfinished > 0 || calls().any(|call| call.is_sampled);
            let total = bounded_time(all.open_ns, is_lower_bound);
            figure += &format!(" · {total}");
            measurement += &format!(" · total {total}");
        }
        let details =
            ContextNode { measurement: Some(measurement), figure, ..ContextNode::default() };
        self.graph.timings.contexts.insert(id, details);

        let is_hand_off = calls().all(|call| call.arrivals.hand_offs > 0);
        let kind = if is_hand_off { EdgeKind::Data } else { EdgeKind::Call };
        let edge = FlowEdge { count: all.calls, ..FlowEdge::new(kind) };
        let edge = self.graph.add_parallel_edge(self.nodes[&caller], id, edge);
        if is_hand_off && calls().all(|call| call.is_awaited_remote()) {
            self.graph.emphasis.awaited_edges.insert(edge);
        }

        // A dotted edge says that no call is recorded, which must hold for every member.
        if calls().all(|call| call.arrivals.inferred + call.arrivals.nested > 0) {
            self.graph.emphasis.inferred_edges.insert(edge);
        } else if calls().any(|call| call.arrivals.inferred > 0) {
            self.graph.edge_mut(edge).words.push("some only during".to_owned());
        }

        let members = calls().map(|call| GroupMember {
            owner: self.owner(call.step),
            identity: steps.name(call.step).to_owned(),
            calls: call.figures.calls,
            total_ns: u64::try_from(call.time_ns).unwrap_or(u64::MAX),
            is_sampled: call.is_sampled,
        });
        let group = CollapsedGroup {
            at: id,
            name,
            members: members.collect(),
            calls: all.calls,
            failures: all.failures,
            total_ns: u64::try_from(all.open_ns).unwrap_or(u64::MAX),
        };
        self.graph.add_collapsed_group(group);
    }
}
