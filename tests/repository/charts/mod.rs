//! Checks the charts in `dot/` against the notes that they derive from, the code that they
//! document, and the demo's traces.

#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a test stops, and says what it saw")]

mod compare;
mod coverage;
mod notes;
mod raft_rs;
mod recorded;
mod source;
mod tables;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::BufReader;
use std::path::Path;
use std::process::{Command, Stdio};

use raftlens_viz::internal::{Chart, ChartNode};
use raftlens_viz::{FlowGraph, NodeKind, Options};

use compare::compare;
use coverage::{Call, coverage, documented, is_enough, measured};
use recorded::{Recorded, core_records};
use tables::{Difference, Element, differences, in_no_chart, names_in_code};

const NOTES: &str = include_str!("notes.txt");
const PAGE: &str = include_str!("differences.md");
/// The charts that are also in the notes.
const CHARTS: [(&str, &str); 6] = [
    ("async_snapshot", include_str!("../../../dot/1_async_snapshot.dot")),
    ("router_send", include_str!("../../../dot/2_router_send.dot")),
    ("inspect", include_str!("../../../dot/3_inspect.dot")),
    ("read_local", include_str!("../../../dot/4_read_local.dot")),
    ("read_index", include_str!("../../../dot/5_read_index.dot")),
    ("apply_reads", include_str!("../../../dot/6_apply_reads.dot")),
];

/// Charts of related paths. They also show steps that have no span.
const RELATED: [(&str, &str); 7] = [
    ("lease_life", include_str!("../../../dot/7_lease_life.dot")),
    ("delegates", include_str!("../../../dot/8_delegates.dot")),
    ("snapshot_cache", include_str!("../../../dot/9_snapshot_cache.dot")),
    ("raft_read_index", include_str!("../../../dot/10_raft_read_index.dot")),
    ("follower_read", include_str!("../../../dot/11_follower_read.dot")),
    ("renew_lease", include_str!("../../../dot/12_renew_lease.dot")),
    ("write", include_str!("../../../dot/13_write.dot")),
];

/// A chart, and its node that stands in a branch of its caller there. The function has other callers,
/// so its span records only its type. `tests/demo/read_path_words.rs` checks the branch against the source.
const IN_BRANCH_OF_CALLER: (&str, &str) = ("read_index", "Peer::inspect_lease");

type Named = (&'static str, Chart);

fn parsed((name, text): (&'static str, &str)) -> Named {
    (name, Chart::parse(text).unwrap())
}

fn charts() -> Vec<Named> {
    CHARTS.map(parsed).into()
}

fn related_charts() -> Vec<Named> {
    RELATED.map(parsed).into()
}

fn all_charts() -> Vec<Named> {
    let mut all = charts();
    all.extend(related_charts());
    all
}

fn root() -> &'static Path {
    Path::new(".")
}

/// Panics with one error per line, if there are any.
#[track_caller]
fn assert_none(errors: &[String]) {
    assert!(errors.is_empty(), "{} faults:\n{}", errors.len(), errors.join("\n"));
}

#[test]
fn every_node_and_edge_of_the_notes_is_drawn_or_explained() {
    let notes = notes::parse(NOTES);
    let rows = differences(PAGE);
    let (mut nodes, mut edges, mut boxes_kept, mut arrows_kept) = (0, 0, 0, 0);
    let mut errors = Vec::new();
    for ((name, ours), notes) in charts().iter().zip(&notes) {
        assert_eq!(*name, notes.name);
        let rows: Vec<&Difference> = rows.iter().filter(|row| row.chart == *name).collect();
        let found = compare(notes, ours, &rows);
        nodes += notes.nodes.len();
        edges += notes.edges.len();
        boxes_kept += found.nodes_kept;
        arrows_kept += found.edges_kept;
        errors.extend(found.errors);
    }
    for row in rows.iter().filter(|row| CHARTS.iter().all(|(name, _)| row.chart != *name)) {
        errors.push(format!("a row is about no chart: {row:?}"));
    }
    println!("as in the notes: {boxes_kept} of {nodes} boxes, {arrows_kept} of {edges} arrows");
    for change in ["renamed", "moved", "retired", "redrawn", "added"] {
        let count = |is_box: bool| {
            let of_kind = |row: &&Difference| {
                let element = row.notes.as_ref().or(row.here.as_ref());
                row.has(change) && matches!(element, Some(Element::Node(_))) == is_box
            };
            rows.iter().filter(of_kind).count()
        };
        println!("{change}: {} boxes, {} arrows", count(true), count(false));
    }
    assert_none(&errors);
    assert_eq!((nodes, edges), (95, 111), "the notes are complete");
}

#[test]
fn a_missing_edge_or_node_is_detected() {
    let notes = notes::parse(NOTES);
    let rows = differences(PAGE);
    let rows: Vec<&Difference> = rows.iter().filter(|row| row.chart == "inspect").collect();
    let ours = Chart::parse(CHARTS[2].1).unwrap();
    let errors = |chart: &Chart, rows: &[&Difference]| compare(&notes[2], chart, rows).errors;

    let mut broken = ours.clone();
    broken.arrows.remove(0);
    assert_eq!(
        errors(&broken, &rows),
        ["inspect: propose -> inspect is not drawn, and has no row"]
    );

    let mut broken = ours.clone();
    broken.boxes[0].id = "Peer::suggest".to_owned();
    assert_eq!(errors(&broken, &rows), ["inspect: propose is renamed, and no row says so"]);

    let mut broken = ours.clone();
    broken.boxes[0].owner.push("inner".to_owned());
    assert_eq!(errors(&broken, &rows), ["inspect: propose is moved, and no row says so"]);

    // Both a missing row and a superfluous row are errors.
    assert_eq!(errors(&ours, &[]).len(), rows.len());
    let needless = differences(&PAGE.replace("| inspect | - |", "| inspect | `bound` |"));
    let needless: Vec<&Difference> = needless.iter().filter(|row| row.chart == "inspect").collect();
    assert!(!errors(&ours, &needless).is_empty());
}

#[test]
fn every_chart_in_the_directory_is_covered() {
    let mut here: Vec<String> = fs::read_dir(root().join("dot"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|ending| ending == "dot"))
        .map(|path| fs::read_to_string(path).unwrap())
        .collect();
    let mut known: Vec<&str> = CHARTS.iter().chain(&RELATED).map(|(_, text)| *text).collect();
    here.sort();
    known.sort_unstable();
    assert!(here == known, "{} files in dot/, {} charts here", here.len(), known.len());
    for (name, chart) in all_charts() {
        assert_eq!(chart.name, name);
    }
}

#[test]
fn node_identities_are_unique_within_a_chart() {
    for (name, chart) in all_charts() {
        let identities: BTreeSet<&str> = chart.boxes.iter().map(|one| one.id.as_str()).collect();
        assert_eq!(identities.len(), chart.boxes.len(), "{name}: two boxes with one id");
        // `read_index` would be ambiguous between three functions, so every node is declared
        // explicitly.
        assert!(chart.boxes.iter().all(|one| !one.classes.is_empty()), "{name}");
    }
}

/// Returns an error if a node does not correspond to an item in the source.
fn code_error(drawn: &ChartNode, in_code: &BTreeMap<String, String>) -> Option<String> {
    let id = &drawn.id;
    let Some(url) = &drawn.url else { return Some(format!("{id} has no URL")) };
    if drawn.classes.iter().any(|class| class == "external") {
        let names_raft_rs = url.starts_with("https://github.com/tikv/raft-rs/");
        return (!names_raft_rs).then(|| format!("{id} is external, and {url} is not raft-rs"));
    }
    let Ok(source) = fs::read_to_string(root().join(url)) else {
        return Some(format!("{id}: there is no file {url}"));
    };
    let name = in_code.get(id).unwrap_or(id);
    (!source::defines(&source, name)).then(|| format!("{id}: {url} defines no {name}"))
}

#[test]
fn every_node_is_defined_in_the_file_of_its_url() {
    let in_code: BTreeMap<String, String> = names_in_code(PAGE).into_iter().collect();
    let nodes: Vec<ChartNode> =
        all_charts().into_iter().flat_map(|(_, chart)| chart.boxes).collect();
    let errors: Vec<String> =
        nodes.iter().filter_map(|drawn| code_error(drawn, &in_code)).collect();
    assert_none(&errors);
    // An obsolete row is an error, like a missing one.
    for id in in_code.keys() {
        let mut drawn = nodes.iter().filter(|drawn| drawn.id == *id);
        let is_needed = drawn.any(|drawn| code_error(drawn, &BTreeMap::new()).is_some());
        assert!(is_needed, "{id} needs no row in the table of names");
    }
}

#[test]
fn a_node_without_code_is_detected() {
    let chart = Chart::parse(CHARTS[2].1).unwrap();
    let error = |change: fn(&mut ChartNode)| {
        let mut drawn =
            chart.boxes.iter().find(|drawn| drawn.id == "Peer::inspect").unwrap().clone();
        assert_eq!(code_error(&drawn, &BTreeMap::new()), None);
        change(&mut drawn);
        code_error(&drawn, &BTreeMap::new()).unwrap()
    };
    let wrong_file = error(|drawn| drawn.url = Some("core/src/lease/mod.rs".to_owned()));
    assert_eq!(wrong_file, "Peer::inspect: core/src/lease/mod.rs defines no Peer::inspect");
    let no_file = error(|drawn| drawn.url = Some("core/src/nothing.rs".to_owned()));
    assert_eq!(no_file, "Peer::inspect: there is no file core/src/nothing.rs");
    let no_function = error(|drawn| drawn.id = "Peer::inspekt".to_owned());
    assert_eq!(
        no_function,
        "Peer::inspekt: core/src/peer/read/inspect.rs defines no Peer::inspekt"
    );
    let foreign = error(|drawn| drawn.classes.push("external".to_owned()));
    assert!(foreign.contains("not raft-rs"), "{foreign}");
}

/// Returns the mismatches between what is recorded and what is drawn. Only the charts from the
/// notes are restricted to recorded nodes.
fn recording_errors(
    charts: &[(&str, Chart)],
    related_charts: &[(&str, Chart)],
    recorded: &BTreeSet<Recorded>,
    elsewhere: &[String],
) -> Vec<String> {
    let mut errors = Vec::new();
    let is_of_notes = |name: &str| charts.iter().any(|(known, _)| *known == name);
    for (name, chart) in charts.iter().chain(related_charts) {
        for drawn in &chart.boxes {
            let mut owner = drawn.owner.join("/");
            if (*name, drawn.id.as_str()) == IN_BRANCH_OF_CALLER {
                owner = drawn.owner[0].clone();
            }
            let owners: Vec<&str> = recorded
                .iter()
                .filter(|one| one.identity == drawn.id)
                .map(|one| one.owner.as_str())
                .collect();
            if owners.is_empty() {
                if is_of_notes(name) {
                    errors.push(format!("{name}: {} is drawn, and never recorded", drawn.id));
                }
            } else if !owners.contains(&owner.as_str()) {
                errors.push(format!(
                    "{name}: {} is drawn in {owner}, recorded in {owners:?}",
                    drawn.id
                ));
            }
        }
    }
    let is_drawn = |identity: &str| {
        let mut nodes = charts.iter().chain(related_charts).flat_map(|(_, chart)| &chart.boxes);
        nodes.any(|drawn| drawn.id == identity)
    };
    let identities: BTreeSet<&str> = recorded.iter().map(|one| one.identity.as_str()).collect();
    for identity in &identities {
        match (is_drawn(identity), elsewhere.iter().any(|other| other == identity)) {
            (false, false) => {
                errors.push(format!("{identity} is recorded, and in no chart or table"))
            }
            (true, true) => errors.push(format!("{identity} is in a chart, so its row is wrong")),
            (true, false) | (false, true) => {}
        }
    }
    for other in elsewhere.iter().filter(|other| !identities.contains(other.as_str())) {
        errors.push(format!("{other} is in the table, and never recorded"));
    }
    errors
}

#[test]
fn recorded_spans_are_drawn_in_their_clusters() {
    let (charts, related_charts) = (charts(), related_charts());
    let errors = recording_errors(&charts, &related_charts, &core_records(), &in_no_chart(PAGE));
    assert_none(&errors);
}

#[test]
fn a_node_in_the_wrong_cluster_is_detected() {
    let (mut charts, mut related_charts) = (charts(), related_charts());
    let recorded = core_records();
    // In a chart from the notes, and in `lease_life`.
    for (_, chart) in [&mut charts[2], &mut related_charts[0]] {
        let index = chart.boxes.iter().position(|drawn| drawn.id == "Lease::inspect").unwrap();
        chart.boxes[index].owner = vec!["Peer".to_owned()];
    }
    let errors = recording_errors(&charts, &related_charts, &recorded, &in_no_chart(PAGE));
    let error =
        |chart| format!(r#"{chart}: Lease::inspect is drawn in Peer, recorded in ["Lease"]"#);
    assert_eq!(errors, [error("inspect"), error("lease_life")]);
}

/// The calls in the trace that the demo writes.
fn demo_calls() -> BTreeSet<Call> {
    let out = tempfile::tempdir().unwrap();
    let status = Command::new(env!("CARGO_BIN_EXE_raftlens"))
        .args(["demo", "--output"])
        .arg(out.path())
        .stdout(Stdio::null())
        .status()
        .unwrap();
    assert!(status.success(), "raftlens demo: {status}");
    let file = fs::File::open(out.path().join("traces.otlp.jsonl")).unwrap();
    let traces = raftlens_tracer::format::read(BufReader::new(file)).unwrap().traces;
    measured(&FlowGraph::from_trace(&traces, &Options::default()).unwrap())
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn demo_covers_90_percent_of_documented_calls_long_test() {
    let (recorded, ran) = (core_records(), demo_calls());
    let (mut all_found, mut all_missing) = (BTreeSet::new(), BTreeSet::new());
    for (name, chart) in all_charts() {
        let calls = documented(&chart, &recorded);
        let (found, missing) = coverage(&calls, &ran);
        println!("{name}: {} of {} documented calls ran", found.len(), calls.len());
        for call in &missing {
            println!("    never ran: {call}");
        }
        all_found.extend(found.into_iter().cloned());
        all_missing.extend(missing.into_iter().cloned());
    }
    let (found, missing) = (all_found.len(), all_missing.len());
    println!("together, each call once: {found} of {}", found + missing);
    assert!(is_enough(found, missing), "only {found} of {} calls ran", found + missing);
}

#[test]
fn calls_that_never_ran_are_counted_as_missing() {
    let chart = Chart::parse(CHARTS[2].1).unwrap();
    let calls = documented(&chart, &core_records());
    let names: Vec<String> = calls.iter().map(Call::to_string).collect();
    assert!(names.contains(&"Peer::propose -> Peer::inspect".to_owned()), "{names:?}");
    // Branches and values have no spans, so their edges cannot be measured.
    assert!(names.iter().all(|name| !name.contains("RequestPolicy")), "{names:?}");

    let mut ran: BTreeSet<Call> = calls.clone();
    let lost = ran.pop_first().unwrap();
    let (found, missing) = coverage(&calls, &ran);
    assert_eq!((found.len(), missing), (calls.len() - 1, vec![&lost]));
    assert!(is_enough(9, 1) && !is_enough(8, 1) && !is_enough(0, 0));
}

#[test]
fn records_keep_their_fields_and_ports() {
    let chart = Chart::parse(CHARTS[4].1).unwrap();
    let queue = chart.boxes.iter().position(|drawn| drawn.id == "ReadIndexQueue").unwrap();
    let fields = [
        "reads: VecDeque<ReadIndexRequest<S>>",
        "ready_cnt: usize",
        "handled_cnt: usize",
        "contexts: BTreeMap<Uuid, usize>",
        "retry_countdown: usize",
    ];
    let expected = NodeKind::Struct { fields: fields.map(str::to_owned).into() };
    assert_eq!(chart.boxes[queue].kind, expected);
    let ports: BTreeSet<&str> =
        chart.arrows.iter().filter_map(|edge| edge.to_port.as_deref()).collect();
    assert_eq!(ports, BTreeSet::from([fields[0], fields[3]]));
}

#[test]
fn the_fields_of_the_six_charts_are_declared_in_their_files() {
    let mut checked = 0;
    for (_, text) in CHARTS {
        for record in Chart::parse(text).unwrap().boxes.iter().filter(|node| !node.is_external()) {
            let NodeKind::Struct { fields } = &record.kind else { continue };
            let code = fs::read_to_string(root().join(record.url.as_ref().unwrap())).unwrap();
            for field in fields {
                assert!(code.contains(field), "{} has no field `{field}`", record.id);
                checked += 1;
            }
        }
    }
    assert!(checked > 10, "{checked}");
}
