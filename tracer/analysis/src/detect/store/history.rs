//! Adds a judged read or write to the history of the stores.

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::quorum::Quorum;
use crate::attribution::timeline::history::{History, Judged, Track};
use crate::requests::explanation::Explanation;
use crate::results::cause::Cause;
use crate::results::place::Place;
use crate::stats::periods::Period;

/// Adds a request and, if it has a verdict, its wait to each place at fault.
pub(super) fn add(
    history: &mut History,
    request: &Attribution,
    quorum: Option<&Quorum>,
    verdict: Option<&Explanation>,
) {
    let (facts, period) = (&request.facts, request.start_ns..request.end_ns());
    let judged = verdict.map(|verdict| Judged::new(verdict.label, facts.logged.is_some()));
    history.add_request(judged, &period, request.trace_id, facts.error_name());
    history.add_round(request.last_attempt(), quorum);

    let Some(verdict) = verdict else { return };
    for cause in [verdict].into_iter().chain(verdict.others.iter().map(|it| &it.explanation)) {
        add_wait(history, request, cause);
    }
}

fn add_wait(history: &mut History, request: &Attribution, verdict: &Explanation) {
    let (facts, wait) = (&verdict.attempt_in(request).facts, verdict.wait_in(request));
    let judged = Judged::new(verdict.label, facts.logged.is_some());

    for place in &verdict.at_fault {
        if let Some(period) = period_of_fault(verdict, place, &wait) {
            history.add(place, Track::Blamed(judged), &period);
        }
    }

    // Without a place at fault, the wait is shown where it happened.
    let node = facts.logged.as_ref().map(|entry| Place::Node(entry.node.name.to_string()));
    if verdict.at_fault.is_empty()
        && let Some(place) = node.or(facts.store.map(Place::Store))
    {
        history.add(&place, Track::Blamed(judged), &wait);
    }
}

/// Returns the period in which a place is known to have been at fault for a `wait`.
fn period_of_fault(verdict: &Explanation, place: &Place, wait: &Period) -> Option<Period> {
    // An outage rejects most requests at once, so their waits would not show how long it lasted.
    let is_down = verdict.cause.fault_kind() == Cause::StoreUnreachable;
    let Some(chain) =
        verdict.chain.as_ref().filter(|_| is_down || verdict.cause == Cause::Partition)
    else {
        return Some(wait.clone());
    };

    // Another store that was down meanwhile has a period of its own, which its silence shows.
    let outage = &chain.fault.period;
    if is_down && *place != Place::Store(chain.fault.store) {
        return None;
    }

    // A store that was never seen again is known to be down for as long as requests met that.
    Some(match outage.end {
        u64::MAX => outage.start..wait.end,
        _ if outage.is_empty() => wait.clone(),
        _ => outage.clone(),
    })
}
