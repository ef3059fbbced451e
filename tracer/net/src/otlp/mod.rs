//! The OTLP export protocol without I/O, shared by the forwarder and the sender of finished traces.
//!
//! ```text
//! outbox.rs -> request.rs -> backend -> response.rs -> outbox.rs: remove, split, or wait and retry
//! ```

#![cfg_attr(
    not(all(feature = "live", feature = "receiver")),
    allow(dead_code, reason = "each sender uses its part")
)]

mod backoff;
#[cfg(feature = "receiver")]
mod grpc;
mod messages;
mod outbox;
mod outcome;
mod request;
mod response;
mod split;

pub use backoff::Backoff;
pub use outbox::{Batch, MAX_BATCH_BYTES, NextStep, Outbox, Part};
pub use outcome::{ExportOutcome, Failure};
pub use request::{Destination, Encoding};
pub use response::{MAX_RESPONSE_BYTES, classify};
