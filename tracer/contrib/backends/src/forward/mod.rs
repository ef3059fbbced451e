//! Forwards received OTLP data to an existing backend without loss: each export request stays in an
//! on-disk queue until the backend accepts it.
//!
//! ```no_run
//! use raftlens_backends::forward::{Forwarding, Relay};
//! use raftlens_net::internal::receiver::Settings;
//!
//! # async fn relay() -> Result<(), Box<dyn std::error::Error>> {
//! let settings = Settings::new("127.0.0.1:4317,4318".parse()?, "out.otlp.jsonl");
//! let mut forwarding = Forwarding::new("out.queue");
//! forwarding.to = Some("http://jaeger:4318".to_owned());
//! let relay = Relay::start(settings, forwarding).await?;
//! relay.receiver.finished().await; // Or any other shutdown signal.
//! relay.stop().await?;
//! # Ok(())
//! # }
//! ```
//!
//! ```text
//! receiver -> inlet.rs -> queue/ (one directory per signal) -> sender.rs -> client.rs -> backend
//!                                        \-> causes/ ->/            \- ../otlp/: batches, retries, splits
//! ```
//!
//! - **Durable queue.** Acknowledged requests survive a killed recorder and a backend outage, up to
//!   [`Forwarding::most_queue_bytes`]. When the queue is full, exporters are asked to retry.
//! - **Pass-through.** Requests are batched and forwarded in their original bytes, including fields
//!   unknown to this version.
//! - **OTLP retry rules.** Throttled requests are retried after the delay that the backend gives,
//!   or with exponential backoff. Permanent rejections are counted and reported. A wrong endpoint
//!   or wrong credentials only delay delivery.

mod causes;
mod client;
mod counts;
mod destination;
mod forwarder;
mod inlet;
mod metrics;
mod queue;
mod relay;
mod sender;
mod settings;
#[cfg(test)]
mod tests;

pub use causes::{Keep, KeepError};
pub use counts::{CauseCount, DroppedCount, ForwardCounts, Ongoing, SignalCounts};
pub use destination::DestinationError;
pub use forwarder::Forwarder;
pub use raftlens_net::internal::receiver::Signal;
pub use relay::{Relay, StartError};
pub use settings::{ForwardError, Forwarding};
