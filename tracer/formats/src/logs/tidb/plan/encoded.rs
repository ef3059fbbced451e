//! The plan as the slow log carries it: lines of cells, packed by Snappy and written as base64.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{OPERATORS_MAX, Operator};

/// A plan that needs more room than this is not unpacked.
const UNPACKED_BYTES_MAX: usize = 16 << 20;

/// The operators by their numbers, from 1 on. TiDB never changes these.
const NAMES: [&str; 62] = [
    "Selection",
    "Set",
    "Projection",
    "Aggregation",
    "StreamAgg",
    "HashAgg",
    "Show",
    "Join",
    "Union",
    "TableScan",
    "MemTableScan",
    "UnionScan",
    "IndexScan",
    "Sort",
    "TopN",
    "Limit",
    "HashJoin",
    "MergeJoin",
    "IndexJoin",
    "IndexMergeJoin",
    "IndexHashJoin",
    "Apply",
    "MaxOneRow",
    "Exists",
    "TableDual",
    "SelectLock",
    "Insert",
    "Update",
    "Delete",
    "IndexLookUp",
    "TableReader",
    "IndexReader",
    "Window",
    "TiKVSingleGather",
    "IndexMerge",
    "Point_Get",
    "ShowDDLJobs",
    "Batch_Point_Get",
    "ClusterMemTableReader",
    "DataSource",
    "LoadData",
    "TableSample",
    "TableFullScan",
    "TableRangeScan",
    "TableRowIDScan",
    "IndexFullScan",
    "IndexRangeScan",
    "ExchangeReceiver",
    "ExchangeSender",
    "CTEFullScan",
    "CTE",
    "CTETable",
    "PartitionUnion",
    "Shuffle",
    "ShuffleReceiver",
    "Foreign_Key_Check",
    "Foreign_Key_Cascade",
    "Expand",
    "ImportInto",
    "ScalarSubQuery",
    "LocalIndexLookUp",
    "IndexOnlyJoin",
];

/// What was packed by Snappy and written as base64.
pub(super) fn unpacked(packed: &str) -> Option<Vec<u8>> {
    let bytes = STANDARD.decode(packed).ok()?;
    if snap::raw::decompress_len(&bytes).ok()? > UNPACKED_BYTES_MAX {
        return None;
    }
    snap::raw::Decoder::new().decompress_vec(&bytes).ok()
}

/// The operators of a packed plan; none if it is no such plan, or was thrown away for its length.
pub(super) fn operators(packed: &str) -> Option<Vec<Operator>> {
    let text = String::from_utf8(unpacked(packed)?).ok()?;
    Some(text.lines().take(OPERATORS_MAX).filter_map(operator).collect())
}

/// An operator with the cells depth, number and id, task, rows that were expected, what it does, and, if it
/// ran, rows, what it counted, memory and disk.
fn operator(line: &str) -> Option<Operator> {
    let mut cells = line.split('\t');
    let depth = cells.next()?.parse().ok()?;
    let (number, id) = cells.next()?.split_once('_')?;
    let name = NAMES.get(number.parse::<usize>().ok()?.checked_sub(1)?)?;
    let is_in_store = cells.next()? != "0";
    let expected_rows = cells.next().and_then(|it| it.parse().ok()).unwrap_or(0.0);
    let what = cells.next().unwrap_or_default();
    Some(Operator {
        depth,
        name: format!("{name}_{id}"),
        is_in_store,
        expected_rows,
        object: super::written::object_in(what).to_owned(),
        what: what.to_owned(),
        rows: cells.next().and_then(|it| it.parse().ok()),
        info: cells.next().unwrap_or_default().to_owned(),
        line: 0,
    })
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Packs lines as TiDB does.
    pub(in super::super) fn pack(lines: &str) -> String {
        STANDARD.encode(snap::raw::Encoder::new().compress_vec(lines.as_bytes()).unwrap())
    }

    #[test]
    fn a_packed_plan_has_its_operators() {
        let packed = pack(
            "0\t17_36\t0\t10000\tinner join\t0\ttime:16.1s, loops:1\t1 KB\t0 Bytes\n\
             1\t43_7\t1_0\t2.50\ttable:carts, keep order:false\n",
        );
        let found = operators(&packed).unwrap();
        assert_eq!(found.len(), 2);
        assert_eq!((&*found[0].name, found[0].took_ns()), ("HashJoin_36", Some(16_100_000_000)));
        assert_eq!((&*found[1].name, found[1].is_in_store), ("TableFullScan_7", true));
        assert_eq!((found[1].expected_rows, found[1].rows), (2.5, None));
        assert_eq!(found[1].object, "table:carts");
    }

    #[test]
    fn what_is_no_plan_is_none() {
        for text in ["[discard]", "", "AAAA", "////////", &"A".repeat(999)] {
            assert!(operators(text).is_none_or(|it| it.is_empty()), "{text}");
        }
    }
}
