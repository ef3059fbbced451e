//! How the cost of a script grows with its regions.

use raftlens_store_sim::script::{Keep, play_keeping};

use crate::{Row, cpu_seconds};

/// Returns the CPU time of a minute with 100 reads a second over this many regions, in seconds.
fn minute(regions: u32) -> f64 {
    let script =
        format!("world tikv regions={regions}\nrepeat 10ms for 1m read leader k regions=all\n");
    let begin = cpu_seconds();
    let played = play_keeping(&script, Keep::WatchedPeriod, |_| {}).unwrap();
    assert!(played.violations.is_empty());
    cpu_seconds() - begin
}

/// Compares each size with a tenth of it, whose time may be a twelfth.
pub(crate) fn scale(sizes: &[u32]) -> Vec<Row> {
    let row = |regions: &u32| {
        let (tenth, ours) = (minute(regions / 10), minute(*regions));
        Row {
            bench: "regions",
            case: format!("a minute of {regions} regions, 100 reads a second"),
            ours,
            peer: tenth * 12.0,
            peer_name: "12 times a tenth of the regions",
            ratio: tenth * 12.0 / ours,
            unit: "CPU s",
            runs: 1,
        }
    };
    sizes.iter().map(row).collect()
}
