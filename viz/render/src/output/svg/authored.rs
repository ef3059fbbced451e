//! Renders nodes with their authored shape, colours and cells.
//!
//! Authored colours go in `style` attributes, which override the style sheet, so a node with a
//! light fill keeps dark text in dark mode.

use raftlens_layout::internal::{Point, Rect};

use super::markup::{Markup, number};
use crate::graph::authored::{Align, AuthoredNode, AuthoredStyle, Rgba, Shape};
use crate::graph::style::{NodeStyle, SECONDARY_TEXT, TEXT};
use crate::graph::text::Line;
use crate::output::measure::cells::{CELL_LINE, CELL_NOTE, OUTLINE_GAP, PlacedCell, PlacedCells};
use crate::output::measure::polygons::vertices;
use crate::output::measure::{NodeText, PAD_X, PAD_Y};

/// Draws the node at `rect`.
pub(super) fn write(
    out: &mut Markup,
    rect: &Rect,
    (authored, text): (&AuthoredNode, &NodeText),
    appearance: NodeStyle,
) {
    let Some(cells) = &text.cells else { return };
    outline(out, rect, authored, appearance);
    for inner in 1..authored.outlines {
        let inset = OUTLINE_GAP * f64::from(inner);
        let (width, height) = (rect.width - 2.0 * inset, rect.height - 2.0 * inset);
        let inner = Rect { x: rect.x + inset, y: rect.y + inset, width, height };
        outline(out, &inner, authored, appearance);
    }
    let text_color = text_color(&authored.look);
    for (index, cell) in cells.cells.iter().enumerate() {
        let area = cell.area.moved(rect.x, rect.y);
        let is_whole = index == 0;
        if let Some(fill) = cell.fill {
            out.rect("cell", &area, 0.0, &[("style", &format!("fill:{}", css(fill)))]);
        }
        if cell.has_border && !is_whole {
            let border = border(authored.shape, &area, &cells.inner.moved(rect.x, rect.y));
            let style = line_style(&authored.look, false);
            let style = [("fill", "none"), ("stroke", appearance.stroke.light), ("style", &style)];
            let mut attributes = vec![("class", "rule"), ("d", &border)];
            attributes.extend(style);
            out.empty("path", &attributes);
        }
        let text_color =
            cell.fill.map_or(text_color.clone(), |fill| Some(contrasting_text_color(fill)));
        lines(out, &area, cell, cells.scale, text_color.as_deref());
    }
    notes(out, rect, cells, &text.notes, text_color.as_deref());
}

/// Formats a CSS colour from validated numbers only.
pub(super) fn css(color: Rgba) -> String {
    let [r, g, b] = color.rgb;
    match color.alpha {
        255 => format!("#{r:02x}{g:02x}{b:02x}"),
        alpha => format!("rgba({r},{g},{b},{})", number(f64::from(alpha) / 255.0)),
    }
}

/// Returns the authored line style as CSS; `is_filled` is whether the element may be filled.
pub(super) fn line_style(style: &AuthoredStyle, is_filled: bool) -> String {
    let mut parts = Vec::new();
    if is_filled && let Some(fill) = style.fill {
        parts.push(format!("fill:{}", css(fill)));
    } else if !is_filled {
        parts.push("fill:none".to_owned());
    }
    parts.extend(style.line.map(|line| format!("stroke:{}", css(line))));
    if style.is_dashed {
        parts.push("stroke-dasharray:5 3".to_owned());
    } else if style.is_dotted {
        parts.push("stroke-dasharray:1.5 2.5".to_owned());
    }
    let stroke_width = style.pen_tenths.map(|tenths| f64::from(tenths) / 10.0);
    let stroke_width = stroke_width.or(style.is_bold.then_some(2.0));
    parts.extend(stroke_width.map(|stroke_width| format!("stroke-width:{}", number(stroke_width))));
    parts.join(";")
}

/// Returns the text colour: the authored one, or else one that contrasts with the authored fill.
fn text_color(style: &AuthoredStyle) -> Option<String> {
    style.ink.map(css).or_else(|| style.fill.map(contrasting_text_color))
}

/// Returns dark text for a light background, and light text for a dark one.
pub(super) fn contrasting_text_color(background: Rgba) -> String {
    let [r, g, b] = background.rgb.map(u32::from);
    // Luma weights, in thousandths.
    let luma = (r * 299 + g * 587 + b * 114) / 1000;
    if luma > 140 || background.alpha < 128 { TEXT.light.to_owned() } else { "#ffffff".to_owned() }
}

fn outline(out: &mut Markup, rect: &Rect, authored: &AuthoredNode, appearance: NodeStyle) {
    let is_filled = authored.shape != Shape::Plain || authored.look.fill.is_some();
    let style = line_style(&authored.look, is_filled);
    let background = match authored.shape {
        Shape::Point => appearance.stroke.light,
        _ => appearance.fill.light,
    };
    let style = match (authored.shape, authored.look.fill, authored.look.line) {
        // A point is filled with its stroke colour.
        (Shape::Point, None, line) => {
            let color = line.map_or_else(|| appearance.stroke.light.to_owned(), css);
            format!("fill:{color};{style}")
        }
        _ => style,
    };
    let style = match authored.outlines {
        0 => format!("{style};stroke:none"),
        _ => style,
    };
    let mut attributes = vec![("fill", background), ("stroke", appearance.stroke.light)];
    if !style.is_empty() {
        attributes.push(("style", style.as_str()));
    }
    let xy = |x: f64, y: f64| {
        format!("{} {}", number(rect.x + rect.width * x), number(rect.y + rect.height * y))
    };
    let polygon = |points: &[(f64, f64)]| {
        let corners: Vec<String> = points.iter().map(|(x, y)| xy(*x, *y)).collect();
        format!("M{}Z", corners.join("L"))
    };
    let slant = (rect.height / 2.0).min(20.0) / rect.width.max(1.0);
    let corners = vertices(authored);
    let path = match authored.shape {
        _ if corners.is_some() => polygon(&corners.unwrap_or_default()),
        Shape::Box | Shape::Record if !authored.look.is_rounded => {
            return out.rect("shape", rect, 0.0, &attributes);
        }
        Shape::Box | Shape::Record | Shape::RoundRecord => {
            return out.rect("shape", rect, 6.0, &attributes);
        }
        Shape::Plain if authored.look.fill.is_some() => {
            return out.rect(
                "shape",
                rect,
                0.0,
                &[("stroke", "none"), ("style", &format!("{style};stroke:none"))],
            );
        }
        Shape::Plain => return,
        Shape::Ellipse | Shape::Point => {
            let middle = rect.center();
            let sides = [middle.x, middle.y, rect.width / 2.0, rect.height / 2.0].map(number);
            let names = ["cx", "cy", "rx", "ry"];
            let mut all = vec![("class", "shape")];
            all.extend(names.into_iter().zip(sides.iter().map(String::as_str)));
            all.extend(&attributes);
            return out.empty("ellipse", &all);
        }
        Shape::Diamond => polygon(&[(0.5, 0.0), (1.0, 0.5), (0.5, 1.0), (0.0, 0.5)]),
        Shape::Hexagon => polygon(&[
            (slant, 0.0),
            (1.0 - slant, 0.0),
            (1.0, 0.5),
            (1.0 - slant, 1.0),
            (slant, 1.0),
            (0.0, 0.5),
        ]),
        Shape::Parallelogram => {
            polygon(&[(slant, 0.0), (1.0, 0.0), (1.0 - slant, 1.0), (0.0, 1.0)])
        }
        Shape::Note => {
            let (x, y) = (1.0 - 8.0 / rect.width.max(8.0), 8.0 / rect.height.max(8.0));
            let sheet = polygon(&[(0.0, 0.0), (x, 0.0), (1.0, y), (1.0, 1.0), (0.0, 1.0)]);
            format!("{sheet}M{}L{}L{}", xy(x, 0.0), xy(x, y), xy(1.0, y))
        }
        Shape::Cylinder => {
            let (rx, ry) = (number(rect.width / 2.0), "6");
            let (top, low) = (6.0 / rect.height.max(12.0), 1.0 - 6.0 / rect.height.max(12.0));
            format!(
                "M{}V{}A{rx} {ry} 0 0 0 {}V{}A{rx} {ry} 0 0 0 {}A{rx} {ry} 0 0 0 {}",
                xy(0.0, top),
                number(rect.y + rect.height * low),
                xy(1.0, low),
                number(rect.y + rect.height * top),
                xy(0.0, top),
                xy(1.0, top),
            )
        }
        Shape::Underline => format!("M{}L{}", xy(0.0, 1.0), xy(1.0, 1.0)),
    };
    let mut all = vec![("class", "shape"), ("d", path.as_str())];
    all.extend(attributes);
    out.empty("path", &all);
}

/// Writes a cell's border: complete in a table; in a record, which has its own outline, only the
/// separator from the previous cell.
fn border(shape: Shape, area: &Rect, inner: &Rect) -> String {
    let [left, top, right, bottom] = [area.x, area.y, area.right(), area.bottom()].map(number);
    if !matches!(shape, Shape::Record | Shape::RoundRecord) {
        return format!("M{left} {top}H{right}V{bottom}H{left}Z");
    }
    let mut path = String::new();
    if area.x > inner.x + 0.5 {
        path.push_str(&format!("M{left} {top}V{bottom}"));
    }
    if area.y > inner.y + 0.5 {
        path.push_str(&format!("M{left} {top}H{right}"));
    }
    path
}

/// Writes a cell's lines, vertically centred.
fn lines(out: &mut Markup, area: &Rect, cell: &PlacedCell, scale: f64, text_color: Option<&str>) {
    let (step, size) = (CELL_LINE.0 * scale, CELL_LINE.1 * scale);
    let height = step * cell.lines.len() as f64;
    let mut y = area.center().y - height / 2.0;
    for (line, align) in &cell.lines {
        let (x, anchor) = match align {
            Align::Center => (area.center().x, Some("middle")),
            // Use the widest font, so that the text starts inside the cell in any font.
            Align::Left => (area.x + PAD_X, None),
            Align::Right => (area.right() - PAD_X, Some("end")),
        };
        text(out, line, Point { x, y: y + step * 0.78 }, anchor, ("title", size, text_color));
        y += step;
    }
}

/// Writes the measurements, below everything else.
fn notes(
    out: &mut Markup,
    rect: &Rect,
    cells: &PlacedCells,
    notes: &[Line],
    text_color: Option<&str>,
) {
    let inner = cells.inner.moved(rect.x, rect.y);
    let top = inner.bottom() - PAD_Y / 2.0 - CELL_NOTE.0 * notes.len() as f64;
    for (index, note) in notes.iter().enumerate() {
        let at = Point { x: inner.center().x, y: top + CELL_NOTE.0 * (index as f64 + 0.78) };
        text(out, note, at, Some("middle"), ("note", CELL_NOTE.1, text_color));
    }
}

/// A line of text with its width pinned, in the author's colour if there is one.
pub(super) fn text(
    out: &mut Markup,
    line: &Line,
    at: Point,
    anchor: Option<&str>,
    (class, size, text_color): (&str, f64, Option<&str>),
) {
    if line.text.trim().is_empty() {
        return;
    }
    let (x, y) = (number(at.x), number(at.y));
    let (width, size) = (number(line.width), number(size));
    let fill =
        text_color.unwrap_or(if class == "note" { SECONDARY_TEXT.light } else { TEXT.light });
    let style = text_color.map(|text_color| format!("fill:{text_color}"));
    let mut attributes = vec![("class", class), ("x", x.as_str()), ("y", y.as_str())];
    attributes.extend([("textLength", width.as_str()), ("lengthAdjust", "spacingAndGlyphs")]);
    attributes.extend([("font-size", size.as_str()), ("fill", fill)]);
    attributes.extend(style.as_deref().map(|style| ("style", style)));
    attributes.extend(anchor.map(|anchor| ("text-anchor", anchor)));
    out.element("text", &attributes, &line.text);
}
