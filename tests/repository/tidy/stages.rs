//! The stages of the analysis import in one direction, and renderers call no detector.

use super::imports::paths;
use super::{assert_none, rust_files};

const ANALYSIS: &str = "tracer/analysis/src/";

/// The top-level modules of the analysis. Each may import only those before it.
#[rustfmt::skip]
const STAGES: [&str; 12] = [
    "registry", "tuning", "stats", "results", "prepare", "attribution", "requests", "detect", "report",
    "analysis", "show", "internal",
];

/// The code that turns an analysis into an output.
const RENDERERS: [&str; 8] = [
    "tracer/contrib/logs/src/rules/show/",
    "tracer/contrib/services/src/text/",
    "tracer/analysis/src/show/",
    "tracer/views/src/",
    "tracer/contrib/backends/src/forward/",
    "tracer/record/src/",
    "viz/src/",
    "src/",
];

/// The file whose types outputs read, and the one that runs the detectors for a backend.
const BREAKDOWN: &str = "analysis/breakdown.rs";
const BACKEND: &str = "analysis/backend.rs";

/// The code that may use `analysis::backend`: it runs the analysis on a sample, and renders nothing.
const BACKENDS: [&str; 3] = [
    "tracer/contrib/backends/src/database/",
    "tracer/contrib/backends/src/forward/causes/analysis.rs",
    "tracer/contrib/metrics/src/prometheus/fetch.rs",
];

/// The steps of the analysis that a renderer could reach through a type or a module that it may name.
const STEPS: [&str; 8] = [
    "attribution::attribute",
    "clocks::correct",
    "LogReport::new",
    ".diagnose(",
    ".log_report(",
    ".compare_with(",
    ".explain_few(",
    ".findings = ",
];

/// The map of two runs. Only the later one has an analysis, so it attributes the waits of the earlier one.
const TWO_RUNS: &str = "viz/src/call_flow/difference.rs";

/// Returns the rules that a file breaks.
fn faults(name: &str, text: &str) -> Vec<String> {
    let is_product =
        name.starts_with("src/") || name.starts_with("examples/") || name.contains("/src/");
    if !is_product || name.contains("tests") || name.ends_with("/lib.rs") {
        return Vec::new();
    }

    let code = text.split("\nmod tests {").next().unwrap_or(text);
    let code: String =
        code.lines().map(|line| line.split("//").next().unwrap_or(line).trim()).collect();
    let paths = paths(&format!(" {text}"));

    let mut forbidden = Vec::new();
    if RENDERERS.iter().any(|directory| name.starts_with(directory)) {
        forbidden.extend(STEPS);
    }
    if name == TWO_RUNS {
        forbidden.retain(|step| *step != "attribution::attribute");
    }
    forbidden.retain(|call| code.contains(call) || paths.iter().any(|path| path.ends_with(call)));

    let imports = paths.iter().map(String::as_str).filter(|path| !may_import(name, path));
    let exports = exported_detectors(name, text);
    imports
        .chain(forbidden)
        .chain(exports)
        .map(|what| format!("{name} must not use {what}"))
        .collect()
}

/// Returns the lines of `analysis/` through which an output could name something in `detect/`.
fn exported_detectors<'a>(name: &str, text: &'a str) -> Vec<&'a str> {
    let Some(file) = name.strip_prefix(ANALYSIS) else { return Vec::new() };
    if !file.starts_with("analysis/") || file == BACKEND {
        return Vec::new();
    }

    let is_export = |line: &&str| line.starts_with("pub") || file == BREAKDOWN;
    let has_detector = |line: &&str| line.contains("detect::") || line.contains("backend::");
    text.lines().filter(is_export).filter(has_detector).collect()
}

fn may_import(name: &str, path: &str) -> bool {
    if path.contains("analysis::backend") {
        return name.ends_with("/internal.rs")
            || BACKENDS.iter().any(|backend| name.starts_with(backend));
    }

    let Some(file) = name.strip_prefix(ANALYSIS) else {
        // Only an extension or a backend works with the detectors.
        return name.starts_with("tracer/contrib/") || !path.contains("internal::detect");
    };

    // A relative path that leaves its stage would escape this check.
    let depth = file.split('/').count() - usize::from(file.ends_with("/mod.rs"));
    if path.matches("super::").count() >= depth {
        return false;
    }

    let Some(target) = path.strip_prefix("crate::").and_then(|rest| rest.split("::").next()) else {
        return true;
    };

    // The catalog has only texts.
    if path.starts_with("crate::report::catalog") && file.starts_with("show/") {
        return true;
    }

    let own = file.split(['/', '.']).next().unwrap_or(file);
    let mut allowed = STAGES.into_iter().rev().skip_while(|stage| *stage != own);
    allowed.any(|stage| stage == target)
        && !(file.contains("show/") && ["detect", "report"].contains(&target))
}

#[test]
#[ignore = "medium: slow without optimization"]
fn stages_import_in_one_direction_and_outputs_only_render_medium_test() {
    let found: Vec<String> =
        rust_files().iter().flat_map(|(name, text)| faults(name, text)).collect();
    assert_none(&found);
}

#[test]
fn each_kind_of_violation_is_noticed() {
    for (name, text) in [
        ("tracer/analysis/src/attribution/x.rs", "use crate::detect::raft::verdict::ReadBaseline;"),
        ("tracer/analysis/src/attribution/x.rs", "use crate::analysis::extensions::logs;"),
        ("tracer/analysis/src/attribution/mod.rs", "use super::detect::raft;"),
        ("tracer/analysis/src/show/x.rs", "use crate::detect::raft::verdict::explain_traced;"),
        (
            "tracer/analysis/src/show/x.rs",
            "use crate::attribution::raft::attribution::{Share, attribute};",
        ),
        ("tracer/analysis/src/analysis/options.rs", "pub use crate::detect::totals::Totals;"),
        ("tracer/analysis/src/analysis/breakdown.rs", "use crate::detect::totals::Totals;"),
        ("tracer/analysis/src/analysis/mod.rs", "pub(crate) use crate::detect::totals::Totals;"),
        ("tracer/analysis/src/show/x.rs", "use crate::analysis::backend::Totals;"),
        ("src/cmd/slow/x.rs", "use raftlens_tracer::analysis::{Analysis, backend::Totals};"),
        ("viz/src/page/x.rs", "use raftlens_analysis::internal::detect::Totals;"),
        ("src/cmd/slow/x.rs", "fn f() { LogReport::new(reads, writes); }"),
    ] {
        assert!(!faults(name, text).is_empty(), "{name}: {text}");
    }
    assert_none(&faults("tracer/analysis/src/detect/x.rs", "use crate::attribution::SpanKey;"));
}
