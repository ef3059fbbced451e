//! Round-trip tests for fields in the scratch buffer.

use super::*;
use crate::recorder::memory::fields::MAX_TEXT_BYTES;
use crate::recorder::memory::read_fields::{FieldValue, read};

fn loaded(fields: &Fields<'_>, count: usize) -> Vec<u64> {
    fields.written(count).iter().map(|word| word.load(Ordering::Relaxed)).collect()
}

fn written(write: impl FnOnce(&mut Fields<'_>)) -> Vec<(usize, FieldValue)> {
    let scratch = Scratch::new();
    let mut fields = scratch.fields();
    write(&mut fields);
    let count = fields.finish();
    let words = loaded(&fields, count);
    assert_eq!(words.len(), count);
    let read = read(&words);
    for bit in 0..64 {
        let is_present = read.iter().any(|(index, _)| index & 63 == bit);
        assert_eq!(fields.has_any(1 << bit, count), is_present, "{bit} {read:?}");
    }
    read
}

fn whole(text: &str) -> FieldValue {
    FieldValue::Text { text: text.to_owned(), is_truncated: false }
}

#[test]
fn every_value_round_trips() {
    let fields = written(|fields| {
        for (index, value) in
            [0, -1, i64::from(i32::MAX), i64::MAX, i64::MIN].into_iter().enumerate()
        {
            fields.int(index, value);
        }
        fields.unsigned(5, u64::MAX);
        fields.float(6, -0.5);
        fields.boolean(7, true);
        for text in ["", "abc", "abcd", "abcde", "abcdefghijkl", "abcdefghijklm", "żółć 中文"]
        {
            fields.text(8, text);
            fields.formatted(9, format_args!("{text}{}", 1));
        }
    });
    let mut expected: Vec<_> = [0, -1, i64::from(i32::MAX), i64::MAX, i64::MIN]
        .into_iter()
        .map(FieldValue::Int)
        .enumerate()
        .collect();
    expected.extend([
        (5, FieldValue::LargeUnsigned(u64::MAX)),
        (6, FieldValue::Float(-0.5)),
        (7, FieldValue::Bool(true)),
    ]);
    for text in ["", "abc", "abcd", "abcde", "abcdefghijkl", "abcdefghijklm", "żółć 中文"] {
        expected.extend([(8, whole(text)), (9, whole(&format!("{text}1")))]);
    }
    assert_eq!(fields, expected);
}

#[test]
fn strings_of_every_length_round_trip() {
    let text = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGH";
    for length in 0..=text.len() {
        let fields = written(|fields| {
            fields.text(1, &text[..length]);
            fields.int(2, 7);
        });
        assert_eq!(fields, [(1, whole(&text[..length])), (2, FieldValue::Int(7))], "{length}");
    }
}

#[test]
fn long_strings_are_truncated_and_dropped_fields_counted() {
    let long = "é".repeat(3000);
    let fields = written(|fields| {
        fields.text(0, &long);
        fields.formatted(1, format_args!("{long}"));
        for index in 2..200 {
            fields.int(index, i64::MAX);
        }
    });
    let FieldValue::Text { text, is_truncated: true } = &fields[0].1 else {
        panic!("{:?}", fields[0])
    };
    assert!(text.len() <= MAX_TEXT_BYTES && long.starts_with(text.as_str()) && text.len() > 1000);
    let FieldValue::Text { text: formatted, is_truncated: true } = &fields[1].1 else { panic!() };
    assert!(long.starts_with(formatted.as_str()) && !formatted.is_empty());
    let Some((_, FieldValue::Dropped(dropped))) = fields.last() else { panic!("{fields:?}") };
    assert_eq!(*dropped as usize + fields.len() - 1, 200);
}

#[test]
fn nested_formatting_preserves_outer_fields() {
    struct Nested<'a>(&'a Scratch);
    impl fmt::Display for Nested<'_> {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("before ")?;
            let mut inner = self.0.fields();
            inner.text(3, "an inner text that is long enough");
            inner.formatted(4, format_args!("{}", 5));
            let count = inner.finish();
            assert_eq!(read(&loaded(&inner, count)).len(), 2);
            f.write_str("and after")
        }
    }
    let scratch = Scratch::new();
    let mut fields = scratch.fields();
    fields.formatted(0, format_args!("{}", Nested(&scratch)));
    fields.int(1, 5);
    let count = fields.finish();
    assert_eq!(
        read(&loaded(&fields, count)),
        [(0, whole("before and after")), (1, FieldValue::Int(5))]
    );
}
