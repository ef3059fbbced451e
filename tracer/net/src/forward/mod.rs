//! Sends what was received on to the backend that a team already has, and loses nothing on the way: each
//! request waits on disk until the backend has taken it.
//!
//! ```no_run
//! use raftlens_tracer::forward::{Forwarding, Relay};
//! use raftlens_tracer::receiver::Settings;
//!
//! # async fn relay() -> Result<(), Box<dyn std::error::Error>> {
//! let settings = Settings::new("127.0.0.1:4317,4318".parse()?, "out.otlp.jsonl");
//! let mut forwarding = Forwarding::new("out.queue");
//! forwarding.to = Some("http://jaeger:4318".to_owned());
//! let relay = Relay::start(settings, forwarding).await?;
//! relay.receiver.finished().await; // Or whatever else is to end it.
//! relay.stop().await?;
//! # Ok(())
//! # }
//! ```
//!
//! ```text
//! receiver -> inlet.rs -> queue/ (a folder for each signal) -> sender.rs -> client.rs -> backend
//!                                        \-> causes/ ->/            \- answer.rs: taken, later, refused
//! ```
//!
//! - **Acknowledged waits on disk.** So it outlives a recorder that is killed and a backend that is away,
//!   for as long as there is room ([`Forwarding::most_queue_bytes`]). Without room, senders are told to
//!   come again.
//! - **As it came.** Requests go on in their own bytes, several together, also those with what this
//!   version has no name for.
//! - **Again as the protocol says.** What a backend has no room for is sent again when it asks for it, or
//!   later and later; what it refuses for good is counted and told; an address or credentials that are
//!   wrong cost nothing but time.

mod answer;
mod causes;
mod client;
mod counts;
mod destination;
mod forwarder;
mod halves;
mod inlet;
mod metrics;
mod queue;
mod relay;
mod sender;
mod settings;

pub use crate::receiver::Signal;
pub use causes::{Keep, KeepError};
pub use counts::{CauseCount, ForwardCounts, LetGoCount, Ongoing, SignalCounts};
pub use destination::DestinationError;
pub use forwarder::Forwarder;
pub use relay::{Relay, StartError};
pub use settings::{ForwardError, Forwarding};
