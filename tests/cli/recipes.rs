//! Chart recipes: in TOML files, in Markdown and in mdBook, and what `check` says when the code changes.

use std::fs;
use std::io::Write as _;
use std::process::{Command, Stdio};

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use serde_json::{Value, json};

const RAFTLENS: &str = env!("CARGO_BIN_EXE_raftlens");

const SOURCE: &str = "
pub struct Depot { stock: u32 }
impl Depot {
    pub fn ship(&mut self, fragile: bool) {
        self.pick(1);
        if fragile { self.pad(2); }
        self.load(3);
    }
    fn pick(&mut self, n: u32) { self.stock -= scan(n); }
    fn pad(&mut self, n: u32) { self.stock -= wrap(n); }
    fn load(&mut self, n: u32) { for _ in 0..n { lift(); } }
    fn weigh(&mut self, n: u32) { self.stock += n; }
}
fn scan(n: u32) -> u32 { n }
fn wrap(n: u32) -> u32 { n + 1 }
fn lift() {}
pub fn drive() { unload() }
fn unload() {}
";

const RECIPE: &str = r#"source = "../src"
root = "Depot::ship"
show = ["pick", "Depot::pad > wrap", "load"] # not pad's twin
notes = { pad = "pad <glass> & {{#china}}" }
"#;

/// A directory with `src/lib.rs`.
pub(crate) struct Project(pub(crate) tempfile::TempDir);

impl Project {
    pub(crate) fn new() -> Project {
        let project = Project(tempfile::tempdir().unwrap());
        project.write("src/lib.rs", SOURCE);
        project.write("Cargo.toml", "[package]\nname = \"depot\"\n");
        project
    }

    /// Returns a project with `docs/ship.toml` and its picture.
    pub(crate) fn drawn() -> Project {
        let project = Project::new();
        project.write("docs/ship.toml", RECIPE);
        project.run(0, "draw docs");
        project
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    /// Runs a command that must exit with `code`, and returns all that it prints.
    #[track_caller]
    pub(crate) fn run(&self, code: i32, arguments: &str) -> String {
        self.output(code, arguments).split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// As [`Project::run`], with the line breaks.
    pub(crate) fn output(&self, code: i32, arguments: &str) -> String {
        let output = Command::new(RAFTLENS)
            .current_dir(&self.0)
            .args(arguments.split(' '))
            .output()
            .unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments}: {printed}");
        printed
    }
}

pub(crate) fn texts(svg: &str) -> Vec<String> {
    let document = roxmltree::Document::parse(svg).unwrap();
    document
        .descendants()
        .filter(|node| node.has_tag_name("text"))
        .map(|node| node.text().unwrap().to_owned())
        .collect()
}

#[test]
fn a_recipe_draws_what_it_names_with_links_to_the_lines() {
    let svg = Project::drawn().read("docs/ship.svg");
    expect![[r#"
        Depot::ship
        if fragile
        Depot::ship
        pick
        pad
        pad <glass> & {{#china}}
        wrap
        load
        function
        calls, in order of start"#]]
    .assert_eq(&texts(&svg).join("\n"));
    assert!(svg.contains("href=\"../src/lib.rs#L10\"") && !svg.contains("<script"));
}

#[test]
fn a_stated_edge_is_marked_and_leads_on() {
    let project = Project::new();
    let recipe = RECIPE.replace("\"load\"", "\"unload\"") + "groups = { Truck = [\"drive\"] }\n";
    project.write("docs/ship.toml", &recipe);
    expect![[r#"raftlens: docs/ship.toml:3: no resolved call leads from the root to "unload"; remove it, or state the missing edge in a recipe: edges = [{ from = "..", to = "unload" }]"#]].assert_eq(&lines_with(&project.output(1, "draw docs"), "ship.toml:3"));

    project.write(
        "docs/ship.toml",
        &(recipe + r#"edges = [{ from = "load", to = "drive", label = "by road" }]"#),
    );
    project.run(0, "draw docs");
    let texts = texts(&project.read("docs/ship.svg"));
    for text in ["by road (stated)", "Truck", "unload"] {
        assert_eq!(texts.iter().filter(|drawn| *drawn == text).count(), 1, "{text}: {texts:?}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_saved_command_draws_the_same_chart_medium_test() {
    let project = Project::new();
    for options in [
        "--root ship --hide pad --notes off --width 400",
        "--root ship --show lift,wrap",
        "--to wrap",
        "--root ship --all-calls --direction down",
        "--by file",
    ] {
        project.run(0, &format!("draw --source src {options} -o direct.svg"));
        project.run(0, &format!("draw --source src {options} --save-recipe docs/saved.toml"));
        project.run(0, "draw docs/saved.toml -o again.svg");
        assert_eq!(
            texts(&project.read("again.svg")),
            texts(&project.read("direct.svg")),
            "{options}"
        );
        project.run(0, "check docs/saved.toml");
    }

    project.write("docs/saved.toml", RECIPE);
    project.run(1, "draw --source src --root ship --save-recipe docs/saved.toml");
    assert_eq!(project.read("docs/saved.toml"), RECIPE);
}

#[test]
fn a_page_gets_one_image_per_recipe_and_reads_the_source_once() {
    let project = Project::new();
    let quoted: String =
        format!("```raftlens\n{RECIPE}```").lines().map(|line| format!("> {line}\n")).collect();
    let page = format!(
        "{quoted}\n<!-- raftlens\n{RECIPE}-->\nText.\n\n````\n```raftlens\nan example\n```\n````\n"
    );
    project.write("docs/a.md", &page);
    assert_eq!(project.run(0, "draw docs/a.md").matches(" functions").count(), 1);

    let linked = page
        .replace("> ```\n", "> ```\n>\n> ![Depot::ship](a-Depot_ship.svg)\n")
        .replace("-->\n", "-->\n\n![Depot::ship](a-Depot_ship-2.svg)\n\n");
    assert_eq!(project.read("docs/a.md"), linked);
    expect!["raftlens: 2 charts up to date"]
        .assert_eq(&lines_with(&project.output(0, "draw docs"), "2 charts"));

    project.write("src/lib.rs", &SOURCE.replace("pick", "fetch"));
    project.run(0, "check docs --fix");
    assert_eq!(project.read("docs/a.md"), linked.replace("pick", "fetch"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_wrong_recipe_names_its_line_and_overwrites_nothing_medium_test() {
    let project = Project::new();
    let rows = [
        (
            "\"pick\"",
            "\"pikc\"",
            expect![[
                r#"raftlens: docs/a.md:11: nothing below the root is named "pikc"; similar names: Depot::pick, Depot::pad, Depot::ship, lift, Depot::load"#
            ]],
        ),
        (
            "::ship",
            "::shp",
            expect![[
                r#"raftlens: docs/a.md:10: no function is named "Depot::shp"; similar names: Depot::ship, Depot::pad, Depot::pick, Depot::weigh, Depot::load"#
            ]],
        ),
        (
            "show",
            "shwo",
            expect![
                "raftlens: docs/a.md:11: unknown key `shwo`; similar keys: show, source, source-url, heat, hide"
            ],
        ),
        (
            "{ pad",
            "{ lift",
            expect![[
                r#"raftlens: docs/a.md:12: "lift" is not in the chart; add it to `show` or `expand`, or use one of: Depot::load, Depot::pick, Depot::ship, Depot::pad, wrap"#
            ]],
        ),
        (
            "{ pad",
            "{ Depot::pad",
            expect![
                "raftlens: docs/a.md:12: invalid unquoted key, expected letters, numbers, `-`, `_`; a name with `::` needs quotes"
            ],
        ),
        ("../src", "../lib", expect!["raftlens: docs/a.md:9: cannot read lib: ENOENT"]),
        (
            "notes",
            "width = 9\nnotes",
            expect!["raftlens: docs/a.md:12: `width` must be from 320 to 4000 pixels"],
        ),
        (
            "notes",
            "trace = \"none.json\"\nnotes",
            expect!["raftlens: docs/a.md:12: cannot open docs/none.json: ENOENT"],
        ),
    ];
    for (old, new, expected) in rows {
        let page =
            format!("```raftlens\n{RECIPE}```\n\n```raftlens\n{}```\n", RECIPE.replace(old, new));
        project.write("docs/a.md", &page);
        let error = lines_with(&project.output(1, "draw docs"), "docs/a.md:");
        // The text of an I/O error depends on the system.
        let missing_file = fs::read(project.0.path().join("none")).unwrap_err().to_string();
        expected.assert_eq(&error.replace(&missing_file, "ENOENT"));
        assert_eq!(project.read("docs/a.md"), page);
        assert_eq!(fs::read_dir(project.0.path().join("docs")).unwrap().count(), 1);
    }

    project.write("docs/a.md", &format!("```raftlens\n{RECIPE}```\n\n![Logo](logo.svg)\n"));
    project.write("docs/logo.svg", "<svg/>");
    expect!["raftlens: docs/a.md:2: docs/logo.svg is not a chart of raftlens, and would be overwritten; delete it or use another name"].assert_eq(&lines_with(&project.output(1, "draw docs"), "logo.svg"));
}

#[test]
fn check_names_each_change_and_fix_leaves_a_passing_chart() {
    let rows = [
        (
            SOURCE.replace("self.load(3);", "self.weigh(0); self.load(3);"),
            "new: in Depot::ship, Depot::weigh is a new step after Depot::pad (src/lib.rs:7)",
        ),
        (
            SOURCE.replace("if fragile", "if !fragile"),
            "Depot::pad now runs under `if !fragile`; it ran under `if fragile`",
        ),
        (
            SOURCE
                .replace("self.pick(1);", "")
                .replace("self.load(3)", "self.pick(1); self.load(3)"),
            "reordered: in Depot::ship, Depot::pad now comes before Depot::pick",
        ),
        (SOURCE.replace("ship", "send_out"), "renamed: Depot::ship is now Depot::send_out"),
    ];
    for (source, expected) in rows {
        let project = Project::drawn();
        project.write("src/lib.rs", &source);
        let report = project.run(1, "check docs");
        assert!(report.contains(expected) && report.contains(" 1 change;"), "{report}");
        project.run(0, "check docs --fix");
        project.run(0, "check docs");
    }
}

#[test]
fn moved_lines_pass_and_an_edited_recipe_does_not() {
    let project = Project::drawn();
    project.write("src/lib.rs", &SOURCE.replace("{ ", "{\n"));
    project.run(0, "check docs");
    project.write("docs/ship.toml", &RECIPE.replace("glass", "eggs"));
    assert!(project.run(1, "check docs --json").contains("\"kind\": \"outdated\""));
}

#[test]
fn a_picture_of_the_release_9f6e4db5_passes_while_it_is_true() {
    let (source, recipe) =
        (include_str!("stored_chart/lib.rs.txt"), include_str!("stored_chart/gate.toml"));
    let project = Project::new();
    project.write("src/lib.rs", source);
    project.write("docs/gate.toml", recipe);
    project.write("docs/gate.svg", include_str!("stored_chart/gate.svg"));
    project.run(0, "check docs");

    project.write("src/lib.rs", &source.replace("if !open", "if !open || late"));
    assert!(project.run(1, "check docs").contains("has a new guard"));

    project.write("src/lib.rs", source);
    for edited in [
        recipe.replace("\"stamp\", ", ""),
        recipe.replace("Last", "First"),
        format!("style = 'map'\n{recipe}"),
    ] {
        project.write("docs/gate.toml", &edited);
        assert!(project.run(1, "check docs").contains("outdated"), "{edited}");
    }
}

#[test]
fn a_first_draft_of_the_release_4e8a554b_is_outdated_by_any_edit() {
    let recipe = "source = \"../src\"\nroot = \"gate\"\n";
    let project = Project::new();
    project.write("src/lib.rs", include_str!("stored_chart/lib.rs.txt"));
    project.write("docs/draft.toml", recipe);
    project.write("docs/draft.svg", include_str!("stored_chart/gate-draft.svg"));
    project.run(0, "check docs");

    for edit in [
        "hide = ['greet']",
        "highlight = ['greet']",
        "notes = { sell = 'Cash only.' }",
        "max-nodes = 4",
        "depth = 0",
    ] {
        project.write("docs/draft.toml", &format!("{recipe}{edit}\n"));
        assert!(project.run(1, "check docs").contains("outdated"), "{edit}");
    }

    // These limits give the same picture.
    for edit in ["max-nodes = 6", "max-nodes = 40", "depth = 1"] {
        project.write("docs/draft.toml", &format!("{recipe}{edit}\n"));
        project.run(0, "check docs");
    }
}

#[test]
fn a_draft_of_an_earlier_version_is_outdated_by_a_higher_limit() {
    let source = "pub fn sow() { dig(); water(); }\nfn dig() { lift(); turn(); }\n\
                  fn water() { fill(); pour(); }\nfn lift() {}\nfn turn() {}\nfn fill() {}\nfn pour() {}\n";
    for (version, before, after) in [
        (4, "depth = 1", "depth = 2"),
        (4, "max-nodes = 3", "max-nodes = 7"),
        (5, "depth = 1", "depth = 2"),
    ] {
        let project = Project::new();
        let recipe = |limit| format!("source = '../src'\nroot = 'sow'\n{limit}\n");
        project.write("src/lib.rs", source);
        project.write("docs/sow.toml", &recipe(before));
        project.run(0, "draw docs/sow.toml");

        // The digest of an earlier version matches no chart of today.
        let picture = project
            .read("docs/sow.svg")
            .replace("version&quot;:6", &format!("version&quot;:{version}"));
        project
            .write("docs/sow.svg", &picture.replace("digest&quot;:&quot;", "digest&quot;:&quot;0"));
        project.run(0, "check docs");

        project.write("docs/sow.toml", &recipe(after));
        assert!(project.run(1, "check docs").contains("outdated"), "{after}");
    }
}

#[test]
fn a_map_with_two_roots_is_saved_drawn_and_checked() {
    let project = Project::new();
    let options = "--style map --root ship --root weigh --show pick,Depot.stock";
    project.run(0, &format!("draw --source src {options} --save-recipe stock.toml"));
    assert!(project.read("stock.toml").contains("style = \"map\"\nroot = [\"ship\", \"weigh\"]"));

    let drawn = texts(&project.read("stock.svg"));
    assert_eq!(drawn.iter().filter(|text| *text == "stock").count(), 1, "{drawn:?}");
    project.run(0, "check stock.toml");

    project.write("src/lib.rs", &SOURCE.replace("self.stock += n;", "drop(n);"));
    expect!["stock.toml:1: gone: in Depot::weigh, Depot.stock is no longer a step (src/lib.rs:12)"]
        .assert_eq(&lines_with(&project.output(1, "check stock.toml"), "Depot.stock"));
}

#[test]
fn fix_renames_only_names_and_only_if_the_body_is_the_same() {
    let project = Project::drawn();
    let picture = project.read("docs/ship.svg");
    project.write("src/lib.rs", &SOURCE.replace("pad", "pads").replace("-= wrap", "+= wrap"));
    let report = project.output(1, "check docs --fix");
    expect![
        "docs/ship.toml:1: gone: in Depot::ship, Depot::pad is no longer a step (src/lib.rs:4)"
    ]
    .assert_eq(&lines_with(&report, "gone:"));
    assert_eq!(
        (&*project.read("docs/ship.toml"), project.read("docs/ship.svg")),
        (RECIPE, picture)
    );

    project.write("src/lib.rs", &SOURCE.replace("pad", "cushion").replace("wrap", "fold"));
    project.run(0, "check docs --fix");
    let renamed =
        RECIPE.replace("::pad", "::cushion").replace("{ pad", "{ cushion").replace("wrap", "fold");
    assert_eq!(project.read("docs/ship.toml"), renamed);
}

#[test]
fn a_saved_dot_file_is_fixed_completely_or_not_at_all() {
    for (new, code) in [("cushion(", 0), ("weigh(", 1)] {
        let project = Project::new();
        project.run(0, "draw --source src --root ship -o a.dot");
        project.run(0, "check a.dot --source src");
        let before = project.read("a.dot");

        let source =
            if code == 0 { SOURCE.to_owned() } else { SOURCE.replace("fn pad", "// fn pad") };
        project.write("src/lib.rs", &source.replace("pad(", new));
        project.run(code, "check a.dot --source src --fix");
        assert_eq!(
            project.read("a.dot"),
            if code == 0 { before.replace("pad", "cushion") } else { before }
        );
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn no_chart_of_a_read_reaches_a_deliberate_bug_long_test() {
    let reaches = |root: &str, target: &str| {
        let arguments = ["draw", "--source", "core/src", "--root", root, "--to", target];
        Command::new(RAFTLENS).args(arguments).output().unwrap().status.success()
    };
    assert!(reaches("Peer::read_index", "push_back"));
    assert!(!reaches("Peer::read_index", "respond_without_quorum"));
    assert!(!reaches("Peer::read_index", "advance_leader_reads"));
}

#[test]
fn the_preprocessor_accepts_the_books_of_both_protocols() {
    let project = Project::new();
    for key in ["items", "sections"] {
        let inner = json!({ "Chapter": { "source_path": "a.md", "content": format!("A\n```raftlens\n{RECIPE}```\nB") } });
        let context = json!({ "root": project.0.path(), "config": { "book": { "src": "docs" } } });
        let input =
            json!([context, { key: ["Separator", { "Chapter": { "sub_items": [inner] } }] }]);

        let mut child = Command::new(RAFTLENS)
            .arg("mdbook")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(input.to_string().as_bytes()).unwrap();
        let book: Value =
            serde_json::from_slice(&child.wait_with_output().unwrap().stdout).unwrap();
        let content =
            book[key][1]["Chapter"]["sub_items"][0]["Chapter"]["content"].as_str().unwrap();
        assert!(
            content.starts_with("A\n<div") && content.ends_with("</svg></div>\n\n\nB"),
            "{content}"
        );
    }
}

#[test]
#[ignore = "needs mdBook; `make test-mdbook` runs it"]
fn real_mdbook_builds_a_page_with_linked_charts() {
    let project = Project::new();
    project.write("book.toml", &format!("[book]\nsrc = \"docs\"\n[preprocessor.raftlens]\ncommand = \"'{RAFTLENS}' mdbook\"\n[output.html]\ngit-repository-url = \"https://example.org/depot\"\n"));
    project.write("docs/SUMMARY.md", "- [Shipping](a.md)\n");
    let page = format!("```raftlens\n{RECIPE}```\n\n![Chart](old.svg)\n\n*After.*\n");
    project.write("docs/a.md", &page);
    let build = || Command::new("mdbook").arg("build").arg(project.0.path()).output().unwrap();

    let output = build();
    assert!(output.status.success(), "{output:?}");
    let html = project.read("book/a.html");
    for expected in [
        "https://example.org/depot/blob/HEAD/src/lib.rs#L10",
        "pad &lt;glass&gt;",
        "<em>After.</em>",
        "html:is(.coal,.navy,.ayu) .raftlens-chart{--ground:",
    ] {
        assert!(html.contains(expected), "{expected}: {html}");
    }
    assert!(!html.contains("old.svg") && !html.contains("show ="));

    project.write("docs/a.md", &page.replace("pick", "pikc"));
    let output = build();
    assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains("a.md:4"));
}

#[test]
fn every_wrong_recipe_of_a_page_is_reported() {
    let project = Project::new();
    let recipes = [
        RECIPE.replace("pick", "pikc"),
        RECIPE.replace("show", "shwo"),
        RECIPE.to_owned(),
        RECIPE.replace("ship", "shp"),
    ];
    let page = recipes.map(|recipe| format!("```raftlens\n{recipe}```\n\n")).concat();
    project.write("docs/a.md", &page);

    for command in ["draw docs", "draw docs --outline", "check docs"] {
        let printed = project.run(1, command);
        assert!(["pikc", "shwo", "shp"].iter().all(|typo| printed.contains(typo)), "{printed}");
    }
    assert_eq!(project.read("docs/a.md"), page);
    assert_eq!(fs::read_dir(project.0.path().join("docs")).unwrap().count(), 1);
}
