//! Span names and attributes of the Jaeger export.

use raftlens_analysis::Cause;
use raftlens_analysis::internal::attribution::{Facts, MailboxWait, ReadKind, Share};
use raftlens_analysis::internal::results::reject_label;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::integer;
use raftlens_model::read_stages::StageRole;
use raftlens_model::{Attribute, Span, WaitState};

use super::builder::text;

/// Names the root span of a read or write. Viewers search, group and compare traces by span name, so the
/// name has nothing that differs between two reads.
pub(super) fn root_name<'a>(recorded: &'a Span, facts: &Facts) -> &'a str {
    match facts.asked {
        _ if facts.is_write() => "write",
        _ if StageRole::of(&recorded.name) == Some(StageRole::Request) => &recorded.name,
        ReadKind::Scan => "scan",
        _ => "read",
    }
}

/// A wakeup runs no code, so one that lasts at least this long is labelled as off-CPU time.
pub(super) const STALL_NS: u64 = 500_000;

/// Names an interval of a read after its wait state. `stay` is the matching mailbox wait.
pub(super) fn share_name(
    share: &Share,
    facts: &Facts,
    stay: Option<&MailboxWait>,
    cause: Option<Cause>,
) -> String {
    let leader = facts.leader.map_or_else(|| "leader".to_owned(), |store| format!("store {store}"));
    let label = facts.wait_label(share.state);
    match share.state {
        WaitState::AskLeader => format!("{label} to {leader}"),
        WaitState::HopMailbox if stay.is_some_and(|stay| stay.with_sender) => {
            format!("{label} at the sender")
        }
        WaitState::Quorum if facts.has_lease_of_leader() => "lease check at the leader".to_owned(),
        // A follower that knows no leader sends no ReadIndex.
        WaitState::NoAnswer if cause == Some(Cause::NoLeader) || facts.found_no_leader() => {
            format!("{label}: no leader")
        }
        WaitState::NoAnswer if facts.asked_leader() => format!("{label}: ReadIndex to {leader}"),
        _ => label.to_owned(),
    }
}

/// Returns what sets an interval apart from the same one in other reads.
pub(super) fn share_detail(share: &Share, facts: &Facts) -> Option<String> {
    let has_stalled = share.to_ns.saturating_sub(share.from_ns) >= STALL_NS;
    match share.state {
        WaitState::Wake if has_stalled => Some("thread off-CPU".to_owned()),
        WaitState::LocalReader => facts.reject.as_deref().map(reject_label),
        _ => None,
    }
}

/// Prepares attributes for display: omits `code.*`, `wait.*` and `owner`, and formats durations.
pub(super) fn readable(attributes: &[Attribute]) -> impl Iterator<Item = Attribute> {
    let matters = |attribute: &&Attribute| {
        let key = &*attribute.key;
        let hidden = ["code.", "wait.", raftlens_analysis::internal::prepare::stored::PREFIX];
        key != "owner" && !hidden.iter().any(|prefix| key.starts_with(prefix))
    };
    attributes.iter().filter(matters).map(|attribute| {
        match (attribute.key.strip_suffix("_ns"), integer(&attribute.value)) {
            (Some(key), Some(ns)) => {
                let sign = if ns < 0 { "-" } else { "" };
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

/// Whether a display name denotes background work of a store: a poll round, or a lease renewal.
pub(super) fn is_background(name: &str) -> bool {
    matches!(name, "collect_ready" | "post_apply" | "maybe_renew_lease_advance")
}
