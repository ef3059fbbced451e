//! The chart of spans: golden files of small trees, what a chart says, and the properties of seeded programs.

mod cases;
mod columns;
mod facts;
mod golden;
mod library;
mod loops;
mod oracle;
mod page;
mod programs;
mod samples;
mod siblings;
mod subject;

use raftlens_graph::internal::{ContextTree, Limits, Scope};
use raftlens_graph::{FlowGraph, Options};
use raftlens_model::internal::assemble::Assembly;

use programs::{Program, check, check_layout, check_node_limits};

#[test]
fn solid_paths_happened_and_callees_stand_in_their_order() {
    for seed in 0..12 {
        let program = Program::new(seed);
        let graph = FlowGraph::call_flow(&program.traces(), &Options::default()).unwrap();

        assert!(check(&program, &graph, seed).len() > 2, "seed {seed}");
        check_layout(&graph, seed);
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn no_figure_depends_on_the_node_limit_long_test() {
    for seed in 0..12 {
        let program = Program::new(seed);
        let traces = program.traces();
        let mut tree = ContextTree::default();
        let scope = Scope::new(&traces, &Options::default(), |_| true).unwrap();
        tree.add(&Assembly::new(&traces), &scope);
        check_node_limits(&program, seed, |max_nodes| {
            tree.chart(&Limits { max_nodes, ..Limits::default() }, &|_| ()).unwrap().graph
        });
    }
}
