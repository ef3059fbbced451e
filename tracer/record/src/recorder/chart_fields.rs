//! Selects the fields that a chart needs, so that no other `Debug` or `Display` code of the host runs.

use std::fmt::Debug;

use raftlens_model::conventions::{FUNCTION, OWNER};
use tracing::field::{Field, Visit};

/// The text fields that name a span, place it, or say that it failed.
const NEEDED: [&str; 5] = ["otel.name", "otel.kind", "otel.status_code", FUNCTION, OWNER];

/// Passes those on, and numbers and booleans, which need no formatting. `slow` compares them.
pub(super) struct ChartFields<'a>(pub(super) &'a mut dyn Visit);

impl Visit for ChartFields<'_> {
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.0.record_u64(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.0.record_i64(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.0.record_f64(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.0.record_bool(field, value);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        if NEEDED.contains(&field.name()) {
            self.0.record_str(field, value);
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        // A formatted `owner` is an argument of the function.
        if NEEDED.contains(&field.name()) && field.name() != OWNER {
            self.0.record_debug(field, value);
        }
    }
}
