//! Programs that invite a chart to say something false.

use raftlens_model::Value;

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

#[test]
fn a_route_that_a_literal_argument_rules_out_is_not_taken() {
    let source = "
        pub fn ingest(n: u8) { add(n); wrap_up(); }
        fn add(n: u8) { if n > 9 { spill() } count() }
        fn spill() { count(); settle(true) }
        fn wrap_up() { count(); settle(false) }
        fn settle(durable: bool) { count(); if durable { persist() } }
        fn persist() { std::fs::write(\"a\", \"\").ok(); }
        fn count() {}";
    for keys in ["show = ['persist']", "to = 'persist'"] {
        let graph = of_recipe(source, &format!("root = 'ingest'\n{keys}"));
        assert!(names(&graph).contains(&"spill"), "{keys}: {:?}", edges(&graph));
        assert!(!names(&graph).contains(&"wrap_up"), "{keys}: {:?}", edges(&graph));
    }
}

#[test]
fn a_reply_a_join_and_a_notification_are_steps() {
    let source = "
        use tokio::sync::{Notify, oneshot};
        pub async fn submit(done: Notify, thread: std::thread::JoinHandle<()>) {
            let (_sender, reply) = oneshot::channel::<u8>();
            let task = tokio::spawn(async {});
            reply.await.unwrap();
            task.await.unwrap();
            done.notified().await;
            thread.join().unwrap();
        }";
    expect_test::expect![
        "submit, oneshot::channel, reply.await, task.await, Notify::notified, thread.join"
    ]
    .assert_eq(&titles(&chart(source, "submit", "")).join(", "));
}

#[test]
fn a_call_through_a_trait_has_the_implementation_of_another_build() {
    let source = r#"
        pub trait Shelf { fn fetch(&self); }
        pub struct Disk; pub struct Bucket;
        impl Shelf for Disk { fn fetch(&self) { std::fs::read("a").ok(); } }
        #[cfg(feature = "bucket")] impl Shelf for Bucket { fn fetch(&self) { std::fs::read("b").ok(); } }
        pub fn lookup(shelf: &dyn Shelf) { shelf.fetch() }"#;
    let graph = of_recipe(source, "root = 'lookup'\nshow = ['shelf.fetch']");
    assert_eq!(names(&graph), ["lookup", "Disk::fetch", "Bucket::fetch"]);
}

#[test]
fn a_full_draft_has_all_definitions_of_a_call_or_none() {
    let stages = (0..40).map(|n| format!("fn s{n}() {{ std::fs::write(\"a\", [{n}]).ok(); }}\n"));
    let calls: String = (0..40).map(|n| format!("s{n}(); ")).collect();
    let source = format!(
        "pub fn build() {{ compile(); {calls} }}
         #[cfg(not(feature = \"farm\"))] fn compile() {{ std::fs::write(\"a\", \"\").ok(); }}
         #[cfg(feature = \"farm\")] fn compile() {{ std::fs::write(\"b\", \"\").ok(); }}
         {}",
        stages.collect::<String>()
    );
    let drawn = edges(&chart(&source, "build", ""));
    assert_eq!(drawn.iter().filter(|edge| edge.contains("farm")).count(), 2, "{drawn:?}");
}

#[test]
fn a_step_in_a_closure_counts_only_the_calls_below_its_own_caller() {
    let source = "
        #[instrument] pub async fn page(cached: bool) { if cached { renew().await } else { gather().await } }
        #[instrument] async fn renew() { gather().await; std::fs::write(\"a\", \"\").ok(); }
        #[instrument] async fn gather() { futures::future::join_all((0..3).map(|n| probe(n))).await; combine() }
        #[instrument] async fn probe(n: u8) { std::fs::read(\"b\").ok(); }
        #[instrument] fn combine() { std::fs::read(\"c\").ok(); }";
    let mut run = Run::new(source);
    for request in 0..5 {
        let mut caller = run.span(None, "page", "fn page", 0..50);
        if request < 2 {
            caller = run.span(caller, "renew", "fn renew", 1..49);
        }
        let gather = run.span(caller, "gather", "fn gather", 2..48);
        run.span(gather, "probe", "fn probe", 3..40);
        run.span(gather, "combine", "fn combine", 41..47);
    }

    let model = model(source);
    let mut graph = model.call_flow(&options("page", "")).unwrap().graph;
    model.add_times(&mut graph, &run.traces).unwrap();
    let counts = |title: &str| {
        let own = graph.nodes().filter(|(_, node)| node.title.starts_with(title));
        Vec::from_iter(own.map(|(_, node)| node.calls))
    };
    assert_eq!(counts("probe"), counts("combine"));
    assert!(graph.edges().all(|(.., edge)| edge.kind == EdgeKind::Call), "{:?}", edges(&graph));
}

#[test]
fn work_of_one_long_lived_task_is_not_spawned() {
    let labels = |task_of: fn(i64) -> i64| {
        let mut run = Run::new("fn order() {}\nfn journal() {}");
        for request in 0..3 {
            let order = run.span(None, "order", "fn order", 0..10);
            let journal = run.span(order, "journal", "fn journal", 11..14);
            run.set(order, "raftlens.task", Value::Int(100 + request));
            run.set(journal, "raftlens.task", Value::Int(task_of(request)));
            run.set(journal, "raftlens.spawned", Value::Bool(true));
        }
        edges(&FlowGraph::call_flow(&run.traces, &Default::default()).unwrap()).concat()
    };
    assert!(labels(|request| 500 + request).contains("spawned"));
    assert!(labels(|_| 3).contains("on another task"), "{}", labels(|_| 3));
}

#[test]
fn a_closure_that_its_callee_cannot_keep_is_no_spawned_task() {
    let source = |bounds| {
        format!(
            "pub fn submit() {{ spawn_task(|| grow()) }}
             fn spawn_task<F>(on_no_idle: F) where F: {bounds} {{ on_no_idle(); std::fs::read(\"a\").ok(); }}
             fn grow() {{ std::fs::read(\"b\").ok(); }}"
        )
    };
    assert_eq!(hand_offs(&chart(&source("FnOnce()"), "submit", "")), [""; 0]);
    assert_eq!(hand_offs(&chart(&source("FnOnce() + Send + 'static"), "submit", "")).len(), 1);
}

#[test]
fn a_comment_above_if_and_else_is_no_note_of_the_first_branch() {
    let source = "
        pub fn idle(has_work: bool) {
            // Sleep until more tasks arrive.
            if has_work {
                poll_once()
            } else {
                park()
            }
        }
        fn poll_once() { std::fs::read(\"a\").ok(); }
        fn park() { std::fs::read(\"b\").ok(); }";
    assert_eq!(node(&chart(source, "idle", ""), "poll_once").note, None);
}

#[test]
fn a_comment_above_a_loop_and_dead_code_are_no_notes() {
    let source = "
        pub fn drain() {
            // Bound the rounds, to be fair to other tasks.
            for _ in 0..16 {
                poll_once()
            }
            // close_all(true);
            close()
        }
        fn poll_once() { std::fs::read(\"a\").ok(); }
        fn close() { std::fs::read(\"b\").ok(); }";
    assert!(chart(source, "drain", "").nodes().all(|(_, node)| node.note.is_none()));
}

#[test]
fn a_closure_that_is_also_passed_on_gets_no_condition_of_its_one_invocation() {
    let source = "
        pub fn join() { in_worker(|| push()) }
        fn in_worker<F: FnOnce()>(op: F) { if is_worker() { op() } else { inject(op) } }
        fn inject<F: FnOnce()>(op: F) { std::fs::read(\"a\").ok(); op() }
        fn is_worker() -> bool { true }
        fn push() { std::fs::read(\"b\").ok(); }";
    let graph = of_recipe(source, "root = 'join'\nshow = ['push', 'inject']");
    assert_eq!(frames(&graph, "push"), [""; 0]);
}

#[test]
fn a_comment_at_the_end_of_a_branch_is_no_note_of_the_next() {
    let source = "
        pub fn campaign(is_early: bool) -> u8 {
            if is_early {
                ask();
                // The term is not raised yet.
                1
            } else {
                stand();
                2
            }
        }
        fn ask() { std::fs::read(\"a\").ok(); }
        fn stand() { std::fs::read(\"b\").ok(); }";
    assert_eq!(node(&chart(source, "campaign", ""), "stand").note, None);
}

#[test]
fn a_call_in_a_returned_future_is_marked() {
    let source = "
        use std::future::Future;
        pub async fn compile() -> impl Future<Output = ()> {
            build().await;
            async move { upload().await }
        }
        pub fn wrapped() -> impl Future<Output = ()> { async move { upload().await } }
        async fn build() { std::fs::read(\"a\").ok(); }
        async fn upload() { std::fs::read(\"b\").ok(); }";
    let labels = |root| {
        let graph = chart(source, root, "");
        let labelled = graph.edges().filter(|(.., edge)| !edge.words.is_empty());
        Vec::from_iter(
            labelled.map(|(_, _, to, edge)| (graph.node(to).title.clone(), edge.words.clone())),
        )
    };
    assert_eq!(labels("compile"), [("upload".to_owned(), vec!["in an async block".to_owned()])]);
    assert_eq!(labels("wrapped"), []);
}

#[test]
fn an_impl_for_an_external_type_does_not_call_itself() {
    let source = "
        use console::Term;
        pub trait Screen { fn repaint(&self); }
        impl Screen for Term { fn repaint(&self) { self.repaint(); note() } }
        fn note() { std::fs::read(\"a\").ok(); }";
    let graph = chart(source, "Term::repaint", "");
    assert!(graph.nodes().all(|(_, node)| !node.identity.contains('#')), "{:?}", names(&graph));
    assert!(graph.edges().all(|(_, from, to, _)| from != to));
}
