//! Draws each group of calls as the bars of its callee, its first request and its last response.

use std::collections::HashSet;
use std::ops::Range;

use raftlens_analysis::Pattern;
use raftlens_analysis::internal::stats::periods::{length, overlap};
use raftlens_model::SpanKind;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::SpanView as _;

use super::groups::RequestGroup;
use super::{Drawing, MAX_BARS, SELF_TIME_DIVISORS};
use crate::request_view::wording::{counted, timed};
use crate::request_view::{ActivationKind, Emphasis, Label, Loop, MessageKind};

/// The attributes that hold a database statement, in the current and the earlier conventions.
const STATEMENT_KEYS: [&str; 2] = ["db.query.text", "db.statement"];

impl Drawing<'_> {
    pub(super) fn draw_groups(&mut self, groups: &[RequestGroup]) {
        let has_client = groups.len() == 1 || self.focus.calls.contains(&0);
        let client = has_client.then(|| self.view.lifeline("client"));
        let mut order: Vec<usize> = (0..groups.len()).collect();
        order.sort_by_key(|at| (*at > 0, self.calls.outer_ns(groups[*at].calls[0]).start, *at));
        let mut lifelines = vec![0; groups.len()];
        // Databases go last, so that the calls between services cross no lifeline.
        let is_backend = |at: &&usize| self.calls.all[groups[**at].calls[0]].is_backend;
        let (backends, services): (Vec<&usize>, Vec<&usize>) = order.iter().partition(is_backend);
        for at in services.into_iter().chain(backends) {
            let call = &self.calls.all[groups[*at].calls[0]];
            lifelines[*at] = self.view.lifeline(call.callee);
            if self.calls.is_one_process && !call.is_backend && lifelines[*at] != lifelines[0] {
                let is_thread =
                    self.calls.span(call.server).text("thread.name") == Some(call.callee);
                self.view.lifelines[lifelines[*at]].role =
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
                self.view.loops.push(Loop { first, last, text });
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
            let bar = self.view.activate(lifeline, time_ns, ActivationKind::Wait);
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
        } else if self.view.covers(&time_ns, SELF_TIME_DIVISORS[1]) {
            label = label.with([timed(name, &time_ns).text]);
        }
        let label = label.with(self.failures(group));
        let message = self.view.send(ends, time_ns, MessageKind::Request);
        (message.emphasis, message.label) = (emphasis, label);
        self.view.messages.len() - 1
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
        let is_slow = self.view.covers(&time_ns, SELF_TIME_DIVISORS[1]);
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
        let message = self.view.send((callee, caller), time_ns, MessageKind::Response);
        (message.emphasis, message.label) = (emphasis, label);
        Some(self.view.messages.len() - 1)
    }
}
