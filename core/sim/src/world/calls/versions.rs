//! The former values of each key, which a stale read needs and the engine does not keep.
//!
//! With MVCC, a store would have each value that it has applied, with its commit timestamp. All stores
//! apply the same values in the same order, so one list for each key serves them all. A store enters it at
//! the value in its own engine, and can only go back from there.

use std::collections::BTreeMap;

use raft::eraftpb::Entry;
use raftlens_core::internal::Applied;

use crate::oracle::{ApplyEvent, successful_command};

#[derive(Debug)]
struct CallVersion {
    value: Option<Vec<u8>>,
    /// When reads had to begin to see it, in nanoseconds of true time; `None` until then.
    commit_ts: Option<u64>,
}

/// A version without a commit timestamp.
#[derive(Debug)]
struct Unstamped {
    log_index: u64,
    key: Vec<u8>,
    position: usize,
}

/// The versions of all keys.
#[derive(Debug, Default)]
pub(crate) struct CallVersions {
    /// Oldest first.
    of_keys: BTreeMap<Vec<u8>, Vec<CallVersion>>,
    /// The highest index of each region that any node has applied.
    applied: BTreeMap<u64, u64>,
    unstamped: BTreeMap<u64, Vec<Unstamped>>,
}

impl CallVersions {
    /// Adds the writes in some applied entries.
    pub(crate) fn add(&mut self, event: ApplyEvent, entries: &[Entry], results: &[Applied]) {
        let last_index = results.last().map_or(0, |result| result.index);
        let known = self.applied.entry(event.region).or_default();
        let unstamped = self.unstamped.entry(event.region).or_default();

        for entry in entries.iter().filter(|entry| entry.index > *known) {
            let Some(command) = successful_command(entry, results) else { continue };
            for mutation in command.mutations {
                let versions = self.of_keys.entry(mutation.key.clone()).or_default();
                let (log_index, position) = (entry.index, versions.len());
                unstamped.push(Unstamped { log_index, key: mutation.key, position });
                versions.push(CallVersion { value: mutation.value, commit_ts: None });
            }
        }
        *known = last_index.max(*known);

        if !event.is_observable {
            return;
        }
        for Unstamped { key, position, .. } in
            unstamped.extract_if(.., |version| version.log_index <= last_index)
        {
            if let Some(versions) = self.of_keys.get_mut(&key) {
                versions[position].commit_ts = Some(event.at_ns);
            }
        }
    }

    /// Returns the value of a key at `read_ts`, as far as a store knows whose newest value is `newest`.
    pub(super) fn value_at(
        &self,
        key: &[u8],
        newest: Option<Vec<u8>>,
        read_ts: u64,
    ) -> Option<Vec<u8>> {
        let versions = self.of_keys.get(key)?.iter().rev();
        let mut known = versions.skip_while(|version| version.value != newest);
        known.find(|version| version.commit_ts.is_some_and(|ts| ts < read_ts))?.value.clone()
    }
}
