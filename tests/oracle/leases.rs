//! A report says why most reads miss the lease, and its advice works.

use std::time::Duration;

use expect_test::expect;
use raftlens_model::internal::duration::parse_duration;
use raftlens_tracer::analysis::{Analysis, Budget, Options, Population};

use crate::run::record;

/// The default tick of a script.
const TICK: Duration = Duration::from_millis(10);

/// Returns the budget of the reads of a `load`.
fn reads(world: &str, load: &str) -> Budget {
    let script = format!("world {world}\nelect n1\nwrite n1 k v\n{load}\nrun 50ms");
    let analysis = Analysis::from_traces(record(&script).1, &Options::default());
    analysis.report().budget(Population::Reads).unwrap().clone()
}

fn counts(budget: &Budget) -> Vec<(&str, u64)> {
    budget.read_modes.iter().map(|row| (&*row.name, row.reads)).collect()
}

#[test]
fn the_advice_on_an_expired_lease_makes_lease_reads() {
    let cases = [
        (
            "lease=86ms",
            "slow * 8ms\nrun 200ms\nrepeat 200ms for 4s read n1 k",
            expect![
                "20 of the 20 reads that could use the lease found it expired: it was not renewed in the 184 ms since the previous read (p50)"
            ],
        ),
        (
            "lease=10ms",
            "slow * 8ms\nrun 200ms\nrepeat 20ms for 400ms read n1 k",
            expect![
                "20 of the 20 reads that could use the lease found it expired: it is too short for the round of 16.2 ms that renews it (p50)"
            ],
        ),
        (
            "lease=5ms",
            "run 200ms\nrepeat 7ms for 140ms read n1 k",
            expect![
                "20 of the 20 reads that could use the lease found it expired: it was not renewed in the 6.77 ms since the previous read (p50)"
            ],
        ),
    ];
    for (world, load, reason) in cases {
        let before = reads(world, load);
        assert_eq!(counts(&before), [("ReadIndex, lease expired", 20)]);

        let misses = before.lease_misses.unwrap();

        reason.assert_eq(&misses.reason);
        assert!(misses.help.contains("`renew-by-tick=on`"), "{misses:?}");

        let (_, length) = misses.help.split_once("longer than both ").unwrap();
        let length = parse_duration(&String::from_iter(length.split(' ').take(2))).unwrap();
        let lease_us = length.max(4 * TICK).as_micros();
        let after = reads(&format!("lease={lease_us}us renew-by-tick=on"), load);
        assert_eq!(after.lease_misses, None);
        assert!(matches!(counts(&after)[0], ("lease read", 18..)), "{:?}", after.read_modes);
    }
}

#[test]
fn reads_that_ask_for_a_quorum_miss_no_lease_also_if_they_share_a_round() {
    let budget = reads("", "slow * 8ms\nrepeat 3ms for 90ms read n1 k quorum");
    assert_eq!(counts(&budget), [("ReadIndex on request", 30)]);
    assert_eq!(budget.lease_misses, None);
}

#[test]
fn hibernation_is_named_where_it_makes_most_reads_miss_the_lease() {
    let budget = reads("tikv", "run 40s\nrepeat 40s for 800s read n1 k");
    let misses = budget.lease_misses.unwrap();

    assert!(misses.reason.ends_with("because the region hibernated"), "{misses:?}");
    assert!(misses.help.contains("hibernate-regions"), "{misses:?}");
}
