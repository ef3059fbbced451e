//! A node's apply worker in simulated time, and the oracles that watch what it applies.

use raftlens_core::RegionId;
use raftlens_core::internal::{ApplyRes, ApplyTask, PeerMsg, ThreadMeter, apply, load_region};
use rand::RngExt;

use crate::oracle::{AppliedMonotonic, Invariant, flashback};
use crate::world::World;
use crate::world::poll::random_span;
use crate::world::queue::Event;

/// Number of apply threads per node.
const APPLY_WORKERS: u64 = 2;

impl World {
    /// Schedules a node's next apply task.
    pub(crate) fn plan_apply(&mut self, node: u64) {
        let (now_ns, span) = (self.now_ns(), self.config.apply_ns.clone());
        let (is_paused, incarnation) =
            (self.node(node).paused_apply > 0, self.node(node).incarnation);
        let extra_ns = self.node(node).apply_extra_ns;
        let Some(running) = &mut self.node_mut(node).running else { return };
        if is_paused
            || running.apply.is_empty()
            || std::mem::replace(&mut running.apply_planned, true)
        {
            return;
        }

        running.apply_started_at = running.ctx.monotonic_raw_now();
        let at_ns = (now_ns + random_span(&mut self.rng, &span)).saturating_add(extra_ns);
        self.queue.push(at_ns, Event::Apply { node, incarnation });
    }

    /// Runs one apply task of a node.
    pub(crate) fn apply(&mut self, node: u64) {
        let Some(task) = self.next_apply_task(node) else { return };
        let Some(running) = &self.node(node).running else { return };
        let (engine, region) = (&running.ctx.engine, task.region_id);
        let first_index = task.entries().first().map(|entry| entry.index);

        // The task is consumed, so copy its entries if an oracle needs them.
        let event = self.apply_event(node, region);
        let is_news = task
            .entries()
            .last()
            .is_some_and(|last| self.oracles.freshness.needs(event, last.index));
        let entries =
            if is_news || self.has_flashbacks { task.entries().to_vec() } else { Vec::new() };
        let is_in_flashback = self.has_flashbacks
            && load_region(engine, region).is_ok_and(|state| state.region.is_in_flashback);

        let result = match apply(engine, task) {
            Ok(result) => result,
            Err(error) => return self.stop_store(node, &error),
        };

        // The worker has run since the task was planned, and has slept through any pause before that.
        let (mut meter, now) = (ThreadMeter::default(), running.ctx.monotonic_raw_now());
        meter.add_cpu(now.saturating_since(running.apply_started_at));
        running.ctx.watchdog.on_applied(meter.lap(now), now);

        if let Some(result) = result {
            self.oracles.freshness.applied(event, &entries, &result.results);
            if let Some(versions) = &mut self.calls.versions {
                versions.add(event, &entries, &result.results);
            }
            if self.has_flashbacks
                && let Err(words) = flashback(is_in_flashback, &entries, &result.results)
            {
                let words = format!("region {region} on n{node}: {words}");
                self.violate(Invariant::Linearizability, words, Vec::new());
            }
            self.post_apply_result(node, region, first_index, result);
        }

        self.wake(node);
        self.plan_apply(node);
    }

    /// Takes the task that runs next; `None` if the worker is paused or idle.
    fn next_apply_task(&mut self, node: u64) -> Option<ApplyTask> {
        let is_paused = self.node(node).paused_apply > 0;
        self.node_mut(node).running.as_mut()?.apply_planned = false;
        if is_paused {
            return None;
        }

        // A store has several apply threads with disjoint regions. Pick one at random.
        let is_fixed = self.config.apply_ns.is_empty();
        let worker = if is_fixed { None } else { Some(self.rng.random_range(0..APPLY_WORKERS)) };
        let tasks = &mut self.node_mut(node).running.as_mut()?.apply;
        let index = tasks.iter().position(|task| worker == Some(task.region_id.0 % APPLY_WORKERS));
        tasks.remove(index.unwrap_or(0))
    }

    /// Sends the result of a task to its peer, and logs and counts its changes.
    fn post_apply_result(
        &mut self,
        node: u64,
        region: RegionId,
        first_index: Option<u64>,
        mut result: ApplyRes,
    ) {
        let changes: Vec<&'static str> =
            result.changes.iter().map(|change| change.as_str()).collect();
        let last_index = result.applied_index;

        let Some(running) = &mut self.node_mut(node).running else { return };
        let before = running.applied.insert(region, last_index);
        result.applying = Some(running.apply_started_at..running.ctx.monotonic_raw_now());
        running.router.post(region, PeerMsg::ApplyRes(result));

        if let (Some(first), Some(before)) = (first_index, before)
            && let Err(words) = AppliedMonotonic::check_contiguous(node, region.0, before, first)
        {
            self.violate(Invariant::AppliedMonotonic, words, Vec::new());
        }

        let names: String = changes.iter().flat_map(|change| [" ", change]).collect();
        self.note_applied(node, region.0, last_index, &names);
        for change in changes {
            *self.changes.entry(change).or_default() += 1;
            self.met(node, region.0, change);
        }
    }
}
