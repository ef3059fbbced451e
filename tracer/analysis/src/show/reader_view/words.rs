//! Span names and attributes of the reader's view.

use super::sheet::text;
use crate::explain::{Asked, Facts, Share, Stay, Verdict, WaitState};
use raftlens_model::duration::write_duration;
use raftlens_model::{Attribute, Value};

/// Names the root span of a read after its verdict, if any, and its mode. A viewer's trace list
/// shows little else, and truncates the name.
pub(super) fn root_name(facts: &Facts, verdict: Option<&Verdict>) -> String {
    let what = if facts.asked == Asked::Scan { "scan" } else { "read" };
    let why =
        verdict.map(|verdict| format!(": {}", shorter(&verdict.sentence))).unwrap_or_default();
    match (&facts.mode, &facts.error, &facts.waits_in) {
        (_, Some(_), _) => format!("{what} failed{why}"),
        (Some(mode), None, _) => format!("{what}{why} ({mode})"),
        (None, None, Some(_)) => format!("{what}{why} (not answered yet)"),
        (None, None, None) => format!("{what}{why}"),
    }
}

/// Moves the store to the front of a sentence, because the end may be truncated.
fn shorter(sentence: &str) -> String {
    let of_store = sentence.strip_prefix("the raft thread of store ");
    match of_store.and_then(|rest| rest.split_once(' ')) {
        Some((store, what)) => format!("store {store}'s raft thread {what}"),
        None => sentence.to_owned(),
    }
}

/// A normally instantaneous step that lasts at least this long is labelled as off-CPU time.
const STALL_NS: u64 = 500_000;

/// Names an interval of a read after its wait state and store. `stay` is the matching mailbox wait.
pub(super) fn share_name(share: &Share, facts: &Facts, stay: Option<&Stay>) -> String {
    let of = |store: Option<i64>| store.map(|it| format!(" of store {it}")).unwrap_or_default();
    let leader = match facts.leader {
        Some(store) => format!("store {store}"),
        None => "the leader".to_owned(),
    };
    let has_stalled = share.to_ns.saturating_sub(share.from_ns) >= STALL_NS;
    match share.state {
        WaitState::LocalReader if has_stalled => "local reader: thread did not run".to_owned(),
        WaitState::LocalReader => match facts.reject.as_deref() {
            Some(reason) => format!("local reader: {}", reject(reason)),
            None => "local reader".to_owned(),
        },
        WaitState::Propose | WaitState::Answer if has_stalled => {
            format!("{}: raft thread{} did not run", share.state, of(facts.store))
        }
        WaitState::EngineSnapshot
        | WaitState::EngineRead
        | WaitState::Propose
        | WaitState::Answer => share.state.as_str().to_owned(),
        WaitState::Unattributed => "not recorded".to_owned(),
        WaitState::AskLeader => format!("question to {leader} on its way"),
        WaitState::LeaderAnswer => format!("answer of {leader} on its way"),
        WaitState::HopMailbox => match stay {
            Some(stay) if stay.with_sender => {
                format!("wait: message kept back by the raft thread{}", of(stay.store))
            }
            stay => format!("wait: message in the mailbox{}", of(stay.and_then(|stay| stay.store))),
        },
        WaitState::Mailbox => {
            format!("wait: mailbox{}", of(stay.and_then(|stay| stay.store).or(facts.store)))
        }
        WaitState::PollBatch => {
            format!("wait: raft thread{} served other messages first", of(facts.store))
        }
        WaitState::ApplyLag => format!("wait: apply loop{}", of(facts.store)),
        WaitState::Wake if has_stalled => "answered: the caller's thread did not run".to_owned(),
        WaitState::Wake => "answered: on its way to the caller".to_owned(),
        WaitState::NoAnswer if facts.asked_leader() => format!("no answer from {leader}"),
        WaitState::NoAnswer => "no answer".to_owned(),
        WaitState::Quorum
        | WaitState::Agreement
        | WaitState::Install
        | WaitState::HeadOfLine
        | WaitState::Queue
        | WaitState::AsyncSnapshot
        | WaitState::RaftLog
        | WaitState::Applying
        | WaitState::Lock
        | WaitState::Backoff
        | WaitState::Timestamp
        | WaitState::Planning
        | WaitState::Admission
        | WaitState::Client => format!("wait: {}", share.state),
    }
}

/// Describes why the local reader rejected a read.
fn reject(reason: &str) -> String {
    match reason {
        "lease_expire" => "lease expired".to_owned(),
        "read_quorum" => "a quorum was asked for".to_owned(),
        other => other.replace('_', " "),
    }
}

/// Prepares attributes for display: omits `code.*`, `wait.*` and `owner`, and formats durations.
pub(super) fn readable(attributes: &[Attribute]) -> impl Iterator<Item = Attribute> {
    let matters = |attribute: &&Attribute| {
        let key = &*attribute.key;
        !(key.starts_with("code.") || key.starts_with("wait.") || key == "owner")
    };
    attributes.iter().filter(matters).map(|attribute| {
        match (attribute.key.strip_suffix("_ns"), &attribute.value) {
            (Some(key), Value::Int(ns)) => {
                let sign = if *ns < 0 { "-" } else { "" };
                text(key, format!("{sign}{}", write_duration(ns.unsigned_abs())))
            }
            _ => attribute.clone(),
        }
    })
}

/// Returns the display name of a request other than a read.
pub(super) fn request_name(recorded: &str) -> &str {
    match recorded {
        "async_write" => "write",
        other => other,
    }
}

/// Whether a display name denotes background work of a Raft thread.
pub(super) fn is_background(name: &str) -> bool {
    name == "collect_ready"
}
