//! Polygonal DOT shapes: house, star and polygons with any number of sides. Vertices are fractions
//! of the node's width and height, from its top-left corner.

use crate::graph::authored::{AuthoredNode, Shape};

/// A polygon vertex.
type Corner = (f64, f64);

const HOUSE: [Corner; 5] = [(0.5, 0.0), (1.0, 0.38), (1.0, 1.0), (0.0, 1.0), (0.0, 0.38)];
const TRAPEZIUM: [Corner; 4] = [(0.2, 0.0), (0.8, 0.0), (1.0, 1.0), (0.0, 1.0)];
const STAR: [Corner; 10] = [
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
const MOST_SIDES: u32 = 64;

/// Returns the vertices of a node with a polygonal shape.
pub(crate) fn corners(drawn: &AuthoredNode) -> Option<Vec<Corner>> {
    let said = |name: &str| {
        drawn
            .attributes
            .iter()
            .find(|attribute| attribute.name == name)
            .map(|attribute| &*attribute.value)
    };
    let name = said("shape").filter(|_| matches!(drawn.shape, Shape::Box | Shape::Hexagon))?;
    let upright = name.strip_prefix("inv").unwrap_or(name);
    let corners = match upright {
        "house" => HOUSE.to_vec(),
        "trapezium" => TRAPEZIUM.to_vec(),
        "star" => STAR.to_vec(),
        "triangle" => regular(3),
        "pentagon" => regular(5),
        "septagon" => regular(7),
        "octagon" | "doubleoctagon" | "tripleoctagon" => regular(8),
        "polygon" => {
            let sides = said("sides").and_then(|sides| sides.trim().parse().ok());
            regular(sides.filter(|sides| *sides != 4 && (3..=MOST_SIDES).contains(sides))?)
        }
        _ => return None,
    };
    let is_upright = upright == name;
    let turned = |(x, y): Corner| (x, if is_upright { y } else { 1.0 - y });
    Some(corners.into_iter().map(turned).collect())
}

/// Returns the factor by which such a node must be larger than its text.
pub(crate) fn room(corners: &[Corner]) -> f64 {
    match corners.len() {
        3 => 2.0,
        4 => 1.4,
        10 => 2.2,
        _ => 1.3,
    }
}

/// Returns a regular polygon with a horizontal base, stretched to fill the node.
fn regular(sides: u32) -> Vec<Corner> {
    let step = std::f64::consts::TAU / f64::from(sides);
    let first = std::f64::consts::FRAC_PI_2 + step / 2.0;
    let corner = |number: u32| {
        let angle = first + step * f64::from(number);
        (angle.cos(), angle.sin())
    };
    let corners: Vec<Corner> = (0..sides).map(corner).collect();
    let span = |of: fn(&Corner) -> f64| {
        let least = corners.iter().map(of).fold(f64::INFINITY, f64::min);
        (least, corners.iter().map(of).fold(f64::NEG_INFINITY, f64::max) - least)
    };
    let ((left, width), (top, height)) = (span(|corner| corner.0), span(|corner| corner.1));
    corners.iter().map(|(x, y)| ((x - left) / width, (y - top) / height)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_polygon_stands_on_a_side_and_fills_its_box() {
        let triangle = regular(3);
        assert_eq!(triangle.iter().filter(|(_, y)| *y > 0.999).count(), 2);
        for sides in 3..12 {
            let corners = regular(sides);
            let has = |of: &dyn Fn(&Corner) -> bool| corners.iter().any(of);
            assert!(
                has(&|corner| corner.0 < 1e-9) && has(&|corner| corner.0 > 1.0 - 1e-9),
                "{sides}"
            );
            assert!(
                has(&|corner| corner.1 < 1e-9) && has(&|corner| corner.1 > 1.0 - 1e-9),
                "{sides}"
            );
        }
    }
}
