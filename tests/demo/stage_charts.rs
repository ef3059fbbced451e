//! The demo's six charts must be those of the recipes in `docs/read-path.md`, with today's `core/src`.
//!
//! The demo has no source, so it embeds their words. `make manual-charts` writes that file again.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, LazyLock};

use raftlens_tracer::model::TraceSet;
use raftlens_viz::from_source::SourceModel;
use raftlens_viz::internal::recipe::{self, Recipe};
use raftlens_viz::{CallFlow, CallFlowOptions, DrawOptions, FlowGraph, Format, SpanSource, draw};
use serde_json::{Value, json};

use crate::program;
use crate::shared_run::demo;

const EMBEDDED: &str = "src/cmd/demo/stage_charts.json";

pub(crate) static CORE: LazyLock<Arc<SourceModel>> =
    LazyLock::new(|| Arc::new(SourceModel::read(&["core/src".into()]).unwrap()));

pub(crate) static DEMO_SPANS: LazyLock<TraceSet> = LazyLock::new(|| {
    let spans = fs::read(demo().folder.path().join("out/traces.otlp.jsonl")).unwrap();
    raftlens_tracer::format::read(&spans[..]).unwrap().traces
});

/// Returns the name, the recipe and the chart of each stage, for the spans of the demo.
pub(crate) fn from_source() -> Vec<(String, Recipe, FlowGraph)> {
    let mut charts = Vec::new();
    for block in recipe::blocks(&fs::read_to_string("docs/read-path.md").unwrap()) {
        let recipe = Recipe::parse(&block.text).unwrap();
        let mut options = CallFlowOptions::default();
        (options.title, options.spans.root) = (recipe.title.clone(), recipe.root.clone());
        options.edits = recipe.edits();
        options.source = Some(SpanSource::new(Arc::clone(&CORE), &recipe.options()));

        let image = block.image.unwrap().path;
        let name = Path::new(&image).file_stem().unwrap().to_string_lossy().into_owned();
        charts.push((
            name,
            recipe,
            CallFlow::of_program(&DEMO_SPANS, None, &options).unwrap().graph,
        ));
    }
    charts
}

/// Returns the visible labels in a DOT text, in their order.
fn labels(dot: &str) -> Vec<&str> {
    dot.split(" label=\"").skip(2).filter_map(|rest| rest.split('"').next()).collect()
}

#[test]
fn the_demo_draws_the_recipes_of_the_manual() {
    let charts = from_source();
    assert_eq!(charts.len(), 6);

    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        let stored = charts.iter().map(|(name, recipe, graph)| {
            let (edits, words) = (recipe.edits(), &graph.annotations.words);
            json!({ "name": name, "title": recipe.title, "root": recipe.root, "edits": edits, "words": words })
        });
        let text = serde_json::to_string_pretty(&Vec::from_iter(stored)).unwrap();
        return fs::write(EMBEDDED, text + "\n").unwrap();
    }

    for (name, _, graph) in charts {
        let options = DrawOptions { format: Format::Dot, ..DrawOptions::default() };
        let expected = draw(&graph, &options).unwrap();
        let out = demo().folder.path().join("out");
        let drawn = fs::read_to_string(out.join(&name).with_extension("dot")).unwrap();

        assert_eq!(graph.warnings(), [] as [&str; 0], "{name}");
        assert!(labels(&drawn).len() > 10, "{drawn}");
        assert_eq!(labels(&drawn), labels(&expected), "{name}: run `make manual-charts`");
        assert!(!labels(&drawn).iter().any(|label| label.contains("rules.holds")), "{name}");

        let picture = fs::read_to_string(out.join(&name).with_extension("svg")).unwrap();
        assert!(picture.contains("href=\"./read_path.svg\""), "{name} lacks the overview");
    }
}

#[cfg(unix)]
#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_charts_of_the_manual_match_the_store_long_test() {
    // The recipes name `../core/src` and `../out`.
    let folder = tempfile::tempdir().unwrap();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let copied = Command::new("cp").arg("-R").arg(root.join("docs")).arg(folder.path()).status();
    assert!(copied.unwrap().success());
    std::os::unix::fs::symlink(root.join("core"), folder.path().join("core")).unwrap();
    std::os::unix::fs::symlink(demo().folder.path().join("out"), folder.path().join("out"))
        .unwrap();

    let output =
        program::command(folder.path()).args(["check", "docs", "--json"]).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(output.status.success(), "`make manual-charts` draws them again: {report:#}");

    let recipes = report["recipes"].as_array().unwrap();
    assert!(recipes.len() >= 7 && recipes.iter().all(|recipe| recipe["picture"].is_string()));
}
