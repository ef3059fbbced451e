//! Detects patterns among the children of one span: N+1, retries and stragglers.

use raftlens_analysis::Pattern;
use raftlens_analysis::internal::tuning::TUNING;

use super::Detector;
use crate::detect::rounding::ends_before;
use crate::extract::busy_time::SelfTime;
use crate::extract::row::{Call, Label, Row};
use crate::tuning::SERVICE_TUNING;

/// A child span and its index in the row.
type Child<'a> = (usize, &'a Call);

/// The detector of patterns among sibling spans.
pub(super) struct Siblings;

impl Detector for Siblings {
    fn detect(&self, row: &Row, labels: &mut Vec<Label>) {
        let mut children: Vec<Child<'_>> = Vec::new();
        for parent in &row.calls {
            if parent.children.len() < 2 || parent.subtree_ns == 0 {
                continue;
            }
            children.clear();
            children.extend((parent.children.start as usize..).zip(row.children(parent)));
            // Stable, so that the calls of one operation stay in order.
            children.sort_by_key(|(_, call)| call.operation);
            for calls in children.chunk_by(|a, b| a.1.operation == b.1.operation) {
                if calls.len() > 1 {
                    labels.extend(retries(parent, calls));
                    let repeats = repeats(row, calls).filter(|_| !waits_for_input(parent));
                    labels.extend(repeats.or_else(|| straggler(row, calls)));
                }
            }
        }
    }
}

/// Whether a span is recorded as idle between its calls for most of its time. It then serves a connection
/// or a queue, and no batch would replace those calls.
fn waits_for_input(parent: &Call) -> bool {
    parent.self_time == Some(SelfTime::Idle) && parent.self_ns > parent.duration_ns / 2
}

/// Labels the time from each failed call to the start of the next attempt.
fn retries(parent: &Call, calls: &[Child<'_>]) -> Option<Label> {
    let retried = || calls.windows(2).filter(|pair| is_retry(pair));
    let lost_ns: u64 = retried().map(|pair| pair[1].1.start_ns - pair[0].1.start_ns).sum();
    let count = retried().count() as u64;
    let (last, _) = calls.last().filter(|_| count > 0)?;
    let peers_ns = median_ns(calls.iter().filter(|(_, call)| !call.has_failed));
    Some(Label {
        count,
        peers_ns,
        ..Label::new(Pattern::Retries, *last, lost_ns.min(parent.subtree_ns))
    })
}

/// Labels sequential calls of one operation as an N+1.
fn repeats(row: &Row, calls: &[Child<'_>]) -> Option<Label> {
    let [(_, first), .., (last_at, _)] = calls else { return None };
    let sequential = 1 + calls.windows(2).filter(|pair| is_sequential(pair)).count();
    if sequential < SERVICE_TUNING.min_peers
        || (sequential as f64) < calls.len() as f64 * TUNING.agreement
    {
        return None;
    }

    // A pause before a call, or async work after it, is no time of that call.
    let total_ns: u64 = calls.iter().map(|(_, call)| call.subtree_ns.min(call.duration_ns)).sum();

    // A batch would not save the time of a first call that takes longer than all the others.
    if first.subtree_ns.min(first.duration_ns) > total_ns / 2 {
        return None;
    }

    let (count, peers_ns) = (calls.len() as u64, median_ns(calls.iter().skip(1)));
    let retries = calls.windows(2).filter(|pair| is_retry(pair)).count();
    let label = Label { count, peers_ns, ..Label::new(Pattern::RepeatedCalls, *last_at, total_ns) };

    // A loop within one process has no round trips that a batch would save.
    let is_remote = calls.iter().any(|(_, call)| call.leaves_process) && has_one_callee(row, calls);
    (is_remote && sequential >= TUNING.min_repeats && retries * 2 < calls.len()).then_some(label)
}

/// Whether most calls that reached a server called the same operation there. A client may give one span name
/// to all its calls.
fn has_one_callee(row: &Row, calls: &[Child<'_>]) -> bool {
    let servers = calls.iter().filter_map(|(_, call)| row.call(call.callee));
    let mut operations = Vec::from_iter(servers.map(|server| server.operation));
    operations.sort_unstable();

    let most = operations.chunk_by(|a, b| a == b).map(<[u32]>::len).max().unwrap_or(0);
    most >= operations.len().min(TUNING.min_repeats)
}

/// Labels the time for which only the last of many parallel calls was still running.
fn straggler(row: &Row, calls: &[Child<'_>]) -> Option<Label> {
    let (at, last) = calls.iter().max_by_key(|(at, call)| (call.end_ns(), *at))?;
    let peers = || calls.iter().filter(|(other, _)| other != at);
    let concurrent = peers().filter(|(_, call)| call.end_ns() > last.start_ns).count();
    let peers_ns = median_ns(peers());
    let others_end_ns = peers().map(|(_, call)| call.end_ns()).max()?.max(last.start_ns);
    let ns = last.end_ns().saturating_sub(others_end_ns).min(last.subtree_ns);
    let is_straggler = calls.len() >= SERVICE_TUNING.min_peers
        && concurrent as f64 >= (calls.len() - 1) as f64 * TUNING.agreement
        && last.duration_ns as f64 >= peers_ns as f64 * TUNING.slow_ratio
        && ns >= row.least_label_ns();
    let count = calls.len() as u64;
    is_straggler.then(|| Label { count, peers_ns, ..Label::new(Pattern::OneSlowOfMany, *at, ns) })
}

/// Whether the second of two calls started after the first ended, allowing for rounded times.
fn is_sequential(pair: &[Child<'_>]) -> bool {
    let [(_, first), (_, second)] = pair else { return false };
    second.start_ns > first.start_ns && ends_before(first.start_ns..first.end_ns(), second.start_ns)
}

fn is_retry(pair: &[Child<'_>]) -> bool {
    pair[0].1.has_failed && pair[0].1.target == pair[1].1.target && is_sequential(pair)
}

fn median_ns<'a>(calls: impl Iterator<Item = &'a Child<'a>>) -> u64 {
    super::median_ns(calls.map(|(_, call)| call.duration_ns))
}
