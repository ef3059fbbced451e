//! Finds what an earlier process left in the folder of a queue, and where it was.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::Path;

use super::record::{HEAD_BYTES, Head};
use super::{Place, Waiting, file_path};

/// The bytes of `position`: file, byte, and a checksum of both.
const POSITION_BYTES: usize = 8 + 8 + 4;

/// What was there.
#[derive(Debug, Default)]
pub(super) struct Found {
    pub(super) first: Place,
    pub(super) end: Place,
    pub(super) waiting: Waiting,
}

/// Looks through the folder; files that are done with are removed.
pub(super) fn recover(folder: &Path) -> io::Result<Found> {
    let mut numbers = numbers(folder)?;
    let saved = read_position(folder).filter(|it| numbers.contains(&it.file));
    let first = saved.unwrap_or(Place { file: numbers.first().copied().unwrap_or(1), byte: 0 });
    for done in numbers.extract_if(.., |it| *it < first.file) {
        fs::remove_file(file_path(folder, done))?;
    }
    let mut found = Found { first, end: first, ..Found::default() };
    for number in numbers {
        let from = if number == first.file { first.byte } else { 0 };
        let whole = whole_requests(&file_path(folder, number), from)?;
        // What is damaged stays for the reader, which counts it; new requests go into the next file.
        found.end = match whole.is_damaged {
            true => Place { file: number + 1, byte: 0 },
            false => Place { file: number, byte: whole.end },
        };
        found.waiting.bytes += whole.waiting.bytes;
        found.waiting.spans += whole.waiting.spans;
    }
    // A power cut may have kept the position and not the requests before it.
    found.first = found.first.min(found.end);
    Ok(found)
}

/// The numbers of the files, the first one first.
fn numbers(folder: &Path) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        let number = name.to_str().and_then(|it| it.strip_suffix(".queue"));
        numbers.extend(number.and_then(|it| it.parse::<u64>().ok()));
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// What can be read of a file.
struct Whole {
    /// Behind the last whole request.
    end: u64,
    waiting: Waiting,
    /// Whether something else follows than a request that was cut by a kill.
    is_damaged: bool,
}

/// Reads the requests of a file from a byte on.
fn whole_requests(path: &Path, from: u64) -> io::Result<Whole> {
    let mut file = BufReader::new(File::open(path)?);
    let length = file.get_ref().metadata()?.len();
    let end = from.min(length);
    file.seek(SeekFrom::Start(end))?;
    let mut whole = Whole { end, waiting: Waiting::default(), is_damaged: false };
    let mut head = [0; HEAD_BYTES];
    while whole.end + HEAD_BYTES as u64 <= length {
        file.read_exact(&mut head)?;
        let head = Head::read(&head);
        if whole.end + head.disk_bytes() > length {
            break;
        }
        let mut body = vec![0; head.body_bytes as usize];
        file.read_exact(&mut body)?;
        if head.with(body).is_none() {
            whole.is_damaged = true;
            break;
        }
        whole.end += head.disk_bytes();
        whole.waiting.bytes += head.disk_bytes();
        whole.waiting.spans += u64::from(head.spans);
    }
    Ok(whole)
}

pub(super) fn open_position(folder: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(false).open(folder.join("position"))
}

/// Writes it at once, so that a kill leaves the old one or the new one.
pub(super) fn write_position(file: &mut File, place: Place) -> io::Result<()> {
    let mut bytes = Vec::with_capacity(POSITION_BYTES);
    bytes.extend(place.file.to_le_bytes());
    bytes.extend(place.byte.to_le_bytes());
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    file.seek(SeekFrom::Start(0))?;
    file.write_all(&bytes)
}

fn read_position(folder: &Path) -> Option<Place> {
    let bytes = fs::read(folder.join("position")).ok()?;
    let (place, checksum) = bytes.split_at_checked(16)?;
    if crc32fast::hash(place).to_le_bytes() != checksum {
        return None;
    }
    let (file, byte) = place.split_at(8);
    Some(Place {
        file: u64::from_le_bytes(file.try_into().ok()?),
        byte: u64::from_le_bytes(byte.try_into().ok()?),
    })
}
