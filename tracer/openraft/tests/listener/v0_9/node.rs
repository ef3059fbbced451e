//! Three nodes of openraft 0.9 that call each other directly.

use std::collections::BTreeMap;
use std::io::{self, Cursor};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use openraft::error::{InstallSnapshotError, RPCError, RaftError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{BasicNode, Config, RaftNetwork, RaftNetworkFactory};
use tracing::Span;

use super::storage::{Log, StateMachine};
use crate::fault::Injector;
use crate::harness::{self, ELECTION_MS, HEARTBEAT_MS};

openraft::declare_raft_types!(pub(crate) Types);

type Raft = openraft::Raft<Types>;
type RpcError<E = RaftError<u64>> = RPCError<u64, BasicNode, E>;

/// The adapter's tracer, if the node uses one.
#[derive(Clone)]
pub(super) struct Tracer(Option<raftlens_openraft::Tracer>);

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
            ..Config::default()
        });

        let (cluster, mut nodes) = (Cluster::default(), BTreeMap::new());
        for id in 1..=3 {
            let tracer = Tracer(is_wrapped.then(|| raftlens_openraft::Tracer::new(id)));
            let injector = Injector::default();
            let log = Log::new(tracer.clone(), injector.clone());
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
        cluster
    }

    async fn read(&self, id: u64) -> bool {
        let Node { raft, tracer, .. } = self.node(id);
        match &tracer.0 {
            Some(tracer) => tracer.ensure_linearizable(raft).await.is_ok(),
            None => raft.ensure_linearizable().await.is_ok(),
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
        self.node(id).raft.trigger().elect().await.unwrap();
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
    async fn receiver(&self) -> Result<&Raft, Unreachable> {
        let [from, to] = [self.from, self.to].map(|id| self.cluster.node(id));
        let is_delivered = from.injector.deliver(&to.injector).await;
        is_delivered.then_some(&to.raft).ok_or_else(unreachable)
    }
}

fn unreachable() -> Unreachable {
    Unreachable::new(&io::Error::other("no route"))
}

impl RaftNetworkFactory<Types> for Link {
    type Network = Link;

    async fn new_client(&mut self, to: u64, _: &BasicNode) -> Link {
        Link { cluster: self.cluster.clone(), from: self.from, to }
    }
}

impl RaftNetwork<Types> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RpcError> {
        Ok(self.receiver().await?.append_entries(request).await.unwrap())
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        _: RPCOption,
    ) -> Result<VoteResponse<u64>, RpcError> {
        Ok(self.receiver().await?.vote(request).await.unwrap())
    }

    async fn install_snapshot(
        &mut self,
        _: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, RpcError<RaftError<u64, InstallSnapshotError>>> {
        Err(unreachable().into())
    }
}
