//! Support for `raftlens record`: live status (`watch.rs`), the notification hook (`hook.rs`), the
//! final summary (`summary.rs`), and the queue location (`queue.rs`).

mod hook;
pub(crate) mod queue;
pub(crate) mod summary;
pub(crate) mod watch;
