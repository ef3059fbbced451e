//! Repository rules that the compiler does not check: file headers, dependencies between crates,
//! and references to documents. `charts` checks that the nodes of charts are functions.
//!
//! Each rule is a function from text to violations, and has a test in which it fails.

mod contrib;
mod imports;
mod log_steps;
mod one_build;
mod read_stages;
mod stages;
mod test_sizes;

use std::fs;
use std::path::{Path, PathBuf};

/// The source directories, including those of the root package.
const SOURCES: [&str; 6] = ["core", "tracer", "viz", "src", "tests", "examples"];

fn root() -> &'static Path {
    Path::new(".")
}

/// Every `.rs` file of the repository, as its path from the root and its text.
pub(crate) fn rust_files() -> Vec<(String, String)> {
    let mut directories: Vec<PathBuf> =
        SOURCES.iter().map(|directory| root().join(directory)).collect();
    let mut found = Vec::new();
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(&directory).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() && path.file_name().is_none_or(|name| name != "target") {
                directories.push(path);
            } else if path.extension().is_some_and(|ending| ending == "rs") {
                let name = path.strip_prefix(root()).unwrap().to_str().unwrap().to_owned();
                found.push((name, fs::read_to_string(&path).unwrap()));
            }
        }
    }
    found.sort();
    assert!(found.len() > 50, "only {} files were found: are the directories right?", found.len());
    found
}

#[track_caller]
pub(crate) fn assert_none(faults: &[String]) {
    assert!(faults.is_empty(), "{} faults:\n{}", faults.len(), faults.join("\n"));
}

// --- Every file says what it is for. ---

/// Reports a file that does not start with `//!` and a sentence.
fn opening_fault(name: &str, text: &str) -> Option<String> {
    let first = text.lines().next().unwrap_or("");
    let says_something = first.strip_prefix("//! ").is_some_and(|rest| rest.trim().len() > 10);
    (!says_something).then(|| format!("{name} does not begin with `//!` and what it is for"))
}

#[test]
fn every_file_opens_with_its_purpose() {
    let faults: Vec<String> =
        rust_files().iter().filter_map(|(name, text)| opening_fault(name, text)).collect();
    assert_none(&faults);
}

#[test]
fn a_file_without_an_opening_is_noticed() {
    for text in [
        "",
        "use std::fs;\n",
        "// What it is for.\n",
        "//!\n",
        "//! Tests.\n",
        "\n//! Late but right.\n",
    ] {
        assert!(opening_fault("a.rs", text).is_some(), "{text:?}");
    }
    assert_eq!(opening_fault("a.rs", "//! Lets a reader find the lease.\n"), None);
}

// --- A document that is named is there. ---

/// Directories with third-party text or without documents.
const NO_DOCUMENTS: [&str; 6] = [".git", "target", "out", "book", "node_modules", "data"];

/// The documents of the repository, as paths from the root, with their texts.
fn documents() -> Vec<(String, String)> {
    let mut directories = vec![root().to_owned()];
    let mut found = Vec::new();
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(&directory).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap();
            if path.is_dir() && !NO_DOCUMENTS.contains(&name) {
                directories.push(path);
            } else if name.ends_with(".md") {
                let name = path.strip_prefix(root()).unwrap().to_str().unwrap().to_owned();
                found.push((name, fs::read_to_string(&path).unwrap()));
            }
        }
    }
    found
}

/// Returns the prose lines: all of a document, or the comments of source.
fn prose<'a>(name: &str, text: &'a str) -> Vec<(usize, &'a str)> {
    let lines = (1..).zip(text.lines());
    if name.ends_with(".md") {
        return lines.collect();
    }
    lines.filter(|(_, line)| line.trim_start().starts_with("//")).collect()
}

/// Reports the documents that a file refers to and that exist neither in its directory nor above.
fn citation_faults(name: &str, text: &str, is_there: impl Fn(&Path) -> bool) -> Vec<String> {
    let in_name = |c: char| c.is_alphanumeric() || "_-./:".contains(c);
    let mut faults = Vec::new();
    for (number, line) in prose(name, text) {
        let words = line.split(|c| !in_name(c)).map(|word| word.trim_end_matches(['.', ':']));
        let cited = words.filter(|word| word.ends_with(".md") && !word.contains("://"));
        let is_missing = |cited: &&str| {
            !Path::new(name).ancestors().skip(1).any(|directory| is_there(&directory.join(cited)))
        };
        faults.extend(cited.filter(is_missing).map(|cited| format!("{name}:{number}: {cited}")));
    }
    faults
}

#[test]
#[ignore = "medium: slow without optimization"]
fn every_cited_document_exists_medium_test() {
    let is_there = |path: &Path| root().join(path).is_file();
    let files = rust_files().into_iter().chain(documents());
    let faults: Vec<String> =
        files.flat_map(|(name, text)| citation_faults(&name, &text, is_there)).collect();
    assert_none(&faults);
}

#[test]
fn a_document_that_is_missing_is_noticed() {
    let is_there = |path: &Path| ["core/A.md", "B.md"].iter().any(|known| path == Path::new(known));
    let faults = |name, text| citation_faults(name, text, is_there).len();
    assert_eq!(faults("core/src/a.rs", "// As A.md says.\n//! See [`B.md`](../B.md).\n"), 1);
    assert_eq!(faults("core/src/a.rs", "// As A.md says, and B.md.\nlet a = \"C.md\";\n"), 0);
    assert_eq!(faults("viz/src/a.rs", "// As A.md says.\n"), 1);
    assert_eq!(faults("README.md", "[one](core/A.md), [two](https://a.example/C.md), C.md"), 1);
}

// --- A test needs nothing but the clone. ---

/// Reports the relative paths in the tests of a crate that lead out of the repository. Tests run in
/// the directory of their crate, and a test without its input cannot fail.
fn outside_faults(name: &str, text: &str) -> Vec<String> {
    let Some((krate, _)) = name.split_once("/tests/") else { return Vec::new() };
    let outside = format!("\"{}", "../".repeat(krate.split('/').count() + 1));

    // The compiler resolves these two from the file, and fails if they are missing.
    let is_compiled = |line: &str| line.contains("include_") || line.contains("#[path");
    let lines = (1..).zip(text.lines());
    let faults = lines.filter(|(_, line)| line.contains(&outside) && !is_compiled(line));
    faults.map(|(number, line)| format!("{name}:{number}: {}", line.trim())).collect()
}

#[test]
fn no_test_reads_a_file_outside_the_repository() {
    let faults: Vec<String> =
        rust_files().iter().flat_map(|(name, text)| outside_faults(name, text)).collect();
    assert_none(&faults);

    assert_eq!(outside_faults("a/b/tests/c.rs", "read(\"../../../samples\")").len(), 1);
    assert_eq!(outside_faults("a/b/tests/c.rs", "read(\"../../docs\")").len(), 0);
}

// --- Crates know each other only as the design draws it. ---

/// A dependency in a `Cargo.toml`: its table, name and specification.
struct Dependency<'a> {
    table: &'a str,
    name: &'a str,
    value: &'a str,
}

/// Returns the dependencies of a manifest, including dev and build dependencies of all platforms.
fn dependencies(manifest: &str) -> Vec<Dependency<'_>> {
    let mut table = "";
    let mut found = Vec::new();
    for line in manifest.lines().map(str::trim) {
        if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            table = name.trim_matches(['[', ']']);
            // A table header such as `[dependencies.raft]` names one dependency.
            if let Some((of, name)) = table.rsplit_once("dependencies.") {
                found.push(Dependency { table: of, name, value: "" });
            }
        } else if table.ends_with("dependencies")
            && !line.starts_with('#')
            && let Some((name, value)) = line.split_once('=')
        {
            // `raft.workspace = true` names `raft`.
            let name = name.trim().trim_matches('"');
            let name = name.split_once('.').map_or(name, |(name, _)| name);
            found.push(Dependency { table, name, value: value.trim() });
        }
    }
    found
}

/// The forbidden dependencies of each crate; a trailing `*` matches any suffix.
const FORBIDDEN: [(&str, &[&str]); 11] = [
    (
        "core",
        &[
            "raftlens",
            "raftlens-store-sim",
            "raftlens-tracer",
            "raftlens-viz",
            "opentelemetry*",
            "tracing-opentelemetry",
        ],
    ),
    ("core/sim", &["raftlens", "raftlens-analysis", "raftlens-tracer", "raftlens-viz"]),
    ("tracer", &["raftlens", "raftlens-core", "raftlens-store", "raftlens-viz", "raft", "rocksdb"]),
    (
        "tracer/openraft",
        &["raftlens", "raftlens-core", "raftlens-store", "raftlens-viz", "raft", "rocksdb"],
    ),
    ("tracer/cluster", &["raftlens", "raftlens-net", "raftlens-tracer", "raftlens-viz"]),
    ("tracer/raft-rs", &["raftlens", "raftlens-core", "raftlens-store", "raftlens-viz", "rocksdb"]),
    // The analysis is scored on its runs, so it may share no code with them.
    ("tracer/sim", &["raftlens", "raftlens-analysis", "raftlens-store", "raftlens-tracer"]),
    (
        "viz",
        &[
            "raftlens",
            "raftlens-core",
            "raftlens-store",
            "raft",
            "rocksdb",
            "opentelemetry*",
            "tracing*",
            "tokio",
        ],
    ),
    (
        "viz/chart",
        &["raftlens", "raftlens-analysis", "raftlens-tracer", "raftlens-viz", "opentelemetry*"],
    ),
    ("viz/layout", &["raftlens*"]),
    ("viz/graph", &["raft", "rocksdb", "opentelemetry*", "tracing*", "tokio"]),
];

/// Dependencies of `krate` that the design does not allow.
fn edge_faults(krate: &str, manifest: &str) -> Vec<String> {
    let forbidden = FORBIDDEN.iter().find(|(name, _)| *name == krate).map_or(&[][..], |row| row.1);
    let is_forbidden = |name: &str| {
        forbidden.iter().any(|rule| match rule.strip_suffix('*') {
            Some(beginning) => name.starts_with(beginning),
            None => name == *rule,
        })
    };
    let found = dependencies(manifest).into_iter().filter(|known| is_forbidden(known.name));
    found.map(|known| format!("{krate}/Cargo.toml must not name {}", known.name)).collect()
}

/// Reports features that would give `viz` more of `tracer` than its model and formats.
fn plain_model_faults(workspace: &str, viz: &str) -> Vec<String> {
    let tracer = |manifest, table: &str| {
        let mut known = dependencies(manifest).into_iter();
        known.find(|known| known.name == "raftlens-tracer" && known.table == table)
    };
    let mut faults = Vec::new();
    let shared = tracer(workspace, "workspace.dependencies").map_or("", |known| known.value);
    if !shared.contains("default-features = false") {
        faults.push("Cargo.toml: raftlens-tracer needs `default-features = false`".to_owned());
    }
    match tracer(viz, "dependencies") {
        Some(known) if known.value.contains("features") => {
            faults.push("viz/Cargo.toml: raftlens-tracer is taken without features".to_owned());
        }
        Some(_) => {}
        None => faults.push("viz/Cargo.toml: raftlens-tracer has no line of its own".to_owned()),
    }
    faults
}

#[test]
fn crates_know_each_other_only_as_designed() {
    let manifest =
        |directory: &str| fs::read_to_string(root().join(directory).join("Cargo.toml")).unwrap();
    let mut faults: Vec<String> =
        FORBIDDEN.iter().flat_map(|(krate, _)| edge_faults(krate, &manifest(krate))).collect();
    faults.extend(plain_model_faults(&manifest("."), &manifest("viz")));
    assert_none(&faults);
}

#[test]
fn a_forbidden_dependency_is_noticed() {
    for bad in [
        "[dependencies]\nraftlens-tracer = { workspace = true }\n",
        "[dev-dependencies]\nraftlens-tracer.workspace = true\n",
        "[target.'cfg(unix)'.dependencies]\nopentelemetry_sdk = \"1\"\n",
        "[dependencies.raftlens-tracer]\nworkspace = true\n",
    ] {
        assert_eq!(edge_faults("core", bad).len(), 1, "{bad}");
    }
    let good = "[package]\nraftlens-viz = 1\n[dependencies]\n# raftlens-viz = 1\ntracing = \"1\"\n";
    assert_eq!(edge_faults("core", good), Vec::<String>::new());
    assert_eq!(edge_faults("viz", "[dependencies]\nraftlens-core = \"1\"\n").len(), 1);
    assert_eq!(edge_faults("tracer", "[dependencies]\nraftlens-core = \"1\"\n").len(), 1);

    let shared =
        "[workspace.dependencies]\nraftlens-tracer = { path = \"t\", default-features = false }\n";
    let plain = "[dependencies]\nraftlens-tracer = { workspace = true }\n";
    assert_eq!(plain_model_faults(shared, plain), Vec::<String>::new());
    let whole = "[workspace.dependencies]\nraftlens-tracer = { path = \"t\" }\n";
    assert_eq!(plain_model_faults(whole, plain).len(), 1);
    let more = "[dependencies]\nraftlens-tracer = { workspace = true, features = [\"otel\"] }\n";
    assert_eq!(plain_model_faults(shared, more).len(), 1);
    assert_eq!(plain_model_faults(shared, "[dependencies]\n").len(), 1);
}

/// Returns the crates that a program compiles for `package` with `features`, without duplicates.
fn compiled_crates(package: &str, features: &str) -> std::collections::BTreeSet<String> {
    let output = std::process::Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--offline", "--edges", "normal,build", "--prefix", "none"])
        .args(["--no-dedupe", "--package", package, "--features", features])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
}

/// The budget is fastrace's 28 crates. `docs/recording.md` states the current number.
#[test]
fn the_flight_recorder_alone_compiles_few_crates_and_no_procedural_macro() {
    let crates = compiled_crates("raftlens-record", "recorder");
    assert!(crates.iter().any(|name| name.starts_with("tracing ")), "{crates:#?}");
    assert!(crates.len() <= 20, "{} crates: {crates:#?}", crates.len());
    assert!(!crates.iter().any(|name| name.contains("(proc-macro)")), "{crates:#?}");
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_chart_compiles_no_reader_and_no_analysis_medium_test() {
    let crates = compiled_crates("raftlens-graph", "");
    assert!(crates.iter().any(|name| name.starts_with("graphviz-rust ")), "{crates:#?}");
    for heavy in ["raftlens-formats ", "raftlens-analysis ", "serde_derive ", "aho-corasick "] {
        assert!(!crates.iter().any(|name| name.starts_with(heavy)), "{heavy}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_one_line_chart_compiles_only_the_recorder_and_the_graph_medium_test() {
    let mut crates = compiled_crates("raftlens-chart", "tokio");
    for (package, features) in [("raftlens-record", "tokio"), ("raftlens-graph", "")] {
        crates = &crates - &compiled_crates(package, features);
    }
    assert!(
        crates.len() == 1 && crates.iter().all(|name| name.starts_with("raftlens-chart ")),
        "{crates:#?}"
    );
}

#[test]
fn the_example_of_the_read_path_compiles_no_analysis_and_nothing_of_the_cli() {
    let crates = compiled_crates("read_path", "");
    assert!(crates.iter().any(|name| name.starts_with("raft ")), "{crates:#?}");
    for heavy in ["raftlens-analysis ", "raftlens-net ", "opentelemetry", "clap", "rocksdb"] {
        assert!(!crates.iter().any(|name| name.starts_with(heavy)), "{heavy}");
    }
}

/// An edit in the analysis or in the simulator must not recompile the store, the charts or their tests.
#[test]
#[ignore = "medium: slow without optimization"]
fn the_store_and_the_charts_do_not_depend_on_the_analysis_or_the_simulator_medium_test() {
    let charts = ["layout", "render", "import", "graph", "source", "callgraph", "check"];
    let mut cargo = std::process::Command::new(env!("CARGO"));
    cargo.args([
        "tree",
        "--locked",
        "--offline",
        "--prefix=none",
        "--package=raftlens-store-in-memory",
    ]);
    let output =
        cargo.args(charts.map(|name| format!("--package=raftlens-{name}"))).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let tree = String::from_utf8(output.stdout).unwrap();
    let has = |name: &str| tree.lines().any(|line| line.starts_with(name));
    assert!(has("raftlens-store ") && has("raftlens-model "), "{tree}");
    assert!(!has("raftlens-analysis ") && !has("raftlens-store-sim "), "{tree}");
}

/// A glob would share whatever its module makes public.
#[test]
fn what_a_crate_shares_is_an_explicit_list() {
    let mut lists = rust_files();
    lists.retain(|(name, _)| name.ends_with("/src/internal.rs"));
    assert!(lists.len() > 10, "{}", lists.len());

    lists.retain(|(_, text)| imports::paths(text).iter().any(|path| path.ends_with('*')));
    assert_none(&Vec::from_iter(lists.into_iter().map(|(name, _)| format!("{name} has a glob"))));
}

// --- One place for each heavy library. ---

/// Libraries that are confined to certain paths: the prefixes of their crate names, and those
/// paths. A protocol has two, for its server and its client.
const ONE_PLACE: [(&[&str], &[&str]); 6] = [
    (
        &["opentelemetry", "tracing_opentelemetry"],
        &[
            "tracer/record/src/otel/",
            "tracer/record/src/otel_context.rs",
            "tracer/record/src/otel_ids.rs",
        ],
    ),
    (
        &["opentelemetry_proto"],
        &["tracer/net/src/receiver/", "tracer/contrib/backends/src/forward/"],
    ),
    (
        &["tonic"],
        &[
            "tracer/net/src/receiver/",
            "tracer/contrib/backends/src/forward/",
            "tracer/net/src/otlp/grpc.rs",
            "tracer/record/src/otel/otlp_grpc.rs",
        ],
    ),
    (&["rustls", "hyper_rustls"], &["tracer/http/src/"]),
    (&["rocksdb"], &["core/src/engine/"]),
    (&["graphviz_rust"], &["viz/render/src/dot/syntax.rs"]),
];

/// Reports uses of such a library elsewhere. A crate's tests may use the libraries that they test
/// against.
fn place_faults(name: &str, text: &str) -> Vec<String> {
    let in_src = name.starts_with("src/") || name.contains("/src/");
    let is_source = in_src && !name.starts_with("tests/");
    let code = |line: &&str| !line.trim_start().starts_with("//");
    let mut faults = Vec::new();
    for (number, line) in text.lines().enumerate().filter(|(_, line)| is_source && code(line)) {
        let mut owners: Vec<_> = paths(line).filter_map(owner).collect();
        owners.dedup();
        owners.retain(|(_, places)| !places.iter().any(|place| name.starts_with(place)));
        for (library, places) in owners {
            let places = places.join(" and ");
            faults.push(format!("{name}:{}: only {places} may name {library}", number + 1));
        }
    }
    faults
}

/// Returns the library that a word belongs to, and its allowed paths. The longest prefix wins, so
/// `opentelemetry_proto` is distinct from `opentelemetry`.
fn owner(word: &str) -> Option<(&'static str, &'static [&'static str])> {
    let rows = ONE_PLACE.iter();
    let prefixes = rows.flat_map(|(libraries, places)| {
        libraries.iter().map(|library| (*library, libraries[0], *places))
    });
    let matching = prefixes.filter(|(library, ..)| word.starts_with(library));
    let longest = matching.max_by_key(|(library, ..)| library.len());
    longest.map(|(_, first, places)| (first, places))
}

/// Returns the first segments of the paths in a line: `rocksdb` in `rocksdb::DB` and in `use
/// rocksdb as r;`.
fn paths(line: &str) -> impl Iterator<Item = &str> {
    let word = |c: char| c.is_alphanumeric() || c == '_';
    let before_colons = line.match_indices("::").filter_map(move |(end, _)| {
        let before = &line[..end];
        let start = before.rfind(|c| !word(c)).map_or(0, |at| at + 1);
        (!before[..start].ends_with("::")).then(|| &before[start..])
    });
    let imported = line.split_once("use ").map(|(_, rest)| rest.trim_start());
    before_colons.chain(imported)
}

#[test]
#[ignore = "medium: slow without optimization"]
fn heavy_libraries_are_named_in_one_place_each_medium_test() {
    let faults: Vec<String> =
        rust_files().iter().flat_map(|(name, text)| place_faults(name, text)).collect();
    assert_none(&faults);
    let pairs =
        ONE_PLACE.iter().flat_map(|(it, places)| places.iter().map(move |place| (it, place)));
    for (libraries, place) in pairs {
        let uses = |text: &str| text.contains(libraries[0]);
        let mut files = rust_files().into_iter().filter(|(name, _)| name.starts_with(*place));
        assert!(files.any(|(_, text)| uses(&text)), "{place} uses {} no more", libraries[0]);
    }
}

#[test]
fn a_heavy_library_elsewhere_is_noticed() {
    let faults = place_faults(
        "viz/render/src/output/draw.rs",
        "fn a() {\n    graphviz_rust::parse(text)\n}\n",
    );
    assert_eq!(
        faults,
        [
            "viz/render/src/output/draw.rs:2: only viz/render/src/dot/syntax.rs may name graphviz_rust"
        ]
    );
    assert_eq!(place_faults("core/src/store/start.rs", "use rocksdb::DB;").len(), 1);
    assert_eq!(place_faults("src/main.rs", "use opentelemetry_sdk::Resource;").len(), 1);
    let proto = "use opentelemetry_proto::tonic::trace::v1::Span;";
    assert_eq!(place_faults("tracer/net/src/receiver/grpc.rs", proto), Vec::<String>::new());
    assert_eq!(place_faults("tracer/record/src/otel/otlp.rs", proto).len(), 1);
    assert_eq!(place_faults("src/main.rs", "pub use graphviz_rust as dot;").len(), 1);
    assert_eq!(place_faults("core/src/trace/spans.rs", "use tracing_opentelemetry::X;").len(), 1);

    let allowed = [
        ("core/src/engine/rocks/mod.rs", "use rocksdb::DB;"),
        ("core/src/store/start.rs", "// rocksdb::DB is made elsewhere."),
        ("core/src/store/start.rs", "use crate::engine::rocksdb::Open;"),
        ("core/tests/driver.rs", "use rocksdb::DB;"),
    ];
    for (name, text) in allowed {
        assert_eq!(place_faults(name, text), Vec::<String>::new(), "{name}: {text}");
    }
}

// --- A running store has every safety rule on. ---

/// Reports lines of `core` that could disable a safety rule, outside the simulator and the rule
/// switches.
fn rule_faults(name: &str, text: &str) -> Vec<String> {
    let is_store = name.starts_with("core/src/")
        && !name.ends_with("tests.rs")
        && !name.contains("/tests/")
        && name != "core/src/rules.rs";
    let takes_away = |line: &str| {
        let others = line.replace("Rules::ALL_ON", "");
        others.contains("Rules::") || others.contains(".without(Rule")
    };
    let lines = (1..).zip(text.lines()).filter(|(_, line)| is_store && takes_away(line));
    lines.map(|(number, line)| format!("{name}:{number}: {}", line.trim())).collect()
}

#[test]
fn no_store_can_have_a_rule_off() {
    let faults: Vec<String> =
        rust_files().iter().flat_map(|(name, text)| rule_faults(name, text)).collect();
    assert_none(&faults);
    let store = fs::read_to_string(root().join("core/src/store/start.rs")).unwrap();
    assert!(store.contains("rules: Rules::ALL_ON"), "a store takes its rules from elsewhere");
}

#[test]
fn a_store_without_a_rule_is_noticed() {
    for line in ["rules: Rules::default(),", "let rules = config.rules.without(Rule::L1);"] {
        assert_eq!(rule_faults("core/src/store/start.rs", line).len(), 1, "{line}");
        assert!(rule_faults("core/sim/src/world/node.rs", line).is_empty());
    }
    assert!(rule_faults("core/src/store/start.rs", "rules: Rules::ALL_ON,").is_empty());
}

#[test]
fn each_documented_stage_of_the_analysis_names_a_file() {
    let page = fs::read_to_string(root().join("docs/internals.md")).unwrap();
    let phases = page.split("\n## viz").next().unwrap();
    let rows = phases.lines().filter(|line| line.starts_with('|'));
    let files: Vec<&str> = rows.filter_map(|row| row.split('`').nth(1)).collect();

    assert_eq!(files.len(), 10);
    assert!(files.iter().all(|file| root().join(file).is_file()), "{files:?}");
}
