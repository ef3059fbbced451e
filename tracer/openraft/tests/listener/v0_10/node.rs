//! The types, calls and RPCs that are specific to openraft 0.10.

use std::time::Duration;

pub(super) use openraft_0_10 as openraft;
use openraft_0_10::alias::{SnapshotOf, VoteOf};
use openraft_0_10::errors::{RPCError, ReplicationClosed, StreamingError};
use openraft_0_10::network::RPCOption;
use openraft_0_10::{RaftNetworkV2, ReadPolicy};

pub(super) use super::cluster::Tracer;
use super::cluster::{Link, unreachable};
use super::storage::{Log, StateMachine};
use super::writer_thread::DeferredLog;
use crate::fault::Injector;

openraft_0_10::declare_raft_types!(pub(crate) Types);

pub(super) type Raft = openraft_0_10::Raft<Types, StateMachine>;
type RpcError = RPCError<Types>;
pub(super) type Unreachable = openraft::errors::Unreachable<Types>;
pub(super) type AdapterTracer = raftlens_openraft::v0_10::Tracer;

pub(super) fn log(tracer: Tracer, injector: Injector) -> DeferredLog {
    DeferredLog(Log::new(tracer, injector.clone()), injector)
}

/// The leader accepts writes only while it has a lease.
pub(super) async fn acquire_lease(raft: &Raft) {
    raft.trigger().heartbeat().await.unwrap();
    tokio::time::sleep(Duration::from_millis(1)).await;
}

pub(super) async fn read(raft: &Raft, tracer: Option<&AdapterTracer>) -> bool {
    match tracer {
        Some(tracer) => tracer.ensure_linearizable(raft, ReadPolicy::ReadIndex).await.is_ok(),
        None => raft.ensure_linearizable(ReadPolicy::ReadIndex).await.is_ok(),
    }
}

pub(super) async fn elect(raft: &Raft) {
    raft.trigger().elect(false).await.unwrap();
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
