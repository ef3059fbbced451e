//! Adapter for Grafana's trace frames, whose durations are milliseconds.

use raftlens_model::ArcStr;

/// Adds the unit to the name of the duration column, if a data frame has these columns.
pub(crate) fn add_units(columns: &mut [ArcStr]) {
    if columns.iter().any(|column| column == "operationName") {
        for column in columns.iter_mut().filter(|column| *column == "duration") {
            *column = "duration_ms".into();
        }
    }
}
