//! Reports simulation results as text and JSON.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use raftlens_analysis::internal::results::figures::count;
use raftlens_store_sim::Violation;
use serde_json::{Value, json};

use super::search::SearchResults;
use super::{labels, proof};

/// A violation with its artifacts.
#[derive(Debug)]
pub(crate) struct Explained {
    pub(crate) seed: u64,
    pub(crate) violation: Violation,
    /// The command that replays it.
    pub(crate) replay: String,
    /// The shortest reproducing script, if one was found.
    pub(crate) script: Option<String>,
    /// The command that draws its trace; `None` if nothing was recorded.
    pub(crate) draw: Option<String>,
    pub(crate) written: Vec<PathBuf>,
}

impl Explained {
    /// Formats the violation, the operations that prove it, and next steps.
    pub(crate) fn text(&self) -> String {
        let violation = &self.violation;
        let mut out = String::new();
        let (name, at) = (violation.invariant.as_str(), labels::seconds(violation.at_ns));
        // Writing to a string cannot fail.
        let _ = writeln!(out, "violation of {name}, seed {}, found at {at}", self.seed);
        if let Some(proof) = proof::proof(&violation.operations) {
            let _ = writeln!(out, "  {}", proof.lines().join(" "));
        }
        if !violation.operations.is_empty() {
            let _ =
                writeln!(out, "  {:>12}  {:>12}  {:>9}  operation", "called", "returned", "client");
        }
        let mut operations = violation.operations.clone();
        operations.sort_by_key(|op| op.invoked_ns);
        for op in &operations {
            let returned = op.returned_ns.map_or_else(|| "-".to_owned(), labels::seconds);
            let client = usize::try_from(op.client).ok().filter(|client| *client < 1_000_000);
            let (called, what) = (labels::seconds(op.invoked_ns), labels::op(op));
            let client = client.map_or_else(|| "-".to_owned(), |client| client.to_string());
            let _ = writeln!(out, "  {called:>12}  {returned:>12}  {client:>9}  {what}");
        }
        let _ = writeln!(out, "  why:    {}", violation.words);
        let _ = writeln!(out, "  replay: {}", self.replay);
        let _ = writeln!(out, "  draw:   {}", self.draw.as_deref().unwrap_or("-"));
        for path in &self.written {
            let _ = writeln!(out, "  wrote   {}", path.display());
        }
        if let Some(script) = &self.script {
            let _ = writeln!(out, "  as a script:");
            let lines = script.lines().take(SCRIPT_LINES_MAX);
            lines.for_each(|line| out.push_str(&format!("    {line}\n")));
            if script.lines().count() > SCRIPT_LINES_MAX {
                let _ = writeln!(out, "    ...");
            }
        }
        out
    }

    fn json(&self) -> Value {
        let operations: Vec<Value> = self
            .violation
            .operations
            .iter()
            .map(|op| {
                json!({
                    "client": op.client,
                    "key": labels::text(&op.key),
                    "kind": if op.is_write() { "write" } else { "read" },
                    "value": op.value().map(labels::text),
                    "invoked_ns": op.invoked_ns,
                    "returned_ns": op.returned_ns,
                })
            })
            .collect();
        json!({
            "seed": self.seed,
            "invariant": self.violation.invariant.as_str(),
            "at_ns": self.violation.at_ns,
            "words": self.violation.words,
            "operations": operations,
            "replay": self.replay,
            "script": self.script,
            "draw": self.draw,
            "written": self.written,
        })
    }
}

/// Maximum number of script lines printed; the file has all of them.
const SCRIPT_LINES_MAX: usize = 60;

/// Number of rarest situations listed.
const SITUATIONS_MAX: usize = 5;

/// Formats the statistics of all seeds.
pub(crate) fn text(found: &SearchResults, took: Duration) -> String {
    let simulated_s = found.simulated_ns as f64 / 1e9;
    let times = simulated_s / took.as_secs_f64().max(1e-9);
    let mut out = String::new();
    let _ = writeln!(
        out,
        "{}, {:.1} s simulated in {:.1} s: {times:.0} times real time",
        count(found.seeds, "seed"),
        simulated_s,
        took.as_secs_f64()
    );
    let _ =
        writeln!(out, "{}, {}", count(found.events, "event"), count(found.elections, "election"));
    let _ = writeln!(out, "operations: {}", counts(&found.operations));
    let _ = writeln!(out, "faults: {}", counts(&found.faults));
    let rare = found.situations.iter().take(SITUATIONS_MAX);
    let rare: Vec<String> = rare.map(|(what, runs)| format!("{what} ({runs})")).collect();
    let kinds = count(found.situations.len(), "kind");
    let _ = writeln!(out, "situations: {kinds}; rarest, with run counts: {}", rare.join("; "));
    if found.violated.is_empty() {
        let _ = writeln!(out, "no violation");
    } else {
        let seeds: Vec<String> = found.violated.keys().take(20).map(u64::to_string).collect();
        let more = if found.violated.len() > 20 { ", ..." } else { "" };
        let _ = writeln!(
            out,
            "{} of {} violated an invariant: {}{more}",
            found.violated.len(),
            count(found.seeds, "seed"),
            seeds.join(", ")
        );
    }
    out
}

fn counts(counts: &BTreeMap<&'static str, u64>) -> String {
    let each: Vec<String> = counts.iter().map(|(name, count)| format!("{name} {count}")).collect();
    if each.is_empty() { "none".to_owned() } else { each.join(", ") }
}

/// The statistics and violations as JSON.
pub(crate) fn json(found: &SearchResults, explained: &[Explained], took: Duration) -> Value {
    let simulated_s = found.simulated_ns as f64 / 1e9;
    json!({
        "seeds": found.seeds,
        "simulated_s": simulated_s,
        "took_s": took.as_secs_f64(),
        "times_real_time": simulated_s / took.as_secs_f64().max(1e-9),
        "events": found.events,
        "elections": found.elections,
        "operations": found.operations,
        "faults": found.faults,
        "situations": found.situations.iter().map(|(what, runs)| (what.to_string(), runs)).collect::<BTreeMap<_, _>>(),
        "violated": found.violated.keys().collect::<Vec<_>>(),
        "violations": explained.iter().map(Explained::json).collect::<Vec<_>>(),
    })
}
