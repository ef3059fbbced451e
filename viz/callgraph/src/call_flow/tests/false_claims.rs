//! Programs that invite a chart to say something false.

use super::of_spans::{Run, edges};
use super::*;
use crate::call_flow::recipe::Recipe;

fn of_recipe(source: &str, keys: &str) -> FlowGraph {
    let recipe = Recipe::parse(&format!("source = '.'\n{keys}")).unwrap();
    model(source).call_flow(&recipe.options()).unwrap().graph
}

#[test]
fn a_variant_that_is_only_compared_reaches_no_handler() {
    let source = "
        use std::sync::mpsc::{Receiver, Sender};
        pub enum Signal { Open, Shut(u8) }
        pub fn serve(inbox: Receiver<Signal>) { for it in inbox { match it { Signal::Open => lift(), Signal::Shut(_) => {} } } }
        pub fn ask(outbox: &Sender<Signal>) { if outbox.send(Signal::Open).is_err() { audit(); } }
        pub fn count(last: Signal, seen: &mut Vec<u8>) { if last == Signal::Open { audit(); } seen.push(1); }
        fn lift() { std::fs::write(\"a\", \"\").ok(); }
        fn audit() { std::fs::write(\"b\", \"\").ok(); }";
    assert!(names(&chart(source, "ask", "")).contains(&"lift"));
    assert!(!names(&chart(source, "count", "")).contains(&"lift"));
}

#[test]
fn a_generic_wrapper_does_not_seem_to_call_itself() {
    let source = "
        pub trait Store { fn save(&self); }
        pub struct File; impl Store for File { fn save(&self) { std::fs::write(\"a\", \"\").ok(); } }
        pub struct Cached<S> { inner: S }
        impl<S: Store> Store for Cached<S> { fn save(&self) { self.spill() } }
        impl<S: Store> Cached<S> { fn spill(&self) { self.inner.save() } }
        pub fn close(store: &Cached<File>) { store.save() }";
    let graph = of_recipe(source, "root = 'close'\nshow = ['Cached::save', 'spill']");
    assert_eq!(names(&graph), ["close", "Cached::save", "Cached::spill"]);
}

#[test]
fn a_constructor_that_does_io_is_a_step() {
    let source = "
        pub struct Job { input: Option<Vec<u8>>, tries: u8 }
        impl Job { pub fn start() -> Self { let input = load(); Self { input, tries: 0 } } }
        fn load() -> Option<Vec<u8>> { std::fs::read(\"a\").ok() }
        pub fn run() { let _job = Job::start(); }";
    assert!(names(&chart(source, "run", "")).contains(&"load"));
}

#[test]
fn a_stated_call_has_the_place_and_the_frames_of_its_unresolved_call() {
    let source = "
        pub struct Bell; impl Bell { pub fn ring(&self) {} }
        pub struct Gong; impl Gong { pub fn ring(&self) {} }
        pub fn wake(all: other::Bag) { before(); for one in all.iter() { one.ring(); } after(); }
        fn before() {}
        fn after() {}";
    let keys = "root = 'wake'\nshow = ['before', 'Bell::ring', 'after']\nedges = [{ from = 'wake', to = 'Bell::ring' }]";
    let graph = of_recipe(source, keys);

    assert_eq!(names(&graph), ["wake", "before", "Bell::ring", "after"]);
    assert_eq!(graph.clusters().1, [None, None, Some(0), None]);
    assert_eq!(edges(&graph)[1], "wake > Bell::ring: stated");
    assert!(graph.edges().all(|(.., edge)| edge.kind == EdgeKind::Call));
}

#[test]
fn the_comment_above_an_if_is_no_note_of_its_test() {
    let source = "fn is_full() -> bool { std::fs::metadata(\"a\").is_ok() }\nfn purge() { std::fs::remove_file(\"a\").ok(); }\n\
        pub fn tidy() {\n    // Make room for tomorrow.\n    if is_full() {\n        purge();\n    }\n}";
    let graph = chart(source, "tidy", "");
    assert!(names(&graph).contains(&"is_full") && graph.nodes().all(|(_, it)| it.note.is_none()));
}

#[test]
fn a_task_that_holds_the_span_of_its_caller_is_spawned() {
    let source = "#[instrument] // outer\npub async fn sell() { tokio::spawn(async move { restock().await }.in_current_span()); }\n\
        #[instrument] // inner\nasync fn restock() {}";
    let mut run = Run::new(source);
    let sell = run.span(None, "sell", "// outer", 0..100);
    run.span(sell, "restock", "// inner", 5..99);

    let graph = run.chart(source);
    assert_eq!(edges(&graph), ["sell > restock: spawned"]);
    assert!(graph.edges().all(|(.., edge)| edge.kind == EdgeKind::Data));
}

#[test]
fn the_condition_above_a_shared_step_names_its_caller() {
    let source = "#[instrument] // 1\npub fn serve(cold: bool) { if cold { fill() } else { relay() } }\n\
        #[instrument] // 2\nfn relay() { fill() }\n#[instrument] // 3\nfn fill() { get(); put() }\n\
        #[instrument] // 4\nfn get() {}\n#[instrument] // 5\nfn put() {}";
    let mut run = Run::new(source);
    for at in (0..600).step_by(100) {
        let mut caller = run.span(None, "serve", "// 1", at..at + 90);
        if at >= 300 {
            caller = run.span(caller, "relay", "// 2", at + 1..at + 89);
        }
        let fill = run.span(caller, "fill", "// 3", at + 2..at + 88);
        run.span(fill, "get", "// 4", at + 3..at + 40);
        run.span(fill, "put", "// 5", at + 41..at + 80);
    }
    assert!(edges(&run.chart(source)).contains(&"serve > fill: from serve if cold".to_owned()));
}

#[test]
fn a_context_of_the_source_without_a_span_makes_no_queue() {
    let source = "pub struct DrawContext { size: u32 }\npub struct Press { spare: VecDeque<DrawContext>, page: Option<Span> }\n\
        impl Press {\n#[instrument] // 1\npub fn set(&mut self, it: DrawContext) { self.spare.push_back(it); }\n\
        pub fn tick(&mut self) { self.spare.pop_front(); print(); } }\n#[instrument] // 2\nfn print() {}";
    let mut run = Run::new(source);
    let set = run.span(None, "set", "// 1", 0..4);
    run.span(set, "print", "// 2", 60..70);
    assert_eq!(run.chart(source).node_count(), 2);
}

#[test]
fn steps_stand_in_columns_unless_they_are_to_be_indented() {
    let source = "pub fn run(again: bool) { while again { poll(); } }\nfn poll() { std::fs::read(\"a\").ok(); }";
    let svg = |keys| draw(&of_recipe(source, keys), &DrawOptions::default()).unwrap();
    assert!(svg("root = 'run'").contains("data-case=\"while again\""));
    assert!(!svg("root = 'run'\nindented = true").contains("data-case"));
}

#[test]
fn steps_in_columns_have_their_figures() {
    let mut graph = of_recipe(
        "pub fn run() { poll(); }\nfn poll() { std::fs::read(\"a\").ok(); }",
        "root = 'run'",
    );
    let poll = graph.find_identity("poll").unwrap();
    graph.node_mut(poll).calls = 7;
    assert!(draw(&graph, &DrawOptions::default()).unwrap().contains(">7×<"));
}

#[test]
fn a_recipe_of_spans_states_an_edge() {
    let source = "#[instrument] // 1\npub fn sell() { ask(); ship() }\n#[instrument] // 2\nfn ask() {}\n#[instrument] // 3\nfn ship() {}";
    let mut run = Run::new(source);
    let sell = run.span(None, "sell", "// 1", 0..100);
    run.span(sell, "ask", "// 2", 5..40);
    run.span(sell, "ship", "// 3", 50..90);

    let graph = run.edited_chart("edges = [{ from = 'ask', to = 'ship', label = 'the address' }]");
    assert_eq!(edges(&graph)[2], "ask > ship: the address (stated)");
}
