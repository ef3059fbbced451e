//! Explains one Raft read or logged request: its cause, the evidence, and its waits as a tree.

use std::collections::HashSet;

use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::explain::{Attribution, ThreadActivity, Verdict, WaitState, critical_path};
use raftlens_tracer::model::{ArcStr, TraceId, TraceSet};
use raftlens_tracer::reader_view::reader_view;
use raftlens_tracer::write_duration;

use super::{request, tree};
use crate::report::Align::Left;
use crate::report::figures::{dated_time_range, short_id, time_range};
use crate::report::{Report, Table};

/// Adds one read. `p50_ns` is the median of the reads of its mode.
pub(super) fn render(
    report: &mut Report,
    assembly: &Assembly<'_>,
    (read, verdict): &(&Attribution, Verdict),
    p50_ns: Option<u64>,
) {
    let facts = &read.facts;
    let mode = facts.mode.as_deref();
    let what = match &facts.logged {
        Some(logged) => {
            let root = assembly.traces().spans.get(read.root);
            format!("{} on {}", root.map_or("request", |span| &span.name), logged.node.name)
        }
        None => {
            let region = facts.region.map(|region| format!(" of region {region}"));
            let store = facts.store.map(|store| format!(" on store {store}"));
            let noun = if facts.is_write() { "write" } else { "read" };
            let mode = mode.filter(|mode| *mode != noun).map(|mode| format!(" ({mode})"));
            [noun.to_owned()].into_iter().chain(region).chain(store).chain(mode).collect()
        }
    };
    // A log has only slow requests, so its median is no baseline.
    let p50 = p50_ns.filter(|_| facts.logged.is_none());
    let p50 = p50.map(|ns| format!(" (p50 {})", write_duration(ns))).unwrap_or_default();
    let time = match facts.logged {
        Some(_) => dated_time_range(read.start_ns, read.start_ns),
        None => time_range(read.start_ns, read.start_ns),
    };
    let id = format!("trace {}", short_id(read.trace_id));
    report.summary([id, what, write_duration(read.duration_ns) + &p50, time]);
    report.finding(format!("cause[{}]", verdict.label()), &verdict.sentence);
    for line in &verdict.evidence {
        report.item(line);
    }
    let waits = waits(assembly, read, report.is_verbose());
    report.blank().table(waits);
    if report.is_verbose() && facts.logged.is_none() && !facts.is_write() {
        let mut table = Table::new([("", Left), ("", Left)]);
        for (key, value) in answers(read) {
            table.row([label(key), &value]);
        }
        report.heading("read path:").table(table);
        request::render_path(report, assembly, &critical_path(assembly, read.root));
    }
    report.blank().help(facts.next_step(verdict.cause));
}

/// The waits of a read, as Jaeger and the page show them.
fn waits(assembly: &Assembly<'_>, read: &Attribution, is_verbose: bool) -> Table {
    let end_ns = read.start_ns.saturating_add(read.duration_ns);
    let recorded = || tree::table(assembly, read.root, end_ns, is_verbose);
    let TraceSet { resources, spans } = assembly.traces();
    // The spans of a logged request are its waits already.
    let Some(root) = spans.get(read.root).filter(|_| read.facts.logged.is_none()) else {
        return recorded();
    };
    // A batched read has the acks in the trace that it links to.
    let own = spans.iter().filter(|span| span.trace_id == read.trace_id);
    let linked = own.flat_map(|span| &span.links).map(|link| link.trace_id);
    let wanted: HashSet<TraceId> = linked.chain([read.trace_id]).collect();
    let spans = spans.iter().filter(|span| wanted.contains(&span.trace_id)).cloned().collect();
    let mut view = reader_view(&TraceSet { resources: resources.clone(), spans }).traces;
    let id = (root.trace_id, root.span_id);
    let Some(at) = view.spans.iter().position(|span| (span.trace_id, span.span_id) == id) else {
        return recorded();
    };
    // Its name has a cause that was found without the rest of the input.
    view.spans[at].name = if read.facts.is_write() { "write" } else { "read" }.into();
    tree::table(&Assembly::new(&view), at, view.spans[at].end_ns, is_verbose)
}

/// Time in each wait state, in nanoseconds, omitting zeros.
pub(super) fn shares(read: &Attribution) -> Vec<(WaitState, u64)> {
    read.by_state().filter(|(_, time)| *time > 0).collect()
}

/// Returns the text label for a JSON key of [`answers`].
fn label(key: &'static str) -> &'static str {
    match key {
        "served by" => "read mode",
        "sent to the raftstore for" => "local read rejected",
        "carrier" => "ReadIndex batch",
        "acknowledged by" => "heartbeat acks",
        "follower hop" => "follower ReadIndex",
        "retries, changes of roles" => "retries, errors",
        "delayed by others" => "blocked by",
        key => key,
    }
}

/// Describes each step of the read path from the read's trace alone, under its JSON key. Missing
/// data is marked as not recorded.
pub(super) fn answers(read: &Attribution) -> Vec<(&'static str, String)> {
    let facts = &read.facts;
    let not_recorded = || "not recorded".to_owned();
    let text = |value: &Option<ArcStr>| value.as_deref().map_or_else(not_recorded, str::to_owned);
    let time = |state| write_duration(read.in_state_ns(state));
    let start = read.shares.first().map_or(0, |share| share.from_ns);
    let since = |at: u64| write_duration(at.saturating_sub(start));
    let lease = match (&facts.lease, facts.lease_remaining_ns) {
        (None, _) => not_recorded(),
        (Some(state), remaining) => {
            let left = remaining.and_then(|ns| u64::try_from(ns).ok()).map(write_duration);
            let left = left.map(|time| format!(", {time} left")).unwrap_or_default();
            let by = facts.lease_renewed_by.as_deref();
            let by = by.map(|source| format!(", last renewed by {source}")).unwrap_or_default();
            format!("{state}{left}{by}")
        }
    };
    let acks: Vec<_> = facts
        .acks
        .iter()
        .map(|ack| format!("store {} after {}", ack.store, since(ack.at_ns)))
        .collect();
    let requests: Vec<_> = facts.questions_ns.iter().map(|at| since(*at)).collect();
    let retries = match (requests.len(), &facts.error) {
        (0 | 1, None) => "none recorded".to_owned(),
        (0 | 1, Some(error)) => error.to_string(),
        (count, _) => {
            format!("ReadIndex reached the leader {count} times, after {}", requests.join(", "))
        }
    };
    let hop = match facts.leader {
        None => "none recorded".to_owned(),
        Some(leader) => format!(
            "request to store {leader} {}, response {}, queued {}",
            time(WaitState::AskLeader),
            time(WaitState::LeaderAnswer),
            time(WaitState::HopMailbox)
        ),
    };
    let batch = match (facts.carrier, facts.batch) {
        (Some((trace, span)), reads) => {
            format!("led by span {span} of trace {trace}, batch of {reads} reads")
        }
        (None, 0 | 1) if facts.joined_renewal => "joined a lease renewal".to_owned(),
        (None, 0 | 1) => "not batched".to_owned(),
        (None, reads) if facts.joined_renewal => {
            format!("joined a lease renewal, batch of {reads} reads")
        }
        (None, reads) => format!("batch leader of {reads} reads"),
    };
    let last = facts.last.as_ref().map(|(name, store)| match store {
        Some(store) => format!("{name} on store {store}"),
        None => name.to_string(),
    });
    let listed =
        |items: Vec<String>| if items.is_empty() { not_recorded() } else { items.join(", ") };
    vec![
        ("served by", text(&facts.mode)),
        ("sent to the raftstore for", text(&facts.reject)),
        ("lease", lease),
        ("mailbox, poll batch", mailbox(read)),
        ("carrier", batch),
        ("acknowledged by", listed(acks)),
        (
            "quorum, apply, head of line",
            format!(
                "{}, {}, {}",
                time(WaitState::Quorum),
                write_duration(
                    read.in_state_ns(WaitState::ApplyLag) + read.in_state_ns(WaitState::Install)
                ),
                time(WaitState::HeadOfLine)
            ),
        ),
        ("follower hop", hop),
        ("retries, changes of roles", retries),
        (
            "snapshot",
            match facts.mode.as_deref() {
                Some("lease_shared") => "shared with an earlier read".to_owned(),
                _ => time(WaitState::EngineSnapshot),
            },
        ),
        ("last stage", last.unwrap_or_else(not_recorded)),
        ("delayed by others", delayed_by(read)),
    ]
}

/// Describes the read's wait in the mailbox and the poll batch, and the Raft thread's activity
/// during it.
fn mailbox(read: &Attribution) -> String {
    let time = |state| write_duration(read.in_state_ns(state));
    let waits = format!("{}, {}", time(WaitState::Mailbox), time(WaitState::PollBatch));
    let Some(stay) = read.facts.stay else { return waits };
    let (Some(disk), Some(poller)) = (stay.disk_ns, stay.poller_ns) else { return waits };
    let off_cpu = stay.wait_ns.saturating_sub(disk).saturating_sub(poller);
    let [disk, poller, off_cpu] = [disk, poller, off_cpu].map(write_duration);
    format!("{waits}; Raft thread: disk I/O {disk}, polling regions {poller}, off-CPU {off_cpu}")
}

/// Describes the other requests that delayed the read.
fn delayed_by(read: &Attribution) -> String {
    let mut others = Vec::new();
    if let Some((trace, span)) = read.facts.in_front {
        others.push(format!("the read ahead, span {span} of trace {trace}"));
    }
    for stay in read.facts.stays() {
        if let (ThreadActivity::Poller, Some(region), Some(store)) =
            (stay.largest().0, stay.region, stay.store)
        {
            others.push(format!("region {region} on the Raft thread of store {store}"));
        }
    }
    if let Some((trace, span)) = read.facts.carrier {
        others.push(format!("its batch leader, span {span} of trace {trace}"));
    }
    if others.is_empty() { "none recorded".to_owned() } else { others.join("; ") }
}
