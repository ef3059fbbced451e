//! Assigns ids to attributes in order of first appearance.
//!
//! Values beyond the cardinality limits get no id. A value that explains much is frequent, and so
//! appears early.

use std::collections::HashMap;
use std::hash::BuildHasher as _;

use foldhash::fast::RandomState;
use hashbrown::HashTable;

use super::{AttributeIds, AttributeValue, KeyInfo, NONE, NewAttributes, bucket_of};
use raftlens_model::{ArcStr, Attribute, Resource, Value};

/// Most ids in all.
const ATTRIBUTES_MAX: usize = 1 << 18;
/// Most values per key, and most buckets per key.
const VALUES_MAX: u32 = 20_000;
/// Longer strings are payloads, not labels.
const TEXT_BYTES_MAX: usize = 1_000;
/// Most bytes of all interned strings.
const ALL_BYTES_MAX: usize = 32 << 20;
/// Log2 of the number of slots in the caches of recent values.
const RECENT_LOG2: u32 = 12;
/// The same for keys.
const RECENT_KEYS_LOG2: u32 = 8;
/// The key under which the authority of a URL is interned.
const HOST: ArcStr = arcstr::literal!("host");

/// A cached string, recognised by pointer identity: readers share strings, and holding one pins its
/// address.
#[derive(Clone, Debug, Default)]
struct RecentText {
    key: ArcStr,
    text: ArcStr,
    ids: [u32; 2],
}

/// A cached number, recognised by value, so that counts do not depend on addresses.
#[derive(Clone, Copy, Debug)]
struct RecentNumber {
    key: u32,
    number: Number,
    ids: [u32; 2],
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Number {
    Whole(i64),
    Fraction(f64),
}

/// The attribute interner.
#[derive(Debug, Default)]
pub(crate) struct AttributeNumbering {
    ids: AttributeIds,
    /// The number of ids that `take_new` has returned.
    reported: usize,
    keys: HashMap<ArcStr, u32, RandomState>,
    /// The ids of strings, each with part of its hash to avoid a cache miss per comparison.
    texts: HashTable<(u32, u32)>,
    /// The ids of other values, by key index.
    numbers: HashMap<(u32, i64), u32, RandomState>,
    buckets: HashMap<(u32, i32), u32, RandomState>,
    booleans: HashMap<(u32, bool), u32, RandomState>,
    hasher: RandomState,
    recent_keys: Vec<Option<(ArcStr, u32)>>,
    recent_texts: Vec<RecentText>,
    recent_numbers: Vec<Option<RecentNumber>>,
    text_bytes: usize,
}

impl AttributeNumbering {
    /// Returns the ids assigned since the last call, for [`AttributeIds::learn`] on another thread.
    pub(crate) fn take_new(&mut self) -> NewAttributes {
        let AttributeIds { keys, known, system_parts } = &self.ids;
        let first = std::mem::replace(&mut self.reported, known.len());
        let (known, system_parts) = (known[first..].to_vec(), system_parts[first..].to_vec());
        NewAttributes(AttributeIds { keys: keys.clone(), known, system_parts })
    }

    /// Passes the ids of an attribute to `add`; `duration_ns` is that of its span, if any.
    pub(crate) fn each(
        &mut self,
        attribute: &Attribute,
        duration_ns: Option<u64>,
        mut add: impl FnMut(u32),
    ) {
        if self.recent_texts.is_empty() {
            self.recent_texts.resize_with(1 << RECENT_LOG2, RecentText::default);
            self.recent_keys.resize(1 << RECENT_KEYS_LOG2, None);
            self.recent_numbers.resize(1 << RECENT_LOG2, None);
        }
        let Attribute { key, value } = attribute;
        let ids = match value {
            Value::Str(text) => self.text_ids(key, text, duration_ns),
            Value::Bool(flag) => {
                self.key(key).map(|key| [self.id(key, AttributeValue::Bool(*flag)), NONE])
            }
            Value::Int(number) => self.number_ids(key, Number::Whole(*number), duration_ns),
            Value::Double(number) => self.number_ids(key, Number::Fraction(*number), duration_ns),
            Value::Bytes(_) | Value::Array(_) | Value::Map(_) => None,
        };
        ids.unwrap_or([NONE; 2]).into_iter().filter(|id| *id != NONE).for_each(&mut add);
    }

    /// The ids of all attributes of a resource.
    pub(crate) fn resource_attribute_ids(&mut self, resource: &Resource) -> Vec<u32> {
        let mut ids = Vec::new();
        for attribute in &resource.attributes {
            self.each(attribute, None, |id| ids.push(id));
        }
        ids
    }

    fn number_ids(
        &mut self,
        key: &ArcStr,
        number: Number,
        duration_ns: Option<u64>,
    ) -> Option<[u32; 2]> {
        let key = self.key(key)?;
        let (exact, about) = match number {
            Number::Whole(whole) => (Some(whole), whole as f64),
            Number::Fraction(fraction) => (None, fraction),
        };
        let at = cache_slot(key.into(), exact.map_or(about.to_bits(), |integer| integer as u64));
        if let Some(recent) =
            self.recent_numbers[at].filter(|cached| (cached.key, cached.number) == (key, number))
        {
            return Some(recent.ids);
        }
        let of_key = self.ids.keys.get_mut(key as usize)?;
        of_key.numbers += 1;
        of_key.durations += u64::from(duration_ns.is_some_and(|ns| is_duration(about, ns)));
        let exact = exact.map_or(NONE, |integer| self.id(key, AttributeValue::Number(integer)));
        let ids = [exact, self.id(key, AttributeValue::Bucket(bucket_of(about)))];
        self.recent_numbers[at] = Some(RecentNumber { key, number, ids });
        Some(ids)
    }

    fn text_ids(
        &mut self,
        name: &ArcStr,
        text: &ArcStr,
        duration_ns: Option<u64>,
    ) -> Option<[u32; 2]> {
        if text.is_empty() || text.len() > TEXT_BYTES_MAX {
            return None;
        }
        let at = cache_slot(name.as_ptr() as u64, text.as_ptr() as u64);
        // An unshared string is seen only once, so it is not worth a CPU cache miss.
        let is_shared = ArcStr::strong_count(text) != Some(1);
        let recent = &self.recent_texts[at];
        if is_shared && ArcStr::ptr_eq(&recent.text, text) && ArcStr::ptr_eq(&recent.key, name) {
            return Some(recent.ids);
        }
        if text.len() <= 15 && text.bytes().all(|byte| byte.is_ascii_digit()) {
            return self.number_ids(name, Number::Whole(text.parse().ok()?), duration_ns);
        }
        let key = self.key(name)?;
        let ids = [self.text_id(key, text, || text.clone()), self.host_of(text)];
        if is_shared {
            self.recent_texts[at] = RecentText { key: name.clone(), text: text.clone(), ids };
        }
        Some(ids)
    }

    /// Interns the host and port of a URL, which is all that calls to one instance have in common.
    fn host_of(&mut self, text: &str) -> u32 {
        let behind = |colon: usize| text[colon..].strip_prefix("://");
        let Some(rest) = memchr::memchr_iter(b':', text.as_bytes()).find_map(behind) else {
            return NONE;
        };
        let host = rest.split(['/', '?', '#']).next().unwrap_or(rest);
        let host = host.rsplit('@').next().unwrap_or(host);
        let Some(key) = self.key(&HOST) else { return NONE };
        if host.is_empty() { NONE } else { self.text_id(key, host, || host.into()) }
    }

    fn key(&mut self, name: &ArcStr) -> Option<u32> {
        let at = cache_slot(0, name.as_ptr() as u64) >> (RECENT_LOG2 - RECENT_KEYS_LOG2);
        if let Some((recent, key)) = &self.recent_keys[at]
            && ArcStr::ptr_eq(recent, name)
        {
            return Some(*key);
        }
        let key = self.keys.get(name).copied().or_else(|| self.new_key(name))?;
        self.recent_keys[at] = Some((name.clone(), key));
        Some(key)
    }

    fn new_key(&mut self, name: &ArcStr) -> Option<u32> {
        if name.len() > TEXT_BYTES_MAX || self.text_bytes + name.len() > ALL_BYTES_MAX {
            return None;
        }
        self.text_bytes += name.len();
        let key = self.ids.keys.len() as u32;
        self.ids.keys.push(KeyInfo::new(name.clone()));
        self.keys.insert(name.clone(), key);
        Some(key)
    }

    /// Interns a string; `shared` makes the stored copy of a new one.
    fn text_id(&mut self, key: u32, text: &str, shared: impl FnOnce() -> ArcStr) -> u32 {
        // The table uses the high and the low bits of a hash.
        let spread = |hash: u32| u64::from(hash) << 32 | u64::from(hash);
        let hash = self.hasher.hash_one((key, text)) as u32;
        let is_it = |(known, id): &(u32, u32)| {
            *known == hash
                && matches!(self.ids.get(*id), Some((of, AttributeValue::Text(known_text))) if of == key && **known_text == *text)
        };
        if let Some((_, id)) = self.texts.find(spread(hash), is_it) {
            return *id;
        }
        if !self.reserve(key, false, text.len()) {
            return NONE;
        }
        let id = self.ids.push(key, AttributeValue::Text(shared()));
        self.texts.insert_unique(spread(hash), (hash, id), |(hash, _)| spread(*hash));
        id
    }

    /// Interns any value.
    fn id(&mut self, key: u32, what: AttributeValue) -> u32 {
        let known = match what {
            AttributeValue::Number(number) => self.numbers.get(&(key, number)),
            AttributeValue::Bucket(place) => self.buckets.get(&(key, place)),
            AttributeValue::Bool(flag) => self.booleans.get(&(key, flag)),
            AttributeValue::Text(text) => return self.text_id(key, &text, || text.clone()),
        };
        if let Some(id) = known {
            return *id;
        }
        if !self.reserve(key, matches!(what, AttributeValue::Bucket(_)), 0) {
            return NONE;
        }
        let id = self.ids.push(key, what.clone());
        match what {
            AttributeValue::Number(number) => self.numbers.insert((key, number), id),
            AttributeValue::Bucket(place) => self.buckets.insert((key, place), id),
            AttributeValue::Bool(flag) => self.booleans.insert((key, flag), id),
            AttributeValue::Text(_) => None,
        };
        id
    }

    /// Reserves an id for a value of `bytes` bytes; false if a limit is reached.
    fn reserve(&mut self, key: u32, is_bucket: bool, bytes: usize) -> bool {
        let Some(of_key) = self.ids.keys.get_mut(key as usize) else { return false };
        // Buckets have their own limit, so ranges still find large sizes that appear late.
        let count = if is_bucket { &mut of_key.buckets } else { &mut of_key.values };
        let has_space = self.ids.known.len() < ATTRIBUTES_MAX
            && *count < VALUES_MAX
            && self.text_bytes + bytes <= ALL_BYTES_MAX;
        if has_space {
            *count += 1;
            self.text_bytes += bytes;
        }
        has_space
    }
}

fn cache_slot(key: u64, value: u64) -> usize {
    let mixed = key.rotate_left(32) ^ value;
    (mixed.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> (u64::BITS - RECENT_LOG2)) as usize
}

/// Whether a number is within 10% of the duration in nanoseconds, µs, ms or seconds.
fn is_duration(number: f64, duration_ns: u64) -> bool {
    let near = |unit: f64| {
        let taken = duration_ns as f64 / unit;
        taken >= 10.0 && (number - taken).abs() <= taken * 0.1
    };
    number > 0.0 && [1.0, 1e3, 1e6, 1e9].into_iter().any(near)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attribute(key: &str, value: Value) -> Attribute {
        Attribute { key: key.into(), value }
    }

    fn ids(all: &mut AttributeNumbering, key: &str, value: Value) -> Vec<u32> {
        let mut ids = Vec::new();
        all.each(&attribute(key, value), None, |id| ids.push(id));
        ids
    }

    #[test]
    fn equal_attributes_have_equal_ids_and_others_have_others() {
        let mut all = AttributeNumbering::default();
        let text = |text: &str| Value::Str(text.into());
        let eu = ids(&mut all, "region", text("eu"));
        assert_eq!(eu, ids(&mut all, "region", text("eu")));
        assert_ne!(eu, ids(&mut all, "region", text("us")));
        assert_ne!(eu, ids(&mut all, "zone", text("eu")));
        assert_eq!(ids(&mut all, "n", Value::Int(7)), ids(&mut all, "n", text("7")));
        assert_eq!(ids(&mut all, "n", Value::Int(7)).len(), 2);
        assert!(ids(&mut all, "list", Value::from(vec![Value::Int(1)])).is_empty());
        let (key, what) = all.ids.get(eu[0]).unwrap();
        assert_eq!((all.ids.key_name(key), what), ("region", &AttributeValue::Text("eu".into())));
    }

    #[test]
    fn keys_of_any_cardinality_take_bounded_memory() {
        let mut all = AttributeNumbering::default();
        for number in 0..100_000 {
            ids(&mut all, "request.id", Value::Str(format!("r-{number}").into()));
        }
        assert_eq!(all.ids.known.len(), VALUES_MAX as usize);
        assert_eq!(ids(&mut all, "region", Value::Str("eu".into())).len(), 1);
        let long = "x".repeat(TEXT_BYTES_MAX + 1);
        assert!(ids(&mut all, "body", Value::Str(long.into())).is_empty());
    }

    #[test]
    fn numbers_that_are_the_duration_are_noticed() {
        let mut all = AttributeNumbering::default();
        for ms in 20..60 {
            let took = attribute("took_ms", Value::Int(ms));
            all.each(&took, Some(ms as u64 * 1_000_000 + 300_000), |_| {});
            let items = attribute("items", Value::Int(ms % 7));
            all.each(&items, Some(ms as u64 * 1_000_000), |_| {});
        }
        let key = |name: &str| (0..2).find(|key| all.ids.key_name(*key) == name).unwrap();
        assert!(all.ids.is_duration(key("took_ms")) && !all.ids.is_duration(key("items")));
    }

    #[test]
    fn ids_can_be_replicated_incrementally() {
        let (mut all, mut learned) = (AttributeNumbering::default(), AttributeIds::default());
        for number in 0..3 {
            let given = ids(&mut all, &format!("key {number}"), Value::Int(number));
            learned.learn(all.take_new());
            let key = number as u32;
            assert_eq!(learned.get(given[0]), Some((key, &AttributeValue::Number(number))));
            assert_eq!(
                learned.get(given[1]),
                Some((key, &AttributeValue::Bucket(bucket_of(number as f64))))
            );
            assert_eq!(learned.key_name(key), format!("key {number}"));
        }
    }
}
