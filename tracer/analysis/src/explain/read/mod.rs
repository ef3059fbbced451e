//! Explains one read: what its spans say, what it waited for, and the cause in words.

pub mod attribution;
mod causes;
mod engine;
pub mod facts;
mod mailbox_waits;
mod other_reads;
mod stages;
pub mod verdict;

pub use causes::Cause;
pub use engine::EngineUse;
pub use other_reads::{Leaders, Surroundings};
