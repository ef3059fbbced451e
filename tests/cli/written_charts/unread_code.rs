//! A name that code beyond the source reader may define is unknown, and not missing.

use super::{Project, SOURCE, remarks, stderr};

const CHART: &str = "graph TD\n  bake --> glaze_buns\n";

/// Returns the number of faults of a chart, in a crate with one more file and with more code in its root.
fn faults(chart: &str, (name, text): (&str, &str), code: &str) -> usize {
    let project = Project::new();
    project.write(name, text);
    project.write("lib.rs", &format!("{SOURCE}{code}"));
    remarks(&project.check("chart.md", chart, &["--source", "."]), "faults").len()
}

fn in_mermaid(file: (&str, &str), code: &str) -> usize {
    faults(&format!("```mermaid\n{CHART}```\n"), file, code)
}

#[test]
#[ignore = "medium: slow without optimization"]
fn an_unexpanded_macro_or_an_unreadable_module_may_define_any_name_medium_test() {
    let other = ("notes.txt", "");
    for code in [
        "include!(concat!(env!(\"OUT_DIR\"), \"/toppings.rs\"));",
        "toppings::declare!(glaze, buns);",
        "#[derive(Clone, toppings::Methods)] struct Buns;",
        "#[cfg_attr(unix, derive(Methods))] struct Buns;",
        "#[toppings::methods] impl Mixer {}",
        "mod generated;",
    ] {
        assert_eq!(in_mermaid(other, code), 0, "{code}");
    }

    for code in ["", "#[derive(Clone, serde::Serialize)] struct Buns;", "#[inline] fn cool() {}"] {
        assert_eq!(in_mermaid(other, code), 1, "{code}");
    }
}

#[test]
fn another_file_may_define_a_name_that_it_spells() {
    for file in [("web/buns.ts", "function glazeBuns() {}"), ("tests/it.rs", "fn glaze_buns() {}")]
    {
        assert_eq!(in_mermaid(file, ""), 0, "{file:?}");
    }

    let others = [
        ("web/buns.ts", "function slice() {}"),
        ("NEWS.md", "glaze_buns"),
        ("a.o", "\0glaze_buns"),
    ];
    for file in others {
        assert_eq!(in_mermaid(file, ""), 1, "{file:?}");
    }
}

#[test]
fn only_its_own_file_may_define_a_node_that_links_to_it() {
    let chart =
        |file: &str| format!("```dot\ndigraph {{ bake; glaze_buns [URL=\"{file}\"] }}\n```\n");
    let module = ("toppings.rs", "declare!(glaze, buns);");

    assert_eq!(faults(&chart("toppings.rs"), module, "mod toppings;"), 0);
    assert_eq!(faults(&chart("lib.rs"), module, "mod toppings;"), 1);
}

#[test]
fn a_derived_method_or_an_item_of_another_crate_is_unknown() {
    let project = Project::new();
    for name in ["Mixer::default", "tools::sharpen_all"] {
        let result = project.in_source(&format!("  bake\n  other[\"{name}\"]"));
        assert_eq!(remarks(&result, "faults"), [""; 0]);
    }
}

#[test]
fn a_function_that_was_not_read_may_make_a_call() {
    let chart = "```mermaid\ngraph TD\n  finish --> wash_up\n```\n";
    let code = "pub fn finish() { crate::tidy_up(); }";

    assert_eq!(faults(chart, ("notes.txt", ""), &format!("{code} chores!(tidy, up);")), 0);
}

#[test]
fn a_warning_says_what_may_define_a_name() {
    let project = Project::new();
    project.write("c.mmd", &format!("{CHART}  weigh_flour\n"));
    project.write("buns.go", "func GlazeBuns() {}");

    let output = project.run(&["check", "c.mmd", "--source", "."]);
    let warning = "c.mmd:2: warning: node glaze_buns is unknown: the Rust that was read lacks it, \
                   but ./buns.go may define it";
    assert!(output.status.success() && stderr(&output).contains(warning), "{}", stderr(&output));
}
