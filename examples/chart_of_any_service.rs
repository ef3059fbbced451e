//! Draws the `tracing` spans of any program as `flow.svg` and `flow.dot`, in the current directory.
//!
//! `cargo run --example chart_of_any_service`

use raftlens_graph::{DrawOptions, FlowGraph, Format, draw};
use raftlens_record::recorder::FlightRecorder;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let recorder = FlightRecorder::builder().build();
    recorder.keep_all_for(std::time::Duration::MAX);
    tracing::subscriber::set_global_default(recorder.clone())?;

    // Your program, sync or async.
    tracing::info_span!("checkout").in_scope(|| tracing::info_span!("pay").in_scope(|| {}));

    let graph = FlowGraph::call_flow(&recorder.kept(), &Default::default())?;
    for (file, format) in [("flow.svg", Format::Svg), ("flow.dot", Format::Dot)] {
        std::fs::write(file, draw(&graph, &DrawOptions { format, ..Default::default() })?)?;
    }
    Ok(())
}
