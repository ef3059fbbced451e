//! Finds what the client spans of each operation call, and divides an operation that runs several
//! statements into one operation for each. A span name has at most the table, and two queries on
//! one table can differ by any factor.

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;
use raftlens_analysis::internal::detect::OperationName;
use raftlens_analysis::internal::prepare::{AttributeIds, backend_of};
use raftlens_model::SpanKind;

use super::row::{Call, Row};
use super::statements::{self, abbreviate, fingerprint};
use super::truncate::CALLS_MAX;

/// Most statements of one operation that are distinguished: the most frequent. The rest stay together.
const STATEMENTS_MAX: usize = 32;

/// The system that an operation calls, if that has no spans of its own.
#[derive(Clone, Debug, Default)]
pub(crate) struct Target {
    /// The kind of system, such as `redis`.
    pub(crate) backend: Option<String>,
    /// The fingerprint of its statement.
    pub(crate) statement: Option<String>,
    /// The abbreviated statement, if its span name is also that of other statements.
    pub(crate) name: Option<String>,
}

/// Appends an operation for each further statement, moves the calls to them, and returns the target
/// of every operation.
pub(super) fn divide(
    operations: &mut Vec<OperationName>,
    attributes: &AttributeIds,
    rows: &mut [Row],
    relabel: fn(&mut Row),
) -> Vec<Target> {
    let mut targets = vec![Target::default(); operations.len()];
    let is_key = |key: u32| statements::KEYS.contains(&attributes.key_name(key));
    let is_key: Vec<bool> = (0..attributes.key_count() as u32).map(is_key).collect();
    let is_leaf = |call: &Call| call.kind == SpanKind::Client && call.children.is_empty();
    let statement_id = |row: &Row, call: &Call| {
        let mut ids = row.span_ids(call).iter().copied().filter(|_| is_leaf(call));
        ids.find(|id| attributes.get(*id).is_some_and(|(key, _)| is_key[key as usize]))
    };
    // The number of calls, by operation and by the attribute id of the statement as written.
    let mut written: HashMap<(u32, u32), usize, RandomState> = HashMap::default();
    let mut is_seen = vec![false; operations.len()];
    for row in &*rows {
        for call in row.calls.iter().filter(|call| is_leaf(call)) {
            let Some(target) = targets.get_mut(call.operation as usize) else { continue };
            if !std::mem::replace(&mut is_seen[call.operation as usize], true) {
                target.backend = backend_of(row.span_ids(call), attributes);
            }
            if let Some(id) = statement_id(row, call) {
                *written.entry((call.operation, id)).or_default() += 1;
            }
        }
    }
    let mut statements: BTreeMap<u32, BTreeMap<String, (usize, Vec<u32>)>> = BTreeMap::new();
    for ((operation, id), calls) in written {
        if let Some(fingerprint) = fingerprint(&attributes.text(id)) {
            let entry = statements.entry(operation).or_default().entry(fingerprint).or_default();
            entry.0 += calls;
            entry.1.push(id);
        }
    }
    let mut moves: HashMap<(u32, u32), u32, RandomState> = HashMap::default();
    for (operation, statements) in statements {
        let mut statements: Vec<_> = statements.into_iter().collect();
        if let [(only, _)] = &mut statements[..] {
            targets[operation as usize].statement = Some(std::mem::take(only));
            continue;
        }
        statements.sort_by_key(|(_, (calls, _))| std::cmp::Reverse(*calls));
        for (statement, (_, ids)) in statements.into_iter().take(STATEMENTS_MAX) {
            moves.extend(ids.into_iter().map(|id| ((operation, id), operations.len() as u32)));
            operations.push(operations[operation as usize].clone());
            let backend = targets[operation as usize].backend.clone();
            let name = Some(abbreviate(&statement));
            targets.push(Target { backend, name, statement: Some(statement) });
        }
    }
    for row in rows.iter_mut().filter(|_| !moves.is_empty()) {
        let mut moved = 0;
        // A root keeps its name, by which thresholds are given.
        for at in 1..row.calls.len() {
            let call = &row.calls[at];
            if let Some(to) =
                statement_id(row, call).and_then(|id| moves.get(&(call.operation, id)))
            {
                (row.calls[at].operation, moved) = (*to, moved + 1);
            }
        }
        // The labels of a truncated row count calls that it no longer has.
        if moved > 1 && row.calls.len() < CALLS_MAX {
            relabel(row);
        }
    }
    targets
}
