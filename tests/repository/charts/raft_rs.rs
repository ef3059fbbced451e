//! Checks the raft-rs nodes of the charts against the raft-rs source that this workspace builds
//! with.
//!
//! A check against our own source treats these nodes as external and does not verify their edges.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use raft::storage::MemStorage;
use raftlens_viz::from_source::SourceGraph;
use raftlens_viz::internal::check::{CheckOptions, Mismatch, check};

use super::{Named, all_charts, assert_none};

/// The prefix of the `URL` of a raft-rs node, before its path in the repository.
const REPOSITORY: &str = "https://github.com/tikv/raft-rs/blob/v";

/// Keeps the source file of the first line that is logged.
struct FirstFile(&'static OnceLock<&'static str>);

impl slog::Drain for FirstFile {
    type Ok = ();
    type Err = slog::Never;

    fn log(&self, record: &slog::Record<'_>, _: &slog::OwnedKVList) -> Result<(), slog::Never> {
        self.0.get_or_init(|| record.file());
        Ok(())
    }
}

/// Returns the source directory and version of raft-rs, from the place of one of its log lines.
/// `cargo metadata` would need crates that `cargo test` does not download.
fn raft_rs() -> (PathBuf, String) {
    static FILE: OnceLock<&str> = OnceLock::new();
    let logger = slog::Logger::root(FirstFile(&FILE), slog::o!());
    let storage = MemStorage::new_with_conf_state((vec![1], vec![]));
    raft::RawNode::new(&raft::Config::new(1), storage, &logger).unwrap();

    let file = Path::new(FILE.get().unwrap());
    let directory = file.ancestors().find(|it| it.join("Cargo.toml").is_file()).unwrap();
    let manifest = std::fs::read_to_string(directory.join("Cargo.toml")).unwrap();
    let version = manifest.lines().find_map(|line| line.strip_prefix("version = ")).unwrap();
    (directory.to_owned(), version.trim_matches('"').to_owned())
}

fn both_sources(raft_rs: &Path) -> SourceGraph {
    SourceGraph::read(&[PathBuf::from("core/src"), raft_rs.join("src")]).unwrap()
}

/// Rewrites the chart's raft-rs nodes to refer to local source, and counts them.
fn with_local_source((name, mut chart): Named, version: &str) -> (Named, usize) {
    let mut count = 0;
    for drawn in &mut chart.boxes {
        let is_external = drawn.classes.iter().any(|class| class == "external");
        drawn.classes.retain(|class| class != "external");
        if is_external {
            let url = drawn.url.take().unwrap();
            let path = url.strip_prefix(&format!("{REPOSITORY}{version}/"));
            drawn.url = Some(path.unwrap_or_else(|| panic!("{name}: {url}")).to_owned());
            count += 1;
        }
    }
    ((name, chart), count)
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn raft_rs_nodes_match_its_source_long_test() {
    let (dir, version) = raft_rs();
    let source = both_sources(&dir);
    let (mut errors, mut nodes, mut edges) = (Vec::new(), 0, 0);
    for named in all_charts() {
        let ((name, chart), count) = with_local_source(named, &version);
        nodes += count;
        let checked = check(&chart, &source, None, CheckOptions::default());
        errors.extend(checked.faults.iter().map(|error| format!("{name}: {error}")));
        if name == "raft_read_index" {
            edges = checked.arrows;
        }
    }
    println!("{nodes} boxes of raft-rs {version}; {edges} arrows of raft_read_index are calls");
    assert_none(&errors);
    assert!(nodes > 0 && edges > 0);
}

#[test]
fn a_wrong_raft_rs_node_is_detected() {
    let (dir, version) = raft_rs();
    let source = both_sources(&dir);
    let chart = all_charts().into_iter().find(|(name, _)| *name == "raft_read_index").unwrap();
    let ((_, chart), _) = with_local_source(chart, &version);
    let place = |id: &str| chart.boxes.iter().position(|drawn| drawn.id == id).unwrap();
    let (advance, recv_ack) = (place("ReadOnly::advance"), place("ReadOnly::recv_ack"));
    let errors = |chart| check(&chart, &source, None, CheckOptions::default()).faults;

    let mut wrong = chart.clone();
    wrong.boxes[advance].id = "ReadOnly::advanse".to_owned();
    assert!(matches!(&errors(wrong)[..], [Mismatch::NoCode { of, .. }] if *of == advance));

    let mut wrong = chart.clone();
    wrong.boxes[advance].url = Some("src/raft.rs".to_owned());
    assert!(matches!(&errors(wrong)[..], [Mismatch::Moved { of, .. }] if *of == advance));

    let mut wrong = chart.clone();
    let call = wrong.arrows.iter().find(|edge| edge.to == advance).unwrap().clone();
    wrong.arrows.push(raftlens_viz::internal::ChartEdge { from: recv_ack, ..call });
    assert!(matches!(&errors(wrong)[..], [Mismatch::NoCall { .. }]));
}
