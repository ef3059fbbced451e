//! `raftlens draw --source`: a call-flow chart, the plain call graph, or the parts of a source.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::ValueEnum;
use raftlens_callgraph::internal::recipe::Recipe;
use raftlens_tracer::model::TraceSet;
use raftlens_viz::from_source::{CallFlowError, Collapsed};
use raftlens_viz::{FlowGraph, SpanSource};

use super::StyleArg;
use super::{DrawArgs, HeatArg, recipes, write_chart};
use crate::cmd::Usage;
use crate::cmd::source_charts::published::is_editor_link;
use crate::cmd::source_charts::{Loader, choice_name, paths, source_fit};
use crate::input::input_options::InputOptions;
use crate::output::picture::LayoutArg;
use crate::output::{self, note};

pub(super) use crate::cmd::source_charts::parts::PartArg;

/// The values of `--notes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum NotesArg {
    /// No comments.
    Off,
    /// The first sentence of the doc comment, or else of the comment above the call.
    Short,
    /// The first paragraph of both, and the fields of every record.
    Full,
}

pub(super) fn draw(args: &DrawArgs, input_options: &InputOptions) -> Result<ExitCode> {
    let recipe = recipe_of_source(args)?;
    let mut loader = Loader::new(input_options, args.verbose);
    if let Some(path) = &args.save_recipe {
        return recipes::save(args, &mut loader, recipe, path).map(|()| ExitCode::SUCCESS);
    }

    let model = loader.model(&recipe)?;
    for root in &args.root {
        if let roots @ [first, second, ..] = &Vec::from_iter(model.definitions(root))[..] {
            note!(
                "--root matches {} functions; to choose one, add its type or module, as in {first} or {second}",
                roots.len()
            );
        }
    }

    if args.outline {
        recipes::print_outline(args, &mut loader, &recipe)?;
    } else if let Some(by) = args.by.filter(|_| args.json) {
        loader.report(None);
        output::json(serde_json::to_string_pretty(&model.graph().parts(by.kind(args.depth)))?);
    } else {
        let mut graph = if recipe.is_call_flow() {
            call_flow(&mut loader, &recipe)?
        } else {
            loader.overview(&recipe)?
        };
        loader.add_times(&recipe, &mut graph)?;
        if recipe.source_url.as_deref().is_some_and(is_editor_link) {
            make_paths_absolute(&mut graph);
        }
        return write_chart(args, &graph);
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the recipe of a command without an input.
fn recipe_of_source(args: &DrawArgs) -> Result<Recipe> {
    let trace_only_options = [
        ("--trace-id", args.trace_id.is_some()),
        ("--service", !args.service.is_empty()),
        ("--no-times", args.no_times),
        ("--all-roots", args.all_roots),
        ("--heat", args.heat.is_some_and(|heat| heat != HeatArg::None) && args.trace.is_none()),
    ];
    if let Some((option, _)) = trace_only_options.iter().find(|(_, is_given)| *is_given) {
        bail!(Usage(format!(
            "{option}: source code has no measurements; pass a trace as the input"
        )));
    }
    if args.by.is_some() && args.trace.is_some() {
        bail!(Usage(
            "--trace: latencies apply to functions, so it cannot be combined with --by".to_owned()
        ));
    }
    if args.no_guards && args.style == Some(StyleArg::Map) {
        bail!(Usage("--no-guards has no effect on a structure chart, which draws none".to_owned()));
    }
    if args.indented && args.style == Some(StyleArg::Map) {
        bail!(Usage("--indented has no effect on a structure chart, which is no tree".to_owned()));
    }

    let recipe = recipe(args);
    if !recipe.is_call_flow() {
        reject_chart_options(args, if args.all_calls { "--all-calls" } else { "a whole source" })?;
    }
    Ok(recipe)
}

fn make_paths_absolute(graph: &mut FlowGraph) {
    for id in Vec::from_iter(graph.nodes().map(|(id, _)| id)) {
        if let Some(file) = &mut graph.node_mut(id).file {
            *file = paths::real(Path::new(file)).to_string_lossy().into_owned();
        }
    }
}

/// Reads the source that gives the chart of the inputs its words, if there is one.
pub(super) fn span_source(
    args: &DrawArgs,
    traces: Option<&TraceSet>,
    input_options: &InputOptions,
) -> Result<Option<SpanSource>> {
    if let Some(reason) = traces.and_then(|traces| source_fit::mismatch(traces, &args.source)) {
        note!("warning: no span can be placed in the source: {reason}");
    }
    Loader::new(input_options, args.verbose).span_source(&recipe(args))
}

/// Fails on an option that applies only to the calls in a source.
pub(super) fn reject_code_options(args: &DrawArgs) -> Result<()> {
    let code_only_options = [("--by", args.by.is_some()), ("--no-guards", args.no_guards)];
    if let Some((option, _)) = code_only_options.iter().find(|(_, is_given)| *is_given) {
        bail!(Usage(format!(
            "{option} draws the calls in the source, and not those of a trace; to add its times, pass it with --trace"
        )));
    }
    Ok(())
}

/// Saves the command for a chart of spans as a recipe, and draws that.
pub(super) fn save_recipe_of_spans(
    args: &DrawArgs,
    input_options: &InputOptions,
    path: &Path,
) -> Result<ExitCode> {
    let recipe = recipe_of_inputs(args, "--save-recipe")?;
    recipes::save(args, &mut Loader::new(input_options, args.verbose), recipe, path)?;
    Ok(ExitCode::SUCCESS)
}

/// Prints the call tree of the spans of the input as JSON.
pub(super) fn print_outline_of_spans(
    args: &DrawArgs,
    input_options: &InputOptions,
) -> Result<ExitCode> {
    let recipe = recipe_of_inputs(args, "--outline --json")?;
    Loader::new(input_options, args.verbose).print_outline_as_json(&recipe)?;
    Ok(ExitCode::SUCCESS)
}

/// Returns the recipe that draws what the command does. `option` is the one that needs it.
pub(super) fn recipe_of_inputs(args: &DrawArgs, option: &str) -> Result<Recipe> {
    if args.inputs().is_empty() && !args.source.is_empty() {
        return recipe_of_source(args);
    }

    let ([input], None, []) = (args.inputs(), &args.trace_id, &args.service[..]) else {
        bail!(Usage(format!(
            "{option}: a recipe draws one file or directory, without --trace-id and --service; \
             `raftlens convert` saves a selection"
        )));
    };
    reject_code_options(args)?;

    let mut recipe = recipe(args);
    recipe.trace = Some(input.clone());
    if !recipe.source.is_empty() {
        recipe.all_calls |= args.style == Some(StyleArg::Map);
        recipe.style = Some("spans".to_owned());
    }
    Ok(recipe)
}

/// Returns the options as a recipe.
pub(super) fn recipe(args: &DrawArgs) -> Recipe {
    let appearance = &args.picture.appearance;
    let mut recipe = Recipe::default();
    recipe.source.clone_from(&args.source);
    recipe.precise.clone_from(&args.precise);
    recipe.trace.clone_from(&args.trace);
    recipe.features.clone_from(&args.features.features);
    recipe.all_features = args.features.all_features;
    recipe.no_default_features = args.features.no_default_features;
    recipe.target_os = args.features.selected().target_os;

    recipe.root = args.root.first().cloned();
    recipe.other_roots = args.root.iter().skip(1).cloned().collect();
    recipe.style = args.style.and_then(choice_name);
    recipe.guards = args.no_guards.then_some(false);
    recipe.to.clone_from(&args.to);
    recipe.hide.clone_from(&args.hide);
    recipe.expand.clone_from(&args.expand);
    recipe.show = args.show.iter().map(|name| name.trim().to_owned()).collect();
    recipe.depth = args.depth;
    recipe.max_nodes = args.max_nodes;
    recipe.all_calls = args.all_calls;
    recipe.by = args.by.and_then(choice_name);

    recipe.title.clone_from(&appearance.title);
    recipe.source_url.clone_from(&appearance.source_url);
    recipe.comments = args.notes.and_then(choice_name);
    recipe.heat = args.heat.and_then(choice_name);
    recipe.direction = appearance.direction.and_then(choice_name);
    recipe.layout =
        choice_name(appearance.layout).filter(|_| appearance.layout != LayoutArg::default());
    recipe.times = args.no_times.then_some(false);
    recipe.indented = args.indented;
    recipe.all_roots = args.all_roots;
    recipe.width = args.width;
    recipe.aspect = appearance.aspect;
    recipe
}

fn call_flow(loader: &mut Loader<'_>, recipe: &Recipe) -> Result<FlowGraph> {
    let options = loader.options(recipe)?;
    let chart = loader.model(recipe)?.call_flow(&options);
    loader.report(chart.as_ref().ok().and_then(|chart| match (&options.root, &options.to) {
        _ if chart.collapsed != Collapsed::default() => {
            Some(format!("not drawn: {} (see --outline, --show and --expand)", chart.collapsed))
        }
        _ if chart.graph.edge_count() > 0 => None,
        (None, Some(to)) => Some(format!("found no caller of {to}")),
        (root, _) => Some(format!("found no call in {}", root.as_deref().unwrap_or_default())),
    }));

    match chart {
        Err(error @ CallFlowError::UnresolvedPath { .. }) if recipe.precise.is_none() => {
            bail!(
                "{error}; run `rust-analyzer scip .` and add --precise index.scip to resolve calls with the compiler's types"
            )
        }
        chart => Ok(chart?.graph),
    }
}

/// Fails if an option of call-flow charts is given for `drawn`, which would ignore it.
pub(super) fn reject_chart_options(args: &DrawArgs, drawn: &str) -> Result<()> {
    let options = [
        ("--notes", args.notes.is_some()),
        ("--show", !args.show.is_empty()),
        ("--style", args.style.is_some()),
        ("--no-guards", args.no_guards),
        ("--outline", args.outline),
        ("--width", args.width.is_some()),
        ("--indented", args.indented),
        ("--hide", !args.hide.is_empty()),
        ("--expand", !args.expand.is_empty()),
    ];
    match options.iter().find(|(_, is_given)| *is_given) {
        Some((option, _)) => {
            bail!(Usage(format!("{option} applies to a chart of --root or --to, not to {drawn}")))
        }
        None => Ok(()),
    }
}
