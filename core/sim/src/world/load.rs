//! A load: one read or write that is repeated at a fixed interval, whether or not the last has returned.

use std::sync::Arc;

use raftlens_core::Region;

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
}

/// A repeated request.
#[derive(Debug)]
pub(crate) struct Load {
    pub(crate) schedule: Schedule,
    /// The read or write. The value of a write is a prefix.
    pub(crate) command: Command,
    /// The stale region metadata of its client, if any.
    pub(crate) as_known: Option<Arc<Region>>,
    /// The requests so far.
    pub(crate) submitted: Vec<OpId>,
}

impl Load {
    fn has_ended(&self) -> bool {
        self.submitted.len() as u64 >= self.schedule.requests
    }
}

impl World {
    /// Runs a load until one interval after its last request, and returns its index.
    pub(crate) fn run_load(&mut self, load: Load) -> usize {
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
        let index = self.loads.len();
        self.loads.push(load);
        self.queue.push(self.now_ns() + 1, Event::Load { index });
        index
    }

    /// Submits the request that is due in a background load, and schedules the next.
    pub(super) fn continue_load(&mut self, index: usize) {
        self.submit_next(index);

        let load = &self.loads[index];
        if !load.has_ended() {
            let at_ns = self.now_ns().saturating_add(load.schedule.interval_ns);
            self.queue.push(at_ns, Event::Load { index });
        }
    }

    /// Runs until a background load has ended and has its responses, but not beyond `limit_ns`.
    pub(crate) fn finish_load(&mut self, index: usize, limit_ns: u64) {
        while !self.loads[index].has_ended() && self.step(limit_ns) {}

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

    fn submit_next(&mut self, index: usize) {
        let command = self.loads[index].command.clone();
        let Some(mut request) = self.request_for(&command) else { return };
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
