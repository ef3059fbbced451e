//! The evidence lines of a verdict, and the phrases that verdicts share.

use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::read_stages::StageRole;

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::engine::EngineUse;
use crate::attribution::raft::facts::{Ack, Facts, MailboxWait, RETRIED, ThreadActivity, WRITE};
use crate::attribution::timeline::store::MIN_SLOW_NS;
use crate::requests::holdup::Holdup;
use crate::results::wait_labels::reject_label;

/// Minimum mailbox wait that is listed as evidence, in nanoseconds.
const MIN_MAILBOX_WAIT_NS: u64 = MIN_SLOW_NS / 2;

/// Returns ` on store 2`, or nothing if the store is unknown.
pub(crate) fn on_store(store: Option<i64>) -> String {
    store.map(|store| format!(" on store {store}")).unwrap_or_default()
}

/// Returns `store 2`, or `fallback` if the store is unknown.
pub(super) fn store_or(store: Option<i64>, fallback: &str) -> String {
    store.map_or_else(|| fallback.to_owned(), |store| format!("store {store}"))
}

/// Returns `the leader (store 2)`, or `the leader` if the store is unknown.
pub(super) fn the_leader(store: Option<i64>) -> String {
    store.map_or_else(|| "the leader".to_owned(), |store| format!("the leader (store {store})"))
}

/// Describes the part of a read's latency that one wait state took.
pub(super) fn time_in_state(read: &Attribution, state: WaitState, ns: u64) -> String {
    let (part, whole) = (write_duration(ns), write_duration(read.duration_ns));
    format!("{}: {part} of {whole}", read.facts.wait_label(state))
}

/// Appends the facts of a read that bear on its latency.
pub(super) fn add_facts(facts: &Facts, holdup: Option<Holdup>, evidence: &mut Vec<String>) {
    if let Some(span) = &facts.waits_in {
        evidence.push(format!("still running when recorded: `{span}` was open"));
    }

    // A read that failed in the local reader, or found its store down, went nowhere.
    let has_left_reader = facts
        .last
        .as_ref()
        .is_some_and(|(stage, _)| StageRole::of(stage) != Some(StageRole::Inspect));
    if let Some(reason) = &facts.reject
        && (has_left_reader || facts.error.is_none() || facts.mode.is_some())
    {
        evidence.push(match facts.mode.as_deref() {
            Some(RETRIED) => format!("an attempt failed ({reason})"),
            Some(WRITE) => format!("a proposal failed ({reason})"),
            _ => format!(
                "not a local lease read ({}), so it went to the Raft thread",
                reject_label(reason)
            ),
        });
    }
    if let Some(lease) = &facts.lease {
        let by = facts.lease_renewed_by.as_deref().map(|by| format!(", last renewed by {by}"));
        let when = if facts.has_hibernated { " while the region hibernated" } else { "" };
        evidence.push(format!("lease {lease}{when}{}", by.unwrap_or_default()));
    }

    // A mailbox wait has the span that the thread had open, which is no reason beside a recorded one.
    if holdup.is_none() {
        evidence.extend(mailbox_waits(facts));
    }
    evidence.extend(facts.engine.map(EngineUse::evidence).unwrap_or_default());
    if let Some((trace, span)) = facts.in_front {
        evidence.push(format!("queued behind span {span} of trace {trace}"));
    }
    if let Some((trace, span)) = facts.batch_leader {
        let reads = facts.batch;
        evidence.push(format!(
            "one of {reads} reads in a ReadIndex batch; batch leader: span {span} of trace {trace}"
        ));
    }
    if facts.joined_renewal {
        evidence.push("batched with an in-flight lease renewal".to_owned());
    }
    if let (Some(index), Some(applied)) = (facts.read_index, facts.applied_index)
        && applied < index
    {
        let name = if facts.is_traced_write() { "entry" } else { "read" };
        evidence.push(format!("{name} index {index}, applied index {applied} on arrival"));
    }
}

/// Describes the significant mailbox waits; of similar ones, the longest.
fn mailbox_waits(facts: &Facts) -> Vec<String> {
    let mut longest: Vec<(&MailboxWait, String, usize)> = Vec::new();
    for wait in facts.stays().chain(facts.acks.iter().flat_map(Ack::stays)) {
        let Some(line) = mailbox_wait(wait) else { continue };
        let key = |wait: &MailboxWait| (wait.store, wait.region, wait.largest().0);
        match longest.iter_mut().find(|(known, ..)| key(known) == key(wait)) {
            Some((known, known_line, count)) => {
                *count += 1;
                if wait.wait_ns > known.wait_ns {
                    (*known, *known_line) = (wait, line);
                }
            }
            None => longest.push((wait, line, 1)),
        }
    }
    let lines = longest.into_iter().map(|(_, line, count)| match count {
        1 => line,
        _ => format!("{line} (the longest of {count} such waits)"),
    });
    lines.collect()
}

fn mailbox_wait(wait: &MailboxWait) -> Option<String> {
    let store = wait.store.filter(|_| wait.wait_ns >= MIN_MAILBOX_WAIT_NS)?;
    let (activity, ns) = wait.largest();
    let activity = match (activity, wait.region) {
        (ThreadActivity::Disk, _) => "in fsync".to_owned(),
        (ThreadActivity::Poller, Some(region)) => format!("busy with region {region}"),
        (ThreadActivity::Poller, None) => "busy polling regions".to_owned(),
        (ThreadActivity::Nobody, _) if !wait.with_sender => "off-CPU".to_owned(),
        (ThreadActivity::Nobody | ThreadActivity::Unknown, _) => return None,
    };
    let (waited, part) = (write_duration(wait.wait_ns), write_duration(ns));
    let what = if wait.with_sender { "wait of an outgoing message" } else { "mailbox wait" };
    Some(format!("{waited} {what} on store {store}; Raft thread {activity} for {part}"))
}
