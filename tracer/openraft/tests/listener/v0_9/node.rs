//! The types, calls and RPCs that are specific to openraft 0.9.

use std::io::Cursor;

pub(super) use ::openraft;
use openraft::error::{InstallSnapshotError, RPCError, RaftError};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{BasicNode, RaftNetwork};

pub(super) use super::cluster::Tracer;
use super::cluster::{Link, unreachable};
use super::storage::Log;
use crate::fault::Injector;

openraft::declare_raft_types!(pub(crate) Types);

pub(super) type Raft = openraft::Raft<Types>;
type RpcError<E = RaftError<u64>> = RPCError<u64, BasicNode, E>;
pub(super) type Unreachable = openraft::error::Unreachable;
pub(super) type AdapterTracer = raftlens_openraft::Tracer;

pub(super) fn log(tracer: Tracer, injector: Injector) -> Log {
    Log::new(tracer, injector)
}

/// The leader accepts writes without a lease.
pub(super) async fn acquire_lease(_: &Raft) {}

pub(super) async fn read(raft: &Raft, tracer: Option<&AdapterTracer>) -> bool {
    match tracer {
        Some(tracer) => tracer.ensure_linearizable(raft).await.is_ok(),
        None => raft.ensure_linearizable().await.is_ok(),
    }
}

pub(super) async fn elect(raft: &Raft) {
    raft.trigger().elect().await.unwrap();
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
