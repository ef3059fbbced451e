//! Grows the chart of a calling context tree until it fills a page.

use raftlens_model::TraceSet;
use raftlens_model::internal::assemble::Assembly;
use raftlens_render::internal::{DEFAULT_MAX_NODES, fits_page, is_legible};

use super::contexts::ContextTree;
use super::edits::{Edits, StepError, unused_hide};
use super::growth::{Form, Growth, Limits, TreeChart};
use super::source_words::SourceWords;
use super::steps::CallId;
use super::{Fold, names};
use crate::FlowGraph;
use crate::call_tree::select::largest;
use crate::collapse::CollapseOptions;
use crate::from_spans::{FromTraceError, Options, Scope};
use crate::span_source::SpanSource;

/// A chart that cannot have all calls gives up 1/N of those that would fit, if it gets clearer frames.
/// The title of a frame takes one row, and a frame has about three nodes.
const FRAME_COST_DIVISOR: usize = 4;
/// Maximum number of nodes of a first chart in columns. The documented charts have 9 to 24.
const MAX_FIRST_NODES: usize = 24;

impl FlowGraph {
    /// Builds the call flow of `traces`: the chart of `raftlens draw` for any program but a Raft store. It
    /// grows from the root spans for as long as it is legible on a page. A node is an operation below one
    /// caller, or code that several share.
    ///
    /// [`FlowGraph::from_trace`] has one node per operation instead, and so has this if `options` names
    /// its nodes.
    ///
    /// ```
    /// # mod raftlens_tracer { pub use raftlens_formats as format; }
    /// # use raftlens_graph as raftlens_viz;
    /// use raftlens_viz::{FlowGraph, draw};
    ///
    /// let log = "checkout:pay: close time.busy=9ms time.idle=0ns\n\
    ///            checkout: close time.busy=10ms time.idle=0ns\n";
    /// let traces = raftlens_tracer::format::read(log.as_bytes())?.traces;
    /// let graph = FlowGraph::call_flow(&traces, &Default::default())?;
    /// assert!(draw(&graph, &Default::default())?.contains("checkout: 1 run of 10.0 ms"));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if there are no spans, or `options` excludes all of them.
    pub fn call_flow(traces: &TraceSet, options: &Options) -> Result<FlowGraph, FromTraceError> {
        // Named nodes are operations, whoever calls them.
        if options.boxes.is_some() {
            return FlowGraph::from_trace(traces, options);
        }

        ContextTree::of(traces, None, options)?.default_chart(options)
    }

    /// Like [`call_flow`](Self::call_flow), with words from the program's source: types as clusters, doc
    /// comments as notes, the condition of a call that only some callers make, and the queue of a hand-off.
    /// It adds no call. [`warnings`](crate::Flowchart::warnings) counts the spans that the source has no place for.
    ///
    /// `raftlens_viz::from_source` has an example.
    ///
    /// # Errors
    /// Fails if there are no spans, or `options` excludes all of them.
    pub fn call_flow_with_source(
        traces: &TraceSet,
        source: &SpanSource,
        options: &Options,
    ) -> Result<FlowGraph, FromTraceError> {
        ContextTree::of(traces, Some(source), options)?.default_chart(options)
    }
}

impl ContextTree {
    fn of(
        traces: &TraceSet,
        source: Option<&SpanSource>,
        options: &Options,
    ) -> Result<ContextTree, FromTraceError> {
        let traces = &*options.redaction.applied_to(traces);
        let mut tree = ContextTree::new(&options.hide);
        tree.set_source(source.cloned());

        // With a source, the functions between the steps to show have their conditions.
        if source.is_none() {
            tree.set_shown(&Edits::default().with_steps_of(options));
        }
        tree.add(&Assembly::new(traces), &Scope::new(traces, options, |_| true)?);
        Ok(tree)
    }

    /// Builds the chart of [`FlowGraph::call_flow`].
    ///
    /// # Errors
    /// Fails if the tree has no span.
    pub fn default_chart(&self, options: &Options) -> Result<FlowGraph, FromTraceError> {
        let set_title = |chart: &mut TreeChart| {
            if !options.title.is_empty() {
                chart.graph.title.clone_from(&options.title);
            }
        };

        let limits = Limits { edits: Edits::default().with_steps_of(options), ..Limits::default() };
        match self.chart(&limits, &set_title) {
            Ok(chart) if chart.graph.node_count() > 0 => Ok(chart.graph),
            Err(StepError::Unknown { name, near }) => {
                Err(FromTraceError::StepNotFound { name, near })
            }
            _ => Err(FromTraceError::Empty),
        }
    }

    /// Builds the chart with one node for each operation.
    fn folded_chart(
        &self,
        limits: &Limits,
        describe: &dyn Fn(&mut TreeChart),
    ) -> Result<TreeChart, StepError> {
        let is_named =
            |name: &str| (0..self.node_count()).any(|id| names::is_context(self, id, name));
        if let Some(name) = limits.edits.named_steps().find(|name| !is_named(name)) {
            return Err(StepError::Unknown {
                name: name.clone(),
                near: names::similar(self.operations(), name),
            });
        }

        let Fold { mut graph, nodes } = self.fold_alone();
        limits.edits.annotate(&mut graph, &|node, name| {
            nodes.iter().any(|(id, own)| *own == node && names::is_step(self, *id, name))
        });
        if graph.title.is_empty() {
            graph.title = "Calls by operation".to_owned();
        }
        graph.annotations.width = None;
        graph.annotations.warnings.extend(self.unused_hide().map(|name| unused_hide(name)));

        let full_node_count = graph.node_count();
        let mut chart = TreeChart {
            graph,
            nodes: nodes.into_iter().collect(),
            roots: Vec::new(),
            other_roots: 0,
            workers: 0,
            full_node_count,
            state_count: 0,
        };
        let calls = self.drawn_calls(&chart, &SourceWords::new(self, &limits.edits));
        describe(&mut chart);

        let max_nodes = limits.max_nodes.unwrap_or(DEFAULT_MAX_NODES);
        chart.graph = chart.graph.collapsed(&CollapseOptions {
            max_nodes,
            max_depth: limits.max_depth,
            expand: limits.expand.clone(),
        })?;
        chart.graph.annotations.calls = Some(Box::new(calls));
        Ok(chart)
    }

    /// Builds the largest chart within `limits`. `describe` adds what takes room beside the nodes.
    ///
    /// # Errors
    /// Fails if a name of a step matches nothing.
    pub fn chart(
        &self,
        limits: &Limits,
        describe: &dyn Fn(&mut TreeChart),
    ) -> Result<TreeChart, StepError> {
        if limits.edits.is_folded {
            return self.folded_chart(limits, describe);
        }

        // What is expanded is added to the chart that would be drawn without it.
        let unexpanded = Limits { expand: Vec::new(), ..limits.clone() };
        let words = SourceWords::new(self, &limits.edits);
        let mut growth = Growth::new(self, &unexpanded, &words)?;
        let build = |growth: &Growth<'_>, form: Form| {
            let mut chart = growth.chart(form);
            describe(&mut chart);
            chart
        };

        let fits = |growth: &Growth<'_>, form: Form| is_within(limits, &build(growth, form));
        let dense = if limits.edits.is_indented || limits.max_nodes.is_some() {
            densest_form(&growth, limits, &|form| fits(&growth, form))
        } else {
            fill_columns(&mut growth, limits, &|growth, calls, form| {
                let mut chart = growth.chart_of(calls, form);
                describe(&mut chart);
                is_within(limits, &chart)
            })
        };

        let form = with_best_frames(&growth, limits, dense, &|form| build(&growth, form));
        let mut chart = match limits.expand.is_empty() {
            true => build(&growth, form),
            false => {
                let form = Form { has_chains: false, ..form };
                let mut expanded = Growth::new(self, limits, &words)?;
                let count = expanded.begin_with(&growth, form.count);
                build(&expanded, Form { count, ..form })
            }
        };
        let mut contexts = Vec::from_iter(chart.nodes.keys().copied());
        contexts.sort_unstable();
        words.check_quotes(&contexts)?;
        if let Some(drawn) = words.drawn(&contexts) {
            chart.graph.annotations.warnings.extend(words.warnings(&drawn));
            chart.graph.annotations.words = Some(Box::new(drawn));
        }

        chart.graph.annotations.calls = Some(Box::new(self.drawn_calls(&chart, &words)));
        chart.graph.annotations.warnings.extend(self.unused_hide().map(|name| unused_hide(name)));
        if !limits.edits.show.is_empty() && form.count < growth.len() {
            chart.graph.annotations.warnings.push(
                "some paths to the steps to show do not fit; hide a step, or raise max-nodes"
                    .into(),
            );
        }
        if limits.max_nodes.is_none() && limits.expand.is_empty() {
            let warning = too_large(&chart.graph, &limits.edits);
            chart.graph.annotations.warnings.extend(warning);
        }
        if let Some(limit) = self.reached_limit() {
            chart.graph.annotations.lacks_steps = true;
            chart.graph.annotations.warnings.push(format!(
                "the chart is incomplete: beyond the limit of {limit}, spans are counted as `all further spans`"
            ));
        }
        Ok(chart)
    }
}

/// Returns a warning if the steps that an author names do not fit the columns of a page.
fn too_large(graph: &FlowGraph, edits: &Edits) -> Option<String> {
    let is_too_large =
        !edits.is_indented && edits.named_steps().next().is_some() && !is_legible(graph);
    is_too_large.then(|| {
        "the named steps need more room than a page has; hide some, or use `indented` or `width`".to_owned()
    })
}

/// Whether a chart keeps to its number of nodes or, without one, to its page.
fn is_within(limits: &Limits, TreeChart { graph, state_count, .. }: &TreeChart) -> bool {
    if let Some(max) = limits.max_nodes {
        return graph.node_count() - state_count <= max;
    }

    let max = if is_first(limits) { MAX_FIRST_NODES } else { DEFAULT_MAX_NODES };
    graph.node_count() <= max && fits_page(graph, is_first(limits))
}

/// Whether a chart is in columns, and no author has chosen its steps or their number.
fn is_first(limits: &Limits) -> bool {
    !limits.edits.is_indented && limits.edits.show.is_empty() && limits.max_nodes.is_none()
}

/// Moves the calls that fit the columns of a page to the start of the order of growth, and returns their form.
fn fill_columns(
    growth: &mut Growth<'_>,
    limits: &Limits,
    fits: &dyn Fn(&Growth<'_>, &[CallId], Form) -> bool,
) -> Form {
    let fill = |growth: &mut Growth<'_>, has_chains: bool| {
        let form = |count| Form { count, has_chains, has_owner_frames: false };
        form(growth.fill(&|growth, calls| fits(growth, calls, form(calls.len()))))
    };

    let all = growth.ranking();
    let wanted = if limits.edits.show.is_empty() { growth.major } else { growth.len() };
    let score = |growth: &Growth<'_>, form: Form| {
        let drawn = if limits.edits.show.is_empty() { growth.major } else { form.count };
        (fits(growth, &growth.order[..form.count], form), drawn)
    };

    let plain = fill(growth, false);
    let plain_score = score(growth, plain);
    if plain_score == (true, wanted) {
        return plain;
    }

    // Pass-throughs give up their own nodes only for steps that matter or that an author chose.
    let plain_ranking = growth.ranking();
    growth.set_ranking(all);
    let chained = fill(growth, true);
    if score(growth, chained) > plain_score {
        return chained;
    }
    growth.set_ranking(plain_ranking);
    plain
}

/// Finds the best frames of owners with which most of the calls of `dense` fit.
fn with_best_frames(
    growth: &Growth<'_>,
    limits: &Limits,
    dense: Form,
    build: &dyn Fn(Form) -> TreeChart,
) -> Form {
    let fits = |form: Form| is_within(limits, &build(form));

    // No frame is worth a stage, a step that an author chose, or the last steps of a complete chart.
    let is_fixed =
        dense.count == growth.len() || limits.max_nodes.is_some() || !limits.edits.show.is_empty();
    let spare = if is_fixed { 0 } else { dense.count / FRAME_COST_DIVISOR };
    let least = (dense.count - spare).max(growth.major).min(dense.count);

    // A chart with that many nodes fits no page in any form.
    if dense.count <= 4 * DEFAULT_MAX_NODES {
        for has_owner_frames in [true, false] {
            let is_fitting = |count| {
                let form = Form { count, has_owner_frames, ..dense };
                if is_fixed { fits_page(&build(form).graph, is_first(limits)) } else { fits(form) }
            };
            if let Some(count) = largest(least, dense.count, &is_fitting) {
                return Form { count, has_owner_frames, ..dense };
            }
        }
    }
    Form { has_owner_frames: true, ..dense }
}

/// Returns the form with the most calls that fits without frames.
fn densest_form(growth: &Growth<'_>, limits: &Limits, fits: &dyn Fn(Form) -> bool) -> Form {
    // Pass-throughs and further calls of a shared step need no node of their own.
    let most = limits.max_nodes.unwrap_or(DEFAULT_MAX_NODES).saturating_mul(2);
    let most = most.clamp(growth.required, growth.len());

    let mut form = Form { count: growth.required, has_chains: false, has_owner_frames: false };
    let plain = largest(form.count, most, &|count| fits(Form { count, ..form }));
    form.count = plain.unwrap_or(form.count);

    // Pass-throughs give up their own nodes only for steps that matter or that an author chose, or in a
    // column of a given width.
    let is_chosen = limits.edits.width.is_some() || !limits.edits.show.is_empty();
    let wanted = if is_chosen { most } else { growth.major.min(most) };
    if plain.is_some() && (limits.max_nodes.is_some() || form.count >= wanted) {
        return form;
    }

    let chained = Form { has_chains: true, ..form };
    let count = largest(form.count, most, &|count| fits(Form { count, ..chained }));
    if plain.is_some() && count <= plain {
        return form;
    }
    Form { count: count.unwrap_or(form.count), ..chained }
}
