//! What an operator says of its requests to stores, as fields of the slow log: the same things, in other
//! words.

use super::super::details;
use super::super::fields::Field;
use super::super::record::Record;
use super::super::statement::{self, Part, Says};
use super::{Operator, Plan};
use raftlens_model::StoreStep;

/// What only operators have that ask stores.
const OF_REQUESTS: [&str; 7] =
    ["cop_task:", "rpc num:", "rpc_info:", "Get:{", "Get_rpc:{", "lock_keys:", "commit_txn:"];
/// Details that the slow log has as a whole.
const WHOLE: [(&str, Field); 2] =
    [("slowest_prewrite_rpc: ", Field::PrewriteRpc), ("commit_primary_rpc: ", Field::CommitRpc)];

/// Whether an operator asks stores, by what it counted.
pub(super) fn asks_stores(info: &str) -> bool {
    OF_REQUESTS.iter().any(|it| info.contains(it))
}

/// The field that a value has in the slow log, by its name and that of what it stands in.
fn field_of(around: &str, name: &str) -> Option<Field> {
    Some(match (around, name) {
        ("cop_task", "tot_proc") | ("time_detail", "total_process_time") => Field::Process,
        ("cop_task", "tot_wait") | ("time_detail", "total_wait_time") => Field::Wait,
        ("cop_task", "num") => Field::CopTasks,
        (_, "get_snapshot_time") => Field::Snapshot,
        ("scan_detail", "total_process_keys") | ("cop_task", "proc_keys") => Field::ProcessedKeys,
        ("scan_detail", "total_keys") => Field::TotalKeys,
        ("rocksdb", "delete_skipped_count") => Field::DeletedKeys,
        ("block", "read_count") => Field::BlocksRead,
        ("block", "read_time") => Field::BlockReadTime,
        ("lock_keys", "time") => Field::Locks,
        ("commit_txn", "prewrite") => Field::Prewrite,
        ("commit_txn", "get_commit_ts") => Field::CommitTimestamp,
        ("commit_txn", "commit") => Field::Commit,
        ("commit_txn", "write_keys") => Field::WriteKeys,
        ("ResolveLock", "total_time") => Field::Locks,
        ("Get" | "BatchGet", "total_time") | ("Get_rpc" | "BatchGet_rpc", "time") => Field::KvTotal,
        _ => return None,
    })
}

/// Takes what an operator counted; the first one that tells a field counts.
fn take<'a>(operator: &'a Operator, record: &mut Record<'a>) {
    details::each(&operator.info, |around, name, value| {
        if let Some(field) = field_of(around, name) {
            if record.text(field).is_empty() {
                record.set(field, value, 0);
            }
            return;
        }
        let kind = match around.strip_suffix("_backoff") {
            Some(kind) if name == "total_time" => kind,
            _ if around == "backoff" => name,
            _ => return,
        };
        record.take_backoff_of(kind, value);
    });
    for (name, field) in WHOLE {
        if let Some((_, behind)) = operator.info.split_once(name) {
            let end = details::enclosed_bytes(behind);
            record.set(field, behind.get(..end).unwrap_or_default(), 0);
        }
    }
    // Stores say how long they worked also where nothing was counted of the requests.
    if operator.is_in_store && record.text(Field::Process).is_empty() {
        let worked = ["proc max:", "time:"].into_iter().find_map(|name| {
            let (_, behind) = operator.info.split_once(name)?;
            behind.split([',', '}']).next()
        });
        record.set(Field::Process, worked.unwrap_or_default(), 0);
    }
}

/// The parts of the time that the operator at this place took itself.
pub(super) fn parts(plan: &Plan, at: usize, own_ns: u64) -> Vec<Part<'_>> {
    let Some((operator, behind)) = plan.operators.get(at..).and_then(<[_]>::split_first) else {
        return Vec::new();
    };
    let mut record = Record::new(operator.line);
    take(operator, &mut record);
    // What the stores did for it stands below it, unless another one asked for that.
    let mut other = usize::MAX;
    for below in behind.iter().take_while(|it| it.depth > operator.depth) {
        if below.depth <= other {
            other = if below.took_ns().is_some() { below.depth } else { usize::MAX };
        }
        if other == usize::MAX && below.is_in_store {
            take(below, &mut record);
        }
    }
    let mut parts = statement::parts(&record, own_ns);
    for part in &mut parts {
        if !part.is_inside && part.reason.is_empty() {
            operator.name.clone_into(&mut part.reason);
        }
        if matches!(part.says, Says::Fields(_)) {
            part.says = Says::Operator(operator);
        }
    }
    let told_ns: u64 = parts.iter().filter(|it| !it.is_inside).map(|it| it.ns).sum();
    let mut left_ns = own_ns.saturating_sub(told_ns);
    if let Some(longest) = record.backoffs.iter().max_by_key(|it| it.ns) {
        let sum_ns: u64 = record.backoffs.iter().map(|it| it.ns).fold(0, u64::saturating_add);
        let mut part = Part::of_operator(StoreStep::Backoff, sum_ns.min(left_ns), operator);
        longest.kind.clone_into(&mut part.reason);
        left_ns -= part.ns;
        parts.push(part);
    }
    // It waited for answers whose making took less.
    let is_told = !record.text(Field::Process).is_empty() || !record.text(Field::Wait).is_empty();
    let step = if is_told { StoreStep::OnTheWay } else { StoreStep::Requests };
    parts.push(Part::of_operator(step, left_ns, operator));
    parts
}

/// How much of one thing the stores counted for all operators.
pub(super) fn count(operators: &[Operator], field: Field) -> u64 {
    let mut sum = 0_u64;
    for operator in operators {
        details::each(&operator.info, |around, name, value| {
            if around == "scan_detail" || around == "rocksdb" || around == "commit_txn" {
                let is_it = field_of(around, name) == Some(field);
                sum = sum.saturating_add(value.parse().ok().filter(|_| is_it).unwrap_or(0));
            }
        });
    }
    sum
}
