//! Attributes a read or write that its client retried: each attempt alone, and the backoffs between them.

use raftlens_model::WaitState;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};

use super::attribution::{Attribution, Share, attribute_attempt};
use super::client_side::{BACKOFF, add_sleeps};
use super::facts::{Facts, RETRIED, ReadKind, WRITE};
use super::stages::Stages;

/// Attributes the request at `root`, whose `raft.retry` span has the index `retry`.
pub(super) fn attribute_retried<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    root: usize,
    retry: usize,
    stages: Stages<S::View<'a>>,
) -> Option<Attribution> {
    let span = assembly.traces().view(root)?;
    let end_ns = span.end_ns().max(span.start_ns());
    let first = attribute_attempt(assembly, root, stages)?;

    let mut request = Attribution {
        root,
        trace_id: first.trace_id,
        start_ns: first.start_ns,
        duration_ns: end_ns - first.start_ns,
        shares: Vec::new(),
        facts: facts_of_request(span, &first.facts),
        retried: vec![first],
    };
    for mut attempt in later_attempts(assembly, retry) {
        // Its store may have another clock than the client.
        let since_ns = request.last_attempt().end_ns();
        attempt.move_into(since_ns, end_ns);
        request.retried.push(attempt);
    }

    // A read is known to be a scan only once it has read the engine.
    if request.last_attempt().facts.asked == ReadKind::Scan {
        request.facts.asked = ReadKind::Scan;
    }
    add_sleeps(&mut request.facts, assembly, retry);
    request.join_attempts();
    Some(request)
}

/// Returns the facts of a whole request: what its `first` attempt asked for, and its own outcome.
fn facts_of_request<'a>(span: impl SpanView<'a>, first: &Facts) -> Facts {
    Facts {
        span_id: span.span_id(),
        store: first.store,
        region: first.region,
        asked: first.asked,
        mode: Some(if first.is_write() { WRITE } else { RETRIED }.into()),
        reject: first.error_type.clone(),
        error: span.text(Key::Error).cloned(),
        error_type: span.text(Key::ErrorType).cloned(),
        waits_in: span.text(Key::WaitsIn).cloned(),
        waits: first.waits.clone(),
        ..Facts::default()
    }
}

/// Returns the attempts below the `raft.retry` span with the index `retry`, in time order.
fn later_attempts<S: SpanSet>(assembly: &Assembly<'_, S>, retry: usize) -> Vec<Attribution> {
    let is_attempt =
        |at: &usize| assembly.traces().view(*at).is_some_and(|it| *it.name() != *BACKOFF);
    let mut spans = Vec::from_iter(assembly.children(retry).iter().copied().filter(is_attempt));
    spans.sort_by(|one, other| assembly.compare(*one, *other));

    let attribute = |at| attribute_attempt(assembly, at, Stages::new(assembly, at));
    let mut attempts = Vec::from_iter(spans.into_iter().filter_map(attribute));

    // Attempts that take no time begin together, and only the last can have succeeded.
    attempts.sort_by_key(|it| (it.start_ns, it.end_ns(), it.facts.error.is_none()));
    attempts
}

impl Attribution {
    /// Cuts an attempt to the time from `from_ns` to `to_ns`.
    fn move_into(&mut self, from_ns: u64, to_ns: u64) {
        let clamp = |ns: u64| ns.clamp(from_ns, to_ns.max(from_ns));
        let (start_ns, end_ns) = (clamp(self.start_ns), clamp(self.end_ns()));
        (self.start_ns, self.duration_ns) = (start_ns, end_ns - start_ns);

        self.shares.retain_mut(|share| {
            (share.from_ns, share.to_ns) = (clamp(share.from_ns), clamp(share.to_ns));
            share.from_ns < share.to_ns
        });
    }

    /// Makes the waits of a retried request those of its attempts, with the backoff after each.
    pub(crate) fn join_attempts(&mut self) {
        let mut shares = Vec::new();
        for (at, attempt) in self.retried.iter().enumerate() {
            shares.extend(&attempt.shares);

            // After a result, the client only has to wake up.
            let rest = self.backoff_after(at);
            let is_over = at + 1 == self.retried.len() && attempt.facts.is_answered();
            let state = if is_over { WaitState::Wake } else { WaitState::Backoff };
            if !rest.is_empty() {
                shares.push(Share { state, from_ns: rest.start, to_ns: rest.end });
            }
        }
        self.shares = shares;
    }
}
