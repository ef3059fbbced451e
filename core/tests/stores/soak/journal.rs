//! A journal of attempted and acknowledged writes, kept outside the stores. A kill can truncate
//! only its last line.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The values that a key may have.
#[derive(Clone, Debug, Default)]
pub(crate) struct Kept {
    /// The last number that was acknowledged.
    acknowledged: Option<u64>,
    /// The last number that was attempted.
    tried: u64,
}

impl Kept {
    /// Accepts the acknowledged value or a later, undetermined one.
    pub(crate) fn allows(&self, found: Option<u64>) -> bool {
        match found {
            Some(found) => Some(found) >= self.acknowledged && found <= self.tried,
            None => self.acknowledged.is_none(),
        }
    }
}

/// The parsed journal.
#[derive(Debug, Default)]
pub(crate) struct Journal {
    pub(crate) keys: BTreeMap<String, Kept>,
    pub(crate) acknowledged: u64,
    /// Number of region changes.
    pub(crate) changes: u64,
    /// Number of successful recoveries.
    pub(crate) starts: u64,
    last_number: u64,
}

impl Journal {
    pub(crate) fn read(folder: &Path) -> Self {
        let text = std::fs::read_to_string(folder.join("journal")).unwrap_or_default();
        let mut journal = Journal::default();
        // Skip a truncated last line.
        for line in text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')) {
            let words: Vec<&str> = line.split(' ').collect();
            match words[..] {
                ["whole"] => journal.starts += 1,
                ["changed"] => journal.changes += 1,
                ["number", number] => journal.take_number(number),
                [what, key, number] => {
                    let kept = journal.keys.entry(key.to_owned()).or_default();
                    let asked = number.parse().expect("a number");
                    match what {
                        "try" => kept.tried = asked,
                        _ => {
                            kept.acknowledged = Some(asked);
                            journal.acknowledged += 1;
                        }
                    }
                    journal.take_number(number);
                }
                _ => panic!("{line:?} is no line of the journal"),
            }
        }
        journal
    }

    fn take_number(&mut self, number: &str) {
        self.last_number = self.last_number.max(number.parse().expect("a number"));
    }

    /// Opens the journal for appending.
    pub(crate) fn resume(&self, folder: &Path) -> Writer {
        let path = folder.join("journal");
        // Remove a truncated last line, or it would merge with the next.
        let text = std::fs::read(&path).unwrap_or_default();
        let whole = text.iter().rposition(|byte| *byte == b'\n').map_or(0, |place| place + 1);
        let file = OpenOptions::new().create(true).append(true).open(path).expect("the journal");
        file.set_len(whole as u64).expect("it can be cut");
        Writer { file: Arc::new(file), last: Arc::new(AtomicU64::new(self.last_number)) }
    }
}

/// Appends to a journal from many tasks.
#[derive(Clone, Debug)]
pub(crate) struct Writer {
    file: Arc<File>,
    last: Arc<AtomicU64>,
}

impl Writer {
    /// A unique number, for a value or an ID.
    pub(crate) fn next(&self) -> u64 {
        self.last.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Appends one line atomically.
    pub(crate) fn note(&self, line: &str) {
        (&*self.file).write_all(format!("{line}\n").as_bytes()).expect("it is written");
    }
}
