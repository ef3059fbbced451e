//! Renders the section of a report on logs and metrics, and the diagram of a logged request.

mod changes;
mod limits;
mod log_facts;
mod logged_callers;
mod read_budget;
pub(super) mod request_view;
pub(super) mod section;
mod sources;
pub(super) mod text;
