//! Three nodes of openraft 0.10 that call each other directly.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use openraft_0_10::alias::{SnapshotOf, VoteOf};
use openraft_0_10::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft_0_10::network::RPCOption;
use openraft_0_10::{BasicNode, Config, RaftNetworkFactory, RaftNetworkV2, ReadPolicy};
use tracing::Span;

use super::storage::{Log, StateMachine};
use super::writer_thread::DeferredLog;
use crate::fault::Injector;
use crate::harness::{self, ELECTION_MS, HEARTBEAT_MS};

openraft_0_10::declare_raft_types!(pub(crate) Types);

type Raft = openraft_0_10::Raft<Types, StateMachine>;
type RpcError = RPCError<Types>;

/// The adapter's tracer, if the node uses one.
#[derive(Clone)]
pub(super) struct Tracer(Option<raftlens_openraft::v0_10::Tracer>);

impl Tracer {
    pub(super) fn persist_span(&self) -> Option<Span> {
        self.0.as_ref().map(|tracer| tracer.persist_span())
    }

    pub(super) fn apply_span(&self) -> Option<Span> {
        self.0.as_ref().map(|tracer| tracer.apply_span())
    }
}

struct Node {
    raft: Raft,
    tracer: Tracer,
    injector: Injector,
}

#[derive(Clone, Default)]
pub(super) struct Cluster(Arc<OnceLock<BTreeMap<u64, Node>>>);

impl Cluster {
    fn node(&self, id: u64) -> &Node {
        &self.0.get().unwrap()[&id]
    }
}

impl harness::Cluster for Cluster {
    async fn start(name: &str, is_wrapped: bool) -> Cluster {
        let config = Arc::new(Config {
            cluster_name: name.to_owned(),
            heartbeat_interval: HEARTBEAT_MS,
            election_timeout_min: ELECTION_MS,
            election_timeout_max: ELECTION_MS + 1,
            enable_tick: false,
            // From 0.10.2, the election timer does not depend on ticks.
            enable_elect: false,
            ..Config::default()
        });

        let (cluster, mut nodes) = (Cluster::default(), BTreeMap::new());
        for id in 1..=3 {
            let tracer = Tracer(is_wrapped.then(|| raftlens_openraft::v0_10::Tracer::new(id)));
            let injector = Injector::default();
            let log = DeferredLog(Log::new(tracer.clone(), injector.clone()), injector.clone());
            let machine = StateMachine::new(tracer.clone(), injector.clone());
            let link = Link { cluster: cluster.clone(), from: id, to: id };
            let raft = Raft::new(id, Arc::clone(&config), link, log, machine).await.unwrap();
            nodes.insert(id, Node { raft, tracer, injector });
        }
        cluster.0.get_or_init(|| nodes);

        let members = BTreeMap::from([1, 2, 3].map(|id| (id, BasicNode::default())));
        cluster.node(1).raft.initialize(members).await.unwrap();
        // Virtual time advances only when all nodes are idle.
        tokio::time::sleep(Duration::from_millis(1)).await;

        // The leader accepts writes only while it has a lease.
        cluster.node(1).raft.trigger().heartbeat().await.unwrap();
        tokio::time::sleep(Duration::from_millis(1)).await;
        cluster
    }

    async fn read(&self, id: u64) -> bool {
        let Node { raft, tracer, .. } = self.node(id);
        match &tracer.0 {
            Some(tracer) => tracer.ensure_linearizable(raft, ReadPolicy::ReadIndex).await.is_ok(),
            None => raft.ensure_linearizable(ReadPolicy::ReadIndex).await.is_ok(),
        }
    }

    async fn write(&self, id: u64) -> bool {
        let Node { raft, tracer, .. } = self.node(id);
        match &tracer.0 {
            Some(tracer) => tracer.client_write(raft, String::new()).await.is_ok(),
            None => raft.client_write(String::new()).await.is_ok(),
        }
    }

    async fn elect(&self, id: u64) {
        self.node(id).raft.trigger().elect(false).await.unwrap();
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    fn injector(&self, id: u64) -> &Injector {
        &self.node(id).injector
    }
}

struct Link {
    cluster: Cluster,
    from: u64,
    to: u64,
}

impl Link {
    async fn receiver(&self) -> Result<&Raft, Unreachable<Types>> {
        let [from, to] = [self.from, self.to].map(|id| self.cluster.node(id));
        let is_delivered = from.injector.deliver(&to.injector).await;
        is_delivered.then_some(&to.raft).ok_or_else(unreachable)
    }
}

fn unreachable() -> Unreachable<Types> {
    Unreachable::new(&io::Error::other("no route"))
}

impl RaftNetworkFactory<Types> for Link {
    type Network = Link;

    async fn new_client(&mut self, to: u64, _: &BasicNode) -> Link {
        Link { cluster: self.cluster.clone(), from: self.from, to }
    }
}

/// The response in alpha.37. Below, the type of this name in 0.10.2 shadows it.
#[allow(dead_code, deprecated, reason = "only alpha.37 uses it")]
type AppendResult<C> = openraft_0_10::raft::AppendEntriesResponse<C>;

const _: () = {
    use openraft_0_10::raft::*;

    impl RaftNetworkV2<Types> for Link {
        type SnapshotData = ();

        async fn append_entries(
            &mut self,
            request: AppendEntriesRequest<Types>,
            _: RPCOption,
        ) -> Result<AppendResult<Types>, RpcError> {
            Ok(self.receiver().await?.append_entries(request).await.unwrap())
        }

        async fn vote(
            &mut self,
            request: VoteRequest<Types>,
            _: RPCOption,
        ) -> Result<VoteResponse<Types>, RpcError> {
            Ok(self.receiver().await?.vote(request).await.unwrap())
        }

        async fn full_snapshot(
            &mut self,
            _: VoteOf<Types>,
            _: SnapshotOf<Types, ()>,
            _: impl Future<Output = ReplicationClosed> + Send + 'static,
            _: RPCOption,
        ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
            Err(unreachable().into())
        }
    }
};
