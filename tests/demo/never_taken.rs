//! `tests/never_taken.md` must explain every part of the read-path charts that the demo does not
//! execute.

use std::path::Path;

use crate::program;
use crate::shared_run::copy_demo_output;

const CHARTS: [&str; 6] = [
    "1_async_snapshot",
    "2_router_send",
    "3_inspect",
    "4_read_local",
    "5_read_index",
    "6_apply_reads",
];

/// Returns the ids of the dimmed elements of an SVG.
fn dimmed(picture: &str) -> Vec<String> {
    let groups = picture.split("<g ").filter_map(|group| group.split_once('>'));
    let is_faint = groups.map(|(head, _)| head).filter(|head| head.contains(" faint"));
    let id = |head: &str| head.split("id=\"").nth(1)?.split('"').next().map(str::to_owned);
    is_faint.filter_map(id).collect()
}

#[test]
fn every_unexecuted_element_is_explained() {
    let project = Path::new(".").canonicalize().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let raftlens = |arguments: &[&str]| {
        program::succeed(program::command(folder.path()).args(arguments));
    };
    copy_demo_output(&folder.path().join("out"));
    let page = std::fs::read_to_string(project.join("tests/never_taken.md")).unwrap();
    let source = project.join("core/src");
    for chart in CHARTS {
        let dot = project.join("dot").join(chart).with_extension("dot");
        let (dot, source) = (dot.to_str().unwrap(), source.to_str().unwrap());
        let run = "out/traces.otlp.jsonl";
        raftlens(&["draw", "--chart", dot, "--source", source, "--trace", run, "-o", "views.svg"]);
        let picture = std::fs::read_to_string(folder.path().join("views.svg")).unwrap();
        assert!(picture.contains("id=\"box-"), "{chart} has no boxes");
        for id in dimmed(&picture) {
            let row = format!("| {chart} | `{id}` |");
            assert!(
                page.contains(&row),
                "{chart} draws {id} faint, and tests/never_taken.md has no row {row}"
            );
        }
    }
}

#[test]
fn dimmed_elements_are_found() {
    let picture =
        r#"<g id="box-a" class="box"></g><g id="box-b" class="box never-taken faint"></g>"#;
    assert_eq!(dimmed(picture), ["box-b"]);
}
