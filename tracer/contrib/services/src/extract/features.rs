//! The attributes that can explain a call's time: those of its span and process, of its ancestors in that
//! process, of the server at the other end of an RPC, and the address under which its process was called.
//!
//! So a host is judged only by the calls that it served, and a caller never by the time of its callee.

use std::collections::BTreeSet;

use raftlens_analysis::internal::prepare::{AttributeValue, NONE};
use raftlens_analysis::internal::tuning::TUNING;

use super::dataset::Dataset;
use super::row::Row;
use crate::keys;

/// Most ancestors whose attributes a call inherits: more than the middleware of a web framework nests.
const ANCESTORS_MAX: usize = 32;

/// An attribute value, or the bucket of a number, that can be a cause.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Feature {
    /// The attribute id.
    pub(crate) id: u32,
    /// A dense index of the key. Values and buckets of one key have different ones.
    pub(crate) key: u32,
    /// The bucket of a number, for ranges.
    pub(crate) bucket: Option<i32>,
    /// Whether its key is the address that a client span called.
    is_callee_address: bool,
}

/// The features of a dataset, by a dense index.
#[derive(Debug)]
pub(crate) struct Features {
    /// Sorted by key, and buckets in descending order.
    pub(crate) all: Vec<Feature>,
    pub(crate) key_count: usize,
    /// Maps attribute ids to indices of `all`, or to [`NONE`].
    index: Vec<u32>,
}

impl Features {
    pub(crate) fn new(data: &Dataset) -> Self {
        let attributes = &data.attributes;
        // For each id: the number of rows with it, and the last of them.
        let mut seen = vec![(0_usize, NONE); attributes.len()];
        for (at, row) in (0..).zip(data.current()) {
            for id in &row.ids {
                if let Some(counts) = seen.get_mut(*id as usize).filter(|entry| entry.1 != at) {
                    (counts.0, counts.1) = (counts.0 + 1, at);
                }
            }
        }
        let fragment_ids = fragment_ids(data);
        let mut classes: Vec<Option<KeyClass>> = vec![None; attributes.key_count()];
        let (mut all, mut index) = (Vec::new(), vec![NONE; seen.len()]);
        for (id, (rows, _)) in (0..).zip(seen).filter(|(_, entry)| entry.0 > 0) {
            let Some((key, what)) = attributes.get(id) else { continue };
            let class = *classes[key as usize].get_or_insert_with(|| KeyClass::new(data, key));
            let (bucket, is_useful) = match what {
                AttributeValue::Bucket(bucket) => (Some(*bucket), !class.is_port),
                AttributeValue::Number(port) if class.is_port && keys::is_ephemeral(*port) => {
                    (None, false)
                }
                _ => (None, rows >= TUNING.min_requests),
            };
            if class.is_input && is_useful && !fragment_ids.contains(&id) {
                let key = key * 2 + u32::from(bucket.is_some());
                all.push(Feature { id, key, bucket, is_callee_address: class.is_callee_address });
            }
        }
        all.sort_unstable_by_key(|feature| {
            (feature.key, std::cmp::Reverse(feature.bucket), feature.id)
        });
        (0..).zip(&all).for_each(|(at, feature)| index[feature.id as usize] = at);
        Features { all, key_count: attributes.key_count() * 2, index }
    }

    /// Writes the sorted features of a call to `scope`.
    pub(crate) fn call_features(
        &self,
        data: &Dataset,
        (at, call): (u32, u32),
        scope: &mut Vec<u32>,
    ) {
        scope.clear();
        let row = data.row(at);
        let Some(own) = row.call(call) else { return };
        for end in std::iter::once(own).chain(row.call(own.callee)) {
            self.extend(scope, row.span_ids(end));
            self.extend(scope, row.process_ids(end));
        }

        let mut below = call;
        for _ in 0..ANCESTORS_MAX {
            let Some(child) = row.call(below) else { break };
            let Some(ancestor) = row.call(child.parent) else { break };
            if ancestor.process != own.process {
                if ancestor.callee == below {
                    self.extend_with_addresses(scope, row.span_ids(ancestor));
                }
                break;
            }

            self.extend(scope, row.span_ids(ancestor));
            below = child.parent;
        }
        self.normalize(scope);
    }

    fn extend(&self, scope: &mut Vec<u32>, ids: &[u32]) {
        let indices = ids.iter().filter_map(|id| self.index.get(*id as usize));
        scope.extend(indices.filter(|index| **index != NONE));
    }

    fn extend_with_addresses(&self, scope: &mut Vec<u32>, ids: &[u32]) {
        let indices = ids.iter().filter_map(|id| self.index.get(*id as usize));
        scope.extend(indices.filter(|index| {
            self.all.get(**index as usize).is_some_and(|feature| feature.is_callee_address)
        }));
    }

    /// Sorts a scope, which groups it by key, and keeps only the highest bucket of each key.
    fn normalize(&self, scope: &mut Vec<u32>) {
        scope.sort_unstable();
        scope.dedup_by(|next, kept| {
            let [a, b] = [*next, *kept].map(|index| &self.all[index as usize]);
            next == kept || a.key == b.key && a.bucket.is_some()
        });
    }
}

/// In a flight recorder's dumps, returns the attribute ids of the callee processes that all requests
/// across processes have. A request lacks them only because the callee did not keep its fragment.
fn fragment_ids(data: &Dataset) -> BTreeSet<u32> {
    if !data.current().iter().any(|row| row.is_random_sample) {
        return BTreeSet::new();
    }
    let callee_ids = |row: &Row| -> BTreeSet<u32> {
        let remote = row.calls.iter().filter(|call| call.process > 0);
        remote.flat_map(|call| row.process_ids(call)).copied().collect()
    };
    let joined = data.current().iter().filter(|row| row.processes.len() > 1).map(callee_ids);
    let common = joined.reduce(|common, ids| &common & &ids);
    common.unwrap_or_default()
}

/// The properties of a key, inferred from its name and values.
#[derive(Clone, Copy)]
struct KeyClass {
    is_input: bool,
    is_port: bool,
    is_callee_address: bool,
}

impl KeyClass {
    fn new(data: &Dataset, key: u32) -> Self {
        let name = data.attributes.key_name(key);
        KeyClass {
            is_input: !keys::is_outcome(name)
                && !keys::is_of_time(name)
                && !data.attributes.is_duration(key),
            is_port: keys::is_port(name),
            is_callee_address: keys::is_callee_address(name),
        }
    }
}
