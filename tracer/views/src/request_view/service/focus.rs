//! Locates a finding in the spans of one request.

use std::collections::{HashMap, HashSet};

use raftlens_analysis::internal::attribution::{CriticalPath, request_path};
use raftlens_analysis::internal::results::FindingLabel;
use raftlens_analysis::{ComponentPart, Finding, Pattern, ReasonKind};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation_names::is_name_of;
use raftlens_model::internal::view::SpanView as _;

use super::calls::Calls;
use crate::one_request::reasons::{Lead, RequestReasons};
use crate::request_view::wording::capitalized;

/// The wait for a slot is searched in this many spans: the call, and its wrappers and caller.
const MAX_CALLERS: usize = 4;

/// The part of a request that is drawn as the cause.
#[derive(Default)]
pub(super) struct Focus {
    pub(super) title: String,
    pub(super) pattern: Option<Pattern>,
    /// The span that the finding is about.
    pub(super) span: Option<usize>,
    /// The spans whose self time is the cause.
    pub(super) self_times: HashSet<usize>,
    /// The calls that are the cause as a whole.
    pub(super) calls: HashSet<usize>,
    /// The calls whose transit or queue time is the cause.
    pub(super) transits: HashSet<usize>,
    /// Whether the cause is a row of the critical-path breakdown, and so all time of its spans.
    pub(super) is_row: bool,
    /// Facts for the label of the cause.
    pub(super) details: Vec<String>,
}

impl Focus {
    /// Locates the leading reason of a request.
    pub(super) fn new(
        calls: &Calls<'_>,
        path: &CriticalPath,
        reasons: &RequestReasons<'_>,
    ) -> Focus {
        let mut focus = Focus::default();
        let own = match reasons.lead() {
            None => return focus,
            Some(Lead::Own(own)) => {
                focus.title.clone_from(&own.sentence);
                if let ReasonKind::Pattern(pattern) = own.kind {
                    focus.title = format!("{}: {}", capitalized(own.label()), own.sentence);
                    focus.pattern = Some(pattern);
                }
                Some(own)
            }
            Some(Lead::Finding(finding)) => reasons
                .own
                .iter()
                .find(|own| Some(own.kind) == finding.service().pattern.map(ReasonKind::Pattern)),
        };

        // The request's own instance of a pattern is more exact than the finding's component.
        focus.span = own.map(|own| own.span).filter(|span| calls.within(*span).is_some());
        let finding = reasons.findings.first().copied();
        if let Some(finding) = finding {
            focus.span = focus.span.or_else(|| span_of(calls, path, finding));
            focus.pattern = finding.service().pattern;
            focus.details.extend(finding.service().predicate.as_ref().map(ToString::to_string));
        }
        if let Some(span) = focus.span {
            let has_failed = finding.is_some_and(is_about_errors);
            let part = finding.map(|finding| finding.component.part);
            match focus.is_limit() {
                true => focus.mark_limit(calls, path, span),
                false => focus.mark(calls, span, has_failed, part == Some(ComponentPart::Queue)),
            }
        }

        // A row is the time of all its spans.
        focus.is_row = own.is_some_and(|own| !own.spans.is_empty());
        let spans = own.iter().flat_map(|own| &own.spans);
        for span in spans.filter(|span| calls.within(**span).is_some()) {
            focus.mark(calls, *span, false, false);
        }
        focus
    }

    /// Whether the request waited for a slot: a mutex, a worker or a pooled connection.
    pub(super) fn is_limit(&self) -> bool {
        self.pattern == Some(Pattern::ConcurrencyLimit)
    }

    /// Marks the wait for a slot to run `span`. It is within that span, in the transit time before
    /// it, or in its caller before it starts: whichever has the most critical-path time.
    fn mark_limit(&mut self, calls: &Calls<'_>, path: &CriticalPath, span: usize) {
        let times: HashMap<usize, u64> = path.by_span().into_iter().collect();
        let callers = std::iter::successors(Some(span), |at| calls.assembly.parent(*at));
        let waiting = callers.take(MAX_CALLERS).max_by_key(|at| times.get(at).copied());
        let waiting = waiting.unwrap_or(span);
        if waiting != span && !calls.is_transit(waiting) {
            self.details.insert(0, format!("waits to call {}", calls.operation(span)));
        }
        self.mark(calls, waiting, false, false);
    }

    fn mark(&mut self, calls: &Calls<'_>, span: usize, has_failed: bool, is_queue: bool) {
        let assembly = calls.assembly;
        let siblings = assembly.parent(span).map_or(&[][..], |parent| assembly.children(parent));
        let name = calls.shape(span);
        let same = siblings.iter().copied().filter(|at| calls.shape(*at) == name);
        let whole: Vec<usize> = match self.pattern {
            Some(Pattern::RepeatedCalls) => same.collect(),
            Some(Pattern::Retries) => same.filter(|at| calls.span(*at).has_failed()).collect(),
            Some(Pattern::CallsInSequence) => assembly.children(span).to_vec(),
            Some(Pattern::OneSlowOfMany) => vec![span],
            _ if has_failed => vec![span],
            _ => Vec::new(),
        };
        for at in &whole {
            match calls.below(*at) {
                Some(call) => self.calls.insert(call),
                None => self.self_times.insert(*at),
            };
        }
        if !whole.is_empty() {
            return;
        }
        let is_queue = is_queue || self.pattern == Some(Pattern::Queue);
        match calls.of(span).filter(|call| *call != 0 && (is_queue || calls.is_transit(span))) {
            Some(call) => self.transits.insert(call),
            None => self.self_times.insert(span),
        };
    }

    /// Returns the call that must be drawn for the cause to be visible.
    pub(super) fn call(&self, calls: &Calls<'_>) -> Option<usize> {
        let call = self.calls.iter().chain(&self.transits).copied().min();
        call.or_else(|| self.self_times.iter().filter_map(|span| calls.within(*span)).min())
    }
}

/// Errors that began within the input are a change, with the label of errors.
fn is_about_errors(finding: &Finding) -> bool {
    finding.kind == ReasonKind::Failures || finding.label == FindingLabel::Errors.as_str()
}

/// Returns the span of the finding's component with the most critical-path time. A finding about a
/// whole request or service points at the longest self time within it.
fn span_of(calls: &Calls<'_>, path: &CriticalPath, finding: &Finding) -> Option<usize> {
    let component = &finding.component;
    let times: HashMap<usize, u64> = path.by_span().into_iter().collect();
    let time = |at: &usize| (times.get(at).copied().unwrap_or(0), calls.span(*at).duration_ns());
    let is_in_service = |at: &usize| {
        let backend = calls.of(*at).map(|call| &calls.all[call]).filter(|call| call.is_backend);
        calls.service(*at) == component.service
            || backend.is_some_and(|call| component.service.starts_with(call.callee))
    };
    let is_operation = |at: &usize| {
        let name = calls.operation(*at);
        name == component.operation || is_name_of(&component.operation, &name)
    };
    let in_service = || calls.spans.iter().copied().filter(is_in_service);
    let matching = || in_service().filter(is_operation);
    if is_about_errors(finding) {
        let has_failed = |at: &usize| calls.span(*at).has_failed();
        let any = || calls.spans.iter().copied().rfind(has_failed);
        return matching().rfind(has_failed).or_else(any);
    }
    let longest = || calls.spans.iter().copied().max_by_key(time);
    match component.part {
        ComponentPart::Request => matching()
            .filter(|at| calls.assembly.children(*at).is_empty())
            .max_by_key(time)
            .or_else(longest),
        ComponentPart::Transit => matching().filter(|at| calls.is_transit(*at)).max_by_key(time),
        _ => matching().max_by_key(time),
    }
    .or_else(|| in_service().max_by_key(time))
    .or_else(longest)
}

/// Returns the span that a finding is about, in the request with this root span.
pub(crate) fn locate(assembly: &Assembly<'_>, root: usize, finding: &Finding) -> Option<usize> {
    span_of(&Calls::new(assembly, root), &request_path(assembly, root).0, finding)
}
