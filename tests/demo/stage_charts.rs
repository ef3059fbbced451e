//! The charts in `dot/` and those of the demo must be what their recipes draw from today's `core/src`.
//!
//! The program has no source, so it embeds their words. `make manual-charts` writes that file again.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, LazyLock};

use raftlens_callgraph::internal::recipe::Recipe;
use raftlens_test_support::snapshot::assert_snapshot;
use raftlens_tracer::model::TraceSet;
use raftlens_viz::from_source::SourceModel;
use raftlens_viz::{CallFlow, CallFlowOptions, DrawOptions, FlowGraph, Format, draw};
use serde_json::{Value, json};

use crate::program;
use crate::shared_run::{copy_demo_output, demo};

const EMBEDDED: &str = "src/input/generated_charts.json";

pub(crate) static CORE: LazyLock<Arc<SourceModel>> =
    LazyLock::new(|| Arc::new(SourceModel::read(&["core/src".into()]).unwrap()));

pub(crate) static DEMO_SPANS: LazyLock<TraceSet> =
    LazyLock::new(|| read_spans(&demo().folder.path().join("out/traces.otlp.jsonl")));

/// The scripts in `dot/` whose runs some recipes draw.
const SCRIPTS: [&str; 2] = ["apply", "lease"];

fn read_spans(path: &Path) -> TraceSet {
    raftlens_tracer::format::read(&fs::read(path).unwrap()[..]).unwrap().traces
}

fn run_script(script: &str, out: &Path) {
    program::succeed(program::command(".").args(["sim", "--script", script, "-o"]).arg(out));
}

pub(crate) fn script_spans(script: &str) -> TraceSet {
    let folder = tempfile::tempdir().unwrap();
    run_script(script, folder.path());
    read_spans(&folder.path().join("script.otlp.jsonl"))
}

/// Returns the recipes that draw a recorded run. The one of the log writer needs only the source.
fn recipe_files() -> Vec<PathBuf> {
    let files = fs::read_dir("dot").unwrap().map(|entry| entry.unwrap().path());
    let mut recipes =
        Vec::from_iter(files.filter(|path| path.extension().is_some_and(|it| it == "toml")));
    recipes.retain(|path| !path.ends_with("log_writer.toml"));
    recipes.sort();
    recipes
}

/// Whether a recipe draws the run of the demo, and not that of a script.
fn is_of_demo(recipe: &Recipe) -> bool {
    recipe.trace.as_deref() == Some("../out/traces.otlp.jsonl")
}

/// Returns the name, the recipe and the chart of each recipe in `dot/`.
pub(crate) fn from_source() -> &'static [(String, Recipe, FlowGraph)] {
    static CHARTS: LazyLock<Vec<(String, Recipe, FlowGraph)>> = LazyLock::new(draw_recipes);
    &CHARTS
}

fn draw_recipes() -> Vec<(String, Recipe, FlowGraph)> {
    let mut charts = Vec::new();
    for path in recipe_files() {
        let recipe = Recipe::parse(&fs::read_to_string(&path).unwrap()).unwrap();
        let mut options = CallFlowOptions::default();
        (options.title, options.spans.root) = (recipe.title.clone(), recipe.root.clone());
        options.edits = recipe.edits();
        options.source = Some(Arc::clone(&CORE).span_source(&recipe.options()));

        let script = SCRIPTS.iter().find(|name| recipe.trace.iter().any(|it| it.contains(*name)));
        let own_spans = script.map(|name| script_spans(&format!("dot/{name}.sim")));
        let spans = own_spans.as_ref().unwrap_or_else(|| &DEMO_SPANS);
        let graph = CallFlow::of_program(spans, None, &options).unwrap().graph;

        let stem = path.file_stem().unwrap().to_string_lossy();
        let (_number, name) = stem.split_once('_').unwrap();
        charts.push((name.to_owned(), recipe, graph));
    }
    charts
}

/// Returns the visible labels in a DOT text, in their order.
fn labels(dot: &str) -> Vec<&str> {
    dot.split(" label=\"").skip(2).filter_map(|rest| rest.split('"').next()).collect()
}

fn to_dot(graph: &FlowGraph) -> String {
    draw(graph, &DrawOptions { format: Format::Dot, ..DrawOptions::default() }).unwrap()
}

#[test]
fn the_program_embeds_the_words_of_the_recipes() {
    let stored = Vec::from_iter(from_source().iter().map(|(name, recipe, graph)| {
        let (edits, words) = (recipe.edits(), &graph.annotations.words);
        json!({ "name": name, "title": recipe.title, "root": recipe.root, "edits": edits, "words": words })
    }));
    assert_snapshot(EMBEDDED, &(serde_json::to_string_pretty(&stored).unwrap() + "\n"));
}

#[test]
fn the_demo_draws_the_recipes() {
    let charts = from_source();
    assert_eq!(charts.len(), 8);

    for (name, _, graph) in charts.iter().filter(|(_, recipe, _)| is_of_demo(recipe)) {
        let out = demo().folder.path().join("out");
        let drawn = fs::read_to_string(out.join(name).with_extension("dot")).unwrap();

        assert!(labels(&drawn).len() > 10, "{drawn}");
        assert_eq!(labels(&drawn), labels(&to_dot(graph)), "{name}: run `make manual-charts`");

        let picture = fs::read_to_string(out.join(name).with_extension("svg")).unwrap();
        assert!(picture.contains("href=\"./read_path.svg\""), "{name} lacks the overview");
    }
}

#[test]
fn each_dot_file_is_what_its_recipe_draws() {
    for (path, (name, _, graph)) in recipe_files().iter().zip(from_source()) {
        let stored = fs::read_to_string(path.with_extension("dot")).unwrap();

        assert_eq!(graph.warnings(), [] as [&str; 0], "{name}");
        assert_eq!(labels(&stored), labels(&to_dot(graph)), "{name}: run `make manual-charts`");
        assert!(!stored.contains("tooltip="), "{name} has the figures of one run");
        assert!(!labels(&stored).iter().any(|label| label.contains("rules.holds")), "{name}");
    }
}

#[cfg(unix)]
#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_pictures_of_all_recipes_match_the_store_long_test() {
    // The recipes name `../core/src` and `../out`.
    let folder = tempfile::tempdir().unwrap();
    let copied = Command::new("cp").args(["-R", "docs", "dot"]).arg(folder.path()).status();
    assert!(copied.unwrap().success());
    let core = Path::new(env!("CARGO_MANIFEST_DIR")).join("core");
    std::os::unix::fs::symlink(core, folder.path().join("core")).unwrap();
    copy_demo_output(&folder.path().join("out"));
    for name in SCRIPTS {
        run_script(&format!("dot/{name}.sim"), &folder.path().join("out").join(name));
    }

    let args = ["check", "docs", "dot", "--source", "core/src", "--json"];
    let output = program::command(folder.path()).args(args).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(output.status.success(), "`make manual-charts` draws them again: {report:#}");

    let recipes = report["recipes"].as_array().unwrap();
    assert!(recipes.len() >= 10 && recipes.iter().all(|recipe| recipe["picture"].is_string()));

    // The DOT file of a recipe is not checked as a hand-written one.
    assert_eq!(report["charts"].as_array().unwrap().len(), 1, "{report:#}");
}
