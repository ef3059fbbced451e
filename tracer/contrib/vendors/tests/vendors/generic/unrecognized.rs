//! Unrecognized fields are reported, not guessed or dropped silently.

use raftlens_formats::ReadOptions;
use raftlens_formats::internal::format::{Notice, read_with_notices};

use super::custom_formats::outline;

fn notices(text: &str) -> Vec<Notice> {
    read_with_notices(text.as_bytes(), ReadOptions::default()).1
}

/// `buy`, and within its time `pay` with these fields.
fn pay_with(fields: &str) -> String {
    format!(
        r#"{{"trace_id":"a","span_id":"aaaa0001","name":"buy","start":1790000000000,"duration_ms":9}}
        {{"trace_id":"a","span_id":"aaaa0002","name":"pay","start":1790000000002,"duration_ms":5,{fields}}}"#
    )
}

fn child_with(fields: &str) -> String {
    pay_with(&format!(r#""parent_id":"aaaa0001",{fields}"#))
}

fn ignored_field(field: &str, meaning: &'static str) -> Notice {
    Notice::FieldPassedOver { spans: 1, field: field.to_owned(), meaning }
}

#[test]
fn error_like_fields_are_reported_at_any_depth() {
    for (fields, name) in [
        (r#""verdict":"FAILED""#, "verdict"),
        (r#""did_panic":true"#, "did_panic"),
        (r#""reply":{"body":{"ok":false}}"#, "reply.body.ok"),
        (r#""notes":[{"lvl":"info"},{"lvl":"error"}]"#, "notes.lvl"),
        (r#""tags":[{"key":"db.failure_kind","value":"lock"}]"#, "db.failure_kind"),
        (r#""status":-1"#, "status: -1"),
    ] {
        let text = child_with(fields);
        assert_eq!(outline(&text)[1], "/pay 2+5 <buy", "{fields}");
        assert_eq!(notices(&text), [ignored_field(name, "a failure")], "{fields}");
    }
    for fields in [
        r#""max_failures":3,"fail_fast":true,"default_port":80,"error_rate":0.1,"did_panic":false"#,
        r#""input":{"error":"why does this fail?"},"output":{"rows":{"level":"error"}}"#,
        r#""status":"ok","verdict":"FAILED""#,
    ] {
        assert_eq!(notices(&child_with(fields)), [], "{fields}");
    }
}

#[test]
fn a_numeric_status_guess_is_reported() {
    for (number, span, meaning) in
        [(1, "/pay 2+5 <buy", "success"), (2, "/pay 2+5 <buy !", "a failure")]
    {
        let text = child_with(&format!(r#""status":{number}"#));
        assert_eq!(outline(&text)[1], span);
        let field = format!("status: {number}");
        assert_eq!(notices(&text), [Notice::FieldTaken { spans: 1, field, meaning }]);
    }
}

#[test]
fn a_field_with_the_id_of_another_span_is_reported() {
    for (fields, name) in
        [(r#""up":"aaaa0001""#, "up"), (r#""lineage":{"above":["aaaa0001"]}"#, "lineage.above")]
    {
        let notice_text = notices(&pay_with(fields));
        assert_eq!(
            notice_text,
            [Notice::WithoutCallers(1), ignored_field(name, "a parent reference")]
        );
    }
    assert_eq!(notices(&pay_with(r#""up":"bbbb0001""#)), [Notice::WithoutCallers(1)]);
    assert_eq!(notices(&child_with(r#""up":"aaaa0001""#)), []);
}

#[test]
fn skipped_timed_objects_are_reported() {
    let timed = r#"{"label":"dial","clock_began_start":1790000000003,"wall_dur":1.5}"#;
    let inside = child_with(&format!(r#""work":{{"first":{timed}}}"#));
    assert_eq!(notices(&inside), [ignored_field("work.first", "a list of child spans")]);
    let spans = child_with(r#""kind":"client""#).replace('\n', ",");
    let beside = format!(r#"{{"spans":[{spans}],"others":[{timed},{timed}]}}"#);
    assert_eq!((outline(&beside).len(), notices(&beside)), (2, vec![Notice::TimesLeftOut(2)]));
}
