//! Support for `raftlens record`: live status (`watch.rs`), the notification hook (`tell.rs`), the
//! final summary (`told.rs`), and the queue location (`queue.rs`).

pub(crate) mod queue;
mod tell;
pub(crate) mod told;
pub(crate) mod watch;
