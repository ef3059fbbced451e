//! During a flashback, no other write is applied to the region.
//!
//! Source: TiKV rejects all other requests between the start and the end of a flashback. A write
//! that slipped in would be lost, or survive when it should not.

use raft::eraftpb::Entry;
use raftlens_core::AdminCommand;
use raftlens_core::internal::Applied;

use crate::oracle::read_freshness::successful_command;

/// Checks a region's applied entries, given its flashback state before them.
pub(crate) fn flashback(
    mut is_in_flashback: bool,
    entries: &[Entry],
    results: &[Applied],
) -> Result<(), String> {
    for entry in entries {
        let Some(command) = successful_command(entry, results) else { continue };
        if is_in_flashback && let Some(mutation) = command.mutations.first() {
            let (key, index) = (mutation.key.escape_ascii(), entry.index);
            return Err(format!("{key} was written by entry {index} during a flashback"));
        }
        if let Some(AdminCommand::SetFlashback(on)) = command.admin {
            is_in_flashback = on;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;
    use raftlens_core::Error;
    use raftlens_core::Mutation;
    use raftlens_core::RegionId;
    use raftlens_core::internal::LogCommand;

    #[test]
    fn write_during_flashback_is_detected() {
        let mutation = Mutation { key: b"k".to_vec(), value: None };
        let write = LogCommand { mutations: vec![mutation], ..LogCommand::default() };
        let set = |on| LogCommand {
            admin: Some(AdminCommand::SetFlashback(on)),
            ..LogCommand::default()
        };
        let judge = |is_in, commands: [&LogCommand; 2], refused| {
            let entry = |(index, command): (u64, &&LogCommand)| Entry {
                index,
                data: command.encode_to_vec().into(),
                ..Entry::default()
            };
            let result = |index| match Some(index) == refused {
                true => Err(Error::FlashbackInProgress(RegionId(1))),
                false => Ok(()),
            };
            let results = [1, 2].map(|index| Applied { index, term: 1, result: result(index) });
            let entries: Vec<Entry> = (1..).zip(&commands).map(entry).collect();
            flashback(is_in, &entries, &results)
        };
        assert!(judge(false, [&set(true), &write], None).unwrap_err().contains("k was written"));
        assert!(judge(true, [&write, &set(false)], None).is_err());
        assert_eq!(judge(true, [&set(false), &write], None), Ok(()));
        assert_eq!(judge(false, [&set(true), &write], Some(2)), Ok(()), "it is refused");
        assert_eq!(judge(false, [&write, &set(true)], None), Ok(()));
    }
}
