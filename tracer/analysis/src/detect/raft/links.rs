//! Gives a verdict on a slow network its links, from the table of directed links.

use std::collections::BTreeSet;

use raftlens_model::WaitState;

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::timeline::Timelines;
use crate::requests::explanation::Explanation;

/// Blames each direction that was as slow as the late message of a verdict, on the links that the request needed.
pub(super) fn blame_slow_links(
    request: &Attribution,
    timelines: &Timelines,
    blame: &mut Explanation,
) {
    let Some(((from, to), delay)) = blame.late_message.take() else { return };
    let table = &timelines.link_table;
    let mut needed = BTreeSet::from([(from, to), (to, from)]);

    // Any voter could have completed a quorum sooner.
    let waits = [WaitState::Quorum, WaitState::Agreement].map(|state| request.in_state_ns(state));
    let has_slow_quorum = waits.iter().any(|ns| *ns > request.duration_ns / 4);
    if let Some(leader) = timelines.leader_of(request).filter(|_| has_slow_quorum) {
        let quorum = timelines.quorum_of(request);
        let is_learner = |store: i64| quorum.is_some_and(|quorum| quorum.is_learner(store));
        needed.extend(
            table.links_of(leader).filter(|link| !is_learner(link.0) && !is_learner(link.1)),
        );
    }

    // If the table has no such delay, the request shows only that its round trip was slow.
    needed.retain(|link| table.is_delayed(*link, &delay));
    if needed.iter().any(|link| !table.is_steadily_slow(*link, &delay)) {
        needed.retain(|link| !table.is_steadily_slow(*link, &delay));
    }
    let is_named = needed.contains(&(from, to)) || needed.contains(&(to, from));
    if needed.is_empty() || !is_named && !table.is_timed((from, to)) {
        needed.extend([(from, to), (to, from)]);
    }
    blame.move_to_links(needed);
}

/// Whether the steps on a link show that the message of a verdict was not late there, but left late.
pub(super) fn is_refuted(timelines: &Timelines, blame: &Explanation) -> bool {
    let Some((link, delay)) = &blame.late_message else { return false };
    timelines.link_table.is_timed(*link) && !timelines.link_table.is_delayed(*link, delay)
}
