//! Measures the precision, recall and speed of call resolution: `cargo bench -p raftlens-graph
//! --features source --bench source -- [--crate DIR [--mir FILE]] [--json] [--lines DIR] [--precise
//! INDEX.scip]`.
//!
//! The ground truth is the unoptimised MIR of a library, `core` by default, which names the callee of
//! every written or macro-generated call. `--mir` reuses a file that was emitted with [`MIR_FLAGS`].
//! An edge is a pair of names, `Type::method` or `function`. Implicit calls are excluded on both
//! sides: derives, operators, `for` loops, `.await`, drops and dereferences; so is code that the build
//! did not compile, or that another crate's macro wrote. With an index, it reports the results for syntax alone and then the corrected ones.

#![allow(clippy::print_stdout, clippy::unwrap_used, reason = "a measurement prints, and stops")]

mod mir;
mod names;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use raftlens_graph::from_source::{CallKind, NameKind, ScipIndex, SourceGraph};

/// Caller and callee by name.
type Edge = (String, String);

/// The flags that make rustc print full paths and spans. They are unstable, so a stable compiler needs
/// `RUSTC_BOOTSTRAP=1`.
const MIR_FLAGS: [&str; 4] = [
    "-Zalways-encode-mir",
    "-Ztrim-diagnostic-paths=no",
    "-Zmir-include-spans=yes",
    "-Zmir-opt-level=0",
];

fn main() {
    let args: Vec<String> = std::env::args().collect();
    let is_json = args.iter().any(|arg| arg == "--json");
    let value = |name: &str| {
        args.iter().position(|arg| arg == name).and_then(|at| args.get(at + 1)).map(PathBuf::from)
    };
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap();
    let (root, source, package): (_, _, &[&str]) = match value("--crate") {
        Some(dir) => (dir.clone(), dir.join("src"), &[]),
        None => {
            let package = &[
                "--locked",
                "-p",
                "raftlens-store",
                "--no-default-features",
                "--features",
                "sim,protobuf-codec",
            ];
            (workspace.to_owned(), workspace.join("core/src"), package)
        }
    };
    let begun = Instant::now();
    let mut graph = SourceGraph::read(&[source.join("lib.rs")]).unwrap();
    let seconds = begun.elapsed().as_secs_f64();
    let by_syntax = graph.clone();
    let corrected = value("--precise").map(|file| {
        let begun = Instant::now();
        let precise = graph.correct(&ScipIndex::read(&file).unwrap());
        (precise, begun.elapsed().as_secs_f64())
    });
    let text = value("--mir")
        .map_or_else(|| compile(&root, package), |file| std::fs::read_to_string(file).unwrap());
    let truth = mir::calls(&text.replace("r#", ""), &root, &source, &graph);
    let score = Score::new(&graph, &truth);
    let Score { right, missed, wrong } = &score;
    let (found, precision, recall) = (right + wrong.len(), score.precision(), score.recall());
    let mut lines = vec![(graph.lines, seconds)];
    if let Some(dir) = value("--lines") {
        let begun = Instant::now();
        let large = SourceGraph::read(&[dir]).unwrap();
        lines.push((large.lines, begun.elapsed().as_secs_f64()));
    }
    if is_json {
        let mut unresolved: BTreeMap<String, usize> = BTreeMap::new();
        for one in &graph.unresolved {
            *unresolved.entry(one.why.to_string()).or_default() += 1;
        }
        let report = serde_json::json!({
            "functions": graph.functions.len(), "calls": found, "mir": truth.calls.len(),
            "precision": precision, "recall": recall, "unresolved": unresolved,
            "missed": missed.keys().collect::<Vec<_>>(),
            "wrong": wrong.keys().collect::<Vec<_>>(),
            "read": lines.iter().map(|(lines, seconds)|
                serde_json::json!({ "lines": lines, "seconds": seconds })).collect::<Vec<_>>(),
        });
        println!("{report:#}");
        return;
    }
    if let Some((precise, seconds)) = &corrected {
        let score = Score::new(&by_syntax, &truth);
        println!(
            "by syntax alone: precision {:.3}, recall {:.3}, {} unresolved",
            score.precision(),
            score.recall(),
            by_syntax.unresolved.len()
        );
        println!("corrected in {seconds:.2} s: {precise:?}");
    }
    for (kind, edges) in [("missed", missed), ("wrong", wrong)] {
        for ((from, to), place) in edges {
            println!("{kind}: {from} -> {to} at {place}");
        }
    }
    println!("{found} calls, {} in MIR, {right} in both", truth.calls.len());
    println!("precision {precision:.3}, recall {recall:.3}, {} unresolved", graph.unresolved.len());
    for (lines, seconds) in lines {
        println!("{lines} lines in {seconds:.2} s");
    }
}

/// Compiles the library in `root` for its MIR.
fn compile(root: &Path, package: &[&str]) -> String {
    let out = tempfile::tempdir().unwrap();
    let file = out.path().join("crate.mir");
    let status = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()))
        .args(["rustc", "--lib"])
        .args(package)
        .args(["--", &format!("--emit=mir={}", file.display())])
        .args(MIR_FLAGS)
        .env("RUSTC_BOOTSTRAP", "1")
        .current_dir(root)
        .status()
        .unwrap();
    assert!(status.success(), "cargo rustc: {status}");
    std::fs::read_to_string(file).unwrap()
}

/// The resolved calls against those of the compiler; each difference has a location.
struct Score {
    right: usize,
    missed: BTreeMap<Edge, String>,
    wrong: BTreeMap<Edge, String>,
}

impl Score {
    fn new(graph: &SourceGraph, truth: &mir::Truth) -> Score {
        let types: HashSet<&str> = graph
            .names
            .iter()
            .filter(|name| name.kind == NameKind::Type)
            .map(|name| &*name.name)
            .collect();
        let (mut missed, mut wrong) = (truth.calls.clone(), BTreeMap::new());
        let mut files = HashMap::new();
        // A function that is passed as a value is not called there.
        for call in graph
            .calls
            .iter()
            .filter(|call| !matches!(call.kind, CallKind::Callback | CallKind::Value))
        {
            let from = &graph.functions[call.from].name;
            let to = &graph.functions[call.declared.unwrap_or(call.to)];
            if !truth.callers.contains(from)
                || to.of_trait.as_deref().is_some_and(names::is_implicit)
            {
                continue;
            }
            let edge = (from.clone(), to.name.clone());
            let mut accepted = vec![edge.clone()];
            // MIR names the method of a blanket impl after its trait.
            if let (Some(of_trait), Some((owner, method))) =
                (&to.of_trait, to.name.split_once("::"))
                && !types.contains(owner)
            {
                accepted.push((from.clone(), format!("{of_trait}::{method}")));
            }
            let through_pointer = truth.forwarded.iter().filter(|(_, inner)| *inner == edge);
            accepted.extend(through_pointer.map(|(outer, _)| outer.clone()));
            accepted.retain(|edge| truth.calls.contains_key(edge));
            let file =
                files.entry(&call.file).or_insert_with(|| mir::canonical(Path::new(&*call.file)));
            if accepted.is_empty()
                && truth.lines.get(file).is_some_and(|lines| lines.contains(&call.line))
            {
                wrong.entry(edge).or_insert(format!("{}:{}", call.file, call.line));
            }
            accepted.iter().for_each(|edge| drop(missed.remove(edge)));
        }
        Score { right: truth.calls.len() - missed.len(), missed, wrong }
    }

    fn precision(&self) -> f64 {
        self.right as f64 / (self.right + self.wrong.len()) as f64
    }

    fn recall(&self) -> f64 {
        self.right as f64 / (self.right + self.missed.len()) as f64
    }
}
