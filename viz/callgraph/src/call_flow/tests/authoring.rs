//! An author's control over a chart: showing, hiding, the outline, the width and saving as DOT.

use super::*;

fn strings(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

/// Returns a source in which each of 60 documented functions calls three others.
fn tangle() -> SourceModel {
    let function = |at: usize| {
        let [a, b, c] = [2, 3, 7].map(|factor| (at * factor + 1) % 60);
        format!(
            "/// Does the work of stage {at}, which takes more than one line to describe in a note.\nfn stage_{at}(x: u8) {{ stage_{a}(x); while x > {at} {{ stage_{b}(x); if x == 9 {{ stage_{c}(x) }} }} }}\n"
        )
    };
    model(&(0..60).map(function).collect::<String>())
}

fn functions(graph: &FlowGraph) -> BTreeSet<&str> {
    names(graph).into_iter().map(labels::base_name).collect()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn hiding_a_node_never_adds_another_long_test() {
    let model = tangle();
    for options in [options("stage_1", ""), options("stage_1", "stage_43"), options("", "stage_1")]
    {
        let whole = model.call_flow(&options).unwrap().graph;
        let whole = functions(&whole);

        // Neither the root nor a function that calls itself can disappear.
        for hidden in whole.iter().filter(|name| !["stage_1", "stage_59"].contains(name)) {
            let rest = model
                .call_flow(&CallFlowOptions { hide: strings(&[hidden]), ..options.clone() })
                .unwrap()
                .graph;
            assert!(
                functions(&rest).iter().all(|name| name != hidden && whole.contains(name)),
                "{hidden}"
            );
        }
    }
}

#[test]
fn show_restores_any_call_and_runs_through_hidden_ones() {
    let options = CallFlowOptions {
        show: strings(&["brown", "clone", "price", "describe"]),
        hide: strings(&["bake"]),
        ..options("Shop::take", "")
    };
    let graph = model(BAKERY).call_flow(&options).unwrap().graph;
    assert_eq!(
        names(&graph),
        ["Shop::take", "describe", "Shop::price", "u32::clone", "Job::Bake", "work", "brown"]
    );
    assert_eq!(node(&graph, "brown").note.as_deref(), Some("via bake"));
}

#[test]
fn the_steps_of_the_root_come_first_and_encoding_last() {
    let model = model("fn put(x: u8) { encode_row(x); save(x); count(); }
        fn encode_row(x: u8) { pad(x) } fn pad(x: u8) {} fn save(x: u8) { std::fs::write(x) } fn count() -> u8 { 1 }");
    let drawn = |max_nodes| {
        model.call_flow(&CallFlowOptions { max_nodes, ..options("put", "") }).unwrap().graph
    };
    assert_eq!(names(&drawn(4)), ["put", "encode_row", "save", "count"]);
    assert_eq!(names(&drawn(5)), ["put", "encode_row", "save", "fs::write", "count"]);
}

#[test]
fn the_outline_lists_what_the_chart_omits() {
    let model =
        model("fn a(x: bool) { b(); if x { c() } } fn b() {}\n/// Cuts. Twice.\nfn c() { b() }");
    let outline =
        model.outline(&CallFlowOptions { show: strings(&["b"]), ..options("a", "") }).unwrap();
    assert!(outline.starts_with("* a\n*   b\n    [if x]\n      c +1  // Cuts.\n\n"), "{outline}");
}

#[test]
fn a_chart_fits_its_width_with_text_of_11_pixels() {
    let model = tangle();
    for (root, to, width) in [
        ("stage_0", "", 750),
        ("stage_13", "", 600),
        ("stage_1", "stage_43", 400),
        ("", "stage_1", 750),
    ] {
        let graph = model.call_flow(&CallFlowOptions { width, ..options(root, to) }).unwrap().graph;
        let svg = draw(&graph, &DrawOptions::default()).unwrap();
        let document = roxmltree::Document::parse(&svg).unwrap();
        let number = |node: roxmltree::Node<'_, '_>, name: &str| {
            node.attribute(name).unwrap().parse::<f64>().unwrap()
        };
        assert!(number(document.root_element(), "width") <= f64::from(width), "{root} {to}");
        assert!(
            document
                .descendants()
                .filter(|node| node.has_tag_name("text"))
                .all(|text| number(text, "font-size") >= 11.0)
        );
    }
}

#[test]
fn a_chart_saved_as_dot_is_the_same_picture() {
    let model = model(BAKERY);
    for (root, to) in [("Shop::take", ""), ("start", ""), ("Shop::ring", "greet"), ("", "brown")] {
        let graph = model.call_flow(&options(root, to)).unwrap().graph;
        let dot =
            draw(&graph, &DrawOptions { format: Format::Dot, ..DrawOptions::default() }).unwrap();
        let picture = |dot: &str| {
            draw(
                &FlowGraph::from_dot(dot.as_bytes(), &Default::default()).unwrap(),
                &DrawOptions::default(),
            )
            .unwrap()
        };
        assert_eq!(picture(&dot), draw(&graph, &DrawOptions::default()).unwrap());
        assert!(
            picture(&dot.replacen(" sortv=", " fillcolor=\"#123456\" sortv=", 1))
                .contains("#123456")
        );
    }
}

#[test]
fn a_shown_callee_is_repeated_under_each_condition() {
    let model = model(
        "fn a(x: bool) { if x { c() } b() } fn b() { d(); loop { c() } } fn c() { e() } fn d() {} fn e() {}",
    );
    let graph = model
        .call_flow(&CallFlowOptions { show: strings(&["d", "e"]), ..options("a", "") })
        .unwrap()
        .graph;
    assert_eq!(titles(&graph), ["a", "c", "e", "b", "d", "c"]);
    assert_eq!([frames(&graph, "c"), frames(&graph, "c #2")], [["if x"], ["loop"]]);
    assert_eq!(node(&graph, "c #2").note.as_deref(), Some("see above"));

    let paired =
        |entry| model.call_flow(&CallFlowOptions { show: strings(&[entry]), ..options("a", "") });
    assert_eq!(titles(&paired("b > c").unwrap().graph), ["a", "b", "c"]);
    assert!(matches!(paired("b > e"), Err(CallFlowError::NotCalled { .. })));
}

#[test]
fn the_outline_has_external_calls_and_cfg_labels() {
    let model =
        model("fn a(x: u8) { #[cfg(unix)] b(); mem::forget(x); mem::drop(libc::EIO); } fn b() {}");
    let outline = model.outline(&options("a", "")).unwrap();
    let expected = "* a\n*   b [cfg(unix)]\n    minor: mem::forget, mem::drop\n";
    assert!(outline.starts_with(expected), "{outline}");
}

#[test]
fn a_long_frame_title_wraps_and_survives_dot() {
    let condition = ["a_rather_long_operand"; 12].join(" && ") + " && last";
    let graph = chart(&format!("fn a() {{ if {condition} {{ b() }} }} fn b() {{}}"), "a", "");
    let title = &frames(&graph, "b")[0];

    assert_eq!(title.replace([' ', '\n'], ""), format!("if{}", condition.replace(' ', "")));

    let svg = draw(&graph, &DrawOptions::default()).unwrap();
    assert!(svg.contains("last</text>") && !svg.contains("…</text>"));

    let dot = draw(&graph, &DrawOptions { format: Format::Dot, ..DrawOptions::default() }).unwrap();
    assert!(dot.contains(&title.replace('\n', "\\n")));
}

#[test]
fn a_cfg_label_stands_once_and_above_its_own_node() {
    let source = "fn a() { b() } #[cfg(any(unix, hermit))] fn b() { c() } #[cfg(windows)] fn b() {} fn c() {}";
    let graph = chart(source, "a", "");
    assert_eq!(
        edges(&graph),
        ["a -> b #1: cfg(any(unix, hermit))", "b #1 -> c", "a -> b #2: cfg(windows)"]
    );

    let scene = raftlens_render::internal::measure(&graph);
    let placed = INDENTED.place(&scene.sized).unwrap();
    assert!(placed.edges[0].label.unwrap().right() <= placed.nodes[2].x);
}

#[test]
fn the_outline_invents_no_method() {
    let model = model("fn a(flag: Mutex<bool>) { flag.lock().unwrap(); }");
    let outline = model.outline(&options("a", "")).unwrap();
    assert!(outline.contains("minor: unwrap\n"), "{outline}");
}
