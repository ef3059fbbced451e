//! A receiver and a forwarder that start and stop together.

use std::net::SocketAddr;

use raftlens_net::internal::otlp::Backoff;
use raftlens_net::internal::receiver::{
    Counts, ForwardHooks, Listen, Receiver, ReceiverError, Settings,
};

use super::destination::Destinations;
use super::{ForwardCounts, ForwardError, Forwarder, Forwarding};

/// A receiver that forwards its requests to a backend.
#[derive(Debug)]
#[non_exhaustive]
pub struct Relay {
    /// Accepts export requests.
    pub receiver: Receiver,
    /// Sends them to the backend.
    pub forwarder: Forwarder,
}

/// Failure to start a relay.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The receiver failed to start.
    #[error(transparent)]
    Receive(#[from] ReceiverError),
    /// The forwarder failed to start.
    #[error(transparent)]
    Forward(#[from] ForwardError),
}

impl Relay {
    /// Starts receiving and forwarding all signals, including metrics and logs. Requests are queued
    /// on disk until the backend accepts them. Requires a Tokio runtime with I/O and time enabled.
    ///
    /// # Errors
    ///
    /// [`StartError`]; only the queue directory is left behind.
    pub async fn start(settings: Settings, forwarding: Forwarding) -> Result<Relay, StartError> {
        let destinations = Destinations::resolve(&forwarding)?;
        if is_loop(&settings.listen, &destinations).await {
            return Err(ForwardError::Itself(destinations.authority()).into());
        }
        let (forwarder, inlet) =
            Forwarder::start(&forwarding, destinations, Backoff::DEFAULT, settings.is_synced)?;
        let hooks = ForwardHooks {
            sink: Box::new(inlet),
            monitor: forwarder.monitor(),
            is_recorded: forwarding.is_recorded,
        };
        let receiver = Receiver::start_with_hooks(settings, hooks).await?;
        Ok(Relay { receiver, forwarder })
    }

    /// Stops receiving and drains the queue for a short grace period. The remainder stays on disk
    /// for the next relay that uses the same queue.
    ///
    /// # Errors
    ///
    /// Same as [`Receiver::stop`].
    pub async fn stop(self) -> Result<(Counts, ForwardCounts), ReceiverError> {
        let received = self.receiver.stop().await;
        let forwarded = self.forwarder.stop().await;
        Ok((received?, forwarded))
    }
}

/// Whether the destination is this receiver, which would create a forwarding loop.
async fn is_loop(listen: &Listen, destinations: &Destinations) -> bool {
    let Some((host, port)) = destinations.host_and_port() else { return false };
    // A name that does not resolve yet may do so later, and is not this host.
    let targets: Vec<SocketAddr> = match tokio::net::lookup_host((host, port)).await {
        Ok(found) => found.collect(),
        Err(_) => return false,
    };
    let is_here = |own: &SocketAddr| {
        targets.iter().any(|address| {
            let is_any = own.ip().is_unspecified() && address.ip().is_loopback();
            own.port() == address.port() && (own.ip() == address.ip() || is_any)
        })
    };
    [&listen.grpc, &listen.http].into_iter().flatten().any(is_here)
}
