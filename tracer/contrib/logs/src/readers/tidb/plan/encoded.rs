//! Decodes the slow log's text plan: rows of cells, Snappy-compressed and base64-encoded.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{OPERATORS_MAX, Operator};

/// Maximum decompressed size of a plan in bytes; larger ones are not decoded.
const DECOMPRESSED_BYTES_MAX: usize = 16 << 20;

/// Operator names by type id, starting at 1. TiDB never changes these.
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

/// Decodes base64 and decompresses Snappy.
pub(super) fn decompress(compressed: &str) -> Option<Vec<u8>> {
    let bytes = STANDARD.decode(compressed).ok()?;
    if snap::raw::decompress_len(&bytes).ok()? > DECOMPRESSED_BYTES_MAX {
        return None;
    }
    snap::raw::Decoder::new().decompress_vec(&bytes).ok()
}

/// Decodes the operators of an encoded plan. Returns `None` if it is invalid or was discarded as
/// too long.
pub(super) fn operators(compressed: &str) -> Option<Vec<Operator>> {
    let text = String::from_utf8(decompress(compressed)?).ok()?;
    Some(text.lines().take(OPERATORS_MAX).filter_map(operator).collect())
}

/// Parses an operator row: depth, type and id, task, estimated rows, operator info and, if it ran,
/// actual rows, execution info, memory and disk.
fn operator(line: &str) -> Option<Operator> {
    let mut cells = line.split('\t');
    let depth = cells.next()?.parse().ok()?;
    let (number, id) = cells.next()?.split_once('_')?;
    let name = NAMES.get(number.parse::<usize>().ok()?.checked_sub(1)?)?;
    let is_in_store = cells.next()? != "0";
    let estimated_rows = cells.next().and_then(|text| text.parse().ok()).unwrap_or(0.0);
    let operator_info = cells.next().unwrap_or_default();
    Some(Operator {
        depth,
        name: format!("{name}_{id}"),
        is_in_store,
        estimated_rows,
        object: super::printed::object_in(operator_info).to_owned(),
        operator_info: operator_info.to_owned(),
        rows: cells.next().and_then(|text| text.parse().ok()),
        info: cells.next().unwrap_or_default().to_owned(),
        disk: cells.nth(1).unwrap_or_default().to_owned(),
        ..Operator::default()
    })
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Encodes plan rows as TiDB does.
    pub(in super::super) fn pack(lines: &str) -> String {
        STANDARD.encode(snap::raw::Encoder::new().compress_vec(lines.as_bytes()).unwrap())
    }

    #[test]
    fn a_compressed_plan_has_its_operators() {
        let compressed = pack(
            "0\t17_36\t0\t10000\tinner join\t0\ttime:16.1s, loops:1\t1 KB\t0 Bytes\n\
             1\t43_7\t1_0\t2.50\ttable:carts, keep order:false\n",
        );
        let found = operators(&compressed).unwrap();
        assert_eq!(found.len(), 2);
        assert_eq!((&*found[0].name, &*found[0].info), ("HashJoin_36", "time:16.1s, loops:1"));
        assert_eq!((&*found[1].name, found[1].is_in_store), ("TableFullScan_7", true));
        assert_eq!((found[1].estimated_rows, found[1].rows), (2.5, None));
        assert_eq!(found[1].object, "table:carts");
    }

    #[test]
    fn invalid_plans_are_rejected() {
        for text in ["[discard]", "", "AAAA", "////////", &"A".repeat(999)] {
            assert!(operators(text).is_none_or(|operators| operators.is_empty()), "{text}");
        }
    }
}
