//! Each library example of the manual works as a package of its own, with the dependencies that its page names.
//!
//! In the workspace, Cargo unifies features, so an example may work there only by those of another crate.

mod fragments;
mod package;
mod pages;

use std::fs;
use std::path::Path;

use raftlens_net::internal::receiver::{Receiver, Settings};

use crate::tidy::assert_none;
use fragments::{FRAGMENTS, Fragment};
use package::{Package, stdout_of};

/// The packages that a test below builds and runs. The others are only type-checked.
const RUN: [&str; 5] =
    ["chart_of_any_service", "flight_recorder", "own_opentelemetry", "readme_cause", "tutorial"];

fn of_fragment(name: &str) -> Package {
    Package::new(name, &Fragment::named(name).listing())
}

fn of_file(name: &str) -> Package {
    Package::new(name, &pages::example_file(&format!("examples/{name}.rs")))
}

fn report_of(path: &Path) -> String {
    raftlens_tracer::analyze([path], &Default::default()).unwrap().to_string()
}

#[test]
fn each_rust_block_has_a_package_and_each_package_has_dependencies() {
    let mut faults = Vec::new();

    for page in pages::files("docs", "md").into_iter().chain(["README.md".to_owned()]) {
        for block in pages::blocks(&page, "rust") {
            let is_it = |it: &&Fragment| it.page == page && block.code.contains(it.marker);
            if FRAGMENTS.iter().filter(is_it).count() != 1 {
                faults.push(format!("{page}: needs one row in FRAGMENTS: {}", block.code));
            }
        }
    }
    for fragment in FRAGMENTS.iter().filter(|it| it.listing().dependencies.is_empty()) {
        faults.push(format!("{}: no `cargo add` for {}", fragment.page, fragment.marker));
    }
    for file in pages::files("examples", "rs") {
        if pages::example_file(&file).dependencies.is_empty() {
            faults.push(format!("{file}: no `cargo add` in its opening comment"));
        }
    }
    assert_none(&faults);
}

#[test]
#[ignore = "it builds packages; `make test-examples` runs it"]
fn each_example_compiles() {
    let mut faults = Vec::new();

    for fragment in FRAGMENTS.iter().filter(|fragment| !RUN.contains(&fragment.name)) {
        faults.extend(of_fragment(fragment.name).check().err());
    }
    for file in pages::files("examples", "rs") {
        let name = Path::new(&file).file_stem().unwrap().to_str().unwrap();
        if !RUN.contains(&name) {
            faults.extend(of_file(name).check().err());
        }
    }
    assert_none(&faults);
}

#[test]
#[ignore = "it builds packages; `make test-examples` runs it"]
fn an_example_without_its_feature_does_not_compile() {
    let mut listing = Fragment::named("flight_recorder").listing();
    for line in &mut listing.dependencies {
        *line = line.replace("--features recorder", "");
    }

    let errors = Package::new("without_feature", &listing).check().unwrap_err();
    assert!(errors.contains("unresolved import `raftlens_record::recorder`"), "{errors}");
}

#[test]
#[ignore = "it builds packages; `make test-examples` runs it"]
fn own_opentelemetry_exports_the_spans_that_name_its_cause() {
    let out = tempfile::tempdir().unwrap();
    let mut command = of_file("own_opentelemetry").build(out.path());

    let (path, runtime) =
        (out.path().join("sent.otlp.jsonl"), tokio::runtime::Runtime::new().unwrap());
    let settings = Settings::new("127.0.0.1:0,0".parse().unwrap(), &path);
    let receiver = runtime.block_on(Receiver::start(settings)).unwrap();
    let endpoint = format!("http://{}", receiver.grpc().unwrap());
    stdout_of(command.env("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint)).unwrap();
    runtime.block_on(receiver.stop()).unwrap();

    let report = report_of(&path);
    assert!(report.contains("cause[quorum_network]: network delay from store 1"), "{report}");
    assert!(!report.contains("There is no finding"), "{report}");
    assert!(fs::read_to_string(&path).unwrap().contains(r#""name":"step""#));
}

#[test]
#[ignore = "it builds packages; `make test-examples` runs it"]
fn the_readme_names_the_cause_and_draws_it() {
    let out = tempfile::tempdir().unwrap();
    let report = stdout_of(&mut of_fragment("readme_cause").build(out.path())).unwrap();

    assert!(report.contains("cause[quorum_network]"), "{report}");
    assert!(fs::read_to_string(out.path().join("why.svg")).unwrap().contains("apply_reads"));
}

#[test]
#[ignore = "it builds packages; `make test-examples` runs it"]
fn the_tutorial_saves_its_reads() {
    let out = tempfile::tempdir().unwrap();
    stdout_of(&mut of_fragment("tutorial").build(out.path())).unwrap();

    let report = report_of(&out.path().join("reads.otlp.pb"));
    assert!(report.contains("lease expired"), "{report}");
}

#[test]
#[ignore = "it builds packages; `make test-examples` runs it"]
fn the_flight_recorder_keeps_the_slow_request() {
    let out = tempfile::tempdir().unwrap();
    stdout_of(&mut of_fragment("flight_recorder").build(out.path())).unwrap();

    let dump = fs::read(out.path().join("slow.otlp.pb")).unwrap();
    let spans = raftlens_tracer::format::read(&*dump).unwrap().traces.spans;
    assert_eq!(Vec::from_iter(spans.iter().map(|span| span.text("raftlens.kept"))), [Some("slow")]);
}

#[test]
#[ignore = "it builds packages; `make test-examples` runs it"]
fn the_one_line_draws_tasks_and_cancellations() {
    let out = tempfile::tempdir().unwrap();
    stdout_of(&mut of_file("chart_of_any_service").build(out.path())).unwrap();

    let chart = fs::read_to_string(out.path().join("flow.svg")).unwrap();
    for text in [">checkout<", "cancelled<", ">spawned<"] {
        assert!(chart.contains(text), "{text} is not in {chart}");
    }
}

#[test]
#[ignore = "it builds packages; `make test-examples` runs it"]
fn a_program_that_does_not_name_the_facade_is_told_so() {
    const PROGRAM: &str = r#"
        fn main() {
            let analysis = raftlens_analysis::analyze(["shop.log"], &Default::default());
            println!("{}", analysis.unwrap());
        }"#;
    const ADVICE: &str = "use raftlens_tracer as _;";

    let out = tempfile::tempdir().unwrap();
    fs::write(out.path().join("shop.log"), "order: close time.busy=10ms time.idle=0ns\n").unwrap();

    // With the dependencies of the README, it reuses their builds.
    let mut listing = Fragment::named("readme_cause").listing();
    listing.dependencies.push("--git REPOSITORY raftlens-analysis".to_owned());
    let mut report_with = |start: &str| {
        listing.code = [start, PROGRAM].concat();
        let report = stdout_of(&mut Package::new("unnamed_facade", &listing).build(out.path()));
        Vec::from_iter(report.unwrap().split_whitespace()).join(" ")
    };

    let unnamed = report_with("");
    assert!(unnamed.contains(ADVICE) && !unnamed.contains("1 request"), "{unnamed}");
    let named = report_with(ADVICE);
    assert!(!named.contains(ADVICE) && named.contains("1 request"), "{named}");
}
