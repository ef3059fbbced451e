//! Funnel algorithm: the shortest path through a sequence of portals.
//!
//! Used by `route`. A portal is an `across` interval at one `along` coordinate, and the path
//! may cross it anywhere. This is the simple form of the algorithm of Lee and Preparata (1984):
//! from the last vertex, each portal narrows the funnel of visible directions; when the funnel
//! closes, the path bends at the portal that closed it.

use crate::geometry::Point;

/// A portal that the path must cross.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Portal {
    pub(crate) along: f64,
    pub(crate) low: f64,
    pub(crate) high: f64,
}

/// The `along` distance below which two portals are merged.
const EPSILON: f64 = 1e-6;

/// Returns the shortest path from `start` to `end` through `portals`, which are sorted and merged in
/// place; `None` if two portals leave no opening.
pub(crate) fn shortest_path(
    start: Point,
    end: Point,
    portals: &mut Vec<Portal>,
) -> Option<Vec<Point>> {
    portals.retain(|portal| portal.along > start.x + EPSILON && portal.along < end.x - EPSILON);
    portals.sort_by(|a, b| a.along.total_cmp(&b.along));
    portals.dedup_by(|next, portal| {
        let is_same = next.along - portal.along < EPSILON;
        if is_same {
            (portal.low, portal.high) = (portal.low.max(next.low), portal.high.min(next.high));
        }
        is_same
    });
    if portals.iter().any(|portal| portal.low > portal.high + EPSILON) {
        return None;
    }
    portals.push(Portal { along: end.x, low: end.y, high: end.y });
    let mut points = vec![start];
    let mut apex = start;
    let mut next = 0;
    while next < portals.len() {
        let (mut min_slope, mut max_slope) = (f64::NEG_INFINITY, f64::INFINITY);
        let (mut min_portal, mut max_portal) = (next, next);
        let mut bend = None;
        for (index, portal) in portals.iter().enumerate().skip(next) {
            let run = (portal.along - apex.x).max(EPSILON);
            let (low, high) = ((portal.low - apex.y) / run, (portal.high - apex.y) / run);
            if low > max_slope {
                bend = Some((max_portal, portals[max_portal].high));
                break;
            }
            if high < min_slope {
                bend = Some((min_portal, portals[min_portal].low));
                break;
            }
            if low >= min_slope {
                (min_slope, min_portal) = (low, index);
            }
            if high <= max_slope {
                (max_slope, max_portal) = (high, index);
            }
        }
        let Some((portal, across)) = bend else { break };
        apex = Point { x: portals[portal].along, y: across };
        points.push(apex);
        next = portal + 1;
    }
    points.push(end);
    Some(points)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path_through(portals: &[(f64, f64, f64)]) -> Vec<(f64, f64)> {
        let mut portals = portals
            .iter()
            .map(|(along, low, high)| Portal { along: *along, low: *low, high: *high })
            .collect();
        let (start, end) = (Point { x: 0.0, y: 0.0 }, Point { x: 10.0, y: 0.0 });
        let found = shortest_path(start, end, &mut portals).unwrap_or_default();
        found.iter().map(|point| (point.x, point.y)).collect()
    }

    #[test]
    fn wide_portals_give_a_straight_path() {
        assert_eq!(path_through(&[(5.0, -1.0, 1.0), (2.0, -3.0, 0.5)]), [(0.0, 0.0), (10.0, 0.0)]);
    }

    #[test]
    fn path_bends_at_portal_corners() {
        assert_eq!(
            path_through(&[(4.0, 2.0, 9.0), (6.0, 2.0, 9.0)]),
            [(0.0, 0.0), (4.0, 2.0), (6.0, 2.0), (10.0, 0.0)]
        );
        // The path touches the second portal's lower end; the first is wide enough.
        assert_eq!(
            path_through(&[(2.0, -9.0, 9.0), (5.0, -9.0, -5.0)]),
            [(0.0, 0.0), (5.0, -5.0), (10.0, 0.0)]
        );
        assert_eq!(
            path_through(&[(2.0, 3.0, 4.0), (8.0, -4.0, -3.0)]),
            [(0.0, 0.0), (2.0, 3.0), (8.0, -3.0), (10.0, 0.0)]
        );
    }

    #[test]
    fn disjoint_portals_give_no_path() {
        assert!(path_through(&[(5.0, 1.0, 2.0), (5.0, 3.0, 4.0)]).is_empty());
    }
}
