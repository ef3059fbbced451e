//! raftlens-viz draws the flow of traced services: as SVG with nothing installed, and as DOT.
//!
//! ```text
//! TraceSet --FlowGraph::from_trace--> FlowGraph --measure--> sizes --Layout--> Placed --> SVG
//! *.dot --FlowGraph::from_dot-------> FlowGraph --------------------------------------> DOT
//! ```
//!
//! [`FlowGraph`] is the one graph in the middle: boxes in nested clusters of owners, and arrows with
//! counts and latencies. It is made from spans ([`FlowGraph::from_trace`]), from DOT as people write
//! it ([`FlowGraph::from_dot`]) or from a reference chart ([`Chart`]), and [`draw`] writes it. A
//! [`Layout`] only sees sizes, so engines can be exchanged: [`Embedded`] and, for pictures of time,
//! [`Lanes`] are built in, [`Graphviz`] runs an installed `dot`.
//!
//! ```
//! use raftlens_viz::{Arrow, ArrowKind, DrawOptions, FlowBox, FlowGraph, draw};
//!
//! let mut graph = FlowGraph::new("One call");
//! let mut add = |name: &str| {
//!     let (identity, title) = (format!("Peer::{name}"), name.to_owned());
//!     graph.add_box(FlowBox { identity, title, owner: vec!["Peer".to_owned()], ..FlowBox::default() })
//! };
//! let (propose, inspect) = (add("propose"), add("inspect"));
//! let mut call = Arrow::new(ArrowKind::Call);
//! call.record(12_300); // nanoseconds
//! graph.add_arrow(propose, inspect, call);
//! let svg = draw(&graph, &DrawOptions::default())?;
//! assert!(svg.contains("12.3 / 12.3 µs"));
//! # Ok::<(), raftlens_viz::DrawError>(())
//! ```
//!
//! The folders follow a picture: `input` reads what is drawn into the one graph of `graph`, `change` puts
//! boxes together, compares and checks, `layout` gives places, `output` writes. `dot` is the language
//! DOT, read and written; `page` is what `raftlens view` shows.
//!
//! The crate knows nothing of Raft and nothing of how spans are recorded.

//!
//! # The SVG, for scripts and style sheets
//! Ids and classes stay the same from release to release; ids are made of names only.
//!
//! | element | id | classes | attributes |
//! |---|---|---|---|
//! | a box | `box-Peer.inspect` | `box`, then `function`, `case`, `variable` or `struct` | `data-identity`, `data-calls`, `data-p50-ns`, `data-p99-ns`, `data-file`, `data-line` |
//! | an arrow | `call-TAIL--HEAD`, `data-TAIL--HEAD` | `arrow`, then `call` or `data` | `data-from`, `data-to` (ids), `data-count`, `data-p50-ns`, `data-p99-ns` |
//! | a cluster | | `cluster`, `depth0` to `depth2` | `data-owner` |
//! | a label of an arrow | | `label` | |
//! | the legend | | `legend` | |
//!
//! More classes say more: `wrong`; `target`, `external` and `wait` for those nodes; `end` for a label at
//! the end of an arrow; `faint` for what a measured run never took; `heat0` to `heat4`
//! ([`Heat`]); `never-taken`, `silent`, `gone`, `undocumented`
//! `code-only`, and of two graphs `added`, `removed`, `slower`, `faster` ([`Provenance`]); `data-seen` names the views that have a part ([`Seen`]). Every colour is a variable
//! on `.raftlens-chart` that a page can set: `--ground`, `--ink`, `--quiet`, `--call`, `--data`,
//! `--cluster-line`, `--cluster0` and so on, `--function-fill`, `--function-line` and so on for each
//! kind, `--heat0-fill`, `--heat0-line` and so on. Boxes stand in the file, and take the keyboard's
//! focus, in the order in which they are read.

#![forbid(unsafe_code)]

mod change;
mod dot;
mod graph;
mod input;
mod layout;
mod output;
pub mod page;

#[cfg(feature = "source")]
pub use change::check;
pub use change::diff;
pub use change::fold::{BOXES_MAX, Fold, FoldOptions, Member, NothingToOpen};
#[cfg(feature = "source")]
pub use change::merge;
pub use dot::{DotError, DotFault};
pub use graph::authored::{
    Align, ArrowHead, AuthoredArrow, AuthoredBox, AuthoredCluster, AuthoredGraph, AuthoredRank,
    Cell, DotAttribute, GridCell, Look, Rgba, Shape, TextLine,
};
pub use graph::flow_graph::{
    Arrow, ArrowId, ArrowKind, BoxId, BoxKind, Cluster, FlowBox, FlowGraph, LeftOut, Reading, Tone,
};
pub use graph::heat::Heat;
pub use graph::latency::Latency;
pub use graph::provenance::{Provenance, Seen};
pub use graph::units::duration;
pub use input::chart::{Chart, ChartArrow, ChartBox, ChartError};
pub use input::from_dot::DotOptions;
#[cfg(feature = "source")]
pub use input::from_source;
pub use input::from_trace::{FromTraceError, Options, RootOperation, root_operations};
pub use input::previous::{Previous, PreviousError};
pub use layout::{
    ArrowHints, Direction, Embedded, Graphviz, Hints, Lanes, Layout, LayoutError, Outline, Placed,
    PlacedArrow, Point, Quality, RankKind, Rect, Side, Size, SizedArrow, SizedBox, SizedCluster,
    SizedGraph, SizedPort, Splines, faults, layout_json, quality,
};
pub use output::draw::{DrawError, DrawOptions, Engine, Format, draw, draw_with, sized};
pub use output::interactive::interactive;
pub use output::legible::name_points;
#[cfg(feature = "pdf")]
pub use output::picture::pdf;
#[cfg(feature = "png")]
pub use output::picture::{Picture, PictureError, PictureFonts, PictureOptions, png};
