//! The cost of the wrappers and of the listener for reads and writes, each with the flight recorder, as a
//! ratio against plain openraft 0.10 in the same run; and the idle cost of stall detection.
//!
//! Three nodes run on one thread and call each other directly, so the ratio is the upper bound of the
//! relative cost. Times are CPU time. Rounds of the variants alternate, and the median is reported.
//!
//! `cargo bench --manifest-path tracer/openraft/Cargo.toml --all-features`

#![allow(clippy::unwrap_used, reason = "a benchmark may panic")]

#[allow(dead_code, reason = "no fault is injected")]
#[path = "../../raft-rs/examples/cluster/fault.rs"]
mod fault;
#[path = "../examples/cluster_0_10/storage.rs"]
mod storage;

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use openraft_0_10::alias::{SnapshotOf, VoteOf};
use openraft_0_10::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError};
use openraft_0_10::network::RPCOption;
use openraft_0_10::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft_0_10::{
    BasicNode, Config, RaftNetworkFactory, RaftNetworkV2, ReadPolicy, SnapshotPolicy,
};
use raftlens_openraft::Listener;
use raftlens_openraft::v0_10::Tracer;
use raftlens_record::recorder::FlightRecorder;
use rustix::time::{ClockId, clock_gettime};
use tokio::runtime::Runtime;
use tracing::dispatcher::with_default;
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Instrument as _, info_span};

use crate::fault::{Fault, Injector};
use crate::node::Types;
use crate::storage::{Log, StateMachine};

mod node {
    use tracing::Span;

    openraft_0_10::declare_raft_types!(pub(crate) Types);

    /// The tracer of the storage, which only the variant with wrappers has.
    #[derive(Clone)]
    pub(crate) struct Tracer(pub(crate) Option<super::Tracer>);

    impl Tracer {
        pub(crate) fn persist_span(&self) -> Option<Span> {
            self.0.as_ref().map(super::Tracer::persist_span)
        }

        pub(crate) fn apply_span(&self) -> Option<Span> {
            self.0.as_ref().map(super::Tracer::apply_span)
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Variant {
    Plain,
    Wrappers,
    Listener,
}

const VARIANTS: [Variant; 3] = [Variant::Plain, Variant::Wrappers, Variant::Listener];
/// Tells a child process which of them to run, by index.
const VARIANT_VARIABLE: &str = "RAFTLENS_BENCH_VARIANT";
const ROUNDS: usize = 31;
const REQUESTS_PER_ROUND: u32 = if cfg!(debug_assertions) { 100 } else { 2_000 };
const IDLE_TIME: Duration = Duration::from_secs(3);

type Raft = openraft_0_10::Raft<Types, StateMachine>;

/// The link from node `from` to node `to`, both counted from zero.
#[derive(Clone)]
struct Link {
    nodes: Arc<OnceLock<Vec<(Raft, Tracer)>>>,
    is_traced: bool,
    from: usize,
    to: usize,
}

impl RaftNetworkFactory<Types> for Link {
    type Network = Link;

    async fn new_client(&mut self, target: u64, _: &BasicNode) -> Link {
        Link { to: target as usize, ..self.clone() }
    }
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = ();

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let nodes = self.nodes.get().unwrap();
        let (raft, tracer) = &nodes[self.to];
        let send = |request, header: String| async move {
            tracer.append_entries(raft.append_entries(request), &header).await
        };
        let response = match self.is_traced {
            true => nodes[self.from].1.append_entries_rpc(self.to as u64, request, send).await,
            false => raft.append_entries(request).await,
        };
        Ok(response.unwrap())
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.nodes.get().unwrap()[self.to].0.vote(request).await.unwrap())
    }

    async fn full_snapshot(
        &mut self,
        _: VoteOf<Types>,
        _: SnapshotOf<Types, ()>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        Err(NetworkError::from_string("the log is never compacted").into())
    }
}

struct Group {
    runtime: Runtime,
    dispatch: Dispatch,
    link: Link,
}

impl Group {
    fn new(variant: Variant) -> Group {
        let recorder = || FlightRecorder::builder().build();
        let dispatch = match variant {
            Variant::Plain => Dispatch::none(),
            Variant::Wrappers => Dispatch::new(recorder()),
            Variant::Listener => {
                Dispatch::new(Listener::new(&recorder()).beside(NoSubscriber::new()))
            }
        };

        let is_traced = variant == Variant::Wrappers;
        let group = Group {
            runtime: runtime(),
            dispatch,
            link: Link { nodes: Arc::default(), is_traced, from: 0, to: 0 },
        };
        group.run(async {
            // No heartbeat or election may fall into a round.
            let config = Config {
                heartbeat_interval: 10_000,
                election_timeout_min: 60_000,
                election_timeout_max: 90_000,
                snapshot_policy: SnapshotPolicy::Never,
                ..Config::default()
            };
            let (config, mut nodes) = (Arc::new(config), Vec::new());
            for id in 0..3 {
                let (tracer, faults) = (Tracer::new(id), Injector::new(Fault::None, id, None));
                let in_storage = node::Tracer(is_traced.then(|| tracer.clone()));
                let log = Log::new(in_storage.clone(), faults.clone());
                let machine = StateMachine::new(in_storage, faults);
                let link = Link { from: id as usize, ..group.link.clone() };
                let raft = Raft::new(id, Arc::clone(&config), link, log, machine).await.unwrap();
                nodes.push((raft, tracer));
            }
            let (leader, _) = &group.link.nodes.get_or_init(|| nodes)[0];
            let members = BTreeMap::from([0, 1, 2].map(|id| (id, BasicNode::default())));
            leader.initialize(members).await.unwrap();
            leader.wait(None).applied_index_at_least(Some(1), "election").await.unwrap();
        });
        group
    }

    /// Returns the CPU time of `work`.
    fn run(&self, work: impl Future<Output = ()>) -> Duration {
        with_default(&self.dispatch, || cpu_time(|| self.runtime.block_on(work)))
    }

    /// Returns the CPU time per request in microseconds.
    fn round(&self, is_write: bool) -> f64 {
        let (raft, tracer) = &self.link.nodes.get().unwrap()[0];
        let time = self.run(async {
            for _ in 0..REQUESTS_PER_ROUND {
                let has_succeeded = match (is_write, self.link.is_traced) {
                    (false, false) => raft.ensure_linearizable(ReadPolicy::ReadIndex).await.is_ok(),
                    (true, false) => raft.client_write(String::new()).await.is_ok(),
                    (false, true) => {
                        let read = tracer.ensure_linearizable(raft, ReadPolicy::ReadIndex);
                        read.instrument(info_span!("raft.read")).await.is_ok()
                    }
                    (true, true) => {
                        let write = tracer.client_write(raft, String::new());
                        write.instrument(info_span!("raft.write")).await.is_ok()
                    }
                };
                assert!(has_succeeded);
            }
        });
        time.as_secs_f64() * 1e6 / f64::from(REQUESTS_PER_ROUND)
    }
}

fn runtime() -> Runtime {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap()
}

fn cpu_time(work: impl FnOnce()) -> Duration {
    let now = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap();
    let start = now();
    work();
    now() - start
}

/// Prints the times per read and per write of one round of `variant`, after a round of warm-up.
fn run_round(variant: Variant) {
    let group = Group::new(variant);
    let [_, _, read_us, write_us] =
        [false, true, false, true].map(|is_write| group.round(is_write));
    println!("{read_us} {write_us}");
}

/// Returns the times per read and per write of one round, in microseconds.
///
/// It runs in a process of its own. `tracing` enables a callsite for the whole process, so one variant
/// would pay for the callsites of another.
fn spawn_round(variant: usize) -> Vec<f64> {
    let mut command = Command::new(std::env::current_exe().unwrap());
    let output = command.env(VARIANT_VARIABLE, variant.to_string()).output().unwrap();
    assert!(output.status.success(), "{output:?}");

    let times = String::from_utf8(output.stdout).unwrap();
    times.split_whitespace().map(|time| time.parse().unwrap()).collect()
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

fn main() {
    if let Ok(variant) = std::env::var(VARIANT_VARIABLE) {
        return run_round(VARIANTS[variant.parse::<usize>().unwrap()]);
    }

    let rounds: Vec<[Vec<f64>; 3]> =
        (0..ROUNDS).map(|_| std::array::from_fn(spawn_round)).collect();
    for (column, kind) in ["read", "write"].into_iter().enumerate() {
        let plain_us = median(rounds.iter().map(|round| round[0][column]));
        println!("Plain: {plain_us:.1} µs per {kind}");

        for (row, variant) in VARIANTS.iter().enumerate().skip(1) {
            let traced_us = median(rounds.iter().map(|round| round[row][column]));
            let ratio = median(rounds.iter().map(|round| round[0][column] / round[row][column]));
            println!("{variant:?}: {traced_us:.1} µs per {kind}, throughput ratio {ratio:.3}");
        }
    }

    for threshold in [5, 50].map(Duration::from_millis) {
        let watch = Tracer::new(0).with_stall_threshold(threshold).watch_runtime::<Types>();
        let idle = async { tokio::time::timeout(IDLE_TIME, watch).await.unwrap_err() };
        let time = cpu_time(|| _ = runtime().block_on(idle));
        let percent = 100.0 * time.as_secs_f64() / IDLE_TIME.as_secs_f64();
        println!("stall detection from {threshold:?} on an idle runtime: {percent:.2}% of a CPU");
    }
}
