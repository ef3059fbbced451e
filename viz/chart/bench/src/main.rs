//! Measures the one-line chart against tracing-chrome, which writes its JSON to nowhere. Each case is a child process,
//! and needs Linux.
//!
//! `cargo run --release --manifest-path viz/chart/bench/Cargo.toml [-- --quick]`

mod full_load;
mod service;

use std::any::Any;
use std::path::Path;
use std::process::Command;

use raftlens_chart::Options;
use tracing_subscriber::prelude::*;

const ROUNDS: usize = 5;

/// Installs a tracer by its name, and returns its guard.
fn install(tracer: &str, path: &Path) -> Box<dyn Any> {
    match tracer {
        "chart" => Box::new(raftlens_chart::chart(path)),
        "exact chart" => Box::new(Options::default().exact_counts().chart(path)),
        "tracing-chrome" => {
            let builder = tracing_chrome::ChromeLayerBuilder::new().writer(std::io::sink());
            let (layer, guard) = builder.build();
            tracing::subscriber::set_global_default(tracing_subscriber::registry().with(layer))
                .unwrap();
            Box::new(guard)
        }
        _ => Box::new(()),
    }
}

/// Returns the command that runs this program as a child.
fn child(arguments: &[&str]) -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(arguments);
    command
}

fn numbers(text: &str) -> Vec<f64> {
    text.split_whitespace().map(|word| word.parse().unwrap()).collect()
}

/// Returns one figure of all runs, in ascending order.
fn column(runs: &[Vec<f64>], column: usize) -> Vec<f64> {
    let mut values = Vec::from_iter(runs.iter().map(|run| run[column]));
    values.sort_by(f64::total_cmp);
    values
}

fn main() {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    match Vec::from_iter(arguments.iter().map(String::as_str))[..] {
        ["full-load", tracer, spans, threads] => {
            full_load::run(tracer, spans.parse().unwrap(), threads.parse().unwrap());
        }
        ["service", tracer] => service::run(tracer),
        _ => {
            let is_quick = arguments.iter().any(|it| it == "--quick");
            full_load::compare(if is_quick { 100_000 } else { 1_000_000 });
            service::compare(if is_quick { 1 } else { 5 });
        }
    }
}
