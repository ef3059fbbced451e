//! What the command and `raftlens-viz` share with this crate's parts. It may change in any release.

pub use raftlens_analysis::internal::*;
pub use raftlens_formats::internal::{extensions as readers, format};
pub use raftlens_model::internal as model;
#[cfg(feature = "live")]
pub use raftlens_net::internal::live;
#[cfg(feature = "receiver")]
pub use raftlens_net::internal::receiver;
pub use raftlens_record::internal as record;
