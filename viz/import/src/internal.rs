//! What the other crates of raftlens use of this one. It may change in any release.

pub use crate::chart::{Chart, ChartEdge, ChartError, ChartNode};
pub use crate::from_dot::encoding::declares_latin1;
pub use crate::from_dot::label::Substitutions;

pub mod convert {
    pub use crate::chart::convert::chart;
}

#[cfg(feature = "markdown")]
pub mod fences {
    pub use crate::fences::{lines_outside_code, of_extensions};
}

pub mod from_dot {
    pub use crate::from_dot::{DotOptions, graph, included_files, read_dot, restore_call_tree};
}

pub mod html {
    pub use crate::from_dot::html::cells;
}

#[cfg(feature = "markdown")]
pub mod mermaid {
    pub use crate::mermaid::{
        MermaidChart, MermaidEdge, MermaidError, MermaidErrorKind, MermaidNode, diagram_type,
        is_flowchart, parse,
    };
}

pub mod parse {
    pub use crate::parse::{
        Document, DocumentLimits, DotError, DotErrorKind, Edge, LayeredAttributes, document_within,
    };
}

pub mod preprocess {
    pub use crate::preprocess::{Macros, Source, run};
}
