//! OTLP receiver for gRPC and HTTP: a minimal collector that writes the spans of any OpenTelemetry
//! program to files.
//!
//! ```no_run
//! use raftlens_net::internal::receiver::{Receiver, Settings};
//!
//! # async fn record() -> Result<(), Box<dyn std::error::Error>> {
//! let settings = Settings::new("127.0.0.1:4317,4318".parse()?, "out.otlp.jsonl");
//! let receiver = Receiver::start(settings).await?;
//! receiver.finished().await; // Or any other shutdown signal.
//! println!("{} spans", receiver.stop().await?.spans);
//! # Ok(())
//! # }
//! ```
//!
//! ```text
//!                             / grpc.rs \                          (one thread)
//! connections.rs -> routes.rs            > body.rs, budget.rs -> queue -> writer.rs -> files.rs
//!                             \ http.rs /       <- acknowledged or refused <-
//! ```
//!
//! # Guarantees
//!
//! - **Acknowledged means written.** A request succeeds only after its spans were written to the
//!   operating system as one line of OTLP JSON, so they survive a killed recorder. To survive a
//!   power failure, [`Settings::is_synced`] fsyncs each write first; completed files are always
//!   fsynced.
//! - **A file with its final name is complete.** Until then it ends in `.part`. After a kill, the
//!   `.part` file has every acknowledged span, followed by at most one truncated line.
//! - **Bounded memory.** Pending requests use at most [`Settings::most_waiting_bytes`], plus the
//!   one being written. Beyond that the receiver applies backpressure, and after
//!   [`Settings::patience`] it returns a retryable error, which exporters retry.
//! - **Bad requests are isolated.** They are rejected as OTLP specifies, and counted.
//!
//! Both ports accept both protocols, since they are easily confused. Data outside the span model is
//! dropped: scope attributes and schema URLs.

mod body;
mod budget;
mod connections;
mod counts;
mod error;
mod existing_file;
pub(crate) mod files;
mod grpc;
mod hosts;
mod http;
mod listen;
mod metrics;
pub(crate) mod refusal;
mod retention;
mod routes;
mod server;
mod signal;
pub(crate) mod sink;
mod writer;

pub use connections::Connections;
pub use counts::Counts;
pub use error::ReceiverError;
pub use listen::Listen;
pub use refusal::Reason;
pub use server::ForwardHooks;
pub use server::{Receiver, Settings};
pub use signal::Signal;
