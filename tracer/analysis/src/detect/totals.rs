//! Everything that the detectors found, before it is ranked.

use raftlens_model::TraceSet;
use raftlens_model::redact::Redaction;

use crate::detect::extensions;
use crate::detect::paths::path_totals::PathTotals;
use crate::detect::store::read_totals::ReadTotals;
use crate::prepare::clocks::Clocks;
use crate::prepare::window::open_traces::Overflow;
use crate::stats::regression_gate::WorseThan;

/// The totals and findings of the detectors, before they are ranked.
#[derive(Debug)]
pub struct Totals {
    /// The number of spans received.
    pub spans: u64,
    /// The number of duplicate spans among them, which exporters send when they retry an
    /// unacknowledged batch. Each span is analyzed once.
    pub sent_again: u64,
    /// The aggregates over all reads.
    pub reads: ReadTotals,
    /// The aggregates over the writes in traces and store logs, which are judged like reads.
    pub writes: ReadTotals,
    /// The critical paths of all requests. Excludes the work of stores if the input has reads.
    pub paths: PathTotals,
    /// The clock skew between nodes.
    pub clocks: Clocks,
    /// The counts of late spans, truncated traces and dropped spans.
    pub unfit: Overflow,
    /// The number of reads whose batch leader was missing or too far away in the stream.
    pub missing_batch_leaders: u64,
    /// The entire input, if it fit in the window.
    pub whole: Option<TraceSet>,
}

impl Totals {
    /// If there are too few requests to compare, takes the slowest one's steps as the findings.
    pub fn explain_few(&mut self) {
        extensions::services().explain_few(&mut self.paths, self.whole.as_ref());
    }

    /// Compares the requests with the baseline `baseline`, and includes what changed in the
    /// [report](Self::report). Raft reads keep the thresholds that they were judged by.
    pub fn compare_with(&mut self, baseline: &Totals) {
        self.reads.baseline = baseline.reads.to_baseline();
        self.writes.baseline = baseline.writes.to_baseline();
        self.paths.compare_with(&baseline.paths);
    }

    /// Tests whether latency or error rate regressed from the baseline `baseline`. `tolerance` is
    /// the fraction by which latency may rise, such as 0.1.
    pub fn worse_than(&self, baseline: &Totals, tolerance: f64) -> WorseThan {
        let mut found = WorseThan::default();
        self.reads.compare(&baseline.reads, tolerance, &mut found);
        self.writes.compare(&baseline.writes, tolerance, &mut found);
        self.paths.compare(&baseline.paths, tolerance, &mut found);
        found.sorted()
    }

    /// Redacts the findings and the retained spans. Use it if the spans could not be redacted
    /// before the analysis, because a database counted requests by their attribute values.
    pub fn redact(&mut self, redaction: Redaction) {
        self.paths.redact(redaction);
        self.whole.iter_mut().for_each(|traces| redaction.apply(traces));
    }
}
