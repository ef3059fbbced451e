//! A map of a generated program has an edge for each call and each use of a field, and for nothing else.

use super::programs::{FIELDS, Used};
use super::*;

/// Returns a draft or a recipe as a map, with some fields and sometimes a second root.
fn random_map(rng: &mut SmallRng, model: &SourceModel, source: &str) -> CallFlowOptions {
    let mut recipe = CallFlowOptions { style: Style::Map, ..random_recipe(rng, model) };
    if rng.random_bool(0.3) && !recipe.hide.contains(&"f2".to_owned()) {
        recipe.other_roots.push("f2".to_owned());
    }

    if !recipe.show.is_empty() {
        let is_reached = |field: &usize| reaches(source, 0, Used::Field(*field), &|_| true);
        let fields = (0..FIELDS).filter(is_reached).filter(|_| rng.random_bool(0.7));
        recipe.show.extend(fields.map(|field| format!("S.g{field}")));
    }
    recipe
}

/// Whether the text of a function has a use, or that of a callee which `passes` accepts.
fn reaches(source: &str, function: usize, used: Used, passes: &dyn Fn(usize) -> bool) -> bool {
    let body = source.lines().nth(function).unwrap().split_once('{').unwrap().1;
    let has = |used: Used| match used {
        Used::Function(callee) => body.contains(&format!("f{callee}(")),
        Used::Field(field) => {
            [format!("s.g{field}"), format!("S {{ g{field}")].iter().any(|code| body.contains(code))
        }
    };

    let mut callees = (function + 1..FUNCTIONS).filter(|callee| has(Used::Function(*callee)));
    has(used) || callees.any(|callee| passes(callee) && reaches(source, callee, used, passes))
}

fn used(identity: &str) -> Used {
    match identity.starts_with("S.") {
        true => Used::Field(number(identity, 'g')),
        false => Used::Function(number(identity, 'f')),
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_map_has_every_use_in_an_execution_and_no_edge_without_a_place_long_test() {
    let (mut calls, mut fields) = (0, 0);
    for seed in 0..SEEDS {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let (program, source) = Program::with_fields(rng);
        let model = model(&source);

        for _ in 0..RECIPES_PER_PROGRAM {
            let recipe = random_map(rng, &model, &source);
            let map = model.call_flow(&recipe).unwrap().graph;
            let context = format!("seed {seed}\n{source}\n{recipe:?}");

            let nodes: BTreeSet<Used> = names(&map).into_iter().map(used).collect();
            assert_eq!(nodes.len(), map.node_count(), "{context}");
            let end = |id| used(&map.node(id).identity);
            let edges = map.edges().filter(|(.., edge)| edge.via.as_deref() != Some("value"));
            let edges: BTreeSet<(Used, Used)> =
                edges.map(|(_, from, to, _)| (end(from), end(to))).collect();

            let is_hidden = |function: usize| recipe.hide.contains(&format!("f{function}"));
            for (from, to) in &edges {
                let Used::Function(from) = *from else { panic!("a field has an edge: {context}") };
                assert!(reaches(&source, from, *to, &is_hidden), "f{from} -> {to:?}: {context}");
            }

            for _ in 0..EXECUTIONS_PER_CHART {
                let inputs: Inputs =
                    (1..=program.variables).filter(|_| rng.random_bool(0.5)).collect();
                let mut execution = Execution {
                    program: &program,
                    inputs: &inputs,
                    treatment: &|_, _| Treatment::Drawn,
                    calls: Vec::new(),
                    uses: BTreeSet::new(),
                };
                execution.run(0);

                let uses = execution.uses.into_iter().map(|(from, to)| (Used::Function(from), to));
                for edge in uses.filter(|(from, to)| nodes.contains(from) && nodes.contains(to)) {
                    assert!(edges.contains(&edge), "{edge:?} is missing: {context}");
                    *if matches!(edge.1, Used::Field(_)) { &mut fields } else { &mut calls } += 1;
                }
            }
        }
    }
    assert!(calls > 5_000 && fields > 1_000, "{calls} calls and {fields} fields");
}
