//! The lifelines of a request of any service.
//!
//! `calls.rs` finds the calls between services, and `focus.rs` the cause. The calls of one row form a group
//! (`groups.rs`), which becomes two arrows (`arrows.rs`). `self_time.rs` draws the critical path between them,
//! and `culprits.rs` what blocked the request from outside.

mod arrows;
mod calls;
mod culprits;
mod focus;
mod groups;
mod self_time;

use std::collections::{HashMap, HashSet};

use raftlens_analysis::internal::attribution::whole_path;
use raftlens_analysis::internal::prepare::clocks::{Clocks, node_name};
use raftlens_analysis::{Analysis, ComponentPart, Finding, Pattern, ReasonKind};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::SpanView as _;

use super::wording::{capitalized, counted, trace};
use super::{Emphasis, RequestView};
use crate::one_request::reasons::{Lead, RequestReasons, request_reasons};
use crate::one_request::results::TimeReason;
use calls::Calls;
use focus::Focus;

pub(crate) use focus::locate;

/// The calls of a larger group are too thin to tell apart, and are drawn as one bar.
const MAX_BARS: usize = 60;
/// Self time is drawn if it is at least 1/N of the request, and labelled from the second figure.
const SELF_TIME_DIVISORS: [u64; 2] = [200, 10];

/// The view of a request under construction.
struct Drawing<'a> {
    calls: Calls<'a>,
    focus: Focus,
    view: RequestView,
    /// The lifeline of each drawn call.
    lifelines: HashMap<usize, usize>,
}

pub(super) fn draw(analysis: &Analysis, assembly: &Assembly<'_>, root: usize) -> RequestView {
    let reasons = &request_reasons(analysis, assembly, root);
    let finding = reasons.findings.first().copied();

    let mut calls = Calls::new(assembly, root);
    let (mut path, outlasted_ns) = (reasons.time.path.clone(), reasons.outlasted_ns);
    let request_ns = path.duration_ns();
    let mut focus = Focus::new(&calls, &path, reasons);

    // The axis ends with the response, unless the cause comes after that.
    let start_ns = calls.span(root).start_ns;
    let is_async = |span| calls.span(span).end_ns > start_ns.saturating_add(request_ns);
    let is_queue = finding.is_some_and(|finding| finding.component.part == ComponentPart::Queue);
    if outlasted_ns > 0 && (is_queue || focus.span.is_some_and(is_async)) {
        path = whole_path(assembly, root);
        focus = Focus::new(&calls, &path, reasons);
    }
    calls.measure(&path);

    let view = RequestView::for_lifelines(assembly, &path, focus.span);
    let groups = groups::choose(&view, &calls, &focus);
    let mut drawing = Drawing { calls, focus, view, lifelines: HashMap::new() };
    drawing.draw_groups(&groups);
    drawing.draw_self_times(&path);
    if let Some(stall) =
        finding.filter(|finding| finding.service().pattern == Some(Pattern::Standstill))
    {
        drawing.draw_stall(&stall.component.service);
    }
    drawing.note_omitted();
    drawing.doubt_skewed_messages(&analysis.breakdown().input.clocks);

    let id = drawing.calls.span(root).trace_id;
    let example = finding.and_then(|finding| {
        finding.service().culprits.get(finding.examples.iter().position(|example| *example == id)?)
    });
    if let Some(culprit) = example {
        drawing.draw_culprit(*culprit);
    }

    if let Some(Lead::Own(own)) = reasons.lead() {
        drawing.add_figures(own);
    }
    drawing.add_titles(reasons, request_ns);
    drawing.view
}

impl Drawing<'_> {
    /// Adds the figures of a title that no single mark has to the label of the cause.
    fn add_figures(&mut self, reason: &TimeReason) {
        self.view.cause_ns = Some(reason.ns);

        let [total, peers] = [reason.ns, reason.peers_ns].map(write_duration);
        let figures = match reason.kind {
            ReasonKind::Pattern(Pattern::OneSlowOfMany) => {
                format!("{total} late; the others take {peers}")
            }
            ReasonKind::Pattern(Pattern::OnTheWay) => format!("{total} both ways; server {peers}"),
            ReasonKind::Pattern(Pattern::CallsInSequence) => format!("{total} less if parallel"),
            _ if total == write_duration(self.view.finding_ns()) => return,
            ReasonKind::Pattern(Pattern::Retries) => format!("{total} with the backoff"),
            _ => format!("{total} in all"),
        };

        let bars = self.view.activations.iter_mut().map(|bar| (bar.emphasis, &mut bar.label));
        let mut labels = bars.chain(
            self.view.messages.iter_mut().map(|message| (message.emphasis, &mut message.label)),
        );
        if let Some((_, label)) = labels
            .find(|(emphasis, label)| *emphasis == Emphasis::Finding && !label.text.is_empty())
        {
            label.details.insert(label.details.len().min(1), figures);
        }
    }

    /// The title has the figures of this request, and the subtitle those of its finding.
    fn add_titles(&mut self, reasons: &RequestReasons<'_>, request_ns: u64) {
        let Drawing { calls, focus, view, .. } = self;
        let root = calls.all[0].server;
        let request = format!("{} {}", calls.service(root), calls.operation(root));
        let outcome = if calls.span(root).has_failed() { "failed after" } else { "took" };
        let request = format!("{request} {outcome} {}", write_duration(request_ns));

        view.title = match reasons.lead() {
            Some(Lead::Own(_)) => focus.title.clone(),
            Some(Lead::Finding(finding)) => {
                let [part, total] = [view.finding_ns(), view.duration_ns()].map(write_duration);
                let part =
                    if view.finding_ns() > 0 { format!("{part} of ") } else { String::new() };
                format!(
                    "{}: {}, {part}this {total} trace",
                    capitalized(finding.label),
                    subject(finding)
                )
            }
            None => format!("{request}; no step dominates"),
        };

        view.subtitle = vec![request, trace(calls.span(root).trace_id)];
        view.subtitle.extend(reasons.failure.clone());
        view.subtitle.extend(reasons.own.iter().find_map(|own| own.inferred.clone()));
        if let Some(finding) = reasons.findings.first() {
            let Finding { impact, confidence, headline, .. } = finding;
            let requests = impact.row.map_or(impact.affected, |row| row.requests);
            let mut line = format!("one of {requests} such requests ({confidence})");
            if !matches!(reasons.lead(), Some(Lead::Own(_))) {
                line += &format!("; {headline}");
            }
            view.subtitle.push(line);
        }
    }

    /// Marks the messages between processes whose clocks were corrected as inferred. The correction
    /// assumes equal times in both directions.
    fn doubt_skewed_messages(&mut self, clocks: &Clocks) {
        let mut skewed = clocks.pairs();
        skewed.retain(|pair| pair.ahead_ns != Some(0));
        let Drawing { calls, view, lifelines, .. } = self;
        let node = |call: usize| {
            calls
                .assembly
                .traces()
                .resources
                .get(calls.span(calls.all[call].server).resource as usize)
                .map(node_name)
        };

        let mut links = HashSet::new();
        for (call, callee) in lifelines.iter().filter(|_| !skewed.is_empty()) {
            let parent = calls.all[*call].parent;
            let ends: Vec<String> = node(parent).into_iter().chain(node(*call)).collect();
            if let Some(caller) = lifelines.get(&parent)
                && skewed
                    .iter()
                    .any(|pair| ends.contains(&pair.node) && ends.contains(&pair.against))
            {
                links.extend([(*caller, *callee), (*callee, *caller)]);
            }
        }

        for message in &mut view.messages {
            message.is_inferred |= links.contains(&(message.from, message.to));
        }
        if !links.is_empty() {
            view.notes.push("Clock skew was corrected, so one-way times are inferred.".to_owned());
        }
    }

    fn note_omitted(&mut self) {
        let all = &self.calls.all;
        let omitted = || (0..all.len()).filter(|call| !self.lifelines.contains_key(call));
        let is_drawn =
            |name: &&str| self.view.lifelines.iter().any(|lifeline| lifeline.name == *name);
        let services: HashSet<&str> =
            omitted().map(|call| all[call].callee).filter(|name| !is_drawn(name)).collect();
        let calls = match omitted().filter(|call| self.calls.has_failed(*call)).count() {
            0 => counted(omitted().count(), "call"),
            failed => format!("{} ({failed} failed)", counted(omitted().count(), "call")),
        };
        match (omitted().count(), services.len()) {
            (0, _) => {}
            (_, 0) => self.view.notes.push(format!("Not drawn: {calls}.")),
            (_, count) => {
                // Within one service, the lifelines are tasks, threads and backends.
                let noun = if self.calls.is_one_process { "more lifeline" } else { "service" };
                let services = counted(count, noun);
                self.view.notes.push(format!("Not drawn: {calls} and {services}."));
            }
        }
    }
}

/// Returns what a finding is about, including the place that its diagram marks.
fn subject(finding: &Finding) -> String {
    let (subject, component) = (finding.subject(), &finding.component);
    match (&component.backend, finding.kind) {
        (Some(backend), ReasonKind::Changed) => format!("{} in {backend}", component.operation),
        (_, ReasonKind::Attribute) if !component.operation.is_empty() => {
            format!("{subject} in {component}")
        }
        _ => subject,
    }
}
