//! When the OTLP exporter of a simulated store would have sent its spans, and so what a crash loses.

/// The time between two exports, in nanoseconds: the default batch delay of our OTLP exporter
/// (`otel/environment.rs`), which `OTEL_BSP_SCHEDULE_DELAY` sets.
const PERIOD_NS: u64 = 1_000_000_000;

/// A full batch is exported at once: the default batch size of that exporter, in spans.
const BATCH_SPANS: usize = 512;

/// Store N exports N times this long after each whole second, modulo the period, in nanoseconds: store 1
/// at 382 ms, store 2 at 764 ms, store 3 at 146 ms. The golden section spreads any number of stores.
const PHASE_STEP_NS: u64 = 382_000_000;

/// The exporter of one store.
#[derive(Debug)]
pub(super) struct Exporter {
    /// The number of the batch that it is collecting. All earlier ones are sent.
    batch: u64,
    /// The number of spans in that batch.
    spans: usize,
    /// The time of the next periodic export, in nanoseconds.
    next_export_ns: u64,
}

impl Exporter {
    pub(super) fn new(store: u64) -> Exporter {
        let phase_ns = store.wrapping_mul(PHASE_STEP_NS) % PERIOD_NS;
        Exporter { batch: 0, spans: 0, next_export_ns: phase_ns }
    }

    /// Returns the number of the batch that is not sent by `now_ns`.
    pub(super) fn unsent_batch(&mut self, now_ns: u64) -> u64 {
        if now_ns >= self.next_export_ns {
            let periods = (now_ns - self.next_export_ns) / PERIOD_NS + 1;
            let elapsed_ns = periods.saturating_mul(PERIOD_NS);
            self.next_export_ns = self.next_export_ns.saturating_add(elapsed_ns);
            self.begin_batch();
        }
        self.batch
    }

    /// Takes a span that has ended, and returns the number of its batch. A function span takes no room,
    /// so that the level of a recording does not change which stages survive.
    pub(super) fn accept(&mut self, is_function: bool, now_ns: u64) -> u64 {
        let batch = self.unsent_batch(now_ns);
        self.spans += usize::from(!is_function);
        if self.spans == BATCH_SPANS {
            self.begin_batch();
        }
        batch
    }

    pub(super) fn begin_batch(&mut self) {
        self.batch += 1;
        self.spans = 0;
    }
}
