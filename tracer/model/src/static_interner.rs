//! A process-wide string interner that avoids reference counting.
//!
//! A span shares about twenty strings with other spans, and each clone and drop is an atomic
//! operation. Interned strings are leaked, so a clone copies one word. They are never freed, so
//! their number is capped.

use std::collections::HashSet;
use std::sync::{LazyLock, Mutex, PoisonError};

use crate::ArcStr;

/// Limits on the number and length of interned strings: less than 1 MB in total.
const MAX_STRINGS: usize = 4_096;
const MAX_BYTES: usize = 128;

static INTERNER: LazyLock<Interner> = LazyLock::new(Interner::default);

/// Interns `text`. Returns it unchanged if it is too long or the interner is full.
pub fn intern_static(text: ArcStr) -> ArcStr {
    INTERNER.intern(text)
}

#[derive(Default)]
struct Interner(Mutex<HashSet<ArcStr>>);

impl Interner {
    fn intern(&self, text: ArcStr) -> ArcStr {
        // A panic in another thread leaves the set consistent.
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = known.get(&text) {
            return known.clone();
        }
        if known.len() < MAX_STRINGS && text.len() <= MAX_BYTES {
            text.leak();
            known.insert(text.clone());
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_strings_share_one_static_allocation() {
        let interner = Interner::default();
        let (first, second) = (interner.intern("GET".into()), interner.intern("GET".into()));
        assert!(ArcStr::ptr_eq(&first, &second) && ArcStr::is_static(&first));
    }

    #[test]
    fn interning_is_limited_by_count_and_length() {
        let interner = Interner::default();
        assert!(!ArcStr::is_static(&interner.intern("x".repeat(MAX_BYTES + 1).into())));
        let texts = (0..2 * MAX_STRINGS).map(|id| interner.intern(format!("/orders/{id}").into()));
        assert_eq!(texts.filter(ArcStr::is_static).count(), MAX_STRINGS);
    }
}
