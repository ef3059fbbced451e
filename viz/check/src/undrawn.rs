//! Finds what a chart omits: the calls between its nodes, and the steps with much of the time.

use raftlens_render::internal::units;
use raftlens_source::CallKind;

use super::check::Mismatch;
use super::evidence::in_spans::TracedCall;
use super::figures;
use super::findings::{Found, Remark};
use super::names::Match;
use super::verdicts::Judge;

/// Maximum number of notes on undrawn steps. A report has as many findings.
const MAX_NOTES: usize = 3;

impl Judge<'_> {
    /// Returns the nodes that have the same step as one, with that.
    pub(super) fn twins(&self, node: usize) -> Vec<usize> {
        fn is_same<T>(matches: &[Match<T>], node: usize, other: usize) -> bool {
            matches[node].steps.iter().any(|step| matches[other].steps.contains(step))
        }

        let is_twin = |other: &usize| {
            self.code.as_ref().is_some_and(|code| is_same(&code.matches, node, *other))
                || self.spans.as_ref().is_some_and(|spans| is_same(&spans.matches, node, *other))
        };
        (0..self.chart.nodes.len()).filter(is_twin).collect()
    }

    /// Whether the chart leads from one step to another. Only in a sequence may further steps lie between them.
    fn has_path(&self, from: usize, to: usize, is_step: &dyn Fn(usize) -> bool) -> bool {
        // The caller of a step also calls the outcomes of that step.
        let mut heads = self.twins(to);
        while let Some((step, _)) =
            self.outcomes.iter().find(|(step, it)| heads.contains(it) && !heads.contains(step))
        {
            heads.push(*step);
        }

        self.twins(from).into_iter().any(|tail| {
            let reached =
                self.paths.reached(tail, |node| self.findings.is_sequence || !is_step(node));
            heads.iter().any(|head| reached.contains(head))
        })
    }

    pub(super) fn find_undrawn_calls(&mut self, is_required: bool) {
        if is_required && !self.chart.is_call_tree() {
            self.find_undrawn_calls_in_code();
        }

        let Some(spans) = &self.spans else { return };
        let calls = spans.calls.iter().filter(|((from, to), _)| spans.requires_edge(*from, *to));
        for (ends, call) in Vec::from_iter(calls.map(|(ends, call)| (*ends, call.clone()))) {
            self.check_traced_call(ends, &call, is_required);
        }
    }

    fn find_undrawn_calls_in_code(&mut self) {
        let Some(code) = &self.code else { return };
        let mut calls = code.calls_between_nodes();

        // A chart may draw the call in a closure where the closure runs, behind further steps.
        calls.retain(|&(from, to), call| {
            let is_step = |node: usize| call.kind != CallKind::Closure && code.is_function(node);
            self.is_first_pair(from, to) && !self.has_path(from, to, &is_step)
        });

        for ((from, to), call) in calls {
            let [tail, head] = [from, to].map(|node| self.chart.title(node).to_owned());
            let place = format!("{}:{}", call.file, call.line);
            let mismatch = Mismatch::NotDrawn { of: (from, to), from: tail, to: head, place };

            self.findings.add_fault(self.chart.nodes[from].line, mismatch, None);
            self.findings.undrawn.push((
                from,
                to,
                Found { is_in_code: true, ..self.traced_edge(from, to) },
            ));
        }
    }

    /// Whether two nodes are the first of their steps, so that a call between those is reported once.
    fn is_first_pair(&self, from: usize, to: usize) -> bool {
        let is_certain = |node: &usize| {
            self.code.as_ref().is_some_and(|code| code.matches[*node].is_certain())
                || self.spans.as_ref().is_some_and(|spans| spans.matches[*node].is_certain())
        };
        [from, to]
            .into_iter()
            .all(|node| self.twins(node).into_iter().find(is_certain) == Some(node))
    }

    fn check_traced_call(
        &mut self,
        (from, to): (usize, usize),
        call: &TracedCall,
        is_required: bool,
    ) {
        let Some(spans) = &self.spans else { return };
        let is_known =
            self.findings.undrawn.iter().any(|(tail, head, _)| (*tail, *head) == (from, to));
        let is_step = |node: usize| spans.is_certain_step(node) && spans.is_comparable(from, node);
        if is_known || !self.is_first_pair(from, to) || self.has_path(from, to, &is_step) {
            return;
        }

        let [tail, head] = [from, to].map(|node| self.chart.title(node).to_owned());
        let via = spans.via(call);
        let via = if via.is_empty() { String::new() } else { format!(", via {}", via.join(", ")) };
        let text = format!(
            "traced call {tail} -> {head} ({}×{via}) has no edge in the chart",
            units::count(call.count)
        );

        // Of the calls between its functions, a source requires only the direct ones, and so do their spans.
        let line = self.chart.nodes[from].line;
        let are_functions = self.code.as_ref().is_some_and(|it| it.is_step(from) && it.is_step(to));
        if !is_required || are_functions && !call.is_direct {
            self.findings.notes.push(Remark::new(line, tail, text));
            return;
        }

        let mismatch = Mismatch::Taken { of: (from, to), from: tail, to: head, count: call.count };
        self.findings.add_fault(line, mismatch, Some(text));
        self.findings.undrawn.push((from, to, self.traced_edge(from, to)));
    }

    pub(super) fn note_undrawn_steps(&mut self) {
        let Some(spans) = &self.spans else { return };
        let mut steps = spans
            .undrawn_steps(|from, to| self.has_path(from, to, &|it| spans.is_certain_step(it)));
        steps.sort_by_key(|step| std::cmp::Reverse(step.open_ns));

        for step in steps.into_iter().take(MAX_NOTES) {
            let caller = self.chart.title(step.caller);
            let figures = figures::line(step.calls, &step.latency);
            let text = format!("{caller} calls {} ({figures}), which is not drawn", step.name);
            self.findings.notes.push(Remark::new(self.chart.nodes[step.caller].line, caller, text));
        }
    }
}
