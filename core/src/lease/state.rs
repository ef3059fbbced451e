//! The state of a lease and the source of its last renewal.

/// The state of a lease at one instant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseState {
    /// Leadership may end early, as in a transfer or a merge.
    Suspect,
    /// No other leader can exist: a local read is safe.
    Valid,
    /// Another leader may exist.
    Expired,
}

impl LeaseState {
    /// The ID of the chart node for this state.
    pub fn title(self) -> &'static str {
        match self {
            LeaseState::Suspect => "LeaseState::Suspect",
            LeaseState::Valid => "LeaseState::Valid",
            LeaseState::Expired => "LeaseState::Expired",
        }
    }
}

/// The source of a lease's last renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum RenewedBy {
    /// Never renewed.
    #[default]
    Nothing,
    /// The election that made this peer the leader.
    Election,
    /// A committed write.
    Write,
    /// A confirmed ReadIndex request.
    Read,
}

impl RenewedBy {
    /// The value of the attribute `lease.renewed_by`.
    pub fn as_str(self) -> &'static str {
        match self {
            RenewedBy::Nothing => "nothing",
            RenewedBy::Election => "election",
            RenewedBy::Write => "write",
            RenewedBy::Read => "read",
        }
    }
}
