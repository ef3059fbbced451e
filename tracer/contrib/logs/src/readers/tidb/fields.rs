//! The table of latency-related fields in TiDB's slow log. The columns of
//! `information_schema.slow_query` have the same names.

use std::sync::OnceLock;

/// Number of buckets in the field name table, which [`place`] indexes.
const PLACES: usize = 1_024;

macro_rules! fields {
    ($($field:ident = $($name:literal)|+;)*) => {
        /// A slow log field.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[repr(u8)]
        pub(in crate::readers) enum Field {
            $($field,)*
        }

        impl Field {
            /// All fields.
            const ALL: &[Field] = &[$(Field::$field,)*];
            /// The lowercase field names.
            const NAMES: &[(&str, Field)] = &[$($(($name, Field::$field),)+)*];
            /// Number of fields.
            pub(super) const COUNT: usize = Field::ALL.len();
        }
    };
}

fields! {
    // Time, client and statement.
    Time = "time" | "timestamp";
    StartTs = "txn_start_ts" | "txnstartts";
    Instance = "instance";
    Database = "db" | "database";
    Digest = "digest";
    IsInternal = "is_internal";
    Succeeded = "succ" | "success";
    Query = "query" | "sql";
    Took = "query_time" | "cost_time" | "resp_time";
    // Time spent in TiDB itself.
    Parse = "parse_time";
    Compile = "compile_time";
    Rewrite = "rewrite_time";
    Optimize = "optimize_time";
    StatisticsWait = "opt_stats_sync_wait";
    HasStatisticsFailed = "issyncstatsfailed";
    Subqueries = "preproc_subqueries_time";
    Retried = "exec_retry_time";
    Retries = "exec_retry_count";
    CachedTable = "iswritecachetable";
    MemoryWait = "mem_arbitration";
    Limited = "time_queued_by_rc";
    Answer = "write_sql_response_total";
    Rows = "result_rows";
    // The timestamp oracle.
    Timestamp = "wait_ts";
    CommitTimestamp = "get_commit_ts_time";
    LatestTimestamp = "get_latest_ts_time";
    PdTotal = "pd_total";
    // The coprocessor. Sums are over all of its tasks, which run concurrently.
    CopTime = "cop_time";
    Process = "process_time" | "kv_process_ms";
    Wait = "wait_time" | "kv_wait_ms";
    Suspend = "suspend_time" | "kv_suspend_ms";
    CopTasks = "num_cop_tasks";
    ProcessMax = "cop_proc_max" | "process_max_time" | "cop_process:max_time";
    ProcessAddress = "cop_proc_addr" | "process_max_addr" | "cop_process:max_addr";
    WaitMax = "cop_wait_max" | "wait_max_time" | "cop_wait:max_time";
    WaitAddress = "cop_wait_addr" | "wait_max_addr" | "cop_wait:max_addr";
    Snapshot = "get_snapshot_time";
    TotalKeys = "total_keys" | "total_versions" | "scan_total_write";
    ProcessedKeys = "process_keys" | "processed_keys" | "processed_versions" | "scan_processed_write";
    DeletedKeys = "rocksdb_delete_skipped_count";
    SkippedKeys = "rocksdb_key_skipped_count";
    BlocksRead = "rocksdb_block_read_count" | "rocksdb_read_count";
    BlockReadTime = "rocksdb_block_read_time";
    KvTotal = "kv_total";
    // Fields of a single store request.
    Store = "store_addr";
    Region = "region_id";
    // Writes.
    Locks = "lockkeys_time";
    LockRpc = "slowest_lock_rpc_detail";
    Prewrite = "prewrite_time";
    PrewriteRpc = "slowest_prewrite_rpc_detail";
    Binlog = "wait_prewrite_binlog_time" | "binlog_prewrite_time";
    Commit = "commit_time";
    CommitRpc = "commit_primary_rpc_detail";
    ResolvedLocks = "resolve_lock_time";
    Latch = "local_latch_wait_time";
    WriteKeys = "write_keys";
    WriteSize = "write_size";
    TransactionRetries = "txn_retry";
    // Retries and backoff.
    Backoff = "backoff_time" | "backoff_ms";
    BackoffTotal = "backoff_total";
    CommitBackoff = "commit_backoff_time";
    BackoffTypes = "backoff_types";
    PrewriteBackoffTypes = "prewrite_backoff_types";
    CommitBackoffTypes = "commit_backoff_types";
    BackoffDetail = "backoff_detail";
    // Long text fields.
    Plan = "plan";
    BinaryPlan = "binary_plan";
    PreviousStatement = "prev_stmt";
    Warnings = "warnings";
    Statistics = "stats";
    User = "user" | "user@host";
    Indexes = "index_names";
    Session = "session_connect_attrs" | "session_alias";
}

impl Field {
    /// Looks up a field by name, ignoring case.
    pub(in crate::readers) fn from_name(name: &str) -> Option<Field> {
        static FIELDS: OnceLock<Vec<Vec<(&'static str, Field)>>> = OnceLock::new();
        let fields = FIELDS.get_or_init(|| {
            let mut fields = vec![Vec::new(); PLACES];
            for (name, field) in Field::NAMES {
                fields[place(name.as_bytes())].push((*name, *field));
            }
            fields
        });
        let alike = fields.get(place(name.as_bytes()))?;
        alike.iter().find(|(known, _)| name.eq_ignore_ascii_case(known)).map(|(_, field)| *field)
    }

    /// Returns whether the value extends to the end of the line.
    pub(super) fn is_text(self) -> bool {
        matches!(
            self,
            Field::Plan
                | Field::BinaryPlan
                | Field::PreviousStatement
                | Field::Warnings
                | Field::Statistics
                | Field::User
                | Field::Indexes
                | Field::Session
                | Field::Database
        )
    }
}

/// Hashes a name by its length and three of its characters. Each statement has dozens of names, and
/// a full hash costs more than comparing the one or two that collide.
fn place(name: &[u8]) -> usize {
    let letter = |at: usize| name.get(at).map_or(0, |byte| usize::from(byte.to_ascii_lowercase()));
    let length = name.len();
    let letters = letter(0) * 7 + letter(length / 2) * 31 + letter(length.saturating_sub(2)) * 101;
    (letters + length) % PLACES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_is_found_by_each_of_its_names() {
        for (name, field) in Field::NAMES {
            assert_eq!(Field::from_name(name), Some(*field));
            assert_eq!(Field::from_name(&name.to_ascii_uppercase()), Some(*field));
        }
        assert_eq!(
            (Field::from_name("Query"), Field::from_name("Quer")),
            (Some(Field::Query), None)
        );
        assert_eq!(Field::from_name(&"x".repeat(99)), None);
    }
}
