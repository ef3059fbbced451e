//! Call-flow charts: a selection of the calls of a source, with notes, branches, data and hand-offs.
//!
//! ```text
//! SourceModel --program--> nodes and weighted edges --select--> at most N nodes --render--> FlowGraph
//!                 |-- relevance: what is noise, and how much the rest matters
//!                 |-- work: the I/O, locks, awaits and code below a function
//!                 `-- hand_offs: who receives a message, who invokes a stored callback
//! ```

mod comments;
mod gaps;
mod hand_offs;
mod labels;
mod measured;
mod program;
mod relevance;
mod render;
mod search;
mod select;
mod work;

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;

use thiserror::Error;

use super::outline::{Outlines, Step, StepContext, StepKind};
use super::{CallKind, CorrectionCounts, ScipIndex, SourceError, SourceGraph, flow, read};
use crate::graph::flow_graph::FlowGraph;
use program::{Node, Program};
use relevance::Noise;
use select::Selection;

/// Default node limit: about what fits a page of a design document at a legible size.
const MAX_NODES: usize = 35;

/// A [`SourceGraph`] together with the branches, closures and comments that a chart needs.
///
/// ```no_run
/// # use raftlens_graph as raftlens_viz;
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
}

/// Options of [`SourceModel::call_flow`]. At least one of `root` and `to` must be set.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CallFlowOptions {
    /// Title of the chart.
    pub title: String,
    /// The function that the chart starts at.
    pub root: Option<String>,
    /// The function that the chart leads to; it is highlighted. Without `root`, its callers are drawn.
    pub to: Option<String>,
    /// Maximum number of nodes; 35 by default.
    pub max_nodes: usize,
    /// Maximum number of edges from `root`, or to `to`. Ignored if both are set.
    pub max_depth: Option<usize>,
    /// The amount of comments that the nodes show.
    pub notes: Notes,
    /// Functions, types or modules that are not drawn.
    pub hide: Vec<String>,
    /// Functions whose callees are all drawn, or kinds of calls that are not collapsed: `getters`,
    /// `conversions`, `logging`, `metrics`, `errors`, `test-doubles` or `wrappers`.
    pub expand: Vec<String>,
}

impl Default for CallFlowOptions {
    fn default() -> Self {
        CallFlowOptions {
            title: String::new(),
            root: None,
            to: None,
            max_nodes: MAX_NODES,
            max_depth: None,
            notes: Notes::default(),
            hide: Vec::new(),
            expand: Vec::new(),
        }
    }
}

/// The amount of the source's comments that a node shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notes {
    /// None.
    Off,
    /// The first sentence of the doc comment, or else of the comment above the call.
    #[default]
    Short,
    /// The first paragraph of both, and the fields of every record.
    Full,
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
    /// Calls in logging, formatting and assertion macros.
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
            Some(Noise::Hidden) => &mut self.hidden,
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

/// Why there is no call-flow chart.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum CallFlowError {
    /// No function has the name of the root or the target.
    #[error(transparent)]
    Source(#[from] SourceError),
    /// Neither a root nor a target was given.
    #[error("a call-flow chart needs a root or a target function")]
    NoStart,
    /// No chain of calls and hand-offs connects the root with the target.
    #[error("no path of calls or hand-offs leads from {root} to {to}")]
    NoPath {
        /// The root.
        root: String,
        /// The target.
        to: String,
    },
    /// No resolved calls connect the root with the target, but unresolved ones could.
    #[error("cannot tell whether {root} reaches {to}: a path could run through a call that was not resolved: {}", gaps.join("; "))]
    UnresolvedPath {
        /// The root.
        root: String,
        /// The target.
        to: String,
        /// The nearest of these calls, each with its caller, file and line.
        gaps: Vec<String>,
    },
    /// A name to hide matches nothing.
    #[error("cannot hide {name:?}: the source has no such function, type or module; similar names: {}", near.join(", "))]
    NothingToHide {
        /// The name.
        name: String,
        /// Similar names, best first.
        near: Vec<String>,
    },
    /// A function to expand is not part of the flow.
    #[error(
        "cannot expand {name:?}: it is not reachable from the root; use it as the root instead"
    )]
    NothingToExpand {
        /// The name.
        name: String,
    },
}

impl SourceModel {
    /// Reads the Rust source in `paths`, as [`SourceGraph::read`] does.
    ///
    /// # Errors
    /// When a path cannot be opened or holds no Rust.
    pub fn read(paths: &[PathBuf]) -> Result<SourceModel, SourceError> {
        read::read(paths).map(|(graph, outlines)| SourceModel { graph, outlines })
    }

    /// Returns the call graph.
    pub fn graph(&self) -> &SourceGraph {
        &self.graph
    }

    /// Returns the call graph and drops the rest.
    pub fn into_graph(self) -> SourceGraph {
        self.graph
    }

    /// Corrects the calls by `index`, as [`SourceGraph::correct`] does.
    pub fn correct(&mut self, index: &ScipIndex) -> CorrectionCounts {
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
            });
            outline.blocks[0].steps.end += 1;
        }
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
        self.chart(options, None)
    }

    /// As [`SourceModel::call_flow`], but omits short notes, and then the lowest-ranked nodes, so that
    /// `fits` accepts the chart if possible. It may test the [`fitted_font_size`](crate::fitted_font_size).
    ///
    /// # Errors
    /// As for [`SourceModel::call_flow`].
    pub fn call_flow_within(
        &self,
        options: &CallFlowOptions,
        fits: impl Fn(&FlowGraph) -> bool,
    ) -> Result<CallFlow, CallFlowError> {
        self.chart(options, Some(&fits))
    }

    fn chart(
        &self,
        options: &CallFlowOptions,
        accepts: Option<&dyn Fn(&FlowGraph) -> bool>,
    ) -> Result<CallFlow, CallFlowError> {
        let find = |name: &Option<String>| {
            name.as_deref()
                .map(|name| {
                    flow::require_functions(&self.graph, name)
                        .map(|found| self.with_implementations(found))
                })
                .transpose()
        };
        let (roots, targets) = (find(&options.root)?, find(&options.to)?);
        let program = Program::new(self, options)?;
        let is_legible = |selection: &Selection, noted: Option<&BTreeSet<Node>>| {
            accepts
                .is_none_or(|accepts| accepts(&render::render(&program, selection, options, noted)))
        };
        let no_notes = BTreeSet::new();
        let required_notes = (options.notes == Notes::Short).then_some(&no_notes);
        let fits = |selection: &Selection| is_legible(selection, required_notes);
        let selection = match (roots, targets) {
            (Some(roots), None) => {
                select::callees(&program, &program.without_copies(&roots), options, &fits)?
            }
            (None, Some(targets)) => largest_fitting(options, &fits, |options| {
                Ok(select::callers(&program, &targets, options))
            })?,
            (Some(roots), Some(targets)) => largest_fitting(options, &fits, |options| {
                select::paths(&program, &roots, &targets, options).ok_or_else(|| {
                    let [root, to] =
                        [&options.root, &options.to].map(|name| name.clone().unwrap_or_default());
                    match gaps::nearest(&program, &roots, &targets) {
                        gaps if gaps.is_empty() => CallFlowError::NoPath { root, to },
                        gaps => CallFlowError::UnresolvedPath { root, to, gaps },
                    }
                })
            })?,
            (None, None) => return Err(CallFlowError::NoStart),
        };
        // Notes take the space that is left, in the order of rank.
        let noted = required_notes.filter(|_| !is_legible(&selection, None)).map(|_| {
            let mut noted = BTreeSet::new();
            for node in selection.nodes.iter().map(|(node, _)| node.displayed_as()) {
                if noted.insert(node.clone()) && !is_legible(&selection, Some(&noted)) {
                    noted.remove(&node);
                }
            }
            noted
        });
        let graph = render::render(&program, &selection, options, noted.as_ref());
        Ok(CallFlow { graph, collapsed: selection.collapsed })
    }
}

/// Repeats `select` with a fifth fewer nodes until the result fits or stops shrinking.
fn largest_fitting(
    options: &CallFlowOptions,
    fits: &dyn Fn(&Selection) -> bool,
    select: impl Fn(&CallFlowOptions) -> Result<Selection, CallFlowError>,
) -> Result<Selection, CallFlowError> {
    let (mut options, mut selection) = (options.clone(), select(options)?);
    while !fits(&selection) {
        options.max_nodes = selection.displayed.len() * 4 / 5;
        match select(&options)? {
            smaller if smaller.displayed.len() < selection.displayed.len() => selection = smaller,
            _ => break,
        }
    }
    Ok(selection)
}

#[cfg(test)]
mod tests;
