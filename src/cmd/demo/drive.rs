//! Starts the cluster and drives reads through every mode, then through every condition.

use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, bail};
use raftlens_analysis::Cause;
use raftlens_core::{Client, Cluster, ClusterConfig, Config, Error, ReadFrom, RegionId, StoreId};

use crate::cmd::demo::faults::Fault;
use crate::cmd::demo::{Progress, conditions, incident};

/// Timeout for a scenario to reach its expected state.
const SCENARIO_TIMEOUT: Duration = Duration::from_secs(10);

/// Shortest time for which a fault holds reads back. It is several times a ReadIndex round of an
/// unoptimized build on an idle machine.
const MIN_PAUSE: Duration = Duration::from_millis(15);

/// Longest such time, which keeps a read well within its deadline of 3 s.
const MAX_PAUSE: Duration = Duration::from_millis(500);

/// A fault holds reads back for this many normal replica reads. A read is slow from three times the
/// median, and the rest is a margin for the stalls of a busy machine.
const PAUSE_FACTOR: u32 = 8;

/// The settings of one run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    /// The factor by which faults last longer than this machine seems to need.
    pub(crate) stretch: u32,
}

/// How a run ended, once its cluster had started.
pub(crate) enum DriveOutcome {
    Finished(Vec<Fault>),
    /// A scenario did not reach its expected state, as after an election that a stall caused.
    Spoiled(anyhow::Error),
    Interrupted,
}

/// The running cluster that the scenarios use.
pub(crate) struct Driver {
    pub(crate) cluster: Cluster,
    pub(crate) client: Client,
    pub(crate) config: Config,
    /// How long a fault holds reads back.
    pub(crate) pause: Duration,
}

/// The key that most reads use; it is in region 1.
pub(crate) const KEY: &[u8] = b"key-007";
/// A key of region 2.
pub(crate) const OTHER_KEY: &[u8] = b"user-007";
/// The region of [`KEY`].
pub(crate) const REGION: RegionId = RegionId(1);

impl Driver {
    /// Runs the demo in `data`, until it ends or `interrupted` completes.
    pub(crate) async fn run(
        data: &Path,
        plan: Plan,
        progress: &Progress,
        interrupted: impl Future<Output = ()>,
    ) -> Result<DriveOutcome> {
        progress.step("starting three stores");
        let mut config = ClusterConfig::new(data.to_owned(), vec![b"m".to_vec(), b"t".to_vec()]);
        config.config = Config::fast();
        config.tracer = raftlens_cluster::tracer();
        config.seed = plan.seed;
        let fast = config.config.clone();
        let cluster = Cluster::start(config).await.context("the cluster did not start")?;
        let client = cluster.client();
        let mut driver = Driver { cluster, client, config: fast, pause: MIN_PAUSE };

        let outcome = match driver.start_all_stores() {
            Ok(()) => Ok(tokio::select! {
                driven = driver.drive(plan, progress) => {
                    driven.map_or_else(DriveOutcome::Spoiled, DriveOutcome::Finished)
                }
                () = interrupted => DriveOutcome::Interrupted,
            }),
            Err(error) => Err(error),
        };

        // Always stop the cluster, so that nothing still writes to the directory.
        driver.cluster.stop().await;
        outcome
    }

    fn start_all_stores(&mut self) -> Result<()> {
        for id in (1..=3).map(StoreId) {
            if self.cluster.store(id).is_none() {
                let needs = "the demo needs all three stores: pass an empty directory";
                self.cluster.start_store(id).context(needs)?;
            }
        }
        Ok(())
    }

    async fn drive(&mut self, plan: Plan, progress: &Progress) -> Result<Vec<Fault>> {
        self.cluster.wait_for_leaders(SCENARIO_TIMEOUT).await.context("no leaders were elected")?;
        progress.step("writing");
        self.write_keys().await?;

        progress.step("reading in every mode");
        conditions::modes::lease(self).await?;
        conditions::modes::shared_snapshot(self).await?;
        conditions::modes::quorum(self).await?;
        conditions::modes::read_index_only(self).await?;
        let normal = conditions::modes::replica(self).await?;

        // A fault must stand out from the normal latency, which is higher on a busy machine.
        self.pause = ((normal * PAUSE_FACTOR).max(MIN_PAUSE) * plan.stretch).min(MAX_PAUSE);
        self.inject_faults(progress).await
    }

    async fn inject_faults(&self, progress: &Progress) -> Result<Vec<Fault>> {
        use crate::cmd::demo::conditions::{disk, lag, leader, lease, refused};
        type Scenario<'a> = std::pin::Pin<Box<dyn Future<Output = Result<()>> + 'a>>;
        let first_leader = self.leader().await?;
        let scenarios: [(&str, &[Cause], Scenario<'_>); 8] = [
            (
                "slow fsync on the leader",
                &[incident::CAUSE],
                Box::pin(disk::slow_fsync(self, first_leader)),
            ),
            (
                "heartbeat acks delayed until the lease expires",
                &[Cause::QuorumNetwork],
                Box::pin(lease::expired(self)),
            ),
            ("leader transfer stuck", &[Cause::LeaseSuspect], Box::pin(lease::suspect(self))),
            (
                "apply paused on the leader",
                &[Cause::ApplyLagLeader],
                Box::pin(lag::leader_behind(self)),
            ),
            (
                "apply paused on a follower",
                &[Cause::ApplyLagReplica],
                Box::pin(lag::replica_behind(self)),
            ),
            (
                "new leader cannot commit its first entry",
                &[Cause::NewLeader],
                Box::pin(leader::uncommitted_no_op(self)),
            ),
            ("follower partitioned", &[Cause::Partition], Box::pin(leader::no_known_leader(self))),
            (
                "requests with a wrong store, epoch or term",
                &[Cause::Refused, Cause::EpochChange],
                Box::pin(async {
                    refused::invalid_context(self).await?;
                    refused::flashback(self).await
                }),
            ),
        ];
        // The clock of the spans.
        let now_ns = || {
            SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as u64)
        };
        let mut faults = Vec::new();
        for (what, causes, scenario) in scenarios {
            progress.step(what);
            let from_ns = now_ns();
            scenario.await?;
            faults.push(Fault { what, causes, active_ns: from_ns..now_ns(), first_leader });
        }
        Ok(faults)
    }

    async fn write_keys(&self) -> Result<()> {
        for number in 0..40 {
            for prefix in ["key", "user"] {
                let key = format!("{prefix}-{number:03}");
                let value = format!("value of {key}").into_bytes();
                self.client.write(key.as_bytes(), Some(value)).await.context(key)?;
            }
        }
        self.client.write(b"key-039", None).await.context("deleting")?;
        Ok(())
    }

    /// Reads [`KEY`], retrying until it succeeds.
    pub(crate) async fn read(&self, from: ReadFrom) -> Result<()> {
        let answer = self.client.read(KEY, from).await?;
        if answer.value.is_none() {
            bail!("a read of {} from {from:?} returned no value", KEY.escape_ascii());
        }
        Ok(())
    }

    /// Waits for [`REGION`] to have a leader and returns its store.
    pub(crate) async fn leader(&self) -> Result<StoreId> {
        self.poll_until("a leader", || async {
            let (_, leader) = self.cluster.pd().region(REGION)?;
            let leader = leader?.store();
            // The routing table may be stale; a successful leader read confirms it.
            self.client.read_once(KEY, ReadFrom::Leader).await.ok().map(|_| leader)
        })
        .await
    }

    /// A follower store of [`REGION`].
    pub(crate) async fn follower(&self) -> Result<StoreId> {
        let leader = self.leader().await?;
        Ok(StoreId(leader.0 % 3 + 1))
    }

    /// Polls `attempt` until it returns a value or times out.
    pub(crate) async fn poll_until<T, F>(
        &self,
        what: &str,
        mut attempt: impl FnMut() -> F,
    ) -> Result<T>
    where
        F: Future<Output = Option<T>>,
    {
        let tries = async {
            loop {
                if let Some(found) = attempt().await {
                    return found;
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(SCENARIO_TIMEOUT, tries)
            .await
            .with_context(|| format!("timed out after {SCENARIO_TIMEOUT:?} waiting for {what}"))
    }
}

/// Fails unless `result` is an error that `expected` recognises.
pub(crate) fn expect_error<T>(
    what: &str,
    result: Result<T, Error>,
    expected: impl FnOnce(&Error) -> bool,
) -> Result<()> {
    match result {
        Err(error) if expected(&error) => Ok(()),
        Err(error) => bail!("{what} was rejected with an unexpected error: {error}"),
        Ok(_) => bail!("{what} was served, but should have been rejected"),
    }
}
