//! Uniform-grid spatial index, so that only nearby objects are tested against each other.

use std::collections::HashMap;

use super::shapes::Bounds;
use crate::geometry::Point;

/// A uniform grid with a list of objects per cell.
pub(super) struct QualityGrid {
    cell_size: f64,
    cell_indices: HashMap<(i64, i64), usize>,
    /// Cells in order of first use, which keeps iteration deterministic.
    pub(super) cells: Vec<Vec<usize>>,
}

impl QualityGrid {
    pub(super) fn new(cell_size: f64) -> Self {
        QualityGrid { cell_size, cell_indices: HashMap::new(), cells: Vec::new() }
    }

    fn add(&mut self, cell: (i64, i64), object: usize) {
        let cells = &mut self.cells;
        let index = *self.cell_indices.entry(cell).or_insert_with(|| {
            cells.push(Vec::new());
            cells.len() - 1
        });
        cells[index].push(object);
    }

    pub(super) fn add_area(&mut self, area: Bounds, object: usize) {
        for column in self.index(area.left)..=self.index(area.right) {
            for row in self.index(area.top)..=self.index(area.bottom) {
                self.add((column, row), object);
            }
        }
    }

    pub(super) fn add_segment(&mut self, from: Point, to: Point, object: usize) {
        for (column, rows) in self.columns(from, to) {
            for row in rows.0..=rows.1 {
                self.add((column, row), object);
            }
        }
    }

    /// Calls `visit` with the contents of each cell that a segment crosses.
    pub(super) fn visit_segment(&self, from: Point, to: Point, mut visit: impl FnMut(&[usize])) {
        for (column, rows) in self.columns(from, to) {
            for row in rows.0..=rows.1 {
                if let Some(index) = self.cell_indices.get(&(column, row)) {
                    visit(&self.cells[*index]);
                }
            }
        }
    }

    /// Returns the first and last row that a segment touches in each column.
    fn columns(&self, from: Point, to: Point) -> impl Iterator<Item = (i64, (i64, i64))> + use<> {
        let cell_size = self.cell_size;
        let index = move |at: f64| (at / cell_size).floor() as i64;
        let (left, right) = if from.x <= to.x { (from, to) } else { (to, from) };
        let slope = (right.y - left.y) / (right.x - left.x);
        // Widen by an epsilon, so that a crossing on a cell boundary is in both cells.
        let epsilon = cell_size * 1e-6;
        (index(left.x)..=index(right.x)).map(move |column| {
            let height = |x: f64| {
                let y = left.y + (x.clamp(left.x, right.x) - left.x) * slope;
                if y.is_finite() { y } else { left.y }
            };
            let (mut one, mut other) = (
                height(column as f64 * cell_size - epsilon),
                height((column + 1) as f64 * cell_size + epsilon),
            );
            if right.x - left.x < epsilon {
                (one, other) = (left.y, right.y);
            }
            (column, (index(one.min(other) - epsilon), index(one.max(other) + epsilon)))
        })
    }

    fn index(&self, at: f64) -> i64 {
        (at / self.cell_size).floor() as i64
    }
}
