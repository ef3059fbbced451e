//! Rendering options: output format, layout engine and other user settings.

use crate::graph::heat::Heat;
use crate::output::previous::Previous;

/// The output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// SVG, for any browser.
    #[default]
    Svg,
    /// DOT, for Graphviz.
    Dot,
    /// A flowchart that wikis and code hosts draw themselves.
    Mermaid,
    /// Coordinates as JSON, for measuring layouts.
    LayoutJson,
}

/// The layout engine. DOT and Mermaid output need none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Engine {
    /// The built-in engine; needs no external tools.
    #[default]
    Embedded,
    /// `dot` of an installed Graphviz.
    Dot,
}

/// Rendering options.
#[derive(Clone, Debug, Default)]
pub struct DrawOptions {
    /// Output format.
    pub format: Format,
    /// Layout engine.
    pub engine: Engine,
    /// Template of links to source lines with `{file}` and `{line}`; the plain path without it.
    pub source_url: Option<String>,
    /// The metric that colours measured nodes and edges in SVG.
    pub heat: Heat,
    /// A previous layout of a similar graph, used to keep node positions stable.
    pub previous: Option<Previous>,
    /// Target aspect ratio (width / height), as far as packing the connected components allows.
    /// Only `Embedded` honours this and `previous`.
    pub aspect: Option<f64>,
}
