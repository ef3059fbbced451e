//! The script command `world`, which configures the simulation.

use std::time::Duration;

use raftlens_core::{Config, Consistency};

use crate::clock::whole_ns;
use crate::command::mistake::{Mistake, nearest};
use crate::command::settings::{SETTINGS, Setting};
use crate::command::words::{Words, number, span, unescaped};
use crate::config::SimConfig;
use crate::world::calls::{CallConfig, PoolSize};

/// A seed in which the election timeouts of n2 and n3 leave n1 some time as a deposed leader.
const SEED: u64 = 7;

const OPTIONS: &str = "seed, voters, learners, spares, clients, log-gc, log-max, split, consistency, hibernate, lease, tick, drift, heartbeat, \
                       election, renew-by-tick, renew-advance, retry, log-gap, deadline, rules-off, pool, queue, backoff, \
                       advance-ts, store-io-pool-size, raft-bcast-commit, busy-threshold, config, regions, zones, \
                       zone-latency, zone-jitter";

/// The default of TiKV's `readpool.unified.max-tasks-per-worker`.
const TASKS_PER_THREAD: usize = 2_000;
/// The least default of TiKV's `readpool.unified.max-thread-count`, which grows with the cores.
const TIKV_THREADS: usize = 4;
/// More threads than any machine gives to its read pool.
const MAX_THREADS: usize = 1_000;
/// The most regions of `regions=`. Each has a peer on every store, as on a TiKV node with 2.5 TiB.
const MAX_REGIONS: u64 = 10_000;

/// The settings of the line `world`.
pub(super) struct Setup {
    pub(super) sim: SimConfig,
    pub(super) calls: CallConfig,
    pub(super) is_tikv: bool,
    /// Whether an option has its name in TiKV, which errors then use too.
    pub(super) has_tikv_names: bool,
    /// Whether the regions begin with balanced leaders.
    pub(super) elects_leaders: bool,
    pool: PoolOptions,
    hibernates_as_tikv: bool,
}

/// The options that give the size of the read pool.
#[derive(Clone, Copy)]
struct PoolOptions {
    threads: usize,
    queue: Option<usize>,
    tasks_per_thread: usize,
}

/// Returns the defaults of TiKV's `raftstore` section, and client-go's timeout of a get.
fn tikv_config(others: Config) -> Config {
    Config {
        consistency: Consistency::Tikv,
        base_tick: Duration::from_secs(1),
        max_leader_lease: Duration::from_secs(9),
        // That lease leaves no room for drift.
        allowed_drift: 0.0,
        renew_lease_by_tick: true,
        // `pd-heartbeat-tick-interval`, the shortest timer of a region that hibernates.
        hibernated_tick_interval: 60,
        skip_bcast_commit: true,
        bcast_urgent_commits: true,
        store_io_pool_size: 1,
        raft_log_gc_entries: 50,
        // Three quarters of a region of 256 MiB, at 1 KiB for each entry.
        raft_log_max_entries: 196_608,
        deadline: Duration::from_secs(30),
        ..others
    }
}

/// Parses options such as `world voters=5 split=m consistency=tikv lease=86ms rules-off=L6,B1`. The
/// default is three voters, one region and no automatic lease renewal. With `random` as the first
/// word, latencies are drawn from the seed as in random search. With `tikv`, the defaults are TiKV's.
pub(super) fn parse(words: &mut Words<'_>) -> Result<Setup, Mistake> {
    let mut setup = Setup::of_preset(words);
    while let Some((key, value)) = words.any_option() {
        match Setting::of_tikv(key) {
            Some(setting) => setup
                .set_as_in_tikv(setting, value)
                .map_err(|why| Mistake::Setting { key: key.to_owned(), why: Box::new(why) })?,
            None => setup.set(key, value)?,
        }
    }

    if words.peek() == Some("tikv") {
        return Err(Mistake::Missing("`tikv` before the options, as in `world tikv voters=5`"));
    }
    setup.finish()
}

impl Setup {
    /// Parses the words `tikv` and `random`.
    fn of_preset(words: &mut Words<'_>) -> Setup {
        let mut is_tikv = words.flag("tikv");
        let mut sim = match words.flag("random") {
            true => SimConfig::new(SEED),
            false => SimConfig::scripted(SEED),
        };
        sim.core.renew_lease_by_tick &= sim.clients > 0;

        is_tikv |= words.flag("tikv");
        let mut calls = CallConfig::default();
        let mut pool = PoolOptions { threads: 0, queue: None, tasks_per_thread: TASKS_PER_THREAD };
        if is_tikv {
            sim.core = tikv_config(sim.core);
            (calls.has_backoff, calls.advance_ts) = (true, Duration::from_secs(20));
            pool.threads = TIKV_THREADS;
        }

        Setup {
            sim,
            calls,
            is_tikv,
            has_tikv_names: false,
            elects_leaders: false,
            pool,
            hibernates_as_tikv: is_tikv,
        }
    }

    fn set_as_in_tikv(&mut self, setting: &Setting, value: &str) -> Result<(), Mistake> {
        self.has_tikv_names = true;
        let value = setting.option_value(value)?;

        // TiKV takes zero for its default, a quarter of the lease.
        if setting.option == "renew-advance" && span(&value)?.is_zero() {
            self.sim.core.renew_lease_advance = None;
            return Ok(());
        }
        self.set(setting.option, &value)
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), Mistake> {
        let (config, calls) = (&mut self.sim, &mut self.calls);
        match key {
            "seed" => config.seed = number(value)?,
            "voters" => config.voters = number(value)?,
            "spares" => config.spares = number(value)?,
            "clients" => config.clients = number(value)?,
            "learners" => config.learners = number(value)?,
            "split" if value.is_empty() => config.split_keys = Vec::new(),
            "split" => {
                config.split_keys = value.split(',').map(unescaped).collect::<Result<_, _>>()?;
            }
            "regions" => (config.split_keys, self.elects_leaders) = (split_keys(value)?, true),
            "zones" => config.zones.count = number(value)?,
            "zone-latency" => config.zones.latency_ns = whole_ns(span(value)?),
            "zone-jitter" => config.zones.jitter_ns = whole_ns(span(value)?),
            "hibernate" => {
                self.hibernates_as_tikv = value == "on";
                let ticks = if switch(value).is_ok() { None } else { Some(number(value)?) };
                config.core.hibernate_after_ticks = ticks;
            }
            "pool" => self.pool.threads = pool_threads(value)?,
            "queue" => self.pool.queue = Some(number(value)?),
            "max-tasks-per-worker" => self.pool.tasks_per_thread = number(value)?,
            "backoff" => calls.has_backoff = switch(value)?,
            "advance-ts" => calls.advance_ts = interval(value)?,
            "busy-threshold" => calls.busy_threshold = span(value)?,
            "rules-off" => {
                for id in value.split(',') {
                    config.rules = config.rules.without(id.parse()?);
                }
            }
            "config" => return Err(Mistake::Missing("only one `config=`")),
            _ => set_in_store(&mut config.core, key, value)?,
        }
        Ok(())
    }

    /// Derives what depends on several options.
    fn finish(mut self) -> Result<Setup, Mistake> {
        let PoolOptions { threads, queue, tasks_per_thread } = self.pool;
        if threads > 0 {
            let queue = queue.unwrap_or(threads.saturating_mul(tasks_per_thread));
            self.calls.pool = Some(PoolSize { threads, queue });
        } else if queue.is_some() {
            return Err(Mistake::Missing(
                "the threads of the read pool beside `queue=`, as in `pool=4`",
            ));
        }
        if !self.calls.busy_threshold.is_zero() && (threads == 0 || !self.calls.has_backoff) {
            return Err(Mistake::Missing("`pool=4 backoff=on` or `tikv` beside `busy-threshold=`"));
        }

        // A leader of TiKV tries to hibernate once in each election timeout.
        let core = &mut self.sim.core;
        if self.hibernates_as_tikv {
            core.hibernate_after_ticks = Some(core.election_ticks);
        }

        // A snapshot must outlive an election, and a script has no option for that.
        if core.snapshot_idle_ticks <= core.election_ticks {
            core.snapshot_idle_ticks = core.election_ticks.saturating_mul(2);
        }
        Ok(self)
    }
}

/// Sets an option that is a field of the store's configuration.
fn set_in_store(core: &mut Config, key: &str, value: &str) -> Result<(), Mistake> {
    match key {
        "log-gc" => core.raft_log_gc_entries = number(value)?,
        "log-max" => core.raft_log_max_entries = number(value)?,
        "consistency" => {
            core.consistency = match value {
                "strict" => Consistency::Strict,
                "tikv" => Consistency::Tikv,
                _ => return Err(unknown(value, "consistency", "strict, tikv")),
            };
        }
        "lease" => core.max_leader_lease = span(value)?,
        "tick" => core.base_tick = span(value)?,
        "drift" => core.allowed_drift = number(value)?,
        "heartbeat" => core.heartbeat_ticks = number(value)?,
        "election" => core.election_ticks = number(value)?,
        "renew-by-tick" => core.renew_lease_by_tick = switch(value)?,
        "renew-advance" => core.renew_lease_advance = Some(span(value)?),
        "retry" if switch(value).is_ok() => {
            let what = "a number of ticks; `backoff=on` makes the client retry";
            return Err(Mistake::BadForm { word: value.to_owned(), what });
        }
        "retry" => core.read_index_retry_ticks = number(value)?,
        "log-gap" => core.follower_read_max_log_gap = number(value)?,
        "deadline" => core.deadline = span(value)?,
        "store-io-pool-size" => core.store_io_pool_size = number(value)?,
        "raft-bcast-commit" => {
            (core.skip_bcast_commit, core.bcast_urgent_commits) = (!switch(value)?, true);
        }
        _ => return Err(unknown_option(key)),
    }
    Ok(())
}

/// Suggests a name of TiKV only for a near miss, since the list of all would be too long.
fn unknown_option(key: &str) -> Mistake {
    let short = key.rsplit('.').next().unwrap_or(key);
    let tikv_keys = SETTINGS.iter().map(Setting::tikv_key).filter(|name| !name.is_empty());
    let of_tikv = nearest(short, tikv_keys).filter(|_| nearest(key, OPTIONS.split(", ")).is_none());
    unknown(key, "option", of_tikv.unwrap_or(OPTIONS))
}

/// Returns the boundaries of `regions=1000`: r2 begins at `key00002`, and so on.
fn split_keys(regions: &str) -> Result<Vec<Vec<u8>>, Mistake> {
    let Ok(count @ 1..=MAX_REGIONS) = regions.parse() else {
        let what = "a number of regions from 1 to 10000";
        return Err(Mistake::BadForm { word: regions.to_owned(), what });
    };
    Ok((2..=count).map(|region| format!("key{region:05}").into_bytes()).collect())
}

/// Parses the size of a read pool; zero for `off`.
fn pool_threads(value: &str) -> Result<usize, Mistake> {
    match value.parse() {
        _ if value == "off" => Ok(0),
        Ok(threads @ 1..=MAX_THREADS) => Ok(threads),
        _ => {
            let what = "a number of threads from 1 to 1000, or off";
            Err(Mistake::BadForm { word: value.to_owned(), what })
        }
    }
}

fn interval(value: &str) -> Result<Duration, Mistake> {
    let interval = span(value)?;
    if interval < Duration::from_millis(1) {
        let what = "an interval of at least 1ms";
        return Err(Mistake::BadForm { word: value.to_owned(), what });
    }
    Ok(interval)
}

fn switch(value: &str) -> Result<bool, Mistake> {
    match value {
        "on" => Ok(true),
        "off" => Ok(false),
        _ => Err(unknown(value, "value", "on, off")),
    }
}

fn unknown(word: &str, what: &'static str, known: &str) -> Mistake {
    Mistake::UnknownWord { word: word.to_owned(), what, known: known.to_owned() }
}
