//! What the CLI uses of this crate, beyond its API. It may change in any release.

pub use crate::export::Export;
pub use crate::propagation::RecordedPropagator;
pub use crate::script_run::{SERVICE, Script, WHOLE_RUN};
