//! Decodes the `Binary_plan` field, which the slow log has from 6.2 on: `ExplainData` from `tipb`'s
//! `explain.proto`, Snappy-compressed and base64-encoded.

use prost14::Message;

use super::{OPERATORS_MAX, Operator};

/// The `TaskType` of an operator that runs in TiDB.
const ROOT: i32 = 1;

#[derive(Message)]
#[prost(prost_path = "prost14")]
struct ExplainData {
    #[prost(message, optional, tag = "1")]
    main: Option<ExplainOperator>,
    #[prost(message, repeated, tag = "2")]
    ctes: Vec<ExplainOperator>,
    #[prost(bool, tag = "3")]
    with_runtime_stats: bool,
    #[prost(message, repeated, tag = "5")]
    subqueries: Vec<ExplainOperator>,
}

/// Strings that may quote a key are read as bytes, since they need not be UTF-8.
#[derive(Message)]
#[prost(prost_path = "prost14")]
struct ExplainOperator {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, repeated, tag = "2")]
    children: Vec<ExplainOperator>,
    #[prost(double, tag = "5")]
    est_rows: f64,
    #[prost(uint64, tag = "6")]
    act_rows: u64,
    #[prost(int32, tag = "7")]
    task_type: i32,
    #[prost(message, repeated, tag = "9")]
    access_objects: Vec<AccessObject>,
    #[prost(bytes = "vec", tag = "10")]
    operator_info: Vec<u8>,
    #[prost(bytes = "vec", tag = "11")]
    root_basic_exec_info: Vec<u8>,
    #[prost(bytes = "vec", repeated, tag = "12")]
    root_group_exec_info: Vec<Vec<u8>>,
    #[prost(bytes = "vec", tag = "13")]
    cop_exec_info: Vec<u8>,
    /// This is -1 if it was not measured.
    #[prost(int64, optional, tag = "15")]
    disk_bytes: Option<i64>,
}

#[derive(Message)]
#[prost(prost_path = "prost14")]
struct AccessObject {
    #[prost(message, optional, tag = "1")]
    scan: Option<Scan>,
    #[prost(message, optional, tag = "2")]
    dynamic_partitions: Option<DynamicPartitions>,
    #[prost(string, optional, tag = "3")]
    other: Option<String>,
}

#[derive(Message)]
#[prost(prost_path = "prost14")]
struct DynamicPartitions {
    #[prost(message, repeated, tag = "1")]
    objects: Vec<DynamicPartition>,
}

#[derive(Message)]
#[prost(prost_path = "prost14")]
struct DynamicPartition {
    #[prost(string, optional, tag = "2")]
    table: Option<String>,
}

#[derive(Message)]
#[prost(prost_path = "prost14")]
struct Scan {
    #[prost(string, optional, tag = "2")]
    table: Option<String>,
    #[prost(message, repeated, tag = "3")]
    indexes: Vec<IndexAccess>,
    #[prost(string, repeated, tag = "4")]
    partitions: Vec<String>,
}

#[derive(Message)]
#[prost(prost_path = "prost14")]
struct IndexAccess {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, repeated, tag = "2")]
    columns: Vec<String>,
}

/// Decodes the operators of a decompressed plan; none if it is damaged, or more than 100 levels deep.
pub(super) fn operators(bytes: &[u8]) -> Vec<Operator> {
    let plan = ExplainData::decode(bytes).unwrap_or_default();

    let mut found = Vec::new();
    for root in plan.main.iter().chain(&plan.ctes).chain(&plan.subqueries) {
        add(root, 0, &mut found);
    }

    // Without runtime statistics, the counters are zeros rather than absent.
    if !plan.with_runtime_stats {
        found.iter_mut().for_each(|operator| operator.rows = None);
    }
    found
}

/// Adds an operator and its children.
fn add(operator: &ExplainOperator, depth: usize, found: &mut Vec<Operator>) {
    if found.len() >= OPERATORS_MAX {
        return;
    }

    let statistics = [&operator.root_basic_exec_info]
        .into_iter()
        .chain(&operator.root_group_exec_info)
        .chain([&operator.cop_exec_info])
        .filter(|text| !text.is_empty())
        .map(|text| String::from_utf8_lossy(text));
    let disk_bytes = operator.disk_bytes.filter(|bytes| *bytes >= 0);
    found.push(Operator {
        name: operator.name.clone(),
        depth,
        estimated_rows: operator.est_rows,
        rows: Some(operator.act_rows),
        is_in_store: operator.task_type != ROOT,
        object: Vec::from_iter(operator.access_objects.iter().flat_map(object)).join(", "),
        operator_info: String::from_utf8_lossy(&operator.operator_info).into_owned(),
        info: Vec::from_iter(statistics).join(", "),
        disk: disk_bytes.map(|bytes| format!("{bytes} bytes")).unwrap_or_default(),
        ..Operator::default()
    });

    for child in &operator.children {
        add(child, depth + 1, found);
    }
}

/// Formats the parts of an access object like `EXPLAIN`: `table:orders` and `index:by_day(day)`.
fn object(object: &AccessObject) -> Vec<String> {
    let table = |name: &String| format!("table:{name}");
    let index = |index: &IndexAccess| format!("index:{}({})", index.name, index.columns.join(", "));

    let mut parts = Vec::new();
    if let Some(scan) = &object.scan {
        parts.extend(scan.table.iter().map(table));
        parts.extend(scan.indexes.iter().map(index));
        parts.extend(scan.partitions.iter().map(|name| format!("partition:{name}")));
    }
    let partitions = object.dynamic_partitions.iter().flat_map(|all| &all.objects);
    parts.extend(partitions.filter_map(|partition| partition.table.as_ref()).map(table));
    parts.extend(object.other.clone());
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
        let (low, high) = (bytes.len() as u8 & 0x7f, (bytes.len() >> 7) as u8);
        let mut all = vec![number << 3 | 2, low | 0x80, high];
        all.extend(bytes);
        all
    }

    fn plan() -> Vec<u8> {
        let index = [field(1, b"by_day"), field(2, b"day")].concat();
        let scan = field(1, &[field(2, b"carts"), field(3, &index)].concat());
        let below = [
            field(1, b"IndexRangeScan_5"),
            field(9, &scan),
            vec![7 << 3, 2],
            field(13, b"tikv_task:{time:1.4s}"),
        ];
        let first = [
            field(1, b"IndexReader_6"),
            field(2, &below.concat()),
            vec![6 << 3, 9, 7 << 3, 1],
            field(10, b"index:IndexRangeScan_5"),
            field(11, b"time:1.5s, loops:2"),
            field(12, b"cop_task: {num: 1}"),
        ];
        [field(1, &first.concat()), vec![3 << 3, 1]].concat()
    }

    #[test]
    fn operators_are_those_of_the_printed_plan() {
        let found = operators(&plan());
        assert_eq!(found.len(), 2);
        let (reader, scan) = (&found[0], &found[1]);
        assert_eq!(
            (&*reader.name, reader.is_in_store, reader.rows),
            ("IndexReader_6", false, Some(9))
        );
        assert_eq!(reader.info, "time:1.5s, loops:2, cop_task: {num: 1}");
        assert_eq!((scan.depth, scan.is_in_store), (1, true));
        assert_eq!(scan.object, "table:carts, index:by_day(day)");
    }

    #[test]
    fn decoding_terminates_on_any_bytes() {
        let plan = plan();
        // The last two bytes are the flag for runtime statistics, without which the plan is complete.
        let flag_at = plan.len() - 2;
        for end in 0..plan.len() {
            let rows = Vec::from_iter(operators(&plan[..end]).iter().map(|operator| operator.rows));
            let expected: &[Option<u64>] = if end == flag_at { &[None, None] } else { &[] };
            assert_eq!(rows, expected, "cut at {end}");

            let mut other = plan.clone();
            other[end] ^= 0xff;
            assert!(operators(&other).len() <= 2, "damaged at {end}");
        }

        // The inner levels are cut off.
        let mut deep = Vec::new();
        for _ in 0..60 {
            deep = field(2, &deep[..deep.len().min(120)]);
        }
        assert_eq!(operators(&field(1, &deep)), []);

        let nested = |depth| field(1, &(0..depth).fold(Vec::new(), |inner, _| field(2, &inner)));
        assert_eq!(operators(&nested(60)).len(), 61);
        assert_eq!(operators(&nested(200)), []);
    }
}
