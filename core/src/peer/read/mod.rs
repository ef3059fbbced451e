//! Reads on the Raft thread.
//!
//! `inspect` chooses the policy. `read_local` serves a lease read; `read_index` confirms leadership
//! with a quorum, or asks the leader. Pending reads wait in `queue` until `apply_reads` and
//! `response_read` serve them.

pub(crate) mod apply_reads;
pub(crate) mod forwarded_reads;
pub(crate) mod inspect;
pub(crate) mod queue;
pub(crate) mod read_index;
pub(crate) mod read_local;
pub(crate) mod renew_lease;
pub(crate) mod response_read;
