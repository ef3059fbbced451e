//! Overlays of reference charts, source and a trace in `raftlens draw`.

use std::fs;
use std::path::Path;
use std::process::Output;

use crate::program;

const CHART: &str = r#"digraph c { label="Two of them";
    a [id="Peer::propose", label="propose", class="function"];
    b [id="Peer::inspect", label="inspect", class="function"];
    c [id="Peer::gone", label="gone", class="function"];
    a -> b [class="call"]; a -> c [class="call"];
}"#;

const SOURCE: &str = "pub struct Peer;
impl Peer {
    pub fn propose(&self) { self.inspect(); }
    fn inspect(&self) {}
}
";

const RUN: &str = r#"{"resourceSpans":[{"scopeSpans":[{"spans":[
{"traceId":"00000000000000000000000000000001","spanId":"0000000000000001","name":"inspect",
 "attributes":[{"key":"code.function.name","value":{"stringValue":"Peer::inspect"}}],
 "startTimeUnixNano":"1000","endTimeUnixNano":"9000"},
{"traceId":"00000000000000000000000000000001","spanId":"0000000000000002",
 "parentSpanId":"0000000000000001","name":"propose",
 "attributes":[{"key":"code.function.name","value":{"stringValue":"Peer::propose"}}],
 "startTimeUnixNano":"2000","endTimeUnixNano":"3000"}]}]}]}"#;

fn draw(arguments: &[&str], directory: &Path) -> Output {
    program::command(directory).arg("draw").args(arguments).output().unwrap()
}

fn directory() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("src")).unwrap();
    for (name, text) in [("c.dot", CHART), ("src/lib.rs", SOURCE), ("run.json", RUN)] {
        fs::write(directory.path().join(name), text).unwrap();
    }
    directory
}

#[test]
fn each_element_shows_which_views_contain_it() {
    let directory = directory();
    let output = draw(
        &["--chart", "c.dot", "--source", "src", "--trace", "run.json", "-o", "views.svg"],
        directory.path(),
    );
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let svg = fs::read_to_string(directory.path().join("views.svg")).unwrap();
    let element = |words: &str| {
        let found = svg.lines().find(|line| line.contains("<g ") && line.contains(words));
        found.unwrap_or_else(|| panic!("{words} is not in\n{svg}")).to_owned()
    };
    let expected = [
        (r#"data-identity="Peer::propose""#, r#"data-seen="documented code run""#, "box function"),
        (r#"data-identity="Peer::gone""#, r#"data-seen="documented""#, "gone"),
        ("call-Peer.propose--Peer.inspect", r#"data-seen="documented code""#, "arrow call"),
        ("call-Peer.inspect--Peer.propose", r#"data-seen="run""#, "undocumented"),
    ];
    for (part, seen, class) in expected {
        let element = element(part);
        assert!(element.contains(seen) && element.contains(class), "{element}");
    }
    assert!(!svg.contains("not executed"), "a call without a span may have run");
    assert!(svg.contains("Two of them") && svg.contains("executed, not documented"));
}

#[test]
fn a_directory_of_charts_is_merged() {
    let directory = directory();
    fs::create_dir(directory.path().join("charts")).unwrap();
    fs::write(directory.path().join("charts/1.dot"), CHART).unwrap();
    let other = r#"digraph { b [id="Peer::inspect"]; d [id="Lease::inspect"]; b -> d }"#;
    fs::write(directory.path().join("charts/2.dot"), other).unwrap();
    let output = draw(&["--chart", "charts", "--source", "src", "-f", "mermaid"], directory.path());
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("title: \"2 charts\""), "{text}");
    assert_eq!(text.matches("-->").count(), 3, "{text}");
}

#[test]
fn conflicting_options_are_rejected() {
    let directory = directory();
    let cases: [(&[&str], &str); 3] = [
        (&["run.json", "--chart", "c.dot", "--source", "src"], "overlay a run with --trace"),
        (&["--chart", "c.dot", "--source", "src", "--root", "a"], "--root: --chart selects"),
        (&["--trace", "run.json"], "--chart"),
    ];
    for (arguments, message) in cases {
        let output = draw(arguments, directory.path());
        let text = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{text}");
        assert!(text.contains(message), "{text}");
    }
}

#[test]
fn a_source_chart_takes_a_trace_without_a_chart_and_warns_in_one_line() {
    let directory = tempfile::tempdir().unwrap();
    let source = "/// Feeds the animals.\npub fn feed(barn: Barn) { barn.open_gate(); hay(); make!(); }\n\
                  fn hay() {}\nunknown!(x);\nother!(y);\n";
    fs::write(directory.path().join("lib.rs"), source).unwrap();
    let spans = r#"[{"traceId":"1","id":"1","name":"feed","timestamp":1000000,"duration":9000},
        {"traceId":"1","id":"2","parentId":"1","name":"hay","timestamp":1001000,"duration":7000}]"#;
    fs::write(directory.path().join("run.json"), spans).unwrap();
    let run = |more: &[&str]| {
        let output = draw(&[&["--source", ".", "-f", "dot"], more].concat(), directory.path());
        [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap())
    };
    let [dot, printed] = run(&["--trace", "run.json"]);
    for expected in ["Feeds the animals.", "Barn::open_gate", "7.00 ms"] {
        assert!(dot.contains(expected), "{expected}: {dot}{printed}");
    }
    assert_eq!(run(&["--root", "feed"])[1].lines().count(), 1);
    assert!(run(&["--root", "feed", "--verbose"])[1].contains("`other!`"));
    let [plain, _] = run(&["--root", "feed", "--all-calls"]);
    assert!(plain.contains("hay") && !plain.contains("open_gate"), "{plain}");
    assert!(run(&["--root", "feed", "--all-calls", "--hide", "hay"])[1].contains("--hide applies"));
}
