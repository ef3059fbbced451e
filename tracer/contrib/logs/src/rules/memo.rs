//! A lazily computed value that does not take part in comparisons.

use std::sync::OnceLock;

/// Caches a value that follows from the other fields of its owner, who resets it when they change.
#[derive(Clone, Debug)]
pub(super) struct Memo<T>(OnceLock<T>);

impl<T> Memo<T> {
    pub(super) const fn new() -> Self {
        Memo(OnceLock::new())
    }

    /// Returns the value, computing it on the first call.
    pub(super) fn get(&self, compute: impl FnOnce() -> T) -> &T {
        self.0.get_or_init(compute)
    }
}

impl<T> Default for Memo<T> {
    fn default() -> Self {
        Memo::new()
    }
}

impl<T> PartialEq for Memo<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Memo<T> {}
