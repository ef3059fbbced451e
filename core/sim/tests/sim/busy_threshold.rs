//! Load-based replica reads.

use expect_test::expect;
use raftlens_store_sim::script::play;

/// Returns the results of reads that need `keys` µs each, one in each millisecond, of a pool with four threads.
fn results(options: &str, keys: u32) -> String {
    let script =
        format!("world tikv {options}\nelect n1\nrepeat 1ms for 2s read leader k keys={keys} 30s");
    let played = play(&script, &[]).expect("a script");
    played
        .text
        .lines()
        .filter_map(|line| Some(format!("{}\n", line.strip_prefix("  -> ")?)))
        .collect()
}

#[test]
fn without_a_threshold_all_reads_wait_for_the_leader() {
    expect![[r#"
        2000 times nothing, by lease_local
    "#]]
    .assert_eq(&results("", 8_000));
}

#[test]
fn a_threshold_moves_reads_only_while_the_pool_is_busy() {
    expect![[r#"
        2000 times nothing, by lease_local
    "#]]
    .assert_eq(&results("busy-threshold=100ms", 2_000));
    expect![[r#"
        1052 times nothing, by lease_local
        751 times nothing, by replica_lease
        197 times nothing, by replica_lease, after read_pool_busy on n1
    "#]]
    .assert_eq(&results("tidb_load_based_replica_read_threshold=100ms", 8_000));
}

#[test]
fn a_read_returns_to_its_leader_if_all_stores_are_busy() {
    expect![[r#"
        1239 times nothing, by lease_local
        once nothing, by lease_local, after read_pool_busy on n1
        30 times nothing, by lease_local, after read_pool_busy on n2
        218 times nothing, by lease_local, after read_pool_busy on n3
        488 times nothing, by replica_lease
        2 times nothing, by replica_lease, after read_pool_busy on n1
        3 times nothing, by replica_lease, after read_pool_busy on n2
        19 times nothing, by replica_lease, after read_pool_busy on n3
    "#]]
    .assert_eq(&results("busy-threshold=100ms", 30_000));
}
