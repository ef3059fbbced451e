//! The settings of TiKV, in a `tikv.toml` and in a script.

use expect_test::expect;
use raftlens_store_sim::script::{inline_config, play};

/// A run in which each modelled setting has an effect.
const RUN: &str = "elect n1
w: repeat 100ms for 12s write leader k
s: repeat 500ms for 30s read n3 k stale=3s
q: repeat 3ms for 300ms read leader k keys=20000
l: repeat 500ms for 20s read leader k
cut n1->n3 for 8s
pause apply n2 for 5s
hold MsgReadIndex n3->n1 for 12s
t: repeat 1s for 12s read n3 k replica
r: repeat 1s for 10s read n2 k replica
run 1m
";

fn with_file(world: &str, toml: &str) -> Result<String, String> {
    let inlined =
        inline_config(world, |_| Ok(toml.to_owned())).map_err(|error| error.to_string())?;
    play(&inlined.script, &[]).map_err(|error| error.to_string())?;
    Ok(inlined.script + &inlined.not_modelled.unwrap_or_default())
}

/// Returns the hash of all events of [`RUN`].
fn events(world: &str) -> u64 {
    let played = play(&format!("{}\n{RUN}", world.trim_end()), &[]).expect("a script");
    played.world.expect("a world").trace_hash()
}

#[test]
#[ignore = "medium: slow without optimization"]
fn each_key_changes_the_run_as_its_option_does_medium_test() {
    let rows = [
        ("raftstore", "raft-base-tick-interval", "\"1s500ms\"", "tick=1.5s"),
        ("raftstore", "raft-heartbeat-ticks", "3", "heartbeat=3"),
        ("raftstore", "raft-election-timeout-ticks", "15", "election=15"),
        ("raftstore", "raft-store-max-leader-lease", "\"1s\"", "lease=1s"),
        ("raftstore", "renew-leader-lease-advance-duration", "\"8s\"", "renew-advance=8s"),
        ("raftstore", "raft-read-index-retry-interval-ticks", "2", "retry=2"),
        ("raftstore", "follower-read-max-log-gap", "1", "log-gap=1"),
        ("raftstore", "hibernate-regions", "false", "hibernate=off"),
        ("raftstore", "raft-log-gc-threshold", "10", "log-gc=10"),
        ("raftstore", "raft-log-gc-count-limit", "50", "log-max=50"),
        ("raftstore", "store-io-pool-size", "0", "store-io-pool-size=0"),
        ("raftstore", "raft-bcast-commit", "true", "raft-bcast-commit=on"),
        ("readpool.unified", "max-thread-count", "2", "pool=2"),
        ("readpool.unified", "max-tasks-per-worker", "3", "queue=12"),
        ("resolved-ts", "advance-ts-interval", "\"1s\"", "advance-ts=1s"),
    ];

    let default = events("world tikv");
    for (section, key, value, option) in rows {
        let expected = events(&format!("world tikv {option}"));
        assert_ne!(expected, default, "{option}");

        let world =
            with_file("world tikv config=tikv.toml", &format!("[{section}]\n{key} = {value}"));
        assert_eq!(events(&world.expect("a file")), expected, "{key} in a file");
        assert_eq!(events(&format!("world tikv {key}={value}")), expected, "{key} in a script");
    }
}

#[test]
fn other_keys_are_listed_once_and_a_script_overrides_its_file() {
    let toml = r#"
log-level = "info"
raft-heartbeat-ticks = 5

[raftstore]
raft-heartbeat-ticks = 3
apply-pool-size = 4
prevote = true

[security.encryption.master-key]
key-id = "not shown"

[server]
labels = { zone = "a" }
"#;
    expect![[r#"
        world tikv raftstore.raft-heartbeat-ticks=3 heartbeat=4 # mine # with the settings of tikv.toml
        these keys of tikv.toml are not modelled: log-level, raft-heartbeat-ticks; [raftstore] apply-pool-size, prevote; [security.encryption.master-key] key-id; [server.labels] zone"#]]
        .assert_eq(&with_file("world tikv heartbeat=4 config=tikv.toml # mine", toml).unwrap());
}

#[test]
fn an_unsafe_or_malformed_value_names_its_key() {
    let files = [
        "[raftstore]\nraft-store-max-leader-lease = \"10s\"",
        "[raftstore]\nraft-base-tick-interval = \"100ms\"",
        "[raftstore]\nraft-base-tick-interval = 1",
        "[raftstore]\nraft-heartbeat-ticks = -1",
        "[raftstore]\nraft-heartbeat-ticks = [2]",
        "[raftstore]\nhibernate-regions = \"yes\"",
        "[raftstore]\nallow-unsafe-vote-after-start = true",
        "[readpool.unified]\nmax-thread-count = 0",
        "[security]\npassword = hunter2",
    ];
    let errors =
        files.map(|toml| with_file("world tikv config=tikv.toml", toml).unwrap_err() + "\n");
    expect![[r#"
        line 1, `world tikv raftstore.raft-store-max-leader-lease=10s # with the settings of tikv.toml`: unsafe lease: `raftstore.raft-store-max-leader-lease` 10s * (1 + drift 0) = 10s exceeds (`raftstore.raft-election-timeout-ticks` 10 - 1) * `raftstore.raft-base-tick-interval` 1s * (1 - drift) = 9s; shorten the lease or lengthen the election timeout
        line 1, `world tikv raftstore.raft-base-tick-interval=100ms # with the settings of tikv.toml`: unsafe lease: `raftstore.raft-store-max-leader-lease` 9s * (1 + drift 0) = 9s exceeds (`raftstore.raft-election-timeout-ticks` 10 - 1) * `raftstore.raft-base-tick-interval` 100ms * (1 - drift) = 900ms; shorten the lease or lengthen the election timeout
        line 1, `world tikv config=tikv.toml`: tikv.toml: `raftstore.raft-base-tick-interval`: "1" is not a duration, such as 500ms or 1m30s
        line 1, `world tikv config=tikv.toml`: tikv.toml: `raftstore.raft-heartbeat-ticks`: "-1" is not a whole number
        line 1, `world tikv config=tikv.toml`: tikv.toml: `raftstore.raft-heartbeat-ticks`: "array" is not a whole number
        line 1, `world tikv config=tikv.toml`: tikv.toml: `raftstore.hibernate-regions`: "yes" is not true or false
        line 1, `world tikv config=tikv.toml`: tikv.toml: `raftstore.allow-unsafe-vote-after-start` allows stale reads; set it to false
        line 1, `world tikv readpool.unified.max-thread-count=0 # with the settings of tikv.toml`: `readpool.unified.max-thread-count`: "0" is not a number of threads from 1 to 1000, or off
        line 1, `world tikv config=tikv.toml`: tikv.toml: line 2 is not valid TOML: string values must be quoted, expected literal string
    "#]].assert_eq(&errors.concat());
}

#[test]
fn a_library_reads_the_file_itself() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("tikv.toml");
    std::fs::write(&path, "\u{feff}[raftstore]\r\nraft-heartbeat-ticks = 3\r\nprevote = true\r\n")
        .unwrap();

    let text = play(&format!("world tikv config={}", path.display()), &[]).unwrap().text;
    assert!(text.starts_with("world tikv raftstore.raft-heartbeat-ticks=3 # "), "{text}");
    assert!(text.contains("\n  -> these keys of"), "{text}");
    assert!(
        play("world tikv config=missing.toml", &[])
            .unwrap_err()
            .to_string()
            .contains("missing.toml")
    );
}
