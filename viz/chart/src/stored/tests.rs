//! A chart in any format passes for the spans that it was drawn from, and fails for other calls.

use raftlens_graph::internal::{ContextTree, Scope};
use raftlens_graph::{DrawOptions, Format, Options, draw};
use raftlens_model::internal::assemble::Assembly;
use raftlens_record::model::{Attribute, Resource, Span, SpanId, TraceId, TraceSet, Value};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::{CallList, Counts, StoredChart, call_list, changes};

/// Returns the spans of successive calls, one on each line. Each space of indentation is one level.
fn spans(calls: &str) -> Vec<Span> {
    let mut spans: Vec<Span> = Vec::new();
    let mut stack: Vec<usize> = Vec::new();

    for (number, line) in (1..).zip(calls.lines()) {
        stack.truncate(line.len() - line.trim_start().len());
        let parent = stack.last().map(|at| &spans[*at]);
        spans.push(Span {
            trace_id: parent.map_or(TraceId(number.into()), |parent| parent.trace_id),
            span_id: SpanId(number),
            parent_span_id: parent.map(|parent| parent.span_id),
            name: line.trim().into(),
            start_ns: number * 101,
            attributes: vec![Attribute {
                key: "code.module.name".into(),
                value: Value::Str("shop".into()),
            }],
            ..Span::default()
        });
        stack.push(spans.len() - 1);
        stack.iter().for_each(|at| spans[*at].end_ns = number * 101 + 50);
    }
    spans
}

fn files(calls: &str) -> [String; 3] {
    let traces = TraceSet { resources: vec![Resource::default()], spans: spans(calls) };
    let mut tree = ContextTree::default();
    tree.add(&Assembly::new(&traces), &Scope::new(&traces, &Options::default(), |_| true).unwrap());
    tree.forget_times();

    let graph = tree.default_chart(&Options::default()).unwrap();
    [Format::Svg, Format::Dot, Format::Mermaid].map(|format| {
        let chart = draw(&graph, &DrawOptions { format, ..DrawOptions::default() }).unwrap();
        CallList::of_spans(&traces.spans).append_to(chart, format)
    })
}

fn compare(file: &str, calls: &str) -> Vec<String> {
    changes(file, &spans(calls), Counts::Compared)
}

/// The calls of the files `shop.*`, which version 0.1.4 drew.
const SHOP: &str = include_str!("../../tests/charts/released/shop.txt");

#[test]
fn each_kind_of_change_is_named_for_files_of_this_version_and_of_the_last() {
    let released = [
        include_str!("../../tests/charts/released/shop.svg"),
        include_str!("../../tests/charts/released/shop.dot"),
        include_str!("../../tests/charts/released/shop.mmd"),
    ];
    let edits = [
        (" pay\n", " pay\n  audit\n", "pay now calls audit"),
        (" mail\n", "", "mail is no longer called there"),
        (" mail\n", " mail\n mail\n", "mail is called 4× instead of 2×"),
        (" pay\n mail\n", " mail\n pay\n", "mail now runs before pay"),
        (" pay\n mail\n", " pay\n  mail\n", "pay now calls mail"),
        (" mail\n", " mail\nrefund\n", "the test now calls refund"),
    ];

    for file in files(SHOP).iter().map(String::as_str).chain(released) {
        assert_eq!(compare(file, SHOP), [""; 0], "{file}");
        for (old, new, change) in edits {
            let found = compare(file, &SHOP.replace(old, new));
            assert!(found.iter().any(|line| line == change), "{change}: {found:?}\n{file}");
        }
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn charts_with_recursion_shared_code_and_undrawn_steps_match_their_own_calls_long_test() {
    let names =
        ["load", "parse <T>", "a \"b\"", "Cache::get", "retry_all", "job 17", "job 29", "x & y"];
    for seed in 0..60 {
        let mut random = SmallRng::seed_from_u64(seed);
        let (mut calls, mut depth) = (String::new(), 0);
        for _ in 0..random.random_range(3..150) {
            let name = names[random.random_range(0..2 + seed as usize % 7)];
            calls += &format!("{}{name}\n", " ".repeat(depth));
            depth = if random.random() { depth + 1 } else { random.random_range(0..=depth) };
        }

        for file in files(&calls) {
            assert_eq!(compare(&file, &calls), [""; 0], "seed {seed}\n{calls}");
        }
    }
}

#[test]
fn a_change_among_undrawn_callees_fails_only_a_file_that_lists_them() {
    // No two of these steps look alike, and a page has no room for all.
    let mut calls = String::from("import\n");
    for step in 'a'..='z' {
        calls += &format!(" {step}{step}\n  open_{step}\n   seek_{step}\n  parse_{step}\n");
    }

    for file in files(&calls) {
        let earlier_file = call_list::without_list(&file);
        let is_undrawn = |step: &char| !earlier_file.contains(&format!("seek_{step}"));
        let step = ('a'..='z').rfind(is_undrawn).unwrap();
        let (open, seek) = (format!("open_{step}"), format!("   seek_{step}\n"));

        let edits = [
            ("   scan\n".to_owned(), format!("{open} → scan is a new call")),
            (String::new(), format!("{open} → seek_{step} is no longer called")),
            (seek.repeat(2), format!("{open} → seek_{step} is called 2× instead of 1×")),
        ];
        assert_eq!(compare(&file, &calls), [""; 0]);
        assert_eq!(compare(&earlier_file, &calls), [""; 0]);
        for (new, change) in edits {
            let changed = calls.replace(&seek, &new);
            assert!(compare(&file, &changed).contains(&change), "{change}\n{file}");
            assert_eq!(compare(&earlier_file, &changed), [""; 0]);
        }
    }
}

/// Users have stored such lines, so their form and their names must stay.
#[test]
fn the_list_has_names_without_ids_that_cannot_end_a_comment() {
    let spans = spans("sync --> all\n job 1017\n job 1029\n 100%%{x}\0 ×2");
    let list = CallList::of_spans(&spans);
    let text = list.append_to("<svg/>".to_owned(), Format::Svg);

    let expected = [
        "<svg/>",
        r"<!-- recorded call: sync -\u{2d}> all ×1 -->",
        r"<!-- recorded call: sync -\u{2d}> all → job * ×2 -->",
    ];
    for line in expected {
        assert!(text.lines().any(|it| it == line), "{line}\n{text}");
    }
    assert!(!text.contains("%%") && !text.contains('\0'), "{text}");

    let stored = CallList::read(&text.replace('\n', "\r\n")).unwrap();
    assert_eq!(stored.changes(&list, Counts::Compared), [""; 0]);
}

#[test]
fn other_text_is_no_chart() {
    for text in ["", "by hand", "<svg></svg>", "digraph { \"a\" -> \"b\" }"] {
        assert!(StoredChart::read(text).is_none(), "{text}");
    }
}

#[test]
fn ignored_counts_may_differ_but_a_call_may_not_come_or_go() {
    let ignoring = |file: &str, calls: String| changes(file, &spans(&calls), Counts::Ignored);
    for file in files(SHOP) {
        assert_eq!(ignoring(&file, SHOP.replace(" mail\n", " mail\n mail\n")), [""; 0]);
        assert_eq!(
            ignoring(&file, SHOP.replace(" mail\n", "")),
            ["mail is no longer called there"]
        );
        assert_eq!(
            ignoring(&file, SHOP.replace(" pay\n", " pay\n  audit\n")),
            ["pay now calls audit"]
        );
    }
}
