//! Crash recovery: restores the checkpoint and backlog from a queue directory.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;

use super::record::{HEADER_BYTES, Header};
use super::{Backlog, Position, file_path};

/// Size of the `position` file: segment number, offset, and a checksum of both.
const POSITION_BYTES: usize = 8 + 8 + 4;

/// Recovered queue state.
#[derive(Debug, Default)]
pub(super) struct Recovered {
    pub(super) first: Position,
    pub(super) end: Position,
    pub(super) backlog: Backlog,
    /// Size of each segment file by number.
    pub(super) segments: BTreeMap<u64, u64>,
}

/// Refuses a directory that is no queue, but has a file that a queue would overwrite or delete.
pub(super) fn check_ownership(directory: &Path) -> io::Result<()> {
    // Every version has created its lock before any other file.
    if directory.join("lock").exists() || read_position(directory).is_some() {
        return Ok(());
    }
    if !directory.join("position").exists() && numbers(directory)?.is_empty() {
        return Ok(());
    }

    let reason =
        "it is no queue, but has a file with the name of a queue's; choose an empty directory";
    Err(io::Error::new(io::ErrorKind::AlreadyExists, reason))
}

/// Scans the directory and deletes consumed segments.
pub(super) fn recover(directory: &Path) -> io::Result<Recovered> {
    let mut numbers = numbers(directory)?;
    let saved = read_position(directory);
    // Segment numbers never restart, so that a stale checkpoint cannot match a new segment.
    let oldest = numbers.first().copied();
    let oldest = oldest.unwrap_or(saved.map_or(1, |position| position.file.saturating_add(1)));
    let saved = saved.filter(|position| numbers.contains(&position.file));
    let first = saved.unwrap_or(Position { file: oldest, byte: 0 });
    for done in numbers.extract_if(.., |number| *number < first.file) {
        fs::remove_file(file_path(directory, done))?;
    }
    let mut found = Recovered { first, end: first, ..Recovered::default() };
    let last = numbers.last().copied();
    for number in numbers {
        let from = if number == first.file { first.byte } else { 0 };
        let path = file_path(directory, number);
        let valid = valid_prefix(&path, from)?;
        if !valid.is_damaged && Some(number) == last {
            // Drop a record that a kill truncated; it was never acknowledged.
            OpenOptions::new().write(true).open(&path)?.set_len(valid.end)?;
        }
        found.segments.insert(number, fs::metadata(&path)?.len());
        // Corrupt data stays for the reader to count; new records go to the next segment.
        found.end = match valid.is_damaged {
            true => Position { file: number + 1, byte: 0 },
            false => Position { file: number, byte: valid.end },
        };
        found.backlog = found.backlog + valid.backlog;
    }
    // After a power failure the checkpoint may be ahead of the data.
    found.first = found.first.min(found.end);
    Ok(found)
}

/// Segment numbers in ascending order.
fn numbers(directory: &Path) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name();
        let number = name.to_str().and_then(|name| name.strip_suffix(".queue"));
        let number = number.and_then(|stem| stem.parse::<u64>().ok());

        // A name such as `7.queue` is not one of ours.
        numbers.extend(number.filter(|number| file_path(directory, *number).ends_with(&name)));
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// The valid prefix of a segment.
struct ValidPrefix {
    /// Offset after the last valid record.
    end: u64,
    backlog: Backlog,
    /// Whether corrupt data follows, as opposed to a record truncated by a kill.
    is_damaged: bool,
}

/// Validates a segment's records, starting at offset `from`.
fn valid_prefix(path: &Path, from: u64) -> io::Result<ValidPrefix> {
    let mut file = BufReader::new(File::open(path)?);
    let length = file.get_ref().metadata()?.len();
    let end = from.min(length);
    file.seek(SeekFrom::Start(end))?;
    let mut valid = ValidPrefix { end, backlog: Backlog::default(), is_damaged: false };
    let mut head = [0; HEADER_BYTES];
    while valid.end + HEADER_BYTES as u64 <= length {
        file.read_exact(&mut head)?;
        let head = Header::read(&head);
        if valid.end + head.disk_bytes() > length {
            break;
        }
        let mut body = vec![0; head.body_bytes as usize];
        file.read_exact(&mut body)?;
        if head.with(body).is_none() {
            valid.is_damaged = true;
            break;
        }
        valid.end += head.disk_bytes();
        valid.backlog.bytes += head.disk_bytes();
        valid.backlog.spans += u64::from(head.spans);
    }
    Ok(valid)
}

pub(super) fn open_position(directory: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(false).open(directory.join("position"))
}

/// Writes the checkpoint in a single write, so that a kill leaves either the old or the new one.
pub(super) fn write_position(file: &mut File, position: Position) -> io::Result<()> {
    let mut bytes = Vec::with_capacity(POSITION_BYTES);
    bytes.extend(position.file.to_le_bytes());
    bytes.extend(position.byte.to_le_bytes());
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    file.seek(SeekFrom::Start(0))?;
    file.write_all(&bytes)
}

fn read_position(directory: &Path) -> Option<Position> {
    let bytes = fs::read(directory.join("position")).ok()?;
    let (position, checksum) = bytes.split_at_checked(16)?;
    if crc32fast::hash(position).to_le_bytes() != checksum {
        return None;
    }
    let (file, byte) = position.split_at(8);
    Some(Position {
        file: u64::from_le_bytes(file.try_into().ok()?),
        byte: u64::from_le_bytes(byte.try_into().ok()?),
    })
}
