//! Polygonal DOT shapes: house, star and polygons with any number of sides. Vertices are fractions
//! of the node's width and height, from its top-left corner.

use crate::graph::authored::{AuthoredNode, Shape};

/// A polygon vertex.
type Vertex = (f64, f64);

const HOUSE: [Vertex; 5] = [(0.5, 0.0), (1.0, 0.38), (1.0, 1.0), (0.0, 1.0), (0.0, 0.38)];
const TRAPEZIUM: [Vertex; 4] = [(0.2, 0.0), (0.8, 0.0), (1.0, 1.0), (0.0, 1.0)];
const STAR: [Vertex; 10] = [
    (0.5, 0.0),
    (0.62, 0.38),
    (1.0, 0.38),
    (0.69, 0.62),
    (0.81, 1.0),
    (0.5, 0.76),
    (0.19, 1.0),
    (0.31, 0.62),
    (0.0, 0.38),
    (0.38, 0.38),
];
/// More sides look like an ellipse.
const MAX_SIDES: u32 = 64;

/// Returns the vertices of a node with a polygonal shape.
pub(crate) fn vertices(authored: &AuthoredNode) -> Option<Vec<Vertex>> {
    let attribute = |name: &str| {
        authored
            .attributes
            .iter()
            .find(|attribute| attribute.name == name)
            .map(|attribute| &*attribute.value)
    };
    let name =
        attribute("shape").filter(|_| matches!(authored.shape, Shape::Box | Shape::Hexagon))?;
    let upright = name.strip_prefix("inv").unwrap_or(name);
    let vertices = match upright {
        "house" => HOUSE.to_vec(),
        "trapezium" => TRAPEZIUM.to_vec(),
        "star" => STAR.to_vec(),
        "triangle" => regular(3),
        "pentagon" => regular(5),
        "septagon" => regular(7),
        "octagon" | "doubleoctagon" | "tripleoctagon" => regular(8),
        "polygon" => {
            let sides = attribute("sides").and_then(|sides| sides.trim().parse().ok());
            regular(sides.filter(|sides| *sides != 4 && (3..=MAX_SIDES).contains(sides))?)
        }
        _ => return None,
    };
    let is_upright = upright == name;
    let flipped = |(x, y): Vertex| (x, if is_upright { y } else { 1.0 - y });
    Some(vertices.into_iter().map(flipped).collect())
}

/// Returns the factor by which such a node must be larger than its text.
pub(crate) fn scale_factor(vertices: &[Vertex]) -> f64 {
    match vertices.len() {
        3 => 2.0,
        4 => 1.4,
        10 => 2.2,
        _ => 1.3,
    }
}

/// Returns a regular polygon with a horizontal base, stretched to fill the node.
fn regular(sides: u32) -> Vec<Vertex> {
    let step = std::f64::consts::TAU / f64::from(sides);
    let first = std::f64::consts::FRAC_PI_2 + step / 2.0;
    let vertex = |number: u32| {
        let angle = first + step * f64::from(number);
        (angle.cos(), angle.sin())
    };
    let vertices: Vec<Vertex> = (0..sides).map(vertex).collect();
    let span = |select: fn(&Vertex) -> f64| {
        let min = vertices.iter().map(select).fold(f64::INFINITY, f64::min);
        (min, vertices.iter().map(select).fold(f64::NEG_INFINITY, f64::max) - min)
    };
    let ((left, width), (top, height)) = (span(|vertex| vertex.0), span(|vertex| vertex.1));
    vertices.iter().map(|(x, y)| ((x - left) / width, (y - top) / height)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_polygon_has_a_horizontal_base_and_fills_its_node() {
        let triangle = regular(3);
        assert_eq!(triangle.iter().filter(|(_, y)| *y > 0.999).count(), 2);
        for sides in 3..12 {
            let vertices = regular(sides);
            let has = |select: &dyn Fn(&Vertex) -> bool| vertices.iter().any(select);
            assert!(
                has(&|vertex| vertex.0 < 1e-9) && has(&|vertex| vertex.0 > 1.0 - 1e-9),
                "{sides}"
            );
            assert!(
                has(&|vertex| vertex.1 < 1e-9) && has(&|vertex| vertex.1 > 1.0 - 1e-9),
                "{sides}"
            );
        }
    }
}
