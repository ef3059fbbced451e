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

#[test]
fn a_guard_is_drawn_even_if_its_step_also_runs_after_it() {
    for (jump, title) in
        [("return", "if x · returns"), ("break", "if x · breaks"), ("continue", "if x · continues")]
    {
        let source = format!("fn a(x: bool) {{ loop {{ if x {{ b(); {jump}; }} c(); b(); }} }}");
        let graph = shown(&source, &["b", "c"]);
        assert_eq!(titles(&graph), ["a", "b", "c", "b"]);
        assert_eq!(frames(&graph, "b"), ["loop", title]);

        assert_eq!(titles(&shown(&source, &[])), titles(&graph));
    }
}

#[test]
fn ok_arms_and_lazy_fallbacks_are_framed() {
    for (body, title) in [
        ("match c() { Ok(_) => b(), Err(_) => {} }", "match c(): Ok(_) =>"),
        ("x.map(c).unwrap_or_else(|_| b())", "fallback of unwrap_or_else"),
        ("x.or_else(b).unwrap_or(c())", "fallback of or_else"),
        ("x.map_or_else(|_| b(), c)", "fallback of map_or_else"),
        ("x.map(c).map_err(b)", "on error"),
    ] {
        let graph = shown(&format!("fn a(x: Result<u8, u8>) {{ {body} }}"), &["b", "c"]);
        assert_eq!(frames(&graph, "b"), [title], "{body}");
        assert!(frames(&graph, "c").is_empty(), "{body}");
    }
}

#[test]
fn each_call_of_a_shared_helper_runs_its_own_closure() {
    let source =
        "fn a() { left(); right() } fn left() { retry(|| b()) } fn right() { retry(|| c()) }
        fn retry(f: impl Fn()) { loop { f() } }";
    for steps in [&[][..], &["retry", "b", "c"]] {
        let graph = shown(source, steps);
        assert_eq!(titles(&graph), ["a", "left", "retry", "b", "right", "retry", "c"]);
        assert_eq!([frames(&graph, "b"), frames(&graph, "c")], [["loop"], ["loop"]]);
    }
}

#[test]
fn a_helper_does_not_lead_to_the_boxed_closure_of_another_caller() {
    let source = "fn a() { run(Box::new(|| b())) } fn other() { run(Box::new(|| c())) }
        fn run(f: Box<dyn Fn()>) { f() } fn b() {} fn c() {}";
    let draft = chart(source, "a", "");
    assert!(names(&draft).contains(&"b") && !names(&draft).contains(&"c"));
    assert!(model(source).call_flow(&options("a", "c")).is_err());
    assert!(!names(&chart(source, "", "c")).contains(&"a"));
    assert!(names(&chart(source, "run", "")).contains(&"c"));
}
