//! Extracts the members of a tar archive, within the limits of a ZIP archive.

use std::io::Read;

use super::archive::{MAX_BYTES, Member, MemberError};
use crate::format::notice_collector::{Notices, printable};

/// The size of a block, by POSIX.
const BLOCK_BYTES: u64 = 512;

/// Returns whether `prefix` begins with the header of a POSIX or GNU tar archive.
pub(crate) fn is_tar(prefix: &[u8]) -> bool {
    prefix.get(257..262) == Some(b"ustar")
}

/// Returns the intact files of an archive and adds a notice for every other one.
pub(crate) fn extract(input: impl Read, notices: &mut Notices) -> Vec<Member> {
    let (mut members, mut last_member) = (Vec::new(), None);
    // Headers and long names count too, so that the limit bounds the CPU time as well.
    let mut archive = tar::Archive::new(input.take(MAX_BYTES as u64));
    // Reading on to the end finds archives that were appended, and verifies the checksum of gzip.
    archive.set_ignore_zeros(true);
    let mut is_intact = true;
    let mut entries_end = 0;

    for entry in archive.entries().into_iter().flatten() {
        let Ok(mut entry) = entry else {
            is_intact = false;
            break;
        };
        entries_end = entry.raw_file_position().saturating_add(entry.size());

        let name = printable(entry.path_bytes().strip_prefix(b"./").unwrap_or(&entry.path_bytes()));
        // macOS stores the extended attributes of a file in a hidden one beside it.
        let is_hidden = name.rsplit('/').next().is_some_and(|file| file.starts_with("._"));
        if !entry.header().entry_type().is_file() || is_hidden {
            continue;
        }

        let mut content = Vec::new();
        is_intact = entry.read_to_end(&mut content).is_ok_and(|bytes| bytes as u64 == entry.size());
        last_member = Some(name.clone());
        if !is_intact {
            break;
        }
        members.push(Member { name, content });
    }

    // Blocks of zeros end an archive. Without one, it was cut between two members.
    let unused_bytes = archive.into_inner().limit();
    is_intact &= MAX_BYTES as u64 - unused_bytes >= entries_end.saturating_add(BLOCK_BYTES);

    if unused_bytes == 0 {
        notices.skip_member(&last_member.unwrap_or_default(), &MemberError::TooLarge.to_string());
    } else if !is_intact {
        let lost = match members.last() {
            Some(member) => format!("any members after {} are missing", member.name),
            None => "no member could be recovered".to_owned(),
        };
        notices.archive_fault(format!(
            "the archive is truncated or its directory is damaged: {lost}; copy the file again"
        ));
    }
    members
}
