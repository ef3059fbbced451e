//! An experiment of one's own on the read path: scripts, their files for Jaeger, and a missing propagator.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use raftlens_formats::internal::format;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Span, Status, TraceId, TraceSet};

use crate::program;
use crate::replays::{assert_no_jaeger_warning, first_finding, read_paths};

/// Returns standard output and standard error together.
pub(crate) fn raftlens(directory: &Path, arguments: &str) -> String {
    let output = program::command(directory).args(arguments.split(' ')).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{arguments}: {text}");
    text
}

/// Runs the script of the tutorial with another lease, into a directory of that name.
fn run_with_lease(directory: &Path, lease: &str) {
    let script = include_str!("../../examples/lease.sim").replace("86ms", lease);
    fs::write(directory.join("own.sim"), script).unwrap();
    raftlens(directory, &format!("sim --script own.sim -o {lease}"));
}

pub(crate) fn shown(file: &Path) -> TraceSet {
    format::read_shown_as(&fs::read(file).unwrap()[..], Format::JaegerJson).traces
}

/// Runs the commands of a page of the manual, and compares their output with what it shows.
#[cfg(unix)]
fn run_page(path: &str) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples");
    std::os::unix::fs::symlink(examples, directory.path().join("examples")).unwrap();

    let page = fs::read_to_string(path).unwrap();
    for line in page.lines() {
        let command = line.trim_start_matches("$ ");
        if !command.starts_with("raftlens ") && !command.starts_with("sed ") {
            continue;
        }

        let mut shell = Command::new("sh");
        shell.arg("-c").arg(format!("raftlens() {{ \"$0\" \"$@\"; }}; {command}"));
        shell.arg(env!("CARGO_BIN_EXE_raftlens")).current_dir(directory.path());
        let printed = String::from_utf8(shell.output().unwrap().stdout).unwrap();

        let Some((_, shown)) = page.split_once(&format!("$ {command}\n")) else { continue };
        let shown = Vec::from_iter(shown.lines().take_while(|line| !line.starts_with(['`', '$'])));
        assert!(
            crate::docs::matches(&shown, &Vec::from_iter(printed.lines())),
            "`{command}` prints:\n{printed}"
        );
    }
    directory
}

#[cfg(unix)]
fn assert_picture(drawn: &Path, stored: &str) {
    raftlens_test_support::snapshot::assert_snapshot(stored, &fs::read_to_string(drawn).unwrap());
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_script_of_a_hundred_reads_gets_a_chart_that_fits_a_screen_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    run_with_lease(directory.path(), "5ms");

    let svg = fs::read_to_string(directory.path().join("5ms/script.svg")).unwrap();
    let document = roxmltree::Document::parse(&svg).unwrap();
    let height: f64 = document.root_element().attribute("height").unwrap().parse().unwrap();
    assert!(height < 1_200.0, "{height}");
    assert!(svg.contains(">apply_reads<") && svg.contains(">quorum wait<"), "{svg}");
}

#[cfg(unix)]
#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_tutorial_shows_what_its_commands_give_long_test() {
    let directory = run_page("docs/tutorial.md");
    for run in ["long", "short"] {
        assert_picture(
            &directory.path().join(run).join("script.svg"),
            &format!("docs/tutorial/{run}.svg"),
        );
    }

    // Step 2 has the five stages, and step 4 compares a read of each run.
    let [long, short] = ["long", "short"]
        .map(|run| read_paths(&shown(&directory.path().join(run).join("script.jaeger.json"))));
    assert!(long.is_subset(&short), "{long:?} {short:?}");
    for stage in ["route", "propose > inspect", "apply_reads"] {
        assert!(short.contains(&format!("async_snapshot > {stage}")), "{short:?}");
    }

    assert_eq!(first_finding(directory.path(), "disk"), "disk_sync 1");
}

#[cfg(unix)]
#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_guide_to_what_if_shows_what_its_commands_give_long_test() {
    assert!(run_page("docs/what-if.md").path().join("replay/script.svg").exists());
}

#[test]
fn the_program_of_the_tutorial_is_the_example_that_is_run() {
    let page = include_str!("../../docs/tutorial.md").split_once("```rust\n").unwrap().1;
    let program = page.split_once("```").unwrap().0;

    let words = |text: &str| String::from_iter(text.split_whitespace());
    assert!(
        words(include_str!("../../tracer/cluster/tests/tutorial.rs")).contains(&words(program))
    );
}

#[cfg(unix)]
#[test]
#[ignore = "long: many commands on simulated runs"]
fn each_incident_of_the_gallery_has_its_injected_cause_long_test() {
    let incidents = [
        ("lease", "lease_expired"),
        ("batching", "lease_expired"),
        ("slow_apply", "apply_lag_replica 3"),
        ("hung_disk", "disk_sync 1"),
        ("partition", "partition 1331"),
        ("transfer", "leader_change"),
        ("lossy_link", "read_index_late 31"),
        ("cold_cache", "engine_blocks 2"),
        ("read_pool", "store_queue 1"),
        ("backoff", "member_down 1"),
        ("stale_read", "apply_lag_replica 3"),
        ("deposed_leader", "linearizability_violation 1"),
    ];
    assert_eq!(fs::read_dir("examples/incidents").unwrap().count(), incidents.len());

    let directory = run_page("docs/incidents.md");
    let directory = directory.path();
    for (name, cause) in incidents {
        let found = first_finding(directory, name);
        assert!(found.starts_with(cause), "{name}: {found}");
        assert_picture(
            &directory.join(format!("{name}.svg")),
            &format!("docs/incidents/{name}.svg"),
        );
        assert_no_jaeger_warning(&shown(&directory.join(name).join("script.jaeger.json")));
        raftlens(directory, &format!("check --trace {name}/script.otlp.jsonl"));
    }

    // A round takes 10.2 ms, and a read arrives each 0.2 ms.
    for command in ["slow --verbose", "draw -f dot"] {
        let output = raftlens(directory, &format!("{command} batching/script.otlp.jsonl"));
        assert!(output.contains("52 reads shared 1 ReadIndex round"), "{output}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn two_scripts_share_no_trace_id_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let [long, short] = ["86ms", "5ms"].map(|lease| {
        run_with_lease(directory.path(), lease);
        let view = shown(&directory.path().join(lease).join("script.jaeger.json"));
        let roots = view.spans.iter().filter(|span| span.parent_span_id.is_none());
        assert_eq!(
            BTreeSet::from_iter(roots.map(|root| &*root.name)),
            ["async_snapshot", "write"].into()
        );

        BTreeSet::from_iter(view.spans.iter().map(|span| span.trace_id))
    });

    assert!(long.len() > 100 && long.is_disjoint(&short), "{long:?}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn an_export_of_slow_reads_has_a_typical_read_with_the_same_stages_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let script = "world\nelect n1\nrepeat 5ms for 300ms read n1 k quorum\n\
                  slow n1->n2,n3 10ms\nrepeat 25ms for 250ms read n1 k quorum\n";
    fs::write(directory.path().join("own.sim"), script).unwrap();
    raftlens(directory.path(), "sim --script own.sim -o .");
    let said = raftlens(directory.path(), "convert script.otlp.jsonl --slow -o slow.jaeger.json");

    let view = shown(&directory.path().join("slow.jaeger.json"));
    let reads = view.spans.iter().filter(|span| &*span.name == "async_snapshot");
    let (slow, typical): (Vec<&Span>, Vec<&Span>) =
        reads.partition(|read| read.text("cause") == Some("quorum_network"));
    assert_eq!((slow.len(), typical.len()), (10, 1));
    assert!(said.contains(&typical[0].trace_id.to_string()), "{said}");

    let names = |trace: TraceId| {
        let own = view.spans.iter().filter(|span| span.trace_id == trace);
        BTreeSet::from_iter(own.map(|span| &*span.name))
    };
    let common = &names(slow[0].trace_id) & &names(typical[0].trace_id);
    for stage in ["async_snapshot", "route", "propose", "inspect", "quorum wait", "apply_reads"] {
        assert!(common.contains(stage), "{stage} is not in {common:?}");
    }
}

#[test]
fn a_repeat_counts_late_responses_and_jaeger_marks_the_failed_reads() {
    let directory = tempfile::tempdir().unwrap();
    let script = "world\nelect n1\nslow n1->n2,n3 10ms\nrepeat 5ms for 100ms read n1 k quorum\n\
                  read n2 k\n";
    fs::write(directory.path().join("own.sim"), script).unwrap();

    // Only the last reads are still in flight.
    let said = raftlens(directory.path(), "sim --script own.sim -o .");
    assert!(said.contains("times nothing, by read_") && said.contains("refused"), "{said}");

    let view = shown(&directory.path().join("script.jaeger.json"));
    let mut failed = view.spans.iter().filter(|span| matches!(span.status, Status::Error(_)));
    assert!(failed.any(|read| read.text("cause").is_some()), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn check_and_draw_say_that_a_cluster_passes_no_context() {
    use raftlens_core::{Cluster, ClusterConfig, ReadFrom};

    // The root span of a read is on the caller's thread, so a scoped subscriber sees it.
    let directory = tempfile::tempdir().unwrap();
    let recording = raftlens_tracer::init()
        .local_only()
        .file(directory.path().join("own.otlp.jsonl"), Format::OtlpJsonLines);
    let (subscriber, guard) = recording.build().unwrap();
    let scope = tracing::subscriber::set_default(subscriber);

    let config = ClusterConfig::new(directory.path().join("data"), Vec::new());
    let cluster = Cluster::start(config).await.unwrap();
    cluster.client().read(b"key", ReadFrom::LeaderQuorum).await.unwrap();
    cluster.stop().await;
    drop(scope);
    guard.shutdown().unwrap();

    for (line, status) in
        [("check --trace own.otlp.jsonl", 1), ("draw own.otlp.jsonl -o flow.svg", 0)]
    {
        let output = program::command(directory.path()).args(line.split(' ')).output().unwrap();
        assert_eq!(output.status.code(), Some(status), "{line}");

        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(said.contains("end at route") && said.contains("raftlens_cluster::"), "{said}");
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_call_flow_has_the_whole_duration_of_an_fsync_long_test() {
    // The store starts its span late, and replaces it after each second.
    for (stall, drawn) in [("600ms", "of 600 ms on store 1"), ("2.5s", "of 2.50 s on store 1")] {
        let directory = tempfile::tempdir().unwrap();
        let script = include_str!("../../examples/incidents/hung_disk.sim");
        let script = script.replace("n1 600ms", &format!("n1 {stall}")).replace("1.5s", "4s");
        fs::write(directory.path().join("own.sim"), script).unwrap();

        raftlens(directory.path(), "sim --script own.sim -o run");
        raftlens(directory.path(), "slow run/script.otlp.jsonl --picture call-flow -o why.svg");
        let picture = fs::read_to_string(directory.path().join("why.svg")).unwrap();
        assert!(picture.contains(drawn), "{drawn} is not in {picture}");
    }
}
