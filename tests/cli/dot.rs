//! `raftlens draw` on DOT files: macros, includes and error positions.

use std::fs;
use std::process::Output;

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;

use crate::program;

fn draw(directory: &std::path::Path, args: &[&str]) -> Output {
    program::command(directory).arg("draw").args(args).output().unwrap()
}

#[test]
fn macros_are_expanded_and_errors_name_their_line() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    fs::create_dir(path.join("styles")).unwrap();
    fs::write(
        path.join("styles/styles.h"),
        "#define field(n, t) <n> n: t\\l\nnode [shape=record]\n",
    )
    .unwrap();
    let chart = "#include \"styles.h\"\ndigraph log {\nINCLUDED\n  rankdir=LR\n  subgraph cluster_log { \
        label=\"日志\"; records [label=\"FileRecords|\n    field(file, File)|\n    field(start, int)\"] }\n  \
        records:start -> {a b}\n}\n";
    // An include is only valid where a statement is.
    let chart =
        chart.replace("#include \"styles.h\"\n", "").replace("INCLUDED", "#include \"styles.h\"");
    fs::write(path.join("log.dot"), &chart).unwrap();
    let output = draw(path, &["log.dot", "-f", "layout-json"]);
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success());
    assert!(error.contains("log.dot: line 2") && error.contains("-I"), "{error}");
    let output = draw(path, &["log.dot", "-I", "styles", "-f", "layout-json"]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let json: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let count = |key: &str| json[key].as_array().unwrap().len();
    assert_eq!((count("nodes"), count("clusters"), count("edges")), (3, 1, 2));
    assert_eq!(json["rankdir"], "LR");
    let output = draw(path, &["log.dot", "-I", "styles", "-f", "svg"]);
    let svg = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(svg.contains(">start: int<") && svg.contains("日志"), "{svg}");
    fs::write(path.join("bad.dot"), "digraph {\n  a -> b\n  a -> \n}\n").unwrap();
    let output = draw(path, &["bad.dot"]);
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    expect!["raftlens: bad.dot: line 4, column 1: expected a node name or a subgraph, found `}`"]
        .assert_eq(error.trim_end());
    let output = draw(path, &["log.dot", "--root", "x"]);
    assert_eq!(output.status.code(), Some(2));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn previous_layout_keeps_node_order_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    fs::write(path.join("old.dot"), "digraph { rankdir=LR; a -> {d c b} }").unwrap();
    fs::write(path.join("new.dot"), "digraph { rankdir=LR; a -> {b c d e} }").unwrap();
    fs::write(path.join("prose.json"), "hello").unwrap();
    fs::write(path.join("other.json"), "{\"spans\": []}").unwrap();
    fs::write(path.join("else.json"), r#"{"rankdir":"LR","nodes":[{"id":"z","x":1,"y":1}]}"#)
        .unwrap();
    let order = |args: &[&str]| {
        let output = draw(path, args);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let json: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let across = |name: &str| {
            let nodes = json["nodes"].as_array().unwrap();
            nodes.iter().find(|node| node["name"] == name).unwrap()["y"].as_f64().unwrap()
        };
        across("b") < across("d")
    };
    let as_json = ["-f", "layout-json"];
    assert_eq!(
        draw(path, &["old.dot", "-f", "layout-json", "-o", "old.json"]).status.code(),
        Some(0)
    );
    assert!(order(&[&["new.dot"], &as_json[..]].concat()));
    assert!(!order(&[&["new.dot", "--previous", "old.json"], &as_json[..]].concat()));
    let wide = draw(path, &["new.dot", "--aspect", "16:9", "--previous", "else.json", "-f", "svg"]);
    assert!(wide.status.success());
    expect!["raftlens: else.json: the previous layout has no node in common with this chart"]
        .assert_eq(&lines_with(&program::stderr(&wide), "else.json"));
    // (arguments, exit code, what the message must say)
    let rows: [(&[&str], i32, &str); 8] = [
        (&["--previous", "prose.json"], 1, "prose.json"),
        (&["--previous", "prose.json"], 1, "line 1"),
        (&["--previous", "other.json"], 1, "rankdir"),
        (&["--previous", "missing.json"], 1, "missing.json"),
        (&["--previous", "old.json", "-f", "dot"], 2, "--previous"),
        (&["--aspect", "2", "--layout", "dot"], 2, "--aspect"),
        (&["--aspect", "0:1"], 2, "16:9"),
        (&["--aspect", "wide"], 2, "16:9"),
    ];
    for (args, code, says) in rows {
        let output = draw(path, &[&["new.dot"], args].concat());
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(code), "{args:?}: {error}");
        assert!(error.contains(says) && output.stdout.is_empty(), "{args:?}: {error}");
    }
}

#[test]
fn ignored_statements_are_reported_and_head_and_tail_labels_are_placed() {
    let directory = tempfile::tempdir().unwrap();
    let chart = r#"digraph {
        rankdir=LR; ranksap=1
        subgraph cluster_dock { rankdir=TB; crane; ship [xlabel="moored"] }
        truck [shape=record, label="<cab> cab|load: Vec<Crate>"]
        truck:hitch -> crane [lhead=cluster_dock]
        truck:cab:e -> ship:n [lhead=cluster_pier, code=x]
        yard -> depot [taillabel="one", label="fills", headlabel="many"]
    }"#;
    fs::write(directory.path().join("port.dot"), chart).unwrap();
    let output = draw(directory.path(), &["port.dot"]);
    let printed = String::from_utf8_lossy(&output.stderr);

    expect![[r#"
        raftlens: port.dot: unknown attribute "ranksap" is ignored; did you mean ranksep?
        raftlens: port.dot: rankdir="TB" in "cluster_dock" is ignored, as in Graphviz: only the whole graph has a direction; {rank=same; a; b} puts nodes side by side
        raftlens: port.dot: node "truck" has no port "hitch"; the edge attaches to the whole node
        raftlens: port.dot: lhead="cluster_dock" is ignored: it needs compound=true on the graph
        raftlens: port.dot: lhead="cluster_pier" is ignored: there is no such cluster
    "#]].assert_eq(&printed);
    let svg = String::from_utf8_lossy(&output.stdout);
    assert!(svg.contains(">moored<") && svg.contains("Vec&lt;Crate&gt;<"), "{svg}");
    let x = |text: &str| -> f64 {
        let line = svg.lines().find(|line| line.contains(&format!(">{text}</text>"))).unwrap();
        line.split_once(" x=\"").unwrap().1.split('"').next().unwrap().parse().unwrap()
    };
    let order = ["yard", "one", "fills", "many", "depot"].map(x);
    assert!(order.windows(2).all(|pair| pair[0] + 12.0 < pair[1]), "{order:?}");
}
