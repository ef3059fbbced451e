//! Call-flow charts: a selection of the calls of a source, with notes, branches, data and hand-offs.
//!
//! ```text
//! SourceModel --program--> weighted edges --select--> functions --unfold--> call sites --render--> FlowGraph
//!                 |-- relevance: what is noise, and how much the rest matters
//!                 |-- fields, values: who uses a field, and who takes whose result
//!                 |-- work: the I/O, locks, awaits and code below a function
//!                 `-- hand_offs: who receives a message, who invokes a stored callback
//! ```

mod branches;
pub(crate) mod comments;
mod condition_labels;
mod dispatch;
mod entry;
mod error;
mod fields;
mod gaps;
mod hand_offs;
mod labels;
mod literal_arguments;
mod memo;
mod names;
mod of_spans;
mod omitted;
mod options;
mod path_times;
mod patterns;
mod picker;
mod program;
pub(crate) mod recipe;
mod relevance;
mod render;
mod search;
mod select;
pub(super) mod site_names;
pub(super) mod snapshot;
mod text_outline;
mod unfold;
mod values;
mod wording;
mod work;

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;

use raftlens_graph::FlowGraph;
use raftlens_graph::internal::similar_names;
use raftlens_source::internal::outline::{Outlines, Step, StepContext, StepKind};
use raftlens_source::{CallKind, Features, SourceError};

use crate::{CorrectionCounts, ScipIndex, SourceGraph, read};
use program::Program;
use relevance::Noise;
use select::Selection;
use unfold::SiteTree;

pub use error::CallFlowError;
pub use options::{CallFlowOptions, Notes, Style};
pub(super) use options::{HiddenEdge, OptionEmphasis};

/// A [`SourceGraph`] together with the branches, closures and comments that a chart needs.
///
/// ```no_run
/// # mod raftlens_viz { pub use {raftlens_callgraph as from_source, raftlens_graph::draw}; }
/// use raftlens_viz::from_source::{CallFlowOptions, SourceModel};
///
/// let model = SourceModel::read(&["core/src".into()])?;
/// let mut options = CallFlowOptions::default();
/// options.root = Some("Peer::read_index".into());
/// let svg = raftlens_viz::draw(&model.call_flow(&options)?.graph, &Default::default())?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct SourceModel {
    graph: SourceGraph,
    outlines: Outlines,
    memo: memo::Memo,
}

/// A call-flow chart, and what it omits.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CallFlow {
    /// The chart.
    pub graph: FlowGraph,
    /// The neighbours of its nodes that it does not draw.
    pub collapsed: Collapsed,
}

/// Numbers of distinct callees of the drawn functions that are not drawn, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Collapsed {
    /// Getters and setters.
    pub getters: usize,
    /// Conversions and simple constructors.
    pub conversions: usize,
    /// Calls in logging and formatting macros, and in the messages of assertions.
    pub logging: usize,
    /// Calls that update metrics.
    pub metrics: usize,
    /// Error constructors.
    pub errors: usize,
    /// Mocks, fakes and null objects.
    pub test_doubles: usize,
    /// Calls whose callee could not be resolved.
    pub unresolved: usize,
    /// Named by [`CallFlowOptions::hide`].
    pub hidden: usize,
    /// Ranked too low for the node limit, or beyond the depth limit. In a chart with
    /// [`CallFlowOptions::to`], these are the other callers or the nodes of other paths.
    pub others: usize,
}

impl Collapsed {
    fn add(&mut self, noise: Option<Noise>) {
        *match noise {
            Some(Noise::Getter) => &mut self.getters,
            Some(Noise::Conversion) => &mut self.conversions,
            Some(Noise::Logging) => &mut self.logging,
            Some(Noise::Metric) => &mut self.metrics,
            Some(Noise::Error) => &mut self.errors,
            Some(Noise::TestDouble) => &mut self.test_doubles,
            Some(Noise::Plumbing) => return,
            None => &mut self.others,
        } += 1;
    }
}

impl fmt::Display for Collapsed {
    /// Lists the nonzero counts, such as `getters 4, metrics 2`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [
            ("getters", self.getters),
            ("conversions", self.conversions),
            ("logging", self.logging),
            ("metrics", self.metrics),
            ("errors", self.errors),
            ("test-doubles", self.test_doubles),
            ("unresolved", self.unresolved),
            ("hidden", self.hidden),
            ("lower-ranked", self.others),
        ];
        let nonzero = counts.iter().filter(|(_, count)| *count > 0);
        let parts: Vec<String> = nonzero.map(|(name, count)| format!("{name} {count}")).collect();
        f.write_str(&parts.join(", "))
    }
}

impl SourceModel {
    /// Reads the Rust source in `paths`, as [`SourceGraph::read`] does.
    ///
    /// # Errors
    /// When a path cannot be opened or holds no Rust.
    pub fn read(paths: &[PathBuf]) -> Result<SourceModel, SourceError> {
        SourceModel::read_with_features(paths, &Features::default())
    }

    /// Reads the code that a build with `features` has.
    ///
    /// # Errors
    /// As for [`SourceModel::read`], and when no crate has one of the features.
    pub fn read_with_features(
        paths: &[PathBuf],
        features: &Features,
    ) -> Result<SourceModel, SourceError> {
        raftlens_source::internal::read::read(paths, features).map(SourceModel::new)
    }

    /// Reads like [`SourceModel::read_with_features`], and keeps a large source in a cache directory.
    pub fn read_cached(
        paths: &[PathBuf],
        features: &Features,
        directory: Option<PathBuf>,
    ) -> Result<SourceModel, SourceError> {
        match directory.and_then(raftlens_source::internal::cache::Cache::new) {
            Some(cache) => cache.read(paths, features).map(SourceModel::new),
            None => SourceModel::read_with_features(paths, features),
        }
    }

    fn new(source: raftlens_source::internal::read::Source) -> SourceModel {
        let (graph, outlines) = read::split(source);
        SourceModel { graph, outlines, memo: memo::Memo::default() }
    }

    /// Returns the call graph.
    pub fn graph(&self) -> &SourceGraph {
        &self.graph
    }

    /// Corrects the calls by `index`, as [`SourceGraph::correct`] does.
    pub fn correct(&mut self, index: &ScipIndex) -> CorrectionCounts {
        self.memo = memo::Memo::default();
        let precise = self.graph.correct(index);
        for from in 0..self.outlines.functions.len() {
            self.apply_corrections(from);
        }
        precise
    }

    /// Makes the steps of function `from` agree with its corrected calls.
    fn apply_corrections(&mut self, from: usize) {
        let all = &self.graph.calls;
        let calls = &all[all.partition_point(|call| call.from < from)
            ..all.partition_point(|call| call.from <= from)];
        let outline = &mut self.outlines.functions[from];
        let short_name =
            |to: usize| self.graph.functions[to].name.rsplit("::").next().unwrap_or("");
        let mut is_used = vec![false; calls.len()];
        for step in outline.steps.iter_mut().filter(|step| !step.context.is_expanded) {
            let first = calls.partition_point(|call| call.line < step.line);
            let on_line = || (first..calls.len()).take_while(|at| calls[*at].line == step.line);
            let named = |name: &str| on_line().find(|at| short_name(calls[*at].to) == name);
            let found = match &step.kind {
                StepKind::Call { to, .. } => {
                    on_line().find(|at| calls[*at].to == *to).or_else(|| named(short_name(*to)))
                }
                StepKind::Boundary(boundary) => named(&boundary.name),
                _ => continue,
            };
            if let Some(at) = found {
                let call = &calls[at];
                is_used[at] = true;
                step.kind = StepKind::Call {
                    to: call.to,
                    declared: call.declared,
                    is_by_name: call.is_by_name,
                };
            } else if matches!(step.kind, StepKind::Call { .. }) {
                step.kind = StepKind::Retracted;
            }
        }
        // The syntax did not show these calls, so their branch is unknown.
        for (call, _) in calls.iter().zip(is_used).filter(|(_, is_used)| !is_used) {
            outline.steps.push(Step {
                kind: StepKind::Call {
                    to: call.to,
                    declared: call.declared,
                    is_by_name: call.is_by_name,
                },
                block: 0,
                line: call.line,
                context: StepContext {
                    is_logging: call.kind == CallKind::Macro,
                    ..StepContext::default()
                },
                receiver: None,
            });
            outline.blocks[0].steps.end += 1;
        }
    }

    #[doc(hidden)]
    pub fn outlines(&self) -> &Outlines {
        &self.outlines
    }

    /// Replaces each trait method without a body by the implementations that its calls go to.
    fn with_implementations(&self, functions: Vec<usize>) -> Vec<usize> {
        let mut all = BTreeSet::new();
        for function in functions {
            let calls = self.graph.calls.iter().filter(|call| call.declared == Some(function));
            match calls.map(|call| call.to).collect::<Vec<_>>() {
                found if found.is_empty() || self.graph.functions[function].has_body => {
                    all.extend([function])
                }
                found => all.extend(found),
            }
        }
        all.into_iter().collect()
    }

    /// Draws the most important calls below a root, the paths from a root to a target, or the callers
    /// of a target.
    ///
    /// # Errors
    /// When a name in `options` matches nothing, or no path leads from the root to the target.
    pub fn call_flow(&self, options: &CallFlowOptions) -> Result<CallFlow, CallFlowError> {
        let program = Program::new(self, options);
        let (selection, tree) = call_sites(&program, options)?;
        let graph = render::render(&program, &selection, &tree, options);
        Ok(CallFlow { graph, collapsed: selection.collapsed })
    }

    /// Returns the functions that a typed name means.
    pub(super) fn find_functions(&self, name: &str) -> Vec<usize> {
        names::Definitions::of(self, name).declarations
    }

    fn require_functions(&self, name: &str) -> Result<Vec<usize>, SourceError> {
        Some(self.find_functions(name))
            .filter(|found| !found.is_empty())
            .ok_or_else(|| self.not_found(name))
    }

    fn not_found(&self, name: &str) -> SourceError {
        let known = self.graph.functions.iter().map(|function| function.name.as_str());
        SourceError::RootNotFound { root: name.to_owned(), near: similar_names(name, known) }
    }

    /// Returns the paths at which the functions that `name` means are defined.
    pub fn definitions(&self, name: &str) -> BTreeSet<String> {
        let functions =
            self.find_functions(name).into_iter().map(|index| &self.graph.functions[index]);
        functions
            .map(|function| format!("{}::{}", function.module, function.typed_name()))
            .collect()
    }
}

/// Selects the functions of a chart, and unfolds them into its call sites. The error has every wrong name.
fn call_sites(
    program: &Program<'_>,
    options: &CallFlowOptions,
) -> Result<(Selection, SiteTree), CallFlowError> {
    let mut errors = Vec::new();
    let mut selection = select::select(program, options, &mut errors)?;

    let tree = unfold::unfold(program, &selection, options, &mut errors)?;
    if let Some(error) = CallFlowError::from_all(errors) {
        return Err(error);
    }

    if options.is_draft() {
        selection.collapsed = omitted::count_collapsed(program, &tree);
    }
    selection.collapsed.hidden = tree.hidden.len();
    Ok((selection, tree))
}

#[cfg(test)]
mod tests;
