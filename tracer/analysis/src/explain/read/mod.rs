//! Explains one Raft read or write: the facts in its spans, its wait states, and the verdict.

pub mod attribution;
mod causes;
mod coverage;
mod engine;
mod evidence;
pub mod facts;
mod failures;
mod mapping;
mod node_activity;
mod quorum;
mod roles;
mod sampling;
mod stages;
mod surroundings;
mod transits;
pub mod verdict;
mod write;

pub use causes::Cause;
pub use coverage::{Capability, Coverage};
pub use engine::EngineUse;
pub(crate) use evidence::RETRIED;
pub use mapping::{SpanMapping, SpanMappingError};
pub(crate) use node_activity::{Activity, ActivityKind};
pub(crate) use roles::{MessageKind, Role};
pub(crate) use stages::Stages;
pub(crate) use surroundings::SpanContext;
pub use surroundings::{Leaders, Surroundings};
