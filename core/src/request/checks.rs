//! Request validation shared by the local reader, the Raft thread and the apply worker.

use crate::engine::{Family, check_key};
use crate::error::Error;
use crate::region::Region;
use crate::request::admin::AdminCommand;
use crate::request::{Body, Mutation, RaftCmdRequest, RequestHeader};

/// Maximum size of a log entry, in bytes. The engine cannot store a 4 GiB value, and a merge embeds
/// the tail of one log in an entry of another.
pub(crate) const MAX_ENTRY_BYTES: usize = 1 << 30;

/// Rejects mutations that the engine would reject. Runs before propose and again on apply: an
/// earlier version proposed them unchecked, and every peer must skip the same ones.
pub(crate) fn check_mutations(mutations: &[Mutation]) -> Result<(), Error> {
    mutations.iter().try_for_each(|mutation| Ok(check_key(Family::Data, &mutation.key)?))
}

/// Rejects an entry larger than [`MAX_ENTRY_BYTES`].
pub(crate) fn check_entry_size(bytes: usize) -> Result<(), Error> {
    match bytes {
        0..=MAX_ENTRY_BYTES => Ok(()),
        _ => Err(Error::Engine(format!(
            "{bytes} bytes for one log entry, which has at most {MAX_ENTRY_BYTES}: write less at once"
        ))),
    }
}

/// Accepts flashback requests only during a flashback, and other requests only outside one. Leader
/// transfers and membership changes do not touch the data and are always accepted.
#[inline]
pub(crate) fn check_flashback(request: &RaftCmdRequest, region: &Region) -> Result<(), Error> {
    let is_flashback = request.header.flashback;
    match &request.body {
        Body::Read(_) | Body::Write(_) => check_flashback_state(is_flashback, region),
        Body::Admin(AdminCommand::Split(_) | AdminCommand::PrepareMerge(_)) => {
            check_flashback_for_range_change(is_flashback, region)
        }
        Body::Admin(_) | Body::TransferLeader(_) => Ok(()),
    }
}

/// Rejects a split or merge during a flashback, unless it is a flashback request.
pub(crate) fn check_flashback_for_range_change(
    is_flashback: bool,
    region: &Region,
) -> Result<(), Error> {
    match region.is_in_flashback && !is_flashback {
        true => Err(Error::FlashbackInProgress(region.region_id())),
        false => Ok(()),
    }
}

/// [`check_flashback`] for reads and writes. Runs on arrival and again on apply, since the
/// flashback may have started or ended in between.
#[inline]
pub(crate) fn check_flashback_state(is_flashback: bool, region: &Region) -> Result<(), Error> {
    match (region.is_in_flashback, is_flashback) {
        (true, false) => Err(Error::FlashbackInProgress(region.region_id())),
        (false, true) => Err(Error::FlashbackNotPrepared(region.region_id())),
        _ => Ok(()),
    }
}

/// Rejects a request whose term is more than one behind (rule T8): two elections have passed since
/// the read that it depends on.
#[inline]
pub(crate) fn check_term(header: &RequestHeader, term: u64) -> Result<(), Error> {
    if header.term == 0 || term <= header.term.saturating_add(1) {
        return Ok(());
    }
    let reason = "the term in its header is more than one behind";
    Err(Error::StaleCommand { region: header.region_id, reason })
}

/// Rejects a request for another epoch. Only `version` is compared (rule M5).
#[inline]
pub fn check_region_epoch(header: &RequestHeader, region: &Region) -> Result<(), Error> {
    if header.epoch.version == region.epoch.version {
        return Ok(());
    }
    Err(Error::EpochNotMatch {
        region: region.region_id(),
        requested: header.epoch,
        current: region.epoch,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::ReadCommand;
    use crate::request::admin::AdminCommand;

    #[test]
    fn a_term_may_be_one_behind() {
        let header = |term| RequestHeader { term, ..RequestHeader::default() };
        for (asked, current, passes) in [(0, 9, true), (5, 5, true), (5, 6, true), (5, 7, false)] {
            assert_eq!(check_term(&header(asked), current).is_ok(), passes, "{asked} {current}");
        }
    }

    #[test]
    fn flashback_requests_and_regions_must_agree() {
        let request = |flashback, body| RaftCmdRequest {
            header: RequestHeader { flashback, ..RequestHeader::default() },
            body,
        };
        let read = || Body::Read(ReadCommand::Snap);
        let region = |is_in_flashback| Region { is_in_flashback, ..Region::default() };
        assert!(check_flashback(&request(false, read()), &region(false)).is_ok());
        assert!(check_flashback(&request(true, read()), &region(true)).is_ok());
        assert!(matches!(
            check_flashback(&request(false, read()), &region(true)),
            Err(Error::FlashbackInProgress(_))
        ));
        assert!(matches!(
            check_flashback(&request(true, read()), &region(false)),
            Err(Error::FlashbackNotPrepared(_))
        ));
        let end = Body::Admin(AdminCommand::SetFlashback(false));
        assert!(check_flashback(&request(false, end), &region(true)).is_ok());
    }
}
