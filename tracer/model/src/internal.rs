//! What the other crates of raftlens share. It may change in any release.

pub mod adoption {
    pub use crate::adoption::*;
}
pub mod assemble {
    pub use crate::assemble::*;
}
pub mod client_names {
    pub use crate::client_names::*;
}
pub mod coverage {
    pub use crate::coverage::*;
}
pub mod duration {
    pub use crate::duration::*;
}
pub mod fault {
    pub use crate::fault::*;
}
pub mod fingerprint {
    pub use crate::fingerprint::*;
}
pub mod histogram {
    pub use crate::histogram::*;
}
pub mod mutex {
    pub use crate::mutex::*;
}
pub mod open_spans {
    pub use crate::open_spans::*;
}
pub mod operation {
    pub use crate::operation::*;
}
pub mod operation_names {
    pub use crate::operation_names::*;
}
pub mod order {
    pub use crate::order::*;
}
pub mod parts {
    pub use crate::parts::*;
}
pub mod pod_names {
    pub use crate::pod_names::*;
}
pub mod profile {
    pub use crate::profile::*;
}
pub mod read_stages {
    pub use crate::read_stages::*;
}
pub mod repair {
    pub use crate::repair::*;
}
pub mod request_names {
    pub use crate::request_names::*;
}
pub mod routes {
    pub use crate::routes::*;
}
pub mod shared_ids {
    pub use crate::shared_ids::*;
}
pub mod static_interner {
    pub use crate::static_interner::*;
}
pub mod stored_verdicts {
    pub use crate::stored_verdicts::*;
}
pub mod stream_roots {
    pub use crate::stream_roots::*;
}
pub mod text {
    pub use crate::text::*;
}
pub mod view {
    pub use crate::view::*;
}
pub mod wait_state {
    pub use crate::wait_state::*;
}
pub use crate::store_step::StoreStep;
