//! The three steps of an author: the first chart, the outline, and `--show`.

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Attribute, Value};

use crate::sandbox::Sandbox;
use crate::span_charts::{ORDER, Step, edges, output, requests, run, with_trace};

/// Returns the rows of an outline: whether each is marked, and its name with its indentation.
fn rows(outline: &str) -> Vec<(bool, &str)> {
    let column = outline.find("step").unwrap();
    let lines =
        outline.lines().skip(1).take_while(|line| !line.is_empty() && !line.starts_with("* is"));
    let rows = lines.map(|line| {
        let name = &line[line.char_indices().nth(column).unwrap().0..];
        (line.starts_with('*'), name.rsplit_once("  [").map_or(name, |(name, _)| name))
    });
    rows.collect()
}

#[test]
fn stderr_names_the_outline_only_if_steps_are_left_out() {
    let sandbox = with_trace(&ORDER);
    assert!(!sandbox.stderr(&["draw", "t.jsonl", "-o", "a.svg"]).1.contains("--outline"));

    let (_, said) = sandbox.stderr(&["draw", "t.jsonl", "--depth", "1", "-o", "a.svg"]);
    let line = said.lines().next().unwrap();
    assert!(
        line.contains("left out 4 steps") && line.ends_with("`raftlens draw t.jsonl --outline`"),
        "{said}"
    );
}

#[test]
fn the_outline_has_counts_and_times_and_marks_the_drawn_steps() {
    let outline = with_trace(&ORDER).stdout(&["draw", "t.jsonl", "--outline", "--show", "upload"]);
    let expected = [
        (true, "order"),
        (false, "  import"),
        (false, "    retry"),
        (false, "      download"),
        (false, "  export"),
        (false, "    retry"),
        (true, "      upload"),
    ];
    assert_eq!(rows(&outline), expected);

    let upload = outline.lines().find(|line| line.ends_with("upload")).unwrap();
    assert_eq!(
        Vec::from_iter(upload.split_whitespace()),
        ["*", "30", "1.62", "s", "54.0", "ms", "upload"]
    );
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_long_outline_fits_two_screens_and_says_how_to_get_the_rest_medium_test() {
    let names = (0..300_u16).map(|at| [at / 20, at % 20].map(|it| char::from(b'g' + it as u8)));
    let leaves = names.map(|name| (&*String::from_iter(name).leak(), Some(0), 1, 2));
    let sandbox = with_trace(&Vec::from_iter([ORDER[0]].into_iter().chain(leaves)));

    let outline = sandbox.stdout(&["draw", "t.jsonl", "--outline"]);
    assert!(rows(&outline).len() == 100 && outline.contains("--max-nodes 301 all"), "{outline}");
    assert_eq!(
        rows(&sandbox.stdout(&["draw", "t.jsonl", "--outline", "--max-nodes", "301"])).len(),
        301
    );
}

#[test]
#[ignore = "medium: slow without optimization"]
fn each_name_of_an_outline_works_in_show_hide_and_root_medium_test() {
    let steps: [Step; 8] = [
        ("order", None, 0, 100),
        ("new", Some(0), 1, 9),
        ("new", Some(0), 10, 19),
        ("SELECT id, price FROM items", Some(0), 20, 29),
        (
            "bool __cdecl Inventory::reserve(class Item const &, unsigned int, bool)",
            Some(0),
            30,
            39,
        ),
        ("warehouse.logistics.api.v2.ShipmentService/CreateLabel", Some(0), 40, 49),
        (
            "/warehouses/northern/shelves/upper/boxes/labels/printers/queues/waiting",
            Some(0),
            50,
            59,
        ),
        (" two\tlines\n", Some(0), 60, 69),
    ];
    let mut traces = requests(&steps, 1);
    for span in traces.spans.iter_mut().filter(|span| span.name == "new") {
        let module = if span.span_id.0 == 2 { "shop::cart" } else { "shop::bill" };
        span.attributes
            .push(Attribute { key: "code.module.name".into(), value: Value::Str(module.into()) });
    }
    let sandbox = Sandbox::new();
    sandbox.write("t.jsonl", &traces, Format::OtlpJsonLines);

    let outline = sandbox.stdout(&["draw", "t.jsonl", "--outline"]);
    assert_eq!(rows(&outline).len(), steps.len());
    for (_, name) in &rows(&outline)[1..] {
        let node_count = |option| {
            let svg = sandbox.stdout(&["draw", "t.jsonl", "-f", "svg", option, name.trim()]);
            svg.matches(" data-identity=\"").count()
        };
        assert_eq!(
            ["--show", "--hide", "--root"].map(node_count),
            [2, steps.len() - 1, 1],
            "{name}"
        );
    }
}

#[test]
fn show_folds_wrappers_into_edges_and_keeps_the_true_order() {
    // The session opens first, but its step runs last. Two wrappers lead to `fetch`.
    let sandbox = with_trace(&[
        ("order", None, 0, 100),
        ("session", Some(0), 1, 99),
        ("commit", Some(1), 90, 98),
        ("retry", Some(0), 10, 30),
        ("fetch", Some(3), 11, 29),
        ("cache", Some(0), 40, 60),
        ("fetch", Some(5), 41, 59),
    ]);
    assert_eq!(
        run(&sandbox, "draw t.jsonl --show commit,fetch --title Orders --save-recipe f.toml").0,
        0
    );
    assert_eq!(run(&sandbox, "check f.toml").0, 0);

    let dot = sandbox.stdout(&["draw", "f.toml", "-f", "dot"]);
    assert_eq!(edges(&dot).len(), 2);
    for label in [
        r"fetch\n60× · median 18.0 ms",
        "label=\"via 2 steps\"",
        r"through retry\nthrough cache",
        "label=\"via 1 step\"",
    ] {
        assert!(dot.contains(label), "{label}: {dot}");
    }

    let mermaid = sandbox.stdout(&["draw", "f.toml", "-f", "mermaid"]);
    assert!(mermaid.contains("b1[\"fetch") && mermaid.contains("b2[\"commit"), "{mermaid}");
}

#[test]
fn a_released_picture_with_wrappers_and_recursion_passes_until_its_calls_change() {
    // Release 0.1.4 drew both, with a node for each wrapper, and with `recursive` on a slice that is entered again.
    let sandbox = Sandbox::new();
    let trace = include_str!("stored_chart/pack.json");
    sandbox.write_text("pack.json", trace);
    sandbox.write_text("all.toml", "trace = \"pack.json\"\n");
    sandbox.write_text("all.svg", include_str!("stored_chart/pack-all.svg"));
    sandbox.write_text("show.toml", "trace = \"pack.json\"\nshow = [\"parse\", \"write\"]\n");
    sandbox.write_text("show.svg", include_str!("stored_chart/pack-show.svg"));

    let (code, printed) = run(&sandbox, "check all.toml show.toml");
    assert_eq!(code, 0, "{printed}");

    sandbox.write_text("pack.json", &trace.replace("emit", "flush"));
    for (recipe, expected) in [
        (
            "all.toml",
            expect![[r#"
        all.toml:1: gone: pack::run::build no longer calls pack::run::emit
        all.toml:1: gone: pack::run::emit no longer calls pack::run::write"#]],
        ),
        (
            "show.toml",
            expect![[r#"
        show.toml:1: gone: pack::run::build no longer calls pack::run::emit
        show.toml:1: gone: pack::run::emit no longer calls pack::run::write"#]],
        ),
    ] {
        let (code, printed) = output(&sandbox, &format!("check {recipe}"));
        assert_eq!(code, 1, "{printed}");
        expected.assert_eq(&lines_with(&printed, "pack::run::emit"));
    }
}
