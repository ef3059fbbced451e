//! RPCs over datagrams. Each has its sender, the id of the call, and a body.

use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::oneshot;

use crate::fault::DELAY;
use crate::harness::Network;
use crate::node::{Body, Tracer};

#[derive(Clone)]
pub(crate) struct Rpc {
    pub(crate) network: Network,
    pub(crate) tracer: Tracer,
    calls: Arc<Mutex<HashMap<u64, oneshot::Sender<Body>>>>,
    next_call: Arc<AtomicU64>,
}

impl Rpc {
    pub(crate) fn new(network: Network, tracer: Tracer) -> Rpc {
        Rpc { network, tracer, calls: Arc::default(), next_call: Arc::default() }
    }

    fn calls(&self) -> MutexGuard<'_, HashMap<u64, oneshot::Sender<Body>>> {
        self.calls.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn send(&self, peer: u64, call: u64, body: &Body) -> io::Result<()> {
        self.network.send(peer, &serde_json::to_vec(&(self.network.id, call, body))?);
        Ok(())
    }

    /// Sends a request. Returns `None` if no response arrives in time.
    pub(crate) async fn call(&self, peer: u64, request: Body) -> Option<Body> {
        let call = self.next_call.fetch_add(1, Ordering::Relaxed);
        let (respond, response) = oneshot::channel();
        self.calls().insert(call, respond);
        self.send(peer, call, &request).ok()?;
        let response = tokio::time::timeout(DELAY * 4, response).await;
        self.calls().remove(&call);
        response.ok()?.ok()
    }

    /// Passes a response to its caller, unless that has timed out.
    pub(crate) fn complete(&self, call: u64, response: Body) {
        let Some(respond) = self.calls().remove(&call) else { return };
        let _ = respond.send(response);
    }
}
