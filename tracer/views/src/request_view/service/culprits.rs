//! Draws what blocked a request of any service from outside: a stall, or another request.

use raftlens_analysis::Pattern;
use raftlens_analysis::internal::stats::periods::{length, overlap};
use raftlens_model::TraceId;

use super::Drawing;
use crate::request_view::wording::{timed, trace};
use crate::request_view::{ActivationKind, Emphasis, Label, MessageKind};

impl Drawing<'_> {
    /// A message to a paused process looks like transit time. Moves the accent to that process.
    pub(super) fn draw_stall(&mut self, service: &str) {
        let view = &mut self.view;
        let Some(lifeline) = view.lifelines.iter().position(|lifeline| lifeline.name == service)
        else {
            return;
        };
        let marked =
            view.messages.iter_mut().filter(|message| message.emphasis == Emphasis::Finding);
        let Some(message) = marked
            .filter(|message| message.to == lifeline)
            .max_by_key(|message| length(&message.time_ns))
        else {
            return;
        };
        let time_ns = message.time_ns.clone();
        message.time_ns.end = time_ns.start;
        (message.emphasis, message.is_inferred) = (Emphasis::Critical, true);
        message.label = match message.kind {
            MessageKind::Response => Label::new("response"),
            _ => Label::new(message.label.details.first().cloned().unwrap_or_default()),
        };
        let label = timed("stall", &time_ns).with([format!("{service} handled no message")]);
        let bar = view.activate(lifeline, time_ns, ActivationKind::Concurrent);
        (bar.emphasis, bar.is_inferred, bar.label) = (Emphasis::Finding, true, label);
    }

    /// Draws the request that blocked this one on a lifeline of its own.
    pub(super) fn draw_culprit(&mut self, culprit: TraceId) {
        let (calls, assembly) = (&self.calls, self.calls.assembly);
        let Some(blocked) = self.focus.span else { return };
        let roots = assembly.roots().filter(|root| calls.span(*root).trace_id == culprit);
        let spans = roots.flat_map(|root| assembly.descendants(root));
        let wait_ns = self.view.finding_intervals().max_by_key(|time_ns| length(time_ns));
        let Some(wait_ns) = wait_ns.cloned() else { return };
        let is_near = |at: usize| calls.service(at) == calls.service(blocked);
        // The holder of a slot runs the same operation; any other culprit is named by its request.
        let is_same = |at: usize| self.focus.is_limit() && calls.shape(at) == calls.shape(blocked);
        let shared_ns = |at: usize| overlap(&calls.time_ns(at), &wait_ns);
        let rank =
            |at: &usize| (is_near(*at), is_same(*at), shared_ns(*at), length(&calls.time_ns(*at)));
        let Some(span) = spans.filter(|at| shared_ns(*at) > 0).max_by_key(rank) else { return };
        let lifeline = self.view.lifeline("other trace");
        self.view.lifelines[lifeline].role = format!("on {}", calls.service(span));
        let verb = match self.focus.pattern {
            Some(Pattern::HeldLock) => "holds the lock",
            _ if self.focus.is_limit() => "ahead in the queue",
            _ => "blocks this request",
        };
        let time_ns = calls.time_ns(span);
        if self.focus.pattern == Some(Pattern::HeldLock) {
            // It may have waited for the lock itself, in the same statement.
            let own = assembly
                .descendants(span)
                .into_iter()
                .filter(|at| *at != span && calls.shape(*at) == calls.shape(blocked));
            let acquired_ns =
                own.map(|at| calls.span(at).end_ns).filter(|ns| *ns < wait_ns.end).min();
            let held = acquired_ns.unwrap_or(time_ns.start)..time_ns.end.min(wait_ns.end);
            let label = timed(verb, &held).with([calls.operation(span), trace(culprit)]);

            let bar = self.view.activate(lifeline, held, ActivationKind::Concurrent);
            (bar.emphasis, bar.is_inferred, bar.label) = (Emphasis::Finding, true, label);
            return;
        }

        let label = timed(&calls.operation(span), &time_ns).with([verb.to_owned(), trace(culprit)]);
        let bar = self.view.activate(lifeline, time_ns, ActivationKind::Concurrent);
        // One of many requests in a queue is no cause by itself.
        let emphasis = if self.focus.is_limit() { Emphasis::Context } else { Emphasis::Finding };
        (bar.emphasis, bar.label) = (emphasis, label);
    }
}
