//! The way of requests into the queues.

use std::collections::BTreeMap;

use super::queue::Adder;
use crate::receiver::Signal;
use crate::receiver::onward::{Onward, OnwardError, Request};
use raftlens_model::sorting::Order as _;

/// Where requests are handed over; what was taken is on disk.
#[derive(Debug)]
pub(super) struct Inlet {
    adders: BTreeMap<Signal, Adder>,
    /// What is added next.
    waiting: Vec<(Signal, Request)>,
    bytes: usize,
    /// Whether each write reaches the disk before it is acknowledged.
    is_synced: bool,
}

impl Inlet {
    pub(super) fn new(adders: BTreeMap<Signal, Adder>, is_synced: bool) -> Self {
        Inlet { adders, waiting: Vec::new(), bytes: 0, is_synced }
    }
}

impl Onward for Inlet {
    /// A signal that goes nowhere is dropped.
    fn put(&mut self, signal: Signal, request: Request) {
        if self.adders.contains_key(&signal) {
            self.bytes += request.body.len();
            self.waiting.push((signal, request));
        }
    }

    fn bytes(&self) -> usize {
        self.bytes
    }

    fn has_room(&self) -> bool {
        self.adders.iter().all(|(signal, adder)| {
            let of_signal = self.waiting.iter().filter(|it| it.0 == *signal);
            adder.has_room(of_signal.map(|it| it.1.body.len() as u64).sum())
        })
    }

    fn clear(&mut self) {
        self.waiting.clear();
        self.bytes = 0;
    }

    fn take(&mut self) -> Result<(), OnwardError> {
        self.bytes = 0;
        let mut waiting = std::mem::take(&mut self.waiting);
        waiting.order_by_key(|it| it.0);
        for of_signal in waiting.chunk_by(|a, b| a.0 == b.0) {
            let Some((signal, _)) = of_signal.first() else { continue };
            let Some(adder) = self.adders.get_mut(signal) else { continue };
            let requests: Vec<Request> = of_signal.iter().map(|it| it.1.clone()).collect();
            adder.add(&requests, self.is_synced)?;
        }
        Ok(())
    }
}
