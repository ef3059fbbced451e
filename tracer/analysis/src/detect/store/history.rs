//! Adds a judged read or write to the history of the stores.

use crate::account::raft::attribution::Attribution;
use crate::account::timeline::history::{History, Judged, Track};
use crate::requests::explanation::Explanation;
use crate::results::cause::CauseId;
use crate::results::place::Place;

/// Adds a request and, if it has a verdict, its wait to each place at fault.
pub(super) fn add(history: &mut History, request: &Attribution, verdict: Option<&Explanation>) {
    let (facts, period) = (&request.facts, request.start_ns..request.end_ns());
    let judged = verdict.map(|verdict| Judged::new(verdict.label, facts.logged.is_some()));
    history.add_request(judged, &period, request.trace_id, facts.error_name());
    history.add_round(request);

    let Some((verdict, judged)) = verdict.zip(judged) else { return };
    let wait =
        verdict.wait_state.and_then(|state| request.longest_interval(state)).unwrap_or(period);

    // A partition rejects most requests at once, so their waits would not show how long it lasted.
    let partition = verdict.chain.as_ref().filter(|_| verdict.id == CauseId::Partition);
    let wait = partition.map_or(wait, |chain| chain.fault.period.clone());
    for place in &verdict.at_fault {
        history.add(place, Track::Blamed(judged), &wait);
    }

    // Without a place at fault, the wait is shown where it happened.
    let node = facts.logged.as_ref().map(|entry| Place::Node(entry.node.name.to_string()));
    if verdict.at_fault.is_empty()
        && let Some(place) = node.or(facts.store.map(Place::Store))
    {
        history.add(&place, Track::Blamed(judged), &wait);
    }
}
