//! The reasons that a call-flow chart cannot be drawn.

use std::collections::BTreeSet;

use raftlens_source::SourceError;
use thiserror::Error;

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

    /// A name to show matches nothing.
    #[error("nothing below the root is named {name:?}; similar names: {}", near.join(", "))]
    NothingToShow {
        /// The name.
        name: String,
        /// Similar names, best first.
        near: Vec<String>,
    },
    /// In `caller > callee`, the caller does not call the callee.
    #[error("{entry:?}: {name:?} is not a direct step of the function before it; similar names: {}", near.join(", "))]
    NotCalled {
        /// The callee.
        name: String,
        /// The entry of `show`.
        entry: String,
        /// Similar names, best first.
        near: Vec<String>,
    },
    /// A function to show exists, but no known call leads to it.
    #[error(
        "no resolved call leads from the root to {name:?}; remove it, or state the missing edge in a recipe: edges = [{{ from = \"..\", to = {name:?} }}]"
    )]
    NotReached {
        /// The name.
        name: String,
    },
    /// A note, a group or an edge names no node of the chart.
    #[error("{name:?} is not in the chart; add it to `show` or `expand`, or use one of: {}", near.join(", "))]
    NotDrawn {
        /// The name.
        name: String,
        /// Similar names, best first.
        near: Vec<String>,
    },
    /// A note, a group or an edge names several nodes of the chart.
    #[error("{name:?} is ambiguous; use one of: {}", candidates.join(", "))]
    Ambiguous {
        /// The name.
        name: String,
        /// The nodes that it matches.
        candidates: Vec<String>,
    },
    /// Two groups name the same node.
    #[error("{name:?} is in two groups; remove it from one")]
    InTwoGroups {
        /// The name.
        name: String,
    },
    /// Nodes to show were given for a chart of callers.
    #[error("`show` selects among the callees of a root; name one with `root`")]
    ShowWithoutRoot,
    /// A callee is in the chart, but a pick such as `flush #3` fits none of its calls.
    #[error(
        "{name:?} picks no drawn call; it may be hidden, or --outline lists the calls of each function with their numbers"
    )]
    NoSuchCall {
        /// The name with its pick.
        name: String,
    },
    /// A label is for a condition that no drawn function has.
    #[error(
        "no condition in the drawn functions contains {name:?}; copy a piece of it from the source"
    )]
    NoCondition {
        /// The piece of the condition.
        name: String,
    },
    /// A function to quote has no body in the source, or a long one.
    #[error(
        "cannot quote {name:?}: the source has {lines} lines of its body, and a quote has 1 to {limit}; describe it in `notes`"
    )]
    NotQuotable {
        /// The name.
        name: String,
        /// The number of lines of code in its body.
        lines: usize,
        /// The most that can be quoted.
        limit: usize,
    },
    /// An entry of `branches` fits no single branch that has drawn calls.
    #[error(
        "{name:?} names no single branch with drawn calls; write \"FUNCTION under CONDITION\"{}",
        with_choices(candidates)
    )]
    NoBranch {
        /// The entry.
        name: String,
        /// The conditions that it could have.
        candidates: Vec<String>,
    },
    /// The chart would have thousands of nodes.
    #[error(
        "the chart would have thousands of calls; show fewer steps, or hide fewer of the functions that are called repeatedly"
    )]
    TooManyCalls,
    /// Several names are wrong.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
    Several(Vec<CallFlowError>),
}

fn with_choices(conditions: &[String]) -> String {
    match conditions {
        [] => String::new(),
        _ => format!(", with a piece of one of: {}", conditions.join("; ")),
    }
}

impl CallFlowError {
    /// Returns one error for all of `errors`, with the first for each name; none if there is none.
    pub(super) fn from_all(mut errors: Vec<CallFlowError>) -> Option<CallFlowError> {
        let mut names = BTreeSet::new();
        errors.retain(|error| error.name().is_none_or(|name| names.insert(name.to_owned())));

        if errors.len() > 1 { Some(CallFlowError::Several(errors)) } else { errors.pop() }
    }

    /// Returns the single errors that it consists of.
    pub fn parts(&self) -> &[CallFlowError] {
        match self {
            Self::Several(errors) => errors,
            single => std::slice::from_ref(single),
        }
    }

    /// Returns the name in the options that is at fault.
    pub(crate) fn name(&self) -> Option<&str> {
        match self {
            Self::Source(SourceError::RootNotFound { root: name, .. })
            | Self::NoPath { to: name, .. }
            | Self::UnresolvedPath { to: name, .. }
            | Self::NothingToHide { name, .. }
            | Self::NothingToExpand { name }
            | Self::NothingToShow { name, .. }
            | Self::NotReached { name }
            | Self::NotCalled { name, .. }
            | Self::NotDrawn { name, .. }
            | Self::Ambiguous { name, .. }
            | Self::NoSuchCall { name }
            | Self::NoCondition { name }
            | Self::NotQuotable { name, .. }
            | Self::NoBranch { name, .. }
            | Self::InTwoGroups { name } => Some(name),
            Self::Source(_)
            | Self::NoStart
            | Self::ShowWithoutRoot
            | Self::TooManyCalls
            | Self::Several(_) => None,
        }
    }
}
