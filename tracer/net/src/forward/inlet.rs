//! Appends received export requests to the forwarding queues.

use std::collections::BTreeMap;

use super::queue::Appender;
use crate::receiver::Signal;
use crate::receiver::onward::{ForwardSink, Request, SinkError};
use raftlens_model::sorting::Order as _;

/// Write side of the queues; committed requests are on disk.
#[derive(Debug)]
pub(super) struct Inlet {
    appenders: BTreeMap<Signal, Appender>,
    /// Requests staged for the next commit.
    waiting: Vec<(Signal, Request)>,
    bytes: usize,
    /// Whether to fsync each write before it is acknowledged.
    is_synced: bool,
}

impl Inlet {
    pub(super) fn new(appenders: BTreeMap<Signal, Appender>, is_synced: bool) -> Self {
        Inlet { appenders, waiting: Vec::new(), bytes: 0, is_synced }
    }
}

impl ForwardSink for Inlet {
    /// Drops requests for a signal that has no destination.
    fn put(&mut self, signal: Signal, request: Request) {
        if self.appenders.contains_key(&signal) {
            self.bytes += request.body.len();
            self.waiting.push((signal, request));
        }
    }

    fn bytes(&self) -> usize {
        self.bytes
    }

    fn has_capacity(&self) -> bool {
        self.appenders.iter().all(|(signal, appender)| {
            let of_signal = self.waiting.iter().filter(|staged| staged.0 == *signal);
            appender.has_capacity(of_signal.map(|staged| staged.1.body.len() as u64).sum())
        })
    }

    fn clear(&mut self) {
        self.waiting.clear();
        self.bytes = 0;
    }

    fn take(&mut self) -> Result<(), SinkError> {
        self.bytes = 0;
        let mut waiting = std::mem::take(&mut self.waiting);
        waiting.order_by_key(|staged| staged.0);
        for of_signal in waiting.chunk_by(|a, b| a.0 == b.0) {
            let Some((signal, _)) = of_signal.first() else { continue };
            let Some(appender) = self.appenders.get_mut(signal) else { continue };
            let requests: Vec<Request> = of_signal.iter().map(|staged| staged.1.clone()).collect();
            appender.add(&requests, self.is_synced)?;
        }
        Ok(())
    }
}
