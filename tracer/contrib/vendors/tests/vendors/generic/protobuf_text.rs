//! OTLP requests in protobuf text format.

use expect_test::expect;
use raftlens_formats::{FormatError, read, read_partial};
use raftlens_model::{Status, Value};

use super::check;

const PRINTED: &str = r#"resource_spans {
  resource { attributes { key: "service.name" value { string_value: "shop" } } }
  scope_spans {
    scope { name: "views" }
    spans {
      trace_id: "K\371/5w\263M\246\243\316\222\235\016\016G6"
      span_id: "\000\360g\252\013\251\002\267"
      parent_span_id: "S\x99\\?B\xcd\x8a\xd8"
      name: "GET /cart"
      kind: SPAN_KIND_SERVER
      start_time_unix_nano: 1790000000000000000
      end_time_unix_nano: 1790000000005000000
      attributes { key: "who" value { string_value: "J\303\274rgen \"}\"" } }
      attributes { key: "list" value { array_value { values { bool_value: true } values { double_value: -1.5 } } } }
      status { message: "gone" code: STATUS_CODE_ERROR }
    }
  }
}
"#;

#[test]
fn text_format_preserves_all_fields() {
    // As Python prints it, and as Go does.
    for text in [PRINTED.to_owned(), PRINTED.replace(" {", ":{")] {
        let span = check("text", text.as_bytes());
        assert_eq!(span.status, Status::Error("gone".into()));
        assert_eq!(span.text("who"), Some("Jürgen \"}\""));
        let list = Value::from(vec![Value::Bool(true), Value::Double(-1.5)]);
        assert_eq!(span.attribute("list"), Some(&list));
    }
    let two = PRINTED.to_owned() + &PRINTED.replace("\\267", "\\270");
    assert_eq!(read(two.as_bytes()).unwrap().traces.spans.len(), 2);
}

#[test]
fn truncated_or_corrupt_text_yields_its_complete_spans() {
    for end in PRINTED.len() + 20..2 * PRINTED.len() - 2 {
        let report = read_partial(&PRINTED.repeat(2).as_bytes()[..end]);
        assert!(matches!(report.error, Some(FormatError::Cut { .. })), "{end}: {:?}", report.error);
        assert_eq!(report.traces.spans.len(), 1);
    }
    let error = read(format!("{PRINTED}!").as_bytes()).unwrap_err().to_string();
    expect!["the trace is not well-formed at byte 720 (line 19, column 1): in OTLP in protobuf text format, expected the name of a field; 1 spans before it are intact; repair or remove that part"].assert_eq(&error);
}
