//! Maps an operator's statistics on store requests to the equivalent slow log fields.

use super::super::details;
use super::super::fields::Field;
use super::super::record::Record;
use super::super::statement::{self, Evidence, Phase};
use super::{Operator, Plan};
use raftlens_model::StoreStep;

/// Statistics that only operators with store requests have.
const REQUEST_STATISTICS: [&str; 7] =
    ["cop_task:", "rpc num:", "rpc_info:", "Get:{", "Get_rpc:{", "lock_keys:", "commit_txn:"];
/// Detail groups that map to a single slow log field.
const WHOLE: [(&str, Field); 3] = [
    ("slowest_rpc: ", Field::LockRpc),
    ("slowest_prewrite_rpc: ", Field::PrewriteRpc),
    ("commit_primary_rpc: ", Field::CommitRpc),
];

/// Returns whether an operator's statistics show store requests.
pub(super) fn has_store_requests(info: &str) -> bool {
    REQUEST_STATISTICS.iter().any(|word| info.contains(word))
}

/// Maps a value's name and that of its enclosing group to a slow log field.
fn field_of(around: &str, name: &str) -> Option<Field> {
    Some(match (around, name) {
        ("cop_task", "tot_proc") | ("time_detail", "total_process_time") => Field::Process,
        ("cop_task", "tot_wait") | ("time_detail", "total_wait_time") => Field::Wait,
        ("time_detail", "total_suspend_time") => Field::Suspend,
        ("cop_task", "build_task_duration") => Field::BuildTasks,
        (_, "tot_learner_read") => Field::LearnerRead,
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

/// Adds an operator's statistics to `record`. The first value of each field wins.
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
    // Stores report their processing time even without request statistics.
    if operator.is_in_store && !operator.is_in_tiflash() && record.text(Field::Process).is_empty() {
        let worked = ["proc max:", "time:"].into_iter().find_map(|name| {
            let (_, behind) = operator.info.split_once(name)?;
            behind.split([',', '}']).next()
        });
        record.set(Field::Process, worked.unwrap_or_default(), 0);
    }
}

/// Breaks down the self time of the operator at index `at`.
pub(super) fn phases(plan: &Plan, at: usize, self_times_ns: u64) -> Vec<Phase<'_>> {
    let Some((operator, behind)) = plan.operators.get(at..).and_then(<[_]>::split_first) else {
        return Vec::new();
    };
    let mut record = Record::new(operator.line);
    take(operator, &mut record);
    // Its store-side operators are its descendants, except those under another requesting operator.
    let mut other = usize::MAX;
    let mut uses_tiflash = false;
    for below in behind.iter().take_while(|child| child.depth > operator.depth) {
        if below.depth <= other {
            other = if below.took_ns().is_some() { below.depth } else { usize::MAX };
        }
        if other == usize::MAX && below.is_in_store {
            take(below, &mut record);
            uses_tiflash |= below.is_in_tiflash();
        }
    }
    let mut phases = statement::phases(&record, self_times_ns);
    for phase in &mut phases {
        if !phase.is_subphase && phase.reason.is_empty() {
            operator.name.clone_into(&mut phase.reason);
        }
        if matches!(phase.evidence, Evidence::Fields(_)) {
            phase.evidence = Evidence::Operator(operator);
        }
    }
    let attributed_ns: u64 =
        phases.iter().filter(|phase| !phase.is_subphase).map(|phase| phase.ns).sum();
    let mut remaining_ns = self_times_ns.saturating_sub(attributed_ns);
    if let Some(longest) = record.backoffs.iter().max_by_key(|backoff| backoff.ns) {
        let sum_ns: u64 =
            record.backoffs.iter().map(|backoff| backoff.ns).fold(0, u64::saturating_add);
        let mut phase =
            Phase::from_operator(StoreStep::Backoff, sum_ns.min(remaining_ns), operator);
        longest.kind.clone_into(&mut phase.reason);
        remaining_ns -= phase.ns;
        phases.push(phase);
    }
    // The wait for responses exceeds the time that the stores report.
    let has_store_time =
        !record.text(Field::Process).is_empty() || !record.text(Field::Wait).is_empty();
    let step = match (uses_tiflash, has_store_time) {
        (true, _) => StoreStep::Operator,
        (false, true) => StoreStep::OnTheWay,
        (false, false) => StoreStep::Requests,
    };
    phases.push(Phase::from_operator(step, remaining_ns, operator));
    phases
}

/// Sums a store counter over all operators.
pub(super) fn count(operators: &[Operator], field: Field) -> u64 {
    let mut sum = 0_u64;
    for operator in operators {
        details::each(&operator.info, |around, name, value| {
            if around == "scan_detail" || around == "rocksdb" || around == "commit_txn" {
                let is_match = field_of(around, name) == Some(field);
                sum = sum.saturating_add(value.parse().ok().filter(|_| is_match).unwrap_or(0));
            }
        });
    }
    sum
}
