//! Explains a trace file or a log in any supported format, and draws its call flow.
//!
//! `cargo run --example explain_file -- out/traces.otlp.jsonl flow.svg`

#![allow(clippy::print_stdout)]

use std::fs::File;
use std::io::BufReader;

use raftlens_tracer::explain::{Explainer, Settings};
use raftlens_tracer::redact::Redaction;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    let [path, chart] = &arguments[..] else { return Err("usage: explain_file INPUT SVG".into()) };
    // `format::stream` reads a larger file in batches.
    let mut traces = raftlens_tracer::format::read(BufReader::new(File::open(path)?))?.traces;
    Redaction::SECRETS.apply(&mut traces);

    let graph = raftlens_viz::FlowGraph::from_trace(&traces, &Default::default())?;
    std::fs::write(chart, raftlens_viz::draw(&graph, &Default::default())?)?;

    let mut explainer = Explainer::new(Settings::default());
    explainer.add(traces);
    let report = explainer.finish().report();
    for budget in &report.budgets {
        println!("{:?}: {}, of which {} slow", budget.population, budget.requests, budget.slow);
        for row in budget.top(5) {
            println!("{:>10.1} ms  {}", row.time_ns as f64 / 1e6, row.name);
        }
    }
    for finding in &report.findings {
        println!("{}", finding.headline);
    }
    Ok(())
}
