//! What a map must not claim: an order or a call that the syntax does not show.

use super::*;
use crate::call_flow::recipe::Recipe;

/// Returns each edge of a map as `tail > head: label`, with `~` for a dashed one. Each of `leaves` is a
/// function that does some I/O.
fn map(source: &str, leaves: &str, keys: &str) -> BTreeSet<String> {
    let leaves = leaves.split(',').map(|leaf| format!("pub {leaf}() {{ std::fs::read(\"a\"); }}"));
    let model = model(&format!("{source}\n{}", leaves.collect::<String>()));
    let recipe = Recipe::parse(&format!("source = '.'\nstyle = 'map'\n{keys}")).unwrap();

    let graph = model.call_flow(&recipe.options()).unwrap().graph;
    let edges = graph.edges().map(|(_, from, to, edge)| {
        let arrow = if edge.kind == EdgeKind::Call { '>' } else { '~' };
        let [tail, head] = [from, to].map(|id| &graph.node(id).identity);
        format!("{tail} {arrow} {head}: {}", edge.words.join(" "))
    });
    edges.collect()
}

fn set<const N: usize>(edges: [&str; N]) -> BTreeSet<String> {
    edges.map(str::to_owned).into()
}

#[test]
fn code_that_does_not_run_where_it_is_made_is_dashed_and_has_no_number() {
    let deferred = [
        "let f = a(); b().await; f.await;",
        "pool.track(a()); b().await;",
        "let f = async { a().await }; b().await;",
        "keep(|| a()); b().await;",
    ];
    for body in deferred {
        let source = format!("pub async fn root() {{ {body} }}");
        let edges = map(
            &source,
            "async fn a, async fn b",
            "root = 'root'\nshow = ['a', 'b']\nnumber = 'root'",
        );
        assert_eq!(edges, set(["root ~ a: ", "root > b: 1"]), "{body}");
    }

    let awaited = [
        "a().await;",
        "timeout(1, a()).await;",
        "async { a().await }.await;",
        "join!(a());",
        "select! { _ = a() => {} }",
    ];
    for body in awaited {
        let source = format!("pub async fn root() {{ {body} b().await; }}");
        let edges = map(
            &source,
            "async fn a, async fn b",
            "root = 'root'\nshow = ['a', 'b']\nnumber = 'root'",
        );
        assert_eq!(edges, set(["root > a: 1", "root > b: 2"]), "{body}");
    }
}

#[test]
fn a_hidden_edge_takes_no_number() {
    let keys = "root = 'root'\nshow = ['a', 'b', 'c']\nnumber = 'root'\nhide-edges = [{ from = 'root', to = 'b' }]";
    let edges = map("pub fn root() { a(); b(); c(); }", "fn a, fn b, fn c", keys);
    assert_eq!(edges, set(["root > a: 1", "root > c: 2"]));
}

#[test]
fn a_value_skips_no_drawn_step() {
    let source = "pub fn root() { let raw = a(); let done = step(raw); last(done); }
        fn step(raw: ()) { b() } fn last(done: ()) { std::fs::read(\"c\"); }";
    let edges = |show| map(source, "fn a, fn b", &format!("root = 'root'\nshow = {show}"));

    assert!(edges("['a', 'last']").contains("a ~ last: done"));
    assert!(!edges("['a', 'b', 'last']").iter().any(|edge| edge.contains('~')));
}

#[test]
fn a_wrapper_calls_its_trait_and_not_every_implementation() {
    let source = "pub trait Pump { fn run(&self); }
        pub struct Hand; impl Pump for Hand { fn run(&self) { a() } }
        pub struct Timed<P>(P); impl<P: Pump> Pump for Timed<P> { fn run(&self) { a(); self.0.run() } }";
    let edges = map(source, "fn a", "root = 'Timed::run'\nshow = 'Hand::run'");

    assert!(edges.iter().any(|edge| edge.starts_with("Timed::run > Pump::run")), "{edges:?}");
    assert!(!edges.iter().any(|edge| edge.starts_with("Timed::run > Hand::run")), "{edges:?}");
}

#[test]
fn values_leave_a_field_through_a_guard_or_an_entry() {
    let bodies = [
        ("Mutex<Vec<u8>>", "let mut all = self.items.lock().unwrap(); all.pop();", "pop"),
        ("BinaryHeap<u8>", "let top = self.items.peek_mut().unwrap(); PeekMut::pop(top);", "pop"),
        ("BTreeMap<u8, u8>", "self.items.first_entry().unwrap().remove();", "remove"),
    ];
    for (ty, body, method) in bodies {
        let source = format!(
            "use std::collections::binary_heap::PeekMut;
            pub struct Bin {{ items: {ty} }} impl Bin {{ pub fn next(&mut self) {{ {body} }} }}"
        );
        let edges = map(&source, "fn a", "root = 'Bin::next'\nshow = 'Bin.items'");
        assert_eq!(edges, set([&format!("Bin.items ~ Bin::next: {method}")]), "{body}");
    }
}

#[test]
fn a_channel_is_followed_by_any_item_type_that_only_it_has() {
    let source = |item: &str| {
        format!(
            "pub fn give(out: &flume::Sender<{item}>) {{ out.send(value()); }}
            pub fn take(inbox: flume::Receiver<{item}>) {{ while let Ok(_) = inbox.recv() {{ a() }} }}"
        )
    };
    let edges = |item| map(&source(item), "fn a", "root = ['give', 'take']\nshow = 'a'");

    assert!(edges("(u8, wire::Frame)").contains("give ~ take: message (inferred)"));
    assert_eq!(edges("u8"), set(["take > a: "]));
}

#[test]
fn a_variant_that_is_not_sent_is_no_message() {
    let source = "pub enum Signal { Idle, Go(u8) }
        pub fn give(out: &Sender<Signal>) { out.send(Signal::Go(1)); }
        pub fn take(inbox: Receiver<Signal>) { match inbox.recv().unwrap() { Signal::Idle => a(), Signal::Go(_) => a() } }
        pub fn local() { let signal = Signal::Idle; a(); }";
    let is_message = |edge: &String| edge.contains("message");

    assert!(map(source, "fn a", "root = 'give'").iter().any(is_message));
    assert!(!map(source, "fn a", "root = 'local'").iter().any(is_message));
}

#[test]
fn a_function_of_the_root_module_is_in_no_other() {
    let model = model(
        "pub mod yard { pub fn tend() { crate::rest() } } pub fn rest() { std::fs::read(\"a\"); }",
    );
    let recipe =
        Recipe::parse("source = '.'\nstyle = 'map'\nroot = 'tend'\nshow = 'rest'").unwrap();

    let graph = model.call_flow(&recipe.options()).unwrap().graph;
    assert_eq!([&frames(&graph, "tend").concat(), &frames(&graph, "rest").concat()], ["yard", ""]);
}
