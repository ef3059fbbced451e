//! A chart of spans on a page: its size, frames, figures and names.

use expect_test::expect;
use raftlens_graph::internal::{ContextTree, Edits, Limits, Scope};
use raftlens_graph::{DrawOptions, FlowGraph, Format, Heat, Options, draw};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Attribute, Resource, TraceSet, Value};
use raftlens_render::internal::draw_with_geometry;

use super::facts::{chart, set, text, titles};
use super::golden::traces;
use super::programs::{Program, check_layout};

pub(super) fn edited(traces: &TraceSet, edits: Edits) -> FlowGraph {
    let mut tree = ContextTree::new(&edits.hide);
    tree.set_names(&edits.names);
    tree.set_shown(&edits);
    tree.add(&Assembly::new(traces), &Scope::new(traces, &Options::default(), |_| true).unwrap());
    tree.chart(&Limits { edits, ..Limits::default() }, &|_| ()).unwrap().graph
}

pub(super) fn indented(traces: &TraceSet) -> FlowGraph {
    edited(traces, Edits { is_indented: true, ..Edits::default() })
}

fn renamed(traces: &TraceSet, old: &str, new: &str) -> FlowGraph {
    edited(traces, Edits { names: [(old.into(), new.into())].into(), ..Edits::default() })
}

/// Returns the content of each `<text>` of a chart.
pub(super) fn visible(graph: &FlowGraph) -> Vec<String> {
    let svg = draw(graph, &DrawOptions { heat: Heat::Share, ..DrawOptions::default() }).unwrap();
    let texts = svg.lines().filter_map(|line| line.strip_suffix("</text>")?.rsplit('>').next());
    texts.map(str::to_owned).collect()
}

/// Puts each span into one of the services `a` to `d`, by the first letter of its name.
pub(super) fn in_services(tree: &str) -> TraceSet {
    let service = |name: &str| {
        let name = Attribute { key: "service.name".into(), value: Value::Str(name.into()) };
        Resource { attributes: vec![name] }
    };

    let mut spans = traces(tree);
    spans.resources = ["a", "b", "c", "d"].map(service).into();
    spans.spans.iter_mut().for_each(|span| span.resource = (span.name.as_bytes()[0] - b'a').into());
    spans
}

/// Returns a forest of up to 60 spans in four services.
pub(super) fn random_services(seed: u64) -> TraceSet {
    let mut state = seed;
    let mut below = |limit: u64| {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % limit
    };

    let (mut tree, mut depth) = (String::new(), 0);
    for start in 0..5 + below(55) {
        let service = char::from(b'a' + below(2 + seed % 3) as u8);
        let name = format!("{service}_{}", "step".repeat(below(6) as usize));
        tree += &format!("{}{name} {start} {}\n", "  ".repeat(depth as usize), 900 - depth);
        depth = if below(2) == 0 { depth + 1 } else { below(depth + 1) };
    }
    in_services(&tree)
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn an_indented_chart_fits_a_page_and_a_frame_holds_only_its_members_long_test() {
    for seed in 0..200 {
        let spans = if seed < 12 { Program::new(seed).traces() } else { random_services(seed) };
        let graph = indented(&spans);
        check_layout(&graph, seed);

        let geometry = draw_with_geometry(&graph, &DrawOptions::default()).unwrap().1;
        let (size, placed) = (geometry.size, geometry.placed);
        assert!(size.width <= 880.0 && size.height <= 1_100.0, "seed {seed}: {size:?}");

        let (frames, innermost) = graph.clusters();
        for (id, node) in graph.nodes() {
            let around = std::iter::successors(innermost[id.index()], |at| frames[*at].parent);
            let own = Vec::from_iter(around);
            for (at, area) in placed.clusters.iter().enumerate() {
                let is_inside = area.overlaps(&placed.nodes[id.index()], 0.0);
                assert_eq!(is_inside, own.contains(&at), "seed {seed}: {}", node.title);
            }
        }
    }
}

#[test]
fn a_greater_width_gives_a_chart_for_a_screen() {
    let steps =
        (0..8).map(|depth| format!("{}step_{} 0 90\n", "  ".repeat(depth), "x".repeat(depth)));
    let graph = edited(
        &traces(&String::from_iter(steps)),
        Edits { width: Some(1_440), ..Edits::default() },
    );

    let size = draw_with_geometry(&graph, &DrawOptions::default()).unwrap().1.size;
    assert!((881.0..=1_440.0).contains(&size.width), "{size:?}");
}

#[test]
fn an_indented_chart_names_each_service_that_it_enters() {
    let tree = "a_main 0 90\n  a_get 0 30\n    b_read 1 20\n  a_put 40 80\n    b_write 41 70";
    let texts = visible(&indented(&in_services(tree)));
    assert_eq!(["a:", "b:"].map(|name| texts.iter().filter(|it| *it == name).count()), [1, 2]);
}

#[test]
fn a_single_function_names_its_module_and_has_no_frame() {
    let mut spans = traces("serve 0 90\n  route 0 10\n  get 20 30");
    for (span, module) in spans.spans.iter_mut().zip(["inn::http", "inn::http", "inn::cache"]) {
        set(span, "code.module.name", Value::Str(module.into()));
    }

    let graph = indented(&spans);
    assert_eq!(graph.clusters().1, [None; 3]);
    assert!(visible(&graph).windows(2).any(|texts| texts == ["get", "cache::"]));

    // In columns, that frame would part two siblings.
    let graph = chart(&spans);
    assert_eq!(graph.clusters().1, [None; 3]);
    assert!(visible(&graph).windows(2).any(|texts| texts == ["get", "cache::"]));
}

#[test]
fn a_count_stands_where_it_differs_and_times_can_be_left_out() {
    let spans = traces(
        "get 0 50\n  parse 0 10\n  miss 10 20\n  retry 20 30\n  retry 30 40\nget 100 150\n  parse 100 110",
    );
    let timed = visible(&chart(&spans)).join("|");
    assert!(timed.contains("|parse|10.0 ms|miss|1 of 2 · 10.0 ms|retry|2× · 10.0 ms|"), "{timed}");
    assert!(text(&spans, Format::Dot).contains(r"parse\n2× · median 10.0 ms"));

    let graph = edited(&spans, Edits { omits_times: true, ..Edits::default() });
    let untimed = visible(&graph).join("|");
    assert!(untimed.contains("|get|2×|parse|miss|1 of 2|retry|2×|"), "{untimed}");
    assert!(!untimed.contains("time") && !untimed.contains(" ms"), "{untimed}");
    assert!(draw(&graph, &DrawOptions::default()).unwrap().contains("p50 10.0 ms"));
}

#[test]
fn one_command_on_two_databases_is_two_steps_that_name_them() {
    let mut spans = traces("load 0 50\n  GET 0 10\n  GET 20 30");
    set(&mut spans.spans[1], "db.system", Value::Str("memcached".into()));
    set(&mut spans.spans[2], "db.system.name", Value::Str("redis".into()));

    let texts = visible(&chart(&spans)).join("|");
    assert!(texts.contains("|GET|memcached · 10.0 ms|GET|redis · 10.0 ms|"), "{texts}");
}

#[test]
fn long_names_are_cut_at_separators() {
    let cases = [
        ("railway.timetable.api.v2.DepartureService/ListDelays", "DepartureService/ListDelays"),
        (
            "/railways/northern/timetables/weekdays/stations/platforms/departures/delayed",
            "/railways/northern/timetables/…platforms/departures/delayed",
        ),
    ];
    for (name, short) in cases {
        let spans = traces(&format!("{name} 0 10"));
        assert_eq!(titles(&chart(&spans)), [short]);
        assert_eq!(titles(&renamed(&spans, short, "found")), ["found"]);
    }
}

#[test]
fn an_author_names_a_step_by_an_attribute_or_below_one_caller() {
    let mut spans = traces("job 0 90\n  task 0 10\n  task 20 30\n  save 40 80\n    task 50 60");
    set(&mut spans.spans[1], "kind", Value::Str("wash".into()));
    set(&mut spans.spans[2], "kind", Value::Str("dry".into()));

    let graph = renamed(&spans, "task", "to {kind}");
    assert_eq!(titles(&graph), ["job", "to wash", "to dry", "save", "task"]);
    assert!(graph.warnings().is_empty());

    assert!(renamed(&spans, "task", "{sort}").warnings()[0].contains("\"sort\""));
    assert_eq!(titles(&renamed(&spans, "save > task", "fold")), ["job", "task", "save", "fold"]);
}

#[test]
fn a_group_with_a_recorded_call_has_no_dotted_edge() {
    let spans = traces("main 0 100\n  load 0 40\n  parse 40 60\n  print 80 99\ntick 61 79");
    let mut tree = ContextTree::default();
    tree.add(&Assembly::new(&spans), &Scope::new(&spans, &Options::default(), |_| true).unwrap());

    let edits = Edits { is_indented: true, ..Edits::default() };
    let limits = Limits { max_nodes: Some(3), edits, ..Limits::default() };
    let graph = tree.chart(&limits, &|_| ()).unwrap().graph;
    assert_eq!(titles(&graph), ["main", "load", "3 more"]);
    expect![[r#"
        main: 1 run of 100 ms
        Total time in which each step runs. One without a count runs once per call of its caller
        main
        100 ms
        load
        40.0 ms
        3 more
        3× · 57.0 ms
        some only during
        calls, in order of start
        the most time
        self time
        not drawn: parse, print and tick"#]]
    .assert_eq(&visible(&graph).join("\n"));
}

#[test]
fn the_only_service_has_no_frame_around_a_part_of_its_steps() {
    let mut spans = in_services("a_get 0 90\n  a_find 1 80\n    a_select 2 9\n    a_commit 10 20");
    let module = Attribute { key: "code.namespace".into(), value: Value::Str("Repository".into()) };
    spans.spans[1].attributes.push(module);

    let frames = chart(&spans).clusters().0;
    assert!(frames.iter().all(|frame| frame.path != ["a"]), "{frames:?}");
}

#[test]
fn a_failure_that_is_not_drawn_leaves_a_note_on_the_step_above_it() {
    let spans = traces(
        "order 0 90\n  pay 0 80\n    card 0 70\n      lookup 0 5 failed\n  mail 80 90\n    send 81 85",
    );
    let mut tree = ContextTree::default();
    tree.add(&Assembly::new(&spans), &Scope::new(&spans, &Options::default(), |_| true).unwrap());
    let graph =
        tree.chart(&Limits { max_depth: Some(1), ..Limits::default() }, &|_| ()).unwrap().graph;

    let noted =
        graph.nodes().filter(|(_, node)| node.note.iter().any(|note| note.contains("failures")));
    assert_eq!(Vec::from_iter(noted.map(|(_, node)| node.title.as_str())), ["pay"]);
}
