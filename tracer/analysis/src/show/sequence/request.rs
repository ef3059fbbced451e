//! Draws a request of any service as the calls between services.
//!
//! Repeated calls of one operation form a group, which is drawn as one loop. Groups are chosen best
//! first, as in the span tree of `raftlens explain`: those that lead to the cause, then by
//! critical-path time, until the diagram is full. A note counts the rest.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap, HashSet};
use std::ops::Range;

use raftlens_model::assemble::Assembly;
use raftlens_model::duration::write_duration;
use raftlens_model::sorting::Order as _;
use raftlens_model::view::SpanView as _;
use raftlens_model::{SpanKind, TraceId};

use super::MAX_LIFELINES;
use super::calls::Calls;
use super::focus::Focus;
use super::model::{ActivationKind, Emphasis, Label, Loop, MessageKind, Sequence, length, overlap};
use super::wording::{counted, timed, trace};
use crate::account::critical_path::{CriticalPath, Step, StepKind, request_path, whole_path};
use crate::analysis::one_trace::RequestReasons;
use crate::results::finding::{Part, Pattern};

/// Maximum number of groups: each takes two arrows, and about 24 fit a screen.
const MAX_GROUPS: usize = 10;
/// A call of less than 1/N of the request is drawn only while the diagram is at most half full.
const SHORT_DIVISOR: u64 = 50;
/// Maximum number of calls on the path to the cause; the middle of a longer chain is skipped.
const MAX_DEPTH: usize = 4;
/// The calls of a larger group are too thin to tell apart, and are drawn as one bar.
const MAX_BARS: usize = 60;
/// Fewer calls of one operation than this are drawn one by one.
const MIN_LOOP: usize = 3;
/// Self time is drawn if it is at least 1/N of the request, and labelled from the second figure.
const SELF_TIME_DIVISORS: [u64; 2] = [200, 10];
/// The attributes that hold a database statement, in the current and the earlier conventions.
const STATEMENT_KEYS: [&str; 2] = ["db.query.text", "db.statement"];

/// Calls of one operation from one group.
struct Group {
    /// The calls, by start time.
    calls: Vec<usize>,
    /// The calling group; `None` for the request.
    caller: Option<usize>,
    /// The number of calls that were skipped between the caller and this group.
    skipped: usize,
}

struct Drawing<'a> {
    calls: Calls<'a>,
    focus: Focus,
    sequence: Sequence,
    /// The lifeline of each drawn call.
    lifelines: HashMap<usize, usize>,
}

pub(super) fn draw(assembly: &Assembly<'_>, root: usize, reasons: &RequestReasons<'_>) -> Sequence {
    let finding = reasons.findings.first().copied();
    if root >= assembly.traces().spans.len() {
        return Sequence::default();
    }
    let mut calls = Calls::new(assembly, root);
    let (mut path, outlasted_ns) = request_path(assembly, root);
    let request_ns = path.duration_ns();
    let mut focus = Focus::new(&calls, &path, reasons);
    let start_ns = calls.span(root).start_ns;
    let is_async = |span| calls.span(span).end_ns > start_ns.saturating_add(request_ns);
    let is_queue = finding.is_some_and(|finding| finding.component.part == Part::Queue);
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
    if let Some(stall) = finding.filter(|finding| finding.pattern == Some(Pattern::Standstill)) {
        drawing.draw_stall(&stall.component.service);
    }
    drawing.note_omitted();
    let id = drawing.calls.span(root).trace_id;
    let example = finding.and_then(|finding| {
        finding.culprits.get(finding.examples.iter().position(|example| *example == id)?)
    });
    if let Some(culprit) = example {
        drawing.draw_culprit(*culprit);
    }
    let Drawing { calls, focus, mut sequence, .. } = drawing;
    let request = format!("{} {}", calls.service(root), calls.operation(root));
    let took = write_duration(request_ns);
    sequence.title = match focus.title.is_empty() {
        true => format!("{request} took {took}; no step dominates"),
        false => focus.title,
    };
    let outcome = if calls.span(root).has_failed() { "failed after" } else { "took" };
    let example = finding.filter(|finding| finding.affected > 1).map(|finding| {
        format!("one of {} such requests ({}): ", finding.affected, finding.confidence)
    });
    sequence.subtitle = vec![format!("{}{request} {outcome} {took}", example.unwrap_or_default())];
    sequence.subtitle.push(trace(id));
    sequence
}

impl Drawing<'_> {
    /// Chooses the groups to draw, callers first.
    fn choose(&self) -> Vec<Group> {
        let calls = &self.calls;
        let cause = self.focus.call(calls);
        let mut chain: Vec<usize> = cause.iter().flat_map(|call| calls.ancestors(*call)).collect();
        chain.reverse();
        let on_chain: HashSet<usize> = chain.iter().copied().collect();
        // From the first call of a long chain, continue with its last ones.
        let skip = (chain.len() > MAX_DEPTH).then(|| (chain[0], chain.len() + 1 - MAX_DEPTH));
        let mut candidates = vec![Some(Group { calls: vec![0], caller: None, skipped: 0 })];
        let mut queue = BinaryHeap::from([(true, 0, 0, Reverse(0))]);
        let (mut chosen, mut services) = (Vec::new(), HashSet::new());
        while let Some((is_cause, path_ns, longest_ns, Reverse(at))) =
            queue.pop().filter(|_| chosen.len() <= MAX_GROUPS)
        {
            let Some(group) = candidates[at].take() else { continue };
            let callee = calls.all[group.calls[0]].callee;
            // Short calls are context for the cause, which should not drown in them.
            let is_short = longest_ns.max(path_ns) < self.sequence.duration_ns() / SHORT_DIVISOR;
            if is_short && !is_cause && chosen.len() > MAX_GROUPS / 2 {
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
                let rank = members.iter().any(is_cause);
                queue.push((rank, path_ns, longest_ns.unwrap_or(0), Reverse(candidates.len())));
                let skipped = skip.filter(|next| members.contains(&chain[*next]));
                let (caller, skipped) = (Some(chosen.len()), skipped.map_or(0, |next| next - 1));
                candidates.push(Some(Group { calls: members, caller, skipped }));
            }
            chosen.push(group);
        }
        chosen
    }

    /// Groups sibling calls by operation. A single call that leads to the cause stays apart, and a
    /// long pause starts a new group.
    fn group(&self, mut siblings: Vec<usize>, on_chain: &HashSet<usize>) -> Vec<Vec<usize>> {
        let (calls, focus) = (&self.calls, &self.focus);
        siblings.order_by_key(|call| (calls.outer_ns(*call).start, *call));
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

    fn draw_groups(&mut self, groups: &[Group]) {
        let has_client = groups.len() == 1 || self.focus.calls.contains(&0);
        let client = has_client.then(|| self.sequence.lifeline("client"));
        let mut order: Vec<usize> = (0..groups.len()).collect();
        order.order_by_key(|at| (*at > 0, self.calls.outer_ns(groups[*at].calls[0]).start, *at));
        let mut lifelines = vec![0; groups.len()];
        // Databases go last, so that the calls between services cross no lifeline.
        let is_backend = |at: &&usize| self.calls.all[groups[**at].calls[0]].is_backend;
        let (backends, services): (Vec<&usize>, Vec<&usize>) = order.iter().partition(is_backend);
        for at in services.into_iter().chain(backends) {
            let call = &self.calls.all[groups[*at].calls[0]];
            lifelines[*at] = self.sequence.lifeline(call.callee);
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
                let text = format!("loop: {} {} calls", group.calls.len(), self.order_of(group));
                self.sequence.loops.push(Loop { first, last, text });
            }
        }
    }

    fn order_of(&self, group: &Group) -> &'static str {
        let times: Vec<_> = group.calls.iter().map(|call| self.calls.outer_ns(*call)).collect();
        let overlaps = |pair: &&[Range<u64>]| overlap(&pair[0], &pair[1]) > length(&pair[0]) / 4;
        match times.windows(2).filter(overlaps).count() * 4 < times.len() {
            true => "sequential",
            false => "concurrent",
        }
    }

    fn emphasis(&self, group: &Group) -> Emphasis {
        match group.calls.iter().any(|call| self.calls.all[*call].path_ns > 0) {
            true => Emphasis::Critical,
            false => Emphasis::Context,
        }
    }

    /// Draws the time that the callee spent on each call.
    fn draw_bars(&mut self, group: &Group, lifeline: usize) {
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
        let mut before_label = bars.iter().filter(|bar| bar.1).count() / 2;
        for (time_ns, is_cause) in bars {
            let bar = self.sequence.activate(lifeline, time_ns, ActivationKind::Wait);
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
    fn details(&self, span: usize) -> impl Iterator<Item = String> + use<> {
        let statement = STATEMENT_KEYS.iter().find_map(|key| self.calls.span(span).text(key));
        let statement = statement.map(|text| text.split_whitespace().take(40).collect::<Vec<_>>());
        self.focus.details.clone().into_iter().chain(statement.map(|words| words.join(" ")))
    }

    /// Draws the first request of a group, and returns its index.
    fn draw_request(&mut self, group: &Group, ends: (usize, usize)) -> usize {
        let (calls, first) = (&self.calls, group.calls[0]);
        let call = &calls.all[first];
        let is_message = self.is_message(first);
        let outer_ns = calls.outer_ns(first);
        let sent_ns = if is_message { outer_ns.end } else { outer_ns.start };
        let arrived_ns = calls.span(call.server).start_ns;
        // The request leaves after what the client does first, such as connecting.
        let setup = call.client.iter().flat_map(|client| calls.assembly.children(*client));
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
        let message = self.sequence.send(ends, time_ns, MessageKind::Request);
        (message.emphasis, message.label) = (emphasis, label);
        self.sequence.messages.len() - 1
    }

    /// Whether a call is a message to a consumer, which sends no response.
    fn is_message(&self, call: usize) -> bool {
        let call = &self.calls.all[call];
        call.client.is_some_and(|client| self.calls.span(client).kind == SpanKind::Producer)
            || self.calls.span(call.server).kind == SpanKind::Consumer
    }

    /// Draws the last response of a group, and returns its index.
    fn draw_response(&mut self, group: &Group, (caller, callee): (usize, usize)) -> Option<usize> {
        let calls = &self.calls;
        let last = group.calls.iter().copied().max_by_key(|call| calls.outer_ns(*call).end)?;
        if self.is_message(last) {
            return None;
        }
        let (call, outer_ns) = (&calls.all[last], calls.outer_ns(last));
        let (client, server) = (call.client.unwrap_or(call.server), calls.span(call.server));
        let time_ns = server.end_ns..outer_ns.end;
        let there_ns = outer_ns.start..server.start_ns;
        let (mut emphasis, mut label) = (self.emphasis(group), Label::default());
        let is_slow = self.sequence.covers(&time_ns, SELF_TIME_DIVISORS[1]);
        if self.focus.transits.contains(&last) && length(&time_ns) > length(&there_ns) / 4 {
            emphasis = Emphasis::Finding;
            label = timed("response in transit", &time_ns).with(self.focus.details.clone());
        } else if calls.span(client).has_failed() && group.calls.len() == 1 {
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

    /// Draws the self time on the critical path, labelling the longest step of each span.
    fn draw_self_times(&mut self, path: &CriticalPath) {
        let is_drawn = |step: &&Step| {
            let is_local = step.doing == StepKind::Running || self.calls.of(step.span).is_none();
            let call = self.calls.within(step.span).filter(|call| !self.focus.calls.contains(call));
            is_local && !self.calls.is_transit(step.span) && call.is_some()
        };
        let mut steps: Vec<Step> = path.steps.iter().filter(is_drawn).copied().collect();
        // A wait between two log events is only a part of its span's self time.
        let waiting = self.focus.span.filter(|_| {
            self.focus.pattern == Some(Pattern::BetweenMessages) || self.focus.is_limit()
        });
        let gap = waiting.and_then(|span| Some((span, self.calls.span(span).longest_gap()?)));
        let gap = gap.map(|(span, gap)| (span, gap.from_ns..gap.to_ns));
        let is_wait = |(span, gap_ns): &(usize, Range<u64>)| {
            self.focus.self_times.contains(span)
                && length(gap_ns) > self.calls.span(*span).duration_ns() / 3
        };
        let gap = gap.filter(is_wait);
        if let Some((span, gap_ns)) = &gap {
            steps = steps.into_iter().flat_map(|step| split(step, *span, gap_ns)).collect();
        }
        let is_cause = |step: &Step| {
            self.focus.self_times.contains(&step.span)
                && gap.as_ref().is_none_or(|(_, gap_ns)| gap_ns.contains(&step.from_ns))
        };
        steps.order_by_key(|step| (Reverse(step.duration_ns()), step.from_ns));
        let causes = || steps.iter().filter(|step| is_cause(step));
        let least_ns = causes().next().map_or(0, |step| step.duration_ns() / 5);
        let causes = causes().filter(|step| step.duration_ns() >= least_ns);
        let (count, cause_ns) = causes.fold((0, 0), |(n, ns), it| (n + 1, ns + it.duration_ns()));
        let mut marked = 0;
        for step in &steps {
            let time_ns = step.from_ns..step.to_ns;
            let call = self.calls.within(step.span);
            let Some(lifeline) = call.and_then(|call| self.lifelines.get(&call)) else { continue };
            let [is_visible, is_long] =
                SELF_TIME_DIVISORS.map(|divisor| self.sequence.covers(&time_ns, divisor));
            let is_cause = is_cause(step) && step.duration_ns() >= least_ns && marked < MAX_BARS;
            let label = match (is_cause, is_long) {
                (true, _) if marked == 0 => self.cause_label(step, count, cause_ns),
                (false, true) => timed(&self.step_name(step), &time_ns),
                _ if is_cause || is_visible => Label::default(),
                _ => continue,
            };
            marked += usize::from(is_cause);
            let bar = self.sequence.activate(*lifeline, time_ns, ActivationKind::Work);
            bar.label = label;
            bar.emphasis = if is_cause { Emphasis::Finding } else { Emphasis::Critical };
        }
    }

    /// The arrow of a call has the name of its server span, so its self time needs none.
    fn step_name(&self, step: &Step) -> String {
        match self.calls.of(step.span).map(|call| &self.calls.all[call]) {
            _ if step.doing != StepKind::Running => {
                format!("wait before {}", self.calls.operation(step.span))
            }
            Some(call) if !call.is_backend => "self time".to_owned(),
            _ => self.calls.operation(step.span),
        }
    }

    /// Labels the longest of the `count` steps of the cause, which took `total_ns` nanoseconds.
    fn cause_label(&self, step: &Step, count: usize, total_ns: u64) -> Label {
        let operation = self.calls.operation(step.span);
        let wait = self
            .focus
            .pattern
            .filter(|pattern| !matches!(pattern, Pattern::RepeatedCalls | Pattern::Retries));
        let (name, detail) = match (wait, self.step_name(step)) {
            (Some(Pattern::ConcurrencyLimit), _) => {
                ("queued".to_owned(), format!("in {operation}"))
            }
            (Some(pattern), _) => (pattern.label().to_owned(), format!("in {operation}")),
            (None, name) if name == "self time" => (operation, name),
            (None, name) => (name, String::new()),
        };
        let parts = if count > 1 { format!("in {count} parts") } else { String::new() };
        let gap = self.calls.span(step.span).longest_gap().filter(|gap| {
            overlap(&(gap.from_ns..gap.to_ns), &(step.from_ns..step.to_ns)) > step.duration_ns() / 2
        });
        let detail = [detail, parts].into_iter().filter(|part| !part.is_empty());
        Label::new(format!("{name} {}", write_duration(total_ns)))
            .with([detail.collect::<Vec<_>>().join(", ")])
            .with(gap.filter(|_| count == 1).map(|gap| gap.words()))
            .with(self.details(step.span))
    }

    /// A message to a paused process looks like transit time. Moves the accent to that process.
    fn draw_stall(&mut self, service: &str) {
        let sequence = &mut self.sequence;
        let Some(lifeline) =
            sequence.lifelines.iter().position(|lifeline| lifeline.name == service)
        else {
            return;
        };
        let marked =
            sequence.messages.iter_mut().filter(|message| message.emphasis == Emphasis::Finding);
        let Some(message) = marked
            .filter(|message| message.to == lifeline)
            .max_by_key(|message| length(&message.time_ns))
        else {
            return;
        };
        let time_ns = message.time_ns.clone();
        message.time_ns.end = time_ns.start;
        message.emphasis = Emphasis::Critical;
        message.label = match message.kind {
            MessageKind::Response => Label::new("response"),
            _ => Label::new(message.label.details.first().cloned().unwrap_or_default()),
        };
        let label = timed("stall", &time_ns).with([format!("{service} handled no message")]);
        let bar = sequence.activate(lifeline, time_ns, ActivationKind::Concurrent);
        (bar.emphasis, bar.label) = (Emphasis::Finding, label);
    }

    fn note_omitted(&mut self) {
        let all = &self.calls.all;
        let omitted = || (0..all.len()).filter(|call| !self.lifelines.contains_key(call));
        let is_drawn =
            |name: &&str| self.sequence.lifelines.iter().any(|lifeline| lifeline.name == *name);
        let services: HashSet<&str> =
            omitted().map(|call| all[call].callee).filter(|name| !is_drawn(name)).collect();
        let calls = counted(omitted().count(), "call");
        match (omitted().count(), services.len()) {
            (0, _) => {}
            (_, 0) => self.sequence.notes.push(format!("Not drawn: {calls}.")),
            (_, count) => {
                let services = counted(count, "service");
                self.sequence.notes.push(format!("Not drawn: {calls} and {services}."));
            }
        }
    }

    /// Draws the request that blocked this one on a lifeline of its own.
    fn draw_culprit(&mut self, culprit: TraceId) {
        let (calls, assembly) = (&self.calls, self.calls.assembly);
        let Some(blocked) = self.focus.span else { return };
        let roots = assembly.roots().filter(|root| calls.span(*root).trace_id == culprit);
        let spans = roots.flat_map(|root| assembly.descendants(root));
        let wait_ns = self.sequence.finding_intervals().max_by_key(|time_ns| length(time_ns));
        let Some(wait_ns) = wait_ns.cloned() else { return };
        let is_near = |at: usize| calls.service(at) == calls.service(blocked);
        // The holder of a slot runs the same operation; any other culprit is named by its request.
        let is_same = |at: usize| self.focus.is_limit() && calls.shape(at) == calls.shape(blocked);
        let shared_ns = |at: usize| overlap(&calls.time_ns(at), &wait_ns);
        let rank =
            |at: &usize| (is_near(*at), is_same(*at), shared_ns(*at), length(&calls.time_ns(*at)));
        let Some(span) = spans.filter(|at| shared_ns(*at) > 0).max_by_key(rank) else { return };
        let lifeline = self.sequence.lifeline("other trace");
        self.sequence.lifelines[lifeline].role = format!("on {}", calls.service(span));
        let verb = match self.focus.pattern {
            Some(Pattern::HeldLock) => "holds the lock",
            _ if self.focus.is_limit() => "ahead in the queue",
            _ => "blocks this request",
        };
        let time_ns = calls.time_ns(span);
        let label = timed(&calls.operation(span), &time_ns).with([verb.to_owned(), trace(culprit)]);
        let bar = self.sequence.activate(lifeline, time_ns, ActivationKind::Concurrent);
        // One of many requests in a queue is no cause by itself.
        let emphasis = if self.focus.is_limit() { Emphasis::Context } else { Emphasis::Finding };
        (bar.emphasis, bar.label) = (emphasis, label);
    }
}

/// Splits a step of `span` at both ends of `time_ns`.
fn split(step: Step, span: usize, time_ns: &Range<u64>) -> impl Iterator<Item = Step> + use<> {
    let cut =
        |ns: u64| if step.span == span { ns.clamp(step.from_ns, step.to_ns) } else { step.to_ns };
    let (start_ns, end_ns) = (cut(time_ns.start), cut(time_ns.end));
    let parts = [(step.from_ns, start_ns), (start_ns, end_ns), (end_ns, step.to_ns)];
    let parts = parts.into_iter().filter(|(from_ns, to_ns)| from_ns < to_ns);
    parts.map(move |(from_ns, to_ns)| Step { from_ns, to_ns, ..step })
}
