//! A link of the in-process network that adds latency to its messages, and keeps their order.

// The delay is real time.
#![allow(clippy::disallowed_methods)]

use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use crate::router::message::RaftMessage;

/// The sending end of a delayed link. Its task ends when it is dropped.
pub(super) struct DelayedLink {
    /// The latency that it adds.
    pub(super) delay: Duration,
    /// The number of messages that have been sent and not yet delivered.
    pub(super) in_flight: usize,
    queue: mpsc::UnboundedSender<(Instant, RaftMessage)>,
}

impl DelayedLink {
    /// Creates a link without a delay. A task on `runtime` calls `arrive` for each message when it is due.
    pub(super) fn start(runtime: &Handle, arrive: impl Fn(RaftMessage) + Send + 'static) -> Self {
        let (queue, mut messages) = mpsc::unbounded_channel();
        runtime.spawn(async move {
            while let Some((due, message)) = messages.recv().await {
                sleep_until(due).await;
                arrive(message);
            }
        });
        DelayedLink { delay: Duration::ZERO, in_flight: 0, queue }
    }

    /// Whether a message must take this link. After the delay has ended, it must not overtake earlier ones.
    pub(super) fn is_active(&self) -> bool {
        !self.delay.is_zero() || self.in_flight > 0
    }

    /// Queues a message. One whose delay is beyond the clock's range never arrives.
    pub(super) fn send(&mut self, message: RaftMessage) {
        let Some(due) = Instant::now().checked_add(self.delay) else { return };
        if self.queue.send((due, message)).is_ok() {
            self.in_flight += 1;
        }
    }
}
