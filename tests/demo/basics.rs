//! `raftlens demo` and `draw`: output files, errors and cleanup.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use raftlens_formats::internal::format;
use raftlens_test_support::http::{Server, response};
use raftlens_test_support::ports::reserved_address;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::Status;

use crate::program;
use crate::shared_run::demo;

/// Returns the command with its own temporary directory.
fn raftlens(temporary: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
    command.env("TMPDIR", temporary).env_remove("OTEL_EXPORTER_OTLP_ENDPOINT");
    command
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn is_empty(folder: &Path) -> bool {
    fs::read_dir(folder).unwrap().next().is_none()
}

const CHARTS: [&str; 6] =
    ["async_snapshot", "router_send", "inspect", "read_local", "read_index", "apply_reads"];

#[test]
fn demo_writes_charts_and_traces_and_cleans_up() {
    let demo = demo();
    assert!(demo.output.status.success(), "{}", text(&demo.output.stderr));
    let out = demo.folder.path().join("out");
    let mut names: Vec<_> = fs::read_dir(&out)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    let files = [
        "index.html",
        "report.html",
        "slow_reads.jaeger.json",
        "traces.jaeger.json",
        "traces.otlp.jsonl",
    ];
    let mut expected = files.map(str::to_owned).to_vec();
    for chart in CHARTS.iter().chain(&["read_path"]) {
        expected.extend([format!("{chart}.dot"), format!("{chart}.svg")]);
    }
    expected.extend(["slow_read.svg", ".raftlens-demo"].map(str::to_owned));
    expected.sort();
    assert_eq!(names, expected);
    let index = fs::read_to_string(out.join("index.html")).unwrap();
    assert!(index.contains("<svg") && !index.contains("<script") && !index.contains("<object"));
    for name in
        names.iter().filter(|name| !["index.html", ".raftlens-demo"].contains(&name.as_str()))
    {
        assert!(index.contains(&format!("=\"{name}\"")), "the start page lacks {name}");
    }

    let diagram = fs::read_to_string(out.join("slow_read.svg")).unwrap();
    assert!(diagram.contains(" finding\"") && diagram.contains(">store "), "{diagram}");
    for stage in ["async_snapshot", "route", "propose", "inspect", "apply_reads"] {
        assert!(diagram.contains(&format!(">{stage}")), "no {stage} in {diagram}");
    }
    assert!(diagram.contains("eartbeat"), "no Raft message in {diagram}");
    let overview = fs::read_to_string(out.join("read_path.svg")).unwrap();
    assert!(CHARTS.iter().all(|chart| overview.contains(&format!("href=\"./{chart}.svg\""))));
    assert!(overview.contains(">quorum wait<") && overview.contains(">engine read<"));

    // The incident comes before the links to other files: its fault, its cause, its map and a read.
    let opening = &index[..index.find("</main>").unwrap()];
    for part in ["took 200 ms longer", "<h2>slow Raft log fsync on store", "in the mailbox wait."] {
        assert!(opening.contains(part), "no {part:?} in {opening}");
    }
    assert!(
        opening.contains("reads waited here") && opening.contains(">apply_reads<"),
        "{opening}"
    );

    // Its read has its cause in the rows for Jaeger, and is in the file to upload.
    assert!(index.contains(">cause: slow disk"), "{index}");
    let command = index.split("raftlens explain ").last().unwrap();
    let id = command.split(' ').nth(1).unwrap();
    assert!(fs::read_to_string(out.join("slow_reads.jaeger.json")).unwrap().contains(id), "{id}");

    // The picture comes first, and the commands need only the demo's directory.
    assert!(opening.find("<svg") < opening.find("<aside>"));
    let commands = index.split("<pre>raftlens ").skip(1).filter_map(|rest| rest.split('<').next());
    let with_files = Vec::from_iter(commands.filter_map(|line| line.split_once(" -o ")));
    assert_eq!(with_files.len(), 2);
    for (line, _) in with_files {
        assert!(
            program::stdout_of_line(&out, &format!("{line} -f svg")).contains("<svg"),
            "{line}"
        );
    }

    // One request is addressed to a store that does not exist.
    let recorded =
        format::read(&fs::read(out.join("traces.otlp.jsonl")).unwrap()[..]).unwrap().traces;
    let mut stores =
        recorded.spans.iter().filter_map(|span| span.attribute("raft.store_id")?.as_int());
    assert_eq!(stores.find(|store| !(1..=3).contains(store)), None);
    assert!(is_empty(&demo.folder.path().join("tmp")), "temporary files are left");

    let table = text(&demo.output.stdout);
    for mode in [
        "lease_local",
        "lease_shared",
        "read_local",
        "read_index",
        "read_index_batched",
        "read_quorum",
        "replica_lease",
        "replica_quorum",
        "refused: epoch",
        "refused: peer_id_mismatch",
    ] {
        assert!(
            table.lines().any(|line| line.trim_start().starts_with(mode)),
            "no row {mode} in\n{table}"
        );
    }
    // These faults dominate their reads even on a busy machine.
    for (fault, cause) in
        [("apply paused on the leader", "apply_lag_leader"), ("cannot commit", "new_leader")]
    {
        assert!(table.lines().any(|line| line.contains(fault) && line.contains(cause)), "{table}");
    }
}

/// Returns the number of calls of each node of a chart, by its identity.
fn calls(svg: &str) -> BTreeMap<String, u64> {
    let document = roxmltree::Document::parse(svg).unwrap();
    let nodes = document.descendants().filter_map(|node| {
        let (identity, calls) = (node.attribute("data-identity")?, node.attribute("data-calls")?);
        Some((identity.to_owned(), calls.parse().unwrap()))
    });
    nodes.collect()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn drawing_the_written_traces_gives_the_same_charts_long_test() {
    let demo = demo();
    let out = demo.folder.path().join("out");
    for chart in CHARTS {
        let [of_view, of_record] = ["traces.jaeger.json", "traces.otlp.jsonl"].map(|traces| {
            let output = raftlens(demo.folder.path())
                .args(["draw", "--chart", chart, "-f", "svg"])
                .arg(out.join(traces))
                .output()
                .unwrap();
            assert!(output.status.success(), "{}", text(&output.stderr));
            text(&output.stdout).to_string()
        });
        assert!(of_view == of_record, "{chart} differs");
        assert!(calls(&of_record).len() > 5, "{chart} has too few nodes");
    }
}

#[test]
fn the_map_counts_the_reads_of_a_stage_and_its_chart_their_calls() {
    let out = demo().folder.path().join("out");
    let of = |chart: &str| calls(&fs::read_to_string(out.join(chart)).unwrap());

    let spans = fs::read(out.join("traces.otlp.jsonl")).unwrap();
    let spans = format::read(&spans[..]).unwrap().traces.spans;
    let roots = spans.iter().filter(|span| &*span.name == "async_snapshot");
    let reads = BTreeSet::from_iter(roots.map(|span| span.trace_id));

    let map = of("read_path.svg");
    for (stage, chart) in [
        ("RaftKv::async_snapshot", "async_snapshot.svg"),
        ("RaftRouter::send", "router_send.svg"),
        ("Peer::propose", "read_local.svg"),
        ("Peer::read_index", "read_index.svg"),
    ] {
        // A read that is retried passes a stage more than once.
        let own = spans.iter().filter(|span| span.text("code.function.name") == Some(stage));
        let calls = Vec::from_iter(own.map(|span| span.trace_id).filter(|id| reads.contains(id)));
        assert_eq!(of(chart)[stage], calls.len() as u64, "{stage}");

        // The map has its first attempt, which may have failed before this stage.
        let retries = spans.iter().filter(|span| &*span.name == "raft.retry").count();
        let passing = BTreeSet::from_iter(calls).len();
        assert!(
            (passing.saturating_sub(retries)..=passing).contains(&(map[stage] as usize)),
            "{stage}"
        );
    }
}

#[test]
fn every_link_of_a_chart_leads_to_a_file() {
    let out = demo().folder.path().join("out");
    for chart in CHARTS.iter().chain(&["read_path"]) {
        let svg = fs::read_to_string(out.join(chart).with_extension("svg")).unwrap();
        let document = roxmltree::Document::parse(&svg).unwrap();
        let links = document.descendants().filter(|node| node.has_tag_name("a"));
        let links: Vec<&str> = links.filter_map(|node| node.attribute("href")).collect();

        // Each stage of the map opens its chart, and the nodes of those open their source.
        let extension = if *chart == "read_path" { ".svg" } else { ".rs" };
        assert!(links.iter().any(|link| link.contains(extension)), "{chart}: {links:?}");
        if *chart == "read_path" {
            assert!(links.len() >= 6 && links.iter().all(|it| it.ends_with(".svg")), "{links:?}");
        }
        for link in links {
            assert!(out.join(link.split('#').next().unwrap()).is_file(), "{chart}: {link}");
        }
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_diagram_of_a_lease_read_has_the_stages_that_it_passed_medium_test() {
    let demo = demo();
    let traces = demo.folder.path().join("out/traces.otlp.jsonl");
    let recorded = format::read(&fs::read(&traces).unwrap()[..]).unwrap().traces;
    let mut spans = recorded.spans.iter();
    let read = spans.find(|span| span.text("read.mode") == Some("lease_local")).unwrap();

    let folder = tempfile::tempdir().unwrap();
    let picture = folder.path().join("lease.svg");
    let mut command = raftlens(folder.path());
    command.arg("explain").arg(read.trace_id.to_string()).arg(traces).arg("-o").arg(&picture);
    assert!(command.output().unwrap().status.success());

    let diagram = fs::read_to_string(picture).unwrap();
    assert!(diagram.contains(">async_snapshot") && diagram.contains(">inspect"), "{diagram}");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn standard_input_and_a_single_trace_can_be_drawn_long_test() {
    let demo = demo();
    let traces = demo.folder.path().join("out/traces.otlp.jsonl");
    let first = fs::read_to_string(&traces).unwrap();
    let id = first.split("\"traceId\":\"").nth(1).and_then(|rest| rest.get(..32)).unwrap();
    let output = raftlens(demo.folder.path())
        .args(["draw", "-", "--trace-id", id, "-f", "dot"])
        .stdin(fs::File::open(&traces).unwrap())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    assert!(text(&output.stdout).starts_with("digraph"));
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn bad_input_is_rejected_with_its_position_and_leaves_no_files_long_test() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    fs::write(path("prose.json"), "hello\n").unwrap();
    let whole = fs::read_to_string(demo().folder.path().join("out/traces.jaeger.json")).unwrap();
    fs::write(path("cut.json"), &whole[..100_000]).unwrap();
    fs::write(path("good.json"), &whole).unwrap();
    fs::write(path("chart.dot"), "digraph { a -> ").unwrap();
    // (arguments, exit code, what the message must say)
    let rows: [(&[&str], i32, &[&str]); 9] = [
        (&["draw", "prose.json"], 1, &["prose.json", "hello"]),
        (&["draw", "cut.json"], 1, &["cut.json", "byte 100000", "complete"]),
        (&["draw", "missing.json"], 1, &["missing.json"]),
        (&["draw", "good.json", "-o", "x.xyz"], 2, &["x.xyz", ".svg"]),
        (&["draw", "good.json", "--trace-id", "zz"], 2, &["zz", "hexadecimal"]),
        (&["draw", "good.json", "--root", "inspekt", "-o", "x.svg"], 1, &["inspekt", "inspect"]),
        (&["draw", "good.json", "--chart", "nope", "-o", "x.svg"], 2, &["nope", "read_index"]),
        (&["draw", "good.json", "--chart", "chart.dot", "-o", "x.svg"], 1, &["chart.dot", "line"]),
        (&["draw"], 2, &["INPUT"]),
    ];
    for (args, code, says) in rows {
        let output =
            raftlens(folder.path()).args(args).current_dir(folder.path()).output().unwrap();
        let message = text(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{args:?}: {message}");
        assert!(says.iter().all(|part| message.contains(part)), "{args:?}: {message}");
        assert!(!path("x.svg").exists() && output.stdout.is_empty(), "{args:?} left something");
    }
}

#[cfg(unix)]
#[test]
fn an_interrupted_demo_leaves_no_files() {
    let folder = tempfile::tempdir().unwrap();
    let temporary = folder.path().join("tmp");
    fs::create_dir(&temporary).unwrap();
    let mut child = raftlens(&temporary)
        .args(["demo", "--output", "out"])
        .current_dir(folder.path())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // Once the stores' directory exists, the cluster is starting or running.
    while is_empty(&temporary) {
        assert!(child.try_wait().unwrap().is_none(), "it ended by itself");
        std::thread::yield_now();
    }
    let sent = Command::new("kill").arg("-INT").arg(child.id().to_string()).status().unwrap();
    assert!(sent.success());
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(130), "{}", text(&output.stderr));
    assert!(is_empty(&temporary), "temporary files are left");
    assert!(is_empty(&folder.path().join("out")), "something half done is left");
}

#[test]
#[cfg_attr(not(feature = "rocksdb"), ignore = "needs --features rocksdb; `make test` runs it")]
fn a_data_directory_with_other_files_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    fs::create_dir_all(data.join("store-1")).unwrap();
    fs::write(data.join("store-1/CURRENT"), "not a store").unwrap();
    let output = raftlens(folder.path())
        .args(["demo", "--data", "data", "--output", "out"])
        .current_dir(folder.path())
        .output()
        .unwrap();
    let message = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{message}");
    assert!(message.contains("store-1"), "{message}");
    assert!(is_empty(&folder.path().join("out")));
    assert_eq!(fs::read_to_string(data.join("store-1/CURRENT")).unwrap(), "not a store");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn traces_are_drawn_when_the_collector_is_unreachable_long_test() {
    let address = reserved_address();
    let folder = tempfile::tempdir().unwrap();
    let output = raftlens(folder.path())
        .args(["demo", "--output", "out", "--jaeger", &format!("http://{address}")])
        .current_dir(folder.path())
        .output()
        .unwrap();
    let message = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{message}");
    assert!(message.contains(&address.to_string()), "{message}");
    assert!(folder.path().join("out/inspect.svg").exists());
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn failed_reads_are_sent_with_the_tag_that_finds_them_long_test() {
    let server = Server::start(|number, _| match number {
        1 => response("502 Bad Gateway", ""),
        _ => response("200 OK", ""),
    });
    let folder = tempfile::tempdir().unwrap();
    let mut command = raftlens(folder.path());
    command.args(["demo", "--output", "out", "--jaeger", &server.url]).current_dir(folder.path());
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));

    let accepted = server.requests().into_iter().skip(1);
    let message: Vec<u8> = accepted.flat_map(|request| request.body).collect();
    let sent = format::read_shown_as(&message[..], Format::OtlpProtobuf).traces;
    let failed = sent.spans.iter().filter(|span| matches!(span.status, Status::Error(_)));
    let tags: Vec<_> = failed.map(|span| span.attribute("otel.status_code")).collect();
    assert!(!tags.is_empty() && tags.iter().all(Option::is_some), "{tags:?}");
}
