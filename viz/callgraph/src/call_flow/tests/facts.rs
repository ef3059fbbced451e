//! A chart says only what the source does, and accepts names as people type them.

use expect_test::expect;
use raftlens_source::TargetOs;

use super::*;

pub(super) fn package(
    manifest: &str,
    files: &[(&str, &str)],
    features: &Features,
) -> Result<SourceModel, SourceError> {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(
        directory.path().join("Cargo.toml"),
        format!("[package]\nname = \"mill\"\n{manifest}"),
    )
    .unwrap();
    for (name, text) in files {
        std::fs::write(directory.path().join(name), text).unwrap();
    }
    SourceModel::read_with_features(&[directory.path().to_owned()], features)
}

#[test]
fn the_operands_of_an_assertion_count_and_its_message_does_not() {
    let source = r#"fn a() { assert_eq!(b(), c(), "{}", d()); debug_assert!(d()); } fn b() {} fn c() {} fn d() {}"#;
    assert_eq!(names(&chart(source, "a", "")), ["a", "b", "c"]);
}

#[test]
fn loops_and_refutable_patterns_are_framed() {
    let source = "fn a(x: Option<u8>) { let Some(n) = x else { b(); return; };
        for _ in 0..n { if let Some(_) = x { c() } } loop { while n > 0 { d() } } }
        fn b() {} fn c() {} fn d() {}";
    let graph = chart(source, "a", "");
    assert_eq!(frames(&graph, "b"), ["else, no match: Some(n) = x · returns"]);
    assert_eq!(frames(&graph, "c"), ["for _ in 0..n", "if let Some(_) = x"]);
    assert_eq!(frames(&graph, "d"), ["loop", "while n > 0"]);
}

#[test]
fn nested_closures_keep_their_order_and_their_conditions() {
    let source = "fn a(x: bool) { retry(|| timed(|| if x { b() })) }
        fn retry(f: impl Fn()) { loop { f() } } fn timed(f: impl Fn()) { f() } fn b() {}";
    let graph = chart(source, "a", "");
    assert_eq!(edges(&graph), ["a -> retry", "retry -> timed: closure", "timed -> b: closure"]);
    assert_eq!([frames(&graph, "timed"), frames(&graph, "b")], [["loop"], ["if x"]]);
}

#[test]
fn locks_mutations_and_wrapped_files_are_steps_and_targets() {
    let source = "struct Log { gate: Mutex<()>, index: btree::Tree, out: BufWriter<File> }
        impl Log { fn add(&mut self) { self.gate.lock(); self.index.remove(1); self.out.get_ref().sync_data(); } }";
    assert_eq!(
        titles(&chart(source, "add", "")),
        ["Log::add", "gate.lock", "Tree::remove", "File::sync_data"]
    );
    for target in ["fdatasync", "sync_data", "std::fs::File::sync_data"] {
        assert_eq!(edges(&chart(source, "add", target)), ["Log::add -> File::sync_data"]);
        assert_eq!(edges(&chart(source, "", target)), ["Log::add -> File::sync_data"]);
    }
}

#[test]
fn re_exports_name_their_function() {
    let source = "mod inner { pub struct Stone; pub fn grind() {} } mod more { impl crate::inner::Stone { fn grind() {} } }
        pub mod prelude { pub use crate::inner::*; } pub use prelude::{grind as crush, Stone as Wheel};";
    let model = package("", &[("lib.rs", source)], &Features::default()).unwrap();
    for (typed, found) in [
        ("mill::crush", "grind"),
        ("prelude::grind", "grind"),
        ("crate::Wheel::grind", "Stone::grind"),
    ] {
        assert_eq!(names(&model.call_flow(&options(typed, "")).unwrap().graph), [found]);
    }
}

#[test]
fn features_select_one_build_and_a_module_is_read_once() {
    let manifest = "[features]\ndefault = [\"wind\"]\nwind = []\nwater = []\nriver = [\"water\"]";
    let root = r#"macro_rules! wet { ($($i:item)*) => { $(#[cfg(feature = "water")] $i)* } }
        wet! { mod gears; fn pump() {} } #[cfg(not(feature = "water"))] mod gears;"#;
    let gears = r#"fn turn() { #[cfg(feature = "wind")] sail(); #[cfg(feature = "water")] crate::pump(); } fn sail() {}"#;
    let read = |list: &[&str], no_default| {
        let mut features = Features::default();
        features.names = list.iter().map(|name| (*name).to_owned()).collect();
        features.no_default = no_default;
        package(manifest, &[("lib.rs", root), ("gears.rs", gears)], &features)
    };
    let drawn = |list, no_default| {
        edges(&read(list, no_default).unwrap().call_flow(&options("turn", "")).unwrap().graph)
    };

    assert_eq!(
        drawn(&[], false),
        [r#"turn -> sail: cfg(feature = "wind")"#, r#"turn -> pump: cfg(feature = "water")"#]
    );
    assert_eq!(drawn(&["river"], false), ["turn -> sail", "turn -> pump"]);
    assert_eq!(drawn(&["mill/water"], true), ["turn -> pump"]);
    assert!(read(&[], true).unwrap().find_functions("pump").is_empty());
    let error = read(&["wind,steam"], false).unwrap_err().to_string();
    let (_directory, reason) = error.split_once(": ").unwrap();
    expect![[r#"no crate has the feature "steam"; the features are: default, river, water, wind"#]]
        .assert_eq(reason);
}

#[test]
fn a_drop_or_an_unread_file_could_hide_a_path() {
    let dropped = "struct Lid {} impl Drop for Lid { fn drop(&mut self) { b() } } fn a() { let _lid = Lid {}; } fn b() {}";
    for source in [dropped, "mod broken; fn a() { broken::go() } fn b() {}"] {
        let model =
            package("", &[("lib.rs", source), ("broken.rs", "fn go( {")], &Features::default())
                .unwrap();
        assert!(
            matches!(
                model.call_flow(&options("a", "b")),
                Err(CallFlowError::UnresolvedPath { .. })
            ),
            "{source}"
        );
    }
}

#[test]
fn a_call_in_an_adapter_does_not_look_unconditional() {
    let graph = chart(
        "fn a(x: Result<u8, u8>) { x.map(|_| b()).map_err(|_| c()); } fn b() {} fn c() {}",
        "a",
        "",
    );
    assert_eq!(edges(&graph), ["a -> b: in a closure", "a -> c"]);
    assert_eq!(frames(&graph, "c"), ["on error"]);
}

#[test]
fn a_constructor_that_spawns_is_a_step() {
    for start in ["thread::spawn(|| tick())", "start()"] {
        let source = format!(
            "struct Clock {{ thread: JoinHandle<()> }} fn a() {{ Clock::new(); b(); }}
            impl Clock {{ fn new() -> Self {{ Clock {{ thread: {start} }} }} }}
            fn start() -> JoinHandle<()> {{ thread::spawn(tick) }} fn tick() {{}} fn b() {{}}"
        );
        let graph = chart(&source, "a", "");
        assert!(
            names(&graph).contains(&"Clock::new") && names(&graph).contains(&"tick"),
            "{start}"
        );
    }
}

#[test]
fn a_builder_chain_keeps_the_calls_that_have_an_effect() {
    let source = "fn a(path: &Path) {
        OpenOptions::new().read(true).write(true).create_new(true).open(path);
        Command::new(path).arg(path).status();
        http::Request::builder().header(1).body(2).send(); }";
    assert_eq!(
        titles(&chart(source, "a", "")),
        ["a", "OpenOptions::create_new", "OpenOptions::open", "Command::status", "send"]
    );
}

#[test]
fn a_method_of_the_source_is_no_metric_by_its_name_alone() {
    let source = "struct Position(u64); impl Position { fn inc(&mut self, by: u64) { self.0 += by; } }
        fn a(position: &mut Position, hits: &prom::Total) { position.inc(1); hits.inc(); b() } fn b() {}";
    assert_eq!(names(&chart(source, "a", "")), ["a", "Position::inc", "b"]);
}

#[test]
fn a_target_os_selects_its_variants_and_removes_their_labels() {
    let root = r#"#[cfg_attr(windows, path = "win.rs")] mod sys;
        fn a() { sys::wait(); #[cfg(any(target_os = "linux", target_os = "redox"))] b(); } fn b() {}"#;
    let files = [
        ("lib.rs", root),
        ("sys.rs", "pub fn wait() { posix() } fn posix() {}"),
        ("win.rs", "pub fn wait() { iocp() } fn iocp() {}"),
    ];
    let drawn = |target| {
        let mut features = Features::default();
        features.target_os = Some(target);
        edges(&package("", &files, &features).unwrap().call_flow(&options("a", "")).unwrap().graph)
    };

    assert_eq!(drawn(TargetOs::Linux), ["a -> wait", "wait -> posix", "a -> b"]);
    assert_eq!(drawn(TargetOs::Macos), ["a -> wait", "wait -> posix"]);
    assert_eq!(drawn(TargetOs::Windows), ["a -> wait", "wait -> iocp"]);
}
