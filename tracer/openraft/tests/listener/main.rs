//! The listener on real three-node clusters of each supported version of openraft, in virtual time.
//!
//! These tests fail if a version renames a span or an event that the listener relies on.
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]
#![allow(clippy::duplicate_mod, reason = "each version compiles `cluster.rs` with its own types")]

mod fault;
mod guide;
mod harness;
mod scenarios;
#[cfg(feature = "openraft-0_10")]
mod v0_10;
mod v0_9;

/// Declares a test of each scenario for the `Cluster` of the calling module.
macro_rules! test_scenarios {
    () => {
        crate::test_scenarios!(
            a_request_has_its_store_its_group_and_its_waits,
            a_slow_fsync_is_a_persist_span_of_its_store,
            a_slow_link_is_a_slow_round_trip_and_quorum_wait,
            overlapping_reads_and_writes_do_not_shorten_round_trips,
            a_slow_apply_in_one_group_delays_only_its_requests,
            a_refused_request_has_an_error,
            requests_without_a_quorum_fail,
            a_change_of_leader_is_recorded_and_fails_the_lost_write,
            a_blocked_runtime_is_a_stall_of_each_store,
            wrappers_and_own_spans_are_not_counted_twice,
            the_logger_prints_the_same_with_and_without_the_listener
        );
    };
    ($($name:ident),+) => {
        $(#[test]
        fn $name() {
            crate::scenarios::$name::<Cluster>();
        })+
    };
}
use test_scenarios;
