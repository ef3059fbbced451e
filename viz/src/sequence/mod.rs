//! Writes the sequence diagram of one request as SVG or Mermaid.
//!
//! ```
//! use raftlens_viz::sequence::{self, Sequence};
//! # let file = include_bytes!("../../../tests/fuzz/seeds/otlp_lines/three.jsonl");
//!
//! let traces = raftlens_tracer::format::read(&file[..])?.traces;
//! let trace = traces.spans[0].trace_id;
//! let analysis = raftlens_tracer::analysis::Analysis::from_traces(traces, &Default::default());
//! let diagram = Sequence::new(&analysis, Some(trace)).ok_or("no such trace")?;
//! assert!(sequence::svg(&diagram).starts_with("<svg"));
//! assert!(sequence::mermaid(&diagram).starts_with("sequenceDiagram"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! In the SVG, each `activation`, `message` and `loop` is a group of that class with its label. It
//! also has the class `finding` if it shows the cause, `critical` if it is on the critical path, or
//! else `context`, and `inferred` unless it was recorded.
//! The colours are CSS variables on `.raftlens-sequence`.
//!
//! `axes.rs` maps lifelines to x and time to y, `scene.rs` places the shapes, and `labels.rs` their
//! text.

mod axes;
mod labels;
mod mermaid;
mod scene;
mod strip;
mod svg;

pub use mermaid::mermaid;
pub use raftlens_views::internal::request_view::RequestView as Sequence;
pub(crate) use strip::strip;
pub use svg::svg;
