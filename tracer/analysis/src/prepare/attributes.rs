//! Interned attributes, so that a request is a list of small ids.
//!
//! A string or a boolean has one id. A number has one for its value and one for its bucket, from
//! which ranges are built; so has a string of digits, since some formats have only strings.
//! `numbering.rs` assigns the ids.

pub(crate) mod numbering;

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_model::ArcStr;

use super::called_systems::{SystemPart, system_part};

/// Low bits of a double that a bucket drops. Integers up to 1,024 then have a bucket each.
const BUCKET_SHIFT: u32 = 43;

/// The key under which the error message of a failed span is interned.
pub const FAILURE: ArcStr = arcstr::literal!("error");

/// The key under which the warnings of a span are interned. Its first word makes it an outcome, and no cause.
pub const WARNING: ArcStr = arcstr::literal!("error.warning");

/// The absence of an id or index.
pub const NONE: u32 = u32::MAX;

/// The value that an id stands for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum AttributeValue {
    Text(ArcStr),
    Bool(bool),
    Number(i64),
    /// A narrow range of numbers; buckets are ordered like their numbers.
    Bucket(i32),
}

#[derive(Clone, Debug)]
struct InternedAttribute {
    key: u32,
    what: AttributeValue,
}

#[derive(Clone, Debug, Default)]
struct KeyInfo {
    name: ArcStr,
    values: u32,
    buckets: u32,
    /// The count of numeric values, and of those that equalled the duration of their span.
    numbers: u64,
    durations: u64,
}

/// The table of interned attributes.
#[derive(Clone, Debug, Default)]
pub struct AttributeIds {
    keys: Vec<KeyInfo>,
    known: Vec<InternedAttribute>,
    /// Looked up for each attribute of each client span, so kept apart for cache locality.
    system_parts: Vec<Option<SystemPart>>,
}

impl AttributeIds {
    /// Assigns the next id.
    fn push(&mut self, key: u32, what: AttributeValue) -> u32 {
        self.system_parts.push(system_part(self.key_name(key), &what));
        self.known.push(InternedAttribute { key, what });
        self.known.len() as u32 - 1
    }

    /// Appends the ids from [`AttributeNumbering::take_new`].
    pub(crate) fn learn(&mut self, NewAttributes(mut take_new): NewAttributes) {
        self.keys = take_new.keys;
        self.known.append(&mut take_new.known);
        self.system_parts.append(&mut take_new.system_parts);
    }

    /// Adds the attributes of another table, and returns their ids here by their ids there.
    pub fn import(&mut self, other: &AttributeIds) -> Vec<u32> {
        let mut keys: HashMap<ArcStr, u32, RandomState> =
            self.keys.iter().map(|key| key.name.clone()).zip(0..).collect();
        let known: HashMap<(u32, AttributeValue), u32, RandomState> =
            self.known.iter().map(|entry| (entry.key, entry.what.clone())).zip(0..).collect();
        let mut import = |entry: &InternedAttribute| {
            let name = other.keys.get(entry.key as usize)?.name.clone();
            let key = *keys.entry(name.clone()).or_insert_with(|| {
                self.keys.push(KeyInfo::new(name));
                self.keys.len() as u32 - 1
            });
            let id = known.get(&(key, entry.what.clone())).copied();
            Some(id.unwrap_or_else(|| self.push(key, entry.what.clone())))
        };
        other.known.iter().map(|entry| import(entry).unwrap_or(NONE)).collect()
    }

    /// Returns the number of ids.
    #[allow(clippy::len_without_is_empty, reason = "no caller needs it")]
    pub fn len(&self) -> usize {
        self.known.len()
    }

    pub fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// Returns what an id says about the system that was called.
    pub(super) fn system_part(&self, id: u32) -> Option<SystemPart> {
        *self.system_parts.get(id as usize)?
    }

    /// Returns the key index and the value of an id.
    pub fn get(&self, id: u32) -> Option<(u32, &AttributeValue)> {
        self.known.get(id as usize).map(|entry| (entry.key, &entry.what))
    }

    pub fn key_name(&self, key: u32) -> &str {
        self.keys.get(key as usize).map_or("", |entry| &*entry.name)
    }

    /// Returns the value of an id as text; for a bucket, its lower bound.
    pub fn text(&self, id: u32) -> String {
        match self.get(id) {
            Some((_, AttributeValue::Text(text))) => text.to_string(),
            Some((_, AttributeValue::Bool(value))) => value.to_string(),
            Some((_, AttributeValue::Number(number))) => number.to_string(),
            Some((_, AttributeValue::Bucket(bucket))) => lower_bound(*bucket).to_string(),
            None => String::new(),
        }
    }

    /// Returns the first of `ids` that is a value of a matching key.
    pub fn find(&self, ids: &[u32], is_key: impl Fn(&str) -> bool) -> Option<u32> {
        ids.iter().copied().find(|id| {
            self.get(*id).is_some_and(|(key, what)| {
                !matches!(what, AttributeValue::Bucket(_)) && is_key(self.key_name(key))
            })
        })
    }

    /// Whether most numbers of a key are the duration of their span, and so no cause of it.
    pub fn is_duration(&self, key: u32) -> bool {
        self.keys.get(key as usize).is_some_and(|entry| entry.durations * 2 > entry.numbers)
    }
}

/// The ids assigned since the previous [`AttributeNumbering::take_new`], and all keys.
#[derive(Default)]
pub(crate) struct NewAttributes(AttributeIds);

impl KeyInfo {
    fn new(name: ArcStr) -> Self {
        KeyInfo { name, ..KeyInfo::default() }
    }
}

/// Returns the bucket of a number.
fn bucket_of(number: f64) -> i32 {
    // Both zeros share a bucket.
    let bits = if number == 0.0 { 0 } else { number.to_bits() as i64 };
    let high = (bits >> BUCKET_SHIFT) as i32;
    if high < 0 { !(high & (i32::MAX >> 11)) } else { high }
}

/// Returns the least number of a bucket.
pub fn lower_bound(bucket: i32) -> f64 {
    match bucket {
        0.. => f64::from_bits((bucket as u64) << BUCKET_SHIFT),
        _ => -f64::from_bits(((!bucket + 1) as u64) << BUCKET_SHIFT),
    }
}

/// The attribute ids and the fingerprint of each resource of a span set.
pub type ResourceIds = [(Vec<u32>, u64)];

/// The interned attributes of a stream's spans and of its current resources.
#[derive(Clone, Copy)]
pub struct Attributes<'a> {
    pub ids: &'a AttributeIds,
    pub resources: &'a ResourceIds,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_ordered_like_numbers() {
        let numbers =
            [-1e300, -5_000.0, -2.0, -1.0, -0.5, 0.0, 1e-9, 0.5, 1.0, 2.0, 1_023.0, 1_024.0, 9e9];
        for pair in numbers.windows(2) {
            assert!(bucket_of(pair[0]) < bucket_of(pair[1]), "{pair:?}");
        }
        for number in 0..1_024 {
            assert_eq!(lower_bound(bucket_of(f64::from(number))), f64::from(number));
        }
        for number in [1_025.0, 12_345.0, 1e12] {
            let least = lower_bound(bucket_of(number));
            assert!(least <= number && number - least < number / 500.0, "{number}: {least}");
        }
    }
}
