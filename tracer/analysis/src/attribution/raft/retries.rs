//! Joins the attempts of a read or write that its client retried into one request.
//!
//! The attempts may have gone to different stores, and a request has the facts of only one. So one
//! attempt keeps its waits, and the others count as backoff, together with the pauses between them.

use raftlens_model::WaitState;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};

use super::attribution::{Attribution, Share, attribute_attempt};
use super::client_side::{BACKOFF, add_sleeps, attempt_before_sleep};
use super::errors::is_region_mismatch;
use super::facts::RETRIED;
use super::stages::Stages;

/// A store that redirects a request does so within this many nanoseconds: the lowest slow threshold.
const MAX_REDIRECT_NS: u64 = 1_000_000;

/// Attributes the request at `root`, whose `raft.retry` span has the index `retry`.
pub(super) fn attribute_retried<'a, S: SpanSet>(
    assembly: &Assembly<'a, S>,
    root: usize,
    retry: usize,
    stages: Stages<S::View<'a>>,
) -> Option<Attribution> {
    let spans = assembly.traces();
    let request = spans.view(root)?;
    let (start_ns, end_ns) = (request.start_ns(), request.end_ns().max(request.start_ns()));
    let mut read = attribute_attempt(assembly, root, stages)?;
    let (asked, first_error) = (read.facts.asked, read.facts.error_type.clone());

    // A first attempt that was only redirected explains no sleep. But after a split, the client sleeps
    // because the new region has yet to elect its leader.
    let is_redirect = read.duration_ns < MAX_REDIRECT_NS;
    let has_old_region = first_error.as_deref().is_some_and(is_region_mismatch);
    if let Some(at) =
        attempt_before_sleep(assembly, retry).filter(|_| is_redirect && !has_old_region)
    {
        read = attribute_attempt(assembly, at, Stages::new(assembly, at))?;
    }

    // That attempt shows why there were retries, unless a later one took most of the time.
    for at in assembly.children(retry) {
        let attempt = spans.view(*at)?;
        let is_inside = start_ns <= attempt.start_ns() && attempt.end_ns() <= end_ns;
        if is_inside
            && &**attempt.name() != BACKOFF
            && attempt.duration_ns() > request.duration_ns() / 2
        {
            read = attribute_attempt(assembly, *at, Stages::new(assembly, *at))?;
        }
    }

    let state = WaitState::Backoff;
    read.shares.insert(0, Share { state, from_ns: start_ns, to_ns: read.start_ns });
    read.shares.push(Share { state, from_ns: read.end_ns(), to_ns: end_ns });
    read.shares.retain(|share| share.from_ns < share.to_ns);

    // The outcome is that of the whole request.
    let facts = &mut read.facts;
    facts.reject = facts.error_type.take().or(first_error);
    facts.asked = asked;
    add_sleeps(facts, assembly, retry);
    if !facts.is_write() {
        facts.mode = Some(RETRIED.into());
    }
    facts.error = request.text(Key::Error).cloned();
    facts.error_type = request.text(Key::ErrorType).cloned();
    Some(Attribution { root, start_ns, duration_ns: end_ns - start_ns, ..read })
}
