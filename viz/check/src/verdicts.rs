//! Judges each node and edge of a chart by what the source and the spans say. If either confirms it, it is right.
//!
//! An arrow means "calls" in some charts, and "then" in others. A chart whose arrows join the steps of one
//! caller is read as a sequence, in which only spans in the opposite order contradict an edge.

use std::collections::{BTreeSet, HashSet};

use super::evidence::in_code::{InCode, WrongNode};
use super::evidence::in_spans::InSpans;
use super::evidence::{Evidence, EvidenceRelation};
use super::findings::{Findings, Found, Remark};
use super::model::{Meaning, ModelRole, WrittenChart};
use super::names::{Match, Names};
use super::paths::{Paths, edges_towards};
use crate::check::{CheckOptions, Mismatch};

/// In a sequence, at least one in this many of the edges between known steps joins two siblings.
const SEQUENCE_PART: usize = 3;

/// A chart beside its evidence.
pub(super) struct Judge<'a> {
    pub(super) chart: &'a WrittenChart,
    pub(super) paths: Paths<'a>,
    pub(super) code: Option<InCode<'a>>,
    pub(super) spans: Option<InSpans<'a>>,
    /// The tail and the head of each edge that leads from a step to its outcome.
    pub(super) outcomes: Vec<(usize, usize)>,
    pub(super) findings: Findings,
}

/// What the source and the spans say about one edge.
#[derive(Clone, Default)]
struct Relations {
    code: EvidenceRelation,
    spans: EvidenceRelation,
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
            outcomes: Vec::new(),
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

        // Nothing is known of an edge that touches no step.
        edges.retain(|index| {
            is_step(self.chart.edges[*index].from) || is_step(self.chart.edges[*index].to)
        });
        edges
    }

    fn count_sibling_arrows(&self, relations: &[Relations]) -> usize {
        let edges = self.chart.edges.iter().zip(relations);
        let arrows = edges.filter(|(edge, _)| edge.meaning == Meaning::Arrow);
        let in_order = arrows.clone().filter(|(_, it)| it.are_siblings()).count();

        // One arrow against the order may be a call that this run did not make.
        let reversed = arrows.filter(|(_, it)| !it.are_siblings() && it.spans.precedes).count();
        in_order + if reversed > 1 { reversed } else { 0 }
    }

    fn is_sequence(&self, relations: &[Relations]) -> bool {
        let edges = self.chart.edges.iter().zip(relations);
        let calls =
            edges.filter(|(edge, relations)| edge.meaning.is_solid() && relations.calls()).count();

        let siblings = self.count_sibling_arrows(relations);
        self.allows_order(relations) && siblings * SEQUENCE_PART >= siblings + calls
    }

    /// Whether the edges between siblings are the author's style. Where a step has edges to several callees, the
    /// author draws calls, and a single such edge is a mistake.
    fn allows_order(&self, relations: &[Relations]) -> bool {
        let mut callers = HashSet::new();
        let mut calls = self
            .chart
            .edges
            .iter()
            .filter(|edge| edge.meaning.is_solid() && self.calls(edge.from, edge.to));
        let has_fan_out = calls.any(|edge| !callers.insert(edge.from));

        self.count_sibling_arrows(relations) > usize::from(has_fan_out)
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
            found.lacks_code = matches!(wrong, Some(WrongNode::Missing(_)));
            found.is_contradicted = found.lacks_code || matches!(wrong, Some(WrongNode::Moved(..)));

            match wrong {
                Some(WrongNode::Unread(_)) if found.is_confirmed() => {
                    self.report_confirmed_node(node)
                }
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
            let is_external = self.chart.chart.nodes[node].is_external();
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
            WrongNode::Unread(place) => {
                let text =
                    format!("node {name} is unknown: the Rust that was read lacks it, but {place}");
                self.findings.warnings.push(Remark::new(self.chart.nodes[of].line, name, text));
                return self.report_unknown_node(of);
            }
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
        self.findings.report.nodes += 1;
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
            is_expected: written.role == ModelRole::Ignored
                || self.chart.chart.nodes[node].is_external(),
            ..Remark::new(written.line, title, format!("node {title} {reason}"))
        });
    }

    fn judge_edges(&mut self, relations: &[Relations]) {
        let allows_order = self.allows_order(relations);

        for (index, (edge, relations)) in self.chart.edges.iter().zip(relations).enumerate() {
            let [from, to] = [edge.from, edge.to].map(|node| self.chart.title(node).to_owned());
            let subject = format!("{from} -> {to}");
            let is_outcome = self.is_outcome(index, relations);
            if is_outcome {
                self.outcomes.push((edge.from, edge.to));
            }
            let may_be_order =
                is_outcome || self.findings.is_sequence && edge.meaning != Meaning::Call;
            let is_order = may_be_order && relations.spans.are_siblings;

            let mut found =
                Found { is_in_code: relations.code.calls, ..self.traced_edge(edge.from, edge.to) };
            found.is_in_run = relations.spans.calls || is_order;

            // A call does not pass through a function that does not exist.
            if [edge.from, edge.to].iter().any(|node| self.findings.nodes[*node].lacks_code) {
                found = Found::default();
            }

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
                self.findings.report.edges += 1;
            } else if let Some(reason) =
                self.objection(index, relations, allows_order || is_outcome)
            {
                (found.is_contradicted, found.lacks_code) = (true, relations.code.is_ruled_out);
                let text = Some(format!("edge {subject} {reason}"));
                self.findings.add_fault(edge.line, Mismatch::NoCall { of: index, from, to }, text);
            } else {
                self.warn_of_unmade_call(index, &subject);
                let text = format!("edge {subject} is neither confirmed nor contradicted");
                self.findings.unknown_edges.push(Remark::new(edge.line, subject, text));
                self.findings.report.not_checked += 1;
            }
            self.findings.edges.push(found);
        }
    }

    /// Whether an edge leads from a step to a sibling that its result selects, as `lookup -->|miss| fetch` does.
    /// Between services, a label names a protocol instead.
    fn is_outcome(&self, index: usize, relations: &Relations) -> bool {
        let edge = self.chart.edges[index];
        let is_service = self.spans.as_ref().is_some_and(|spans| spans.is_service[edge.to]);
        edge.has_label && edge.meaning == Meaning::Arrow && relations.are_siblings() && !is_service
    }

    /// Returns the figures of the calls from one node to another.
    pub(super) fn traced_edge(&self, from: usize, to: usize) -> Found {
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
        let as_call = relations.code.is_ruled_out.then(|| "has no call in the code".to_owned());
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
            return (relations.spans.precedes && self.is_only_way(index)).then_some(reason);
        }
        if !relations.are_siblings() {
            return as_call;
        }
        as_call.filter(|_| !allows_order).map(|reason| reason + "; dash it if it means their order")
    }

    /// Whether the chart says that the head of an edge runs only after its tail. If another edge leads there, or one
    /// of the steps is drawn twice, the run may have gone that way instead.
    fn is_only_way(&self, index: usize) -> bool {
        let edge = self.chart.edges[index];
        let mut others = self.chart.edges.iter().filter(|it| it.meaning != Meaning::Invisible);
        !others.any(|other| other.to == edge.to && other.from != edge.from)
            && [edge.from, edge.to].iter().all(|node| self.twins(*node).len() == 1)
    }

    /// Warns of a plain call whose head ran only below other nodes. That is no contradiction, since the run may not
    /// have taken its branch.
    fn warn_of_unmade_call(&mut self, index: usize, subject: &str) {
        let edge = self.chart.edges[index];
        if !edge.meaning.is_solid() || edge.has_label || self.findings.is_sequence {
            return;
        }
        let Some(callers) = self.spans.as_ref().and_then(|it| it.other_callers(edge.from, edge.to))
        else {
            return;
        };

        let head = self.chart.title(edge.to);
        let text =
            format!("edge {subject} is unknown: in this trace, {head} runs only below {callers}");
        self.findings.warnings.push(Remark::new(edge.line, subject, text));
    }

    fn calls(&self, from: usize, to: usize) -> bool {
        self.code.as_ref().is_some_and(|code| code.calls(from, to))
            || self.spans.as_ref().is_some_and(|spans| spans.calls(from, to))
    }
}
