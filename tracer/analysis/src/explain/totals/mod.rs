//! Aggregates that outlive the spans of requests: sums, distributions and differences.

pub(crate) mod cause_totals;
pub(crate) mod component_test;
pub mod contrast;
pub mod histogram;
mod on_paths;
mod operation_ids;
pub mod path_totals;
pub mod read_totals;
mod slack;
mod stacks;
pub(crate) mod tail;
pub(crate) mod wait_totals;
pub(crate) mod walked;
pub mod what_if;
mod worse;

pub(crate) use worse::Outcomes;
pub use worse::{Worse, WorseIn, WorseThan};

/// Extends an inclusive time range to contain `ns`.
fn extend_range(range_ns: &mut Option<(u64, u64)>, ns: u64) {
    *range_ns = Some(range_ns.map_or((ns, ns), |(from, to)| (from.min(ns), to.max(ns))));
}
