//! A reference checker for tests: the backtracking search of Wing and Gong, with Lowe's
//! memoization. It is exponential, so it suits only small histories.

use std::collections::BTreeSet;

use super::{Op, OpKind};

/// Whether at most 64 operations on one initially empty register are linearizable.
pub(super) fn is_linearizable(ops: &[Op]) -> bool {
    let ops: Vec<&Op> = ops.iter().filter(|op| op.is_write() || op.returned_ns.is_some()).collect();
    assert!(ops.len() <= 64, "the set of done operations is one word");
    let must = ops.iter().enumerate().filter(|(_, op)| op.returned_ns.is_some());
    let must = must.fold(0, |set, (index, _)| set | 1 << index);
    search(&ops, must, 0, None, &mut BTreeSet::new())
}

/// Whether the operations in `must` and not in `done` can be linearized after the current value.
fn search<'a>(
    ops: &[&'a Op],
    must: u64,
    done: u64,
    value: Option<&'a [u8]>,
    tried: &mut BTreeSet<(u64, Option<&'a [u8]>)>,
) -> bool {
    if must & !done == 0 {
        return true;
    }
    if !tried.insert((done, value)) {
        return false;
    }
    let open = || ops.iter().enumerate().filter(move |(index, _)| done >> index & 1 == 0);
    // The next operation must be invoked before any remaining one returns.
    let bound = open().filter_map(|(_, op)| op.returned_ns).min().unwrap_or(u64::MAX);
    open().filter(|(_, op)| op.invoked_ns <= bound).any(|(index, op)| match &op.kind {
        OpKind::Write(new) => search(ops, must, done | 1 << index, Some(new), tried),
        OpKind::Read(seen) => {
            seen.as_deref() == value && search(ops, must, done | 1 << index, value, tried)
        }
    })
}
