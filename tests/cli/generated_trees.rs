//! The properties of the chart of spans hold with the shares of an analysis too.

#[path = "../../viz/graph/tests/drawing/spans/programs.rs"]
pub(crate) mod programs;

use programs::{Program, check_node_limits};
use raftlens_tracer::analysis::{Analysis, Options};
use raftlens_viz::{CallFlow, CallFlowOptions};

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn solid_paths_happened_and_no_figure_depends_on_the_node_limit_long_test() {
    for seed in 0..24 {
        let program = Program::new(seed);
        let analysis = Analysis::from_traces(program.traces(), &Options::default());

        check_node_limits(&program, seed, |max_nodes| {
            let mut options = CallFlowOptions::default();
            options.max_nodes = max_nodes;
            CallFlow::from_spans(&analysis, analysis.traces().unwrap(), &[], &options)
                .unwrap()
                .graph
        });
    }
}
