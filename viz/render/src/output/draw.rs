//! The rendering pipeline: measures a [`Flowchart`], lays it out and writes it in an output format.

use raftlens_layout::internal::{
    Direction, Embedded, Layout, LayoutError, Placed, Point, Size, SizedGraph, layout_json,
};
use thiserror::Error;

use crate::dot;
use crate::graph::flow_graph::{ChartKind, Flowchart};
use crate::output::graphviz::Graphviz;
use crate::output::legible::place_on_screen;
use crate::output::measure::{Scene, measure};
use crate::output::{call_order, mermaid, route_map, svg};

pub use crate::output::draw_options::{DrawOptions, Engine, Format};

/// A rendering failure.
#[derive(Debug, Error)]
pub enum DrawError {
    /// The layout failed.
    #[error(transparent)]
    Layout(#[from] LayoutError),
}

/// Renders `graph` as SVG, DOT, Mermaid or JSON text. The output is deterministic.
///
/// # Errors
/// Fails if layout fails: `dot` is requested but missing, or the engine cannot handle the graph.
pub fn draw(graph: &Flowchart, options: &DrawOptions) -> Result<String, DrawError> {
    // A map has a fixed layout, which only a direction or another engine replaces.
    let is_placed = matches!(options.format, Format::Svg | Format::LayoutJson);
    let has_fixed_layout = graph.direction().is_none() && options.engine == Engine::Embedded;
    if let Some(map) = graph.route_map().filter(|_| is_placed && has_fixed_layout) {
        let (scene, placed) = route_map::place(graph, map);
        return Ok(write(graph, &scene, &placed, options));
    }

    // A tree runs from left to right anyway.
    let is_tree = graph.is_tree() && graph.direction() == Some(Direction::LeftRight);
    match (options.engine, graph.reading) {
        // An authored chart, an explicit direction or a previous layout fixes the rank direction.
        (Engine::Embedded, ChartKind::Flow)
            if (graph.direction().is_none() || is_tree) && options.previous.is_none() =>
        {
            draw_placed(graph, options, &place_on_screen)
        }
        (Engine::Embedded, _) => draw_with(graph, options, &Embedded),
        (Engine::Dot, _) => draw_with(graph, options, &Graphviz::default()),
    }
}

/// Like [`draw`], with a custom layout engine; `options.engine` is ignored.
///
/// # Errors
/// Fails if `engine` fails.
pub(crate) fn draw_with(
    graph: &Flowchart,
    options: &DrawOptions,
    engine: &dyn Layout,
) -> Result<String, DrawError> {
    draw_placed(graph, options, &|_, sized| engine.place(sized))
}

/// The positions in an SVG.
pub struct Geometry {
    /// The size of its view box.
    pub size: Size,
    /// The point that the coordinates of `placed` start from.
    pub origin: Point,
    /// The nodes, clusters and edges.
    pub placed: Placed,
}

/// Renders a flow chart as [`draw`] does by default, and also returns where its elements are.
///
/// # Errors
/// Fails if the layout fails.
pub fn draw_with_geometry(
    graph: &Flowchart,
    options: &DrawOptions,
) -> Result<(String, Geometry), DrawError> {
    if let Some(map) = graph.route_map() {
        let (scene, placed) = route_map::place(graph, map);
        return Ok(with_geometry(graph, &scene, placed, options));
    }

    let graph = &*graph.labelled();
    let mut scene = measure(graph);
    let placed = match graph.direction() {
        Some(_) => Embedded.place(&scene.sized),
        None => place_on_screen(graph, &mut scene.sized),
    }?;

    let numbered = call_order::number(graph, &mut scene, &placed);
    let graph = numbered.as_ref().unwrap_or(graph);
    Ok(with_geometry(graph, &scene, placed, options))
}

fn with_geometry(
    graph: &Flowchart,
    scene: &Scene,
    placed: Placed,
    options: &DrawOptions,
) -> (String, Geometry) {
    let (size, origin) = svg::frame(graph, scene, &placed, options);
    (svg::write(graph, scene, &placed, options), Geometry { size, origin, placed })
}

fn draw_placed(
    graph: &Flowchart,
    options: &DrawOptions,
    layout: &dyn Fn(&Flowchart, &mut SizedGraph) -> Result<Placed, LayoutError>,
) -> Result<String, DrawError> {
    let source_url = options.source_url.as_deref();
    let graph = &*graph.labelled();
    if options.format == Format::Dot {
        return Ok(dot::write(graph, source_url, options.heat));
    }
    if options.format == Format::Mermaid {
        return Ok(mermaid::write(graph, source_url));
    }
    let mut scene = measure(graph);
    let hints = &mut scene.sized.hints;
    hints.aspect = options.aspect.or(hints.aspect);
    if let Some(previous) = &options.previous {
        if graph.direction().is_none() && options.engine == Engine::Embedded {
            hints.direction = previous.direction();
        }
        hints.previous = previous.positions(graph, hints.direction);
    }
    let placed = layout(graph, &mut scene.sized)?;
    let numbered = call_order::number(graph, &mut scene, &placed);
    let graph = numbered.as_ref().unwrap_or(graph);
    Ok(write(graph, &scene, &placed, options))
}

/// Writes a placed scene as SVG, or as its coordinates.
fn write(graph: &Flowchart, scene: &Scene, placed: &Placed, options: &DrawOptions) -> String {
    if options.format == Format::LayoutJson {
        return layout_json(&scene.sized, placed, &dot::node_names(graph));
    }
    svg::write(graph, scene, placed, options)
}

/// Measures every element of `graph`. This is the input that [`draw`] passes to a [`Layout`].
pub fn sized(graph: &Flowchart) -> SizedGraph {
    measure(graph).sized
}

impl Flowchart {
    /// Returns the chart as the graph of graphviz-rust that [`draw`] prints for
    /// [`Format::Dot`]. Of `options`, the link template and the shading count.
    pub fn to_graphviz(&self, options: &DrawOptions) -> dot::syntax::tree::Graph {
        dot::build(&self.labelled(), options.source_url.as_deref(), options.heat)
    }
}
