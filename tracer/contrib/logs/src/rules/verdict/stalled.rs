//! Rules for a stalled process, which its ReadIndex retry timer reveals: neither a disk nor a peer can
//! make that timer late.

use raftlens_analysis::Cause;
use raftlens_analysis::internal::results::Diagnosis;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::{NodeEvent, WaitState};

use super::{LATE_TIMER_NS, MOMENT_NS, VerdictCase};
use crate::rules::diagnosis::DiagnosisExt as _;
use crate::rules::events::Window;

/// etcd's `readIndexRetryTime` in nanoseconds.
const RETRY_NS: u64 = 500_000_000;

impl VerdictCase<'_> {
    /// Tests the time from when the timer of a ReadIndex that was sent at `sent_ns` was due.
    fn stalled(&self, sent_ns: u64, until_ns: u64) -> Option<Diagnosis> {
        let overdue = Window { from_ns: sent_ns.saturating_add(RETRY_NS), to_ns: until_ns };
        let evidence_kind = self.trial().test_period(self.node, overdue)?;

        let summary = format!("the process of {} stalled", self.name(self.node));
        Some(
            Diagnosis::likely(evidence_kind, Cause::RuntimeStall, summary).on(&self.node.name.name),
        )
    }

    /// The serving node's retry timer fired late.
    pub(super) fn own_timer(&self) -> Option<Diagnosis> {
        let retry = self.first(self.node, NodeEvent::ReadIndexRetried, self.window)?;

        // The ReadIndex was sent when the request arrived, or when the previous round had ended.
        let mut shares = self.request.shares.iter().rev();
        let round =
            shares.find(|share| share.from_ns <= retry.end_ns && share.state == WaitState::Quorum);
        let sent_ns = round.map_or(self.request.start_ns, |share| share.from_ns);
        let late_ns = retry.end_ns.saturating_sub(sent_ns).checked_sub(RETRY_NS)?;
        // If its round is not logged, another one may have preceded the retry. But a process that
        // resumes does everything at once: the timer fires, and the response is there.
        let is_at_end = self.window.to_ns.saturating_sub(retry.end_ns) < MOMENT_NS;
        let has_resumed = is_at_end && self.request.facts.error.is_none();
        let is_certain = has_resumed || round.is_some_and(|share| retry.end_ns <= share.to_ns);
        let is_disk = self.claim(self.node, NodeEvent::SlowSync).is_some();
        if late_ns < LATE_TIMER_NS || !is_certain || is_disk {
            return None;
        }
        let text = format!("the 500 ms retry timer fired {} late", write_duration(late_ns));
        Some(self.stalled(sent_ns, retry.end_ns)?.cite([self.node.cite(retry, text)]))
    }

    /// The request ended just as an overdue timer fired, as when a stalled process resumes.
    pub(super) fn resumed(&self) -> Option<Diagnosis> {
        let retry = self.first(self.node, NodeEvent::ReadIndexRetried, self.window)?;
        let is_at_end = self.window.to_ns.saturating_sub(retry.start_ns) < MOMENT_NS;
        let has_slow_disk = self.first(self.node, NodeEvent::SlowSync, self.near()).is_some();
        let line =
            self.node.cite(retry, "the 500 ms retry timer fired only when the request ended");
        if !is_at_end || has_slow_disk || self.request.duration_ns < 2 * RETRY_NS {
            return None;
        }
        Some(self.stalled(self.request.start_ns, retry.start_ns)?.cite([line]))
    }
}
