//! What the other crates of raftlens use of this one. It may change in any release.

pub use crate::aliases::{find_data, find_functions};
pub use crate::call_flow::comments::SourceText;

pub mod recipe {
    pub use crate::call_flow::recipe::{
        Block, Change, Recipe, RecipeText, Snapshot, SnapshotChangeKind, blocks, line_of_error,
        line_of_key, line_of_name, renamed, repaired,
    };
}
