//! Classifies the reads and writes of a store, traced or logged, and adds them up by cause and by fault.

pub(crate) mod cause_totals;
mod chains;
pub(crate) mod component_test;
pub(crate) mod contrast;
mod episodes;
mod faults;
pub(crate) mod findings;
mod headline;
mod history;
pub(crate) mod judge;
pub(crate) mod missed_writes;
mod norms;
mod outages;
pub(crate) mod placement;
mod process_totals;
mod read_modes;
pub(crate) mod read_totals;
pub(crate) mod tail;
pub(crate) mod wait_totals;

/// Extends an inclusive time range to contain `ns`.
fn extend_range(range_ns: &mut Option<(u64, u64)>, ns: u64) {
    *range_ns = Some(range_ns.map_or((ns, ns), |(from, to)| (from.min(ns), to.max(ns))));
}
