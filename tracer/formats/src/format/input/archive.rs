//! Extracts the members of a ZIP archive, and records why a member could not be extracted.
//!
//! Offsets are those of PKWARE's APPNOTE, section 4.3. Members are listed by the central directory.
//! A truncated archive has lost that, so its members are found by their local headers.
//!
//! The `zip` crate cannot do that for members whose sizes follow their data, as every streaming
//! writer stores them. It would replace only the 35 lines that parse the central directory.

use std::io::{self, Read};

use flate2::Crc;
use flate2::bufread::DeflateDecoder;
use memchr::memmem;

use crate::format::notice::Notice;
use crate::format::notice_collector::{Notices, printable};

/// The signature of a local file header, with which an archive begins.
pub(crate) const ZIP: [u8; 4] = *b"PK\x03\x04";
/// The signatures of a directory entry, of the two end records, and of a data descriptor.
const ENTRY: &[u8] = b"PK\x01\x02";
const END: &[u8] = b"PK\x05\x06";
const END_64: &[u8] = b"PK\x06\x06";
const DESCRIPTOR: &[u8] = b"PK\x07\x08";
/// Sentinel for a number that is stored in a ZIP64 record.
const SEE_ZIP64: usize = 0xffff_ffff;
/// Bits of the flags: the member is encrypted; its CRC and sizes follow its data.
const ENCRYPTED: usize = 1;
const HAS_DESCRIPTOR: usize = 8;
/// Compression methods.
const STORED: usize = 0;
const DEFLATED: usize = 8;
/// Limit for the archive and for the sum of its members, which are both held in memory.
pub(super) const MAX_BYTES: usize = 256 << 20;

/// A file of an archive.
pub struct Member {
    /// Its path in the archive.
    pub name: String,
    pub content: Vec<u8>,
}

/// Reads an archive into memory; `prefix` was already taken from `input`.
pub(super) fn load(mut prefix: Vec<u8>, input: &mut impl Read) -> io::Result<Vec<u8>> {
    input.take(MAX_BYTES as u64 + 1).read_to_end(&mut prefix)?;
    if prefix.len() > MAX_BYTES {
        let reason = "the ZIP archive is larger than 256 MB; extract it and pass the directory";
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, reason));
    }
    Ok(prefix)
}

/// Returns the intact members of `archive` and adds a notice for every other one.
pub(crate) fn extract(archive: &[u8], notices: &mut Notices) -> Vec<Member> {
    let (mut members, mut free_bytes) = (Vec::new(), MAX_BYTES);
    // Returns the length of the member's data in the archive, if it is intact.
    let mut add = |header: &Header<'_>, notices: &mut Notices| {
        let name = printable(header.name);
        // macOS stores the extended attributes of the other members there.
        if name.ends_with('/') || name.starts_with("__MACOSX/") {
            return 0;
        }
        let mut content = Vec::new();
        let outcome = header.decompress(&mut content, free_bytes);
        // Damaged members count too, so that the limit bounds the CPU time as well.
        free_bytes = free_bytes.saturating_sub(content.len());
        match &outcome {
            Ok(_) => members.push(Member { name, content }),
            Err(reason) => notices.skip_member(&name, &reason.to_string()),
        }
        outcome.unwrap_or(0)
    };
    if let Some(headers) = central_directory(archive) {
        headers.iter().for_each(|header| _ = add(header, notices));
        return members;
    }
    let (mut rest, mut last_member) = (archive, None);
    while let Some(header) = memmem::find(rest, &ZIP).and_then(|at| Header::local(&rest[at..])) {
        rest = &header.data[add(&header, notices)..];
        last_member = Some(printable(header.name));
    }
    notices.add(Notice::TruncatedArchive { last_member });
    members
}

/// Why a member cannot be extracted.
#[derive(Debug, thiserror::Error)]
pub(super) enum MemberError {
    #[error("it is encrypted; extract it with unzip")]
    Encrypted,
    #[error("compression method {0} is not supported; extract it with 7z or unzip")]
    Method(usize),
    #[error("the members exceed 256 MB; extract the archive and pass the directory")]
    TooLarge,
    #[error("it is damaged or truncated; copy the archive again")]
    Damaged,
    #[error("it is damaged (CRC mismatch); copy the archive again")]
    Checksum,
}

/// A member's metadata, from a local header or a directory entry.
struct Header<'a> {
    name: &'a [u8],
    flags: usize,
    method: usize,
    /// `None` if it is in the data descriptor.
    crc: Option<usize>,
    compressed_bytes: usize,
    /// The archive from the member's data on; empty if the local header is damaged.
    data: &'a [u8],
}

impl<'a> Header<'a> {
    /// Parses the local header at the start of `bytes`.
    fn local(bytes: &'a [u8]) -> Option<Self> {
        let field = |offset, length| number(bytes, offset, length);
        let (name, rest) = bytes.strip_prefix(&ZIP)?.get(26..)?.split_at_checked(field(26, 2)?)?;
        let (extra, data) = rest.split_at_checked(field(28, 2)?)?;
        let [_, compressed_bytes] = with_zip64([field(22, 4)?, field(18, 4)?], extra);
        let flags = field(6, 2)?;
        let crc = field(14, 4).filter(|_| flags & HAS_DESCRIPTOR == 0);
        Some(Header { name, flags, method: field(8, 2)?, crc, compressed_bytes, data })
    }

    /// Parses the directory entry at the start of `entry`, and returns what follows it.
    fn central(entry: &'a [u8], archive: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let field = |offset, length| number(entry, offset, length);
        let (name, rest) = entry.get(46..)?.split_at_checked(field(28, 2)?)?;
        let (extra, rest) = rest.split_at_checked(field(30, 2)?)?;
        let numbers = [field(24, 4)?, field(20, 4)?, field(42, 4)?];
        let [_, compressed_bytes, offset] = with_zip64(numbers, extra);
        let data =
            archive.get(offset..).and_then(Header::local).map_or(&[][..], |local| local.data);
        let (flags, method, crc) = (field(8, 2)?, field(10, 2)?, field(16, 4));
        Some((
            Header { name, flags, method, crc, compressed_bytes, data },
            rest.get(field(32, 2)?..)?,
        ))
    }

    /// Decompresses at most `limit` bytes into `content`; returns the length of the compressed data.
    fn decompress(&self, content: &mut Vec<u8>, limit: usize) -> Result<usize, MemberError> {
        let length = match self.method {
            _ if self.flags & ENCRYPTED != 0 => return Err(MemberError::Encrypted),
            STORED => {
                let length = match self.crc {
                    Some(_) => Some(self.compressed_bytes),
                    None => memmem::find(self.data, DESCRIPTOR),
                };
                let data = length.and_then(|length| self.data.get(..length));
                let data = data.ok_or(MemberError::Damaged)?;
                content.extend_from_slice(&data[..data.len().min(limit + 1)]);
                data.len()
            }
            DEFLATED => {
                let mut decoder = DeflateDecoder::new(self.data);
                let read = decoder.by_ref().take(limit as u64 + 1).read_to_end(content);
                read.map_err(|_| MemberError::Damaged)?;
                self.data.len() - decoder.into_inner().len()
            }
            method => return Err(MemberError::Method(method)),
        };
        if content.len() > limit {
            return Err(MemberError::TooLarge);
        }
        let rest = &self.data[length..];
        let in_descriptor = || number(rest.strip_prefix(DESCRIPTOR).unwrap_or(rest), 0, 4);
        let stated = self.crc.or_else(in_descriptor).ok_or(MemberError::Damaged)?;
        let mut crc = Crc::new();
        crc.update(content);
        // A writer that computes no CRC leaves the field zero.
        if stated == 0 || stated == crc.sum() as usize {
            Ok(length)
        } else {
            Err(MemberError::Checksum)
        }
    }
}

/// Parses the central directory; `None` if it is missing or damaged.
fn central_directory(archive: &[u8]) -> Option<Vec<Header<'_>>> {
    let end = memmem::rfind(archive, END)?;
    let start = match number(archive, end + 16, 4)? {
        SEE_ZIP64 => number(archive, memmem::rfind(&archive[..end], END_64)? + 48, 8)?,
        start => start,
    };
    let (mut rest, mut headers) = (archive.get(start..end)?, Vec::new());
    while rest.starts_with(ENTRY) {
        let (header, tail) = Header::central(rest, archive)?;
        headers.push(header);
        rest = tail;
    }
    (!headers.is_empty() && (rest.is_empty() || rest.starts_with(END_64))).then_some(headers)
}

/// Replaces sentinels with the numbers in the ZIP64 field of `extra`, which has them in the same
/// order.
fn with_zip64<const N: usize>(numbers: [usize; N], mut extra: &[u8]) -> [usize; N] {
    while number(extra, 0, 2).is_some_and(|id| id != 1) {
        extra = number(extra, 2, 2).and_then(|length| extra.get(4 + length..)).unwrap_or_default();
    }
    let mut wide = (0..N).map(|index| number(extra, 4 + 8 * index, 8));
    numbers.map(
        |narrow| if narrow == SEE_ZIP64 { wide.next().flatten().unwrap_or(narrow) } else { narrow },
    )
}

/// Reads a little-endian number of `length` bytes.
fn number(bytes: &[u8], offset: usize, length: usize) -> Option<usize> {
    let digits = bytes.get(offset..)?.get(..length)?;
    usize::try_from(digits.iter().rev().fold(0_u64, |sum, byte| sum << 8 | u64::from(*byte))).ok()
}
