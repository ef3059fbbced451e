//! A read, or a read index, covers every write that a client could have observed when it began.
//!
//! Source: TigerBeetle's state checker, which checks replicas against one canonical log. A history
//! checker needs a witness: a client that saw the new value before another read the old one. This
//! oracle sees every write when it is applied, so the stale read alone suffices.
//!
//! The writes of a key are ordered by their first apply on any node. That is the order of the log,
//! also across regions: a region gets a key only by applying its split or merge.

use std::collections::BTreeMap;

use prost::Message as _;
use raft::eraftpb::{Entry, EntryType};
use raftlens_core::AdminCommand;
use raftlens_core::internal::{Applied, LogCommand};

use crate::oracle::STALE_READ;

/// The position of an entry among the logs of all regions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LogPosition {
    pub(crate) region: u64,
    /// The `version` of the region's epoch.
    pub(crate) version: u64,
    pub(crate) index: u64,
}

/// Where and when entries were applied.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ApplyEvent {
    pub(crate) node: u64,
    pub(crate) region: u64,
    /// In nanoseconds of true time.
    pub(crate) at_ns: u64,
    /// Whether later reads must see these entries. With TiKV's consistency only a leader's count
    /// (gap H1).
    pub(crate) is_observable: bool,
}

/// The start of a read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadStart<'a> {
    pub(crate) node: u64,
    pub(crate) key: &'a [u8],
    /// In nanoseconds of true time.
    pub(crate) at_ns: u64,
}

/// An applied write of a key.
#[derive(Debug)]
struct Write {
    value: Option<Vec<u8>>,
    position: LogPosition,
    /// Its first observable apply.
    observed: Option<ApplyEvent>,
}

/// The applied writes of all keys.
#[derive(Debug, Default)]
pub(crate) struct ReadFreshness {
    /// The writes of each key, oldest first.
    writes: BTreeMap<Vec<u8>, Vec<Write>>,
    splits: Vec<LogPosition>,
    /// The highest index of each region that was applied on any node.
    applied: BTreeMap<u64, u64>,
    /// The same for observable applies.
    observed: BTreeMap<u64, u64>,
}

impl ReadFreshness {
    /// Whether the entries of an apply, up to `last_index`, would tell the oracle anything new.
    pub(crate) fn needs(&self, event: ApplyEvent, last_index: u64) -> bool {
        let known = if event.is_observable { &self.observed } else { &self.applied };
        known.get(&event.region).is_none_or(|known| *known < last_index)
    }

    /// Observes applied entries and their results.
    pub(crate) fn applied(&mut self, event: ApplyEvent, entries: &[Entry], results: &[Applied]) {
        let region = event.region;
        // A peer that applies its own removal skips the rest of the entries.
        let last_index = results.last().map_or(0, |result| result.index);
        for entry in entries.iter().take_while(|entry| entry.index <= last_index) {
            let index = entry.index;
            let is_first = advance(&mut self.applied, region, index);
            if event.is_observable {
                advance(&mut self.observed, region, index);
            }

            let Some(command) = successful_command(entry, results) else { continue };
            let position = LogPosition { region, version: command.epoch.version, index };
            if is_first && matches!(command.admin, Some(AdminCommand::Split(_))) {
                self.splits.push(position);
            }

            for mutation in command.mutations {
                let writes = self.writes.entry(mutation.key).or_default();
                if is_first {
                    writes.push(Write { value: mutation.value, position, observed: None });
                }
                if event.is_observable
                    && let Some(write) = writes.iter_mut().rfind(|write| write.position == position)
                {
                    write.observed.get_or_insert(event);
                }
            }
        }
    }

    /// Checks the value that a read returned.
    pub(crate) fn check_value(
        &self,
        read: ReadStart<'_>,
        value: Option<&[u8]>,
    ) -> Result<(), String> {
        let [required, ..] = self.current_writes(read) else { return Ok(()) };
        if self.current_writes(read).iter().any(|write| write.value.as_deref() == value) {
            return Ok(());
        }
        Err(describe(read, &value_text(value), required))
    }

    /// Checks the index that an index-only read returned for a region in the requested epoch.
    pub(crate) fn check_index(
        &self,
        read: ReadStart<'_>,
        returned: LogPosition,
    ) -> Result<(), String> {
        let [required, ..] = self.current_writes(read) else { return Ok(()) };
        let written = required.position;

        let is_covered = if written.region == returned.region {
            written.index <= returned.index
        } else if written.version <= returned.version {
            // The key came into the region afterwards, with its data.
            true
        } else {
            // The key has left the region. The consumer notices that only if it applies a split.
            self.splits.iter().any(|split| {
                split.region == returned.region
                    && split.version >= returned.version
                    && split.index <= returned.index
            })
        };
        if is_covered {
            return Ok(());
        }

        let index = format!("index {} of region {}", returned.index, returned.region);
        Err(describe(read, &index, required))
    }

    /// The last write that was observable before a read began, and all later ones. Empty if none
    /// was. Equal timestamps imply no order.
    fn current_writes(&self, read: ReadStart<'_>) -> &[Write] {
        let Some(writes) = self.writes.get(read.key) else { return &[] };
        let is_before = |write: &Write| write.observed.is_some_and(|seen| seen.at_ns < read.at_ns);
        writes.iter().rposition(is_before).map_or(&[], |first| &writes[first..])
    }
}

/// Raises a region's highest index. Returns whether `index` is new.
fn advance(highest: &mut BTreeMap<u64, u64>, region: u64, index: u64) -> bool {
    let highest = highest.entry(region).or_default();
    let is_new = index > *highest;
    *highest = index.max(*highest);
    is_new
}

/// The command of an entry that was applied without an error.
pub(crate) fn successful_command(entry: &Entry, results: &[Applied]) -> Option<LogCommand> {
    let result = results.iter().find(|result| result.index == entry.index)?;
    if entry.get_entry_type() != EntryType::EntryNormal || result.result.is_err() {
        return None;
    }
    LogCommand::decode(entry.get_data()).ok()
}

fn value_text(value: Option<&[u8]>) -> String {
    value.unwrap_or(b"nothing").escape_ascii().to_string()
}

fn describe(read: ReadStart<'_>, returned: &str, required: &Write) -> String {
    let (key, newer) = (read.key.escape_ascii(), value_text(required.value.as_deref()));
    let LogPosition { region, index, .. } = required.position;
    let (node, at_ns) = required.observed.map_or((0, 0), |event| (event.node, event.at_ns));
    let earlier_ms = (read.at_ns - at_ns) as f64 / 1e6;
    format!(
        "{STALE_READ} of {key}: n{} returned {returned}, but n{node} had applied {newer} (index \
         {index} of region {region}) {earlier_ms:.3} ms before the read began",
        read.node
    )
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use raftlens_core::Mutation;
    use raftlens_core::RegionEpoch;
    use raftlens_core::Split;

    fn write(value: &str) -> LogCommand {
        let mutation = Mutation { key: b"k".to_vec(), value: Some(value.into()) };
        LogCommand { mutations: vec![mutation], ..LogCommand::default() }
    }

    fn at(region: u64, version: u64, index: u64) -> LogPosition {
        LogPosition { region, version, index }
    }

    fn apply(
        oracle: &mut ReadFreshness,
        at: LogPosition,
        command: LogCommand,
        at_ns: u64,
        is_observable: bool,
    ) {
        let epoch = RegionEpoch { conf_ver: 1, version: at.version };
        let data = LogCommand { epoch, ..command }.encode_to_vec().into();
        let entry = Entry { index: at.index, data, ..Entry::default() };
        let result = Applied { index: at.index, term: 1, result: Ok(()) };
        let event = ApplyEvent { node: 2, region: at.region, at_ns, is_observable };
        oracle.applied(event, &[entry], &[result]);
    }

    fn read(at_ns: u64) -> ReadStart<'static> {
        ReadStart { node: 1, key: b"k", at_ns }
    }

    #[test]
    fn a_value_is_stale_once_a_later_one_is_observable() {
        let mut oracle = ReadFreshness::default();
        apply(&mut oracle, at(1, 1, 7), write("v1"), 10, true);
        apply(&mut oracle, at(1, 1, 8), write("v2"), 20, false);
        apply(&mut oracle, at(1, 1, 8), write("v2"), 30, true);
        // A restarted node applies an old entry again.
        apply(&mut oracle, at(1, 1, 7), write("v1"), 40, true);

        for (at_ns, value, is_fresh) in [
            (10, None, true),
            (11, None, false),
            (30, Some("v1"), true),
            (11, Some("v2"), true),
            (31, Some("v1"), false),
            (50, Some("v2"), true),
        ] {
            let found = oracle.check_value(read(at_ns), value.map(str::as_bytes));
            assert_eq!(found.is_ok(), is_fresh, "{at_ns} {value:?}: {found:?}");
        }
        let words = oracle.check_value(read(31), Some(b"v1")).unwrap_err();
        expect!["stale read of k: n1 returned v1, but n2 had applied v2 (index 8 of region 1) 0.000 ms before the read began"].assert_eq(&words);
    }

    #[test]
    fn an_index_covers_a_write_of_another_region_only_through_a_split() {
        let split = LogCommand {
            admin: Some(AdminCommand::Split(Split::default())),
            ..LogCommand::default()
        };
        let mut oracle = ReadFreshness::default();
        apply(&mut oracle, at(1, 1, 9), split, 10, true);
        apply(&mut oracle, at(2, 2, 7), write("v1"), 20, true);

        for (returned, is_fresh) in [
            (at(2, 2, 7), true),
            (at(2, 2, 6), false),
            (at(1, 1, 9), true),
            (at(1, 1, 8), false),
            // A region that was merged into region 2, and one that region 2 was merged into.
            (at(3, 1, 99), false),
            (at(3, 4, 6), true),
        ] {
            let found = oracle.check_index(read(30), returned);
            assert_eq!(found.is_ok(), is_fresh, "{returned:?}: {found:?}");
        }
    }
}
