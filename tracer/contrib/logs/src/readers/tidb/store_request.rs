//! Single store requests, which TiDB logs separately from their statements:
//! `[TIME_COP_PROCESS] resp_time:2.4s txnStartTS:4 region_id:9 store_addr:10.0.0.1:20160 kv_process_ms:2426`.

use raftlens_formats::internal::format::parse_duration;

use super::fields::Field;
use super::record::Record;
use crate::readers::syntax::brackets::Pair;

/// Returns a store request's duration including backoff, if the fields describe one. TiDB logs the
/// time of the last response, and the total backoff separately.
pub(super) fn took(fields: &[Pair<'_>]) -> Option<String> {
    let ns = |name: &str| {
        let value = fields.iter().find(|(known, _)| known == name);
        value.and_then(|(_, value)| parse_duration(value))
    };
    let answer_ns = ns("resp_time")?;
    let waits = ["kv_process_ms", "kv_wait_ms", "backoff_ms"].into_iter().filter_map(ns);
    Some(format!("{}ns", answer_ns.max(waits.fold(0, u64::saturating_add))))
}

/// Marks a record as a single request, served entirely by one store.
pub(super) fn complete<'a>(record: &mut Record<'a>, took: &'a str) {
    let store = record.text(Field::Store);
    for field in [Field::WaitAddress, Field::ProcessAddress] {
        record.set(field, store, 0);
    }
    for field in [Field::Took, Field::CopTime] {
        record.set(field, took, 0);
    }
}
