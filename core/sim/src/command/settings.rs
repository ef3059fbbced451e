//! The table of settings: the option of `world`, its name in TiKV, and its field in `Config`.

use std::time::Duration;

use crate::command::mistake::Mistake;
use crate::command::words::{format_duration, span};

/// One setting of a world.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Setting {
    /// The option of `world`.
    pub(crate) option: &'static str,
    /// Its key in `tikv.toml` with the section, or its variable in TiDB; empty if they have none.
    pub(crate) tikv: &'static str,
    /// The name that a `ConfigError` has for it; empty if none does.
    pub(crate) field: &'static str,
    kind: Kind,
}

/// The form of a value in TiKV.
#[derive(Clone, Copy, Debug)]
enum Kind {
    Number,
    Time,
    Switch,
}

const fn setting(
    option: &'static str,
    tikv: &'static str,
    field: &'static str,
    kind: Kind,
) -> Setting {
    Setting { option, tikv, field, kind }
}

/// The settings that have another name in TiKV or in `Config`.
#[rustfmt::skip]
pub(crate) const SETTINGS: &[Setting] = &[
    setting("tick", "raftstore.raft-base-tick-interval", "base_tick", Kind::Time),
    setting("heartbeat", "raftstore.raft-heartbeat-ticks", "heartbeat_ticks", Kind::Number),
    setting("election", "raftstore.raft-election-timeout-ticks", "election_ticks", Kind::Number),
    setting("drift", "", "allowed_drift", Kind::Number),
    setting("lease", "raftstore.raft-store-max-leader-lease", "max_leader_lease", Kind::Time),
    setting("renew-advance", "raftstore.renew-leader-lease-advance-duration", "renew_lease_advance", Kind::Time),
    setting("retry", "raftstore.raft-read-index-retry-interval-ticks", "read_index_retry_ticks", Kind::Number),
    setting("log-gap", "raftstore.follower-read-max-log-gap", "follower_read_max_log_gap", Kind::Number),
    setting("hibernate", "raftstore.hibernate-regions", "hibernate_after_ticks", Kind::Switch),
    setting("log-gc", "raftstore.raft-log-gc-threshold", "raft_log_gc_entries", Kind::Number),
    setting("log-max", "raftstore.raft-log-gc-count-limit", "raft_log_max_entries", Kind::Number),
    setting("store-io-pool-size", "raftstore.store-io-pool-size", "", Kind::Number),
    setting("raft-bcast-commit", "raftstore.raft-bcast-commit", "", Kind::Switch),
    setting("pool", "readpool.unified.max-thread-count", "", Kind::Number),
    setting("max-tasks-per-worker", "readpool.unified.max-tasks-per-worker", "", Kind::Number),
    setting("advance-ts", "resolved-ts.advance-ts-interval", "", Kind::Time),
    setting("busy-threshold", "tidb_load_based_replica_read_threshold", "", Kind::Time),
];

impl Setting {
    /// Finds the setting with this name in TiKV, with or without its section.
    pub(crate) fn of_tikv(name: &str) -> Option<&'static Setting> {
        let mut named = SETTINGS.iter().filter(|setting| !setting.tikv.is_empty());
        named.find(|setting| name == setting.tikv || name == setting.tikv_key())
    }

    /// Returns its name in TiKV without the section.
    pub(crate) fn tikv_key(&self) -> &'static str {
        self.tikv.rsplit('.').next().unwrap_or_default()
    }

    /// Converts a value as TiKV writes it into that of the option.
    pub(crate) fn option_value(&self, value: &str) -> Result<String, Mistake> {
        let value = value.trim_matches('"');
        let bad = |what| Mistake::BadForm { word: value.to_owned(), what };

        match (self.kind, value) {
            (Kind::Number, _) => {
                Ok(value.parse::<u64>().map_err(|_| bad("a whole number"))?.to_string())
            }
            (Kind::Time, _) => {
                let duration = span(value).ok().or_else(|| tikv_duration(value));
                duration.map(format_duration).ok_or(bad("a duration, such as 500ms or 1m30s"))
            }
            (Kind::Switch, "true" | "on") => Ok("on".to_owned()),
            (Kind::Switch, "false" | "off") => Ok("off".to_owned()),
            (Kind::Switch, _) => Err(bad("true or false")),
        }
    }
}

/// Parses a duration of TiKV, which is a sum of terms from days down to microseconds, as in `1m30s`.
fn tikv_duration(text: &str) -> Option<Duration> {
    let (mut rest, mut sum) = (text, None);
    while let Some(unit_at) = rest.find(char::is_alphabetic) {
        let length = rest[unit_at..].find(|it: char| !it.is_alphabetic());
        let (term, after) = rest.split_at(length.map_or(rest.len(), |length| unit_at + length));
        let term = match term.split_at(unit_at) {
            (number, "h") => span(&format!("{number}m")).ok()?.checked_mul(60)?,
            (number, "d") => span(&format!("{number}m")).ok()?.checked_mul(24 * 60)?,
            _ => span(term).ok()?,
        };
        (rest, sum) = (after, Some(term.checked_add(sum.unwrap_or_default())?));
    }
    sum.filter(|_| rest.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_of_tikv_are_sums() {
        for (text, seconds) in [("1m30s", 90), ("2h", 7_200), ("1d0.5h", 88_200), ("1s1000ms", 2)] {
            assert_eq!(tikv_duration(text), Some(Duration::from_secs(seconds)), "{text}");
        }
        for bad in ["", "10", "1m30", "s", "1w", "-1s", "1é"] {
            assert_eq!(tikv_duration(bad), None, "{bad}");
        }
    }

    #[test]
    fn the_manual_has_each_name_beside_its_option() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/scripts.md");
        let manual = std::fs::read_to_string(path).unwrap();

        for Setting { option, tikv, .. } in SETTINGS.iter().filter(|it| !it.tikv.is_empty()) {
            let row = format!("| `{tikv}` | `{option}` |");
            assert!(manual.contains(&row), "{row}");
        }
    }
}
