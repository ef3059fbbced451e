//! Draws a request of any service as the calls between services.
//!
//! Repeated calls of one operation form a group, which is drawn as one loop. Groups are chosen best
//! first, as in the span tree of `raftlens explain`: those that lead to the cause or a failure, then by
//! critical-path time, until the diagram is full. A note counts the rest.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap, HashSet};
use std::ops::Range;

use raftlens_model::SpanKind;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::SpanView as _;

use super::MAX_LIFELINES;
use super::calls::Calls;
use super::focus::Focus;
use super::model::{ActivationKind, Emphasis, Label, Loop, MessageKind, Sequence};
use super::wording::{capitalized, counted, timed, trace};
use crate::analysis::Finding;
use crate::analysis::one_trace::{Lead, RequestReasons};
use crate::analysis::spans::TimeReason;
use crate::attribution::critical_path::whole_path;
use crate::prepare::clocks::{Clocks, node_name};
use crate::results::finding::{ComponentPart, Pattern, ReasonKind};
use crate::stats::periods::{length, overlap};

/// Maximum number of groups: each takes two arrows, and about 24 fit a screen.
const MAX_GROUPS: usize = 10;
/// A call of less than 1/N of the request is drawn only while the diagram is at most half full.
const SHORT_DIVISOR: u64 = 50;
/// Maximum number of calls on the path to the cause; the middle of a longer chain is skipped.
const MAX_DEPTH: usize = 4;
/// The calls of a larger group are too thin to tell apart, and are drawn as one bar.
pub(super) const MAX_BARS: usize = 60;
/// Fewer calls of one operation than this are drawn one by one.
const MIN_LOOP: usize = 3;
/// Self time is drawn if it is at least 1/N of the request, and labelled from the second figure.
pub(super) const SELF_TIME_DIVISORS: [u64; 2] = [200, 10];
/// The attributes that hold a database statement, in the current and the earlier conventions.
const STATEMENT_KEYS: [&str; 2] = ["db.query.text", "db.statement"];

/// Calls of one operation from one group.
struct RequestGroup {
    /// The calls, by start time.
    calls: Vec<usize>,
    /// The calling group; `None` for the request.
    caller: Option<usize>,
    /// The number of calls that were skipped between the caller and this group.
    skipped: usize,
}

pub(super) struct Drawing<'a> {
    pub(super) calls: Calls<'a>,
    pub(super) focus: Focus,
    pub(super) sequence: Sequence,
    /// The lifeline of each drawn call.
    pub(super) lifelines: HashMap<usize, usize>,
}

pub(super) fn draw(
    assembly: &Assembly<'_>,
    root: usize,
    reasons: &RequestReasons<'_>,
    clocks: &Clocks,
) -> Sequence {
    let finding = reasons.findings.first().copied();
    if root >= assembly.traces().spans.len() {
        return Sequence::default();
    }
    let mut calls = Calls::new(assembly, root);
    let (mut path, outlasted_ns) = (reasons.time.path.clone(), reasons.outlasted_ns);
    let request_ns = path.duration_ns();
    let mut focus = Focus::new(&calls, &path, reasons);
    let start_ns = calls.span(root).start_ns;
    let is_async = |span| calls.span(span).end_ns > start_ns.saturating_add(request_ns);
    let is_queue = finding.is_some_and(|finding| finding.component.part == ComponentPart::Queue);
    if outlasted_ns > 0 && (is_queue || focus.span.is_some_and(is_async)) {
        path = whole_path(assembly, root);
        focus = Focus::new(&calls, &path, reasons);
    }
    calls.measure(&path);
    let time_ns = start_ns..start_ns.saturating_add(path.duration_ns());
    let sequence = Sequence { time_ns, ..Sequence::default() };
    let mut drawing = Drawing { calls, focus, sequence, lifelines: HashMap::new() };
    let groups = drawing.choose();
    drawing.draw_groups(&groups);
    drawing.draw_self_times(&path);
    if let Some(stall) =
        finding.filter(|finding| finding.service().pattern == Some(Pattern::Standstill))
    {
        drawing.draw_stall(&stall.component.service);
    }
    drawing.note_omitted();
    drawing.doubt_skewed_messages(clocks);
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
    drawing.sequence
}

impl Drawing<'_> {
    /// Adds the figures of a title that no single mark has to the label of the cause.
    fn add_figures(&mut self, reason: &TimeReason) {
        self.sequence.cause_ns = Some(reason.ns);

        let [total, peers] = [reason.ns, reason.peers_ns].map(write_duration);
        let figures = match reason.kind {
            ReasonKind::Pattern(Pattern::OneSlowOfMany) => {
                format!("{total} late; the others take {peers}")
            }
            ReasonKind::Pattern(Pattern::OnTheWay) => format!("{total} both ways; server {peers}"),
            ReasonKind::Pattern(Pattern::CallsInSequence) => format!("{total} less if parallel"),
            _ if total == write_duration(self.sequence.finding_ns()) => return,
            ReasonKind::Pattern(Pattern::Retries) => format!("{total} with the backoff"),
            _ => format!("{total} in all"),
        };

        let bars = self.sequence.activations.iter_mut().map(|bar| (bar.emphasis, &mut bar.label));
        let mut labels = bars.chain(
            self.sequence.messages.iter_mut().map(|message| (message.emphasis, &mut message.label)),
        );
        if let Some((_, label)) = labels
            .find(|(emphasis, label)| *emphasis == Emphasis::Finding && !label.text.is_empty())
        {
            label.details.insert(label.details.len().min(1), figures);
        }
    }

    /// The title has the figures of this request, and the subtitle those of its finding.
    fn add_titles(&mut self, reasons: &RequestReasons<'_>, request_ns: u64) {
        let Drawing { calls, focus, sequence, .. } = self;
        let root = calls.all[0].server;
        let request = format!("{} {}", calls.service(root), calls.operation(root));
        let outcome = if calls.span(root).has_failed() { "failed after" } else { "took" };
        let request = format!("{request} {outcome} {}", write_duration(request_ns));

        sequence.title = match reasons.lead() {
            Some(Lead::Own(_)) => focus.title.clone(),
            Some(Lead::Finding(finding)) => {
                let [part, total] =
                    [sequence.finding_ns(), sequence.duration_ns()].map(write_duration);
                let part =
                    if sequence.finding_ns() > 0 { format!("{part} of ") } else { String::new() };
                format!(
                    "{}: {}, {part}this {total} trace",
                    capitalized(finding.label),
                    subject(finding)
                )
            }
            None => format!("{request}; no step dominates"),
        };

        sequence.subtitle = vec![request, trace(calls.span(root).trace_id)];
        sequence.subtitle.extend(reasons.failure.clone());
        sequence.subtitle.extend(reasons.own.iter().find_map(|own| own.inferred.clone()));
        if let Some(finding) = reasons.findings.first() {
            let Finding { impact, confidence, headline, .. } = finding;
            let requests = impact.row.map_or(impact.affected, |row| row.requests);
            let mut line = format!("one of {requests} such requests ({confidence})");
            if !matches!(reasons.lead(), Some(Lead::Own(_))) {
                line += &format!("; {headline}");
            }
            sequence.subtitle.push(line);
        }
    }

    /// Chooses the groups to draw, callers first.
    fn choose(&self) -> Vec<RequestGroup> {
        let calls = &self.calls;
        let cause = self.focus.call(calls);
        let mut chain: Vec<usize> = cause.iter().flat_map(|call| calls.ancestors(*call)).collect();
        chain.reverse();
        let on_chain: HashSet<usize> = chain.iter().copied().collect();
        // Parents come before their children.
        let mut leads_to_failure: Vec<bool> =
            (0..calls.all.len()).map(|call| calls.has_failed(call)).collect();
        for call in (1..calls.all.len()).rev() {
            leads_to_failure[calls.all[call].parent] |= leads_to_failure[call];
        }

        // From the first call of a long chain, continue with its last ones.
        let skip = (chain.len() > MAX_DEPTH).then(|| (chain[0], chain.len() + 1 - MAX_DEPTH));
        let mut candidates = vec![Some(RequestGroup { calls: vec![0], caller: None, skipped: 0 })];
        let mut queue = BinaryHeap::from([((true, true), 0, 0, Reverse(0))]);
        let (mut chosen, mut services) = (Vec::new(), HashSet::new());
        while let Some(((is_cause, has_failure), path_ns, longest_ns, Reverse(at))) =
            queue.pop().filter(|_| chosen.len() <= MAX_GROUPS)
        {
            let Some(group) = candidates[at].take() else { continue };
            let callee = calls.all[group.calls[0]].callee;
            // Short calls are context for the cause, which should not drown in them.
            let is_short = longest_ns.max(path_ns) < self.sequence.duration_ns() / SHORT_DIVISOR;
            if is_short && !is_cause && !has_failure && chosen.len() > MAX_GROUPS / 2 {
                continue;
            }
            // One lifeline is left for the client or a culprit.
            if !services.contains(callee) && services.len() + 1 >= MAX_LIFELINES {
                continue;
            }
            services.insert(callee);
            let nested = group.calls.iter().flat_map(|call| &calls.all[*call].children).copied();
            let mut nested: Vec<usize> = nested.collect();
            let skip = skip.filter(|(first, _)| group.calls.contains(first)).map(|(_, next)| next);
            if let Some(next) = skip {
                nested.retain(|call| *call != chain[1]);
                nested.push(chain[next]);
            }
            for members in self.group(nested, &on_chain) {
                let is_cause = |call: &usize| on_chain.contains(call);
                let path_ns: u64 = members.iter().map(|call| calls.all[*call].path_ns).sum();
                let longest_ns = members.iter().map(|call| length(&calls.outer_ns(*call))).max();
                let rank = (
                    members.iter().any(is_cause),
                    members.iter().any(|call| leads_to_failure[*call]),
                );
                queue.push((rank, path_ns, longest_ns.unwrap_or(0), Reverse(candidates.len())));
                let skipped = skip.filter(|next| members.contains(&chain[*next]));
                let (caller, skipped) = (Some(chosen.len()), skipped.map_or(0, |next| next - 1));
                candidates.push(Some(RequestGroup { calls: members, caller, skipped }));
            }
            chosen.push(group);
        }
        chosen
    }

    /// Groups sibling calls by operation. A single call that leads to the cause stays apart, and a
    /// long pause starts a new group.
    fn group(&self, mut siblings: Vec<usize>, on_chain: &HashSet<usize>) -> Vec<Vec<usize>> {
        let (calls, focus) = (&self.calls, &self.focus);
        siblings.sort_by_key(|call| (calls.outer_ns(*call).start, *call));
        let is_repeated = focus.calls.len() >= MIN_LOOP;
        let mut groups: Vec<Vec<usize>> = Vec::new();
        let mut open: HashMap<(&str, String), (usize, u64)> = HashMap::new();
        for call in siblings {
            let (time_ns, found) = (calls.outer_ns(call), &calls.all[call]);
            let key = (found.callee, calls.shape(found.server));
            let is_cause = focus.calls.contains(&call);
            let is_apart = !is_repeated && (is_cause || on_chain.contains(&call));
            let is_near =
                |end_ns: u64| is_cause || !self.sequence.covers(&(end_ns..time_ns.start), 4);
            match open.get_mut(&key).filter(|(_, end_ns)| !is_apart && is_near(*end_ns)) {
                Some((group, end_ns)) => {
                    groups[*group].push(call);
                    *end_ns = time_ns.end.max(*end_ns);
                }
                None => {
                    if !is_apart {
                        open.insert(key, (groups.len(), time_ns.end));
                    }
                    groups.push(vec![call]);
                }
            }
        }
        let split = |group: Vec<usize>| match group.len() < MIN_LOOP {
            true => group.into_iter().map(|call| vec![call]).collect(),
            false => vec![group],
        };
        groups.into_iter().flat_map(split).collect()
    }

    fn draw_groups(&mut self, groups: &[RequestGroup]) {
        let has_client = groups.len() == 1 || self.focus.calls.contains(&0);
        let client = has_client.then(|| self.sequence.lifeline("client"));
        let mut order: Vec<usize> = (0..groups.len()).collect();
        order.sort_by_key(|at| (*at > 0, self.calls.outer_ns(groups[*at].calls[0]).start, *at));
        let mut lifelines = vec![0; groups.len()];
        // Databases go last, so that the calls between services cross no lifeline.
        let is_backend = |at: &&usize| self.calls.all[groups[**at].calls[0]].is_backend;
        let (backends, services): (Vec<&usize>, Vec<&usize>) = order.iter().partition(is_backend);
        for at in services.into_iter().chain(backends) {
            let call = &self.calls.all[groups[*at].calls[0]];
            lifelines[*at] = self.sequence.lifeline(call.callee);
            if self.calls.is_one_process && !call.is_backend && lifelines[*at] != lifelines[0] {
                let is_thread =
                    self.calls.span(call.server).text("thread.name") == Some(call.callee);
                self.sequence.lifelines[lifelines[*at]].role =
                    if is_thread { "thread" } else { "task" }.to_owned();
            }
            self.lifelines.extend(groups[*at].calls.iter().map(|call| (*call, lifelines[*at])));
        }
        let ends = |at: usize| {
            let caller = groups[at].caller.map(|caller| lifelines[caller]).or(client);
            caller.map(|caller| (caller, lifelines[at])).filter(|(from, to)| from != to)
        };
        let mut requests = vec![None; groups.len()];
        for at in order.iter().copied() {
            self.draw_bars(&groups[at], lifelines[at]);
            requests[at] = ends(at).map(|ends| self.draw_request(&groups[at], ends));
        }
        // Nested calls return first.
        for at in order.into_iter().rev() {
            let (group, Some(first), Some(ends)) = (&groups[at], requests[at], ends(at)) else {
                continue;
            };
            let last = self.draw_response(group, ends);
            let is_nested = group.caller.is_some_and(|caller| groups[caller].calls.len() > 1);
            if let Some(last) = last.filter(|_| group.calls.len() > 1 && !is_nested) {
                let text = format!("{} {} calls", group.calls.len(), self.order_of(group));
                self.sequence.loops.push(Loop { first, last, text });
            }
        }
    }

    fn order_of(&self, group: &RequestGroup) -> &'static str {
        let times: Vec<_> = group.calls.iter().map(|call| self.calls.outer_ns(*call)).collect();
        let overlaps = |pair: &&[Range<u64>]| overlap(&pair[0], &pair[1]) > length(&pair[0]) / 4;
        match times.windows(2).filter(overlaps).count() * 4 < times.len() {
            true => "sequential",
            false => "concurrent",
        }
    }

    fn emphasis(&self, group: &RequestGroup) -> Emphasis {
        match group.calls.iter().any(|call| self.calls.all[*call].path_ns > 0) {
            true => Emphasis::Critical,
            false => Emphasis::Context,
        }
    }

    /// Draws the time that the callee spent on each call.
    fn draw_bars(&mut self, group: &RequestGroup, lifeline: usize) {
        let (calls, focus) = (&self.calls, &self.focus);
        let time_ns = |call: usize| calls.time_ns(calls.all[call].server);
        let mut bars: Vec<(Range<u64>, bool)> =
            group.calls.iter().map(|call| (time_ns(*call), focus.calls.contains(call))).collect();
        let causes: Vec<Range<u64>> =
            bars.iter().filter(|bar| bar.1).map(|bar| bar.0.clone()).collect();
        if bars.len() > MAX_BARS {
            let end_ns = bars.iter().map(|(time_ns, _)| time_ns.end).max().unwrap_or(0);
            bars = vec![(bars[0].0.start..end_ns, !causes.is_empty())];
        }
        let server = calls.all[group.calls[0]].server;
        let mut label = match causes.as_slice() {
            [] => Label::default(),
            [only] => {
                let failure = calls.span(server).has_failed().then(|| "failed after".to_owned());
                let label = timed(&failure.unwrap_or_else(|| calls.operation(server)), only);
                label.with(calls.span(server).failure().map(|message| message.to_string()))
            }
            all => {
                let total = write_duration(all.iter().map(length).fold(0, u64::saturating_add));
                let failed = if focus.pattern == Some(Pattern::Retries) { " failed" } else { "" };
                Label::new(format!("{}{failed} calls, {total} in total", all.len()))
            }
        }
        .with(self.details(server).filter(|_| !causes.is_empty()));
        let failed: HashSet<Range<u64>> = group
            .calls
            .iter()
            .filter(|call| calls.has_failed(**call))
            .map(|call| time_ns(*call))
            .collect();

        let mut before_label = bars.iter().filter(|bar| bar.1).count() / 2;
        for (time_ns, is_cause) in bars {
            let bar = self.sequence.activate(lifeline, time_ns, ActivationKind::Wait);
            bar.has_failed = failed.contains(&bar.time_ns);
            if is_cause {
                bar.emphasis = Emphasis::Finding;
                match before_label.checked_sub(1) {
                    Some(left) => before_label = left,
                    None => bar.label = std::mem::take(&mut label),
                }
            }
        }
    }

    /// Returns the lines under the label of a cause in `span`.
    pub(super) fn details(&self, span: usize) -> impl Iterator<Item = String> + use<> {
        let statement = STATEMENT_KEYS.iter().find_map(|key| self.calls.span(span).text(key));
        let statement = statement.map(|text| text.split_whitespace().take(40).collect::<Vec<_>>());
        self.focus.details.clone().into_iter().chain(statement.map(|words| words.join(" ")))
    }

    /// Draws the first request of a group, and returns its index.
    fn draw_request(&mut self, group: &RequestGroup, ends: (usize, usize)) -> usize {
        let (calls, first) = (&self.calls, group.calls[0]);
        let call = &calls.all[first];
        let is_message = self.is_message(first);
        let outer_ns = calls.outer_ns(first);
        let sent_ns = if is_message { outer_ns.end } else { outer_ns.start };
        let arrived_ns = calls.span(call.server).start_ns;
        // The request leaves after what the client does first, such as connecting.
        let setup = call.client.iter().flat_map(|client| calls.assembly.children(*client));
        let setup = setup.filter(|span| **span != call.server);
        let setup = setup.map(|span| calls.span(*span).end_ns).filter(|ns| *ns <= arrived_ns);
        let time_ns = setup.fold(sent_ns, u64::max)..arrived_ns;
        let mut text = match group.calls.len() {
            1 => calls.operation(call.server),
            count => format!("{} ×{count}", calls.shape(call.server)),
        };
        if group.skipped > 0 {
            text += &format!(", via {}", counted(group.skipped, "more call"));
        }
        let (mut emphasis, mut label) = (self.emphasis(group), Label::new(text));
        let is_queued = is_message || self.focus.is_limit() && self.focus.transits.contains(&first);
        let name = if is_queued { "queue wait" } else { "network or queue" };
        let back_ns = calls.span(call.server).end_ns..outer_ns.end;
        if self.focus.transits.contains(&first) && length(&time_ns) >= length(&back_ns) / 4 {
            emphasis = Emphasis::Finding;
            label = timed(name, &time_ns).with([label.text]).with(self.focus.details.clone());
        } else if self.sequence.covers(&time_ns, SELF_TIME_DIVISORS[1]) {
            label = label.with([timed(name, &time_ns).text]);
        }
        let label = label.with(self.failures(group));
        let message = self.sequence.send(ends, time_ns, MessageKind::Request);
        (message.emphasis, message.label) = (emphasis, label);
        self.sequence.messages.len() - 1
    }

    /// Counts the failed calls of a loop.
    fn failures(&self, group: &RequestGroup) -> Option<String> {
        let failed: Vec<usize> =
            group.calls.iter().copied().filter(|call| self.calls.has_failed(*call)).collect();
        let total_ns = failed
            .iter()
            .map(|call| length(&self.calls.outer_ns(*call)))
            .fold(0, u64::saturating_add);
        (group.calls.len() > 1 && !failed.is_empty())
            .then(|| format!("{} failed, {} in total", failed.len(), write_duration(total_ns)))
    }

    /// Whether a call is a message to a consumer, which sends no response.
    fn is_message(&self, call: usize) -> bool {
        let call = &self.calls.all[call];
        call.client.is_some_and(|client| self.calls.span(client).kind == SpanKind::Producer)
            || self.calls.span(call.server).kind == SpanKind::Consumer
    }

    /// Draws the last response of a group, and returns its index.
    fn draw_response(
        &mut self,
        group: &RequestGroup,
        (caller, callee): (usize, usize),
    ) -> Option<usize> {
        let calls = &self.calls;
        let last = group.calls.iter().copied().max_by_key(|call| calls.outer_ns(*call).end)?;
        if self.is_message(last) {
            return None;
        }
        let (call, outer_ns) = (&calls.all[last], calls.outer_ns(last));
        let server = calls.span(call.server);
        let time_ns = server.end_ns..outer_ns.end;
        let there_ns = outer_ns.start..server.start_ns;
        let (mut emphasis, mut label) = (self.emphasis(group), Label::default());
        let is_slow = self.sequence.covers(&time_ns, SELF_TIME_DIVISORS[1]);
        if self.focus.transits.contains(&last) && length(&time_ns) > length(&there_ns) / 4 {
            emphasis = Emphasis::Finding;
            label = timed("response in transit", &time_ns).with(self.focus.details.clone());
        } else if calls.has_failed(last) && group.calls.len() == 1 {
            // A caller that ended first got no response.
            let outcome =
                if outer_ns.end < server.end_ns { "abandoned after" } else { "failed after" };
            label = timed(outcome, &outer_ns);
        } else if is_slow {
            label = timed("response in transit", &time_ns);
        }
        let message = self.sequence.send((callee, caller), time_ns, MessageKind::Response);
        (message.emphasis, message.label) = (emphasis, label);
        Some(self.sequence.messages.len() - 1)
    }

    /// Marks the messages between processes whose clocks were corrected as inferred. The correction
    /// assumes equal times in both directions.
    fn doubt_skewed_messages(&mut self, clocks: &Clocks) {
        let mut skewed = clocks.pairs();
        skewed.retain(|pair| pair.ahead_ns != Some(0));
        let Drawing { calls, sequence, lifelines, .. } = self;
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

        for message in &mut sequence.messages {
            message.is_inferred |= links.contains(&(message.from, message.to));
        }
        if !links.is_empty() {
            sequence
                .notes
                .push("Clock skew was corrected, so one-way times are inferred.".to_owned());
        }
    }

    fn note_omitted(&mut self) {
        let all = &self.calls.all;
        let omitted = || (0..all.len()).filter(|call| !self.lifelines.contains_key(call));
        let is_drawn =
            |name: &&str| self.sequence.lifelines.iter().any(|lifeline| lifeline.name == *name);
        let services: HashSet<&str> =
            omitted().map(|call| all[call].callee).filter(|name| !is_drawn(name)).collect();
        let calls = match omitted().filter(|call| self.calls.has_failed(*call)).count() {
            0 => counted(omitted().count(), "call"),
            failed => format!("{} ({failed} failed)", counted(omitted().count(), "call")),
        };
        match (omitted().count(), services.len()) {
            (0, _) => {}
            (_, 0) => self.sequence.notes.push(format!("Not drawn: {calls}.")),
            (_, count) => {
                // Within one service, the lifelines are tasks, threads and backends.
                let noun = if self.calls.is_one_process { "more lifeline" } else { "service" };
                let services = counted(count, noun);
                self.sequence.notes.push(format!("Not drawn: {calls} and {services}."));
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
