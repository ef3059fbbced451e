//! Saved and concatenated files: encodings, unrelated lines, other signals and duplicates.

use std::collections::BTreeSet;

use expect_test::expect;
use raftlens_formats::internal::format::{Notice, read_with_notices};
use raftlens_formats::{ReadOptions, read};

use super::check;
use super::samples::{CPP, NODE, PYTHON, REQUEST, ZIPKIN, jaeger};

const LOGS: &str = r#"{"resourceLogs":[{"resource":{},"scopeLogs":[{"logRecords":[{"body":{"stringValue":"hi"}}]}]}]}"#;
const METRICS: &str =
    r#"{"resourceMetrics":[{"resource":{},"scopeMetrics":[{"metrics":[{"name":"requests"}]}]}]}"#;

/// The names that fields have in protobuf.
fn snake_case(text: &str) -> String {
    text.chars().fold(String::new(), |mut text, letter| {
        if letter.is_ascii_uppercase() && text.ends_with(|before: char| before.is_ascii_lowercase())
        {
            text.push('_');
            text.push(letter.to_ascii_lowercase());
        } else {
            text.push(letter);
        }
        text
    })
}

#[test]
fn collector_files_may_contain_other_signals() {
    let group = REQUEST.strip_prefix("{\"resourceSpans\":[").unwrap().strip_suffix("]}").unwrap();
    let in_text = serde_json::to_string(&format!("{REQUEST}\n")).unwrap();
    for (name, text) in [
        ("logs first", format!("{LOGS}\n{METRICS}\n{REQUEST}\n")),
        ("spans first", format!("{REQUEST}\n{LOGS}\n{METRICS}")),
        ("a group by itself", group.to_owned()),
        ("groups on lines", format!("{group}\n")),
        ("names of protobuf", snake_case(REQUEST)),
        (
            "a logger's lines",
            format!("Sep 21, 2026 2:13:20 PM io.opentelemetry.Writer write\nINFO: {group}\n"),
        ),
        (
            "docker compose",
            format!("collector-1  | 2026-09-21T14:13:20Z info ready\ncollector-1  | {REQUEST}\n"),
        ),
        (
            "docker's own log",
            format!(
                "{{\"log\":{in_text},\"stream\":\"stdout\",\"time\":\"2026-09-21T14:13:20Z\"}}\n"
            ),
        ),
        (
            "a reply with its headers",
            format!("HTTP/1.1 200 OK\r\ncontent-type: application/json\r\n\r\n{REQUEST}"),
        ),
        ("followed by a prompt", format!("{REQUEST}\nuser@host:~$ \n")),
        ("a piece of a list", format!("{REQUEST},\n")),
    ] {
        check(name, text.as_bytes());
    }
}

#[test]
fn encodings_and_line_ends_change_nothing() {
    let mut errors = BTreeSet::new();
    let indented = REQUEST.replace(",\"", ",\n  \"");
    for (form, text) in [
        ("OTLP lines", REQUEST.to_owned()),
        ("OTLP", indented),
        ("Python", PYTHON.to_owned()),
        ("Node.js", NODE.to_owned()),
        ("Jaeger", jaeger("4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7")),
        ("Zipkin", ZIPKIN.to_owned()),
    ] {
        let windows = text.replace('\n', "\r\n");
        let low_first =
            |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
        for (save, bytes) in [
            ("as it is", text.clone().into_bytes()),
            ("Windows line ends", windows.clone().into_bytes()),
            ("a byte-order mark", format!("\u{feff}{text}").into_bytes()),
            ("blank lines", format!("\n\n  {text}\n\n\n").into_bytes()),
            ("PowerShell", low_first(&format!("\u{feff}{windows}\r\n"))),
            (
                "UTF-16, high first",
                format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_be_bytes).collect(),
            ),
        ] {
            check(&format!("{form}, {save}"), &bytes);
        }

        errors.insert(read(&low_first(&text)[..]).unwrap_err().to_string());
    }

    // Without a byte order mark, every form has the same error.
    expect!["UTF-16 without a byte order mark is not read; save it as UTF-8"]
        .assert_eq(&Vec::from_iter(errors).join("\n"));
}

#[test]
fn invalid_utf8_is_reported() {
    // As Windows-1252 has them.
    let saved = |text: &str| {
        let text = text.replace("GET /cart", "GET /caf\u{e9}");
        text.chars().map(|letter| letter as u8).collect::<Vec<u8>>()
    };
    for text in [REQUEST, ZIPKIN, &jaeger("0a", "0b"), PYTHON, CPP, NODE] {
        let (report, notices) = read_with_notices(&saved(text)[..], ReadOptions::default());
        assert_eq!(&*report.traces.spans[0].name, "GET /caf\u{fffd}");
        assert!(matches!(notices[..], [Notice::NotUtf8 { member: None }]), "{notices:?}");
    }
}

#[test]
fn a_control_character_does_not_make_a_file_binary() {
    let log = format!(
        "server listens on :8080, and rings the bell at the end of all that it does\u{7}\n{PYTHON}"
    );
    check("a bell", log.as_bytes());
    check("C++ from a web page", CPP.replace(": no stock", ":\u{a0}no stock").as_bytes());
}

#[test]
fn an_invalid_span_does_not_affect_others() {
    let bad =
        REQUEST.replace("4bf92f3577b34da6a3ce929d0e0e4736", "").replace("00f067aa0ba902b7", "");
    let text = format!("{REQUEST}\n{bad}\n{}\n", REQUEST.replace("b902b7", "b902b8"));
    let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
    assert!(report.error.is_none());
    assert_eq!(notices[0], Notice::WithoutId(1));
    expect!["skipped 1 span without an id"].assert_eq(&notices[0].to_string());
}

#[test]
fn retried_exports_are_deduplicated() {
    let text = format!("{REQUEST}\n{REQUEST}\n");
    let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
    assert_eq!((report.traces.spans.len(), notices), (1, vec![Notice::SentAgain(1)]));
    // The fixture has no parent, and that is its only defect.
    assert_eq!(format!("{:?}", report.warnings), "[WithoutParent(1)]");
}
