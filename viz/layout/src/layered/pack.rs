//! Packs the connected components into one drawing.
//!
//! Runs at the end of the layered layout. Components that fit a free corner of the largest one go
//! there. The others are shelf-packed in input order, in rows along the rank direction; several row
//! lengths are tried.

use crate::geometry::{Placed, Rect, Size};
use crate::verify::crosses;

/// Gap between components, in points.
const GAP: f64 = 24.0;
/// Row lengths tried.
const ROW_LENGTH_CANDIDATES: usize = 24;

/// Returns each component's offset (along, across). `aspect` is along / across.
pub(crate) fn pack(components: &[Placed], aspect: Option<f64>) -> Vec<(f64, f64)> {
    let area = |at: &usize| components[*at].size.width * components[*at].size.height;
    let Some(largest) = (0..components.len()).rev().max_by(|a, b| area(a).total_cmp(&area(b)))
    else {
        return Vec::new();
    };
    let corners = corners(components, largest);
    let in_rows: Vec<usize> = (0..components.len()).filter(|at| corners[*at].is_none()).collect();
    let sizes: Vec<Size> = in_rows.iter().map(|at| components[*at].size).collect();
    let mut offsets = vec![(0.0, 0.0); components.len()];
    for (at, offset) in in_rows.iter().zip(pack_rows(&sizes, aspect)) {
        offsets[*at] = offset;
    }
    let (along, across) = offsets[largest];
    for (offset, corner) in offsets.iter_mut().zip(corners) {
        if let Some((x, y)) = corner {
            *offset = (along + x, across + y);
        }
    }
    offsets
}

/// Returns each component's position in a free corner of the largest one, if it fits.
fn corners(components: &[Placed], largest: usize) -> Vec<Option<(f64, f64)>> {
    let host = &components[largest];
    // Never use the corner where reading starts.
    let mut free = vec![(true, false), (false, true), (true, true)];
    let mut corners = vec![None; components.len()];
    for (at, component) in components.iter().enumerate().filter(|(at, _)| *at != largest) {
        if free.is_empty() {
            break;
        }
        let Size { width, height } = component.size;
        let (along, across) = (host.size.width - width, host.size.height - height);
        let found = free.iter().position(|(is_last_along, is_last_across)| {
            let x = if *is_last_along { along } else { 0.0 };
            let y = if *is_last_across { across } else { 0.0 };
            let is_free =
                along >= 0.0 && across >= 0.0 && is_free(host, &Rect { x, y, width, height });
            if is_free {
                corners[at] = Some((x, y));
            }
            is_free
        });
        if let Some(occupied) = found {
            free.remove(occupied);
        }
    }
    corners
}

/// Whether a rectangle is clear of everything in a component.
fn is_free(component: &Placed, area: &Rect) -> bool {
    let padded = Rect {
        x: area.x - GAP,
        y: area.y - GAP,
        width: area.width + 2.0 * GAP,
        height: area.height + 2.0 * GAP,
    };
    let labels = component.edges.iter().filter_map(|edge| edge.label.as_ref());
    let mut lines = component.edges.iter().flat_map(|edge| edge.points.windows(2));
    !component
        .nodes
        .iter()
        .chain(&component.clusters)
        .chain(labels)
        .any(|rect| rect.overlaps(&padded, 0.0))
        && !lines.any(|ends| crosses(&ends[0], &ends[1], &padded))
}

/// Shelf-packs the components into rows.
fn pack_rows(sizes: &[Size], aspect: Option<f64>) -> Vec<(f64, f64)> {
    let longest = sizes.iter().map(|size| size.width).fold(0.0, f64::max);
    let total: f64 = sizes.iter().map(|size| size.width + GAP).sum();
    let mut best: Option<(f64, Vec<(f64, f64)>)> = None;
    for step in 0..ROW_LENGTH_CANDIDATES {
        let fraction = step as f64 / (ROW_LENGTH_CANDIDATES - 1) as f64;
        let limit = longest + (total - longest) * fraction * fraction;
        let (offsets, total_size) = rows(sizes, limit);
        let ratio = total_size.width / total_size.height.max(1.0);
        let area = total_size.width * total_size.height;
        let aspect_penalty = match aspect {
            Some(aspect) => (ratio / aspect).ln().abs().exp(),
            // Screens are wider than high, but not by much.
            None => 1.0 + 0.1 * (ratio / 1.6).ln().abs(),
        };
        if best.as_ref().is_none_or(|(min, _)| area * aspect_penalty < *min - 1e-6) {
            best = Some((area * aspect_penalty, offsets));
        }
    }
    best.map_or_else(Vec::new, |(_, offsets)| offsets)
}

/// Packs rows no longer than `limit`; also returns their total size.
fn rows(sizes: &[Size], limit: f64) -> (Vec<(f64, f64)>, Size) {
    let mut offsets = Vec::with_capacity(sizes.len());
    let (mut along, mut across, mut row_height) = (0.0, 0.0, 0.0f64);
    let mut total_size = Size::default();
    for size in sizes {
        if along > 0.0 && along + size.width > limit + 1e-6 {
            (along, across, row_height) = (0.0, across + row_height + GAP, 0.0);
        }
        offsets.push((along, across));
        total_size.width = total_size.width.max(along + size.width);
        total_size.height = total_size.height.max(across + size.height);
        along += size.width + GAP;
        row_height = row_height.max(size.height);
    }
    (offsets, total_size)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::geometry::PlacedEdge;
    use crate::geometry::{Point, Rect};

    fn component(width: f64, height: f64, nodes: &[Rect]) -> Placed {
        Placed { size: Size { width, height }, nodes: nodes.to_vec(), ..Placed::default() }
    }

    fn rect(x: f64, y: f64, width: f64, height: f64) -> Rect {
        Rect { x, y, width, height }
    }

    /// One node in the starting corner and one in the opposite corner.
    fn host() -> Placed {
        component(900.0, 600.0, &[rect(0.0, 0.0, 200.0, 60.0), rect(700.0, 540.0, 200.0, 60.0)])
    }

    #[test]
    fn small_components_fill_free_corners_of_the_largest() {
        let small = component(100.0, 50.0, &[rect(0.0, 0.0, 100.0, 50.0)]);
        let offsets = pack(&[small.clone(), host(), small.clone()], None);
        assert_eq!(offsets, [(800.0, 0.0), (0.0, 0.0), (0.0, 550.0)]);
        // A third one finds no corner.
        let offsets = pack(&[small.clone(), host(), small.clone(), small], None);
        assert!(offsets[3].0 >= 900.0 || offsets[3].1 >= 600.0, "{offsets:?}");
    }

    #[test]
    fn a_corner_with_a_node_or_edge_is_not_free() {
        let small = component(100.0, 50.0, &[]);
        let mut crossed = host();
        let points = vec![Point { x: 200.0, y: 30.0 }, Point { x: 890.0, y: 30.0 }];
        crossed.edges.push(PlacedEdge { points, label: None });
        assert_eq!(pack(&[crossed, small], None), [(0.0, 0.0), (0.0, 550.0)]);
    }

    #[test]
    fn equal_components_do_not_overlap() {
        let same = component(100.0, 50.0, &[rect(0.0, 0.0, 100.0, 50.0)]);
        let offsets = pack(&vec![same; 4], None);
        let apart = |a: &(f64, f64), b: &(f64, f64)| {
            (a.0 - b.0).abs() >= 100.0 + GAP || (a.1 - b.1).abs() >= 50.0 + GAP
        };
        for (at, offset) in offsets.iter().enumerate() {
            assert!(offsets[at + 1..].iter().all(|other| apart(offset, other)), "{offsets:?}");
        }
        assert_eq!(pack(&[], None), []);
    }
}
