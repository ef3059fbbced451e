//! Live status of the recorder: reports problems as they occur, and the span count on a terminal.

use std::io::IsTerminal as _;
use std::time::{Duration, Instant};

use raftlens_analysis::internal::show::terminal;
use raftlens_backends::forward::{ForwardCounts, Forwarder, Ongoing, Signal, SignalCounts};
use raftlens_net::internal::receiver::{Counts, Receiver};

use super::hook;
use super::summary::other_signals;
use crate::cmd::interrupt::Interrupt;
use crate::output::{self, note};

/// The state already reported.
#[derive(Default)]
pub(crate) struct Watch {
    /// Command to run when a cause starts or ends.
    command: Option<String>,
    counts: Counts,
    tls_attempts: u64,
    has_foreign_host: bool,
    forwarded: ForwardCounts,
    ongoing: ReportedCauses,
    /// Time at which the span count last increased.
    grew: Option<Instant>,
}

impl Watch {
    pub(crate) fn new(command: Option<String>) -> Watch {
        Watch { command, ..Watch::default() }
    }

    /// Polls every second until cancelled.
    pub(crate) async fn run(&mut self, receiver: &Receiver, forwarder: Option<&Forwarder>) {
        let is_terminal = std::io::stderr().is_terminal();
        let clear = if is_terminal { "\r\x1b[K" } else { "" };
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let counts = receiver.counts();
            for message in self.changes(receiver, &counts, forwarder.map(Forwarder::counts)) {
                output::stderr(clear);
                note!("{message}");
            }
            if counts.spans != self.counts.spans {
                self.grew = Some(Instant::now());
                if is_terminal {
                    output::stderr(&format!("{clear}raftlens: {} spans", counts.spans));
                }
            }
            self.counts = counts;
        }
    }

    fn changes(
        &mut self,
        receiver: &Receiver,
        counts: &Counts,
        forwarded: Option<ForwardCounts>,
    ) -> Vec<String> {
        let mut messages = Vec::new();
        let fault = counts.last_fault.as_ref();
        if let Some(fault) = fault.filter(|_| counts.last_fault != self.counts.last_fault) {
            messages.push(format!("{fault}; clients are asked to retry"));
        }
        if other_signals(counts) > 0 && other_signals(&self.counts) == 0 {
            messages.push("metrics and logs are acknowledged and discarded".to_owned());
        }
        let tls_attempts = receiver.tls_attempts();
        if tls_attempts > 0 && self.tls_attempts == 0 {
            messages.push(tls_hint(receiver));
        }
        self.tls_attempts = tls_attempts;
        if receiver.foreign_host_requests() > 0 && !self.has_foreign_host {
            self.has_foreign_host = true;
            let hint = "refused a browser request with a foreign Host; see --allow-host";
            messages.push(hint.to_owned());
        }
        if let Some(forwarded) = forwarded {
            for (signal, now) in &forwarded.signals {
                let before = self.forwarded.signals.get(signal).cloned().unwrap_or_default();
                messages.extend(changes(*signal, &before, now));
            }
            for cause in self.ongoing.changes(&forwarded.ongoing, Instant::now()) {
                if let Some(command) = &self.command {
                    hook::run(command, &terminal::line(&cause));
                }
                messages.push(cause);
            }
            self.forwarded = forwarded;
        }
        messages
    }

    /// After an interactive interrupt, waits for spans that exporters still buffer: users trying it
    /// out stop right after their first requests. A second interrupt ends the wait.
    pub(crate) async fn last_spans(&mut self, receiver: &Receiver, forwarder: Option<&Forwarder>) {
        let Ok(interrupt) = Interrupt::listen() else { return };
        output::stderr(&format!(
            "\r\x1b[Kraftlens: {} spans; waiting {} s for buffered spans (Ctrl+C to stop now)\n",
            receiver.counts().spans,
            EXPORT_INTERVAL.as_secs()
        ));
        tokio::select! {
            () = interrupt.wait() => {}
            () = tokio::time::sleep(EXPORT_INTERVAL) => {}
            () = receiver.finished() => {}
            () = self.run(receiver, forwarder) => {}
        }
    }

    /// Final warnings: spans were still arriving and were not awaited, or a TLS attempt occurred
    /// since the last poll.
    pub(crate) fn final_warnings(&self, receiver: &Receiver, was_awaited: bool) -> Vec<String> {
        let is_growing = receiver.counts().spans != self.counts.spans
            || self.grew.is_some_and(|grew| grew.elapsed() < EXPORT_INTERVAL);
        let cut = "spans were still arriving at shutdown: SDKs export every 5 s by default, so the \
                   last traces may be incomplete";
        let mut messages = Vec::new();
        messages.extend((is_growing && !was_awaited).then(|| cut.to_owned()));
        let is_new = receiver.tls_attempts() > 0 && self.tls_attempts == 0;
        messages.extend(is_new.then(|| tls_hint(receiver)));
        messages
    }
}

/// The exporters' default batch interval, plus a margin.
const EXPORT_INTERVAL: Duration = Duration::from_secs(6);

/// Advice for an exporter that uses HTTPS, as some do by default.
pub(crate) fn tls_hint(receiver: &Receiver) -> String {
    let address = receiver.http().or_else(|| receiver.grpc());
    let address = address.map(|address| address.to_string()).unwrap_or_default();
    format!(
        "a client attempted TLS, which the receiver does not support: set \
         OTEL_EXPORTER_OTLP_ENDPOINT=http://{address} (http, not https)"
    )
}

/// A cause is resolved after this long unseen. The delay prevents flapping, because the strongest
/// finding changes between polls.
const RESOLVED_AFTER: Duration = Duration::from_secs(60);

/// The reported causes that are still active.
#[derive(Default)]
struct ReportedCauses {
    causes: Vec<Cause>,
    /// Causes seen at the previous poll; one is reported when seen twice in a row.
    last: Vec<String>,
}

struct Cause {
    name: String,
    seen: Instant,
}

impl ReportedCauses {
    /// Messages for the causes that started or ended.
    fn changes(&mut self, ongoing: &[Ongoing], now: Instant) -> Vec<String> {
        let mut messages = Vec::new();
        for current in ongoing {
            match self.causes.iter_mut().find(|known| known.name == current.cause) {
                Some(known) => known.seen = now,
                None if self.last.contains(&current.cause) => {
                    messages.push(format!(
                        "started {}: {}",
                        clock(current.since_ns),
                        current.sentence
                    ));
                    self.causes.push(Cause { name: current.cause.clone(), seen: now });
                }
                None => {}
            }
        }
        for over in
            self.causes.extract_if(.., |active| now.duration_since(active.seen) > RESOLVED_AFTER)
        {
            messages.push(format!("resolved: {}", over.name));
        }
        self.last = ongoing.iter().map(|active| active.cause.clone()).collect();
        messages
    }
}

/// Formats the time of day in UTC, to match server logs.
fn clock(ns: u64) -> String {
    let seconds = ns / 1_000_000_000 % 86_400;
    format!("{:02}:{:02}:{:02} UTC", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}

/// Messages for changes in a signal's forwarding status.
fn changes(signal: Signal, before: &SignalCounts, now: &SignalCounts) -> Vec<String> {
    let name = signal.name();
    let mut messages = Vec::new();
    match (&before.stopped_by, &now.stopped_by) {
        (None, Some(reason)) => {
            messages.push(format!("cannot forward {name}, queueing on disk: {reason}"));
        }
        (Some(_), None) => messages.push(format!("forwarding {name} again")),
        _ => {}
    }
    let rejections = |counts: &SignalCounts| counts.refused_requests + counts.rejected_spans;
    if rejections(now) > 0 && rejections(before) == 0 {
        let reason = now.last_refusal.as_deref().unwrap_or("no reason given");
        messages
            .push(format!("the backend rejects {name}, which are dropped and counted: {reason}"));
    }
    messages
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_of_day_is_formatted_in_utc() {
        assert_eq!(clock(1_700_000_000_000_000_000), "22:13:20 UTC");
    }
}
