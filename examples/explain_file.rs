//! Explains a trace file or a log in any supported format, and draws its call flow.
//!
//! `cargo run --example explain_file -- out/traces.otlp.jsonl flow.svg`
//!
//! In a package of your own, it needs:
//!
//! ```sh
//! cargo add --git REPOSITORY raftlens-tracer
//! cargo add --git REPOSITORY raftlens-viz
//! ```

#![allow(clippy::print_stdout)]

use raftlens_tracer::analysis::{Options, analyze};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    let [input, chart] = &arguments[..] else { return Err("usage: explain_file INPUT SVG".into()) };

    let analysis = analyze([input], &Options::default())?;
    println!("{analysis}");
    std::fs::write(chart, raftlens_viz::call_flow(&analysis)?)?;
    Ok(())
}
