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
    /// The lock also makes one analysis wait for another.
    latest: Mutex<Latest>,
}

/// The data for the whole range.
struct Latest {
    json: String,
    /// When its analysis ended; `None` if the input does not change.
    analyzed_at: Option<Instant>,
    /// When the page was opened, if the start of its range is relative to the present.
    moves_since: Option<Instant>,
}

impl Latest {
    /// Replaces the data if it is stale. `analyze` gets the time by which the range has moved.
    fn refresh(
        &mut self,
        now: impl Fn() -> Instant,
        analyze: impl FnOnce(Duration) -> Result<String>,
    ) -> Result<()> {
        if self.analyzed_at.is_none_or(|at| now().duration_since(at) < FRESH) {
            return Ok(());
        }

        let moved = self.moves_since.map(|opened| now().duration_since(opened));
        self.json = analyze(moved.unwrap_or_default())?;

        // It is fresh from its end, so the pages that have waited for it share it.
        self.analyzed_at = Some(now());
        Ok(())
    }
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
        let latest = Latest {
            json: first.json(),
            analyzed_at: is_live.then(Instant::now),
            moves_since: is_relative.then(Instant::now),
        };
        MetricsSource { title, inputs: inputs.to_vec(), options, latest: Mutex::new(latest) }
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

        latest.refresh(Instant::now, |moved| {
            let mut options = self.options.clone();
            if let Some(Moment::At(ns)) = &mut options.since {
                *ns = ns.saturating_add(u64::try_from(moved.as_nanos()).unwrap_or(0));
            }
            self.analyze(&options, true)
        })?;
        Ok(latest.json.clone())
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

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn a_live_range_moves_and_pages_share_a_slow_analysis() {
        let opened = Instant::now();
        let clock = Cell::new(opened + Duration::from_secs(20));
        let mut latest =
            Latest { json: String::new(), analyzed_at: Some(opened), moves_since: Some(opened) };

        let slow_analysis = |moved: Duration| {
            clock.set(clock.get() + 2 * FRESH);
            Ok(format!("moved by {moved:?}"))
        };
        for _page in 0..3 {
            latest.refresh(|| clock.get(), slow_analysis).unwrap();
        }
        assert_eq!(latest.json, "moved by 20s");
    }
}
