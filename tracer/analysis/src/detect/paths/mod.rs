//! Adds up the critical paths of the requests of any service.

pub(crate) mod background;
pub(crate) mod on_paths;
pub(crate) mod operation_ids;
pub mod path_totals;
pub(crate) mod walked;
pub mod workload;
