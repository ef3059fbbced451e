//! [`WriteBatch`]: an engine-independent list of operations that are written atomically.

use super::{EngineError, Family, MAX_KEY_BYTES};

/// One operation of a [`WriteBatch`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteOp {
    /// Sets the value of a key.
    Put {
        /// The column family.
        family: Family,
        /// The key.
        key: Vec<u8>,
        /// The new value.
        value: Vec<u8>,
    },
    /// Deletes a key, if it exists.
    Delete {
        /// The column family.
        family: Family,
        /// The key.
        key: Vec<u8>,
    },
    /// Deletes every key in `[from, to)`, including those put earlier in the same batch.
    DeleteRange {
        /// The column family.
        family: Family,
        /// Inclusive start key.
        from: Vec<u8>,
        /// Exclusive end key; empty if unbounded.
        to: Vec<u8>,
    },
}

/// Operations that take effect atomically, in insertion order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteBatch {
    ops: Vec<WriteOp>,
}

impl WriteBatch {
    /// Creates an empty batch.
    pub fn new() -> Self {
        WriteBatch::default()
    }

    /// Sets `key` to `value`.
    pub fn put(&mut self, family: Family, key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) {
        self.ops.push(WriteOp::Put { family, key: key.into(), value: value.into() });
    }

    /// Deletes `key`.
    pub fn delete(&mut self, family: Family, key: impl Into<Vec<u8>>) {
        self.ops.push(WriteOp::Delete { family, key: key.into() });
    }

    /// Deletes the keys in `[from, to)`. An empty `to` is unbounded.
    pub fn delete_range(
        &mut self,
        family: Family,
        from: impl Into<Vec<u8>>,
        to: impl Into<Vec<u8>>,
    ) {
        self.ops.push(WriteOp::DeleteRange { family, from: from.into(), to: to.into() });
    }

    /// The number of operations.
    pub fn len(&self) -> usize {
        self.ops.len()
    }

    /// Whether the batch has no operations.
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    /// Removes all operations and keeps the allocation.
    pub fn clear(&mut self) {
        self.ops.clear();
    }

    /// Moves the operations of `other` to the end of this batch.
    pub fn append(&mut self, other: &mut WriteBatch) {
        self.ops.append(&mut other.ops);
    }

    /// The operations in order.
    pub fn iter(&self) -> std::slice::Iter<'_, WriteOp> {
        self.ops.iter()
    }

    /// Rejects overlong keys before anything is written.
    pub(super) fn check_keys(&self) -> Result<(), EngineError> {
        self.ops.iter().try_for_each(|op| match op {
            WriteOp::Put { family, key, .. } | WriteOp::Delete { family, key } => {
                check_key(*family, key)
            }
            // Range bounds are not stored keys, and a region may have been split at a longer key.
            WriteOp::DeleteRange { .. } => Ok(()),
        })
    }
}

/// Rejects an overlong key. Call it before a write is proposed.
///
/// # Errors
/// [`EngineError::KeyTooLong`].
pub(crate) fn check_key(family: Family, key: &[u8]) -> Result<(), EngineError> {
    match key.len() {
        0..=MAX_KEY_BYTES => Ok(()),
        bytes => Err(EngineError::KeyTooLong { family: family.name(), bytes }),
    }
}

impl<'a> IntoIterator for &'a WriteBatch {
    type Item = &'a WriteOp;
    type IntoIter = std::slice::Iter<'a, WriteOp>;

    fn into_iter(self) -> Self::IntoIter {
        self.ops.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn append_keeps_the_order_and_empties_the_other() {
        let (mut first, mut second) = (WriteBatch::new(), WriteBatch::new());
        first.put(Family::Data, "a", "1");
        second.delete(Family::Data, "a");
        second.delete_range(Family::State, "b", "");
        first.append(&mut second);
        assert!(second.is_empty());
        let deletes: Vec<_> = first.iter().map(|op| !matches!(op, WriteOp::Put { .. })).collect();
        assert_eq!(deletes, [false, true, true]);
        first.clear();
        assert_eq!((first.len(), first.is_empty()), (0, true));
    }
}
