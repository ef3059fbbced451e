//! The ClickHouse implementation of backend-side counting.

pub(super) mod conditions;
mod contrast;
mod count;

use std::collections::HashSet;
use std::ops::Range;

use raftlens_analysis::Options;
use raftlens_model::{TraceId, TraceSet};
use raftlens_services::census::MatchCounts;

use super::analysis::{Counter, analyse, explain_traces, promote_orphans};
use super::predicates::LabelledPredicate;
use super::thresholds::{SlowThreshold, slow, thresholds};
use super::{Asked, Cell, PreliminaryResult};
use crate::clickhouse::durations::Durations;
use crate::clickhouse::source::{Fetched, Source};
use crate::clickhouse::statement::Database;
use crate::clickhouse::survey::Survey;
use crate::clickhouse::{ClickHouseError, ClickHouseQuery, now_ns};

/// Maximum number of operations with their own threshold.
const OPERATIONS_MAX: usize = 500;
/// Number of slow requests fetched when the sample has too few.
const SLOW_FETCHED: usize = 300;

/// Number of time windows they are drawn from, sized to hold `SLOW_SPARE` times as many.
const SLOW_PARTS: u64 = 12;
const SLOW_SPARE: usize = 2;

pub(super) fn run(
    database: &dyn Database,
    query: &ClickHouseQuery,
    settings: &Options,
    on_preliminary: &mut dyn FnMut(PreliminaryResult<'_>),
) -> Result<Asked, ClickHouseError> {
    let mut source = Source::open(database, query, now_ns())?;
    let Fetched { mut traces, of } = source.fetch()?;
    if of.is_some() {
        promote_orphans(&mut traces);
    }
    let mut explained = explain_traces(settings, traces);
    // Raft reads have their own analysis, which the backend cannot count.
    let sampled_from = of.as_ref().map(Survey::requests);
    let Some(survey) = of.filter(|_| explained.reads.count() == 0) else {
        explained.explain_few();
        let result = Asked::from_fetched(explained);
        return Ok(Asked {
            requests: sampled_from.unwrap_or(result.requests),
            is_counted: sampled_from.is_none(),
            caveats: source.caveats.take(),
            ..result
        });
    };
    let mut thresholds = thresholds(&survey.operations, OPERATIONS_MAX, settings.threshold_ns);
    if settings.threshold_ns.is_some() {
        count::count_slow(&source, &mut thresholds)?;
    }
    let cells = cells(&survey);
    let counter = ClickHouse { source, survey, thresholds };
    let result = analyse(&counter, explained, settings, on_preliminary)?;
    Ok(Asked { cells, caveats: counter.source.caveats.take(), ..result })
}

fn cells(survey: &Survey) -> Vec<Cell> {
    let slot_ns = Survey::slot_ns(&survey.period_ns);
    let slot_cells = |(slot, durations): (u64, &Durations)| {
        let start_ns = survey.period_ns.start + slot * slot_ns;
        let cell = |(took_ns, requests)| Cell { start_ns, took_ns, requests };
        durations.each().map(cell).collect::<Vec<_>>()
    };
    (0..).zip(&survey.slots).flat_map(slot_cells).collect()
}

struct ClickHouse<'a> {
    source: Source<'a>,
    survey: Survey,
    thresholds: Vec<SlowThreshold>,
}

impl Counter for ClickHouse<'_> {
    type Error = ClickHouseError;

    fn requests(&self) -> u64 {
        self.survey.requests()
    }

    fn failed(&self) -> Result<u64, ClickHouseError> {
        Ok(self.survey.operations.iter().map(|operation| operation.failed).sum())
    }

    fn period_ns(&self) -> Range<u64> {
        self.survey.period_ns.clone()
    }

    fn thresholds(&self) -> &[SlowThreshold] {
        &self.thresholds
    }

    fn fetch_slow(&self, known: &HashSet<TraceId>) -> Result<TraceSet, ClickHouseError> {
        let ClickHouse { source, survey, thresholds } = self;
        let (is_slow, all_slow) = (conditions::is_slow(thresholds), slow(thresholds));
        // A few windows contain enough slow requests, unless they all arrived in one burst.
        let wanted =
            survey.requests() as f64 / all_slow as f64 * (SLOW_FETCHED * SLOW_SPARE) as f64;
        let parts = survey.windows(wanted as u64, SLOW_PARTS);
        let mut more = source.requests_in(&parts, Some(&is_slow), SLOW_FETCHED)?;
        if more.len() < SLOW_FETCHED / SLOW_SPARE && parts != [source.period_ns.clone()] {
            let whole = [source.period_ns.clone()];
            more = source.requests_in(&whole, Some(&is_slow), SLOW_FETCHED)?;
        }
        more.retain(|request| request.id().is_none_or(|id| !known.contains(&id)));
        source.traces_of(&more)
    }

    fn contrast(&self) -> Result<Vec<LabelledPredicate>, ClickHouseError> {
        contrast::contrast(&self.source, &self.survey, &self.thresholds)
    }

    fn count(
        &self,
        predicates: &[&LabelledPredicate],
    ) -> Result<Vec<MatchCounts>, ClickHouseError> {
        count::count(&self.source, &self.thresholds, predicates)
    }
}
