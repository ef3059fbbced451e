//! Recipes and DOT files are read as editors, web pages and chats leave them.

use crate::sandbox::Sandbox;

const RECIPE: &str =
    "# The calls of main.\nsource = \"app.rs\"\nroot = \"main\"\nshow = [\"pay\"]\n";

fn with_source() -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write_text("app.rs", "fn main() { pay(); mail(); }\nfn pay() {}\nfn mail() {}\n");
    sandbox
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_recipe_gives_the_same_chart_however_it_was_pasted_medium_test() {
    let draw = |recipe: &str| {
        let sandbox = with_source();
        sandbox.write_text("flow.toml", recipe);
        sandbox.stdout(&["draw", "flow.toml"]);
        sandbox.read_text("flow.svg")
    };

    let expected = draw(RECIPE);
    assert!(expected.contains("pay"), "{expected}");
    for recipe in [
        RECIPE.replace('\n', "\r"),
        RECIPE.replace(' ', "\u{a0}"),
        format!("```toml\n{RECIPE}```\n"),
        format!("\n```raftlens\n{RECIPE}```").replace('\n', "\r\n"),
    ] {
        assert_eq!(draw(&recipe), expected, "{recipe:?}");
    }
}

#[test]
fn an_error_in_a_pasted_recipe_has_the_line_of_the_file() {
    let sandbox = with_source();
    sandbox.write_text("flow.toml", &format!("```\n{RECIPE}width = 1\n```\n").replace('\n', "\r"));

    let (_, error) = sandbox.stderr(&["draw", "flow.toml"]);
    assert!(error.contains("flow.toml:6: `width`"), "{error}");
}

#[test]
fn a_page_may_have_such_a_recipe_too() {
    let sandbox = with_source();
    let recipe = RECIPE.replace(' ', "\u{a0}");
    let page = format!("# Flow\n\n```raftlens\n{recipe}```\n\n![](flow.svg)\n");
    sandbox.write_text("flow.md", &page.replace('\n', "\r"));

    sandbox.stdout(&["draw", "flow.md"]);
    assert!(sandbox.read_text("flow.svg").contains("pay"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn dot_may_end_its_lines_with_carriage_returns_medium_test() {
    let sandbox = with_source();
    let draw = |line_end: &str, name: &str| {
        let style = "// The style.\n#define BOX shape=box\n";
        let chart =
            "// A chart.\n#include \"style.h\"\ndigraph {\nmain [BOX] // First.\nmain -> pay\n}\n";
        sandbox.write_text("style.h", &style.replace('\n', line_end));
        sandbox.write_text(name, &chart.replace('\n', line_end));
        sandbox.stdout(&["draw", name])
    };

    for name in ["flow", "flow.dot"] {
        assert_eq!(draw("\n", name), draw("\r", name));
    }
    sandbox.stdout(&["check", "flow.dot", "--source", "app.rs"]);
}
