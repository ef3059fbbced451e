//! What `raftlens-viz` needs beyond the public API. It may change in any release.

pub use crate::call_tree::frames::{
    CallTree, Element, Frame, FrameKind, TreeNode, no_frame_around,
};
pub use crate::call_tree::names::{CALLS, ExpandError, is_path_named, similar_names};
pub use crate::collapse::CollapseOptions;
pub use crate::compare::{ChangeKind, DiffChange, Difference, change_between, diff};
pub use crate::from_spans::sites::{site_of, unplaced};
pub use crate::from_spans::{
    ContextId, ContextTree, Edits, Limits, NameIndex, Operation, RecordedCall, RootOperation,
    RootOperationSum, RunningTree, Scope, SpanContexts, StepError, TreeChart, is_frame,
    is_tail_sampled, root_operations,
};
pub use crate::span_source::{Passage, Placement, Reader, SpanSite, Words};

pub mod outline {
    pub use crate::call_tree::outline::{Row, write};
}

pub mod picker {
    pub use crate::call_tree::picker::{
        CallOutline, MAX_MATCHES, MAX_ROUTES, Match, OutlineStep, PickError, Picks, Presence,
        SourceLines, StepFigures, match_rank,
    };
    pub use crate::from_spans::SpanOutline;
}

pub mod select {
    pub use crate::call_tree::select::{Frontier, Ranked, fill, largest};
}
