//! The counts of all reads or writes, which a process records in the resource of its dump, beside a sample.

use std::collections::BTreeMap;

use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::internal::view::integer;
use raftlens_model::{ArcStr, Resource, Value, find};

/// Maximum number of processes that are counted: ten runs of the most stores that have a timeline.
const MAX_PROCESSES: usize = 10_000;

/// The counts of one process since its start, or their sum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Counted {
    pub(crate) requests: u64,
    pub(crate) failed: u64,
}

/// The latest counts of each process, by its service name and instance ID.
#[derive(Clone, Debug, Default)]
pub(crate) struct ProcessTotals(BTreeMap<[Option<ArcStr>; 2], Counted>);

impl ProcessTotals {
    /// Reads the counts of `kind`, which is `reads` or `writes`.
    pub(crate) fn add(&mut self, resources: &[Resource], kind: &str) {
        let keys = [format!("raftlens.total.{kind}"), format!("raftlens.total.failed_{kind}")];

        for Resource { attributes } in resources {
            let count = |key: &str| u64::try_from(integer(find(attributes, key)?)?).ok();
            let (Some(requests), Some(failed)) = (count(&keys[0]), count(&keys[1])) else {
                continue;
            };
            let process =
                [SERVICE_NAME, "service.instance.id"].map(|key| match find(attributes, key) {
                    Some(Value::Str(text)) => Some(text.clone()),
                    _ => None,
                });

            // A later dump of a process counts all that an earlier one did.
            if self.0.len() < MAX_PROCESSES || self.0.contains_key(&process) {
                let latest = self.0.entry(process).or_default();
                *latest = Counted { requests, failed }.max(*latest);
            }
        }
    }

    /// Returns the sum over all processes; `None` if none has counts.
    pub(crate) fn sum(&self) -> Option<Counted> {
        self.0.values().copied().reduce(|sum, one| Counted {
            requests: sum.requests.saturating_add(one.requests),
            failed: sum.failed.saturating_add(one.failed),
        })
    }
}
