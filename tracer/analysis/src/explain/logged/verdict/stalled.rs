//! Rules for a process that did not run: its timers were late, or did not fire at all.

use super::{Case, Found, LATE_TIMER_NS, MOMENT_NS};
use crate::explain::{Cause, WaitState};
use raftlens_model::Happening;
use raftlens_model::duration::write_duration;

/// The time after which etcd asks for a read index again.
const RETRY_NS: u64 = 500_000_000;

impl Case<'_> {
    /// The node's own timers were late, so it did not run.
    pub(super) fn own_timer(&self) -> Option<Found> {
        let retries = self.node.during(Happening::ReadIndexRetried, self.node, self.window);
        let first = retries.map(|(event, _)| event).min_by_key(|event| event.end_ns);
        let Some(first) = first else { return self.silent_timer() };
        // The question was asked when the request came, or when the round before had ended.
        let asked_ns = self
            .read
            .shares
            .iter()
            .rev()
            .find(|share| share.from_ns <= first.end_ns && share.state == WaitState::Quorum);
        let asked_ns = asked_ns.map_or(self.read.start_ns, |share| share.from_ns);
        let late_ns = first.end_ns.saturating_sub(asked_ns).checked_sub(RETRY_NS)?;
        // Where no line tells rounds apart, there may have been another one before the first retry. But
        // who runs again does everything at once: the timer fires, and the answer is there.
        let is_at_once = self.window.to_ns.saturating_sub(first.end_ns) < MOMENT_NS;
        let is_certain = self.is_mostly(&[WaitState::Quorum]) || late_ns >= RETRY_NS || is_at_once;
        let is_disk = self.weighty(self.node, Happening::SlowSync).is_some();
        if late_ns < LATE_TIMER_NS.max(self.read.duration_ns / 4) || !is_certain || is_disk {
            return None;
        }
        let node = self.name(self.node);
        let line = format!(
            "{}: a timer of {} fired {} late, which no disk and no peer can do",
            self.node.line(first),
            write_duration(RETRY_NS),
            write_duration(late_ns)
        );
        Some(Found::new(Cause::RuntimeStall, format!("the process of {node} did not run"), [line]))
    }

    /// The node asked for its read index, and did not ask again when it was time: of what is due at once
    /// when a process goes on, the answer may come before the timer.
    fn silent_timer(&self) -> Option<Found> {
        let rounds = self.read.shares.iter().filter(|share| share.state == WaitState::Quorum);
        let longest_ns = rounds.map(|share| share.to_ns.saturating_sub(share.from_ns)).max()?;
        (longest_ns >= RETRY_NS + LATE_TIMER_NS && self.has_asked_again())
            .then(|| self.never_fired(longest_ns))
    }

    /// The same where the log does not divide the time: whoever waited for others would have asked again, and
    /// nothing is said of the node's own disk.
    pub(super) fn silent_node(&self) -> Option<Found> {
        let has = |what| self.node.longest(what, self.node, self.near()).is_some();
        let is_quiet = ![Happening::SlowSync, Happening::SlowApply].into_iter().any(has)
            && self.node.during(Happening::ReadIndexRetried, self.node, self.window).count() == 0;
        let is_read = !self.logged.is_write && self.read.facts.error.is_none();
        let took_ns = self.read.duration_ns;
        // It may have waited for the end of another round before its own.
        let is_it = self.is_mostly(&[WaitState::Unattributed, WaitState::Agreement])
            && took_ns >= 2 * RETRY_NS + LATE_TIMER_NS
            && self.asks_again();
        // Who leads waits for its own disk alone.
        let has_asked = self.leader.is_some_and(|leader| leader.name != self.node.name);
        (is_it && is_read && is_quiet && has_asked).then(|| self.never_fired(took_ns))
    }

    fn never_fired(&self, in_ns: u64) -> Found {
        let node = self.name(self.node);
        let line = format!(
            "a timer of {} did not fire in {}, which no disk and no peer can do",
            write_duration(RETRY_NS),
            write_duration(in_ns)
        );
        Found::new(Cause::RuntimeStall, format!("the process of {node} did not run"), [line])
    }

    /// Whether a node that gets no read index asks again: versions before 3.4.16 never do.
    fn asks_again(&self) -> bool {
        let mut parts = self.node.version().split('.').map(|it| it.parse::<u32>().unwrap_or(0));
        let version = [(); 3].map(|()| parts.next().unwrap_or(0));
        version >= [3, 4, 16] || self.has_asked_again()
    }

    /// Whether any node has asked again in these logs.
    fn has_asked_again(&self) -> bool {
        self.all().any(|node| !node.of(Happening::ReadIndexRetried).is_empty())
    }

    /// The request ended in the moment in which the node's timers fired, all of them late, as when a
    /// process goes on that stood still.
    pub(super) fn woke_up(&self) -> Option<Found> {
        let retries = self.node.during(Happening::ReadIndexRetried, self.node, self.window);
        let first = retries.map(|(event, _)| event).min_by_key(|event| event.start_ns)?;
        let is_at_end = self.window.to_ns.saturating_sub(first.start_ns) < MOMENT_NS;
        let has_slow_disk =
            self.node.longest(Happening::SlowSync, self.node, self.near()).is_some();
        if !is_at_end || has_slow_disk || self.read.duration_ns < 2 * RETRY_NS {
            return None;
        }
        let name = self.name(self.node);
        let line = format!(
            "{}: a timer of {} fired only when the request ended, and no sync of the disk of 1 s or more was logged",
            self.node.line(first),
            write_duration(RETRY_NS)
        );
        Some(Found::new(Cause::RuntimeStall, format!("the process of {name} did not run"), [line]))
    }
}
