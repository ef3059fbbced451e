//! The steps of the analysis that a backend needs, which analyzes a sample and counts the rest in its
//! database. No output may use them, and they may change in any release.

use raftlens_model::TraceSet;

use crate::analysis::options::{Options, UNBOUNDED_WINDOW};
use crate::analysis::pipeline::Pipeline;
use crate::detect::totals::Totals;

/// Runs all stages but the last on spans that are in memory; see `Analysis::from_totals`.
pub fn detect(batches: Vec<TraceSet>, options: &Options) -> Totals {
    let mut pipeline =
        Pipeline::new(&Options { window_bytes: UNBOUNDED_WINDOW, ..options.clone() });
    for batch in batches {
        pipeline.add(batch);
    }
    pipeline.finish()
}
