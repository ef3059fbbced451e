//! Builds the chart of a recipe, whether it comes from a file or from the options of `draw`.

mod call_graph;
pub(crate) mod outline;
pub(crate) mod page;
pub(crate) mod parts;
pub(crate) mod paths;
pub(crate) mod published;
pub(crate) mod source_fit;

use std::collections::HashMap;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow};
use clap::ValueEnum;
use raftlens_callgraph::internal::recipe::Recipe;
use raftlens_tracer::analysis::Retain;
use raftlens_tracer::model::TraceSet;
use raftlens_viz::from_source::{CallFlowOptions, Features, SourceModel};
use raftlens_viz::{CallFlow, CallFlowError, FlowGraph, SpanSource};

use crate::input::chart_spans::ChartSpans;
use crate::input::input_options::InputOptions;
use crate::input::logs::join;
use crate::input::{self, source};
use crate::output::input_names::source_name;
use crate::output::note;

/// A source's paths, SCIP index and features.
type SourceKey = (Vec<PathBuf>, Option<PathBuf>, Features);

/// Reads each source and each trace once, however many charts use it.
pub(crate) struct Loader<'a> {
    input_options: &'a InputOptions,
    models: HashMap<SourceKey, Arc<SourceModel>>,
    traces: HashMap<String, Rc<TraceSet>>,
    spans: HashMap<String, ChartSpans>,
    /// The sources that were read since the last report.
    unreported: Vec<Arc<SourceModel>>,
    verbose: bool,
}

impl<'a> Loader<'a> {
    pub(crate) fn new(input_options: &'a InputOptions, verbose: bool) -> Loader<'a> {
        Loader {
            input_options,
            models: HashMap::new(),
            traces: HashMap::new(),
            spans: HashMap::new(),
            unreported: Vec::new(),
            verbose,
        }
    }

    pub(crate) fn model(&mut self, recipe: &Recipe) -> Result<Arc<SourceModel>> {
        let key = (recipe.source.clone(), recipe.precise.clone(), recipe.selected_features());
        if let Some(known) = self.models.get(&key) {
            return Ok(Arc::clone(known));
        }

        let model =
            Arc::new(source::read_model(&recipe.source, recipe.precise.as_deref(), &key.2)?);
        self.models.insert(key, Arc::clone(&model));
        self.unreported.push(Arc::clone(&model));
        Ok(model)
    }

    /// Reports what could not be read of the sources so far, followed by `remark`.
    pub(crate) fn report(&mut self, mut remark: Option<String>) {
        for model in self.unreported.drain(..) {
            source::report(model.graph(), self.verbose, remark.take());
        }
    }

    fn trace(&mut self, name: &str) -> Result<Rc<TraceSet>> {
        if let Some(known) = self.traces.get(name) {
            return Ok(Rc::clone(known));
        }

        let traces = Rc::new(input::read(name, self.input_options)?);
        self.traces.insert(name.to_owned(), Rc::clone(&traces));
        Ok(traces)
    }

    /// Returns the source that gives a chart of spans its words, if the recipe has one.
    pub(crate) fn span_source(&mut self, recipe: &Recipe) -> Result<Option<SpanSource>> {
        if recipe.source.is_empty() {
            return Ok(None);
        }

        let model = self.model(recipe)?;
        self.report(None);
        Ok(Some(model.span_source(&recipe.options())))
    }

    /// Returns the chart of a recipe that draws spans.
    pub(crate) fn chart_of_spans(
        &mut self,
        recipe: &Recipe,
        source: Option<SpanSource>,
    ) -> Result<Result<FlowGraph, CallFlowError>> {
        let ChartSpans { traces, analysis } = self.spans(recipe)?;
        let flow = CallFlow::of_program(traces, analysis.as_ref(), &span_options(recipe, source));
        Ok(flow.map(|flow| flow.graph))
    }

    fn spans(&mut self, recipe: &Recipe) -> Result<&ChartSpans> {
        let name = recipe.trace.clone().unwrap_or_default();
        if !self.spans.contains_key(&name) {
            let mut traces = input::read(&name, self.input_options)?;
            join(&mut traces);
            let options = self.input_options.analysis(Retain::Requests);
            self.spans.insert(name.clone(), ChartSpans::new(traces, &options));
        }
        Ok(&self.spans[&name])
    }

    /// Reads the source and the spans of a recipe, and reports what is wrong with them.
    pub(crate) fn read_inputs(&mut self, recipe: &Recipe) -> Result<()> {
        if !recipe.source.is_empty() {
            self.model(recipe)?;
            self.report(None);
        }
        match &recipe.trace {
            Some(_) if recipe.is_of_spans() => self.spans(recipe).map(drop),
            Some(trace) => self.trace(trace).map(drop),
            None => Ok(()),
        }
    }

    /// Returns the recipe with the root that its trace implies, if it names none.
    fn with_root(&mut self, recipe: &Recipe) -> Result<Recipe> {
        let mut recipe = recipe.clone();
        if let (Some(trace), None, None) = (&recipe.trace, &recipe.root, &recipe.to) {
            let traces = self.trace(trace)?;
            recipe.root = Some(self.model(&recipe)?.longest_function(&traces).context(
                "--trace: no span is of a function of the source; name the function to start at with --root",
            )?);
        }
        Ok(recipe)
    }

    /// Returns the options of a recipe's call flow, with its default root and title.
    pub(crate) fn options(&mut self, recipe: &Recipe) -> Result<CallFlowOptions> {
        let recipe = self.with_root(recipe)?;
        let mut options = recipe.options();
        options.title = title(&recipe);
        Ok(options)
    }

    /// Returns the chart of a recipe that is no call flow: dependencies, or the plain call graph.
    pub(crate) fn overview(&mut self, recipe: &Recipe) -> Result<FlowGraph> {
        let (recipe, model) = (self.with_root(recipe)?, self.model(recipe)?);
        self.report(None);
        match parts::select_parts(&recipe, choice("by", &recipe.by)?, model.graph()) {
            Some((parts, title)) => Ok(parts::graph(&recipe, &parts, title)),
            None => call_graph::graph(&recipe, &model),
        }
    }

    /// Adds the times of the recipe's trace to its chart.
    pub(crate) fn add_times(&mut self, recipe: &Recipe, graph: &mut FlowGraph) -> Result<()> {
        let Some(trace) = recipe.trace.as_ref().filter(|_| !recipe.is_of_spans()) else {
            return Ok(());
        };

        let traces = self.trace(trace)?;
        let known = graph.warnings().len();
        let measured =
            self.model(recipe)?.add_times(graph, &traces).with_context(|| source_name(trace))?;

        graph.warnings()[known..].iter().for_each(|warning| note!("--trace: {warning}"));
        if measured == 0 {
            note!("--trace: no span is of a function in this chart, so it shows no latencies");
        }
        Ok(())
    }
}

fn span_options(recipe: &Recipe, source: Option<SpanSource>) -> raftlens_viz::CallFlowOptions {
    let mut options = raftlens_viz::CallFlowOptions::default();
    options.spans.root.clone_from(&recipe.root);
    options.title.clone_from(&recipe.title);
    (options.max_nodes, options.max_depth) = (recipe.max_nodes, recipe.depth);
    options.expand.clone_from(&recipe.expand);
    (options.edits, options.source) = (recipe.edits(), source);
    options.draws_calls = true;
    options
}

/// Returns the title of a chart. That of a part does not name the source, whose directory differs
/// between checkouts.
fn title(recipe: &Recipe) -> String {
    let roots = recipe.root.iter().chain(&recipe.other_roots).cloned();
    let roots = roots.reduce(|all, next| format!("{all}, {next}"));

    recipe.title.clone().unwrap_or_else(|| match (roots, &recipe.to) {
        (None, None) if recipe.is_of_spans() => "Call flow".to_owned(),
        (None, None) => source::short_name(&recipe.source),
        (Some(root), None) => root,
        (None, Some(to)) => format!("Callers of {to}"),
        (Some(root), Some(to)) => format!("From {root} to {to}"),
    })
}

/// Parses the value of a recipe's `key` as that of its option.
fn choice<T: ValueEnum>(key: &str, value: &Option<String>) -> Result<Option<T>> {
    let Some(value) = value else { return Ok(None) };
    T::from_str(value, true).map(Some).map_err(|_| {
        let known: Vec<String> =
            T::value_variants().iter().cloned().filter_map(choice_name).collect();
        anyhow!("`{key}` cannot be {value:?}; use one of: {}", known.join(", "))
    })
}

/// Returns the value of an option as it is typed.
pub(crate) fn choice_name(value: impl ValueEnum) -> Option<String> {
    value.to_possible_value().map(|value| value.get_name().to_owned())
}
