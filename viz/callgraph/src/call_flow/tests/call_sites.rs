//! Each call has its own node, which an author can pick, label and check.

use super::*;
use crate::call_flow::recipe::{Recipe, Snapshot, renamed};

const LEAVES: &str = "fn write() {} fn flush() {} fn swap() {} fn reply() {}";
const COMMIT: &str = "fn commit(two_phase: bool, result: Result<u8, u8>) {
    if let Err(_) = result { reply(); return; }
    write(); if two_phase { flush(); } swap(); write(); flush(); reply(); }";

pub(super) fn recipe(keys: &str) -> CallFlowOptions {
    Recipe::parse(&format!("source = '.'\nroot = 'commit'\ncomments = 'off'\n{keys}"))
        .unwrap()
        .options()
}

pub(super) fn drawn(source: &str, keys: &str) -> Result<FlowGraph, CallFlowError> {
    Ok(model(&format!("{source} {LEAVES}")).call_flow(&recipe(keys))?.graph)
}

/// Returns each node below the root after the titles of its frames.
pub(super) fn steps(graph: &FlowGraph) -> Vec<String> {
    let step = |(_, node): (_, &FlowNode)| {
        [frames(graph, &node.identity), vec![node.title.clone()]].concat().join(" / ")
    };
    graph.nodes().skip(1).map(step).collect()
}

fn notes(graph: &FlowGraph) -> Vec<(&str, &str)> {
    graph
        .nodes()
        .filter_map(|(_, node)| Some((node.identity.as_str(), node.note.as_deref()?)))
        .collect()
}

#[test]
fn a_pick_selects_calls_whatever_the_formatting() {
    let reformatted = COMMIT.replace("; ", ";\n    log::info!(\"{:?}\", flush());\n");
    for source in [COMMIT, &reformatted] {
        for (pick, is_first) in [
            ("flush #1", true),
            ("flush #2", false),
            ("flush before swap", true),
            ("commit > flush after swap", false),
            ("flush under two_phase", true),
        ] {
            let flushes = |keys: String| {
                let steps = steps(&drawn(source, &keys).unwrap());
                let flushes = steps.iter().filter(|step| step.ends_with("flush"));
                flushes.map(|step| step.contains("two_phase")).collect::<Vec<_>>()
            };
            assert_eq!(flushes(format!("show = '{pick}'")), [is_first], "{pick}");
            assert_eq!(flushes(format!("show = 'flush'\nhide = '{pick}'")), [!is_first], "{pick}");
        }
    }
}

#[test]
fn a_note_avoids_error_paths_unless_it_picks_one() {
    let graph = drawn(COMMIT, "show = ['reply']\nnotes = { reply = 'done' }").unwrap();
    assert_eq!(notes(&graph), [("reply #2", "done")]);

    let both = "show = ['reply']\nnotes = { reply = 'done', 'reply under Err' = 'failed' }";
    assert_eq!(notes(&drawn(COMMIT, both).unwrap()), [("reply", "failed"), ("reply #2", "done")]);

    let guards = "fn commit(a: bool) { if a { reply(); return } if !a { reply(); return } }";
    let graph = drawn(guards, "notes = { reply = 'done' }").unwrap();
    assert!(graph.warnings()[0].contains("pick one"), "{:?}", graph.warnings());
}

#[test]
fn a_stated_edge_starts_at_the_picked_call() {
    let source = format!("{COMMIT} fn replicate() {{}}");
    let graph = drawn(&source, "show = 'flush'\nedges = [{ from = 'flush #2', to = 'replicate' }]")
        .unwrap();
    assert_eq!(hand_offs(&graph), ["flush #2 -> replicate: stated"]);
}

#[test]
fn guards_and_concurrent_arms_have_frames() {
    for (body, expected) in [
        ("if a { if swap() { return } return } write()", "unless a (return) / write"),
        ("match a { 0 => {} _ => return } write()", "unless a is not 0 (return) / write"),
        (
            "match a { Some(0) => {} Some(_) => write(), None => {} }",
            "match a: Some(_), but not Some(0) => / write",
        ),
        (
            "match a { Ok(None) => {} Ok(Some(_)) => write(), _ => {} }",
            "match a: Ok(Some(_)) => / write",
        ),
        ("match a { Some(_) if write() => return, _ => {} }", "testing Some(_) if write() / write"),
        ("#[cfg(windows)] if a { return } write()", "unless cfg(windows) && a (return) / write"),
        (
            "loop { if a { write(); if a { continue } return } }",
            "loop / if a · continues or returns / write",
        ),
        ("loop { write(); break }", "loop · breaks / write"),
        ("unwrap_or!(a, return); a || return; write()", "write"),
        ("return; write()", "unreachable (after return) / write"),
        ("if a { return } write()", "unless a (return) / write"),
        ("if !a { bail!(\"no\") } write()", "only if a (else return) / write"),
        ("let Some(_) = a else { return }; write()", "only if a is Some(_) (else return) / write"),
        ("match a { None => return, _ => {} } write()", "unless a is None (return) / write"),
        (
            "'all: loop { loop { if a { break 'all } } write() }",
            "loop / unless a, in a loop (break 'all) / write",
        ),
        ("a.map(|b| { if b { return } }); write()", "write"),
        ("if a { return } else { write() }", "if !a / write"),
        ("if a { } else if write() { }", "if !a / write"),
        ("tokio::join!(write(), swap());", "join!: concurrent, in any order / write"),
        (
            "select! { _ = write() => {} }",
            "select!: concurrent, the first ready arm wins / _ = write() => / write",
        ),
    ] {
        let graph = drawn(&format!("fn commit(a: bool) {{ {body} }}"), "show = 'write'").unwrap();
        assert_eq!(steps(&graph), [expected], "{body}");
    }
}

#[test]
fn a_label_replaces_only_the_operands_that_it_names() {
    for (condition, piece, expected) in [
        ("a > 1 && self.is_durable(a)", "self.is_durable(", "if a > 1 && it is safe"),
        ("a > 1 && self.is_durable(a)", "a > 1 ... is_durable", "if it is safe"),
        ("ready || a", "ready", "if it is safe || a"),
        ("!ready", "ready", "if !(it is safe)"),
        ("!busy", "!busy", "if it is safe"),
    ] {
        let source = format!("fn commit(a: u8) {{ if {condition} {{ flush() }} }}");
        let graph =
            drawn(&source, &format!("conditions = {{ '{piece}' = 'it is safe' }}")).unwrap();
        assert_eq!(frames(&graph, "flush"), [expected]);
    }
}

#[test]
fn a_snapshot_notices_what_decides_a_call_and_ignores_formatting() {
    let options = recipe("show = 'flush'");
    let read = |body: &str| {
        let source = format!("fn commit(a: u8, b: u8) {{ {body} }} {LEAVES}");
        facts::package("", &[("lib.rs", &source)], &Features::default()).unwrap()
    };
    let chart = |body| read(body).call_flow_with_snapshot(&options).unwrap().graph;

    for (old, new, is_change) in [
        ("match a { 0 => flush(), _ => {} }", "match b { 0 => flush(), _ => {} }", true),
        ("match a { 0 => {} _ => flush() }", "match a { 1 => {} _ => flush() }", true),
        (
            "match a { 0 => {} _ => return } flush()",
            "match a { 1 => {} _ => return } flush()",
            true,
        ),
        ("flush()", "return; flush()", true),
        ("loop { flush(); }", "loop { flush(); break; }", true),
        ("#[cfg(windows)] if a { return } flush()", "if a { return } flush()", true),
        ("if a.any(|x| x) { flush() }", "if a.any(|x| {\n x\n }) /* why */ { flush() }", false),
    ] {
        let (before, mut after) = (Snapshot::of(&mut chart(old)), chart(new));
        assert_eq!(!before.changes(&read(new), &options).0.is_empty(), is_change, "{new}");
        assert!(is_change || before.looks_like(&Snapshot::of(&mut after), &after, &options));
    }
}

#[test]
fn one_error_has_every_wrong_name() {
    let keys = "show = ['flsh', 'write #3', 'swap', 'swp']\nhide = 'rply'\n\
        notes = { flsh = 'a', 'swap #2' = 'b' }\nconditions = { three_phase = 'c' }";
    let error = drawn(COMMIT, keys).unwrap_err();
    let names: Vec<_> = error.parts().iter().filter_map(CallFlowError::name).collect();
    assert_eq!(names, ["flsh", "write #3", "swp", "rply", "three_phase", "swap #2"]);
}

#[test]
fn names_work_as_the_source_and_the_chart_write_them() {
    let source = "mod jobs { pub enum Task { Run(u8) } } use jobs::Task as Job;
        struct Log; impl Log { fn add(&self) {} }
        trait Fast { fn put(&self); } trait Slow { fn put(&self); }
        impl Fast for Log { fn put(&self) { swap() } } impl Slow for Log { fn put(&self) { flush() } }
        fn commit(wal: Log, undo: Log, tx: Sender<Job>) {
            undo.add(); if true { wal.add(); } tx.send(Job::Run(1)); Fast::put(&wal); Slow::put(&wal); }";
    for (name, expected) in [
        ("wal.add", &["if true / Log::add"][..]),
        ("tx.send()", &["Sender::send"]),
        ("Job::Run", &["Task::Run"]),
    ] {
        assert_eq!(steps(&drawn(source, &format!("show = '{name}'")).unwrap()), expected);
    }

    let model = model(&format!("{source} {LEAVES}"));
    for root in ["<Log as Slow>::put", "Log::put (Slow)", "Log::put (Slow) +1"] {
        assert_eq!(
            names(&model.call_flow(&options(root, "")).unwrap().graph),
            ["Log::put", "flush"]
        );
    }
}

#[test]
fn a_provided_method_calls_only_the_methods_of_its_type() {
    let source = "trait Store { fn put(&self, x: u8);
            fn save(&self, x: u8) { self.twice(x) } fn twice(&self, x: u8) { self.put(x) } }
        struct Disk(u8); impl Store for Disk { fn put(&self, x: u8) { flush() } }
        struct Ram(u8); impl Store for Ram { fn put(&self, x: u8) { swap() } }
        fn commit(disk: Disk, ram: Ram) { disk.save(1); ram.save(2); }";
    let expected =
        ["Store::save", "twice", "Disk::put", "flush", "Store::save", "twice", "Ram::put", "swap"];
    assert_eq!(steps(&drawn(source, "").unwrap()), expected);
}

#[test]
fn many_implementations_are_one_node_until_expanded() {
    let source = "trait Key { fn bytes(&self); } struct A(u8); struct B(u8); struct C(u8);
        impl Key for A { fn bytes(&self) { write() } } impl Key for B { fn bytes(&self) { write() } }
        impl Key for C { fn bytes(&self) { write() } } fn commit(key: &dyn Key) { key.bytes() }";
    assert_eq!(notes(&drawn(source, "").unwrap()), [("Key::bytes", "3 implementations")]);

    let shown = drawn(source, "show = 'Key::bytes'").unwrap();
    assert_eq!(notes(&shown), [("Key::bytes", "3 implementations")]);

    let expanded = steps(&drawn(source, "expand = 'Key::bytes'").unwrap());
    assert!(expanded.contains(&"one of / C::bytes".to_owned()), "{expanded:?}");
}

#[test]
fn the_legend_names_undrawn_functions_that_run_a_shown_step() {
    let source = "fn commit() { flush(); grow() } fn grow() { flush() }";
    let legend = |keys| drawn(source, keys).unwrap().annotations.legend.clone();
    assert_eq!(legend("show = 'flush'"), ["not drawn: flush also runs in grow"]);
    assert!(legend("show = 'flush'\nhide = 'grow'").is_empty());
}

#[test]
fn hidden_functions_that_recurse_or_multiply_end() {
    let recursive = "fn commit() { walk() } fn walk() { flush(); walk() }";
    assert_eq!(
        steps(&drawn(recursive, "show = 'flush'\nhide = 'walk'").unwrap())[..2],
        ["flush", "walk"]
    );

    let level = |index| format!("pub fn f{index}() {{ f{0}(); f{0}() }}", index + 1);
    let levels: String = (0..40).map(level).collect();
    let source = format!(
        "fn commit() {{ deep::f0() }} mod deep {{ {levels} fn f40() {{ crate::flush() }} }}"
    );
    assert!(matches!(
        drawn(&source, "show = 'flush'\nhide = 'deep'"),
        Err(CallFlowError::TooManyCalls)
    ));
}

#[test]
fn a_snapshot_notices_each_change_of_a_drawn_call() {
    let options = recipe("show = ['write', 'flush after swap', 'swap']");
    let package =
        |source: &str| facts::package("", &[("lib.rs", source)], &Features::default()).unwrap();
    let read = |source: &str| package(&format!("{source} {LEAVES}"));
    let snapshot = Snapshot::of(&mut read(COMMIT).call_flow_with_snapshot(&options).unwrap().graph);

    for (old, new, expected) in [
        (
            "swap(); write();",
            "swap();",
            "gone: in commit, write is called once; it was called 2 times",
        ),
        (
            "swap();",
            "swap(); swap();",
            "new: in commit, swap is called 2 times; it was called once",
        ),
        (
            "write(); flush(); r",
            "flush(); write(); r",
            "reordered: in commit, flush now comes before write",
        ),
        (
            "swap();",
            "if two_phase { return } swap();",
            "condition: in commit, swap has a new guard before it: `if two_phase · returns`",
        ),
        ("reply(); return;", "reply();", "condition: in commit, write has lost the guard"),
        ("; ", ";\n\n", ""),
    ] {
        let (changes, _) = snapshot.changes(&read(&COMMIT.replace(old, new)), &options);
        let lines: String = changes
            .iter()
            .map(|change| format!("{}: {}\n", change.kind.name(), change.text))
            .collect();
        assert!(lines.starts_with(expected) && lines.is_empty() == expected.is_empty(), "{lines}");
    }

    let renamed_source = format!("{COMMIT} {LEAVES}").replace("swap", "switch");
    let (_, renames) = snapshot.changes(&package(&renamed_source), &options);
    assert_eq!(
        renamed("show = ['flush after swap', 'swap #1']", &renames),
        "show = ['flush after switch', 'switch #1']"
    );
}

#[test]
fn times_are_those_of_the_drawn_path() {
    let span = |path: &str, ms: u64| format!("{path}: close time.busy={ms}ms time.idle=0ns\n");
    let log = [
        ("commit:save:flush", 1),
        ("commit:save", 2),
        ("commit:flush", 5),
        ("commit:grow:flush", 50),
        ("commit:grow", 51),
        ("commit", 60),
        ("flush", 70),
    ];
    let log: String = log.into_iter().map(|(path, ms)| span(path, ms)).collect();
    let traces = raftlens_formats::read(log.as_bytes()).unwrap().traces;

    let model = model(&format!(
        "fn commit() {{ save(); flush(); grow() }} fn save() {{ flush() }} fn grow() {{ flush() }} {LEAVES}"
    ));
    let mut graph = model.call_flow(&recipe("show = ['save', 'flush']")).unwrap().graph;
    assert_eq!(model.add_times(&mut graph, &traces), Ok(4));

    let times = |name| (node(&graph, name).calls, node(&graph, name).latency.sum_ns() / 1_000_000);
    assert_eq!([times("flush"), times("flush #2")], [(1, 1), (1, 5)]);
}
