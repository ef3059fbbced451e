//! Golden DOT files of small trees, one for each part of the growth.

use raftlens_graph::internal::Edits;
use raftlens_graph::{DrawOptions, FlowGraph, Format, Options, draw};
use raftlens_model::{Attribute, Resource, Span, SpanId, Status, TraceId, TraceSet, Value};

const MS: u64 = 1_000_000;

/// Parses one span per line: its name, start and end in milliseconds, and optionally `failed` or its
/// thread. Two spaces of indentation are one level of calls.
pub(super) fn traces(tree: &str) -> TraceSet {
    let mut spans: Vec<Span> = Vec::new();
    let mut stack: Vec<usize> = Vec::new();

    for (number, line) in (1..).zip(tree.lines().filter(|line| !line.is_empty())) {
        stack.truncate((line.len() - line.trim_start().len()) / 2);
        let parent = stack.last().map(|at| &spans[*at]);
        let words: Vec<&str> = line.split_whitespace().collect();
        let mut span = Span {
            trace_id: parent.map_or(TraceId(number.into()), |parent| parent.trace_id),
            span_id: SpanId(number),
            parent_span_id: parent.map(|parent| parent.span_id),
            name: words[0].into(),
            start_ns: words[1].parse::<u64>().unwrap() * MS,
            end_ns: words[2].parse::<u64>().unwrap() * MS,
            ..Span::default()
        };

        match words.get(3) {
            Some(&"failed") => span.status = Status::Error("refused".into()),
            Some(thread) => {
                let value = Value::Int(thread.parse().unwrap());
                span.attributes.push(Attribute { key: "thread.id".into(), value });
            }
            None => {}
        }
        stack.push(spans.len());
        spans.push(span);
    }
    TraceSet { resources: vec![Resource::default()], spans }
}

fn check(name: &str, tree: &str) {
    check_graph(name, &FlowGraph::call_flow(&traces(tree), &Options::default()).unwrap());
}

/// Checks an indented tree on a screen, which has too few rows for it, so that the order of growth shows.
fn check_on_screen(name: &str, tree: &str) {
    let graph = super::page::edited(
        &traces(tree),
        Edits { width: Some(1_440), is_indented: true, ..Edits::default() },
    );
    assert!(graph.node_count() < tree.lines().count());
    check_graph(name, &graph);
}

fn check_graph(name: &str, graph: &FlowGraph) {
    let dot = draw(graph, &DrawOptions { format: Format::Dot, ..DrawOptions::default() });
    crate::golden::check(&format!("spans/{name}.dot"), &dot.unwrap());
}

#[test]
fn a_shared_helper_has_a_node_below_each_caller() {
    let tree = "
build 0 100
  parse 0 40
    load 0 30
      read_source 0 25
  link 40 100
    load 40 90
      read_object 40 85
";
    check("shared_helper", tree);
}

#[test]
fn a_recursive_call_returns_to_its_ancestor() {
    let tree = "
compile 0 100
  expression 0 90
    term 5 80
      expression 10 70
        term 15 60
          expression 20 55
            term 25 52
              literal 30 50
";
    check("recursion", tree);
}

#[test]
fn repeated_requests_are_added_up_with_their_failures() {
    let tree = "
checkout 0 50
  reserve 0 10
  pay 10 45
checkout 100 170
  reserve 100 112
  pay 112 165
checkout 200 212 failed
  reserve 200 211 failed
health 300 301
";
    check("requests", tree);
}

#[test]
fn the_threads_of_a_run_are_one_tree() {
    let tree = "
main 0 100 1
  plan 0 10 1
  execute 10 90 1
  report 90 100 1
job 12 50 2
  compress 15 45 2
job 14 88 3
  compress 20 80 3
";
    check("workers", tree);
}

#[test]
fn small_steps_give_way_in_a_large_tree() {
    let mut tree = "run 0 10000\n".to_owned();
    for (start, stage) in [(0, "fetch"), (3_000, "index"), (6_000, "serve")] {
        tree += &format!("  {stage} {start} {}\n", start + 3_000);
        tree += &format!("    {stage}_main {start} {}\n", start + 2_000);
        for step in 0..10 {
            let start = start + 2_000 + 20 * step;
            tree += &format!("    {stage}_step_{step} {start} {}\n", start + 1 + step);
        }
    }
    check_on_screen("small_steps", &tree);
}

#[test]
fn one_slow_step_leaves_room_for_the_other_stages() {
    let mut tree = "main 0 60000\n  compile 0 59000\n    optimize 0 59000\n".to_owned();
    for pass in 0..30 {
        tree += &format!("      pass_{} {} {}\n", letters(pass), pass * 100, pass * 100 + 100);
    }
    tree += "  link 59000 59060\n  report 59060 59110\n";
    check_on_screen("slow_step", &tree);
}

#[test]
fn a_stage_is_drawn_below_any_number_of_forks() {
    let mut tree = "main 0 10000\n".to_owned();
    for step in 0..30 {
        tree += &format!("  step_{} {} {}\n", letters(step), step * 100, step * 100 + 100);
    }
    for depth in 1..=6 {
        let indent = "  ".repeat(depth as usize);
        tree += &format!("{indent}log 3000 3001\n{indent}level_{} 3001 9000\n", letters(depth));
    }
    check_on_screen("deep_stage", &tree);
}

#[test]
fn code_with_the_same_callees_is_drawn_once() {
    let mut tree = String::new();
    for (start, route) in [(0, "timer"), (100, "point"), (200, "series"), (300, "series")] {
        let [parsed, end] = [start + 10, start + 50];
        tree += &format!("{route} {start} {end}\n  engine {start} {end}\n");
        tree += &format!("    parse {start} {parsed}\n    evaluate {parsed} {end}\n");
    }
    check("shared_code", &tree);
}

#[test]
fn overlapping_calls_are_concurrent_and_count_once() {
    let tree = "
page 0 100
  thumbnail 0 40
  thumbnail 2 40
  thumbnail 4 40
  user 40 90
  orders 42 80
  render 90 100
";
    check("concurrent", tree);
}

/// Returns a name for a number. Digits would be taken for an ID.
fn letters(number: u64) -> String {
    [number / 20, number % 20].map(|at| char::from(b'g' + at as u8)).iter().collect()
}
