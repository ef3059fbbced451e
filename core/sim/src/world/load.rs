//! A load: one read or write that is repeated at a fixed interval.
//!
//! In an open loop, a request is sent whether or not the last has returned. In a closed loop, each of some clients
//! waits for its response first.

use std::sync::Arc;

use raftlens_core::Region;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;

use crate::command::Command;
use crate::world::World;
use crate::world::queue::Event;
use crate::world::requests::{OpId, Request, RequestBody};

/// How often a load repeats its request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Schedule {
    /// The interval, in nanoseconds.
    pub(crate) interval_ns: u64,
    /// The number of requests.
    pub(crate) requests: u64,
    /// The number of clients in a closed loop, each of which sends at most that many; 0 for an open loop.
    pub(crate) clients: u64,
}

/// The regions of a load.
#[derive(Debug)]
pub(crate) enum Spread {
    /// That of its key.
    OneKey,
    /// This one, whatever its key.
    Hot(u64),
    /// One for each request, drawn uniformly.
    All(SmallRng),
}

/// A repeated request.
#[derive(Debug)]
pub(crate) struct Load {
    pub(crate) schedule: Schedule,
    /// The read or write. The value of a write is a prefix.
    pub(crate) command: Command,
    /// The stale region metadata of its client, if any.
    pub(crate) as_known: Option<Arc<Region>>,
    pub(crate) spread: Spread,
    /// The true time at which it started, in nanoseconds.
    pub(crate) start_ns: u64,
    /// The requests so far.
    pub(crate) submitted: Vec<OpId>,
}

impl Load {
    /// Returns the true time from which a closed loop sends nothing, in nanoseconds.
    fn end_ns(&self) -> u64 {
        let Schedule { interval_ns, requests, .. } = self.schedule;
        self.start_ns.saturating_add(interval_ns.saturating_mul(requests))
    }

    fn has_ended(&self, now_ns: u64) -> bool {
        match self.schedule.clients {
            0 => self.submitted.len() as u64 >= self.schedule.requests,
            _ => now_ns >= self.end_ns(),
        }
    }
}

/// Returns the key that stands for `key` in a region: the start of the region, a slash, and `key`.
fn key_in(region: &Region, key: &[u8]) -> Vec<u8> {
    let prefixed = [&region.start_key[..], b"/", key].concat();
    if region.contains(&prefixed) { prefixed } else { region.start_key.clone() }
}

impl World {
    /// Runs a load until one interval after its last request, and returns its index.
    pub(crate) fn run_load(&mut self, load: Load) -> usize {
        if load.schedule.clients > 0 {
            let end_ns = load.end_ns();
            let index = self.start_load(load);
            self.run_until(end_ns);
            return index;
        }

        let (index, schedule) = (self.loads.len(), load.schedule);
        self.loads.push(load);

        for _ in 0..schedule.requests {
            // As any request of a script, it follows the preceding event by one nanosecond.
            self.run_until(self.now_ns() + 1);
            self.submit_next(index);
            self.run_until(self.now_ns().saturating_add(schedule.interval_ns));
        }
        index
    }

    /// Starts a load that continues whenever time advances, and returns its index.
    pub(crate) fn start_load(&mut self, load: Load) -> usize {
        let (index, Schedule { interval_ns, clients, .. }) = (self.loads.len(), load.schedule);

        // The clients of a closed loop are spread over its interval.
        for client in 0..clients.max(1) {
            let offset_ns = interval_ns / clients.max(1) * client;
            self.queue.push(self.now_ns() + 1 + offset_ns, Event::Load { index });
        }
        // Time must reach its end, even if no client ever gets a response.
        if clients > 0 {
            self.queue.push(load.end_ns(), Event::Load { index });
        }

        self.loads.push(load);
        index
    }

    /// Submits the request that is due in a background load, and schedules the next.
    pub(super) fn continue_load(&mut self, index: usize) {
        if self.loads[index].has_ended(self.now_ns()) {
            return;
        }
        self.submit_next(index);

        let load = &self.loads[index];
        if load.schedule.clients == 0 && !load.has_ended(self.now_ns()) {
            let at_ns = self.now_ns().saturating_add(load.schedule.interval_ns);
            self.queue.push(at_ns, Event::Load { index });
        }
    }

    /// Lets the client of a closed loop go on, one interval after its last request or at once if that has passed.
    pub(super) fn resume_waiting_client(&mut self, op: OpId) {
        let Some(index) = self.request_mut(op).awaited_by.take() else { return };
        let interval_ns = self.loads[index].schedule.interval_ns;
        let due_ns = self.request(op).invoked_ns.saturating_add(interval_ns);
        self.queue.push(due_ns.max(self.now_ns() + 1), Event::Load { index });
    }

    /// Runs until a background load has ended and has its responses, but not beyond `limit_ns`.
    pub(crate) fn finish_load(&mut self, index: usize, limit_ns: u64) {
        while !self.loads[index].has_ended(self.now_ns()) && self.step(limit_ns) {}

        // A paused node never responds, so the wait ends with the last deadline.
        let submitted = self.loads[index].submitted.clone();
        let Some(last) = submitted.last() else { return };
        let deadline_ns = self.request(*last).invoked_ns.saturating_add(self.answer_max_ns());
        for op in submitted {
            // A call has its own timeouts.
            let is_call = self.request(op).call.is_some();
            let until_ns = if is_call { limit_ns } else { deadline_ns.min(limit_ns) };
            while self.answer(op).is_none() && self.step(until_ns) {}
        }
    }

    /// Returns the command of a load, with the key of its next request.
    fn next_command(&mut self, index: usize) -> Command {
        let mut command = self.loads[index].command.clone();
        let region = match &mut self.loads[index].spread {
            Spread::OneKey => None,
            Spread::All(rng) => self.regions.choose(rng),
            &mut Spread::Hot(region) => self.known_region(region),
        };

        if let (Some(region), Command::Read { key, .. } | Command::Write { key, .. }) =
            (region, &mut command)
        {
            *key = key_in(region, key);
        }
        command
    }

    fn submit_next(&mut self, index: usize) {
        let command = self.next_command(index);
        let Some(mut request) = self.request_for(&command) else { return };
        request.awaited_by = (self.loads[index].schedule.clients > 0).then_some(index);
        if let Some(region) = self.loads[index].as_known.clone() {
            request = Request { region: region.id, as_known: Some(region), ..request };
            request.bypass_region_cache();
        }

        // The history check needs a unique value for each write, also across loads.
        if let RequestBody::Write(value) = &mut request.what {
            value.extend(format!("@{}", self.requests.len() + 1).bytes());
        }

        let op = self.new_request(request);
        self.loads[index].submitted.push(op);
        self.submit(op);
    }
}
