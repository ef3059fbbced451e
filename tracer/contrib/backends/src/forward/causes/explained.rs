//! Buffers export requests between the queue and the backend until their traces are complete and
//! analysed.

use std::collections::VecDeque;
use std::io;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use raftlens_analysis::internal::attribution::is_read;
use raftlens_formats::internal::format::{Interner, enclosed, read_request};
use raftlens_model::redact::Redaction;
use raftlens_model::{SpanKind, TraceSet};
use tokio::sync::watch;
use tokio::time::sleep;

use super::super::queue::{Entry, QueueReader};
use super::analysis::Verdicts;
use super::attach::{self, Roots};
use super::window::MAX_SPANS;
use super::{AnalysisThread, Cause, Sampler, in_ms};

/// Maximum spans buffered, all of which are still in the analysis window. Anything beyond this or
/// `MAX_HELD_BYTES` stays on disk.
const MAX_HELD_SPANS: usize = MAX_SPANS - 20_000;
const MAX_HELD_BYTES: usize = 64 << 20;
/// Polling interval, so that traces become complete even when nothing arrives.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Yields a queue's export requests in order, annotated with causes.
pub(in crate::forward) struct Explained {
    reader: QueueReader,
    analysis: AnalysisThread,
    /// Tail sampler for normal requests; `None` forwards everything.
    sampler: Option<Sampler>,
    held: VecDeque<Held>,
    held_bytes: usize,
    held_spans: usize,
    /// Interns repeated strings.
    interner: Interner,
    /// Applied to the copy of the spans that is analysed.
    redaction: Redaction,
    /// Time allowed for the rest of a trace to arrive after its first part.
    settle: Duration,
    /// Set on shutdown, when there is no more input to wait for.
    is_stopping: watch::Receiver<bool>,
}

#[derive(Debug)]
struct Held {
    entry: Entry,
    roots: Roots,
    /// Number of spans it added to the window.
    spans: usize,
    /// Its batch number in the window.
    number: u64,
}

impl Explained {
    pub(in crate::forward) fn new(
        reader: QueueReader,
        analysis: AnalysisThread,
        sampler: Option<Sampler>,
        redaction: Redaction,
        (settle, is_stopping): (Duration, watch::Receiver<bool>),
    ) -> Explained {
        Explained {
            reader,
            analysis,
            sampler,
            held: VecDeque::new(),
            held_bytes: 0,
            held_spans: 0,
            interner: Interner::default(),
            redaction,
            settle,
            is_stopping,
        }
    }

    /// Waits until an export request has been analysed. Every request entry before must have been
    /// committed.
    pub(in crate::forward) async fn ready(&mut self) -> io::Result<()> {
        loop {
            let is_at_end = self.read_ahead()?;
            if self.settled().is_some() {
                return Ok(());
            }
            if self.held.is_empty() {
                self.reader.commit_skipped()?;
            }
            tokio::select! {
                () = self.reader.ready(), if is_at_end => {}
                () = self.analysis.changed() => {}
                () = sleep(POLL_INTERVAL) => {}
            }
        }
    }

    /// Keeps feeding the analysis while nothing is being sent, until the buffer is full. Queue
    /// errors are left for [`ready`](Self::ready) to report.
    pub(in crate::forward) async fn watch(&mut self) {
        sleep(POLL_INTERVAL).await;
        while self.read_ahead().is_ok_and(|is_at_end| is_at_end) {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The latest results, if the oldest export request is ready to send.
    fn settled(&self) -> Option<Verdicts> {
        let first = self.held.front()?;
        let verdicts = self.analysis.verdicts();
        let is_settled = verdicts.complete_to >= first.number;
        (is_settled || self.analysis.has_ended()).then_some(verdicts)
    }

    /// Takes the next export request if it is analysed. Calls `on_cause` for each cause.
    pub(in crate::forward) fn take(&mut self, on_cause: impl FnMut(&Cause)) -> Option<Entry> {
        let verdicts = self.settled()?;
        let Held { mut entry, roots, spans, .. } = self.held.pop_front()?;
        self.held_bytes -= entry.request.body.len();
        self.held_spans -= spans;
        let sampler = self.sampler.as_mut();
        attach::finish(&mut entry.request, &roots, &verdicts.found, sampler, on_cause);
        Some(entry)
    }

    /// Reads from the queue into the analysis window until the buffer is full. Returns whether the
    /// queue was exhausted.
    fn read_ahead(&mut self) -> io::Result<bool> {
        while self.held_bytes < MAX_HELD_BYTES && self.held_spans < MAX_HELD_SPANS {
            let Some(entry) = self.reader.next_entry()? else {
                let is_final = *self.is_stopping.borrow();
                let mut window = self.analysis.window();
                window.advance_watermark(if is_final { u64::MAX } else { now_ms() });
                window.is_urgent = is_final;
                return Ok(true);
            };
            let arrived_ms = entry.request.arrived_ms;
            // Anything the receiver accepted can be decoded.
            let received = read_request(&entry.request.body, &mut self.interner);
            let traces = received.unwrap_or_default().traces;
            let roots = roots(&traces);
            // Programs export reads with other recorded spans enclosed; unpack those.
            let mut traces = enclosed::open(traces);
            self.redaction.apply(&mut traces);
            let spans = traces.spans.len();
            let mut window = self.analysis.window();
            let number = window.add(traces, arrived_ms);
            window.advance_watermark(arrived_ms);
            drop(window);
            self.held_bytes += entry.request.body.len();
            self.held_spans += spans;
            self.held.push_back(Held { entry, roots, spans, number });
        }
        // The buffer is too full to wait for every trace to complete: release the older half.
        let middle = self.held.get(self.held.len() / 2);
        let arrived_ms = middle.map_or(u64::MAX, |held| held.entry.request.arrived_ms);
        let mut window = self.analysis.window();
        window.advance_watermark(arrived_ms.saturating_add(in_ms(self.settle)));
        window.is_urgent = true;
        Ok(false)
    }
}

fn roots(traces: &TraceSet) -> Roots {
    let is_root = |kind: SpanKind| matches!(kind, SpanKind::Server | SpanKind::Consumer);
    let spans = traces.spans.iter();
    let spans =
        spans.filter(|span| span.parent_span_id.is_none() || is_root(span.kind) || is_read(*span));
    spans.map(|span| span.span_id).collect()
}

fn now_ms() -> u64 {
    in_ms(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}
