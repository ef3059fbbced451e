//! The schedule of a run: interleaves client arrivals with the steps of the injected causes.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::SmallRng;

use crate::clock::whole_ns;
use crate::known_causes::cause::{Cause, Need, need};
use crate::known_causes::clients::{Ask, Clients, Kind};
use crate::known_causes::cluster::{PlantedCluster, WARM_UP};
use crate::known_causes::plan::{Plan, Step, StepKind};
use crate::known_causes::{Planted, RECORDED_NS};

/// Duration of a cause, in milliseconds: short enough that most requests are unaffected.
const LASTS_MS: Range<u64> = 600..1_000;
/// Duration of a long cause, in election timeouts: enough for several elections.
const LONG_ELECTION_TIMEOUTS: Range<f64> = 5.0..6.0;
/// Maximum fraction of a run that a long cause may take.
const SHARE_MAX: f64 = 0.4;
/// The gap before the first cause, between exclusive causes, and after the last one.
const BETWEEN: Duration = Duration::from_millis(100);

/// A run in progress.
pub(super) struct Course<'a, C> {
    cluster: &'a mut C,
    clients: Clients,
    rng: SmallRng,
}

impl<'a, C: PlantedCluster> Course<'a, C> {
    pub(super) fn new(cluster: &'a mut C, seed: u64, rng: SmallRng) -> Self {
        let clients = Clients::new(seed, cluster);
        Course { cluster, clients, rng }
    }

    /// Runs to completion.
    pub(super) fn run(mut self, causes: &[Cause]) -> Result<Vec<Planted>, C::Refusal> {
        let (mut coming, end) = self.spans(causes);
        coming.sort_by_key(|(_, span)| std::cmp::Reverse(span.start));
        let planted = self.follow(coming, end)?;
        self.cluster.finish();
        Ok(planted)
    }

    /// Returns the interval of each cause, overlapping where allowed, and the end of the run.
    fn spans(&mut self, causes: &[Cause]) -> (Vec<(Cause, Range<Duration>)>, Duration) {
        let overlap = self.rng.random() && !need(causes, Need::Exclusive);
        let lasts = self.duration_of(causes);

        // A long cause lengthens the run, so that most requests stay normal.
        let recorded = Duration::from_nanos(RECORDED_NS.end - RECORDED_NS.start);
        let end = WARM_UP + recorded.max(lasts.div_f64(SHARE_MAX));
        let first = WARM_UP + BETWEEN;

        // Two causes that must not overlap share the time of one.
        if let [one, other] = causes
            && !overlap
        {
            let half = Duration::from_millis(LASTS_MS.end / 2);
            let second = first + half + BETWEEN;
            return (vec![(*one, first..first + half), (*other, second..second + half)], end);
        }

        let free = end - BETWEEN - lasts - first;
        let start = first + free.mul_f64(self.rng.random_range(0.0..1.0));
        (causes.iter().map(|cause| (*cause, start..start + lasts)).collect(), end)
    }

    /// Draws the duration of causes that run together.
    fn duration_of(&mut self, causes: &[Cause]) -> Duration {
        let usual = Duration::from_millis(self.rng.random_range(LASTS_MS));
        if !need(causes, Need::LongDuration) {
            return usual;
        }

        let timeouts = self.rng.random_range(LONG_ELECTION_TIMEOUTS);
        usual.max(self.cluster.pace().election.mul_f64(timeouts))
    }

    /// Runs the workload and the causes, which are in reverse order. A cause is planned when it
    /// starts, for the leader at that time.
    fn follow(
        &mut self,
        mut coming: Vec<(Cause, Range<Duration>)>,
        end: Duration,
    ) -> Result<Vec<Planted>, C::Refusal> {
        let (mut planted, mut steps) = (Vec::new(), VecDeque::<Step>::new());
        let (mut arrival, mut recording) = (Duration::ZERO, WARM_UP);
        self.touch_everything();

        loop {
            let cause = coming.last().map_or(Duration::MAX, |(_, span)| span.start);
            let step = steps.front().map_or(Duration::MAX, |step| step.at);
            let next = arrival.min(step).min(cause).min(recording);
            if next >= end {
                // Run the remaining steps, so that the last requests complete.
                steps.into_iter().try_for_each(|step| self.execute_step(step.what))?;
                return Ok(planted);
            }

            // At equal times, the recording begins first and a client arrives last.
            self.cluster.run_until(next);
            if next == recording {
                self.cluster.begin_recording();
                recording = Duration::MAX;
            } else if next == cause {
                let Some((cause, span)) = coming.pop() else { continue };
                let (what, more) = self.plan(cause, span);
                planted.push(what);
                steps.extend(more);
                steps.make_contiguous().sort_by_key(|step| step.at);
            } else if next == step {
                let Some(step) = steps.pop_front() else { continue };
                self.execute_step(step.what)?;
            } else {
                self.clients.arrive(self.cluster);
                arrival += self.clients.next_gap();
            }
        }
    }

    /// Warms up every region, so that no first access is recorded.
    fn touch_everything(&mut self) {
        for region in self.cluster.pd().regions() {
            self.clients.ask(self.cluster, &Ask::new(Kind::Write, &region));
            for node in 1..=self.cluster.nodes() {
                let ask = Ask { node: Some(node), ..Ask::new(Kind::Replica, &region) };
                self.clients.ask(self.cluster, &ask);
            }
        }
    }

    /// Plans a cause at a location chosen by the seed.
    fn plan(&mut self, cause: Cause, span: Range<Duration>) -> (Planted, Vec<Step>) {
        let regions = self.cluster.pd().regions();
        let region = regions[self.rng.random_range(0..regions.len())].clone();
        let leader = self.cluster.leader(region.id).unwrap_or(1);

        let mut plan = Plan {
            span,
            region,
            leader,
            regions,
            nodes: self.cluster.nodes(),
            pace: self.cluster.pace(),
            rng: &mut self.rng,
            node: leader,
            strength: Duration::ZERO,
            steps: Vec::new(),
        };
        cause.plan(&mut plan);

        // The plan may have moved the cause to another node or region.
        let planted = Planted {
            ailment: cause,
            node: plan.node,
            region: plan.region.id,
            span_ns: self.cluster.true_ns(plan.span.start)..self.cluster.true_ns(plan.span.end),
            strength_ns: whole_ns(plan.strength),
        };
        (planted, plan.steps)
    }

    fn execute_step(&mut self, what: StepKind) -> Result<(), C::Refusal> {
        match what {
            StepKind::Cluster(command) => self.cluster.execute(&command)?,
            StepKind::Ask(ask) => self.clients.ask(self.cluster, &ask),
            StepKind::Begin(behaviour) => self.clients.behaviours.push(behaviour),
            StepKind::End(behaviour) => self.clients.behaviours.retain(|known| *known != behaviour),
        }
        Ok(())
    }
}
