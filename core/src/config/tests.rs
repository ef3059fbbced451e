//! Table-driven tests of configuration validation.

use super::*;

#[test]
fn defaults_are_safe() {
    assert_eq!(Config::default().validate(), Ok(()));
    assert_eq!(Config::fast().validate(), Ok(()));
}

#[test]
fn an_unsafe_lease_is_refused_with_its_arithmetic() {
    // (election ticks, lease in ticks, drift, safe)
    let rows = [
        (10, 9.0, 0.0, true),
        (10, 9.01, 0.0, false),
        (10, 10.0, 0.0, false),
        (10, 8.5, 0.01, true),
        (10, 8.5, 0.03, false),
        (5, 4.0, 0.0, true),
        (5, 4.0, 0.001, false),
    ];
    for (election_ticks, lease_ticks, allowed_drift, safe) in rows {
        let base_tick = Duration::from_millis(100);
        let max_leader_lease = base_tick.mul_f64(lease_ticks);
        let config = Config {
            base_tick,
            election_ticks,
            max_leader_lease,
            allowed_drift,
            ..Config::default()
        };
        assert_eq!(config.validate().is_ok(), safe, "{lease_ticks} of {election_ticks}");
    }
    let config = Config { max_leader_lease: Duration::from_secs(1), ..Config::default() };
    let text = config.validate().unwrap_err().to_string();
    assert!(text.contains("1.01s") && text.contains("891ms"), "{text}");
}

#[test]
fn each_setting_out_of_its_range_is_refused_by_name() {
    type Change = fn(&mut Config);
    let rows: [(&str, Change); 26] = [
        ("base_tick", |config| config.base_tick = Duration::ZERO),
        ("base_tick", |config| config.base_tick = Duration::from_micros(999)),
        ("base_tick", |config| config.base_tick = Duration::MAX),
        ("heartbeat_ticks", |config| config.heartbeat_ticks = 0),
        ("election_ticks", |config| config.election_ticks = 0),
        ("election_ticks", |config| config.election_ticks = config.heartbeat_ticks),
        ("election_ticks", |config| config.election_ticks = usize::MAX),
        ("allowed_drift", |config| config.allowed_drift = -0.01),
        ("allowed_drift", |config| config.allowed_drift = 0.5),
        ("allowed_drift", |config| config.allowed_drift = f64::NAN),
        ("allowed_drift", |config| config.allowed_drift = f64::INFINITY),
        ("max_leader_lease", |config| config.max_leader_lease = Duration::ZERO),
        ("max_leader_lease", |config| config.max_leader_lease = Duration::MAX),
        ("renew_lease_advance", |config| {
            config.renew_lease_advance = Some(config.max_leader_lease)
        }),
        ("deadline", |config| config.deadline = Duration::ZERO),
        ("deadline", |config| config.deadline = Duration::MAX),
        ("hibernate_after_ticks", |config| config.hibernate_after_ticks = Some(0)),
        ("hibernate_after_ticks", |config| {
            config.hibernate_after_ticks = Some(config.heartbeat_ticks)
        }),
        ("hibernate_after_ticks", |config| config.hibernate_after_ticks = Some(usize::MAX)),
        ("follower_read_max_log_gap", |config| config.follower_read_max_log_gap = 0),
        ("read_index_retry_ticks", |config| config.read_index_retry_ticks = 0),
        ("mailbox_capacity", |config| config.mailbox_capacity = 0),
        ("poll_batch", |config| config.poll_batch = 0),
        ("poll_batch", |config| config.poll_batch = usize::MAX),
        ("raft_pollers", |config| config.raft_pollers = 0),
        ("apply_workers", |config| config.apply_workers = 0),
    ];
    for (expected, change) in rows {
        let mut config = Config::default();
        change(&mut config);
        let refused = config.validate().unwrap_err();
        let ConfigError::OutOfRange { name, value, must } = &refused else { panic!("{refused}") };
        assert_eq!(*name, expected, "{refused}");
        assert!(!value.is_empty() && !must.is_empty());
    }
    let sound: [Change; 4] = [
        |config| config.hibernate_after_ticks = Some(config.heartbeat_ticks + 1),
        |config| config.renew_lease_advance = Some(Duration::ZERO),
        |config| config.deadline = config.base_tick,
        |config| config.disk_reserve_bytes = 0,
    ];
    for change in sound {
        let mut config = Config::default();
        change(&mut config);
        assert_eq!(config.validate(), Ok(()));
    }
}

#[test]
fn fingerprint_covers_only_election_and_lease_settings() {
    type Change = fn(&mut Config);
    let same = Config::default().timing_fingerprint();
    let timing: [Change; 4] = [
        |config| config.base_tick *= 2,
        |config| config.election_ticks += 1,
        |config| config.max_leader_lease -= Duration::from_nanos(1),
        |config| config.allowed_drift = 0.011,
    ];
    for change in timing {
        let mut config = Config::default();
        change(&mut config);
        assert_ne!(config.timing_fingerprint(), same, "{config:?}");
    }
    let others: [Change; 3] = [
        |config| config.deadline *= 2,
        |config| config.raft_pollers = 7,
        |config| config.hibernate_after_ticks = Some(9),
    ];
    for change in others {
        let mut config = Config::default();
        change(&mut config);
        assert_eq!(config.timing_fingerprint(), same);
    }
}
