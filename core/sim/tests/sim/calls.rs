//! The read pool, the backoff and the stale reads of scripts.
//!
//! `CALLS_SEEDS=1000` plays more random scripts.

use expect_test::expect;
use raftlens_store_sim::script::play;
use raftlens_store_sim::{Invariant, OpId};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

const NS_PER_MS: u64 = 1_000_000;

/// Returns a script with stale reads on all nodes, under faults, transfers, splits and merges.
fn random_script(seed: u64, options: &str) -> String {
    let rng = &mut SmallRng::seed_from_u64(seed);
    let mut script = format!(
        "world random clients=0 seed={seed} advance-ts=10ms pool=2 queue=4 backoff=on {options}
         elect n1 r1\nelect n2 r2
         wa: repeat 7ms for 900ms write leader a\nwx: repeat 9ms for 900ms write leader x\n"
    );
    for (node, key) in [(1, "a"), (2, "a"), (3, "a"), (1, "x"), (3, "x")] {
        let (staleness, keys) = (rng.random_range(0..80), rng.random_range(0..9_000));
        let read = format!("read n{node} {key} stale={staleness}ms keys={keys}");
        script += &format!("{key}{node}: repeat 11ms for 900ms {read}\n");
    }

    let faults = [
        ("pause apply N", "resume apply N"),
        ("pause raft N", "resume raft N"),
        ("pause all N", "resume all N"),
        ("isolate N", "heal"),
        ("crash N", "restart N"),
        ("slow N->* 30ms", "heal"),
        ("hold MsgAppend *->N", "release * *"),
        ("transfer N r1", "transfer N r2"),
        ("split r1 at c", "mark"),
        ("merge r2 into r1", "mark"),
    ];
    for _ in 0..4 {
        let (begin, end) = faults.choose(rng).expect("a fault");
        let (healthy, faulty) = (rng.random_range(0..100), rng.random_range(20..250));
        let lines = format!("run {healthy}ms\n{begin}\nrun {faulty}ms\n{end}\n");
        script += &lines.replace('N', &format!("n{}", rng.random_range(1..=3)));
    }
    script + "run 2s\ncheck\n"
}

#[test]
#[allow(clippy::print_stdout, reason = "a test that prints its score")]
#[ignore = "medium: slow without optimization"]
fn a_stale_read_has_the_state_at_its_timestamp_unless_the_safe_ts_is_ignored_medium_test() {
    let seeds = std::env::var("CALLS_SEEDS").map_or(10, |count| count.parse().unwrap());
    let mut caught = 0;
    for seed in 0..seeds {
        let played = play(&random_script(seed, ""), &[]).unwrap();
        assert_eq!(played.violations, [], "{}", played.text);

        // The history alone must show it, without the oracle that looks into the nodes.
        let mutant = play(&random_script(seed, "rules-off=P14"), &[]).unwrap();
        caught += u64::from(mutant.violations.iter().any(|violation| {
            violation.invariant == Invariant::Linearizability && !violation.needs_no_witness()
        }));
    }

    println!("the history check caught the mutant in {caught} of {seeds} scripts");
    assert!(caught * 2 > seeds, "{caught} of {seeds}");
}

#[test]
fn a_pool_runs_as_many_reads_as_it_has_threads_and_refuses_beyond_its_queue() {
    let script = "world pool=2 queue=1\nelect n1\na: read n1 k scan keys=30000\n\
                  b: read n1 k keys=10000\nc: read n1 k\nd: read n1 k";
    let world = play(script, &[]).unwrap().world.unwrap();
    let records = [1, 2, 3, 4].map(|op| world.call_record(OpId(op)).unwrap());

    let waits_ms = records.map(|record| record.queued_ns.div_ceil(NS_PER_MS));
    assert_eq!(waits_ms, [0, 0, 10, 0]);
    assert_eq!(records.map(|record| record.errors.len()), [0, 0, 0, 1]);
    assert_eq!(records[3].errors, [(1, "read_pool_full")]);
}

#[test]
fn the_client_learns_a_new_leader_from_one_error_and_without_a_sleep() {
    let script =
        "world tikv\nelect n1\nread leader k\ntransfer n2\nrun 1s\nread leader k\nread leader k";
    let world = play(script, &[]).unwrap().world.unwrap();
    let [redirected, direct] = [3, 4].map(|op| world.call_record(OpId(op)).unwrap());

    assert_eq!((&redirected.errors[..], redirected.slept_ns), (&[(1, "not_leader")][..], 0));
    assert_eq!(direct.errors, []);
}

#[test]
fn a_read_without_a_quorum_fails_when_its_backoff_budget_is_spent() {
    let played = play("world tikv\nelect n1\ncrash n1,n2\nread leader k", &[]).unwrap();
    let slept_ms = played.world.unwrap().call_record(OpId(1)).unwrap().slept_ns / NS_PER_MS;

    assert!((40_000..42_000).contains(&slept_ms), "{slept_ms}");
    assert!(played.text.contains("-> refused"), "{}", played.text);
}

#[test]
fn a_split_with_the_timing_of_tikv_costs_no_election_timeout() {
    let script = "world tikv\nelect n1\nread leader k\nsplit r1 at g\nrun 500us\nread leader k";
    let world = play(script, &[]).unwrap().world.unwrap();

    assert_eq!(world.call_record(OpId(3)).unwrap().errors[0], (1, "epoch_not_match"));
    assert!(world.now_ns() < 20 * NS_PER_MS, "{}", world.now_ns());
}

#[test]
fn a_mistake_says_what_to_write() {
    for (script, advice) in [
        (
            "world retry=on",
            expect![[
                r#"line 1, `world retry=on`: "on" is not a number of ticks; `backoff=on` makes the client retry"#
            ]],
        ),
        (
            "world queue=5",
            expect![
                "line 1, `world queue=5`: expected the threads of the read pool beside `queue=`, as in `pool=4`"
            ],
        ),
        (
            "world pool=0",
            expect![[
                r#"line 1, `world pool=0`: "0" is not a number of threads from 1 to 1000, or off"#
            ]],
        ),
        (
            "world threads=4",
            expect![[
                r#"line 1, `world threads=4`: unknown option "threads"; did you mean "pool"?"#
            ]],
        ),
        (
            "world voters=5 tikv",
            expect![
                "line 1, `world voters=5 tikv`: expected `tikv` before the options, as in `world tikv voters=5`"
            ],
        ),
        (
            "world advance-ts=0ms",
            expect![[
                r#"line 1, `world advance-ts=0ms`: "0ms" is not an interval of at least 1ms"#
            ]],
        ),
        (
            "world\nread n3 k stale",
            expect![
                "line 2, `read n3 k stale`: expected the age of the state to read, as in `stale=5s` (example: `read n3 k replica`)"
            ],
        ),
        (
            "world\nread n3 k stale=5",
            expect!["line 2, `read n3 k stale=5`: 5 has no unit: is it 5ms, 5us or 5s?"],
        ),
        (
            "world\nread n3 k quorum stale=5s",
            expect![[
                r#"line 2, `read n3 k quorum stale=5s`: "quorum" is not possible with `stale=` (example: `read n3 k replica`)"#
            ]],
        ),
    ] {
        let error = play(script, &[]).unwrap_err().to_string();
        advice.assert_eq(&error);
    }
}
