//! Why a request of Kubernetes was slow, as the API server tells it: the step that took longest, and if that was
//! for etcd, what happened there at that moment.

use super::logs::{Logs, Window};
use super::{Logged, happened, verdict};
use crate::explain::{Attribution, Cause, Verdict, WaitState};
use raftlens_model::Happening;
use raftlens_model::duration::write_duration;

/// A list of so many objects is large, and so is an answer of so many bytes.
const MANY: i64 = 1_000;
const LARGE_BYTES: i64 = 10 << 20;
/// A webhook is given up when the request ends, or a moment later.
const MOMENT_NS: u64 = 100_000_000;

/// Why the request took its time.
pub(super) fn judge(read: &Attribution, logged: &Logged, logs: &Logs) -> Verdict {
    if happened::is_near(read, logs) {
        // Its data is in another database than etcd.
        return happened::judge(read, logged, logs);
    }
    let took = write_duration(read.duration_ns);
    let line = logged.node.line(logged.line);
    let state = read.largest().filter(|(_, ns)| *ns > read.duration_ns / 2);
    let (state, state_ns) = state.map_or((None, 0), |(state, ns)| (Some(state), ns));
    let spent = write_duration(state_ns);
    let verdict = |cause, sentence: &str, evidence| {
        let sentence = sentence.to_owned();
        Verdict { cause, state, state_ns, sentence, evidence }
    };
    let admission = "the API server waited for a webhook, or for what else has to admit a request";
    if state == Some(WaitState::Admission) {
        let words = "went by until it was admitted or converted; the line names the webhook";
        return verdict(
            Cause::Admission,
            admission,
            vec![format!("{line}: {spent} of {took} {words}")],
        );
    }
    if let Some(webhook) = failed_webhook(read, logs) {
        let evidence = vec![format!("{line}: it took {took}"), webhook];
        return verdict(Cause::Admission, admission, evidence);
    }
    let keys = logged.keys.filter(|keys| *keys >= MANY);
    let bytes = logged.bytes.filter(|bytes| *bytes >= LARGE_BYTES);
    if state == Some(WaitState::Client) {
        let evidence = vec![format!("{line}: {spent} of {took} went into writing the answer")];
        let size = keys.map(|keys| format!("{keys} objects"));
        let size = size.or(bytes.map(|it| format!("{:.0} MB", it as f64 / 1e6)));
        return match size {
            Some(size) => verdict(
                Cause::LargeRange,
                &format!("the answer was large, {size}, and had to be packed and sent"),
                evidence,
            ),
            None => verdict(
                Cause::SlowClient,
                "its client took the answer slowly, or it was large",
                evidence,
            ),
        };
    }
    let is_stored = state == Some(WaitState::Agreement);
    let mut evidence = vec![format!("{line}: {spent} of {took} were spent waiting for etcd")];
    if logs.covers_etcd(read.start_ns, read.start_ns.saturating_add(read.duration_ns))
        && (is_stored || read.shares.len() <= 1)
    {
        // The logs of etcd are there, too.
        let mut found = verdict::judge(read, logged, logs);
        evidence.extend(found.evidence.drain(1..));
        return verdict(found.cause, &found.sentence, evidence);
    }
    if let Some(keys) = keys {
        return verdict(Cause::LargeRange, &format!("it listed {keys} objects"), evidence);
    }
    if is_stored {
        if logged.is_write {
            evidence
                .push("possible: a webhook or a quota, which it asks in the same step".to_owned());
        }
        evidence.push("the logs of etcd of that time say why: give them, too".to_owned());
        return verdict(Cause::QuorumSlow, "the API server waited for etcd", evidence);
    }
    if read.shares.len() <= 1 {
        let evidence = vec![
            format!("{line}: it took {took}, and no step of it is told"),
            "the logs of etcd of that time say more: give them, too".to_owned(),
        ];
        let sentence = "the API server does not say what it waited for, most often etcd";
        return verdict(Cause::Unknown, sentence, evidence);
    }
    let sentence = "most of its time was spent in the API server itself";
    verdict(Cause::Unknown, sentence, vec![format!("{line}: it took {took}")])
}

/// The line that says that a webhook gave no answer while the request waited.
fn failed_webhook(read: &Attribution, logs: &Logs) -> Option<String> {
    let to_ns = read.start_ns.saturating_add(read.duration_ns);
    let window = Window { from_ns: read.start_ns, to_ns }.wider(0, MOMENT_NS);
    logs.all().find_map(|node| {
        let (event, _) = node.during(Happening::WebhookFailed, node, window).next()?;
        let webhook = event.peer.as_deref().unwrap_or("a webhook");
        Some(format!("{}: {webhook} did not answer in time", node.line(event)))
    })
}
