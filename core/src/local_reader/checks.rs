//! Validates a request against the read delegate and decides whether a lease read applies.
//!
//! The lease's expiry is checked later, after the snapshot is taken (see the parent module).

use std::sync::Arc;

use super::{LocalReadError, LocalReader};
use crate::engine::Engine;
use crate::error::{Error, reason};
use crate::lease::state::LeaseState;
use crate::local_reader::delegate::ReadDelegate;
use crate::local_reader::reject::RejectReason;
use crate::request::RaftCmdRequest;
use crate::request::policy::{NotLocal, RequestInspector, RequestPolicy};
use crate::rules::{Rules, fail_point};
use crate::trace::spans::{enter_function, lean_stage_span};

/// [`RequestInspector`] over a read delegate.
struct Inspector<'a>(&'a ReadDelegate, Rules);

impl RequestInspector for Inspector<'_> {
    /// Until an entry of the term is applied, the data may lack writes that the previous leader
    /// acknowledged (rule T1).
    fn has_applied_to_current_term(&mut self) -> bool {
        fail_point!(self.1, T1 => return true);
        self.0.applied_term == self.0.term
    }

    fn inspect_lease(&mut self) -> LeaseState {
        // Only checks that a lease exists. Its expiry is checked after the snapshot (rule S1).
        if self.0.leader_lease.is_some() { LeaseState::Valid } else { LeaseState::Expired }
    }
}

impl<E: Engine> LocalReader<E> {
    /// The validation, which stops at the first failure. It has TiKV's order: store, delegate,
    /// peer, term, epoch, witness, data, flashback, policy.
    pub(super) fn pre_propose_raft_command(
        &self,
        request: &RaftCmdRequest,
    ) -> Result<Arc<ReadDelegate>, LocalReadError> {
        let _span = enter_function!(
            "pre_propose_raft_command",
            "LocalReader",
            "LocalReader::pre_propose_raft_command"
        );
        let header = &request.header;
        self.check_store_id(request)?;
        let delegate = self
            .get_delegate(header.region_id)
            .ok_or(LocalReadError::Redirect(RejectReason::NoRegion))?;
        Self::check_peer_id(request, &delegate)?;
        Self::check_term(request, &delegate)?;
        Self::check_region_epoch(request, &delegate)?;
        Self::check_data(request, &delegate)?;
        match self.inspect(request, &delegate) {
            (RequestPolicy::ReadLocal, _) => Ok(delegate),
            (RequestPolicy::StaleRead, _) => {
                let reason = "there is no safe timestamp for a stale read";
                let error = Error::DataIsNotReady { region: header.region_id, reason };
                Err(LocalReadError::refuse(RejectReason::SafeTs, error))
            }
            (_, why) => Err(LocalReadError::Redirect(match why {
                Some(NotLocal::ReplicaRead) => RejectReason::ReplicaRead,
                Some(NotLocal::AppliedTerm) => RejectReason::AppliedTerm,
                Some(NotLocal::LeaseExpired) => RejectReason::NoLease,
                Some(NotLocal::LeaseSuspect) => RejectReason::Suspect,
                Some(NotLocal::ReadQuorum) | None => RejectReason::ReadQuorum,
            })),
        }
    }

    /// Passes only a plain read, on a leader that has a lease and has applied its term. The span is
    /// created after the decision, which takes only a few comparisons, so that the policy needs no
    /// separate `record` call.
    fn inspect(
        &self,
        request: &RaftCmdRequest,
        delegate: &ReadDelegate,
    ) -> (RequestPolicy, Option<NotLocal>) {
        let (policy, why) = Inspector(delegate, self.rules).policy_for(request);
        let _stage = lean_stage_span!(
            "inspect",
            "LocalReader",
            "LocalReader::inspect",
            of_policy: "read.policy" = policy.title();
            later:
        );
        (policy, why)
    }

    fn check_store_id(&self, request: &RaftCmdRequest) -> Result<(), LocalReadError> {
        let expected = request.header.store_id;
        if expected == self.store_id {
            return Ok(());
        }
        let error = Error::StoreNotMatch { expected, found: self.store_id };
        Err(LocalReadError::refuse(RejectReason::StoreIdMismatch, error))
    }

    fn check_peer_id(
        request: &RaftCmdRequest,
        delegate: &ReadDelegate,
    ) -> Result<(), LocalReadError> {
        let _span = enter_function!("check_peer_id", "LocalReader", "LocalReader::check_peer_id");
        let expected = request.header.peer_id;
        if expected == delegate.peer_id {
            return Ok(());
        }
        let (region, found) = (delegate.region.region_id(), delegate.peer_id);
        let error = Error::PeerNotMatch { region, expected, found };
        Err(LocalReadError::refuse(RejectReason::PeerIdMismatch, error))
    }

    fn check_term(request: &RaftCmdRequest, delegate: &ReadDelegate) -> Result<(), LocalReadError> {
        let _span = enter_function!("check_term", "LocalReader", "LocalReader::check_term");
        crate::request::checks::check_term(&request.header, delegate.term)
            .map_err(|error| LocalReadError::refuse(RejectReason::TermMismatch, error))
    }

    /// Checks the region epoch. A mismatch is redirected: the Raft thread may have a newer epoch
    /// than this delegate (rule M5).
    fn check_region_epoch(
        request: &RaftCmdRequest,
        delegate: &ReadDelegate,
    ) -> Result<(), LocalReadError> {
        let _span =
            enter_function!("check_region_epoch", "LocalReader", "LocalReader::check_region_epoch");
        crate::request::checks::check_region_epoch(&request.header, &delegate.region)
            .map_err(|_| LocalReadError::Redirect(RejectReason::Epoch))
    }

    /// Checks that this peer has the data and may serve it.
    fn check_data(request: &RaftCmdRequest, delegate: &ReadDelegate) -> Result<(), LocalReadError> {
        let region = delegate.region.region_id();
        if delegate.is_witness {
            return Err(LocalReadError::refuse(RejectReason::Witness, Error::IsWitness(region)));
        }
        if delegate.wait_data {
            let reason = reason::WAITS_FOR_DATA;
            let error = Error::DataIsNotReady { region, reason };
            return Err(LocalReadError::refuse(RejectReason::WaitData, error));
        }
        crate::request::checks::check_flashback(request, &delegate.region).map_err(|error| {
            let reason = match error {
                Error::FlashbackInProgress(_) => RejectReason::FlashbackInProgress,
                _ => RejectReason::FlashbackNotPrepared,
            };
            LocalReadError::refuse(reason, error)
        })
    }
}
