//! Data of an earlier version opens completely and stays usable. Version 0.1.0 wrote
//! `data/format_2`: its region was split twice and merged, and store 3 stopped before the others.

// The test polls conditions with a timeout and does not depend on timing.
#![allow(clippy::disallowed_methods)]

use std::path::Path;
use std::time::Duration;

use raftlens_core::{
    AdminCommand, Cluster, ClusterConfig, Config, PrepareMerge, ReadFrom, RegionId, StoreId,
};

const PATIENCE: Duration = Duration::from_secs(30);

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a folder");
    for entry in std::fs::read_dir(from).expect("the stored data") {
        let entry = entry.expect("a file");
        let to = to.join(entry.file_name());
        match entry.path().is_dir() {
            true => copy(&entry.path(), &to),
            false => drop(std::fs::copy(entry.path(), to).expect("a copy")),
        }
    }
}

async fn has(cluster: &Cluster, from: ReadFrom, key: &str, value: &str) {
    let client = cluster.client();
    let asked = async {
        loop {
            if let Ok(answer) = client.read_once(key.as_bytes(), from).await {
                return answer.value;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let found = tokio::time::timeout(PATIENCE, asked).await.expect("an answer");
    assert_eq!(found.as_deref(), Some(value.as_bytes()), "{key} from {from:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn data_of_format_2_opens_whole_and_its_regions_are_merged_on() {
    let folder = tempfile::tempdir().expect("a folder");
    copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/format_2"), folder.path());
    let config = ClusterConfig {
        config: Config::fast(),
        ..ClusterConfig::new(folder.path(), vec![b"m".to_vec()])
    };
    let cluster = Cluster::start(config).await.expect("the stores start on it");
    cluster.wait_for_leaders(PATIENCE).await.expect("leaders");
    for number in 0..20 {
        let newest = if number == 7 { "without store 3" } else { &format!("third {number}") };
        has(&cluster, ReadFrom::Leader, &format!("a{number}"), newest).await;
        has(&cluster, ReadFrom::Leader, &format!("x{number}"), &format!("second {number}")).await;
    }
    // The write that store 3 missed.
    has(&cluster, ReadFrom::Replica(StoreId(3)), "h", "without store 3").await;

    let client = cluster.client();
    let merged = async {
        while let Some((source, _)) = cluster.pd().region(RegionId(4)) {
            let target = cluster.pd().region(RegionId(1)).expect("region 1").0.as_ref().clone();
            let prepare = PrepareMerge { target, min_index: 0 };
            if let Ok((kv, ctx)) = client.context(&source.start_key, ReadFrom::Leader) {
                let _ = kv.admin(ctx, AdminCommand::PrepareMerge(prepare)).await;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, merged).await.expect("region 4 becomes part of region 1");
    client.write(b"h", Some(b"merged".to_vec())).await.expect("a write");
    for store in 1..=3 {
        has(&cluster, ReadFrom::Replica(StoreId(store)), "h", "merged").await;
    }
    cluster.stop().await;
}
