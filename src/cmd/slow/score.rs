//! Scores verdicts against injected faults, for reads and for requests of any service:
//! `raftlens slow DIR --score truth.json`.
//!
//! The ground truth is a JSON object `{"runs": [{"trace": "seed-1.otlp.jsonl", "causes":
//! ["deadline"]}]}`. Each run has a trace file in or below the directory, and the labels of its
//! injected causes, none for a clean run. A run with N injected causes is correct if they are the N
//! most frequent causes found, or are in their chains; a clean run is correct if no read was slow or
//! failed. A label that no verdict uses counts as missed.

use std::collections::BTreeMap;
use std::path::{Component, Path};
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail};
use raftlens_tracer::model::TraceSet;
use serde_json::{Value, json};

use crate::input::input_options::InputOptions;
use crate::input::read;
use crate::input::text_file;
use crate::output::{self, say};

/// Label of a clean run in the confusion matrix.
const NO_CAUSE: &str = "nothing";

/// One run of the ground truth.
struct ScoreRun<'a> {
    trace: &'a str,
    causes: Vec<&'a str>,
}

/// One cause that the analysis found.
pub(crate) struct FoundCause {
    pub(crate) label: String,
    /// The labels of its consequences. Some injected causes are made by a fault with another name.
    pub(crate) chain: Vec<String>,
}

impl FoundCause {
    pub(crate) fn new(label: String) -> FoundCause {
        FoundCause { label, chain: Vec::new() }
    }
}

#[derive(Default)]
struct Score {
    runs: usize,
    correct: usize,
    clean_runs: usize,
    clean_correct: usize,
    /// Confusion matrix: run counts by injected cause, then by cause found.
    matrix: BTreeMap<String, BTreeMap<String, usize>>,
}

/// Scores every run in `truth`. `causes_of` returns the causes found, most frequent first.
pub(crate) fn run(
    dir: &Path,
    truth: &Path,
    json: bool,
    options: &InputOptions,
    causes_of: impl Fn(&TraceSet) -> Vec<FoundCause>,
) -> Result<ExitCode> {
    let name = truth.display().to_string();
    let text = text_file::read(truth).with_context(|| format!("cannot open {name}"))?;
    let content: Value = serde_json::from_str(&text).with_context(|| name.clone())?;
    let runs = parse(&content).with_context(|| name)?;
    let mut score = Score::default();
    for run in &runs {
        let path = dir.join(run.trace);
        let found = causes_of(&read(&path.to_string_lossy(), options)?);
        score.add(run, &found);
    }
    if json {
        output::pretty_json(&score.as_json());
    } else {
        score.print();
    }
    Ok(ExitCode::SUCCESS)
}

fn parse(content: &Value) -> Result<Vec<ScoreRun<'_>>> {
    let Some(runs) = content.get("runs").and_then(Value::as_array) else {
        bail!("missing array `runs`: write truth.json with `raftlens sim --inject`");
    };
    runs.iter()
        .enumerate()
        .map(|(at, run)| parse_run(run).with_context(|| format!("run {at}")))
        .collect()
}

fn parse_run(run: &Value) -> Result<ScoreRun<'_>> {
    let trace = run.get("trace").and_then(Value::as_str).context("missing string `trace`")?;
    let stays = Path::new(trace).components().all(|part| matches!(part, Component::Normal(_)));
    if !stays || trace.is_empty() {
        bail!("`trace` is {trace}: expected a relative path inside the directory");
    }
    let causes = run.get("causes").and_then(Value::as_array).context("missing array `causes`")?;
    let name = |cause| Value::as_str(cause).context("a cause is not a string");
    Ok(ScoreRun { trace, causes: causes.iter().map(name).collect::<Result<_>>()? })
}

impl Score {
    fn add(&mut self, run: &ScoreRun<'_>, found: &[FoundCause]) {
        let names = |causes: &mut Vec<&str>| {
            causes.sort();
            causes.dedup();
            if causes.is_empty() { NO_CAUSE.to_owned() } else { causes.join("+") }
        };
        let mut injected = run.causes.clone();
        let injected_names = names(&mut injected);
        let many = injected.len().max(1);
        let leading = &found[..many.min(found.len())];
        let mut reported: Vec<&str> = Vec::new();
        for cause in leading {
            let mut matches = injected.clone();
            matches
                .retain(|label| cause.label == *label || cause.chain.iter().any(|it| it == label));
            if matches.is_empty() {
                matches.push(&cause.label);
            }
            reported.extend(matches);
        }
        let reported_names = names(&mut reported);
        let is_correct = usize::from(injected_names == reported_names);
        if injected.is_empty() {
            self.clean_runs += 1;
            self.clean_correct += is_correct;
        } else {
            self.runs += 1;
            self.correct += is_correct;
        }
        let row = self.matrix.entry(injected_names).or_default();
        *row.entry(reported_names).or_default() += 1;
    }

    fn as_json(&self) -> Value {
        json!({
            "runs": self.runs, "right": self.correct,
            "clean_runs": self.clean_runs, "clean_right": self.clean_correct,
            "matrix": self.matrix,
        })
    }

    fn print(&self) {
        say!("{} of {} runs with an injected fault are correct", self.correct, self.runs);
        say!("{} of {} clean runs are correct", self.clean_correct, self.clean_runs);
        for (injected, row) in &self.matrix {
            let cells: Vec<_> =
                row.iter().map(|(found, count)| format!("{found} {count}")).collect();
            say!("  injected {injected}: {}", cells.join(", "));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_is_correct_if_top_causes_match_injected_faults() {
        let mut score = Score::default();
        let run = |causes: &[&'static str]| ScoreRun { trace: "t", causes: causes.to_vec() };
        let mut add = |run: &ScoreRun<'_>, found: &[&str]| {
            score.add(
                run,
                &found.iter().map(|cause| FoundCause::new((*cause).to_owned())).collect::<Vec<_>>(),
            );
        };
        add(&run(&["engine"]), &["engine", "unknown"]);
        add(&run(&["engine"]), &["unknown", "engine"]);
        add(&run(&["head_of_line", "engine"]), &["engine", "head_of_line"]);
        add(&run(&["no such cause"]), &[]);
        add(&run(&[]), &[]);
        add(&run(&[]), &["engine"]);
        let expected = json!({
            "runs": 4, "right": 2, "clean_runs": 2, "clean_right": 1,
            "matrix": {
                "engine": {"engine": 1, "unknown": 1},
                "engine+head_of_line": {"engine+head_of_line": 1},
                "no such cause": {"nothing": 1},
                "nothing": {"nothing": 1, "engine": 1},
            },
        });
        assert_eq!(score.as_json(), expected);
    }

    #[test]
    fn a_cause_in_the_chain_is_accepted() {
        let found = [FoundCause { label: "disk_sync".into(), chain: vec!["leader_change".into()] }];
        let mut score = Score::default();
        for cause in ["disk_sync", "leader_change", "deadline"] {
            score.add(&ScoreRun { trace: "t", causes: vec![cause] }, &found);
        }
        assert_eq!((score.runs, score.correct), (3, 2));
    }

    #[test]
    fn malformed_ground_truth_is_rejected() {
        let wrong = [
            json!([]),
            json!({"runs": 3}),
            json!({"runs": [{"causes": []}]}),
            json!({"runs": [{"trace": "a"}]}),
            json!({"runs": [{"trace": "a", "causes": [1]}]}),
            json!({"runs": [{"trace": "../a", "causes": []}]}),
            json!({"runs": [{"trace": "/a", "causes": []}]}),
            json!({"runs": [{"trace": "", "causes": []}]}),
        ];
        for content in wrong {
            assert!(parse(&content).is_err(), "{content}");
        }
    }
}
