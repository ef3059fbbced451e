//! Rules for a stalled process, which its ReadIndex retry timer reveals: neither a disk nor a peer can
//! make that timer late.

use raftlens_model::duration::write_duration;
use raftlens_model::{Happening, WaitState};

use super::{Case, LATE_TIMER_NS, MOMENT_NS};
use crate::detect::logs::throttling::Periods;
use crate::results::cause::Cause;
use crate::results::logs::Diagnosis;

/// etcd's `readIndexRetryTime` in nanoseconds.
const RETRY_NS: u64 = 500_000_000;

impl Case<'_> {
    fn stalled(&self) -> Diagnosis {
        Diagnosis::likely(
            Cause::RuntimeStall,
            format!("the process of {} stalled", self.name(self.node)),
        )
        .on(&self.node.name.name)
    }

    /// The node's requests take multiples of the CFS period, as in a container at its CPU limit.
    pub(super) fn throttled(&self) -> Option<Diagnosis> {
        let Periods { near, all } = self.logs.durations.periods(&self.node.name.name)?;
        if !self.node.all(Happening::SlowSync).is_empty() {
            return None;
        }

        let summary = format!(
            "CPU throttling of {}, probably by the limit of its container",
            self.name(self.node)
        );
        let note = format!(
            "{near} of its {all} requests over 150 ms took within 12 ms of a multiple of 100 ms, the CFS period"
        );
        Some(
            Diagnosis::possible(Cause::RuntimeStall, summary)
                .on(&self.node.name.name)
                .note(note)
                .with_topic("cpu_limit"),
        )
    }

    /// The serving node's retry timer fired late.
    pub(super) fn own_timer(&self) -> Option<Diagnosis> {
        let Some(retry) = self.first(self.node, Happening::ReadIndexRetried, self.window) else {
            return self.missing_retry();
        };
        // The ReadIndex was sent when the request arrived, or when the previous round had ended.
        let mut shares = self.request.shares.iter().rev();
        let round =
            shares.find(|share| share.from_ns <= retry.end_ns && share.state == WaitState::Quorum);
        let sent_ns = round.map_or(self.request.start_ns, |share| share.from_ns);
        let late_ns = retry.end_ns.saturating_sub(sent_ns).checked_sub(RETRY_NS)?;
        // If rounds are not logged, another one may have preceded the retry. But a process that
        // resumes does everything at once: the timer fires, and the response is there.
        let is_at_end = self.window.to_ns.saturating_sub(retry.end_ns) < MOMENT_NS;
        let is_certain = self.is_mostly(&[WaitState::Quorum]) || late_ns >= RETRY_NS || is_at_end;
        let is_disk = self.claim(self.node, Happening::SlowSync).is_some();
        if late_ns < LATE_TIMER_NS.max(self.request.duration_ns / 4) || !is_certain || is_disk {
            return None;
        }
        let text = format!("the 500 ms retry timer fired {} late", write_duration(late_ns));
        Some(self.stalled().cite([self.node.cite(retry, text)]))
    }

    /// A round outlasted the timer without a retry: on resuming, the response came before the timer.
    fn missing_retry(&self) -> Option<Diagnosis> {
        let rounds = self.request.shares.iter().filter(|share| share.state == WaitState::Quorum);
        let longest_ns = rounds.map(|share| share.to_ns.saturating_sub(share.from_ns)).max()?;
        (longest_ns >= RETRY_NS + LATE_TIMER_NS && self.node.runs_etcd() && self.has_logged_retry())
            .then(|| self.never_fired(longest_ns))
    }

    /// The same for a follower whose log has no rounds, and no sign of a slow disk.
    pub(super) fn silent_node(&self) -> Option<Diagnosis> {
        let has = |kind, window| self.first(self.node, kind, window).is_some();
        let is_quiet = !has(Happening::SlowSync, self.near())
            && !has(Happening::SlowApply, self.near())
            && !has(Happening::ReadIndexRetried, self.window);
        let is_read = !self.logged.is_write && self.request.facts.error.is_none();
        let took_ns = self.request.duration_ns;
        // The read may span two rounds.
        let is_overdue = self.is_mostly(&[WaitState::Unattributed, WaitState::Agreement])
            && took_ns >= 2 * RETRY_NS + LATE_TIMER_NS
            && self.has_retry_timer();
        // The timer is etcd's own: a client of etcd, such as an API server, has none.
        let is_follower = self.node.runs_etcd()
            && self.leader.is_some_and(|leader| leader.name != self.node.name);
        (is_overdue && is_read && is_quiet && is_follower).then(|| self.never_fired(took_ns))
    }

    fn never_fired(&self, within_ns: u64) -> Diagnosis {
        let within = write_duration(within_ns);
        self.stalled().note(format!("the 500 ms ReadIndex retry timer did not fire in {within}"))
    }

    /// Returns whether the node retries a ReadIndex, as etcd does from 3.4.16 on.
    fn has_retry_timer(&self) -> bool {
        let mut parts = self.node.version().split('.').map(|part| part.parse::<u32>().unwrap_or(0));
        let version = [(); 3].map(|()| parts.next().unwrap_or(0));
        version >= [3, 4, 16] || self.has_logged_retry()
    }

    fn has_logged_retry(&self) -> bool {
        self.logs.with(Happening::ReadIndexRetried).next().is_some()
    }

    /// The request ended just as an overdue timer fired, as when a stalled process resumes.
    pub(super) fn resumed(&self) -> Option<Diagnosis> {
        let retry = self.first(self.node, Happening::ReadIndexRetried, self.window)?;
        let is_at_end = self.window.to_ns.saturating_sub(retry.start_ns) < MOMENT_NS;
        let has_slow_disk = self.first(self.node, Happening::SlowSync, self.near()).is_some();
        let line =
            self.node.cite(retry, "the 500 ms retry timer fired only when the request ended");
        (is_at_end && !has_slow_disk && self.request.duration_ns >= 2 * RETRY_NS)
            .then(|| self.stalled().cite([line]))
    }
}
