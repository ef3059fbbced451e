//! The scenarios on openraft 0.10, with the storage of its example.

#[path = "../cluster.rs"]
mod cluster;
mod node;
#[path = "../../../examples/cluster_0_10/storage.rs"]
mod storage;
mod writer_thread;

use std::time::Duration;

use self::cluster::Cluster;
use crate::fault;
use crate::harness::{Cluster as _, each, ms, record, store};

crate::test_scenarios!();

/// In 0.9 one span covers the append and its flush, wherever that runs.
#[test]
fn a_persist_span_lasts_until_a_flush_outside_the_core() {
    let recording = record(async |_| {
        let cluster = Cluster::start("db", false).await;
        let flush_after = |id, delay_ms| {
            cluster.injector(id).faults().writer_thread = Some(Duration::from_millis(delay_ms));
        };

        flush_after(1, 10);
        assert!(cluster.write(1).await);
        tokio::time::sleep(Duration::from_millis(20)).await;

        // Two appends are in flight at a time.
        flush_after(1, 30);
        for _ in 0..2 {
            assert!(cluster.write(1).await);
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    });

    let flushes = each(recording.slow("raft.persist"), |span| (store(span), ms(span)));
    assert_eq!(flushes, [(1, 10), (1, 30), (1, 30)]);
}
