//! The data of the page for time series, which is analyzed again for a selected period or as time passes.

use std::ops::Range;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use raftlens_tracer::analysis::{Moment, Options};
use raftlens_viz::page::MetricsPage;

use crate::input;

/// Live data is reused for this long, so that several open pages do not multiply the queries.
const FRESH: Duration = Duration::from_secs(4);

/// The inputs of the page, and its latest data for the whole range.
pub(crate) struct MetricsSource {
    title: String,
    inputs: Vec<String>,
    options: Options,
    is_live: bool,
    /// When the page was opened, if the start of its range is relative to the present.
    moves_since: Option<Instant>,
    /// The lock also makes one analysis wait for another.
    latest: Mutex<(Instant, String)>,
}

impl MetricsSource {
    /// `first` is the page of `inputs` with `options`, whose start `is_relative` to the present or not.
    pub(super) fn new(
        title: String,
        inputs: &[String],
        options: Options,
        is_live: bool,
        is_relative: bool,
        first: &MetricsPage,
    ) -> MetricsSource {
        let latest = Mutex::new((Instant::now(), first.json()));
        let moves_since = is_relative.then(Instant::now);
        MetricsSource { title, inputs: inputs.to_vec(), options, is_live, moves_since, latest }
    }

    /// Returns the JSON for a period in milliseconds since the Unix epoch, or for the whole range.
    pub(super) fn json(&self, period_ms: Option<Range<u64>>) -> Result<String> {
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(period_ms) = period_ms {
            let moment = |ms: u64| Some(Moment::At(ms.saturating_mul(1_000_000)));
            let mut options = self.options.clone();
            (options.since, options.until, options.at) =
                (moment(period_ms.start), moment(period_ms.end), None);
            return self.analyze(&options, false);
        }

        if self.is_live && latest.0.elapsed() >= FRESH {
            // A range that is given by its length moves with the present.
            let mut options = self.options.clone();
            if let (Some(Moment::At(ns)), Some(opened)) = (options.since, self.moves_since) {
                let moved_ns = u64::try_from(opened.elapsed().as_nanos()).unwrap_or(0);
                options.since = Some(Moment::At(ns.saturating_add(moved_ns)));
            }

            // It is fresh from its end, so the pages that have waited for it share it.
            let json = self.analyze(&options, true)?;
            *latest = (Instant::now(), json);
        }
        Ok(latest.1.clone())
    }

    fn analyze(&self, options: &Options, is_live: bool) -> Result<String> {
        // The HTTP client has a runtime of its own, which must not be within the server's.
        let analyzed = std::thread::scope(|scope| {
            scope.spawn(|| input::analyze(&self.inputs, options)).join()
        });
        let analysis = analyzed.map_err(|_| anyhow!("the analysis failed; see the terminal"))??;
        Ok(MetricsPage::new(&self.title, &analysis, is_live).json())
    }
}
