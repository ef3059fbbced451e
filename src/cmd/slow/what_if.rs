//! `slow --what-if`: the changes that a replay answers, as a table, as JSON and as a map.

use std::path::Path;

use anyhow::Result;
use raftlens_analysis::internal::attribution::WhatIf;
use raftlens_analysis::internal::show::document::{Align, Document, Table};
use raftlens_tracer::analysis::{Analysis, Options, Population, Retain};
use raftlens_viz::{CallFlow, CallFlowOptions, Heat};
use serde_json::{Value, json};

use super::json::with_times;
use crate::cmd::replay_input::{self, predict, read_scenario};
use crate::input::{self, input_options::InputOptions};
use crate::output::picture::PictureArgs;
use raftlens_replay::{Change, Expected, NoReplay, Outcome, Prediction, Replay};

/// A value of `--what-if`.
#[derive(Clone, Debug)]
pub(super) enum WhatIfArg {
    Replayed(Change),
    /// A wait or an operation, whose recorded times change by arithmetic.
    Subtracted(WhatIf),
}

impl WhatIfArg {
    pub(super) fn parse(text: &str) -> Result<WhatIfArg, String> {
        match Change::parse(text).map_err(|error| error.to_string())? {
            Some(change) => Ok(WhatIfArg::Replayed(change)),
            None => text.parse().map(WhatIfArg::Subtracted).map_err(|error| format!("{error}")),
        }
    }

    pub(super) fn is_replayed(&self) -> bool {
        matches!(self, WhatIfArg::Replayed(_))
    }

    fn replayed(&self) -> Option<Change> {
        match self {
            WhatIfArg::Replayed(change) => Some(change.clone()),
            WhatIfArg::Subtracted(_) => None,
        }
    }

    /// An operation of a service may have the name of a cause, so this has both kinds.
    pub(super) fn subtracted(&self) -> Option<WhatIf> {
        match self {
            WhatIfArg::Replayed(change) => change.text.parse().ok(),
            WhatIfArg::Subtracted(what_if) => Some(what_if.clone()),
        }
    }
}

/// The answer to the changes that need a replay.
pub(super) struct Answer {
    replay: Result<Replay, NoReplay>,
    /// The wait with the most time, which arithmetic can still change.
    largest_wait: Option<&'static str>,
}

impl Answer {
    /// Replays the `inputs` of an analysis. Returns `None` if no change needs that.
    pub(super) fn of(
        args: &[WhatIfArg],
        analysis: &Analysis,
        inputs: &[String],
        options: &InputOptions,
        draws: bool,
    ) -> Result<Option<Answer>> {
        let is_operation = |change: &Change| {
            let mut outcomes = analysis.breakdown().requests.what_if.iter();
            outcomes.any(|it| it.with > 0 && change.text.parse().as_ref() == Ok(&it.what_if))
        };
        let changes = args.iter().filter_map(WhatIfArg::replayed);
        let changes = Vec::from_iter(changes.filter(|change| !is_operation(change)));
        if changes.is_empty() {
            return Ok(None);
        }

        let reads = analysis.report().budget(Population::Reads);
        let is_selected = analysis.options().since.or(analysis.options().until).is_some();
        let period_ns = reads.and_then(|it| it.period_ns.clone()).filter(|_| is_selected);
        let period_ns = period_ns.map_or(0..u64::MAX, |it| it.start..it.end.saturating_add(1));

        let cause = analysis.report().first_finding().and_then(|finding| finding.cause);
        let expected = Expected { cause, threshold_ns: analysis.options().threshold_ns };
        let replay = match reads.map(|_| read_scenario(inputs, period_ns, options)).transpose()? {
            Some(Ok(scenario)) => match predict(&scenario, expected, &changes, draws) {
                Ok(replay) => Ok(replay),
                Err(error) => Err(replay_input::refusal(error)?),
            },
            Some(Err(reason)) => Err(reason),
            None => Err(NoReplay::NoReads),
        };
        let rows = reads.iter().flat_map(|budget| &budget.rows);
        let waits = rows.filter_map(|row| Some((row.time_ns, row.wait_state?.as_str())));
        Ok(Some(Answer { replay, largest_wait: waits.max().map(|(_, name)| name) }))
    }

    /// Returns why there is no prediction, for all changes or for each of some.
    pub(super) fn refusals(&self) -> Vec<String> {
        let replay = match &self.replay {
            Ok(replay) => replay,
            Err(reason) => {
                let advice = self.largest_wait.map(|name| {
                    format!(". --what-if '{name}=-50%' still subtracts from the recorded times")
                });
                return vec![format!("no prediction: {reason}{}", advice.unwrap_or_default())];
            }
        };

        let refusal = |it: &Prediction| {
            Some(format!("no prediction for {}: {}", it.change.text, it.run.as_ref().err()?))
        };
        replay.predictions.iter().filter_map(refusal).collect()
    }

    pub(super) fn render(&self, document: &mut Document) {
        if let Ok(replay) = &self.replay {
            let aligns = std::iter::once(Align::Left).chain(std::iter::repeat(Align::Right));
            let mut table = Table::new(Replay::COLUMNS.into_iter().zip(aligns));
            for row in replay.rows() {
                table.row(row);
            }
            document
                .blank()
                .heading("what if (the recording, replayed in the simulator):")
                .table(table);
        }

        for refusal in self.refusals() {
            document.blank().paragraph(refusal);
        }
    }

    /// Adds its predictions to the JSON of a report.
    pub(super) fn add_to(&self, report: &mut Value) {
        let figures = |it: &Outcome| {
            let counts = json!({ "reads": it.times.count(), "lease_reads": it.by_lease, "failed": it.failed });
            with_times(counts, &it.times)
        };

        let replay = self.replay.as_ref().ok();
        report["replay"] = json!({
            "recording": replay.map(|it| figures(&it.recorded)),
            "unchanged": replay.map(|it| figures(&it.unchanged.outcome)),
            "refusals": self.refusals(),
        });

        let Some((replay, list)) = replay.zip(report["what_if"].as_array_mut()) else { return };
        list.extend(replay.changed().map(|(what, after)| {
            let before = &replay.unchanged.outcome;
            json!({
                "what": what,
                "method": "replay",
                "with": after.times.count(),
                "before": figures(before),
                "after": figures(after),
            })
        }));
    }

    /// Draws the map of the unchanged replay beside that of the first change. Returns whether there is such a change.
    pub(super) fn draw(&self, path: &Path, options: &InputOptions) -> Result<bool> {
        let runs = self.replay.as_ref().ok().and_then(|replay| {
            let mut predictions = replay.predictions.iter();
            let (change, after) =
                predictions.find_map(|it| Some((&it.change, it.run.as_ref().ok()?)))?;
            Some((change, [replay.unchanged.spans.as_ref()?, after.spans.as_ref()?]))
        });
        let Some((change, files)) = runs else { return Ok(false) };

        let [before, after] =
            files.map(|file| input::read(&file.path().to_string_lossy(), options));
        let (before, after) = (before?, after?);
        let mut analysis = Options::default();
        analysis.retain = Retain::Chart;
        let later = Analysis::from_traces(after.clone(), &analysis);

        let mut chart = CallFlowOptions::default();
        chart.title = Some(format!("The replay, before and after {}", change.text));
        let graph = CallFlow::of_two_runs([&before, &after], &later, None, &chart)?.graph;
        PictureArgs::to(&path.to_string_lossy()).write(&graph, Heat::None, None)?;
        Ok(true)
    }
}
