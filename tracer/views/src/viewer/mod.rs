//! Compatibility with trace viewers: how they choose parents, and how to write traces that they can
//! show.
//!
//! The Jaeger UI has no concept of links. It treats a span's first reference into the same trace as
//! its parent, whether child-of or follows-from, and shows the spans reachable from parentless
//! ones. A request that links to its own descendant, such as the work that served it, therefore
//! forms a cycle without a root, and the trace opens as an empty page.
//!
//! - `check` reports the spans that a viewer cannot display.
//! - [`Parents`] applies the rule and finds the links that must not be written as references.
//! - [`hide_ambiguous_links`] removes those links.
//! - [`enclosed`] embeds recorded spans in the span that replaces them, and extracts them on
//!   reading.

pub(crate) mod check;
mod links;

pub use check::{DisplayError, Fault, check};
pub use links::hide_ambiguous_links;
pub use links::with_links;
