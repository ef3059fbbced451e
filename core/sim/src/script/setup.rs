//! The script command `world`, which configures the simulation.

use std::time::Duration;

use raftlens_core::{Config, Consistency};

use crate::command::mistake::Mistake;
use crate::command::words::{Words, number, span, unescaped};
use crate::config::SimConfig;
use crate::world::calls::{CallConfig, PoolSize};

/// A seed in which the election timeouts of n2 and n3 leave n1 some time as a deposed leader.
const SEED: u64 = 7;

const OPTIONS: &str = "seed, voters, learners, spares, clients, log-gc, log-max, split, consistency, hibernate, lease, tick, drift, heartbeat, \
                       election, renew-by-tick, renew-advance, retry, log-gap, deadline, rules-off, pool, queue, backoff, \
                       advance-ts";

/// The default of TiKV's `readpool.unified.max-tasks-per-worker`.
const TASKS_PER_THREAD: usize = 2_000;
/// The least default of TiKV's `readpool.unified.max-thread-count`, which grows with the cores.
const TIKV_THREADS: usize = 4;
/// More threads than any machine gives to its read pool.
const MAX_THREADS: usize = 1_000;

/// The settings of the line `world`.
pub(super) struct Setup {
    pub(super) sim: SimConfig,
    pub(super) calls: CallConfig,
    pub(super) is_tikv: bool,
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
        // A leader tries to hibernate once in each election timeout.
        hibernate_after_ticks: Some(10),
        // TiKV broadcasts the commit of a split at once. Otherwise the new region would miss its first election.
        skip_bcast_commit: false,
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
    let mut is_tikv = words.flag("tikv");
    let mut config = match words.flag("random") {
        true => SimConfig::new(SEED),
        false => SimConfig::scripted(SEED),
    };
    config.core.renew_lease_by_tick &= config.clients > 0;

    is_tikv |= words.flag("tikv");
    let (mut calls, mut threads, mut queue) = (CallConfig::default(), 0, None);
    if is_tikv {
        config.core = tikv_config(config.core);
        (calls.has_backoff, calls.advance_ts, threads) =
            (true, Duration::from_secs(20), TIKV_THREADS);
    }

    while let Some((key, value)) = words.any_option() {
        match key {
            "seed" => config.seed = number(value)?,
            "voters" => config.voters = number(value)?,
            "spares" => config.spares = number(value)?,
            "clients" => config.clients = number(value)?,
            "hibernate" if value == "off" => config.core.hibernate_after_ticks = None,
            "hibernate" => config.core.hibernate_after_ticks = Some(number(value)?),
            "log-gc" => config.core.raft_log_gc_entries = number(value)?,
            "log-max" => config.core.raft_log_max_entries = number(value)?,
            "learners" => config.learners = number(value)?,
            "split" if value.is_empty() => config.split_keys = Vec::new(),
            "split" => {
                config.split_keys = value.split(',').map(unescaped).collect::<Result<_, _>>()?;
            }
            "consistency" => {
                config.core.consistency = match value {
                    "strict" => Consistency::Strict,
                    "tikv" => Consistency::Tikv,
                    _ => return Err(unknown(value, "consistency", "strict, tikv")),
                };
            }
            "lease" => config.core.max_leader_lease = span(value)?,
            "tick" => config.core.base_tick = span(value)?,
            "drift" => config.core.allowed_drift = number(value)?,
            "heartbeat" => config.core.heartbeat_ticks = number(value)?,
            "election" => config.core.election_ticks = number(value)?,
            "renew-by-tick" => config.core.renew_lease_by_tick = switch(value)?,
            "renew-advance" => config.core.renew_lease_advance = Some(span(value)?),
            "retry" if switch(value).is_ok() => {
                let what = "a number of ticks; `backoff=on` makes the client retry";
                return Err(Mistake::BadForm { word: value.to_owned(), what });
            }
            "retry" => config.core.read_index_retry_ticks = number(value)?,
            "log-gap" => config.core.follower_read_max_log_gap = number(value)?,
            "deadline" => config.core.deadline = span(value)?,
            "pool" => threads = pool_threads(value)?,
            "queue" => queue = Some(number(value)?),
            "backoff" => calls.has_backoff = switch(value)?,
            "advance-ts" => calls.advance_ts = interval(value)?,
            "rules-off" => {
                for id in value.split(',') {
                    config.rules = config.rules.without(id.parse()?);
                }
            }
            _ => return Err(unknown(key, "option", OPTIONS)),
        }
    }

    if words.peek() == Some("tikv") {
        return Err(Mistake::Missing("`tikv` before the options, as in `world tikv voters=5`"));
    }
    if threads > 0 {
        calls.pool = Some(PoolSize { threads, queue: queue.unwrap_or(threads * TASKS_PER_THREAD) });
    } else if queue.is_some() {
        return Err(Mistake::Missing(
            "the threads of the read pool beside `queue=`, as in `pool=4`",
        ));
    }

    // A snapshot must outlive an election, and a script has no option for that.
    let core = &mut config.core;
    if core.snapshot_idle_ticks <= core.election_ticks {
        core.snapshot_idle_ticks = core.election_ticks.saturating_mul(2);
    }
    Ok(Setup { sim: config, calls, is_tikv })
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
