//! Judges each node and edge of a chart by what the source and the spans say. If either confirms it, it is right.
//!
//! An arrow means "calls" in some charts, and "then" in others. A chart whose arrows join the steps of one
//! caller is read as a sequence, in which only spans in the opposite order contradict an edge.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::evidence::in_code::{InCode, WrongNode};
use super::evidence::in_spans::{InSpans, TracedCall};
use super::evidence::{Evidence, Relation};
use super::figures;
use super::findings::{Findings, Found, Remark};
use super::model::{Meaning, Role, WrittenChart};
use super::names::{Match, Names};
use super::paths::{Paths, edges_towards};
use crate::graph::units;
use crate::written_chart::check::{CheckOptions, Mismatch};

/// In a sequence, at least one in this many of the edges between known steps joins two siblings.
const SEQUENCE_PART: usize = 3;
/// Maximum number of notes on undrawn steps. A report has as many findings.
const MAX_NOTES: usize = 3;

/// A chart beside its evidence.
struct Judge<'a> {
    chart: &'a WrittenChart,
    paths: Paths<'a>,
    code: Option<InCode<'a>>,
    spans: Option<InSpans<'a>>,
    findings: Findings,
}

/// What the source and the spans say about one edge.
#[derive(Clone, Default)]
struct Relations {
    code: Relation,
    spans: Relation,
}

impl Relations {
    fn calls(&self) -> bool {
        self.code.calls || self.spans.calls
    }

    fn are_siblings(&self) -> bool {
        !self.calls() && (self.code.are_siblings || self.spans.are_siblings)
    }
}

impl WrittenChart {
    /// Compares the chart with a source, a run or both.
    pub fn check(&self, evidence: &Evidence<'_>, options: CheckOptions) -> Findings {
        let nodes = 0..self.nodes.len();
        let names = Vec::from_iter(nodes.clone().map(|node| Names::new(self, node)));
        let code =
            evidence.code.as_ref().map(|code| InCode::new(code, self, &names, options.through));

        let functions = Vec::from_iter(nodes.map(|node| code.as_ref()?.function_name(node)));
        let spans = evidence.run.map(|run| InSpans::new(run, self, &names, &functions));

        let mut judge = Judge {
            chart: self,
            paths: Paths::new(self),
            code,
            spans,
            findings: Findings::default(),
        };
        let relations = judge.relations();
        judge.findings.is_sequence = judge.is_sequence(&relations);

        judge.judge_nodes(&relations);
        judge.judge_edges(&relations);
        judge.find_undrawn_calls(options.complete);
        judge.note_undrawn_steps();
        judge.findings
    }
}

impl Judge<'_> {
    fn relations(&self) -> Vec<Relations> {
        let mut all = vec![Relations::default(); self.chart.edges.len()];
        for (index, edge) in self.chart.edges.iter().enumerate() {
            if edge.meaning == Meaning::Invisible {
                continue;
            }
            if let Some(code) = &self.code {
                all[index].code = code.relation(index);
            }
            if let Some(spans) = &self.spans {
                all[index].spans = spans.relation(edge.from, edge.to);
            }
        }

        if let Some(code) = &self.code {
            let is_step = |node| code.is_step(node);
            for index in self.edges_between(is_step, |from, to| code.calls(from, to)) {
                all[index].code.calls = true;
            }
            for index in self.edges_between(is_step, |from, to| code.are_siblings(from, to)) {
                all[index].code.are_siblings = true;
            }
        }
        if let Some(spans) = &self.spans {
            let is_step = |node| spans.is_step(node);
            for index in self.edges_between(is_step, |from, to| spans.calls(from, to)) {
                all[index].spans.calls = true;
            }
            for index in
                self.edges_between(is_step, |from, to| spans.relation(from, to).are_siblings)
            {
                all[index].spans.are_siblings = true;
            }
        }
        all
    }

    /// Returns the edges that lead from a step to a related one, through nodes that are no steps, or against
    /// the order in which an undirected edge is written.
    fn edges_between(
        &self,
        is_step: impl Fn(usize) -> bool,
        are_related: impl Fn(usize, usize) -> bool,
    ) -> Vec<usize> {
        let mut edges = Vec::new();
        for start in (0..self.chart.nodes.len()).filter(|node| is_step(*node)) {
            let legs = self.paths.walk(
                start,
                |edge| edge.meaning != Meaning::Dashed,
                |node| !is_step(node),
            );
            let is_own = |edge: usize| {
                self.chart.edges[edge].from == start && is_step(self.chart.edges[edge].to)
            };
            let legs = Vec::from_iter(legs.into_iter().filter(|leg| !is_own(leg.edge)));

            let ends = BTreeSet::from_iter(legs.iter().map(|leg| leg.to).filter(|to| is_step(*to)));
            let goals = BTreeSet::from_iter(ends.into_iter().filter(|to| are_related(start, *to)));
            edges.extend(edges_towards(&legs, start, &goals));
        }
        edges
    }

    fn count_sibling_arrows(&self, relations: &[Relations]) -> usize {
        let edges = self.chart.edges.iter().zip(relations);
        edges
            .filter(|(edge, relations)| edge.meaning == Meaning::Arrow && relations.are_siblings())
            .count()
    }

    fn is_sequence(&self, relations: &[Relations]) -> bool {
        let edges = self.chart.edges.iter().zip(relations);
        let calls = Vec::from_iter(
            edges.filter(|(edge, it)| edge.meaning.is_solid() && it.calls()).map(|(edge, _)| edge),
        );

        // A step with edges to several callees shows that the author draws calls, so one other edge is a mistake.
        let mut callers = HashSet::new();
        let mut direct = calls.iter().filter(|edge| self.calls(edge.from, edge.to));
        let has_fan_out = direct.any(|edge| !callers.insert(edge.from));

        let siblings = self.count_sibling_arrows(relations);
        if !has_fan_out {
            return siblings > 0;
        }
        siblings > 1 && siblings * SEQUENCE_PART >= siblings + calls.len()
    }

    fn judge_nodes(&mut self, relations: &[Relations]) {
        let mut on_calls = HashSet::new();
        for (edge, _) in self.chart.edges.iter().zip(relations).filter(|(_, it)| it.code.calls) {
            on_calls.extend([edge.from, edge.to]);
        }

        let mut wrong = self.code.as_ref().map(InCode::wrong_nodes).unwrap_or_default().into_iter();
        for node in 0..self.chart.nodes.len() {
            let mut found = self.find_node(node, on_calls.contains(&node));

            // A node with spans exists, if not in this source.
            let wrong = wrong.next().flatten();
            let wrong = wrong.filter(|it| !found.is_in_run || matches!(it, WrongNode::Moved(..)));
            found.is_contradicted = wrong.is_some();
            found.lacks_code = matches!(wrong, Some(WrongNode::Missing(_)));

            match wrong {
                Some(wrong) => self.report_wrong_node(node, wrong),
                None if found.is_confirmed() => self.report_confirmed_node(node),
                None => self.report_unknown_node(node),
            }
            self.findings.nodes.push(found);
        }
    }

    fn find_node(&self, node: usize, is_on_call: bool) -> Found {
        let mut found = Found::default();
        if let Some(code) = &self.code {
            // A weak match counts once a call fits it. So does a name that the source only calls.
            let matched = &code.matches[node];
            let is_external = self.chart.chart.boxes[node].is_external();
            found.is_in_code = matched.is_certain()
                || code.has_claimed_item(node)
                || is_on_call && (matched.steps.len() == 1 || is_external);
        }

        if let Some(spans) =
            self.spans.as_ref().filter(|spans| spans.matches[node].steps.len() == 1)
        {
            found.is_in_run = true;
            (found.calls, found.latency) = spans.figures(node, || self.drawn_callers(spans, node));
        }
        found
    }

    fn drawn_callers(&self, spans: &InSpans<'_>, node: usize) -> Vec<usize> {
        let callers = spans.calls.keys().filter(|(_, to)| *to == node).map(|(from, _)| *from);
        callers
            .filter(|from| self.paths.reached(*from, |it| !spans.is_step(it)).contains(&node))
            .collect()
    }

    fn report_wrong_node(&mut self, of: usize, wrong: WrongNode) {
        let name = self.chart.title(of).to_owned();
        let mismatch = match wrong {
            WrongNode::Missing(now) => Mismatch::NoCode { of, name, now },
            WrongNode::Moved(from, to) => Mismatch::Moved { of, name, from, to },
        };
        self.findings.add_fault(self.chart.nodes[of].line, mismatch, None);
    }

    fn report_confirmed_node(&mut self, node: usize) {
        let mut meanings = Vec::new();
        if let Some(code) = &self.code
            && let Match { items, steps, .. } = &code.matches[node]
            && let [step] = &steps[..]
        {
            let (file, line) = code.code.place(code.main_item(items, step));
            meanings.push(format!("{step} ({file}:{line})"));
        }
        if let Some([step]) = self.spans.as_ref().map(|spans| &spans.matches[node].steps[..]) {
            meanings.push(format!("the span {step}"));
        }
        if meanings.is_empty() {
            meanings.push("a call that leaves the source".to_owned());
        }

        let (line, title) = (self.chart.nodes[node].line, self.chart.title(node));
        let text = format!("node {title} is {}", meanings.join(", and "));
        self.findings.confirmed.push(Remark::new(line, title, text));
        self.findings.report.boxes += 1;
    }

    fn report_unknown_node(&mut self, node: usize) {
        let in_spans = self.spans.as_ref().map(|spans| &spans.matches[node].steps);
        let in_code = self.code.as_ref().map(|code| &code.matches[node]).filter(|it| !it.is_weak);
        let candidates =
            in_spans.into_iter().chain(in_code.map(|it| &it.steps)).find(|it| it.len() > 1);

        let (written, title) = (&self.chart.nodes[node], self.chart.title(node));
        let reason = match (candidates, &self.code, &self.spans) {
            (Some(_), ..) => "is ambiguous",
            (None, None, _) => "has no span",
            (None, Some(_), None) => "has no match in the source",
            (None, Some(_), Some(_)) => "has no span, and no match in the source",
        };

        self.findings.unknown_nodes.push(Remark {
            candidates: candidates.cloned().unwrap_or_default(),
            is_expected: written.role == Role::Ignored
                || self.chart.chart.boxes[node].is_external(),
            ..Remark::new(written.line, title, format!("node {title} {reason}"))
        });
    }

    fn judge_edges(&mut self, relations: &[Relations]) {
        // Several edges between siblings are a style, even where calls outnumber them.
        let allows_order = self.findings.is_sequence || self.count_sibling_arrows(relations) > 1;

        for (index, (edge, relations)) in self.chart.edges.iter().zip(relations).enumerate() {
            let [from, to] = [edge.from, edge.to].map(|node| self.chart.title(node).to_owned());
            let subject = format!("{from} -> {to}");
            let is_order = self.findings.is_sequence
                && edge.meaning != Meaning::Call
                && relations.spans.are_siblings;

            let mut found =
                Found { is_in_code: relations.code.calls, ..self.traced_edge(edge.from, edge.to) };
            found.is_in_run = relations.spans.calls || is_order;

            if edge.meaning == Meaning::Invisible {
                found = Found::default();
            } else if found.is_confirmed() {
                let is_leg = [edge.from, edge.to]
                    .iter()
                    .any(|node| !self.findings.nodes[*node].is_confirmed());
                let meaning = match (relations.calls(), is_leg) {
                    (true, false) => "is a call",
                    (true, true) => "is a call, or a part of one",
                    (false, false) => "is the order of their spans",
                    (false, true) => "lies between two steps whose spans have this order",
                };
                let text = format!("edge {subject} {meaning}");
                self.findings.confirmed.push(Remark::new(edge.line, subject, text));
                self.findings.report.arrows += 1;
            } else if let Some(reason) = self.objection(index, relations, allows_order) {
                (found.is_contradicted, found.lacks_code) =
                    (true, relations.code.objection.is_some());
                let text = Some(format!("edge {subject} {reason}"));
                self.findings.add_fault(edge.line, Mismatch::NoCall { of: index, from, to }, text);
            } else {
                let text = format!("edge {subject} is neither confirmed nor contradicted");
                self.findings.unknown_edges.push(Remark::new(edge.line, subject, text));
                self.findings.report.not_checked += 1;
            }
            self.findings.edges.push(found);
        }
    }

    /// Returns the figures of the calls from one node to another.
    fn traced_edge(&self, from: usize, to: usize) -> Found {
        let Some(spans) = &self.spans else { return Found::default() };
        let Some(call) = spans.calls.get(&(from, to)) else { return Found::default() };
        Found {
            is_in_run: true,
            calls: call.count,
            latency: spans.latency(call),
            ..Found::default()
        }
    }

    /// Returns why an edge that nothing confirms is wrong, if it is.
    fn objection(&self, index: usize, relations: &Relations, allows_order: bool) -> Option<String> {
        let edge = self.chart.edges[index];
        let as_call =
            relations.code.objection.clone().or_else(|| relations.spans.objection.clone());
        if edge.meaning == Meaning::Call {
            return as_call;
        }
        if edge.meaning != Meaning::Arrow || edge.from == edge.to {
            return None;
        }

        // An edge back may be a retry in a sequence, or a return if its label says so.
        let is_retry =
            self.findings.is_sequence && self.paths.reached(edge.to, |_| true).contains(&edge.from);
        if is_retry || edge.has_label && self.calls(edge.to, edge.from) {
            return None;
        }

        if self.findings.is_sequence {
            let [from, to] = [edge.from, edge.to].map(|node| self.chart.title(node));
            let reason =
                format!("is not in the trace, where {to} always ends before {from} starts");
            return relations.spans.precedes.then_some(reason);
        }
        if !relations.are_siblings() {
            let hint = if relations.code.objection.is_none() {
                "; dash it if this run did not take it"
            } else {
                ""
            };
            return as_call.map(|reason| reason + hint);
        }
        as_call.filter(|_| !allows_order).map(|reason| reason + "; dash it if it means their order")
    }

    fn calls(&self, from: usize, to: usize) -> bool {
        self.code.as_ref().is_some_and(|code| code.calls(from, to))
            || self.spans.as_ref().is_some_and(|spans| spans.calls(from, to))
    }

    /// Returns the nodes that have the same step as one, with that.
    fn twins(&self, node: usize) -> Vec<usize> {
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
        let heads = self.twins(to);
        self.twins(from).into_iter().any(|tail| {
            let reached =
                self.paths.reached(tail, |node| self.findings.is_sequence || !is_step(node));
            heads.iter().any(|head| reached.contains(head))
        })
    }

    fn find_undrawn_calls(&mut self, is_required: bool) {
        let mut in_code = BTreeMap::new();
        if let Some(code) = self.code.as_ref().filter(|_| is_required && !self.chart.is_call_tree())
        {
            in_code = code.calls_between_nodes();
            in_code.retain(|&(from, to), _| {
                self.is_first_pair(from, to) && !self.has_path(from, to, &|it| code.is_function(it))
            });
        }

        for ((from, to), place) in in_code {
            let [tail, head] = [from, to].map(|node| self.chart.title(node).to_owned());
            let mismatch = Mismatch::NotDrawn { of: (from, to), from: tail, to: head, place };
            self.findings.add_fault(self.chart.nodes[from].line, mismatch, None);
            self.findings.undrawn.push((
                from,
                to,
                Found { is_in_code: true, ..self.traced_edge(from, to) },
            ));
        }

        let Some(spans) = self.spans.take() else { return };
        let calls = spans.calls.iter().filter(|((from, to), _)| spans.requires_edge(*from, *to));
        let calls = Vec::from_iter(calls.map(|(ends, call)| (*ends, call.clone())));
        self.spans = Some(spans);
        calls.into_iter().for_each(|(ends, call)| self.check_traced_call(ends, &call, is_required));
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

    fn note_undrawn_steps(&mut self) {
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
