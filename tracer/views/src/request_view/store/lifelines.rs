//! Chooses and orders the lifelines of the stores, and names their roles.

use raftlens_analysis::internal::attribution::STORE_DOWN;
use raftlens_analysis::{Cause, Request};
use raftlens_model::WaitState;

use super::Stores;
use crate::request_view::MAX_LIFELINES;
use crate::waits::noun;

/// Adds the lifelines, with the leader between its followers so that few arrows cross one.
pub(super) fn add(stores: &mut Stores<'_>, mut others: Vec<i64>, request: &Request) {
    let (read, facts) = (stores.read, &stores.read.facts);
    let cause = request.explanation().map(|explanation| explanation.cause.nearest());
    let is_election =
        matches!(cause, Some(Cause::LeaderChange | Cause::NoLeader | Cause::NewLeader));
    let (before, after) =
        request.leaders().map_or((None, None), |leaders| (leaders.before, leaders.after));
    let chain = request.explanation().and_then(|explanation| explanation.chain.as_ref());
    let mut effects = chain.iter().flat_map(|chain| &chain.effects);
    let winner = effects.find(|link| link.cause == Cause::LeaderChange).map(|link| link.store);
    let after = winner.or(after);
    let before = if winner.is_some() { facts.leader.or(before) } else { before };
    let has_changed = (is_election || winner.is_some()) && before != after;
    let leader = match facts.asked_leader() {
        true => facts.leader.or(before.filter(|id| Some(*id) != facts.store)),
        false => facts.store,
    };
    others.extend([before, after].into_iter().flatten().filter(|_| has_changed));
    others.retain(|id| Some(*id) != facts.store && Some(*id) != leader);
    let mut voters: Vec<i64> = Vec::new();
    for id in others {
        if !voters.contains(&id) {
            voters.push(id);
        }
    }
    // The client, the serving store and the leader are always drawn.
    let max_voters =
        MAX_LIFELINES - 1 - usize::from(facts.asked_leader()) - stores.ids.len().min(1);
    if voters.len() > max_voters {
        let omitted = voters.len() - max_voters;
        stores.view.notes.push(format!("Not drawn: {omitted} more voters."));
        voters.truncate(max_voters);
    }
    voters.sort_unstable();
    let role = |id: Option<i64>| match id {
        Some(_) if has_changed && id == after => "new leader",
        Some(_) if has_changed && id == before => "old leader",
        _ if id == facts.store && facts.asked_leader() => facts.role.as_deref().unwrap_or_default(),
        _ if id == facts.store && facts.role.is_none() && facts.mode.is_none() => "",
        Some(_) if id == winner => "new leader",
        _ if id == leader && winner.is_some() => "old leader",
        _ if id == leader && facts.error_type.as_deref() == Some("no_leader") => {
            "last known leader"
        }
        _ if id == leader => "leader",
        Some(id) if request.quorum(0).is_some_and(|quorum| quorum.is_learner(id)) => "learner",
        _ => "follower",
    };

    let left = if !stores.ids.is_empty() || facts.asked_leader() { 0 } else { voters.len() / 2 };
    for id in &voters[..left] {
        stores.add(Some(*id), "", role(Some(*id)));
    }
    let is_retried = read.shares.last().is_some_and(|last| last.state == WaitState::Backoff);
    let serves = match facts.first_error() {
        Some(STORE_DOWN) => "target of",
        _ if facts.error.is_some() || is_retried => "received",
        _ => "serves",
    };
    let home_role = format!("{}, {serves} the {}", role(facts.store), noun(read));
    stores.home = stores.add(facts.store, "store", home_role.trim_start_matches(", "));
    stores.leader = match facts.asked_leader() {
        true if leader.is_none() && cause == Some(Cause::NoLeader) => None,
        true => Some(stores.add(leader, "leader", leader.map_or("", |id| role(Some(id))))),
        false => Some(stores.home),
    };
    for id in &voters[left..] {
        stores.add(Some(*id), "", role(Some(*id)));
    }
}
