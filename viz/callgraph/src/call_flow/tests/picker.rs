//! The call tree in which an author picks steps, and the recipes that those picks write.

use expect_test::expect;
use raftlens_graph::internal::picker::{CallOutline, OutlineStep, PickError, Presence};

use super::*;
use crate::call_flow::recipe::{Recipe, RecipeText};

/// A recipe that is being edited.
pub(super) struct Author {
    model: SourceModel,
    pub(super) text: String,
}

/// A step with its path.
pub(super) type Row = (Vec<usize>, OutlineStep);

impl Author {
    pub(super) fn new(source: &str, keys: &str) -> Author {
        Author { model: model(source), text: format!("source = '.'\nguards = false\n{keys}\n") }
    }

    fn options(&self) -> CallFlowOptions {
        Recipe::parse(&self.text).unwrap().options()
    }

    fn outline<T>(&self, visit: impl FnOnce(&dyn CallOutline) -> T) -> T {
        self.model.with_outline(&self.options(), visit).expect(&self.text)
    }

    pub(super) fn chart(&self) -> FlowGraph {
        self.model.call_flow(&self.options()).expect(&self.text).graph
    }

    /// Returns the roots, and the callees of each step that is open.
    pub(super) fn rows(&self) -> Vec<Row> {
        self.outline(|outline| {
            let (mut rows, mut open) = (Vec::new(), vec![Vec::new()]);
            while let Some(caller) = open.pop() {
                for (position, step) in outline.callees(&caller).into_iter().enumerate() {
                    let path = [&caller[..], &[position]].concat();
                    open.extend(step.is_open.then(|| path.clone()));
                    rows.push((path, step));
                }
            }
            rows
        })
    }

    pub(super) fn step(&self, path: &[usize]) -> OutlineStep {
        self.outline(|outline| outline.step(path)).unwrap()
    }

    pub(super) fn pick(&mut self, path: &[usize], presence: Presence) -> Result<(), PickError> {
        let mut text = RecipeText::parse(&self.text).unwrap();
        text.apply(&self.outline(|outline| outline.pick(path, presence))?);
        self.text = text.finish();
        Ok(())
    }

    pub(super) fn clear(&mut self) {
        let mut text = RecipeText::parse(&self.text).unwrap();
        text.apply(&self.outline(|outline| outline.pick_roots()));
        self.text = text.finish();
    }

    /// Returns each route to the best match, as its titles and its path.
    fn routes(&self, text: &str) -> Vec<(String, Vec<usize>)> {
        self.outline(|outline| {
            let routes = outline.search(text).remove(0).routes.into_iter();
            routes.map(|path| (outline.titles(&path).join(" > "), path)).collect()
        })
    }

    fn choose(&mut self, text: &str, route: usize, presence: Presence) {
        self.pick(&self.routes(text)[route].1, presence).unwrap();
    }
}

const LOG: &str = "
    pub trait Sink { fn put(&self, row: u8); }
    pub struct Disk; impl Sink for Disk { fn put(&self, row: u8) { persist(row); verify(row) } }
    pub struct Net; impl Sink for Net { fn put(&self, row: u8) { upload(row); verify(row) } }
    pub fn flush(sink: &dyn Sink, row: u8) {
        if row == 0 { reply(1); return }
        if row > 9 { compress(row); reply(2) }
        sink.put(row);
        reply(3);
    }
    fn compress(row: u8) { verify(row); std::fs::write(\"z\", [row]).ok(); }
    fn persist(row: u8) { std::fs::write(\"a\", [row]).ok(); }
    fn upload(row: u8) { std::fs::write(\"b\", [row]).ok(); }
    fn verify(row: u8) { std::fs::read(\"a\").ok(); }
    fn reply(code: u8) { std::fs::write(\"c\", [code]).ok(); }
    pub fn apart() { std::fs::read(\"d\").ok(); }";

fn cleared() -> Author {
    let mut author = Author::new(LOG, "root = 'flush'");
    author.clear();
    author
}

#[test]
fn a_search_gives_each_route_and_the_shortest_first() {
    let author = cleared();
    let routes = author.routes("VERI").into_iter().map(|(titles, _)| titles + "\n");
    expect![[r#"
        flush > compress > verify
        flush > Disk::put > verify
        flush > Net::put > verify
    "#]]
    .assert_eq(&routes.collect::<String>());
    assert_eq!(author.routes("apart"), []);
}

#[test]
fn a_tick_draws_that_call_and_no_other_of_its_callee() {
    let mut author = cleared();
    assert_eq!(titles(&author.chart()).len(), 1);

    author.choose("reply", 2, Presence::Drawn);
    author.choose("upload", 0, Presence::Drawn);
    expect![[r#"
        source = '.'
        guards = false
        root = 'flush'
        show = ["flush > reply #3", "flush > Net::put", "Net::put > upload"]
    "#]]
    .assert_eq(&author.text);
    expect![[r#"
        flush -> Net::put: trait
        Net::put -> upload
        flush -> reply"#]]
    .assert_eq(&edges(&author.chart()).join("\n"));
}

#[test]
fn an_untick_removes_the_callees_and_all_that_names_them() {
    let keys = "root = 'flush'\nshow = ['compress', 'compress > verify', 'reply']\n\
        highlight = ['verify', 'reply']\nnotes = { compress = 'Slow.' }";
    let mut author = Author::new(LOG, keys);

    author.choose("compress", 0, Presence::Absent);
    expect![[r#"
        source = '.'
        guards = false
        root = 'flush'
        show = ['reply']
        highlight = ['reply']
    "#]]
    .assert_eq(&author.text);
    assert!(titles(&author.chart()).iter().skip(1).all(|title| title.starts_with("reply")));
}

#[test]
fn a_hidden_step_leaves_its_callees() {
    let mut author = cleared();
    author.choose("verify", 0, Presence::Drawn);
    author.choose("compress", 0, Presence::Folded);
    assert_eq!(names(&author.chart()), ["flush", "verify"]);
}

#[test]
fn a_root_cannot_be_removed() {
    assert!(matches!(cleared().pick(&[0], Presence::Absent), Err(PickError::Fixed(_))));
    assert!(matches!(cleared().pick(&[0, 99], Presence::Drawn), Err(PickError::NoSuchStep)));
}

#[test]
fn the_tree_continues_below_a_stated_edge_and_only_at_its_own_call() {
    let source = "
        pub fn commit(wake: &tokio::sync::Notify) { retry(wake); wake.notify_one(); }
        fn retry(wake: &tokio::sync::Notify) { wake.notify_one(); std::fs::read(\"a\").ok(); }
        pub fn flusher() { append(); std::fs::read(\"b\").ok(); }
        fn append() { sync(); std::fs::read(\"c\").ok(); }
        fn sync() { std::fs::write(\"d\", \"\").ok(); }";
    let keys = "root = 'commit'\nshow = ['commit > notify_one']\n\
        edges = [{ from = 'commit > notify_one', to = 'flusher' }]";
    let mut author = Author::new(source, keys);
    assert_eq!(author.routes("sync").len(), 1);

    author.choose("sync", 0, Presence::Drawn);
    assert_eq!(
        names(&author.chart()),
        ["commit", "Notify::notify_one", "flusher", "append", "sync"]
    );
}

#[test]
fn the_nearest_function_of_the_default_build_is_the_first_match() {
    let source = "
        pub struct Park { a: u8, b: u8 } pub struct Core; pub struct Context;
        pub fn run(context: &Context) { idle(&Core); context.park(); }
        fn idle(core: &Core) { core.park(); link(); drop(Park { a: 1, b: 2 }); }
        impl Core { fn park(&self) { std::fs::read(\"a\").ok(); } }
        impl Context { fn park(&self) { std::fs::read(\"b\").ok(); } }
        #[cfg(target_arch = \"wasm32\")] fn link() { std::fs::read(\"c\").ok(); }
        #[cfg(unix)] fn link() { std::fs::read(\"d\").ok(); }";
    let author = Author::new(source, "root = 'run'");
    assert_eq!(author.routes("park")[0].0, "run > Context::park");
    assert_eq!(author.routes("link")[0].0, "run > idle > link cfg(unix)");
}

#[test]
fn a_method_beside_its_namesake_of_a_trait_is_named_without_a_line() {
    let source = "
        pub struct Exec; pub trait Executor { fn execute(&self); }
        impl Exec { fn execute(&self) { std::fs::read(\"a\").ok(); } }
        impl Executor for Exec { fn execute(&self) { std::fs::read(\"b\").ok(); } }
        pub fn run(exec: &Exec) { exec.execute(); std::fs::read(\"c\").ok(); }";
    let mut author = Author::new(source, "root = 'run'");
    author.clear();
    author.choose("execute", 0, Presence::Drawn);
    assert!(author.text.contains("run > Exec::execute (inherent)"), "{}", author.text);
}
