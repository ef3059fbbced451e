//! Says what goes wrong while a recorder runs, when it does, and on a terminal how many spans there are.

use std::io::IsTerminal as _;
use std::time::{Duration, Instant};

use raftlens_tracer::forward::{ForwardCounts, Forwarder, Ongoing, Signal, SignalCounts};
use raftlens_tracer::receiver::{Counts, Receiver};

use super::tell::tell;
use super::told::others;
use crate::interrupt::Interrupt;
use crate::output::note;
use crate::terminal;

/// What was said so far.
#[derive(Default)]
pub(crate) struct Watch {
    /// What is run when a cause begins or ends.
    command: Option<String>,
    counts: Counts,
    greetings: u64,
    forwarded: ForwardCounts,
    ongoing: Told,
    /// When more spans were seen for the last time.
    grew: Option<Instant>,
}

impl Watch {
    pub(crate) fn new(command: Option<String>) -> Watch {
        Watch { command, ..Watch::default() }
    }

    /// Looks every second, for as long as it is awaited.
    pub(crate) async fn run(&mut self, receiver: &Receiver, forwarder: Option<&Forwarder>) {
        let is_terminal = std::io::stderr().is_terminal();
        let clear = if is_terminal { "\r\x1b[K" } else { "" };
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let counts = receiver.counts();
            for words in self.changes(receiver, &counts, forwarder.map(Forwarder::counts)) {
                eprint!("{clear}");
                note!("{words}");
            }
            if counts.spans != self.counts.spans {
                self.grew = Some(Instant::now());
                if is_terminal {
                    eprint!("{clear}raftlens: {} spans", counts.spans);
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
        let mut words = Vec::new();
        let fault = counts.last_fault.as_ref();
        if let Some(fault) = fault.filter(|_| counts.last_fault != self.counts.last_fault) {
            words.push(format!("{fault}; senders are told to try again"));
        }
        if others(counts) > 0 && others(&self.counts) == 0 {
            words.push("metrics and logs come as well; they are accepted and not kept".to_owned());
        }
        let greetings = receiver.tls_greetings();
        if greetings > 0 && self.greetings == 0 {
            words.push(tls_hint(receiver));
        }
        self.greetings = greetings;
        if let Some(forwarded) = forwarded {
            for (signal, now) in &forwarded.signals {
                let before = self.forwarded.signals.get(signal).cloned().unwrap_or_default();
                words.extend(changes(*signal, &before, now));
            }
            for cause in self.ongoing.changes(&forwarded.ongoing, Instant::now()) {
                if let Some(command) = &self.command {
                    tell(command, &terminal::line(&cause));
                }
                words.push(cause);
            }
            self.forwarded = forwarded;
        }
        words
    }

    /// Waits for the spans that programs still hold, if a person has ended the recorder: who tries it out
    /// ends it right after the first requests. Another interruption ends the wait.
    pub(crate) async fn last_spans(&mut self, receiver: &Receiver, forwarder: Option<&Forwarder>) {
        let Ok(interrupt) = Interrupt::listen() else { return };
        eprintln!(
            "\r\x1b[Kraftlens: {} spans; waiting {} s for those that programs still hold (Ctrl+C ends it now)",
            receiver.counts().spans,
            SENDING.as_secs()
        );
        tokio::select! {
            () = interrupt.come() => {}
            () = tokio::time::sleep(SENDING) => {}
            () = receiver.finished() => {}
            () = self.run(receiver, forwarder) => {}
        }
    }

    /// What is to be known at the end: that spans came until then, if nobody waited for the others, and what
    /// came since the last look.
    pub(crate) fn last_words(&self, receiver: &Receiver, was_awaited: bool) -> Vec<String> {
        let is_growing = receiver.counts().spans != self.counts.spans
            || self.grew.is_some_and(|it| it.elapsed() < SENDING);
        let cut = "spans came until the end: programs send theirs every 5 s by default, so parts of the \
                   last requests may be missing";
        let mut words = Vec::new();
        words.extend((is_growing && !was_awaited).then(|| cut.to_owned()));
        let is_new = receiver.tls_greetings() > 0 && self.greetings == 0;
        words.extend(is_new.then(|| tls_hint(receiver)));
        words
    }
}

/// How often programs send their spans, and a little more.
const SENDING: Duration = Duration::from_secs(6);

/// What somebody needs whose program speaks https here, as some exporters do by default.
pub(crate) fn tls_hint(receiver: &Receiver) -> String {
    let address = receiver.http().or_else(|| receiver.grpc());
    let address = address.map(|it| it.to_string()).unwrap_or_default();
    format!(
        "a program speaks TLS here, and gets no answer: start it with \
         OTEL_EXPORTER_OTLP_ENDPOINT=http://{address} (http, not https)"
    )
}

/// A cause that nobody has seen for so long is over; which reason is the strongest changes from look to look.
const OVER: Duration = Duration::from_secs(60);

/// The causes of slow requests that were told and are not over.
#[derive(Default)]
struct Told {
    causes: Vec<Cause>,
    /// What was there at the last look: a cause is told when it is there twice.
    last: Vec<String>,
}

struct Cause {
    name: String,
    seen: Instant,
}

impl Told {
    /// What has begun or ended.
    fn changes(&mut self, ongoing: &[Ongoing], now: Instant) -> Vec<String> {
        let mut words = Vec::new();
        for it in ongoing {
            match self.causes.iter_mut().find(|known| known.name == it.cause) {
                Some(known) => known.seen = now,
                None if self.last.contains(&it.cause) => {
                    words.push(format!("since {}: {}", clock(it.since_ns), it.sentence));
                    self.causes.push(Cause { name: it.cause.clone(), seen: now });
                }
                None => {}
            }
        }
        for over in self.causes.extract_if(.., |it| now.duration_since(it.seen) > OVER) {
            words.push(format!("over: {}", over.name));
        }
        self.last = ongoing.iter().map(|it| it.cause.clone()).collect();
        words
    }
}

/// The time of day, which is that of logs on a server.
fn clock(ns: u64) -> String {
    let seconds = ns / 1_000_000_000 % 86_400;
    format!("{:02}:{:02}:{:02} UTC", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}

/// What is new of a signal that is forwarded.
fn changes(signal: Signal, before: &SignalCounts, now: &SignalCounts) -> Vec<String> {
    let name = signal.name();
    let mut words = Vec::new();
    match (&before.stopped_by, &now.stopped_by) {
        (None, Some(why)) => {
            words.push(format!("the backend takes no {name}, which wait on disk: {why}"));
        }
        (Some(_), None) => words.push(format!("the backend takes {name} again")),
        _ => {}
    }
    if now.refused_requests > 0 && before.refused_requests == 0 {
        let why = now.last_refusal.as_deref().unwrap_or("no reason was given");
        words.push(format!("the backend refuses {name}, which are counted and let go: {why}"));
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_of_day_is_told() {
        assert_eq!(clock(1_700_000_000_000_000_000), "22:13:20 UTC");
    }
}
