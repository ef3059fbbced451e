//! Chooses the [`RequestPolicy`], for both the local reader and the Raft thread.
//!
//! The checks run in this order: admin, write, stale read, replica read, read quorum, applied term,
//! lease.

use crate::lease::state::LeaseState;
use crate::request::{Body, RaftCmdRequest};
use crate::trace::spans::case;

/// The path that serves a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestPolicy {
    /// Lease read: serve from local data.
    ReadLocal,
    /// Stale read; needs a safe timestamp.
    StaleRead,
    /// Obtain a read index first.
    ReadIndex,
    /// Propose a write.
    ProposeNormal,
    /// Propose an admin command.
    ProposeAdmin,
    /// Transfer leadership.
    ProposeTransferLeader,
}

impl RequestPolicy {
    /// The ID of the chart node for this policy.
    pub fn title(self) -> &'static str {
        match self {
            RequestPolicy::ReadLocal => "RequestPolicy::ReadLocal",
            RequestPolicy::StaleRead => "RequestPolicy::StaleRead",
            RequestPolicy::ReadIndex => "RequestPolicy::ReadIndex",
            RequestPolicy::ProposeNormal => "RequestPolicy::ProposeNormal",
            RequestPolicy::ProposeAdmin => "RequestPolicy::ProposeAdmin",
            RequestPolicy::ProposeTransferLeader => "RequestPolicy::ProposeTransferLeader",
        }
    }
}

/// Why a read needs ReadIndex instead of a lease read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotLocal {
    /// The read may go to a follower: it sets `replica_read`.
    ReplicaRead,
    /// The caller asks for a quorum: it sets `read_quorum`.
    ReadQuorum,
    /// No entry of the current term is applied yet. See rule T1.
    AppliedTerm,
    /// The lease is expired, or there is none.
    LeaseExpired,
    /// The lease is suspect.
    LeaseSuspect,
}

/// The state that the policy depends on, provided by a peer or its read delegate.
pub(crate) trait RequestInspector {
    /// Whether an entry of the current term has been applied here (rule T1).
    fn has_applied_to_current_term(&mut self) -> bool;

    /// The state of the lease; may read the clock.
    fn inspect_lease(&mut self) -> LeaseState;

    /// The policy for a request and, for `ReadIndex`, the reason.
    fn policy_for(&mut self, request: &RaftCmdRequest) -> (RequestPolicy, Option<NotLocal>) {
        match request.body {
            Body::Admin(_) => return (RequestPolicy::ProposeAdmin, None),
            Body::TransferLeader(_) => return (RequestPolicy::ProposeTransferLeader, None),
            Body::Write(_) => return (RequestPolicy::ProposeNormal, None),
            Body::Read(_) => {}
        }
        let header = &request.header;
        if header.stale_read_ts.is_some() {
            return (RequestPolicy::StaleRead, None);
        }
        if header.replica_read {
            return (RequestPolicy::ReadIndex, Some(NotLocal::ReplicaRead));
        }
        if header.read_quorum {
            return (RequestPolicy::ReadIndex, Some(NotLocal::ReadQuorum));
        }
        if !self.has_applied_to_current_term() {
            return (RequestPolicy::ReadIndex, Some(NotLocal::AppliedTerm));
        }
        match self.inspect_lease() {
            LeaseState::Valid => (RequestPolicy::ReadLocal, None),
            LeaseState::Expired => (RequestPolicy::ReadIndex, Some(NotLocal::LeaseExpired)),
            // Suspect is stricter than expired: it also forbids joining a pending read (rule B2)
            // and renewal by ReadIndex (rule L5).
            LeaseState::Suspect => (RequestPolicy::ReadIndex, Some(NotLocal::LeaseSuspect)),
        }
    }
}

/// Emits the `case` event for a policy, with an edge from the check that decided it.
pub(crate) fn trace_policy(policy: RequestPolicy, why: Option<NotLocal>) {
    match why {
        None if policy == RequestPolicy::ReadLocal => {
            case!(policy.title(), "Peer", from = LeaseState::Valid.title());
        }
        Some(NotLocal::LeaseExpired) => {
            case!(policy.title(), "Peer", from = LeaseState::Expired.title());
        }
        Some(NotLocal::LeaseSuspect) => {
            case!(policy.title(), "Peer", from = LeaseState::Suspect.title());
        }
        Some(NotLocal::AppliedTerm) => {
            case!("NotLocal::AppliedTerm", "Peer", from = "Peer::has_applied_to_current_term");
            case!(policy.title(), "Peer", from = "NotLocal::AppliedTerm");
        }
        Some(NotLocal::ReplicaRead) => {
            case!("NotLocal::ReplicaRead", "Peer");
            case!(policy.title(), "Peer", from = "NotLocal::ReplicaRead");
        }
        Some(NotLocal::ReadQuorum) => {
            case!("NotLocal::ReadQuorum", "Peer");
            case!(policy.title(), "Peer", from = "NotLocal::ReadQuorum");
        }
        None => case!(policy.title(), "Peer"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::PeerId;
    use crate::request::admin::AdminCommand;
    use crate::request::{ReadCommand, RequestHeader};

    struct Fixed(bool, LeaseState);

    impl RequestInspector for Fixed {
        fn has_applied_to_current_term(&mut self) -> bool {
            self.0
        }

        fn inspect_lease(&mut self) -> LeaseState {
            self.1
        }
    }

    #[test]
    fn decides_in_the_documented_order() {
        use LeaseState::{Expired, Suspect, Valid};
        let plain = RequestHeader::default();
        let replica = RequestHeader { replica_read: true, read_quorum: true, ..plain.clone() };
        let quorum = RequestHeader { read_quorum: true, ..plain.clone() };
        let stale = RequestHeader { stale_read_ts: Some(1), replica_read: true, ..plain.clone() };
        let snap = Body::Read(ReadCommand::Snap);
        let rows = [
            (
                Body::Admin(AdminCommand::SetFlashback(true)),
                &stale,
                true,
                Valid,
                RequestPolicy::ProposeAdmin,
                None,
            ),
            (
                Body::TransferLeader(PeerId(1)),
                &plain,
                true,
                Valid,
                RequestPolicy::ProposeTransferLeader,
                None,
            ),
            (Body::Write(vec![]), &replica, true, Valid, RequestPolicy::ProposeNormal, None),
            (snap.clone(), &stale, true, Valid, RequestPolicy::StaleRead, None),
            (
                snap.clone(),
                &replica,
                true,
                Valid,
                RequestPolicy::ReadIndex,
                Some(NotLocal::ReplicaRead),
            ),
            (
                snap.clone(),
                &quorum,
                true,
                Valid,
                RequestPolicy::ReadIndex,
                Some(NotLocal::ReadQuorum),
            ),
            (
                snap.clone(),
                &plain,
                false,
                Valid,
                RequestPolicy::ReadIndex,
                Some(NotLocal::AppliedTerm),
            ),
            (
                snap.clone(),
                &plain,
                true,
                Expired,
                RequestPolicy::ReadIndex,
                Some(NotLocal::LeaseExpired),
            ),
            (
                snap.clone(),
                &plain,
                true,
                Suspect,
                RequestPolicy::ReadIndex,
                Some(NotLocal::LeaseSuspect),
            ),
            (snap, &plain, true, Valid, RequestPolicy::ReadLocal, None),
        ];
        for (body, header, applied, lease, policy, why) in rows {
            let request = RaftCmdRequest { header: header.clone(), body };
            assert_eq!(Fixed(applied, lease).policy_for(&request), (policy, why), "{request}");
        }
    }
}
