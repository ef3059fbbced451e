//! Guards are stated once, and a condition says what it tests.

use expect_test::expect;

use super::call_sites::{drawn, steps};
use super::*;

fn steps_of(body: &str, keys: &str) -> Vec<String> {
    steps(&drawn(&format!("fn commit() {{ {body} }}"), keys).unwrap())
}

fn labels(graph: &FlowGraph) -> Vec<String> {
    graph.edges().map(|(.., edge)| edge.words.join(" ")).collect()
}

#[test]
fn a_guard_frames_the_next_step_alone_unless_guards_are_off() {
    let body = "if closed { return } write(); if a { flush() } else { swap() } if full { return } if b { reply() } else { write() }";
    let expected = [
        "unless closed (return) / write",
        "if a / flush",
        "else, !a / swap",
        "unless full (return) / if b / reply",
        "unless full (return) / else, !b / write",
    ];
    assert_eq!(steps_of(body, ""), expected);

    let quiet = drawn(&format!("fn commit() {{ {body} }}"), "guards = false").unwrap();
    assert_eq!(steps(&quiet)[0], "write");
    expect!["guards are not drawn: an early exit may skip any step"]
        .assert_eq(&quiet.annotations.legend[0]);
}

#[test]
fn a_guard_whose_branches_all_leave_is_one_guard() {
    let all = "if closed { if paid { return 1 } else { match n { 0 => return 2, _ => return 3 } } } write()";
    assert_eq!(steps_of(all, ""), ["unless closed (return) / write"]);

    let some = "if closed { if paid { return 1 } else { wait() } } write()";
    assert_eq!(steps_of(some, "show = 'write'"), ["unless closed && paid (return) / write"]);
}

#[test]
fn the_branches_after_an_else_if_lie_in_the_frame_of_its_call() {
    let expected = [
        "if small / write",
        "else, !small / flush",
        "else, !small / if flush() / swap",
        "else, !small / else, !flush() / reply",
    ];
    assert_eq!(
        steps_of("if small { write() } else if flush() { swap() } else { reply() }", ""),
        expected
    );
}

#[test]
fn a_vague_arm_names_the_matched_value_once_and_takes_a_label() {
    let body = "match tray.pop() { Some(_) => write(), None => flush() }";
    let keys = "show = ['write', 'flush']";
    assert_eq!(steps_of(body, keys), ["match tray.pop(): Some(_) => / write", "None => / flush"]);

    let labelled =
        steps_of(body, &format!("{keys}\nconditions = {{ 'tray.pop' = 'the next letter' }}"));
    assert_eq!(labelled[0], "match the next letter: Some(_) => / write");
}

#[test]
fn a_call_after_a_short_circuit_states_its_condition() {
    let graph = drawn("fn commit() { if level >= brim && (dry || flush()) {} }", "").unwrap();
    assert_eq!(labels(&graph), ["only if level >= brim && !dry"]);
}

#[test]
fn a_call_names_its_field_where_two_differ_and_a_write_is_a_step() {
    let source = "struct Line; impl Line { fn add(&self) {} }
        struct Desk { waiting: Line, served: Line, is_open: bool }
        impl Desk { fn commit(&mut self) { self.waiting.add(); self.is_open = true; self.served.add(); } }";
    let graph = drawn(source, "show = ['add', 'Desk.is_open']").unwrap();

    assert_eq!(steps(&graph), ["waiting.add", "Desk.is_open", "served.add"]);
    assert_eq!(labels(&graph), ["", "writes", ""]);
}

#[test]
fn a_literal_that_decides_a_drawn_branch_is_on_its_call() {
    let source = "fn commit() { open(false, true) } fn open(exists: bool, log: bool) { if exists { flush() } }";
    assert_eq!(labels(&drawn(source, "").unwrap()), ["exists: false", ""]);
}
