//! What viewers of traces make of a trace: whom they take for a span's parent, what they could not
//! show, and how a file says it so that they can.
//!
//! Jaeger's user interface has no links. It takes the first reference of a span that leads to a span
//! of the same trace for its parent, be it the caller or a span that it follows from, and shows what
//! it reaches from spans without a parent. So a request that has a link to the work that answered it,
//! which is its own descendant, is a ring without a root: the trace opens as an empty page.
//!
//! - [`check`] says of any trace what a viewer could not show of it.
//! - [`Parents`] is the rule, and which links a file must not show as references.
//! - [`mended`] gives traces without such links.
//! - [`enclosed`] puts what was recorded into a span that people open in its place, and takes it out
//!   again when the file is read.

mod check;
mod mend;

pub use check::{Fault, Unshown, check};
pub use mend::mended;
#[doc(hidden)]
pub use mend::with_links;
pub use raftlens_formats::format::enclosed;
pub use raftlens_model::parents::Parents;
