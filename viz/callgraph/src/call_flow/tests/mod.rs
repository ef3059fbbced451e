//! Call-flow charts of small programs.

mod authoring;
mod call_sites;
mod control_flow;
mod executions;
mod facts;
mod false_claims;
mod guesses;
mod maps;
mod of_spans;
mod omissions;
mod picker;
mod span_runs;
mod wording;

use raftlens_layout::internal::{Indented, Layout as _, layout_violations};
use raftlens_render::internal::{
    ChartLayout, DrawOptions, EdgeKind, FlowNode, Format, NodeKind, draw, sized,
};

use super::*;

const INDENTED: Indented = Indented { width: 730.0, is_inverted: false };

const BAKERY: &str = include_str!("bakery.txt");

fn model(source: &str) -> SourceModel {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("lib.rs"), source).unwrap();
    SourceModel::read(&[directory.path().to_owned()]).unwrap()
}

fn options(root: &str, to: &str) -> CallFlowOptions {
    let actual = |name: &str| (!name.is_empty()).then(|| name.to_owned());
    CallFlowOptions { root: actual(root), to: actual(to), ..CallFlowOptions::default() }
}

fn chart(source: &str, root: &str, to: &str) -> FlowGraph {
    model(source).call_flow(&options(root, to)).unwrap().graph
}

fn names(graph: &FlowGraph) -> Vec<&str> {
    graph.nodes().map(|(_, node)| node.identity.as_str()).collect()
}

fn node<'a>(graph: &'a FlowGraph, identity: &str) -> &'a FlowNode {
    graph.node(graph.find_identity(identity).unwrap())
}

/// Returns the hand-offs as `tail -> head: label`.
fn hand_offs(graph: &FlowGraph) -> Vec<String> {
    let name = |id| &graph.node(id).identity;
    let dashed = graph.edges().filter(|(.., edge)| edge.kind == EdgeKind::Data);
    dashed
        .map(|(_, from, to, edge)| {
            format!("{} -> {}: {}", name(from), name(to), edge.words.join(" "))
        })
        .collect()
}

fn frames(graph: &FlowGraph, identity: &str) -> Vec<String> {
    own_frames(graph, graph.find_identity(identity).unwrap())
        .into_iter()
        .map(|(_, title)| title)
        .collect()
}

/// Returns the frames between a node and its parent, outermost first, each with its title.
fn own_frames(graph: &FlowGraph, id: raftlens_render::internal::NodeId) -> Vec<(usize, String)> {
    let (clusters, of_node) = graph.clusters();
    let outer = graph.tree_parents()[id.index()].and_then(|(parent, _)| of_node[parent.index()]);
    let around = std::iter::successors(of_node[id.index()], |at| clusters[*at].parent);
    let own = Vec::from_iter(around.take_while(|at| Some(*at) != outer));
    own.into_iter().rev().map(|at| (at, graph.cluster_title(&clusters[at]))).collect()
}

#[test]
fn callees_are_in_source_order_and_noise_is_counted() {
    let flow = model(BAKERY).call_flow(&options("Shop::take", "")).unwrap();
    let expected = [
        "Shop::take",
        "Shop::is_open",
        "Verdict::TooHeavy",
        "Register::charge",
        "Book::append_entry",
        "Order",
        "Job::Bake",
        "work",
        "bake",
        "Tray::turn",
        "brown",
        "Sender::send",
        "Verdict::Accepted",
    ];
    assert_eq!(names(&flow.graph), expected);
    let counts = Collapsed {
        getters: 1,
        logging: 1,
        metrics: 1,
        errors: 1,
        test_doubles: 2,
        ..Collapsed::default()
    };
    assert_eq!(flow.collapsed, counts);
}

#[test]
fn branches_are_clusters_and_structs_are_records() {
    let graph = chart(BAKERY, "Shop::take", "");
    assert_eq!(frames(&graph, "Verdict::TooHeavy"), ["if !is_open() · returns"]);
    assert_eq!(frames(&graph, "bake"), ["for job in jobs", "Job::Bake(order) =>"]);
    let fields = ["weight: u32", "toppings: Vec<(String, u8)>"].map(str::to_owned).to_vec();
    assert_eq!(node(&graph, "Order").kind, NodeKind::Struct { fields: Vec::new() });
    assert_eq!(
        node(&graph, "Job::Bake").kind,
        NodeKind::Struct { fields: vec!["Order".to_owned()] }
    );
    let full = CallFlowOptions { notes: Notes::Full, ..options("Shop::take", "") };
    assert_eq!(
        node(&model(BAKERY).call_flow(&full).unwrap().graph, "Order").kind,
        NodeKind::Struct { fields }
    );
}

#[test]
fn a_callee_of_two_branches_is_in_both() {
    let source =
        "fn a(x: u8) { if x > 0 { if x > 1 { b(); c() } else { b() } } } fn b() {} fn c() {}";
    let graph = chart(source, "a", "");
    assert_eq!(frames(&graph, "b"), ["if x > 0", "if x > 1"]);
    assert_eq!(frames(&graph, "b #2"), ["if x > 0", "else, !(x > 1)"]);
    assert_eq!(frames(&graph, "c"), ["if x > 0", "if x > 1"]);
}

#[test]
fn notes_come_from_doc_comments_and_call_sites() {
    let model = model(BAKERY);
    let note = |notes, identity| {
        let flow =
            model.call_flow(&CallFlowOptions { notes, ..options("Shop::take", "") }).unwrap();
        node(&flow.graph, identity).note.clone().map(|note| note.replace('\n', " "))
    };
    assert_eq!(note(Notes::Short, "Shop::take").unwrap(), "Takes an order, e.g. a loaf.");
    assert_eq!(note(Notes::Short, "Register::charge").unwrap(), "先收钱，再烤面包。");
    assert!(note(Notes::Full, "Shop::take").unwrap().ends_with("happens here."));
    assert_eq!(note(Notes::Off, "Shop::take"), None);
}

#[test]
fn a_path_crosses_a_channel_into_the_matching_arm_only() {
    let graph = chart(BAKERY, "Shop::take", "brown");
    assert_eq!(names(&graph), ["Shop::take", "Job::Bake", "work", "bake", "brown"]);
    assert_eq!(hand_offs(&graph), ["Job::Bake -> work: message (inferred)"]);
    assert!(
        draw(&graph, &DrawOptions::default()).unwrap().contains("class=\"box function target\"")
    );
    let other_arm = model(BAKERY).call_flow(&options("Shop::take", "scrub"));
    assert!(matches!(other_arm, Err(CallFlowError::NoPath { .. })));
    assert!(names(&chart(BAKERY, "", "brown")).contains(&"Shop::take"));
}

#[test]
fn a_trait_method_as_target_stands_for_its_implementations() {
    assert!(names(&chart(BAKERY, "Shop::take", "Till::charge")).contains(&"Register::charge"));
}

#[test]
fn callbacks_and_spawned_tasks_are_hand_offs() {
    assert_eq!(
        hand_offs(&chart(BAKERY, "install", "")),
        ["install -> install::{closure}: callback"]
    );
    let invoked = chart(BAKERY, "Shop::ring", "greet");
    assert_eq!(hand_offs(&invoked), ["Shop::ring -> install::{closure}: invokes (inferred)"]);
    let spawned = chart(BAKERY, "start", "");
    assert_eq!(hand_offs(&spawned), ["start -> work: "]);
    assert_eq!(frames(&spawned, "work"), ["spawned task"]);
}

#[test]
fn a_struct_reaches_its_channel_receiver_and_its_actor() {
    let source = "
        pub struct Ping { id: u8, hops: u8 }
        fn post(to: &Addr<Pong>) { to.do_send(Ping { id: 1, hops: 0 }); }
        pub struct Pong;
        impl Handler<Ping> for Pong { fn handle(&mut self, _: Ping) { bounce() } }
        async fn drain(mut inbox: Receiver<Ping>) { while let Some(_) = inbox.recv().await { count() } }
        fn bounce() {}
        fn count() {}";
    assert_eq!(names(&chart(source, "post", "bounce")), ["post", "Ping", "Pong::handle", "bounce"]);
    assert_eq!(names(&chart(source, "post", "count")), ["post", "Ping", "drain", "count"]);
}

#[test]
fn a_trait_that_is_out_of_scope_does_not_shadow_deref() {
    let source = "
        pub struct Inner;
        impl Inner { pub fn put(&self, _: u8) {} }
        pub struct Outer(Inner);
        impl std::ops::Deref for Outer { type Target = Inner; fn deref(&self) -> &Inner { &self.0 } }
        mod ports {
            pub trait Slow { fn put(&self, x: u8); }
            pub trait Fast { fn put(&self, x: u8); }
            impl Slow for super::Outer { fn put(&self, _: u8) { crawl() } }
            impl Fast for super::Outer { fn put(&self, _: u8) { sprint() } }
            fn crawl() {}
            fn sprint() {}
            fn by_trait(outer: &super::Outer) { Fast::put(outer, 1) }
        }
        fn by_method(outer: &Outer) { outer.put(1) }";
    assert_eq!(names(&chart(source, "by_method", "")), ["by_method", "Inner::put"]);
    assert_eq!(names(&chart(source, "by_trait", "")), ["by_trait", "Outer::put", "sprint"]);
}

#[test]
fn hide_expand_and_the_limits_adjust_the_selection() {
    let model = model(BAKERY);
    let with = |change: &dyn Fn(&mut CallFlowOptions)| {
        let mut options = options("Shop::take", "");
        change(&mut options);
        model.call_flow(&options)
    };
    let has = |flow: &CallFlow, name| flow.graph.find_identity(name).is_some();
    let hidden = with(&|options| options.hide = vec!["Register".to_owned()]).unwrap();
    assert!(!has(&hidden, "Register::charge") && !has(&hidden, "Book::append_entry"));
    assert_eq!(hidden.collapsed.hidden, 1);
    assert!(has(
        &with(&|options| options.expand = vec!["getters".to_owned()]).unwrap(),
        "Shop::price"
    ));
    let small = with(&|options| options.max_nodes = 6).unwrap();
    assert!(small.graph.node_count() == 6 && small.collapsed.others > 0 && !has(&small, "brown"));
    let expanded =
        with(&|options| (options.max_nodes, options.expand) = (6, vec!["bake".to_owned()]));
    assert!(has(&expanded.unwrap(), "brown"));
    assert!(!has(&with(&|options| options.max_depth = Some(1)).unwrap(), "work"));
    let misspelt = with(&|options| options.hide = vec!["Regster".to_owned()]);
    assert!(matches!(misspelt, Err(CallFlowError::NothingToHide { .. })));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn recursive_macros_and_functions_end_medium_test() {
    let source = "
        macro_rules! ping { ($($x:tt)*) => { pong!($($x)* $($x)*); pong!(); a() }; }
        macro_rules! pong { ($($x:tt)*) => { ping!($($x)*); ping!(); b() }; }
        fn a() { ping!(1); }
        fn b() { a() }";
    // Each callee has more calls than a draft has nodes.
    assert_eq!(titles(&chart(source, "a", "")), ["a +2"]);
}

#[test]
fn call_trees_keep_their_order_and_nothing_overlaps() {
    // Each function calls three others, so most edges are not tree edges.
    let function = |at: usize| {
        let [a, b, c] = [2, 3, 7].map(|factor| (at * factor + 1) % 40);
        format!(
            "fn f{at}(x: u8) {{ f{a}(x); if x > {at} {{ f{b}(x); if x == 9 {{ f{c}(x) }} }} }}\n"
        )
    };
    let tangle: String = (0..40).map(function).collect();
    for graph in
        [chart(BAKERY, "Shop::take", ""), chart(&tangle, "f0", ""), chart(&tangle, "f13", "")]
    {
        let mut graph = graph;
        graph.annotations.layout = ChartLayout::Indented;
        let sized = sized(&graph);
        let placed = INDENTED.place(&sized).unwrap();
        assert_eq!(layout_violations(&sized, &placed), Vec::<String>::new());
        let tree = &sized.edges[..sized.nodes.len() - 1];
        for (upper, lower) in tree.iter().flat_map(|a| tree.iter().map(move |b| (a, b))) {
            let are_siblings = upper.from == lower.from && upper.to < lower.to;
            assert!(!are_siblings || placed.nodes[upper.to].bottom() < placed.nodes[lower.to].y);
        }
        let dot =
            draw(&graph, &DrawOptions { format: Format::Dot, ..DrawOptions::default() }).unwrap();
        let read_back = FlowGraph::from_dot(dot.as_bytes(), &Default::default()).unwrap();
        assert_eq!(read_back.node_count(), graph.node_count());
    }
}

#[test]
fn shortened_conditions_keep_their_meaning() {
    assert_eq!(
        comments::without_self("self.id == id && !self.is_open()"),
        "self.id == id && !is_open()"
    );
    let titles = ["!open", "open", "!a || b", "let Some(x) = y"].map(comments::negation);
    assert_eq!(titles, ["open", "!open", "!(!a || b)", "no match: Some(x) = y"]);
}

fn titles(graph: &FlowGraph) -> Vec<&str> {
    graph.nodes().map(|(_, node)| node.title.as_str()).collect()
}

/// Returns the edges as `tail -> head`, with any label after a colon.
fn edges(graph: &FlowGraph) -> Vec<String> {
    let describe = |(_, from, to, edge): (_, _, _, &raftlens_render::internal::FlowEdge)| {
        let label = if edge.words.is_empty() {
            String::new()
        } else {
            format!(": {}", edge.words.join(" "))
        };
        format!("{} -> {}{label}", graph.node(from).title, graph.node(to).title)
    };
    graph.edges().map(describe).collect()
}

#[test]
fn the_type_argument_selects_an_impl_and_names_a_root() {
    let source = "
        struct Cold; struct Hot; struct Oven<S>(S);
        impl Oven<Cold> { fn heat(self) -> Oven<Hot> { Oven(Hot) } fn open(self) { sweep(); self.heat().open() } }
        impl Oven<Hot> { fn open(self) { vent() } }
        fn any() { outside::make(Cold).open() }
        fn sweep() {} fn vent() {}";
    let cold = edges(&chart(source, "Oven<Cold>::open", ""));
    assert!(cold.contains(&"Oven<Cold>::open -> Oven<Hot>::open".to_owned()), "{cold:?}");
    assert_eq!(titles(&chart(source, "Oven::<Hot>::open", "")), ["Oven<Hot>::open", "vent"]);
    assert!(titles(&chart(source, "any", "")).contains(&".open ?"));
}

#[test]
fn cfg_alternatives_are_all_drawn_with_the_default_first() {
    let source = r#"
        #[cfg(windows)] mod iocp { pub fn wait() { helper() } fn helper() {} }
        #[cfg(unix)] mod epoll { pub fn wait() { helper() } fn helper() {} }
        #[cfg(windows)] use iocp::wait;
        #[cfg(unix)] use epoll::wait;
        fn run() { wait(); #[cfg(feature = "audit")] audit(); #[cfg(test)] check(); }
        #[cfg(windows)] fn service() { wait() }
        fn audit() {} fn check() {}"#;
    let expected = [
        "run -> epoll::wait: cfg(unix)",
        "epoll::wait -> epoll::helper",
        "run -> iocp::wait: cfg(windows)",
        "iocp::wait -> iocp::helper",
        "run -> audit: cfg(feature = \"audit\")",
    ];
    assert_eq!(edges(&chart(source, "run", "")), expected);
    assert_eq!(titles(&chart(source, "service", "")), ["service", "wait", "helper"]);
}

#[test]
fn pointers_futures_and_macro_impls_are_followed() {
    let source = "
        trait Flour { fn sift(&self); }
        impl<T: Flour> Flour for Box<T> { fn sift(&self) { (**self).sift() } }
        struct Rye; struct Oat;
        macro_rules! flours { ($($t:ty => $f:ident),*) => { $(impl Flour for $t { fn sift(&self) { $f() } })* } }
        flours!(Rye => coarse, Oat => fine);
        struct Rising;
        impl Future for Rising { type Output = Box<Rye>; fn poll(self: Pin<&mut Self>, cx: &mut Context) -> Poll<Box<Rye>> { ferment() } }
        async fn knead() { Rising.await.sift() }
        fn coarse() {} fn fine() {} fn ferment() {}";
    assert_eq!(
        titles(&chart(source, "knead", "")),
        ["knead", "Rising::poll", "ferment", "Rye::sift", "coarse"]
    );
}

#[test]
fn a_tuple_reaches_its_arm_of_select() {
    let source = "
        enum Ask { Price, Stock }
        fn ask(to: Sender<(Ask, Sender<u8>)>, ask: Ask, reply: Sender<u8>) { to.send((ask, reply)); }
        impl Ask { fn serve(self) {} }
        async fn counter(mut asks: Receiver<(Ask, Sender<u8>)>) {
            tokio::select! { biased; Some((ask, _)) = asks.recv(), if true => { ask.serve() } else => close(), }
        }
        fn close() {}";
    let graph = chart(source, "ask", "Ask::serve");
    assert_eq!(names(&graph), ["ask", "Ask", "counter", "Ask::serve"]);
    assert_eq!(frames(&chart(source, "counter", ""), "close")[1..], ["else =>"]);
}

#[test]
fn a_path_follows_an_unresolved_call_by_name_and_says_so() {
    let model = model(
        "struct A; struct B;
         impl A { fn go(&self) { behind() } } impl B { fn go(&self) {} }
         fn start() { let found = outside::find(A); found.go() }
         fn behind() {} fn apart() {}",
    );
    let shown = CallFlowOptions { show: vec!["behind".to_owned()], ..options("start", "") };
    for options in [options("start", "behind"), shown] {
        let graph = model.call_flow(&options).unwrap().graph;
        assert_eq!(edges(&graph), ["start -> A::go: by name (inferred)", "A::go -> behind"]);
    }
    assert!(matches!(
        model.call_flow(&options("start", "apart")),
        Err(CallFlowError::NoPath { .. })
    ));
}

#[test]
fn a_closure_is_drawn_where_it_runs() {
    let source = "
        fn bake() { with_oven(|| brown()) }
        fn with_oven(body: impl Fn()) { heat(); body(); cool() }
        fn heat() {} fn brown() {} fn cool() {}";
    let expected = [
        "bake -> with_oven",
        "with_oven -> heat",
        "with_oven -> brown: closure",
        "with_oven -> cool",
    ];
    assert_eq!(edges(&chart(source, "bake", "")), expected);
}

#[test]
fn a_shared_callee_has_the_conditions_of_each_call() {
    let graph = chart("fn a(x: bool) { if x { c() } b() } fn b() { c() } fn c() {}", "a", "");
    assert_eq!(edges(&graph), ["a -> c", "a -> b", "b -> c"]);
    assert_eq!(frames(&graph, "c"), ["if x"]);
    assert!(frames(&graph, "c #2").is_empty());
}

#[test]
fn wrappers_collapse_unless_expanded() {
    let model = model("fn a() { mix() } fn mix() { mix_at(1) } fn mix_at(speed: u8) {}");
    let graph = model.call_flow(&options("a", "")).unwrap().graph;
    assert_eq!(names(&graph), ["a", "mix_at"]);
    assert_eq!(node(&graph, "mix_at").note.as_deref(), Some("via mix"));
    let expanded = CallFlowOptions { expand: vec!["wrappers".to_owned()], ..options("a", "") };
    assert_eq!(names(&model.call_flow(&expanded).unwrap().graph), ["a", "mix", "mix_at"]);
}

#[test]
fn deep_io_outranks_near_computation() {
    let estimate = |at| {
        format!("fn size{at}(x: u8) -> u8 {{ size{}(x) + size{}(x) }}\n", 2 * at + 1, 2 * at + 2)
    };
    let layer = |at| {
        format!(
            "/// Layer number {at} of many.\nfn layer_{at}x(x: u8) {{ layer_{}x(x) }}\n",
            at + 1
        )
    };
    let source: String = (0..60).map(estimate).chain((0..9).map(layer)).collect();
    let model = model(&format!(
        "{source} fn layer_9x(x: u8) {{ std::fs::write(x) }} fn put(x: u8) {{ size0(x); layer_0x(x) }}"
    ));
    let graph = model.call_flow(&options("put", "")).unwrap().graph;
    assert!(names(&graph).contains(&"fs::write"), "{:?}", names(&graph));
}
