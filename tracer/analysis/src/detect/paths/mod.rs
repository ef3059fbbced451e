//! Adds up the critical paths of the requests of any service.

pub(crate) mod background;
pub(crate) mod on_paths;
pub(crate) mod operation_ids;
pub(crate) mod path_totals;
pub(crate) mod walked;
pub(crate) mod workload;
