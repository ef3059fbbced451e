//! Groups resources into processes, and finds the Raft stores that each one runs.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::find;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};

/// Resource attributes that identify a process.
const PROCESS_KEYS: [&str; 3] = ["service.name", "service.instance.id", "host.name"];

/// The processes of a span set. The ID of a process is the index of its first resource.
#[derive(Debug, Default)]
pub(crate) struct Processes {
    /// The process of each resource.
    ids: Vec<usize>,
    stores: BTreeMap<usize, BTreeSet<i64>>,
}

impl Processes {
    /// Finds the processes of `parts`, which must share their resources.
    pub(crate) fn new<S: SpanSet>(parts: &[Assembly<'_, S>]) -> Processes {
        let mut processes = Processes::default();
        let Some(first) = parts.first() else { return processes };

        let mut known = BTreeMap::new();
        for (at, resource) in first.traces().resources().iter().enumerate() {
            let identity = PROCESS_KEYS.map(|key| find(&resource.attributes, key)?.as_str());
            processes.ids.push(*known.entry(identity).or_insert(at));
        }

        // Most resources have one store, which need not be looked up for each span.
        let mut last_stores = vec![None; processes.ids.len()];
        for span in parts.iter().flat_map(|assembly| assembly.traces().views()) {
            let Some(store) = span.number(Key::Store) else { continue };
            let last = last_stores.get_mut(span.resource() as usize);
            if last.is_none_or(|last| last.replace(store) != Some(store)) {
                processes.stores.entry(processes.id(span.resource())).or_default().insert(store);
            }
        }
        processes
    }

    /// Returns the process of a resource.
    pub(crate) fn id(&self, resource: u32) -> usize {
        self.ids.get(resource as usize).copied().unwrap_or(0)
    }

    /// Iterates over the stores of a process.
    pub(crate) fn stores(&self, process: usize) -> impl Iterator<Item = i64> {
        self.stores.get(&process).into_iter().flatten().copied()
    }

    /// Iterates over the stores of each process that has several.
    pub(crate) fn groups(&self) -> impl Iterator<Item = &BTreeSet<i64>> {
        self.stores.values().filter(|stores| stores.len() > 1)
    }

    /// Returns the store of a resource's process, if it runs exactly one.
    pub(crate) fn only_store(&self, resource: u32) -> Option<i64> {
        let mut stores = self.stores(self.id(resource));
        stores.next().filter(|_| stores.next().is_none())
    }
}
