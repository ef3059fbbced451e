//! Reads saved metrics that are not lines of text: a result of Prometheus, or a panel of Grafana.

use raftlens_formats::internal::format::{Builder, Chunk, Reader, SkipCounts};
use raftlens_model::TraceSet;
use raftlens_model::internal::fault::{Fault, Parsed};

use super::panel_table;
use crate::readers::Samples;

/// Reader for saved metrics. A target's series may be anywhere, so it needs the whole input.
pub(crate) enum SavedMetrics {
    Response,
    Console,
    Panel,
}

impl Reader for SavedMetrics {
    fn advance(&mut self, chunk: Chunk<'_>, _: &mut Builder, _: usize) -> (usize, Parsed<()>) {
        (0, Err(Fault::cut(chunk.bytes.len())))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        let mut samples = Samples::default();
        match self {
            SavedMetrics::Response => samples
                .add_responses(rest.bytes, None)
                .map_err(|error| Fault::invalid(0, error.to_string()))?,
            SavedMetrics::Panel => {
                let text = String::from_utf8_lossy(rest.bytes);
                panel_table::read(&text, &mut samples, &mut builder.notices);
            }
            SavedMetrics::Console => {
                let skipped = samples.add_console(&String::from_utf8_lossy(rest.bytes));
                builder.notices.add_skipped(SkipCounts { skipped, ..SkipCounts::default() });
            }
        }

        let mut traces = TraceSet::default();
        samples.finish(None, &mut traces);
        builder.append(traces);
        Ok(())
    }
}
