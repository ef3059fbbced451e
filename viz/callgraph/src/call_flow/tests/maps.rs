//! Maps: one node per function, the state and the values between them, and an author's emphasis.

use expect_test::expect;
use raftlens_render::internal::Mark;

use super::*;
use crate::call_flow::recipe::{Recipe, Snapshot};

const LIFT: &str = "
pub struct Request { id: u64, floor: u8 }
impl Request { fn new(floor: u8, id: u64) -> Request { Request { id, floor } } }

pub struct Queue { waiting: Vec<Request>, served: u32 }
impl Queue {
    fn add(&mut self, request: Request) { self.waiting.push(request); }
    fn take(&mut self) { self.waiting.pop(); self.served += 1; }
}

pub struct Lift { calls: Queue, parked: bool, chime: Option<Box<dyn Fn()>> }
impl Lift {
    pub fn press(&mut self, floor: u8) {
        if self.is_parked() { wake(); light(); }
        light();
        let id = ticket();
        announce(encode(&id));
        self.calls.add(Request::new(floor, id));
        self.chime = Some(Box::new(|| ring()));
    }
    pub fn tick(&mut self) {
        self.calls.take();
        if let Some(chime) = &self.chime { chime(); }
    }
    fn is_parked(&self) -> bool {
        // Set by the caretaker.
        self.parked
            && self.calls.served == 0
    }
}
fn ticket() -> u64 { 7 } fn encode(id: &u64) -> u64 { *id } fn announce(code: u64) {}
fn wake() {} fn light() {} fn ring() {}
";

fn map_options(keys: &str) -> CallFlowOptions {
    let text = format!("source = '.'\nstyle = 'map'\ncomments = 'off'\n{keys}");
    Recipe::parse(&text).unwrap().options()
}

fn lift(keys: &str) -> Result<FlowGraph, CallFlowError> {
    let options = map_options(&format!("root = ['Lift::press', 'Lift::tick']\n{keys}"));
    Ok(model(LIFT).call_flow(&options)?.graph)
}

/// Returns each dashed edge as `tail -> head.field: label`.
fn data_edges(graph: &FlowGraph) -> Vec<String> {
    let dashed = graph.edges().filter(|(.., edge)| edge.kind == EdgeKind::Data);
    let describe = |(_, from, to, edge): (_, _, _, &raftlens_render::internal::FlowEdge)| {
        let field = edge.to_port.as_ref().map(|row| format!(".{}", row.split(':').next().unwrap()));
        let [from, to] = [from, to].map(|id| &graph.node(id).identity);
        format!("{from} -> {to}{}: {}", field.unwrap_or_default(), edge.words.join(" "))
    };
    dashed.map(describe).collect()
}

fn values(body: &str) -> Vec<String> {
    let source = format!("fn run() {{ {body} }} fn a() {{}} fn b() {{}} fn sink() {{}}");
    let options = map_options("root = 'run'\nshow = ['a', 'b', 'sink']");
    data_edges(&model(&source).call_flow(&options).unwrap().graph)
}

#[test]
fn a_function_is_one_node_in_the_cluster_of_its_type() {
    let graph = lift("show = ['light', 'add', 'take']").unwrap();
    assert_eq!(names(&graph), ["Lift::press", "light", "Queue::add", "Lift::tick", "Queue::take"]);
    assert_eq!(graph.edge_count(), 3);

    let add = node(&graph, "Queue::add");
    assert_eq!((add.title.as_str(), &add.owner[..]), ("add", &["Queue".to_owned()][..]));
    assert_eq!(node(&graph, "Lift::tick").owner, ["Lift"]);
}

#[test]
fn a_field_is_joined_to_its_users_or_to_the_drawn_method_on_it() {
    let graph = lift("show = ['add', 'is_parked', 'Lift.calls']").unwrap();
    let expected = [
        "Lift::is_parked -> Lift.calls: reads",
        "Queue::add -> Lift.calls: ",
        "Lift.calls -> Lift::tick: take",
    ];
    assert_eq!(data_edges(&graph), expected);
    assert_eq!(node(&graph, "Lift.calls").note.as_deref(), Some("Queue"));

    let error = lift("show = 'Lift.call'").unwrap_err();
    assert!(error.to_string().contains("similar names: Lift.calls"), "{error}");
}

#[test]
fn an_edge_to_a_record_ends_at_its_field() {
    let graph = lift("show = ['take', 'Lift.calls', 'Queue', 'Queue.served']").unwrap();
    let edges = data_edges(&graph);
    assert!(edges.contains(&"Queue::take -> Queue.served: writes".to_owned()), "{edges:?}");
    assert!(edges.contains(&"Lift.calls -> Queue: ".to_owned()), "{edges:?}");

    // The constructor takes its arguments in another order than the struct declares them.
    let graph = lift("show = ['ticket', 'announce', 'Request', 'add']").unwrap();
    let expected =
        ["ticket -> announce: from id", "ticket -> Request.id: id", "Request -> Queue::add: "];
    assert_eq!(data_edges(&graph), expected);
}

#[test]
fn a_value_follows_its_variable_and_no_namesake() {
    for (body, expected) in [
        ("let x = a(); b(); sink(&x.clone());", &["a -> sink: from x"][..]),
        ("let x = a(); let x = b(); sink(x);", &["b -> sink: x"]),
        ("let x = a(); { let x = b(); } sink(x);", &["a -> sink: x"]),
        ("let mut x = a(); x = b(); sink(x);", &["b -> sink: x"]),
        ("let mut x = a(); if c { x = b(); } sink(x);", &["a -> sink: x", "b -> sink: x"]),
        ("let x = if a() { b() } else { 0 }; sink(x);", &["b -> sink: x"]),
        ("match a() { Ok(x) => sink(x), Err(e) => b(e) }", &["a -> sink: x"]),
        ("for x in a() { sink(x) } b();", &["a -> sink: x"]),
        ("let (x, y) = (a(), b()); sink(x);", &[]),
        // The only dashed edge leads to the call in the closure.
        ("let x = a(); list.each(|x| sink(x)); b();", &["run -> sink: "]),
        ("sink(|| a()); b();", &["run -> a: in a closure"]),
        ("sink({ a(); b() });", &["b -> sink: "]),
    ] {
        assert_eq!(values(body), expected, "{body}");
    }
}

#[test]
fn an_edge_says_what_syntax_shows_of_borrows_messages_and_closures() {
    let source = "struct Job { id: u8, size: u8 } fn ticket() -> u8 { 1 } fn later(job: impl Fn()) {} fn work() {}
        struct Desk { jobs: Sender<Job>, inbox: Receiver<Job>, last: u8 }
        impl Desk { fn run(&mut self) {
            self.jobs.send(Job { id: ticket(), size: 0 }); self.last = ticket();
            Pin::new(&mut self.inbox); later(|| work()); }
            fn drain(&self) { self.inbox.recv(); } }";
    let options = map_options(
        "root = 'run'\nshow = ['ticket', 'Job', 'send', 'Desk.last', 'Desk.inbox', 'work']",
    );
    let graph = model(source).call_flow(&options).unwrap().graph;

    let expected = [
        "Desk::run -> Desk.last: writes",
        "Desk::run -> Desk.inbox: &mut",
        "Desk::run -> work: in a closure",
        "ticket -> Job.id: ",
        "Job -> Sender::send: ",
        "ticket -> Desk.last: result is stored",
    ];
    assert_eq!(data_edges(&graph), expected);
}

#[test]
fn each_root_gets_its_own_path_to_a_shown_step() {
    let source = "fn near() { sink() } fn far() { helper() } fn helper() { sink() } fn sink() {}";
    let graph = model(source)
        .call_flow(&map_options("root = ['near', 'far']\nshow = 'sink'"))
        .unwrap()
        .graph;
    assert_eq!((names(&graph), graph.edge_count()), (vec!["near", "sink", "far", "helper"], 3));
}

#[test]
fn a_stored_callback_is_joined_to_where_it_is_invoked() {
    let graph = lift("show = ['ring']").unwrap();
    let expected = [
        "Lift::press -> Lift::press::{closure}: callback",
        "Lift::tick -> Lift::press::{closure}: invokes (inferred)",
    ];
    assert_eq!(data_edges(&graph), expected);
}

#[test]
fn an_author_highlights_quotes_and_numbers() {
    let keys = "show = ['is_parked', 'light', 'add']\nhighlight = 'add'\nquote = 'is_parked'\nnumber = 'press'";
    let graph = lift(keys).unwrap();

    assert_eq!(graph.annotations.mark("Queue::add"), Some(Mark::Highlight));
    let quote = node(&graph, "Lift::is_parked").note.as_deref();
    assert_eq!(quote, Some("self.parked\n&& self.calls.served == 0"));
    let numbers: Vec<String> = graph.edges().map(|(.., edge)| edge.words.join(" ")).collect();
    assert_eq!(numbers, ["1", "2, 3", "4"]);

    let error = lift("show = 'light'\nquote = 'light'").unwrap_err();
    assert!(matches!(error, CallFlowError::NotQuotable { lines: 0, .. }), "{error}");
}

#[test]
fn a_branch_holds_only_the_calls_that_run_nowhere_else() {
    let graph = lift("show = ['wake', 'light']\nbranches = 'press under is_parked'").unwrap();
    let title = &graph.annotations.cluster_titles[&node(&graph, "wake").owner];
    assert_eq!(title, "if is_parked()");
    assert!(node(&graph, "light").owner.is_empty());

    let error = lift("show = 'wake'\nbranches = 'press under is_moving'").unwrap_err();
    assert!(error.to_string().ends_with("one of: if is_parked()"), "{error}");
}

#[test]
fn check_ignores_the_order_of_a_map_but_not_its_state_or_quotes() {
    let options = map_options(
        "root = 'Lift::press'\nshow = ['wake', 'ticket', 'is_parked', 'Lift.calls']\nquote = 'is_parked'",
    );
    let chart = |source: &str| model(source).call_flow_with_snapshot(&options).unwrap().graph;
    let before = Snapshot::of(&mut chart(LIFT));

    for (old, new, still_holds) in [
        ("if self.is_parked() { wake();", "if self.is_parked() && floor > 0 { wake();", true),
        ("served == 0", "served == 1", false),
        ("        self.calls.add(Request::new(floor, id));\n", "", false),
    ] {
        let source = LIFT.replace(old, new);
        let mut after = chart(&source);
        let holds = before.changes(&model(&source), &options).0.is_empty()
            && before.looks_like(&Snapshot::of(&mut after), &after, &options);
        assert_eq!(holds, still_holds, "{new}");
    }
}

#[test]
fn a_long_chain_of_owners_is_folded_into_its_column() {
    let owner = |index: usize| {
        let next = index + 1;
        format!(
            "struct Stage{index}; impl Stage{index} {{ fn process_request() {{ Stage{next}::process_request() }} }}\n"
        )
    };
    let source: String = (0..10).map(owner).collect();
    let options = map_options("root = 'Stage0::process_request'\nshow = 'Stage9::process_request'");
    let svg =
        draw(&model(&source).call_flow(&options).unwrap().graph, &DrawOptions::default()).unwrap();

    let width = svg.split("viewBox=\"0 0 ").nth(1).unwrap().split(' ').next().unwrap();
    assert!(width.parse::<f64>().unwrap() <= 750.0 * 11.0 / 9.0, "{width}");
}

#[test]
fn a_key_that_its_style_would_ignore_is_refused() {
    for (keys, expected) in [
        ("style = 'tree'", "`style` must be"),
        ("style = 'map'\nguards = false", "`guards` has no effect"),
        ("branches = 'a under b'", "`branches` needs style"),
    ] {
        let error = Recipe::parse(&format!("source = '.'\nroot = 'a'\n{keys}")).unwrap_err();
        assert!(error.to_string().starts_with(expected), "{error}");
    }
}

fn map(code: &str, keys: &str) -> FlowGraph {
    model(code).call_flow(&map_options(keys)).unwrap().graph
}

/// Returns each edge as `tail -> head: label`.
fn all_edges(graph: &FlowGraph) -> Vec<String> {
    let name = |id| &graph.node(id).identity;
    let edges = graph.edges();
    edges
        .map(|(_, from, to, edge)| {
            format!("{} -> {}: {}", name(from), name(to), edge.words.join(" "))
        })
        .collect()
}

#[test]
fn an_unresolved_call_is_a_remark_and_no_edge() {
    let code = "pub struct Oak; impl Oak { pub fn write(&self) {} }
        pub fn pack() { let mut bytes = Vec::new(); zip::Packer::try_new(&mut bytes).context(1).write(); }";
    let graph = map(code, "root = 'pack'\nshow = ['Oak::write']");

    assert_eq!((graph.node_count(), graph.edge_count()), (2, 0));
    expect!["no resolved call leads to Oak::write, but an unresolved one in pack may"]
        .assert_eq(&graph.annotations.legend.join("\n"));
    assert_eq!(graph.annotations.warnings.len(), 1);
}

#[test]
fn the_elements_of_a_small_vec_are_resolved_and_a_blanket_trait_is_not_assumed() {
    let code = "pub trait Wordy { fn is_empty(&self) -> bool { wordy() } } impl<T: AsRef<str>> Wordy for T {}
        #[derive(Deref)] pub struct Crate(Vec<u8>);
        pub struct Row; impl Row { fn write(&self) {} }
        pub fn stock(rows: SmallVec<[Row; 2]>, load: Crate) { load.is_empty(); for row in rows.iter() { row.write(); } }
        fn wordy() -> bool { true }";
    assert_eq!(
        all_edges(&map(code, "root = 'stock'\nshow = ['Row::write']")),
        ["stock -> Row::write: "]
    );
    assert!(model(code).call_flow(&map_options("root = 'stock'\nshow = ['wordy']")).is_err());
}

#[test]
fn a_default_method_does_not_call_itself() {
    let impls = ["A", "B", "C"]
        .map(|name| format!("struct {name}; impl Task for {name} {{ fn undo(&self) {{}} }}"));
    let code = format!(
        "trait Task {{ fn undo(&self) {{}} }} struct Nap; impl Task for Nap {{}} {}
         pub fn cancel(task: &dyn Task) {{ task.undo(); }}",
        impls.concat()
    );
    let graph = map(&code, "root = 'cancel'\nshow = ['Task::undo']");
    assert!(graph.edge_count() > 0 && graph.edges().all(|(_, from, to, _)| from != to));
}

#[test]
fn a_future_that_is_spawned_later_is_a_hand_off() {
    let code = "async fn bake() {} async fn load() -> u8 { 1 }
        pub async fn order() { let work = bake(); let size = load().await; tokio::spawn(work); pool::spawn(size); }";
    assert_eq!(
        data_edges(&map(code, "root = 'order'\nshow = ['bake', 'load']")),
        ["order -> bake: "]
    );
}

#[test]
fn alternatives_share_a_number_and_a_branch_has_only_its_own_steps() {
    let code =
        "pub fn pay(cash: bool) { total(); if cash { till(); thank(); } else { card(); } done(); }
        fn card() { thank(); } fn total() {} fn till() {} fn thank() {} fn done() {}";
    let keys = "root = 'pay'\nshow = ['total', 'till', 'thank', 'card', 'done']\nnumber = 'pay'\nbranches = 'pay under cash'";
    let graph = map(code, keys);

    let mut numbered = all_edges(&graph);
    numbered.retain(|edge| edge.starts_with("pay"));
    assert_eq!(
        numbered,
        [
            "pay -> total: 1",
            "pay -> till: 2",
            "pay -> thank: 3",
            "pay -> card: 2",
            "pay -> done: 4"
        ]
    );

    let in_branch =
        graph.nodes().filter(|(_, node)| node.owner.iter().any(|title| title.contains("cash")));
    assert_eq!(in_branch.map(|(_, node)| &*node.identity).collect::<Vec<_>>(), ["till"]);
}

#[test]
fn a_match_turns_one_variant_into_another_and_an_author_can_remove_an_edge() {
    let code = "pub enum Light { Red, Green } pub enum Move { Stop, Go }
        fn look(ok: bool) -> Light { if ok { Light::Green } else { Light::Red } }
        pub fn drive() -> Move { match look(true) { Light::Red => Move::Stop, Light::Green => Move::Go } }";
    let keys = "root = 'drive'\nshow = ['Light::Red', 'Light::Green', 'Move::Stop', 'Move::Go']\n";
    assert_eq!(
        data_edges(&map(code, keys)),
        ["Light::Red -> Move::Stop: ", "Light::Green -> Move::Go: "]
    );

    let hidden = "hide-edges = [{ from = 'Light::Red', to = 'Move::Stop' }, { from = 'look', to = 'drive' }]";
    let graph = map(code, &format!("{keys}{hidden}"));
    assert_eq!(data_edges(&graph), ["Light::Green -> Move::Go: "]);
    expect![[r#"`hide-edges`: no edge leads from "look" to "drive""#]]
        .assert_eq(&graph.annotations.warnings[0]);
}

#[test]
fn a_message_joins_two_roots() {
    let code = "pub enum Order { Brew(u8), Rest }
        pub fn ask(tx: &Sender<Order>) { tx.send(Order::Brew(1)); }
        pub fn serve(rx: Receiver<Order>) { while let Ok(order) = rx.recv() { handle(order); } }
        fn handle(order: Order) { match order { Order::Brew(_) => grind(), Order::Rest => {} } } fn grind() {}";
    let edges = data_edges(&map(code, "root = ['ask', 'serve']\nshow = ['grind']"));
    assert_eq!(edges, ["Order::Brew -> handle: message (inferred)"]);
}

#[test]
fn a_namesake_can_be_shown_beside_a_pick() {
    let code = "pub struct Milk; impl Milk { fn check(&self) {} }
        pub struct Cook { milk: Milk }
        impl Cook { pub fn start(&self) { self.check(); } fn check(&self) { self.taste(); } fn taste(&self) { self.milk.check(); } }";
    let graph = map(code, "root = 'start'\nshow = ['start > check', 'Milk::check']");
    assert!(all_edges(&graph).contains(&"Cook::taste -> Milk::check: ".to_owned()));
}

#[test]
fn the_edges_of_a_fan_out_stay_apart_and_meet_their_nodes_at_a_right_angle_or_gently() {
    let names: Vec<String> = (0..14).map(|at| format!("step_{at}")).collect();
    let calls: String = names.iter().map(|name| format!("{name}(); ")).collect();
    let callees: String = names.iter().map(|name| format!("fn {name}() {{}} ")).collect();
    let graph = map(
        &format!("pub fn run() {{ {calls} }} {callees}"),
        &format!("root = 'run'\nshow = {names:?}\nnumber = 'run'"),
    );
    let placed = raftlens_render::internal::draw_with_geometry(&graph, &Default::default())
        .unwrap()
        .1
        .placed;

    let mut tracks = Vec::new();
    for edge in &placed.edges {
        let [.., before, tip] = edge.points[..] else { panic!("no path") };
        assert!(
            before.x == tip.x || (tip.y - before.y).abs() < 2.0 * (tip.x - before.x).abs(),
            "{edge:?}"
        );

        let vertical = edge.points.windows(2).filter(|pair| pair[0].x == pair[1].x);
        tracks.extend(
            vertical.map(|pair| (pair[0].x, pair[0].y.min(pair[1].y), pair[0].y.max(pair[1].y))),
        );
        assert!(placed.nodes.iter().all(|node| !node.overlaps(&edge.label.unwrap(), 0.0)));
    }

    assert!(!tracks.is_empty());
    for (at, one) in tracks.iter().enumerate() {
        assert!(
            tracks[..at]
                .iter()
                .all(|other| other.0 != one.0 || other.2 <= one.1 || one.2 <= other.1)
        );
    }

    // The numbers read from top to bottom.
    assert!(placed.nodes[1..].is_sorted_by(|above, below| above.y < below.y));
}

#[test]
fn an_edge_names_a_build_only_if_all_its_calls_need_it() {
    let code = "pub fn run(tls: bool) { #[cfg(feature = \"tls\")] { serve(); greet(); } serve(); }
        fn serve() {} fn greet() {}";
    let edges = all_edges(&map(code, "root = 'run'\nshow = ['serve', 'greet']"));
    assert_eq!(edges, ["run -> serve: ", "run -> greet: cfg(feature = \"tls\")"]);
}

#[test]
fn a_call_before_a_return_shares_its_number_with_the_next() {
    let code = "pub fn run(bad: bool) { open(); if bad { close(); return; } work(); }
        fn open() {} fn close() {} fn work() {}";
    let graph = map(code, "root = 'run'\nshow = ['open', 'close', 'work']\nnumber = 'run'");
    assert_eq!(all_edges(&graph), ["run -> open: 1", "run -> close: 2", "run -> work: 2"]);
}

#[test]
fn the_fields_of_types_with_one_name_are_with_their_own_methods() {
    let state = |field: &str, method: &str| {
        format!(
            "pub struct State {{ {field}: Receiver<u8> }}
            impl State {{ pub fn {method}(&mut self) {{ self.{field}.poll_recv(); }} }}"
        )
    };
    let code =
        format!("mod a {{ {} }} mod b {{ {} }}", state("ins", "read"), state("outs", "write"));
    let graph = map(&code, "root = ['read', 'write']\nshow = ['State.ins', 'State.outs']");

    // Each edge leads from a field to the method that takes from it.
    let owners = graph.edges().map(|(_, from, to, _)| [from, to].map(|id| &graph.node(id).owner));
    let owners: Vec<_> = owners.collect();
    assert!(owners.iter().all(|[field, method]| field == method) && owners[0] != owners[1]);
    assert!(data_edges(&graph)[0].starts_with("State.ins -> "));
}

#[test]
fn a_stated_edge_replaces_a_guess_and_a_hidden_edge() {
    let code = "pub struct Log; impl Log { fn append(&self) {} }
        pub struct List; impl List { fn append(&self) {} }
        pub fn run(slab: Slab) { slab.get_mut(0).append(); start(); } fn start() {}";
    let keys = "root = 'run'\nshow = ['Log::append', 'start']
        edges = [{ from = 'run', to = 'Log::append' }, { from = 'run', to = 'start', label = 'once' }]
        hide-edges = [{ from = 'run', to = 'start' }]";
    assert_eq!(all_edges(&map(code, keys)), ["run -> Log::append: ", "run -> start: once"]);
}
