//! Extracts the members of a ZIP archive, and records why a member could not be extracted.

use std::io::{self, Cursor, Read};

use zip::ZipReadOptions;
use zip::read::{Config, ZipFileEntry};
use zip::result::ZipError;
use zip::unstable::read::ZipIterable;

use crate::format::notice_collector::{Notices, printable};

/// The signature of a local file header, with which an archive begins.
pub(crate) const ZIP: [u8; 4] = *b"PK\x03\x04";
/// Limit for the archive and for the sum of its members, which are both held in memory.
pub(super) const MAX_BYTES: usize = 256 << 20;

/// A file of an archive.
pub struct Member {
    /// Its path in the archive.
    pub name: String,
    pub content: Vec<u8>,
}

/// Why a member cannot be extracted.
#[derive(Debug, thiserror::Error)]
pub(super) enum MemberError {
    #[error("it is encrypted; extract it with unzip")]
    Encrypted,
    #[error("{0}; extract it with 7z or unzip")]
    Unsupported(io::Error),
    #[error("the members exceed 256 MB; extract the archive and pass the directory")]
    TooLarge,
    #[error("it is damaged ({0}); copy the archive again")]
    Damaged(io::Error),
}

impl From<io::Error> for MemberError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::Unsupported => MemberError::Unsupported(error),
            _ => MemberError::Damaged(error),
        }
    }
}

/// Returns the intact members of an archive and adds a notice for every other one.
///
/// # Errors
/// Fails if the archive is too large, or has lost the directory at its end.
pub(crate) fn extract(input: impl Read, notices: &mut Notices) -> io::Result<Vec<Member>> {
    let archive = read(input)?;

    let (mut members, mut free_bytes) = (Vec::new(), MAX_BYTES);
    for entry in entries(&archive).map_err(damaged_directory)? {
        let name = printable(entry.name().unwrap_or_default().as_bytes());
        // macOS stores the extended attributes of the other members there.
        if name.ends_with('/') || name.starts_with("__MACOSX/") {
            continue;
        }

        let mut content = Vec::new();
        let outcome = decompress(&archive, entry, &mut content, free_bytes);
        // Damaged members count too, so that the limit bounds the CPU time as well.
        free_bytes = free_bytes.saturating_sub(content.len());
        match outcome {
            Ok(()) => members.push(Member { name, content }),
            Err(reason) => notices.skip_member(&name, &reason.to_string()),
        }
    }
    Ok(members)
}

fn read(input: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > MAX_BYTES {
        let reason = "the ZIP archive is larger than 256 MB; extract it and pass the directory";
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, reason));
    }
    Ok(bytes)
}

/// Lists the directory of an archive. `ZipArchive` would keep only one of the members that share a name.
fn entries(archive: &[u8]) -> Result<Vec<ZipFileEntry<'static>>, ZipError> {
    ZipIterable::try_new(Cursor::new(archive), Config::default())?.files()?.collect()
}

fn damaged_directory(error: ZipError) -> io::Error {
    let reason = format!(
        "the ZIP archive is truncated or damaged ({error}); copy it again, or repair it with zip -FF"
    );
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

/// Decompresses a member of at most `limit` bytes into `content`.
fn decompress(
    archive: &[u8],
    entry: ZipFileEntry<'_>,
    content: &mut Vec<u8>,
    limit: usize,
) -> Result<(), MemberError> {
    let mut archive = Cursor::new(archive);
    let member =
        entry.with_reader(&mut archive, ZipReadOptions::new()).map_err(|error| match error {
            ZipError::UnsupportedArchive(ZipError::PASSWORD_REQUIRED) => MemberError::Encrypted,
            error => io::Error::from(error).into(),
        })?;
    member.take(limit as u64 + 1).read_to_end(content)?;

    if content.len() > limit {
        return Err(MemberError::TooLarge);
    }
    Ok(())
}
