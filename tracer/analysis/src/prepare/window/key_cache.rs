//! Caches the [`Key`] of an attribute name by its address. Parsers intern attribute names, so a
//! repeated name needs no string comparison.

use raftlens_model::ArcStr;
use raftlens_model::internal::view::Key;

/// The base-2 logarithm of the number of slots, which exceeds the names in typical traces.
const SLOTS_LOG2: u32 = 8;
/// Maximum length of a cached name in bytes, because the cache keeps its names alive.
const MAX_BYTES: usize = 128;

/// A direct-mapped cache from attribute names to keys.
#[derive(Debug)]
pub(crate) struct KeyCache {
    slots: Box<[Option<Entry>]>,
}

/// A name, and its key if it has one.
type Entry = (ArcStr, Option<Key>);

impl Default for KeyCache {
    fn default() -> Self {
        KeyCache { slots: (0..1 << SLOTS_LOG2).map(|_| None).collect() }
    }
}

impl KeyCache {
    /// Returns the key of an attribute name, if it has one.
    pub(crate) fn key(&mut self, name: &ArcStr) -> Option<Key> {
        // A cached name stays allocated, so no other name can have its address.
        let address = name.as_ptr() as u64;
        let slot = address.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> (u64::BITS - SLOTS_LOG2);
        let Some(slot) = self.slots.get_mut(slot as usize) else { return Key::of(name) };
        if let Some((known, key)) = slot
            && ArcStr::ptr_eq(known, name)
        {
            return *key;
        }
        let key = Key::of(name);
        if name.len() <= MAX_BYTES {
            *slot = Some((ArcStr::clone(name), key));
        }
        key
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookup_is_independent_of_the_address() {
        let mut known = KeyCache::default();
        let long = "x".repeat(1_000);
        let others = (0..1_000).map(|number| format!("other.{number}"));
        let names: Vec<String> = Key::ALL
            .iter()
            .map(|key| key.as_str().to_owned())
            .chain(others)
            .chain([long])
            .collect();
        for _ in 0..3 {
            for name in &names {
                let shared: ArcStr = name.as_str().into();
                assert_eq!(known.key(&shared), Key::of(name));
                assert_eq!(known.key(&shared), Key::of(name));
            }
        }
    }
}
