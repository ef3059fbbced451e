//! Coordinate assignment: node positions on both axes, and edge attachment points.

pub(crate) mod across;
pub(crate) mod along;
pub(crate) mod ports;
pub(crate) mod relax;
