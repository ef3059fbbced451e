//! The settings that a store records when it starts and stops, so that the simulator can replay its recording.

use std::time::Duration;

use crate::config::{Config, Consistency};

/// Returns the settings that affect reads, as the options of `world` in a script.
pub(crate) fn of(config: &Config) -> String {
    let consistency = match config.consistency {
        Consistency::Strict => "strict",
        Consistency::Tikv => "tikv",
    };
    let hibernate = config.hibernate_after_ticks.map(|ticks| ticks.to_string());

    let mut options = vec![
        ("lease", time(config.max_leader_lease)),
        ("renew-by-tick", switch(config.renew_lease_by_tick)),
        ("tick", time(config.base_tick)),
        ("election", config.election_ticks.to_string()),
        ("heartbeat", config.heartbeat_ticks.to_string()),
        ("drift", config.allowed_drift.to_string()),
        ("consistency", consistency.to_owned()),
        ("retry", config.read_index_retry_ticks.to_string()),
        ("log-gap", config.follower_read_max_log_gap.to_string()),
        ("hibernate", hibernate.unwrap_or_else(|| "off".to_owned())),
        ("deadline", time(config.deadline)),
        ("log-gc", config.raft_log_gc_entries.to_string()),
        ("log-max", config.raft_log_max_entries.to_string()),
    ];
    options.extend(config.renew_lease_advance.map(|advance| ("renew-advance", time(advance))));
    if config.store_io_pool_size > 0 {
        options.push(("store-io-pool-size", config.store_io_pool_size.to_string()));
    }
    if !config.skip_bcast_commit || config.bcast_urgent_commits {
        options.push(("raft-bcast-commit", switch(!config.skip_bcast_commit)));
    }
    Vec::from_iter(options.iter().map(|(key, value)| format!("{key}={value}"))).join(" ")
}

fn switch(is_on: bool) -> String {
    if is_on { "on" } else { "off" }.to_owned()
}

fn time(duration: Duration) -> String {
    match duration.as_nanos() {
        ns if ns.is_multiple_of(1_000_000) => format!("{}ms", duration.as_millis()),
        ns => format!("{ns}ns"),
    }
}
