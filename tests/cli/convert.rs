//! `raftlens convert`: output, messages and errors.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Output};

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use raftlens_tracer::format::{Format, read};
use raftlens_tracer::model::TraceSet;
use serde_json::Value as Json;

use crate::program;

/// Two spans of one trace: a link with an attribute, a nested value, nanoseconds.
const TRACE: &str = r#"{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"kv"}}]},"scopeSpans":[{"spans":[
{"traceId":"000000000000000000000000000000aa","spanId":"0000000000000001","name":"read","startTimeUnixNano":"1790000000000000001","endTimeUnixNano":"1790000000000009001",
"links":[{"traceId":"000000000000000000000000000000aa","spanId":"0000000000000002","attributes":[{"key":"link.kind","value":{"stringValue":"batch"}}]}]},
{"traceId":"000000000000000000000000000000aa","spanId":"0000000000000002","name":"round","startTimeUnixNano":"1790000000000002000","endTimeUnixNano":"1790000000000003000",
"attributes":[{"key":"peers","value":{"arrayValue":{"values":[{"intValue":"1"},{"intValue":"2"}]}}}]}]}]}]}
"#;

fn convert(directory: &Path, args: &[&str]) -> Output {
    program::command(directory).arg("convert").args(args).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn directory() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("in.json"), TRACE).unwrap();
    directory
}

fn traces(path: &Path) -> TraceSet {
    read(&fs::read(path).unwrap()[..]).unwrap().traces
}

#[test]
fn the_extension_selects_the_format_and_traces_round_trip() {
    let directory = directory();
    let whole = read(TRACE.as_bytes()).unwrap().traces;
    for (name, format) in [
        ("a.otlp.jsonl", Format::OtlpJsonLines),
        ("b.otlp.json", Format::OtlpJson),
        ("c.jaeger.json", Format::JaegerJson),
        ("d.chrome.json", Format::ChromeJson),
    ] {
        let output = convert(directory.path(), &["in.json", "-o", name]);
        assert_eq!(output.status.code(), Some(0), "{name}: {}", text(&output.stderr));
        assert!(output.stdout.is_empty());
        let path = directory.path().join(name);
        assert_eq!(traces(&path), whole, "{name}");
        let mut expected = Vec::new();
        raftlens_tracer::format::write(&whole, &mut expected, format).unwrap();
        assert!(fs::read(&path).unwrap() == expected, "{name}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn every_format_gives_the_same_chart_medium_test() {
    let directory = directory();
    let draw = |name: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
        command.args(["draw", name, "--title", "t"]).current_dir(directory.path());
        let output = command.output().unwrap();
        assert!(output.status.success(), "{name}: {}", text(&output.stderr));
        text(&output.stdout)
    };
    let chart = draw("in.json");
    assert!(chart.contains("<svg"));
    for name in ["a.otlp.jsonl", "b.jaeger.json", "c.chrome.json"] {
        assert!(convert(directory.path(), &["in.json", "-o", name]).status.success());
        assert!(draw(name) == chart, "{name}");
    }
}

#[test]
fn standard_input_and_output_take_any_format() {
    let directory = directory();
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
    let input = File::open(directory.path().join("in.json")).unwrap();
    let output = command.args(["convert", "-", "-f", "chrome"]).stdin(input).output().unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    let report = read(&output.stdout[..]).unwrap();
    assert_eq!(report.format, Some(Format::ChromeJson));
    assert_eq!(report.traces, read(TRACE.as_bytes()).unwrap().traces);

    let output = convert(directory.path(), &["in.json"]);
    assert_eq!(read(&output.stdout[..]).unwrap().format, Some(Format::OtlpJsonLines));
}

#[test]
fn zipkin_becomes_jaeger() {
    let directory = directory();
    let zipkin =
        r#"[{"traceId":"1","id":"2","name":"get","timestamp":5,"duration":1,"tags":{"a":"b"}}]"#;
    fs::write(directory.path().join("zipkin.json"), zipkin).unwrap();
    let output = convert(directory.path(), &["zipkin.json", "-f", "jaeger", "-o", "out"]);
    assert!(output.status.success(), "{}", text(&output.stderr));
    let span = traces(&directory.path().join("out")).spans.remove(0);
    assert_eq!((&*span.name, span.start_ns, span.text("a")), ("get", 5_000, Some("b")));
}

#[test]
fn conversion_losses_are_reported() {
    let directory = directory();
    let output = convert(directory.path(), &["in.json", "-o", "out.jaeger.json", "--json", "-v"]);
    let printed = text(&output.stderr);
    let losses = "kept in tags that only raftlens reads: 2 timestamps with nanosecond precision, \
                  1 link with attributes or flags, 1 attribute that is a list or map";
    assert!(printed.contains(losses), "{printed}");
    let summary: Json = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((&summary["from"], &summary["to"]), (&"otlp-json".into(), &"jaeger".into()));
    assert_eq!((&summary["traces"], &summary["spans"]), (&1.into(), &2.into()));
    assert_eq!(summary["lost"], Json::Array(Vec::new()));
    assert_eq!(summary["own_tags"][0]["count"], 2);
    assert_eq!(summary["damage"], Json::Null);
    let output = convert(directory.path(), &["in.json", "-o", "out.otlp.json"]);
    assert_eq!(text(&output.stderr), "", "a lossless conversion is silent");
}

#[test]
fn a_damaged_file_of_a_directory_is_an_error_without_partial() {
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packer.write_all(TRACE.as_bytes()).unwrap();
    let packed = packer.finish().unwrap();

    for damaged in [&TRACE.as_bytes()[..TRACE.len() - 40], &packed[..12], b"PK\x03\x04 and no more"]
    {
        let directory = directory();
        fs::write(directory.path().join("damaged"), damaged).unwrap();

        let refused = convert(directory.path(), &["."]);
        assert_eq!((refused.status.code(), &refused.stdout[..]), (Some(1), &b""[..]));
        assert!(text(&refused.stderr).contains("damaged"), "{}", text(&refused.stderr));

        let partial = convert(directory.path(), &[".", "--partial"]);
        assert_eq!(read(&partial.stdout[..]).unwrap().traces.spans.len(), 2);
    }
}

#[test]
fn a_corrupt_file_is_rejected_or_read_partially() {
    let directory = directory();
    let cut = &TRACE[..TRACE.len() - 100];
    fs::write(directory.path().join("cut.json"), cut).unwrap();
    let output = convert(directory.path(), &["cut.json", "-o", "out.otlp.json"]);
    let printed = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{printed}");
    assert!(
        printed.contains("cut.json") && printed.contains(&format!("byte {}", cut.len())),
        "{printed}"
    );
    assert!(!directory.path().join("out.otlp.json").exists());

    let output =
        convert(directory.path(), &["cut.json", "-o", "out.otlp.json", "--partial", "--json"]);
    let printed = text(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{printed}");
    expect!["raftlens: cut.json: recovered 1 span; the rest is lost"]
        .assert_eq(&lines_with(&printed, "recovered"));
    assert_eq!(traces(&directory.path().join("out.otlp.json")).spans.len(), 1);
    let summary: Json = serde_json::from_slice(&output.stdout).unwrap();
    assert!(summary["damage"].as_str().unwrap().contains("ends at byte"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn invalid_arguments_are_rejected_and_leave_no_files_medium_test() {
    let directory = directory();
    fs::write(directory.path().join("prose.txt"), "hello\n").unwrap();
    // (arguments, exit code, what the message must say)
    let rows: [(&[&str], i32, &[&str]); 9] = [
        (&["in.json", "-o", "out.json"], 2, &["out.json", ".jaeger.json", "-f"]),
        (&["in.json", "-o", "out.xyz"], 2, &["out.xyz"]),
        (&["in.json", "-o", "out", "-f", "svg"], 2, &["svg", "otlp-jsonl"]),
        (&["in.json", "-o", "out", "-f", "zipkin"], 2, &["Zipkin", "not written"]),
        (&["in.json", "--json"], 2, &["--json", "-o"]),
        (&[], 2, &["INPUT"]),
        (&["missing.json", "-o", "out.jsonl"], 1, &["missing.json"]),
        (&["prose.txt", "-o", "out.jsonl"], 1, &["prose.txt", "hello"]),
        (&["prose.txt", "-o", "out.jsonl", "--partial"], 1, &["prose.txt", "hello"]),
    ];
    for (args, code, says) in rows {
        let output = convert(directory.path(), args);
        let message = text(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{args:?}: {message}");
        assert!(says.iter().all(|part| message.contains(part)), "{args:?}: {message}");
        assert!(output.stdout.is_empty(), "{args:?}");
    }
    let mut names: Vec<_> =
        directory.path().read_dir().unwrap().map(|entry| entry.unwrap().file_name()).collect();
    names.sort();
    assert_eq!(names, ["in.json", "prose.txt"]);
    let output = convert(directory.path(), &["in.json", "-o", "no/such/directory.jsonl"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(text(&output.stderr).contains("no/such/directory.jsonl"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn generic_spans_in_a_directory_are_used_only_without_other_traces_medium_test() {
    let directory = directory();
    let inner = directory.path().join("run");
    fs::create_dir(&inner).unwrap();
    fs::write(inner.join("report.csv"), "op,took_ms\nget,1\nput,2\nget,3\n").unwrap();
    let spans = || {
        let output = convert(directory.path(), &["run", "-f", "otlp-json", "-o", "-"]);
        (read(&output.stdout[..]).unwrap().traces.spans.len(), text(&output.stderr))
    };
    let (count, printed) = spans();
    assert!(count == 3 && printed.contains("`took_ms` for the duration"), "{count}: {printed}");
    fs::write(inner.join("in.json"), TRACE).unwrap();
    let (count, printed) = spans();
    assert_eq!(count, read(TRACE.as_bytes()).unwrap().traces.spans.len());
    expect!["raftlens: run: skipped 1 file that is not a trace or log"]
        .assert_eq(&lines_with(&printed, "skipped"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn an_inferred_mapping_is_printed_and_can_be_corrected_medium_test() {
    let directory = directory();
    let run = |args: &[&str]| convert(directory.path(), args);
    let save = |name: &str, content: &str| fs::write(directory.path().join(name), content).unwrap();
    save("steps.csv", "op,took_ms\nget,5\nput,7\n");
    let inferred = run(&["steps.csv"]);
    save("saved.toml", &text(&inferred.stderr));
    let same = run(&["steps.csv", "--mapping", "saved.toml"]);
    assert!(same.status.success() && same.stdout == inferred.stdout, "{}", text(&same.stderr));
    assert!(!text(&same.stderr).contains("[[spans]]"));

    save("seconds.toml", &text(&inferred.stderr).replace(r#"unit = "ms""#, r#"unit = "s""#));
    // The other files of the directory have no such rows.
    assert!(run(&[".", "--mapping", "seconds.toml", "-o", "out.otlp.jsonl"]).status.success());
    assert_eq!(
        traces(&directory.path().join("out.otlp.jsonl")).spans[0].duration_ns(),
        5_000_000_000
    );

    save("typo.toml", "[[spans]]\nduraton = 'took_ms'");
    for (args, code, expected) in [
        (["--mapping", "typo.toml"], 2, "--mapping typo.toml: line 2: unknown key `duraton`"),
        (["--mapping", "absent.toml"], 1, "--mapping absent.toml"),
        (["--input-format", "jeager"], 2, "expected one of"),
        (["--input-format", "jaeger"], 1, "Jaeger JSON"),
    ] {
        let output = run(&[&["steps.csv"], &args[..]].concat());
        assert_eq!(output.status.code(), Some(code), "{args:?}");
        assert!(text(&output.stderr).contains(expected), "{}", text(&output.stderr));
    }
}
