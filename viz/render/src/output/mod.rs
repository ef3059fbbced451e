//! Graph output: measurement, then SVG, DOT, Mermaid or a raster image.

mod call_order;
mod column;
pub(crate) mod draw;
pub(crate) mod draw_options;
pub(crate) mod graphviz;
pub(crate) mod interactive;
pub(crate) mod legible;
pub(crate) mod measure;
pub(crate) mod mermaid;
#[cfg(feature = "png")]
pub(crate) mod picture;
pub(crate) mod previous;
pub(crate) mod route_map;
pub(crate) mod shapes;
pub(crate) mod svg;
