//! What the other crates of raftlens share. It may change in any release.

pub mod aliases {
    pub use crate::aliases::*;
}
pub mod cfg {
    pub use crate::cfg::*;
}
pub mod data_flow {
    pub use crate::data_flow::*;
}
pub mod execution_order {
    pub use crate::execution_order::*;
}
pub mod generators {
    pub use crate::generators::*;
}
pub mod naming {
    pub use crate::naming::*;
}
pub mod outline {
    pub use crate::outline::*;
}
pub mod std_names {
    pub use crate::std_names::*;
}
pub mod std_types {
    pub use crate::std_types::*;
}
pub use crate::cache::Cache;
pub use crate::read::{Source, read};
