//! Caller graphs, and dependency graphs of modules and crates.

use std::fs;

use raftlens_callgraph::{FlowOptions, PartKind, SourceGraph, callers_graph};
use raftlens_graph::FlowGraph;
use raftlens_render::internal::Tone;

/// A drawing program with a cycle: the canvas calls the history, which calls the document, which
/// calls the canvas.
const EDITOR: [(&str, &str); 5] = [
    ("src/lib.rs", "pub mod canvas; pub mod document; pub mod history; pub mod paint;"),
    (
        "src/canvas.rs",
        "use crate::{history, paint}; pub fn click() { history::undo(); history::redo(); paint::fill(); }
         pub fn mark() {}",
    ),
    (
        "src/history.rs",
        "use crate::document; pub fn undo() { document::load(); document::save() } pub fn redo() { undo() }",
    ),
    (
        "src/document.rs",
        "use crate::canvas; pub fn load() { canvas::mark() } pub fn save() {} pub fn alone() {}",
    ),
    ("src/paint.rs", "pub fn fill() { deep::mix() } mod deep { pub fn mix() {} }"),
];

fn editor() -> SourceGraph {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("src")).unwrap();
    let manifest = "[package]\nname = \"editor\"\n";
    fs::write(dir.path().join("Cargo.toml"), manifest).unwrap();
    for (name, text) in EDITOR {
        fs::write(dir.path().join(name), text).unwrap();
    }
    SourceGraph::read(&[dir.path().to_owned()]).unwrap()
}

fn titles(graph: &FlowGraph) -> Vec<&str> {
    let mut titles: Vec<&str> = graph.nodes().map(|(_, item)| item.title.as_str()).collect();
    titles.sort_unstable();
    titles
}

#[test]
fn callers_are_drawn_to_the_requested_depth() {
    let source = editor();
    let callers = |depth| {
        let options = FlowOptions { depth, ..FlowOptions::default() };
        callers_graph(&source, "load", &options).unwrap()
    };
    assert_eq!(titles(&callers(1)), ["load", "undo"]);
    assert_eq!(callers(1).left_out.functions, 2);
    assert_eq!(titles(&callers(9)), ["click", "load", "redo", "undo"]);
}

#[test]
fn a_root_restricts_callers_to_paths_from_it() {
    let source = editor();
    let between = |root: &str, to: &str| {
        let options = FlowOptions { root: Some(root.into()), ..FlowOptions::default() };
        callers_graph(&source, to, &options).unwrap()
    };
    assert_eq!(titles(&between("redo", "load")), ["load", "redo", "undo"]);
    let none = between("save", "load");
    assert_eq!((titles(&none), none.edge_count()), (vec!["load", "save"], 0));
}

#[test]
fn a_module_cycle_is_reported_and_broken_at_its_weakest_edge() {
    let parts = editor().parts(PartKind::Module { levels: 1 });
    let names: Vec<&str> = parts.parts.iter().map(|item| item.name.as_str()).collect();
    let modules = ["editor::canvas", "editor::document", "editor::history", "editor::paint"];
    assert_eq!(names, modules, "what is deeper belongs to its module");
    let [cycle] = &parts.circles[..] else { panic!("{:?}", parts.circles) };
    let reported = parts.describe(cycle);
    let way = "editor::document -> editor::canvas -> editor::history -> editor::document: ";
    assert!(reported.starts_with(way), "{reported}");
    assert!(reported.contains("load -> mark") && reported.contains("document.rs:1"), "{reported}");
    let graph = parts.flow_graph("editor");
    let wrong = graph.edges().filter(|(.., edge)| edge.tone == Tone::Wrong);
    let wrong: Vec<_> = wrong.map(|(_, from, to, _)| [from, to]).collect();
    let [[from, to]] = wrong[..] else { panic!("{wrong:?}") };
    assert_eq!([&*graph.node(from).title, &*graph.node(to).title], ["document", "canvas"]);
    assert!(editor().parts(PartKind::Crate).uses.is_empty());
}

#[test]
fn dependencies_are_transitively_reduced() {
    // Layers shop, orders and store. The store calls back into the shop, and all of them log.
    let text = "mod shop { pub fn buy() { crate::orders::add(); crate::orders::add(); crate::store::read(); crate::log::say() }
            pub fn told() {} }
        mod orders { pub fn add() { crate::store::read(); crate::store::read(); crate::log::say() } }
        mod store { pub fn read() { crate::log::say(); crate::shop::told() } }
        mod log { pub fn say() {} }";
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("lib.rs"), text).unwrap();
    let parts =
        SourceGraph::read(&[dir.path().to_owned()]).unwrap().parts(PartKind::Module { levels: 1 });
    let uses = |parts: &raftlens_callgraph::Parts| -> Vec<(String, String)> {
        let name = |at: usize| parts.parts[at].name.rsplit("::").next().unwrap().to_owned();
        parts.uses.iter().map(|item| (name(item.from), name(item.to))).collect()
    };
    assert_eq!(uses(&parts).len(), 7);
    let brief = parts.without_shortcuts();
    let pairs = [
        ("orders", "store"),
        ("shop", "orders"),
        ("shop", "store"),
        ("store", "log"),
        ("store", "shop"),
    ];
    let pairs = pairs.map(|(from, to)| (from.to_owned(), to.to_owned()));
    assert_eq!(uses(&brief), pairs);
    let [cycle] = &brief.circles[..] else { panic!("{:?}", brief.circles) };
    assert_eq!(uses(&brief)[cycle.weakest], pairs[4], "one call leads back, and two lead on");
    assert_eq!(brief.describe(cycle), parts.describe(&parts.circles[0]));
}

#[test]
fn crate_root_items_are_drawn_inside_their_crate() {
    let dir = tempfile::tempdir().unwrap();
    let text = "pub fn open() { store::read() } mod store { pub fn read() {} }";
    fs::write(dir.path().join("lib.rs"), text).unwrap();
    let parts =
        SourceGraph::read(&[dir.path().to_owned()]).unwrap().parts(PartKind::Module { levels: 1 });
    let graph = parts.flow_graph("shop");
    let [(_, root), (_, store)] = graph.nodes().collect::<Vec<_>>()[..] else {
        panic!("{parts:?}")
    };
    assert_eq!([&*root.title, &*store.title], ["lib.rs", "store"]);
    assert_eq!((&root.owner, root.owner.len()), (&store.owner, 1));
}

#[test]
fn a_trait_call_depends_on_the_trait_and_not_its_implementors() {
    let dir = tempfile::tempdir().unwrap();
    let text = "mod clock { pub trait Clock { fn now(&self); } }
        mod real { pub struct Real; impl crate::clock::Clock for Real { fn now(&self) { crate::user::log() } } }
        mod user { pub fn log() {} pub fn run(clock: &dyn crate::clock::Clock) { clock.now() } }";
    fs::write(dir.path().join("lib.rs"), text).unwrap();
    let source = SourceGraph::read(&[dir.path().to_owned()]).unwrap();
    let parts = source.parts(PartKind::Module { levels: 1 });
    assert_eq!(parts.circles, []);
    assert_eq!(parts.uses.len(), 2, "{:?}", parts.uses);
}

#[test]
fn blanket_impl_methods_resolve_only_where_the_trait_is_in_scope() {
    let text = "mod resolve {
            pub trait Resolve { fn poll(&self); }
            impl<T> Resolve for T { fn poll(&self) { crate::client::note() } }
        }
        mod client {
            pub fn note() {}
            pub fn run<S: Ready>(service: S, url: url::Url) { service.poll(); url.poll(); S::poll(&service) }
        }
        mod user { use crate::resolve::Resolve as _; pub fn run(url: url::Url) { url.poll() } }
        mod all { use crate::resolve::*; pub fn run(url: url::Url) { url.poll() } }";
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("lib.rs"), text).unwrap();
    let source = SourceGraph::read(&[dir.path().to_owned()]).unwrap();
    let parts = source.parts(PartKind::Module { levels: 1 });
    assert_eq!(parts.circles, []);
    let name = |at: usize| parts.parts[at].name.rsplit("::").next().unwrap();
    let uses: Vec<_> = parts.uses.iter().map(|item| (name(item.from), name(item.to))).collect();
    assert_eq!(uses, [("all", "resolve"), ("resolve", "client"), ("user", "resolve")]);
}

#[test]
fn a_transitive_edge_with_many_calls_is_kept() {
    let calls = |name: &str, count: usize| format!("crate::{name}::f();\n").repeat(count);
    let text = format!(
        "mod a {{ fn f() {{ {}{}{} }} }} mod b {{ pub fn f() {{ {} }} }}
         mod c {{ pub fn f() {{ {} }} }} mod d {{ pub fn f() {{}} }}",
        calls("b", 30),
        calls("c", 9),
        calls("d", 1),
        calls("c", 2),
        calls("d", 2)
    );
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("lib.rs"), text).unwrap();
    let source = SourceGraph::read(&[dir.path().to_owned()]).unwrap();
    let brief = source.parts(PartKind::Module { levels: 1 }).without_light_shortcuts();
    assert_eq!(brief.uses.iter().map(|used| used.calls).collect::<Vec<_>>(), [30, 9, 2, 2]);
}
