//! Every execution of a generated program is a path through its chart, whatever the recipe.

mod maps;
mod picks;
mod programs;
mod reader;

use std::collections::{BTreeMap, BTreeSet};

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use programs::{Execution, FUNCTIONS, Inputs, Program, Treatment};
use reader::{Reader, number};

const SEEDS: u64 = 150;
const RECIPES_PER_PROGRAM: usize = 4;
const EXECUTIONS_PER_CHART: usize = 12;

fn some_names(rng: &mut SmallRng, probability: f64) -> Vec<String> {
    (1..FUNCTIONS)
        .filter(|_| rng.random_bool(probability))
        .map(|index| format!("f{index}"))
        .collect()
}

/// Returns a draft, or a recipe that shows, hides and groups functions of the draft.
fn random_recipe(rng: &mut SmallRng, model: &SourceModel) -> CallFlowOptions {
    let mut recipe = CallFlowOptions {
        notes: Notes::Off,
        max_nodes: rng.random_range(3..40),
        ..options("f0", "")
    };
    let draft = model.call_flow(&recipe).unwrap().graph;
    let reached =
        |names: Vec<String>| names.into_iter().filter(|name| draft.find_identity(name).is_some());

    if rng.random_bool(0.75) {
        recipe.show = reached(some_names(rng, 0.4)).collect();
    }
    if !recipe.show.is_empty() {
        recipe.hide = some_names(rng, 0.3);
        let visible = recipe.show.iter().filter(|name| !recipe.hide.contains(name));
        let grouped: Vec<String> = visible.filter(|_| rng.random_bool(0.5)).cloned().collect();
        recipe.groups = BTreeMap::from([("Group".to_owned(), grouped)]);
    }
    recipe
}

/// Returns what the chart claims to do with the calls from one function to another.
fn treatment(
    chart: &FlowGraph,
    recipe: &CallFlowOptions,
) -> impl Fn(usize, usize) -> Treatment + use<> {
    let function = |id| number(&chart.node(id).identity, 'f');
    let drawn: BTreeSet<usize> = chart.nodes().map(|(id, _)| function(id)).collect();
    let passed: BTreeSet<usize> =
        chart.annotations.via.values().flatten().map(|name| number(name, 'f')).collect();

    // A recipe draws every call among its functions; a draft may leave a caller's callee out.
    let pairs: BTreeSet<_> =
        chart.edges().map(|(_, from, to, _)| (function(from), function(to))).collect();
    let is_draft = recipe.show.is_empty();
    move |caller, callee| match callee {
        _ if is_draft && !pairs.contains(&(caller, callee)) => Treatment::Omitted,
        _ if drawn.contains(&callee) => Treatment::Drawn,
        _ if passed.contains(&callee) => Treatment::Hidden,
        _ => Treatment::Omitted,
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn every_execution_is_a_path_through_the_chart_long_test() {
    let (mut executions, mut rejected) = (0, 0);
    for seed in 0..SEEDS {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let program = Program::new(rng);
        let model = model(&program.source());

        for _ in 0..RECIPES_PER_PROGRAM {
            let recipe = random_recipe(rng, &model);
            let chart = model.call_flow(&recipe).unwrap().graph;
            let treatment = treatment(&chart, &recipe);
            let frames = Vec::from_iter(chart.nodes().map(|(id, _)| own_frames(&chart, id)));

            for _ in 0..EXECUTIONS_PER_CHART {
                let inputs: Inputs =
                    (1..=program.variables).filter(|_| rng.random_bool(0.5)).collect();
                let mut execution = Execution {
                    program: &program,
                    inputs: &inputs,
                    treatment: &treatment,
                    calls: Vec::new(),
                    uses: BTreeSet::new(),
                };
                execution.run(0);

                let accepts = |calls| {
                    Reader { chart: &chart, frames: &frames, inputs: &inputs, calls }.accepts()
                };
                assert!(
                    accepts(&execution.calls),
                    "seed {seed}: {:?} with {inputs:?}\n{}{recipe:?}\n{:#?}",
                    execution.calls,
                    program.source(),
                    chart
                        .nodes()
                        .map(|(_, node)| format!(
                            "{} {:?} {:?}",
                            node.identity, node.note, node.owner
                        ))
                        .collect::<Vec<_>>()
                );

                // The reader must also be able to refuse: a chart that allowed any order would pass.
                let mut swapped = execution.calls.clone();
                if let Some(index) = swapped.windows(2).position(|pair| pair[0] != pair[1]) {
                    swapped.swap(index, index + 1);
                    executions += 1;
                    rejected += usize::from(!accepts(&swapped));
                }
            }
        }
    }
    assert!(executions > 1_000 && rejected * 100 >= executions * 99, "{rejected} of {executions}");
}
