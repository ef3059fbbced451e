//! The order and the frames of steps in closures, loops, guards and fallbacks.

use super::*;

/// Returns the chart of the function `a` with only these steps. `b`, `c` and `d` are empty functions.
fn shown(source: &str, steps: &[&str]) -> FlowGraph {
    let show = steps.iter().map(|step| (*step).to_owned()).collect();
    let model = model(&format!("{source} fn b() {{}} fn c() {{}} fn d() {{}}"));
    model.call_flow(&CallFlowOptions { show, ..options("a", "") }).unwrap().graph
}

#[test]
fn a_lazy_argument_follows_the_call_that_receives_it() {
    for (body, order) in [
        ("c(); thread::spawn(move || b());", ["c", "thread::spawn", "b"]),
        ("let f = || b(); c(); thread::spawn(f);", ["c", "thread::spawn", "b"]),
        ("tokio::spawn(async { b() }); c();", ["tokio::spawn", "b", "c"]),
        ("pool::run(|| b(), c());", ["c", "pool::run", "b"]),
        ("pool::run(b, c());", ["c", "pool::run", "b"]),
        ("let f = || b(); pool::run(|| pool::time(f));", ["pool::run", "pool::time", "b"]),
        ("pool::run(async { b() }.await, c());", ["b", "c", "pool::run"]),
        ("let x = (|| b())(); c(); pool::run(x);", ["b", "c", "pool::run"]),
    ] {
        let graph = shown(&format!("async fn a() {{ {body} }}"), &order);
        assert_eq!(names(&graph)[1..], order, "{body}");
    }
}

#[test]
fn what_runs_before_each_iteration_is_inside_the_loop() {
    let source = "struct Rows; impl Iterator for Rows { type Item = u8; fn next(&mut self) -> Option<u8> { None } }
        fn rows() -> Rows { Rows } fn a() { while let Some(_) = b() {} while c() {} for _ in rows() {} }";
    let graph = shown(source, &["b", "c", "rows", "next"]);
    assert_eq!(frames(&graph, "b"), ["while let Some(_) = b()"]);
    assert_eq!(frames(&graph, "c"), ["while c()"]);
    assert_eq!(frames(&graph, "Rows::next"), ["for _ in rows()"]);
    assert!(frames(&graph, "rows").is_empty());
}
