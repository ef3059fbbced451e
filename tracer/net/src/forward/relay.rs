//! A receiver and the forwarding of what it takes, started and ended together.

use std::net::SocketAddr;

use super::destination::Destinations;
use super::{ForwardCounts, ForwardError, Forwarder, Forwarding};
use crate::receiver::{Counts, Handing, Listen, Receiver, ReceiverError, Settings};

/// A receiver whose requests go on to a backend.
#[derive(Debug)]
#[non_exhaustive]
pub struct Relay {
    /// Takes requests.
    pub receiver: Receiver,
    /// Sends them on.
    pub forwarder: Forwarder,
}

/// A relay cannot start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// It cannot receive.
    #[error(transparent)]
    Receive(#[from] ReceiverError),
    /// It cannot forward.
    #[error(transparent)]
    Forward(#[from] ForwardError),
}

impl Relay {
    /// Takes requests, and sends all of them on: those for metrics and logs as well. What the backend has
    /// not taken yet waits on disk. Needs a runtime of tokio with input, output and time.
    ///
    /// # Errors
    ///
    /// [`StartError`]; nothing is left behind then but the folder of the queue.
    pub async fn start(settings: Settings, forwarding: Forwarding) -> Result<Relay, StartError> {
        let destinations = Destinations::of(&forwarding)?;
        if is_at(&settings.listen, &destinations).await {
            return Err(ForwardError::Itself(destinations.place()).into());
        }
        let (forwarder, inlet) = Forwarder::start(&forwarding, destinations, settings.is_synced)?;
        let handing = Handing {
            onward: Box::new(inlet),
            metrics: forwarder.metrics(),
            is_recorded: forwarding.is_recorded,
        };
        let receiver = Receiver::start_onward(settings, handing).await?;
        Ok(Relay { receiver, forwarder })
    }

    /// Takes nothing new, and sends what waits as far as the backend takes it soon; the rest stays on
    /// disk, for the next relay with the same queue.
    ///
    /// # Errors
    ///
    /// As [`Receiver::stop`].
    pub async fn stop(self) -> Result<(Counts, ForwardCounts), ReceiverError> {
        let received = self.receiver.stop().await;
        let forwarded = self.forwarder.stop().await;
        Ok((received?, forwarded))
    }
}

/// Whether what is forwarded would come back.
async fn is_at(listen: &Listen, destinations: &Destinations) -> bool {
    let Some((host, port)) = destinations.host_and_port() else { return false };
    // A name that is not known yet may be later, and is nobody here.
    let theirs: Vec<SocketAddr> = match tokio::net::lookup_host((host, port)).await {
        Ok(found) => found.collect(),
        Err(_) => return false,
    };
    let is_here = |own: &SocketAddr| {
        theirs.iter().any(|it| {
            let is_any = own.ip().is_unspecified() && it.ip().is_loopback();
            own.port() == it.port() && (own.ip() == it.ip() || is_any)
        })
    };
    [&listen.grpc, &listen.http].into_iter().flatten().any(is_here)
}
