//! Decodes the `Binary_plan` field, which the slow log has from 6.2 on: `ExplainData` from `tipb`'s
//! `explain.proto`, Snappy-compressed and base64-encoded.

use raftlens_model::internal::protobuf::{BYTES, FIXED64, VARINT, Wire};

use super::{OPERATORS_MAX, Operator};

/// Maximum operator depth; deeper operators are omitted.
const DEPTH_MAX: usize = 100;
/// The `TaskType` of an operator that runs in TiDB.
const ROOT: u64 = 1;

/// A protobuf field value.
#[derive(Clone, Copy, Debug, PartialEq)]
enum BinaryValue<'a> {
    /// An integer, or the bits of a float.
    Number(u64),
    /// A string or a nested message.
    Bytes(&'a [u8]),
}

impl<'a> BinaryValue<'a> {
    fn number(self) -> u64 {
        match self {
            BinaryValue::Number(number) => number,
            BinaryValue::Bytes(_) => 0,
        }
    }

    fn bytes(self) -> &'a [u8] {
        match self {
            BinaryValue::Number(_) => &[],
            BinaryValue::Bytes(bytes) => bytes,
        }
    }

    fn text(self) -> String {
        String::from_utf8_lossy(self.bytes()).into_owned()
    }
}

/// Iterates over a message's field numbers and values, up to the first malformed one.
fn fields(message: &[u8]) -> impl Iterator<Item = (u32, BinaryValue<'_>)> {
    let mut wire = Wire::new(message);
    std::iter::from_fn(move || {
        let tag = wire.has_more().then(|| wire.tag())?.ok()?;
        let value = match tag.wire_type {
            VARINT => BinaryValue::Number(wire.varint().ok()?),
            FIXED64 => BinaryValue::Number(wire.fixed64().ok()?),
            BYTES => BinaryValue::Bytes(wire.bytes().ok()?),
            _ => return None,
        };
        Some((tag.field, value))
    })
}

/// Decodes the operators of a decompressed plan.
pub(super) fn operators(bytes: &[u8]) -> Vec<Operator> {
    // Without runtime statistics, the counters are zeros rather than absent.
    let has_run = fields(bytes).any(|(field, value)| field == 3 && value.number() != 0);
    let mut found = Vec::new();
    // Common table expressions and subqueries follow the main plan.
    for plan_field in [1, 2, 5] {
        for (_, value) in fields(bytes).filter(|(field, _)| *field == plan_field) {
            take(value.bytes(), 0, &mut found);
        }
    }
    if !has_run {
        found.iter_mut().for_each(|operator| operator.rows = None);
    }
    found
}

/// Decodes an operator and its children.
fn take(bytes: &[u8], depth: usize, found: &mut Vec<Operator>) {
    if depth >= DEPTH_MAX || found.len() >= OPERATORS_MAX {
        return;
    }
    let mut operator = Operator { depth, is_in_store: true, rows: Some(0), ..Operator::default() };
    let mut number_after: Vec<String> = Vec::new();
    for (field, value) in fields(bytes) {
        match field {
            1 => operator.name = value.text(),
            5 => operator.estimated_rows = f64::from_bits(value.number()),
            6 => operator.rows = Some(value.number()),
            7 => operator.is_in_store = value.number() != ROOT,
            9 => {
                let object = object(value.bytes());
                let between = if operator.object.is_empty() { "" } else { ", " };
                operator.object = format!("{}{between}{object}", operator.object);
            }
            10 => operator.operator_info = value.text(),
            11..=13 => number_after.push(value.text()),
            // This is -1 if it was not measured.
            15 if value.number() <= i64::MAX as u64 => {
                operator.disk = format!("{} bytes", value.number());
            }
            _ => {}
        }
    }
    number_after.retain(|text| !text.is_empty());
    operator.info = number_after.join(", ");
    found.push(operator);
    for (_, child) in fields(bytes).filter(|(field, _)| *field == 2) {
        take(child.bytes(), depth + 1, found);
    }
}

/// Formats an operator's access object like `EXPLAIN`: `table:orders, index:by_day(day)`.
fn object(bytes: &[u8]) -> String {
    let mut words = Vec::new();
    for (kind, value) in fields(bytes) {
        match kind {
            1 => scanned(value.bytes(), &mut words),
            2 => {
                for (_, partition) in fields(value.bytes()).filter(|(field, _)| *field == 1) {
                    let table = fields(partition.bytes()).find(|(field, _)| *field == 2);
                    words.extend(table.map(|(_, table)| format!("table:{}", table.text())));
                }
            }
            3 => words.push(value.text()),
            _ => {}
        }
    }
    words.join(", ")
}

fn scanned(bytes: &[u8], words: &mut Vec<String>) {
    for (field, value) in fields(bytes) {
        match field {
            2 => words.push(format!("table:{}", value.text())),
            3 => {
                let (mut name, mut columns) = (String::new(), Vec::new());
                for (field, value) in fields(value.bytes()) {
                    match field {
                        1 => name = value.text(),
                        2 => columns.push(value.text()),
                        _ => {}
                    }
                }
                words.push(format!("index:{name}({})", columns.join(", ")));
            }
            4 => words.push(format!("partition:{}", value.text())),
            _ => {}
        }
    }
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
        for end in 0..plan.len() {
            operators(&plan[..end]);
            let mut other = plan.clone();
            other[end] ^= 0xff;
            operators(&other);
        }
        let mut deep = Vec::new();
        for _ in 0..60 {
            deep = field(2, &deep[..deep.len().min(120)]);
        }
        operators(&field(1, &deep));
    }
}
