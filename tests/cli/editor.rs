//! `draw --edit` through the requests of its page, and the same tree from `draw --outline --json`.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use expect_test::expect;
use raftlens_test_support::edge_case_traces::written;
use raftlens_tracer::format::Format;
use serde_json::{Value, json};

use crate::generated_trees::programs::Program;
use crate::program;
use crate::recipes::{Project, texts};

const NEW_RECIPE: &str = "--source src --root Depot::ship";

/// A running editor, with the last view that it sent.
struct Editor {
    child: Child,
    address: String,
    query: String,
    view: Value,
}

impl Drop for Editor {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Editor {
    fn start(project: &Project, arguments: &str) -> Editor {
        let mut command = program::command(&project.0);
        command.args(["draw", "--edit", "--no-open"]).args(arguments.split(' '));
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();

        let mut url = String::new();
        BufReader::new(child.stdout.as_mut().unwrap()).read_line(&mut url).unwrap();
        let (address, query) = url.trim().trim_start_matches("http://").split_once('/').unwrap();

        let (address, query) = (address.to_owned(), query.to_owned());
        let mut editor = Editor { child, address, query, view: Value::Null };
        editor.act(&json!({ "kind": "show" })).unwrap();
        editor
    }

    /// Returns the status and the body of the answer.
    fn post(&self, query: &str, headers: &str, body: &Value) -> (u16, String) {
        let (mut stream, body) = (TcpStream::connect(&self.address).unwrap(), body.to_string());
        let head = format!("POST /api/editor{query} HTTP/1.0\r\nContent-Length: {}", body.len());
        stream.write_all(format!("{head}\r\n{headers}\r\n\r\n{body}").as_bytes()).unwrap();

        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
    }

    fn ask(&self, request: &Value) -> Value {
        let (status, body) = self.post(&self.query, &format!("Host: {}", self.address), request);
        assert_eq!(status, 200, "{body}");
        serde_json::from_str(&body).unwrap()
    }

    /// The error is the message of a refusal.
    fn act(&mut self, action: &Value) -> Result<(), String> {
        let mut answer = self.ask(&json!({ "kind": "act", "action": action, "tree": {} }));
        self.view = answer["view"].take();
        answer["refusal"]["message"].as_str().map_or(Ok(()), |message| Err(message.to_owned()))
    }

    fn edit(&mut self, edit: &Value) -> Result<(), String> {
        self.act(&json!({ "kind": "edit", "edit": edit }))
    }

    fn route(&self, text: &str) -> Value {
        self.ask(&json!({ "kind": "search", "text": text }))[0]["routes"][0]["path"].take()
    }

    fn pick(&mut self, text: &str, presence: &str) {
        let path = self.route(text);
        self.edit(&json!({ "kind": "pick", "path": path, "presence": presence })).unwrap();
    }

    fn annotate(&mut self, text: &str, annotation: &Value) {
        let path = self.route(text);
        self.edit(&json!({ "kind": "annotate", "path": path, "annotation": annotation })).unwrap();
    }

    fn save(&mut self) -> Result<(), String> {
        self.act(&json!({ "kind": "save", "text": self.recipe() }))
    }

    fn recipe(&self) -> &str {
        self.view["recipe"]["text"].as_str().unwrap()
    }

    fn svg(&self) -> &str {
        self.view["chart"]["svg"].as_str().unwrap()
    }

    fn rows(&self) -> &[Value] {
        self.view["rows"].as_array().unwrap()
    }

    fn node_count(&self) -> usize {
        self.view["chart"]["boxes"].as_array().unwrap().len()
    }

    fn drawn_paths(&self) -> Vec<Value> {
        let drawn = self.rows().iter().filter(|row| row["presence"] == "drawn");
        drawn.map(|row| row["path"].clone()).collect()
    }
}

/// Asserts that a saved picture is the one that was shown, that it passes, and that `draw` leaves it as it is.
fn assert_saved(project: &Project, editor: &Editor, recipe: &str, picture: &str) {
    let saved = project.read(picture);
    assert_eq!(texts(&saved), texts(editor.svg()));

    project.run(0, &format!("check {recipe}"));
    std::fs::remove_file(project.0.path().join(picture)).unwrap();
    project.run(0, &format!("draw {recipe}"));
    assert_eq!(project.read(picture), saved);
}

#[test]
fn a_new_recipe_is_saved_with_a_picture_that_draw_gives_again() {
    let project = Project::new();
    let mut editor = Editor::start(&project, NEW_RECIPE);

    editor.edit(&json!({ "kind": "clear" })).unwrap();
    editor.pick("wrap", "drawn");
    editor.pick("lift", "drawn");
    editor.annotate("wrap", &json!({ "kind": "label", "text": "wrap <it> & \"seal\"" }));
    editor.annotate("wrap", &json!({ "kind": "note", "text": "Two\nlines" }));
    editor.annotate("lift", &json!({ "kind": "group", "text": "At the dock" }));
    editor.annotate("lift", &json!({ "kind": "highlight", "is_on": true }));
    editor.annotate("load", &json!({ "kind": "quote_body", "is_on": true }));
    editor.annotate("lift", &json!({ "kind": "edge", "to": "drive", "label": "when full" }));
    editor.edit(&json!({ "kind": "switch", "switch": "footer", "is_on": false })).unwrap();
    assert!(!project.0.path().join("ship.toml").exists());

    editor.save().unwrap();
    expect![[r#"
        source = "src"
        root = "Depot::ship"
        guards = false
        columns = true
        show = [
          "Depot::ship > Depot::pad",
          "Depot::pad > wrap",
          "Depot::ship > Depot::load",
          "Depot::load > lift",
        ]
        highlight = ["Depot::load > lift"]
        quote = ["Depot::ship > Depot::load"]
        edges = [{ from = "Depot::load > lift", to = "drive", label = "when full" }]
        footer = false

        [names]
        "Depot::pad > wrap" = 'wrap <it> & "seal"'

        [notes]
        "Depot::pad > wrap" = """
        Two
        lines"""

        [groups]
        "At the dock" = ["Depot::load > lift"]
    "#]]
    .assert_eq(&project.read("ship.toml"));
    expect![[r#"Depot::ship|if fragile|for _ in 0..n|At the dock|Depot::ship|pad|wrap <it> & "seal"|Two|lines|load|for _ in 0..n { lift(); }|lift|drive|when full (stated)"#]].assert_eq(&texts(editor.svg()).join("|"));
    assert_saved(&project, &editor, "ship.toml", "ship.svg");
}

#[test]
fn a_recipe_in_markdown_keeps_its_comments_and_the_text_around_it() {
    let project = Project::new();
    let recipe =
        "# Why it is so.\nsource = \"src\"\nroot = \"Depot::ship\"\nshow = [\"pick\"] # first\n";
    project.write("design.md", &format!("# Design\n\n```raftlens\n{recipe}```\n\nThe end.\n"));
    let mut editor = Editor::start(&project, "design.md");

    editor.pick("lift", "drawn");
    project.write("design.md", &project.read("design.md").replace("The end.", "A new end."));
    editor.save().unwrap();

    expect![[r##"
        # Design

        ```raftlens
        # Why it is so.
        source = "src"
        root = "Depot::ship"
        show = ["pick", "Depot::ship > Depot::load", "Depot::load > lift"] # first
        columns = true
        ```

        ![Depot::ship](design-Depot_ship.svg)

        A new end.
    "##]]
    .assert_eq(&project.read("design.md"));
    project.run(0, "check design.md");
}

#[test]
fn a_recipe_that_changed_on_disk_is_not_overwritten() {
    let project = Project::drawn();
    let mut editor = Editor::start(&project, "docs/ship.toml");
    editor.pick("lift", "drawn");

    let (theirs, picture) =
        (project.read("docs/ship.toml") + "# theirs\n", project.read("docs/ship.svg"));
    project.write("docs/ship.toml", &theirs);
    assert!(editor.save().unwrap_err().contains("changed on disk"));
    assert_eq!((project.read("docs/ship.toml"), project.read("docs/ship.svg")), (theirs, picture));
}

#[test]
fn a_file_that_appears_under_the_name_of_a_new_recipe_is_not_overwritten() {
    let project = Project::new();
    let mut editor = Editor::start(&project, NEW_RECIPE);

    project.write("ship.toml", "theirs");
    assert!(editor.save().unwrap_err().contains("changed on disk"));
    assert_eq!(project.read("ship.toml"), "theirs");
}

#[test]
fn a_text_that_cannot_be_drawn_is_refused_and_the_last_version_stays() {
    let project = Project::drawn();
    let mut editor = Editor::start(&project, "docs/ship.toml");
    let before = editor.recipe().to_owned();

    for text in [before.replace("\"load\"", "\"lod\""), before.replace(']', ""), String::new()] {
        editor.act(&json!({ "kind": "write", "text": text })).unwrap_err();
        assert_eq!(editor.recipe(), before);
    }
}

#[test]
fn edits_that_were_not_saved_are_printed_at_the_end() {
    let project = Project::new();
    let mut editor = Editor::start(&project, NEW_RECIPE);
    editor.annotate("lift", &json!({ "kind": "note", "text": "Mind your back." }));

    program::succeed(Command::new("kill").args(["-INT", &editor.child.id().to_string()]));
    let printed = std::io::read_to_string(editor.child.stdout.take().unwrap()).unwrap();
    assert_eq!(printed, editor.recipe());
}

#[test]
fn only_its_own_page_is_answered() {
    let project = Project::new();
    let editor = Editor::start(&project, NEW_RECIPE);
    assert!(editor.address.starts_with("127.0.0.1:"));

    let (query, host) = (&editor.query, format!("Host: {}", editor.address));
    let save =
        json!({ "kind": "act", "action": { "kind": "save", "text": editor.recipe() }, "tree": {} });
    let status = |query: &str, headers: &str| editor.post(query, headers, &save).0;
    assert_eq!(status("", &host), 401);
    assert_eq!(status(query, "Host: example.org"), 403);
    assert_eq!(status(query, &format!("{host}\r\nOrigin: http://example.org")), 403);
    assert!(!project.0.path().join("ship.toml").exists());

    assert_eq!(status(query, &format!("{host}\r\nOrigin: http://{}", editor.address)), 200);
}

#[test]
fn the_outline_as_json_is_the_tree_of_the_page_with_names_for_a_recipe() {
    let project = Project::drawn();
    let editor = Editor::start(&project, "docs/ship.toml");
    let mut outline = program::json(&project.0, &["draw", "docs/ship.toml", "--outline"]);

    let steps = outline["steps"].as_array_mut().unwrap();
    let names = steps.iter_mut().map(|it| it.as_object_mut().unwrap().remove("name").unwrap());
    expect![[r#"
        "Depot::ship"
        "Depot::ship > Depot::pick"
        "Depot::pick > Depot.stock"
        "Depot::pick > scan"
        "Depot::ship > Depot::pad"
        "Depot::pad > Depot.stock"
        "Depot::pad > wrap"
        "Depot::ship > Depot::load"
        "Depot::load > lift"
    "#]]
    .assert_eq(&names.map(|name| format!("{name}\n")).collect::<String>());
    assert_eq!(steps, editor.rows());
}

/// Clicks through the tree of a generated program's spans, in strides that the seed varies.
fn click_spans(seed: u64) {
    let project = Project::new();
    let spans = written(&Program::new(seed).traces(), Format::OtlpJson);
    std::fs::write(project.0.path().join("run.json"), spans).unwrap();
    let mut editor = Editor::start(&project, "run.json --save-recipe run.toml");

    for click in 1..=8 {
        let (before, recipe) = (editor.drawn_paths(), editor.recipe().to_owned());
        let node_count = editor.node_count();
        let row = editor.rows()[click * (seed as usize + 3) % editor.rows().len()].clone();
        let (path, is_drawn) = (&row["path"], row["presence"] == "drawn");
        if path.as_array().unwrap().len() == 1 {
            continue;
        }

        let presence = if is_drawn { "absent" } else { "drawn" };
        let context = format!("seed {seed}: {presence} {row} in\n{recipe}");
        editor
            .edit(&json!({ "kind": "pick", "path": path, "presence": presence }))
            .expect(&context);

        let after = editor.drawn_paths();
        assert_eq!(after.contains(path), !is_drawn, "{context}\n{}", editor.recipe());

        // A step that is no longer named becomes a wrapper, whose callees may join those of its caller.
        if is_drawn {
            assert!(editor.node_count() <= node_count, "{context}\n{}", editor.recipe());
        } else {
            assert!(before.iter().all(|it| after.contains(it)), "{context}\n{}", editor.recipe());
        }
    }

    editor.save().unwrap();
    assert_saved(&project, &editor, "run.toml", "run.svg");
}

#[test]
#[ignore = "long: a search over many seeds"]
fn a_click_on_spans_adds_or_removes_that_step_long_test() {
    (0..24).for_each(click_spans);
}

#[test]
fn a_span_is_told_from_its_namesakes_by_the_caller_that_it_needs() {
    let project = Project::new();
    let event = |(name, ts, dur): (&str, u64, u64)| json!({ "name": name, "ph": "X", "pid": 1, "tid": 1, "ts": ts * 1000, "dur": dur * 1000 });
    let spans =
        [("build", 0, 90), ("link", 1, 40), ("write", 2, 9), ("package", 50, 30), ("write", 60, 5)];
    project.write("build.json", &json!(spans.map(event)).to_string());
    let mut editor = Editor::start(&project, "build.json");

    editor.edit(&json!({ "kind": "clear" })).unwrap();
    editor.pick("write", "drawn");
    assert_eq!(editor.drawn_paths(), [json!([0]), json!([0, 0]), json!([0, 0, 0])]);
}

#[test]
fn a_step_of_concurrent_workers_is_drawn_below_its_worker() {
    let project = Project::new();
    let span = |(id, parent, name, from_ms, to_ms): (u8, &str, &str, u64, u64)| {
        let mut span = json!({ "traceId": "01", "id": format!("0{id}"), "name": name });
        (span["timestamp"], span["duration"]) =
            (json!(from_ms * 1000), json!((to_ms - from_ms) * 1000));
        span["parentId"] = if parent.is_empty() { Value::Null } else { json!(parent) };
        span
    };
    let spans = [
        (1, "", "build", 1, 90),
        (2, "01", "worker", 2, 50),
        (3, "01", "worker", 20, 80),
        (4, "02", "parse", 3, 40),
        (5, "03", "parse", 21, 70),
    ];
    project.write("build.json", &json!(spans.map(span)).to_string());
    let mut editor = Editor::start(&project, "build.json");

    editor.edit(&json!({ "kind": "clear" })).unwrap();
    editor.pick("parse", "drawn");
    assert_eq!(editor.drawn_paths(), [json!([0]), json!([0, 0]), json!([0, 0, 0])]);
}

#[test]
fn an_edge_to_a_name_of_several_functions_lists_them() {
    let project = Project::new();
    let namesakes = "mod rail { pub fn depart() {} }\nmod road { pub fn depart() {} }\n";
    project.write("src/lib.rs", &(project.read("src/lib.rs") + namesakes));
    let mut editor = Editor::start(&project, NEW_RECIPE);

    let edge = json!({ "kind": "edge", "to": "depart", "label": "" });
    let refusal = editor.edit(&json!({ "kind": "annotate", "path": [0], "annotation": edge }));
    assert!(refusal.unwrap_err().ends_with("one of: rail::depart, road::depart"));
}
