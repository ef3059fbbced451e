//! Requests on their way from the queue to the backend, held back until the others of their time are
//! there and all of them are explained.

use std::collections::VecDeque;
use std::io;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use prost14::Message as _;
use tokio::sync::watch;
use tokio::time::sleep;

use super::super::queue::{QueueReader, Taken};
use super::attach::{self, Roots};
use super::judge::Verdicts;
use super::window::MAX_SPANS;
use super::{Cause, Judging, Sampler, in_ms};
use crate::receiver::decode;
use raftlens_analysis::explain::is_read;
use raftlens_formats::format::{Interner, enclosed};
use raftlens_model::redact::Redaction;
use raftlens_model::{SpanKind, TraceSet};

/// So many spans are held at most, all of which are still in the judge's window, and so many bytes; the rest
/// stays on disk.
const MAX_HELD_SPANS: usize = MAX_SPANS - 20_000;
const MAX_HELD_BYTES: usize = 64 << 20;
/// What is complete goes on with the clock, also when nothing comes.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The requests of a queue, in order, with their causes.
pub(in crate::forward) struct Explained {
    reader: QueueReader,
    judging: Judging,
    /// Lets usual requests go; without it all go on.
    sampler: Option<Sampler>,
    held: VecDeque<Held>,
    held_bytes: usize,
    held_spans: usize,
    /// Shares the texts that come again and again.
    interner: Interner,
    /// Applied to the copy of the spans that is analysed.
    redaction: Redaction,
    /// How long after one part of a request the others are there.
    settle: Duration,
    /// Whether nothing more comes, so that nothing is to be waited for.
    is_stopping: watch::Receiver<bool>,
}

#[derive(Debug)]
struct Held {
    taken: Taken,
    roots: Roots,
    /// How many spans the window has of it.
    spans: usize,
    /// Its number in the window.
    number: u64,
}

impl Explained {
    pub(in crate::forward) fn new(
        reader: QueueReader,
        judging: Judging,
        sampler: Option<Sampler>,
        redaction: Redaction,
        (settle, is_stopping): (Duration, watch::Receiver<bool>),
    ) -> Explained {
        Explained {
            reader,
            judging,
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

    /// Waits until a request is explained.
    pub(in crate::forward) async fn ready(&mut self) -> io::Result<()> {
        loop {
            let is_at_end = self.look_ahead()?;
            if self.settled().is_some() {
                return Ok(());
            }
            tokio::select! {
                () = self.reader.ready(), if is_at_end => {}
                () = self.judging.changed() => {}
                () = sleep(LOOK_EVERY) => {}
            }
        }
    }

    /// Shows the judge what comes while nothing is taken, until no more may be held. A fault of the queue is
    /// left for [`ready`](Self::ready) to meet.
    pub(in crate::forward) async fn watch(&mut self) {
        sleep(LOOK_EVERY).await;
        while self.look_ahead().is_ok_and(|is_at_end| is_at_end) {
            sleep(LOOK_EVERY).await;
        }
    }

    /// The first request, if it waits no longer.
    fn settled(&self) -> Option<(&Held, Verdicts)> {
        let first = self.held.front()?;
        let verdicts = self.judging.verdicts();
        let is_settled = verdicts.whole_to >= first.number;
        (is_settled || self.judging.has_ended()).then_some((first, verdicts))
    }

    /// The next request if it is explained and has no more than so many bytes; `told` hears each cause.
    pub(in crate::forward) fn take(
        &mut self,
        most_bytes: usize,
        told: impl FnMut(&Cause),
    ) -> Option<Taken> {
        let (first, verdicts) = self.settled()?;
        if first.taken.request.body.len() > most_bytes {
            return None;
        }
        let Held { mut taken, roots, spans, .. } = self.held.pop_front()?;
        self.held_bytes -= taken.request.body.len();
        self.held_spans -= spans;
        let sampler = self.sampler.as_mut();
        attach::finish(&mut taken.request, &roots, &verdicts.found, sampler, told);
        Some(taken)
    }

    /// Reads what is there, as far as it may be held, and shows it to the judge; whether nothing is left.
    fn look_ahead(&mut self) -> io::Result<bool> {
        while self.held_bytes < MAX_HELD_BYTES && self.held_spans < MAX_HELD_SPANS {
            let Some(taken) = self.reader.take()? else {
                let is_all = *self.is_stopping.borrow();
                let mut window = self.judging.window();
                window.is_complete_to(if is_all { u64::MAX } else { now_ms() });
                window.is_urgent = is_all;
                return Ok(true);
            };
            let arrived_ms = taken.request.arrived_ms;
            // What the receiver has taken can be decoded.
            let request = ExportTraceServiceRequest::decode(taken.request.body.clone());
            let (traces, _) = decode::traces(request.unwrap_or_default(), &mut self.interner);
            let roots = roots(&traces);
            // Programs send reads as people open them, with what was recorded inside.
            let mut traces = enclosed::open(traces);
            self.redaction.apply(&mut traces);
            let spans = traces.spans.len();
            let mut window = self.judging.window();
            let number = window.add(traces, arrived_ms);
            window.is_complete_to(arrived_ms);
            drop(window);
            self.held_bytes += taken.request.body.len();
            self.held_spans += spans;
            self.held.push_back(Held { taken, roots, spans, number });
        }
        // There is no room to wait for the parts of all of them: the older half goes.
        let middle = self.held.get(self.held.len() / 2);
        let arrived_ms = middle.map_or(u64::MAX, |it| it.taken.request.arrived_ms);
        let mut window = self.judging.window();
        window.is_complete_to(arrived_ms.saturating_add(in_ms(self.settle)));
        window.is_urgent = true;
        Ok(false)
    }
}

fn roots(traces: &TraceSet) -> Roots {
    let is_root = |kind: SpanKind| matches!(kind, SpanKind::Server | SpanKind::Consumer);
    let spans = traces.spans.iter();
    let spans = spans.filter(|it| it.parent_span_id.is_none() || is_root(it.kind) || is_read(*it));
    spans.map(|it| it.span_id).collect()
}

fn now_ms() -> u64 {
    in_ms(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}
