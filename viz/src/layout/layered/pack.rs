//! Packs the connected components into one drawing.
//!
//! Runs at the end of the layered layout. Components that fit a free corner of the largest one go
//! there. The others are shelf-packed in input order, in rows along the rank direction; several row
//! lengths are tried.

use crate::layout::geometry::{Placed, Rect, Size};
use crate::layout::verify::crosses;

/// Gap between components, in points.
const GAP: f64 = 24.0;
/// Row lengths tried.
const TRIES: usize = 24;

/// Returns each component's offset (along, across). `aspect` is along / across.
pub(crate) fn pack(parts: &[Placed], aspect: Option<f64>) -> Vec<(f64, f64)> {
    let area = |at: &usize| parts[*at].size.width * parts[*at].size.height;
    let Some(largest) = (0..parts.len()).rev().max_by(|a, b| area(a).total_cmp(&area(b))) else {
        return Vec::new();
    };
    let corners = corners(parts, largest);
    let in_rows: Vec<usize> = (0..parts.len()).filter(|at| corners[*at].is_none()).collect();
    let sizes: Vec<Size> = in_rows.iter().map(|at| parts[*at].size).collect();
    let mut places = vec![(0.0, 0.0); parts.len()];
    for (at, place) in in_rows.iter().zip(pack_rows(&sizes, aspect)) {
        places[*at] = place;
    }
    let (along, across) = places[largest];
    for (place, corner) in places.iter_mut().zip(corners) {
        if let Some((x, y)) = corner {
            *place = (along + x, across + y);
        }
    }
    places
}

/// Returns each component's position in a free corner of the largest one, if it fits.
fn corners(parts: &[Placed], largest: usize) -> Vec<Option<(f64, f64)>> {
    let around = &parts[largest];
    // Never use the corner where reading starts.
    let mut free = vec![(true, false), (false, true), (true, true)];
    let mut corners = vec![None; parts.len()];
    for (at, part) in parts.iter().enumerate().filter(|(at, _)| *at != largest) {
        if free.is_empty() {
            break;
        }
        let Size { width, height } = part.size;
        let (along, across) = (around.size.width - width, around.size.height - height);
        let found = free.iter().position(|(is_last_along, is_last_across)| {
            let x = if *is_last_along { along } else { 0.0 };
            let y = if *is_last_across { across } else { 0.0 };
            let is_free =
                along >= 0.0 && across >= 0.0 && is_free(around, &Rect { x, y, width, height });
            if is_free {
                corners[at] = Some((x, y));
            }
            is_free
        });
        if let Some(taken) = found {
            free.remove(taken);
        }
    }
    corners
}

/// Whether a rectangle is clear of everything in a component.
fn is_free(part: &Placed, place: &Rect) -> bool {
    let room = Rect {
        x: place.x - GAP,
        y: place.y - GAP,
        width: place.width + 2.0 * GAP,
        height: place.height + 2.0 * GAP,
    };
    let labels = part.arrows.iter().filter_map(|arrow| arrow.label.as_ref());
    let mut lines = part.arrows.iter().flat_map(|arrow| arrow.points.windows(2));
    !part.boxes.iter().chain(&part.clusters).chain(labels).any(|rect| rect.overlaps(&room, 0.0))
        && !lines.any(|ends| crosses(&ends[0], &ends[1], &room))
}

/// Shelf-packs the components into rows.
fn pack_rows(sizes: &[Size], aspect: Option<f64>) -> Vec<(f64, f64)> {
    let longest = sizes.iter().map(|size| size.width).fold(0.0, f64::max);
    let total: f64 = sizes.iter().map(|size| size.width + GAP).sum();
    let mut best: Option<(f64, Vec<(f64, f64)>)> = None;
    for step in 0..TRIES {
        let share = step as f64 / (TRIES - 1) as f64;
        let limit = longest + (total - longest) * share * share;
        let (places, whole) = rows(sizes, limit);
        let ratio = whole.width / whole.height.max(1.0);
        let area = whole.width * whole.height;
        let unlike = match aspect {
            Some(aspect) => (ratio / aspect).ln().abs().exp(),
            // Screens are wider than high, but not by much.
            None => 1.0 + 0.1 * (ratio / 1.6).ln().abs(),
        };
        if best.as_ref().is_none_or(|(least, _)| area * unlike < *least - 1e-6) {
            best = Some((area * unlike, places));
        }
    }
    best.map_or_else(Vec::new, |(_, places)| places)
}

/// Packs rows no longer than `limit`; also returns their total size.
fn rows(sizes: &[Size], limit: f64) -> (Vec<(f64, f64)>, Size) {
    let mut places = Vec::with_capacity(sizes.len());
    let (mut along, mut across, mut high) = (0.0, 0.0, 0.0f64);
    let mut whole = Size::default();
    for size in sizes {
        if along > 0.0 && along + size.width > limit + 1e-6 {
            (along, across, high) = (0.0, across + high + GAP, 0.0);
        }
        places.push((along, across));
        whole.width = whole.width.max(along + size.width);
        whole.height = whole.height.max(across + size.height);
        along += size.width + GAP;
        high = high.max(size.height);
    }
    (places, whole)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::geometry::PlacedEdge;
    use crate::layout::{Point, Rect};

    fn part(width: f64, height: f64, boxes: &[Rect]) -> Placed {
        Placed { size: Size { width, height }, boxes: boxes.to_vec(), ..Placed::default() }
    }

    fn rect(x: f64, y: f64, width: f64, height: f64) -> Rect {
        Rect { x, y, width, height }
    }

    /// One node in the starting corner and one in the opposite corner.
    fn around() -> Placed {
        part(900.0, 600.0, &[rect(0.0, 0.0, 200.0, 60.0), rect(700.0, 540.0, 200.0, 60.0)])
    }

    #[test]
    fn small_parts_stand_in_free_corners_of_the_largest() {
        let small = part(100.0, 50.0, &[rect(0.0, 0.0, 100.0, 50.0)]);
        let places = pack(&[small.clone(), around(), small.clone()], None);
        assert_eq!(places, [(800.0, 0.0), (0.0, 0.0), (0.0, 550.0)]);
        // A third one finds no corner.
        let places = pack(&[small.clone(), around(), small.clone(), small], None);
        assert!(places[3].0 >= 900.0 || places[3].1 >= 600.0, "{places:?}");
    }

    #[test]
    fn a_corner_with_a_node_or_edge_is_not_free() {
        let small = part(100.0, 50.0, &[]);
        let mut crossed = around();
        let points = vec![Point { x: 200.0, y: 30.0 }, Point { x: 890.0, y: 30.0 }];
        crossed.arrows.push(PlacedEdge { points, label: None });
        assert_eq!(pack(&[crossed, small], None), [(0.0, 0.0), (0.0, 550.0)]);
    }

    #[test]
    fn parts_of_one_size_stand_beside_each_other() {
        let same = part(100.0, 50.0, &[rect(0.0, 0.0, 100.0, 50.0)]);
        let places = pack(&vec![same; 4], None);
        let apart = |a: &(f64, f64), b: &(f64, f64)| {
            (a.0 - b.0).abs() >= 100.0 + GAP || (a.1 - b.1).abs() >= 50.0 + GAP
        };
        for (at, place) in places.iter().enumerate() {
            assert!(places[at + 1..].iter().all(|other| apart(place, other)), "{places:?}");
        }
        assert_eq!(pack(&[], None), []);
    }
}
