//! What the listener records in each situation, on any version of openraft.

use std::collections::BTreeSet;
use std::io::{Read as _, Seek as _};
use std::sync::Arc;
use std::time::Duration;

use raftlens_record::model::{Span, Status};
use tokio::time::{sleep, timeout};
use tracing::level_filters::LevelFilter;
use tracing::{Instrument as _, Subscriber, info_span};
use tracing_subscriber::fmt::format::FmtSpan;

use crate::harness::{
    Cluster, ELECTION_MS, each, ms, number, record, record_beside, runtime, store,
};

const DELAY_MS: u64 = 30;
const DELAY: Duration = Duration::from_millis(DELAY_MS);
/// Long enough for the leases of the leader to expire.
const LEASE: Duration = Duration::from_millis(5 * ELECTION_MS);
/// The last message of the logger's scenario.
const END: &str = "all requests served";

/// Returns the `error.type` of a span, and checks that its status agrees.
fn error(span: &Span) -> Option<&str> {
    let error_type = span.text("error.type");
    assert_eq!(matches!(span.status, Status::Error(_)), error_type.is_some(), "{span:?}");
    error_type
}

fn region(span: &Span) -> i64 {
    number(span, "raft.region_id")
}

pub(crate) fn a_request_has_its_store_its_group_and_its_waits<C: Cluster>() {
    let recording = record(async |_| {
        let cluster = C::start("shard-7", false).await;
        assert!(cluster.write(1).await && cluster.read(1).await);
    });

    for (name, wait) in [("raft.write", "raft.commit"), ("raft.read", "raft.read_index")] {
        let [request] = recording.named(name)[..] else { panic!("not one {name}") };
        assert_eq!((store(request), region(request), error(request)), (1, 7, None));

        let wait = recording.child(request, wait);
        assert!([2, 3].contains(&number(wait, "message.from_store")));
        assert!((1..wait.duration_ns() as i64).contains(&number(wait, "wait.mailbox_ns")));
        assert!(wait.start_ns == request.start_ns && wait.end_ns <= request.end_ns);
    }

    for name in ["raft.persist", "raft.apply"] {
        assert!(each(recording.named(name), store).contains(&1), "no {name}");
    }
    assert!(recording.named("raft.election").is_empty());
}

pub(crate) fn a_slow_fsync_is_a_persist_span_of_its_store<C: Cluster>() {
    let recording = record(async |_| {
        let cluster = C::start("db", false).await;
        cluster.injector(2).faults().fsync = DELAY;
        assert!(cluster.write(1).await);
        sleep(DELAY).await;
    });

    assert_eq!(
        each(recording.slow("raft.persist"), |span| (store(span), ms(span))),
        [(2, DELAY_MS)]
    );
}

pub(crate) fn a_slow_link_is_a_slow_round_trip_and_quorum_wait<C: Cluster>() {
    let recording = record(async |_| {
        let cluster = C::start("db", false).await;
        cluster.injector(2).faults().link = Some(3 * DELAY);
        cluster.injector(3).faults().link = Some(DELAY);
        assert!(cluster.read(1).await);
        sleep(10 * DELAY).await;
        assert!(cluster.write(1).await);
    });

    let facts = |span| (number(span, "message.from_store"), ms(span));
    for name in ["raft.read_index", "raft.commit"] {
        assert_eq!(each(recording.named(name), facts), [(3, DELAY_MS)], "{name}");
    }
    let round_trips = each(recording.slow("raft.heartbeat"), facts);
    assert_eq!(round_trips.iter().filter(|rpc| **rpc == (3, DELAY_MS)).count(), 2);
}

pub(crate) fn overlapping_reads_and_writes_do_not_shorten_round_trips<C: Cluster>() {
    let recording = record(async |_| {
        let cluster = C::start("db", false).await;
        for follower in [2, 3] {
            cluster.injector(follower).faults().link = Some(DELAY);
        }

        let request = async |number: u32| {
            sleep(DELAY / 3 * number).await;
            let is_read = number.is_multiple_of(2);
            assert!(if is_read { cluster.read(1).await } else { cluster.write(1).await });
        };
        futures_util::future::join_all((0..12).map(request)).await;
    });

    let first_read_ns = recording.named("raft.read")[0].start_ns;
    let mut round_trips = recording.named("raft.heartbeat");
    round_trips.retain(|span| span.start_ns >= first_read_ns);

    let round_trips = each(round_trips, ms);
    assert!(round_trips.len() >= 12, "{round_trips:?}");
    assert_eq!(BTreeSet::from_iter(round_trips), BTreeSet::from([DELAY_MS]));
}

pub(crate) fn a_slow_apply_in_one_group_delays_only_its_requests<C: Cluster>() {
    let recording = record(async |_| {
        let (slow, fast) = (C::start("db", false).await, C::start("db", false).await);
        slow.injector(1).faults().apply = Some(DELAY);

        // The requests of the second group begin later and return first.
        let later = async {
            sleep(DELAY / 3).await;
            tokio::join!(slow.read(1), fast.read(1), fast.write(1))
        };
        assert_eq!(tokio::join!(slow.write(1), later), (true, (true, true, true)));
    });

    let facts = |span| (region(span), ms(span));
    assert_eq!(each(recording.named("raft.write"), facts), [(1, DELAY_MS), (2, 0)]);
    assert_eq!(each(recording.slow("raft.apply_wait"), ms), [DELAY_MS, DELAY_MS * 2 / 3]);
    assert_eq!(each(recording.slow("raft.apply"), |span| (store(span), region(span))), [(1, 1)]);
}

pub(crate) fn a_refused_request_has_an_error<C: Cluster>() {
    let recording = record(async |_| {
        let cluster = C::start("db", false).await;
        assert!(!cluster.write(2).await && !cluster.read(2).await);
        assert!(cluster.write(1).await && cluster.read(1).await);
    });

    for name in ["raft.write", "raft.read"] {
        let outcomes = each(recording.named(name), |span| (store(span), error(span)));
        assert_eq!(outcomes, [(2, Some("not_leader")), (1, None)], "{name}");
    }
}

pub(crate) fn requests_without_a_quorum_fail<C: Cluster>() {
    let recording = record(async |_| {
        let cluster = C::start("db", false).await;
        cluster.injector(1).faults().is_isolated = true;
        assert!(timeout(DELAY, cluster.write(1)).await.is_err());
        assert!(!cluster.read(1).await);
    });

    let outcomes = |name| each(recording.named(name), |span| (store(span), error(span)));
    assert_eq!(outcomes("raft.write"), [(1, Some("cancelled"))]);
    assert_eq!(outcomes("raft.read"), [(1, Some("deadline_exceeded"))]);

    // No heartbeat of that read counts as a response.
    let read_ns = recording.named("raft.read")[0].start_ns;
    let mut heartbeats = recording.named("raft.heartbeat");
    heartbeats.retain(|span| span.start_ns >= read_ns);
    assert_eq!(BTreeSet::from_iter(each(heartbeats, error)), BTreeSet::from([Some("unavailable")]));
}

pub(crate) fn a_change_of_leader_is_recorded_and_fails_the_lost_write<C: Cluster>() {
    let recording = record(async |_| {
        let cluster = C::start("db", false).await;
        cluster.injector(1).faults().is_isolated = true;

        let failover = async {
            sleep(LEASE).await;
            cluster.elect(2).await;
            assert!(cluster.write(2).await);
            cluster.injector(1).faults().is_isolated = false;
            assert!(cluster.write(2).await);
        };
        let (has_succeeded, ()) = tokio::join!(cluster.write(1), failover);
        assert!(!has_succeeded);
    });

    let writes = each(recording.named("raft.write"), |span| (store(span), error(span)));
    assert_eq!(writes, [(1, Some("leader_changed")), (2, None), (2, None)]);

    let elections = recording.named("raft.election");
    for span in &elections {
        let leaders = ["message.from_store", "raft.leader_id"].map(|key| number(span, key));
        assert_eq!(leaders, [1, 2]);
        assert!(Duration::from_nanos(span.duration_ns()) >= LEASE, "{span:?}");
    }
    assert_eq!(BTreeSet::from_iter(each(elections, store)), BTreeSet::from([1, 2, 3]));
}

pub(crate) fn a_blocked_runtime_is_a_stall_of_each_store<C: Cluster>() {
    let recording = record(async |listener| {
        let _cluster = C::start("db", false).await;

        // The timer is measured in real time, so the first `sleep` blocks in real time.
        let has_blocked = std::cell::Cell::new(false);
        let blocking_sleep = |interval| {
            if !has_blocked.replace(true) {
                std::thread::sleep(DELAY);
            }
            sleep(interval)
        };
        timeout(DELAY, listener.watch_runtime(blocking_sleep)).await.unwrap_err();
    });

    let mut stalls = recording.named("raft.stall");
    stalls.retain(|span| number(span, "wait.mailbox_ns") >= DELAY.as_nanos() as i64);
    assert_eq!(BTreeSet::from_iter(each(stalls, store)), BTreeSet::from([1, 2, 3]));
}

pub(crate) fn wrappers_and_own_spans_are_not_counted_twice<C: Cluster>() {
    let counts = |is_wrapped| {
        let recording = record(async |_| {
            let cluster = C::start("db", is_wrapped).await;
            assert!(cluster.write(1).instrument(info_span!("raft.write")).await);
            assert!(cluster.read(1).instrument(info_span!("raft.read")).await);

            cluster.injector(1).faults().fsync = DELAY;
            cluster.injector(1).faults().apply = Some(DELAY);
            assert!(cluster.write(1).instrument(info_span!("raft.write")).await);
        });

        for write in recording.named("raft.write") {
            assert_eq!(store(recording.child(write, "raft.commit")), 1);
        }
        let requests = ["raft.write", "raft.read", "raft.read_index"];
        let work = ["raft.persist", "raft.apply"];
        (
            requests.map(|name| recording.named(name).len()),
            work.map(|name| recording.slow(name).len()),
        )
    };

    assert_eq!([false, true].map(counts), [([2, 1, 1], [1, 1]); 2]);
}

pub(crate) fn the_logger_prints_the_same_with_and_without_the_listener<C: Cluster>() {
    let scenario = async || {
        let cluster = C::start("db", false).await;
        let request = async {
            assert!(cluster.write(1).await && cluster.read(1).await && !cluster.write(2).await);
            tracing::info!("{END}");
        };
        request.instrument(info_span!("request")).await;
    };

    for level in [LevelFilter::OFF, LevelFilter::INFO, LevelFilter::DEBUG] {
        let alone = printed(level, |logger| {
            let runtime = runtime();
            tracing::subscriber::with_default(logger, || runtime.block_on(scenario()));
        });
        let beside = printed(level, |logger| {
            let recording = record_beside(logger, async |_| scenario().await);
            assert_eq!(each(recording.named("raft.write"), store), [1, 2]);
        });

        assert_eq!(alone.is_empty(), level == LevelFilter::OFF);
        assert_eq!(alone.iter().zip(&beside).find(|(one, other)| one != other), None, "{level}");
        assert_eq!(alone.len(), beside.len(), "{level}");
    }
}

/// Returns the lines that a logger prints during `run`, without the digits of times.
fn printed(level: LevelFilter, run: impl FnOnce(Box<dyn Subscriber + Send + Sync>)) -> Vec<String> {
    let file = Arc::new(tempfile::tempfile().unwrap());
    let logger = tracing_subscriber::fmt().with_max_level(level).without_time();
    let logger = logger.with_span_events(FmtSpan::NEW | FmtSpan::ENTER | FmtSpan::CLOSE);
    run(Box::new(logger.with_writer(Arc::clone(&file)).finish()));

    let (mut file, mut text) = (&*file, String::new());
    file.rewind().unwrap();
    file.read_to_string(&mut text).unwrap();
    text.retain(|character| !character.is_ascii_digit());

    // Afterwards the runtime drops its tasks, in no fixed order.
    text.lines().take_while(|line| !line.ends_with(END)).map(str::to_owned).collect()
}
