//! `raftlens draw`: binary formats, scale, heat maps and argument validation.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use crate::program;

/// One service that calls another one, as Zipkin v2.
const TRACE: &str = r#"[
  {"traceId":"1","id":"1","name":"order","timestamp":1000,"duration":900,
   "localEndpoint":{"serviceName":"shop"}},
  {"traceId":"1","id":"2","parentId":"1","name":"charge","timestamp":1100,"duration":700,
   "localEndpoint":{"serviceName":"bank"}}]"#;

fn draw(directory: &Path, args: &[&str]) -> Output {
    program::command(directory).arg("draw").args(args).output().unwrap()
}

/// A directory with a trace and a chart.
fn inputs() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("trace.json"), TRACE).unwrap();
    fs::write(directory.path().join("chart.dot"), "digraph { a -> b }").unwrap();
    directory
}

fn run_ok(output: Output) -> Vec<u8> {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

/// Width of a PNG, from its header.
fn width(png: &[u8]) -> u32 {
    assert!(png.starts_with(b"\x89PNG\r\n\x1a\n"), "this is no PNG");
    u32::from_be_bytes(png[16..20].try_into().unwrap())
}

#[test]
#[ignore = "medium: slow without optimization"]
fn png_and_pdf_are_drawn_from_traces_and_charts_medium_test() {
    let directory = inputs();
    for input in ["trace.json", "chart.dot"] {
        let png = run_ok(draw(directory.path(), &[input, "-f", "png"]));
        let large = run_ok(draw(directory.path(), &[input, "-f", "png", "--scale", "4"]));
        assert!(width(&large).abs_diff(2 * width(&png)) <= 2, "twice the scale that is usual");
        run_ok(draw(directory.path(), &[input, "-o", "chart.pdf"]));
        assert!(fs::read(directory.path().join("chart.pdf")).unwrap().starts_with(b"%PDF-"));
        run_ok(draw(directory.path(), &[input, "-o", "chart.png"]));
        assert_eq!(fs::read(directory.path().join("chart.png")).unwrap(), png);
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn heat_is_in_the_colours_and_in_the_legend_medium_test() {
    let directory = inputs();
    let plain = run_ok(draw(directory.path(), &["trace.json", "--heat", "none"]));
    assert!(!String::from_utf8(plain).unwrap().contains(" heat"));
    let by_default = run_ok(draw(directory.path(), &["trace.json"]));
    assert_eq!(by_default, run_ok(draw(directory.path(), &["trace.json", "--heat", "none"])));
    for measure in ["count", "p50", "p99", "share"] {
        let svg = run_ok(draw(directory.path(), &["trace.json", "-f", "svg", "--heat", measure]));
        let svg = String::from_utf8(svg).unwrap();
        assert!(svg.contains("class=\"box function heat"), "{measure}: {svg}");
        assert!(svg.contains("class=\"heat0\""), "{measure}: no scale in the legend: {svg}");
    }
}

#[test]
fn svg_has_the_search_script_unless_disabled() {
    let directory = inputs();
    let text = |args: &[&str]| String::from_utf8(run_ok(draw(directory.path(), args))).unwrap();
    let svg = text(&["trace.json"]);
    let plain = text(&["trace.json", "--no-script"]);
    assert!(svg.contains("<script>") && !plain.contains("<script"), "{plain}");
    assert_eq!(svg.split(" <script>").next(), plain.split("</svg>").next());
}

#[test]
#[ignore = "medium: slow without optimization"]
fn direction_accepts_graphviz_and_d2_names_medium_test() {
    let directory = inputs();
    let text = |args: &[&str]| String::from_utf8(run_ok(draw(directory.path(), args))).unwrap();
    for (word, same) in [("down", "TB"), ("RIGHT", "lr"), ("left", "RL"), ("up", "BT")] {
        for input in ["trace.json", "chart.dot"] {
            let svg = text(&[input, "--direction", word]);
            assert_eq!(svg, text(&[input, "--direction", same]), "{input} {word}");
            let way = if word == "RIGHT" { "LR" } else { same };
            let dot = text(&[input, "--direction", word, "-f", "dot"]).replace('"', "");
            assert!(dot.contains(&format!("rankdir={way}")), "{dot}");
            let mmd = text(&[input, "--direction", word, "-f", "mmd"]);
            assert!(mmd.contains(&format!("flowchart {way}")), "{mmd}");
        }
    }
}

#[test]
fn an_editor_link_has_the_absolute_path_of_a_relative_source() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().canonicalize().unwrap().join("lib.rs");
    fs::write(&file, "fn order() { charge() }\nfn charge() {}\n").unwrap();

    let args = ["--source", ".", "--root", "order", "--source-url", "vscode://file{file}:{line}"];
    let svg = String::from_utf8(run_ok(draw(directory.path(), &args))).unwrap();
    assert!(svg.contains(&format!("href=\"vscode://file{}:2\"", file.display())), "{svg}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn invalid_options_are_rejected_with_a_reason_medium_test() {
    let directory = inputs();
    let rows: [(&[&str], &str); 6] = [
        (&["trace.json", "-f", "svg", "--scale", "2"], "PNG and PDF"),
        (&["trace.json", "-f", "png", "--scale", "0"], "0.1 to 100"),
        (&["trace.json", "-f", "png", "--scale", "NaN"], "0.1 to 100"),
        (&["trace.json", "--heat", "warm"], "p99"),
        (&["chart.dot", "--heat", "count"], "--heat"),
        (&["chart.dot", "--chart", "inspect"], "--chart"),
    ];
    for (args, says) in rows {
        let output = draw(directory.path(), args);
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(2), "{args:?}: {error}");
        assert!(error.contains(says) && output.stdout.is_empty(), "{args:?}: {error}");
    }
}

/// `script` of util-linux gives the command a terminal of its own.
#[cfg(target_os = "linux")]
#[test]
#[allow(clippy::print_stderr, reason = "says what it skips")]
fn binary_output_is_not_written_to_a_terminal() {
    let directory = inputs();
    let ours = env!("CARGO_BIN_EXE_raftlens");
    for format in ["png", "pdf"] {
        let line = format!("'{ours}' draw trace.json -f {format}; echo code $?");
        let mut command = Command::new("script");
        command.current_dir(directory.path()).args(["-q", "-c", &line, "/dev/null"]);
        let Ok(output) = command.output() else {
            eprintln!("SKIPPED: there is no `script` to make a terminal with");
            return;
        };
        let shown = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(shown.contains("-o") && shown.contains("code 2"), "{format}: {shown}");
        assert!(!shown.contains("PNG\r\n") && !shown.contains("%PDF"), "{format}: {shown}");
    }
}

#[cfg(target_os = "linux")]
#[test]
#[allow(clippy::print_stderr, reason = "says what it skips")]
fn the_control_characters_of_a_script_do_not_reach_a_terminal() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("a.sim"), "world\n# \x1b]0;title\x07\n").unwrap();

    let line = format!("'{}' sim --script a.sim -o run", env!("CARGO_BIN_EXE_raftlens"));
    let mut command = Command::new("script");
    command.current_dir(directory.path()).args(["-q", "-c", &line, "/dev/null"]);
    let Ok(output) = command.output() else {
        eprintln!("SKIPPED: there is no `script` to make a terminal with");
        return;
    };
    let shown = String::from_utf8_lossy(&output.stdout);
    assert!(shown.contains("\\u{1b}]0;title") && !shown.contains("\x1b]0;"), "{shown}");
}

/// Returns a Zipkin v2 trace whose root calls `calls` operations once each, slowest first.
fn many_calls(trace: u64, root: &str, names: impl Iterator<Item = String>) -> Vec<String> {
    let span = |id: usize, parent: &str, name: &str, (at, micros): (u64, u64), more: &str| {
        format!(
            r#"{{"traceId":"{trace:x}","id":"{id:x}",{parent}"name":"{name}","timestamp":{at},
            "duration":{micros},"localEndpoint":{{"serviceName":"shop"}}{more}}}"#
        )
    };
    let mut spans = vec![span(1, "", root, (1_000, 9_000_000), "")];
    for (at, name) in names.enumerate() {
        let micros = 1_000_000 / (at as u64 + 1);
        let failed = if at == 1 { r#","tags":{"error":"true"}"# } else { "" };
        let time = (1_000 + at as u64, micros);
        spans.push(span(at + 2, r#""parentId":"1","#, &name, time, failed));
    }
    spans
}

fn node_count(svg: &str) -> usize {
    svg.matches("class=\"box ").count()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_trace_with_thousands_of_operations_fits_a_screen_long_test() {
    let directory = tempfile::tempdir().unwrap();
    let letters = |at: usize| {
        let letter = |power: u32| char::from(b'a' + (at / 26_usize.pow(power) % 26) as u8);
        (0..4).map(letter).collect::<String>()
    };
    let spans = many_calls(1, "GET /", (0..10_000).map(letters));
    let path = directory.path().join("trace.json");
    fs::write(&path, format!("[{}]", spans.join(","))).unwrap();
    let output = draw(directory.path(), &["trace.json", "-o", "chart.svg"]);
    let printed = String::from_utf8(output.stderr.clone()).unwrap();
    run_ok(output);
    assert!(printed.contains("left out 99") && printed.contains("--outline"), "{printed}");
    let svg = fs::read_to_string(directory.path().join("chart.svg")).unwrap();
    assert!((10..=40).contains(&node_count(&svg)), "{} boxes", node_count(&svg));
    assert!(svg.contains("box function fold") && svg.contains("100% failed"), "{svg}");

    let more = run_ok(draw(directory.path(), &["trace.json", "-f", "svg", "--max-nodes", "90"]));
    assert!((60..=90).contains(&node_count(&String::from_utf8(more).unwrap())));
    let wrong = draw(directory.path(), &["trace.json", "-f", "svg", "--expand", "no such thing"]);
    assert_eq!(wrong.status.code(), Some(2));
}

#[test]
fn names_that_differ_only_in_ids_share_a_node() {
    let directory = tempfile::tempdir().unwrap();
    let names = (0..3_000).map(|id| format!("GET /product/{id}"));
    let spans = many_calls(1, "GET /", names);
    fs::write(directory.path().join("trace.json"), format!("[{}]", spans.join(","))).unwrap();
    let svg =
        String::from_utf8(run_ok(draw(directory.path(), &["trace.json", "-f", "svg"]))).unwrap();
    assert_eq!(node_count(&svg), 2, "{svg}");
    assert!(svg.contains(">GET /product/*<"), "{svg}");
}

#[test]
fn each_root_operation_gets_a_chart() {
    let directory = tempfile::tempdir().unwrap();
    let mut spans = Vec::new();
    for (trace, root) in [(1, "GET /cart"), (2, "POST /order"), (3, "POST /order")] {
        spans.extend(many_calls(trace, root, ["a", "b"].map(str::to_owned).into_iter()));
    }
    fs::write(directory.path().join("trace.json"), format!("[{}]", spans.join(","))).unwrap();
    run_ok(draw(directory.path(), &["trace.json", "-o", "charts/"]));
    for (name, title) in [("GET_cart", "1 request "), ("POST_order", "2 requests<")] {
        let svg = fs::read_to_string(directory.path().join(format!("charts/{name}.svg"))).unwrap();
        assert!(svg.contains(title) && node_count(&svg) == 3, "{svg}");
    }
    // A small graph is drawn whole, and each root has its own callees.
    let svg =
        String::from_utf8(run_ok(draw(directory.path(), &["trace.json", "-f", "svg"]))).unwrap();
    assert_eq!(node_count(&svg), 6);
}
