//! One store: its RPCs, reads and writes. The lines marked `raftlens` are the tracing.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use openraft_0_10::alias::{LogIdOf, SnapshotOf, VoteOf};
use openraft_0_10::async_runtime::WatchReceiver as _;
use openraft_0_10::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError};
use openraft_0_10::network::RPCOption;
use openraft_0_10::raft::linearizable_read::Linearizer;
use openraft_0_10::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendResult, VoteRequest,
    VoteResponse,
};
use openraft_0_10::{
    BasicNode, Config, RaftNetworkFactory, RaftNetworkV2, ReadPolicy, SnapshotPolicy,
};
pub(crate) use raftlens_openraft::v0_10::Tracer;
use serde::{Deserialize, Serialize};

use crate::fault::DELAY;
use crate::harness::{GET, Network, PUT, RAFT};
use crate::rpc::Rpc;
use crate::storage::{Log, StateMachine};

openraft_0_10::declare_raft_types!(pub(crate) Types);

type Raft = openraft_0_10::Raft<Types, StateMachine>;
type RpcError = RPCError<Types>;

#[derive(Serialize, Deserialize)]
pub(crate) enum Body {
    Append(AppendEntriesRequest<Types>, String),
    Vote(VoteRequest<Types>),
    ReadIndex(String),
    Appended(StreamAppendResult<Types>),
    Voted(VoteResponse<Types>),
    Index(Option<LogIdOf<Types>>),
}

impl Rpc {
    async fn handle(self, raft: Raft, datagram: Vec<u8>) -> Result<()> {
        let (peer, call, body) = serde_json::from_slice(&datagram)?;
        let response = match body {
            Body::Append(request, header) => {
                let tracer = &self.tracer;
                let result = tracer.append_entries(raft.append_entries(request), &header).await?; // raftlens
                Body::Appended(result.map_err(Into::into))
            }
            Body::Vote(request) => Body::Voted(raft.vote(request).await?),
            Body::ReadIndex(header) => {
                let read = self.tracer.get_read_linearizer(&raft, ReadPolicy::ReadIndex, &header); // raftlens
                Body::Index(read.await.ok().map(|read| *read.read_log_id().log_id()))
            }
            response => {
                self.complete(call, response);
                return Ok(());
            }
        };
        Ok(self.send(peer, call, &response)?)
    }
}

fn network_error(reason: &str) -> NetworkError<Types> {
    NetworkError::from_string(reason)
}

/// The RPC client for one peer.
pub(crate) struct Peer(Rpc, u64);

impl RaftNetworkFactory<Types> for Rpc {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, _: &BasicNode) -> Peer {
        Peer(self.clone(), target)
    }
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = ();

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RpcError> {
        let Peer(rpc, peer) = &*self;
        let send = |request, header| async move {
            match rpc.call(*peer, Body::Append(request, header)).await {
                Some(Body::Appended(response)) => Ok(response.map_err(Into::into)),
                _ => Err(network_error("no response").into()),
            }
        };
        rpc.tracer.append_entries_rpc(*peer, request, send).await // raftlens
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        match self.0.call(self.1, Body::Vote(request)).await {
            Some(Body::Voted(response)) => Ok(response),
            _ => Err(network_error("no response").into()),
        }
    }

    async fn full_snapshot(
        &mut self,
        _: VoteOf<Types>,
        _: SnapshotOf<Types, ()>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        Err(network_error("this store never compacts its log").into())
    }
}

/// Serves one linearizable read, on the leader or a follower, and retries through an election.
#[tracing::instrument(name = "raft.read", skip_all)] // raftlens
async fn read(raft: Raft, rpc: Rpc) -> Option<()> {
    for _ in 0..100 {
        let leader = raft.metrics().borrow_watched().current_leader;
        if let Some(leader) = leader.filter(|leader| *leader != rpc.network.id) {
            let rpc = &rpc;
            let ask = |header| async move {
                match rpc.call(leader, Body::ReadIndex(header)).await {
                    Some(Body::Index(Some(index))) => Ok(index),
                    _ => Err(()),
                }
            };
            let index = rpc.tracer.read_index_rpc(&raft, leader, ask).await; // raftlens
            if let Ok(index) = index {
                let linearizer = Linearizer::new(leader, index, None, None);
                return rpc.tracer.await_ready(&raft, linearizer).await.ok().map(drop); // raftlens
            }
        } else {
            let result = rpc.tracer.ensure_linearizable(&raft, ReadPolicy::ReadIndex).await; // raftlens
            if result.is_ok() {
                return Some(());
            }
        }
        tokio::time::sleep(DELAY / 6).await;
    }
    None
}

/// Serves one write, on the leader.
#[tracing::instrument(name = "raft.write", skip_all)] // raftlens
async fn write(raft: Raft, tracer: Tracer) -> Option<()> {
    tracer.client_write(&raft, String::new()).await.ok().map(drop) // raftlens
}

pub(crate) async fn run(network: Network) -> Result<()> {
    let (id, faults) = (network.id, network.faults.clone());
    let tracer = Tracer::new(id); // raftlens
    let tracer = tracer.with_stall_threshold(faults.stall_threshold()); // raftlens
    tokio::spawn(tracer.watch_runtime::<Types>()); // raftlens
    // A follower waits for the leader's lease, and then for its election timeout.
    let timeout_ms = u64::try_from(faults.election_timeout().as_millis())? / 2;
    let config = Config {
        heartbeat_interval: timeout_ms / 3,
        election_timeout_min: timeout_ms,
        election_timeout_max: timeout_ms * 3 / 2,
        snapshot_policy: SnapshotPolicy::Never,
        ..Config::default()
    };
    let log = Log::new(tracer.clone(), faults.clone());
    let machine = StateMachine::new(tracer.clone(), faults);
    let rpc = Rpc::new(network.clone(), tracer);
    let raft = Raft::new(id, Arc::new(config.validate()?), rpc.clone(), log, machine).await?;
    if id == 1 {
        raft.initialize(BTreeMap::from([1, 2, 3].map(|id| (id, BasicNode::default())))).await?;
    }
    loop {
        let (tag, body, sender) = network.receive().await?;
        let raft = raft.clone();
        match tag {
            RAFT => drop(tokio::spawn(rpc.clone().handle(raft, body))),
            PUT => network.serve(tag, &body, sender, write(raft, rpc.tracer.clone())),
            GET => network.serve(tag, &body, sender, read(raft, rpc.clone())),
            _ => {}
        }
    }
}
