//! What `raftlens-viz` needs beyond the public API. It may change in any release.

pub use crate::call_tree::names::ExpandError;
pub use crate::collapse::CollapseOptions;
pub use crate::compare::{ChangeKind, DiffChange, Difference, change_between, diff};
#[cfg(feature = "source")]
pub use crate::input::from_source::aliases::{find_data, find_functions};
#[cfg(feature = "source")]
pub use crate::input::from_source::call_flow::comments::SourceText;
pub use crate::input::from_spans::sites::site_of;
pub use crate::input::from_spans::{
    ContextId, ContextTree, Edits, Limits, RootOperation, RootOperationSum, RunningTree, Scope,
    SpanContexts, StepError, TreeChart, is_tail_sampled, root_operations,
};
#[cfg(feature = "source")]
pub use crate::input::from_spans::{NameIndex, Operation, is_frame};

#[cfg(feature = "source")]
pub mod recipe {
    pub use crate::input::from_source::call_flow::recipe::{
        Block, Change, Recipe, Snapshot, SnapshotChangeKind, blocks, line_of_error, line_of_key,
        line_of_name, renamed, repaired,
    };
}
