//! Three nodes that call each other directly. Each version of openraft includes this file, beside a
//! `node.rs` with the calls that differ.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tracing::Span;

use super::node::openraft::{BasicNode, Config, RaftNetworkFactory};
use super::node::{self, AdapterTracer, Raft, Types, Unreachable};
use super::storage::StateMachine;
use crate::fault::Injector;
use crate::harness::{self, ELECTION_MS, HEARTBEAT_MS};

/// The adapter's tracer, if the node uses one.
#[derive(Clone)]
pub(super) struct Tracer(Option<AdapterTracer>);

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
            let tracer = Tracer(is_wrapped.then(|| AdapterTracer::new(id)));
            let injector = Injector::default();
            let log = node::log(tracer.clone(), injector.clone());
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
        node::acquire_lease(&cluster.node(1).raft).await;
        cluster
    }

    async fn read(&self, id: u64) -> bool {
        let Node { raft, tracer, .. } = self.node(id);
        node::read(raft, tracer.0.as_ref()).await
    }

    async fn write(&self, id: u64) -> bool {
        let Node { raft, tracer, .. } = self.node(id);
        match &tracer.0 {
            Some(tracer) => tracer.client_write(raft, String::new()).await.is_ok(),
            None => raft.client_write(String::new()).await.is_ok(),
        }
    }

    async fn elect(&self, id: u64) {
        node::elect(&self.node(id).raft).await;
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    fn injector(&self, id: u64) -> &Injector {
        &self.node(id).injector
    }
}

pub(super) struct Link {
    cluster: Cluster,
    from: u64,
    to: u64,
}

impl Link {
    pub(super) async fn receiver(&self) -> Result<&Raft, Unreachable> {
        let [from, to] = [self.from, self.to].map(|id| self.cluster.node(id));
        let is_delivered = from.injector.deliver(&to.injector).await;
        is_delivered.then_some(&to.raft).ok_or_else(unreachable)
    }
}

pub(super) fn unreachable() -> Unreachable {
    Unreachable::new(&std::io::Error::other("no route"))
}

impl RaftNetworkFactory<Types> for Link {
    type Network = Link;

    async fn new_client(&mut self, to: u64, _: &BasicNode) -> Link {
        Link { cluster: self.cluster.clone(), from: self.from, to }
    }
}
