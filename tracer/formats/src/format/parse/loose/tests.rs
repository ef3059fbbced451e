//! Tests of the lenient parser on valid and malformed values.

use super::*;
use raftlens_model::find;

fn value(text: &str) -> Value {
    let mut interner = Interner::default();
    LenientParser::new(text.as_bytes(), 0, &mut interner).value().expect(text).expect(text)
}

#[test]
fn debug_output_is_parsed() {
    let text = "<ref *1> Span {\n  a: 'it\\'s' +\n    ' long',\n  'b.c': [ 1, -2.5, [Object] ],\n  d: undefined, // none\n  \
                    e: Map(1) { 'k' => true },\n  f: 12345678901234567890n,\n  g: [Circular *1],\n  \
                    h: 2026-12-18T00:00:00.000Z,\n  i: [Object: null prototype] { j: None },\n  k: ,\n} ";
    let Value::Map(entries) = value(text) else { panic!("an object") };
    let of = |key: &str| find(&entries, key);
    assert_eq!(of("a").and_then(Value::as_str), Some("it's long"));
    assert_eq!(of("b.c"), Some(&vec![Value::Int(1), Value::Double(-2.5)].into()));
    assert_eq!((of("d"), of("g"), of("k")), (None, None, None));
    assert_eq!(of("f").and_then(Value::as_str), Some("12345678901234567890"));
    assert_eq!(of("h").and_then(Value::as_str), Some("2026-12-18T00:00:00.000Z"));
    assert!(matches!(of("e"), Some(Value::Map(entries)) if entries.len() == 1));
    assert!(matches!(of("i"), Some(Value::Map(entries)) if entries.is_empty()));
    assert_eq!(
        value("[1, null, 2] "),
        vec![Value::Int(1), Value::Str("".into()), Value::Int(2)].into()
    );
}

#[test]
fn truncated_and_malformed_values_are_errors() {
    let mut interner = Interner::default();
    let text = b"{ a: [ 'b', { c: \"\\u00e4\" } ] }";
    for end in 1..text.len() {
        let fault = LenientParser::new(&text[..end], 0, &mut interner).value().unwrap_err();
        assert!(fault.is_truncated(), "{end}: {fault:?}");
    }
    for broken in ["{ a b }", "{ a: ) }", &"[".repeat(200)] {
        let fault = LenientParser::new(broken.as_bytes(), 0, &mut interner).value().unwrap_err();
        assert!(!fault.is_truncated(), "{broken}: {fault:?}");
    }
}
