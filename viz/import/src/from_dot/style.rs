//! Parses the DOT styles and colours of nodes, clusters and edges.

use raftlens_render::internal::{ArrowHead, AuthoredStyle, HeadShape, Rgba, Shape};

use super::INCH;
use super::color::{color_in, is_unknown};

/// Maximum width and height of a node, in points.
const MAX_WIDTH: f64 = 2_000.0;
/// Maximum number of outlines around a node.
const MAX_PERIPHERIES: u8 = 4;
/// Arrowhead shapes by name; `inv` precedes names with that prefix.
const ARROWHEADS: [(&str, HeadShape); 8] = [
    ("normal", HeadShape::Normal),
    ("inv", HeadShape::Inverse),
    ("vee", HeadShape::Vee),
    ("crow", HeadShape::Crow),
    ("diamond", HeadShape::Diamond),
    ("dot", HeadShape::Dot),
    ("box", HeadShape::Box),
    ("tee", HeadShape::Tee),
];

/// Reads one attribute of the thing in question.
pub(super) type AttributeGetter<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Graphviz's default fill colour.
const DEFAULT_FILL: Rgba = Rgba { rgb: [0xd3, 0xd3, 0xd3], alpha: 255 };

/// Parses the style of a node or edge.
pub(super) fn element_style(get: AttributeGetter<'_>) -> AuthoredStyle {
    let mut style = base_style(get);
    let line = get("color").and_then(|value| color(get, &value));
    style.line = line;
    if has_style(get, &["filled", "radial", "wedged", "striped"]) {
        let named = get("fillcolor").filter(|value| !value.is_empty());
        style.fill = match named {
            Some(value) => color(get, &value),
            None => line.or(Some(DEFAULT_FILL)),
        };
    }
    style
}

/// Parses the style of a cluster: `bgcolor` also fills it, and `pencolor` is its border.
pub(super) fn cluster_style(get: AttributeGetter<'_>) -> AuthoredStyle {
    let mut style = element_style(get);
    if has_style(get, &["filled"]) && get("fillcolor").is_none_or(|value| value.is_empty()) {
        let background = get("color").or_else(|| get("bgcolor"));
        style.fill = background.map_or(Some(DEFAULT_FILL), |value| color(get, &value));
    } else if style.fill.is_none() {
        style.fill = get("bgcolor").and_then(|value| color(get, &value));
    }
    style.line = get("pencolor").and_then(|value| color(get, &value)).or(style.line);
    style
}

/// Parses a colour with the element's colour scheme.
fn color(get: AttributeGetter<'_>, value: &str) -> Option<Rgba> {
    color_in(value, &get("colorscheme").unwrap_or_default())
}

/// Returns an element's colours that are in no scheme.
pub(super) fn unknown_colors(get: AttributeGetter<'_>) -> Vec<String> {
    let scheme = get("colorscheme").unwrap_or_default();
    let names = ["color", "fillcolor", "fontcolor", "bgcolor", "pencolor"];
    let values = names.into_iter().filter_map(get);
    values.filter(|value| is_unknown(value, &scheme)).collect()
}

/// Returns a node's minimum width and height in points.
pub(super) fn min_size(get: AttributeGetter<'_>) -> (u32, u32) {
    let points = |name: &str| {
        let inches = get(name).and_then(|value| value.trim().parse::<f64>().ok());
        // Clamp an oversized or NaN value to a drawable length.
        (inches.unwrap_or(0.0) * INCH).ceil().clamp(0.0, MAX_WIDTH) as u32
    };
    (points("width"), points("height"))
}

/// Returns a node's number of outlines: the requested number, or its shape's default.
pub(super) fn peripheries(get: AttributeGetter<'_>) -> u8 {
    let requested = get("peripheries").and_then(|value| value.trim().parse::<u8>().ok());
    let shape_default = match get("shape").as_deref() {
        Some("doublecircle" | "doubleoctagon") => 2,
        Some("tripleoctagon") => 3,
        _ => 1,
    };
    requested.unwrap_or(shape_default).min(MAX_PERIPHERIES)
}

/// Returns the font size in tenths of a point, if a usable one is specified.
pub(super) fn font_tenths(get: AttributeGetter<'_>) -> Option<u16> {
    let points = get("fontsize").and_then(|value| value.trim().parse::<f64>().ok())?;
    points.is_finite().then(|| (points * 10.0).round().clamp(40.0, 960.0) as u16)
}

/// Parses a DOT arrowhead name, and reports whether it was simplified: a compound shape is drawn as
/// its first part, and a half shape as a whole one.
pub(super) fn arrowhead(name: &str) -> (ArrowHead, bool) {
    let (shape, is_open, rest) = match name {
        "" => return (ArrowHead::default(), false),
        "empty" => (HeadShape::Normal, true, ""),
        "invempty" => (HeadShape::Inverse, true, ""),
        "open" => (HeadShape::Vee, false, ""),
        "halfopen" => (HeadShape::Vee, false, "l"),
        "ediamond" => (HeadShape::Diamond, true, ""),
        _ => {
            let is_open = name.starts_with('o');
            let bare = name.strip_prefix('o').unwrap_or(name);
            let half = bare.starts_with(['l', 'r']);
            let bare = if half { &bare[1..] } else { bare };
            let known = ARROWHEADS.iter().find_map(|(word, shape)| {
                bare.strip_prefix(word).map(|rest| (*shape, if half { "l" } else { rest }))
            });
            let Some((shape, rest)) = known else { return (ArrowHead::default(), true) };
            (shape, is_open, rest)
        }
    };
    (ArrowHead { shape, is_open }, !rest.is_empty())
}

fn base_style(get: AttributeGetter<'_>) -> AuthoredStyle {
    let stroke_width = get("penwidth").and_then(|value| value.trim().parse::<f64>().ok());
    AuthoredStyle {
        ink: get("fontcolor").and_then(|value| color(get, &value)),
        is_dashed: has_style(get, &["dashed"]),
        is_dotted: has_style(get, &["dotted"]),
        is_bold: has_style(get, &["bold"]),
        is_rounded: has_style(get, &["rounded"]),
        is_invisible: has_style(get, &["invis", "invisible"]),
        // Clamp an oversized or NaN value to a drawable width.
        pen_tenths: stroke_width
            .map(|stroke_width| (stroke_width * 10.0).round().clamp(0.0, 200.0) as u16),
        ..AuthoredStyle::default()
    }
}

fn has_style(get: AttributeGetter<'_>, wanted: &[&str]) -> bool {
    let style = get("style").unwrap_or_default();
    style.split(',').any(|word| wanted.contains(&word.trim()))
}

/// Parses a DOT shape name; Graphviz draws a rectangle for unknown ones.
pub(super) fn shape(name: Option<&str>) -> Shape {
    match name {
        None | Some("" | "ellipse" | "oval" | "circle" | "doublecircle" | "egg" | "Mcircle") => {
            Shape::Ellipse
        }
        Some("diamond" | "Mdiamond") => Shape::Diamond,
        Some("record") => Shape::Record,
        Some("Mrecord") => Shape::RoundRecord,
        Some("plaintext" | "none" | "plain") => Shape::Plain,
        Some("note") => Shape::Note,
        Some("cylinder") => Shape::Cylinder,
        Some("hexagon" | "octagon" | "doubleoctagon" | "tripleoctagon") => Shape::Hexagon,
        Some("parallelogram") => Shape::Parallelogram,
        Some("point") => Shape::Point,
        Some("underline") => Shape::Underline,
        Some(_) => Shape::Box,
    }
}
