//! No subcommand overwrites one of its inputs, under any name. An edit only adds to the author's text.

use std::fs::{self, File};
use std::os::unix::fs::{PermissionsExt as _, symlink};

use raftlens_test_support::workload::{Fault, Workload};
use raftlens_tracer::format::Format;

use crate::sandbox::Sandbox;

const DOT: &str = "digraph {\n  // Agreed in review\n  serve -> load;\n}\n";
const MERMAID: &str = "flowchart TD\n  %% Agreed in review\n  serve --> load\n";
const RUST: &str = "pub fn serve() { audit(); load(); }\nfn audit() {}\nfn load() {}\n";
const SCRIPT: &str = "world\nelect n1\nwrite n1 k v\nread n1 k\n";
const MAPPING: &str = "[[spans]]\ntrace_id = \"trace\"\nspan_id = \"span\"\nname = \"name\"\n\
                       start = \"start\"\nend = \"end\"\n";
const LOG: &str = "serve:load: close time.busy=9ms time.idle=0ns\n\
                   serve: close time.busy=10ms time.idle=0ns\n";

/// A command, and the extension that its output needs. `OUT` is that output, and `<` marks each input.
#[rustfmt::skip]
const COMMANDS: [(&str, &str); 23] = [
    ("slow <run.json --baseline <old.json -o OUT", "json"),
    ("slow <run.json --fail-if-slower-than <old.json -o OUT", "svg"),
    ("slow runs <:runs/one.json -o OUT", "json"),
    ("slow <rows.csv --mapping <mapping.toml -o OUT", "txt"),
    ("explain <run.json -o OUT", "svg"),
    ("view <run.json --baseline <old.json -o OUT", "html"),
    ("diff <old.json <run.json -o OUT", "svg"),
    ("diff <chart.dot <main.dot <:part.dot -o OUT", "dot"),
    ("diff <calls.log <calls.log --chart <chart.dot -o OUT", "dot"),
    ("convert <run.json <old.json -o OUT", "otlp.jsonl"),
    ("convert <run.json --slow -o OUT", "jaeger.json"),
    ("convert runs <:runs/one.json -o OUT", "otlp.pb"),
    ("draw <run.json -o OUT", "dot"),
    ("draw <run.json --sequence -o OUT", "mmd"),
    ("draw <main.dot <:part.dot -o OUT", "dot"),
    ("draw <chart.dot --previous <layout.json -o OUT", "svg"),
    ("draw <calls.log --chart chart.dot -o OUT", "dot"),
    ("draw <calls.log --chart <chart.dot --title New -o OUT", "dot"),
    ("draw --chart <chart.mmd --trace <calls.log --title New -o OUT", "mmd"),
    ("draw --chart main.dot <:part.dot --trace <calls.log -o OUT", "svg"),
    ("draw --chart chart.mmd --trace <calls.log -o OUT", "mmd"),
    ("draw --source app <:app/src/lib.rs <:app/Cargo.toml --root serve -o OUT", "svg"),
    ("draw <recipe.toml <:calls.log -o OUT", "svg"),
];

fn sandbox() -> Sandbox {
    let sandbox = Sandbox::new();
    for directory in ["runs", "app/src"] {
        fs::create_dir_all(sandbox.path(directory)).unwrap();
    }

    let fault = Fault::SlowTenant;
    let workload =
        Workload { seed: 5, requests: 60, services: 2, operations: 1, has_fan_out: false, fault };
    for name in ["run.json", "old.json", "runs/one.json"] {
        sandbox.write(name, &workload.traces(), Format::OtlpJsonLines);
    }

    for (name, text) in [
        ("chart.dot", DOT),
        ("chart.mmd", MERMAID),
        ("main.dot", "digraph {\n#include \"part.dot\"\n  serve -> audit;\n}\n"),
        ("part.dot", "serve -> load;\n"),
        ("calls.log", LOG),
        ("app/src/lib.rs", RUST),
        ("app/Cargo.toml", "[package]\nname = \"app\"\nversion = \"0.1.0\"\n"),
        ("recipe.toml", "trace = \"calls.log\"\n"),
        ("rows.csv", "trace,span,name,start,end\n1,2,serve,1790000000000,1790000000010\n"),
        ("mapping.toml", MAPPING),
    ] {
        sandbox.write_text(name, text);
    }
    sandbox.stdout(&["draw", "chart.dot", "-f", "layout-json", "-o", "layout.json"]);
    sandbox
}

/// Returns the arguments of a command. An input that begins with `<:` is read, but is no argument.
fn arguments<'a>(command: &'a str, output: &'a str) -> Vec<&'a str> {
    let words = command.split(' ').filter(|word| !word.starts_with("<:"));
    words.map(|word| if word == "OUT" { output } else { word.trim_start_matches('<') }).collect()
}

fn inputs(command: &str) -> impl Iterator<Item = &str> {
    command.split(' ').filter_map(|word| Some(word.strip_prefix('<')?.trim_start_matches(':')))
}

#[test]
#[ignore = "medium: slow without optimization"]
fn no_subcommand_overwrites_an_input_medium_test() {
    let sandbox = sandbox();
    for (command, extension) in COMMANDS {
        let (symbolic, hard) = (format!("symbolic.{extension}"), format!("hard.{extension}"));

        for input in inputs(command) {
            let before = fs::read(sandbox.path(input)).unwrap();
            symlink(input, sandbox.path(&symbolic)).unwrap();
            fs::hard_link(sandbox.path(input), sandbox.path(&hard)).unwrap();

            for output in [input, &symbolic, &hard] {
                let (status, message) = sandbox.stderr(&arguments(command, output));
                assert_eq!(fs::read(sandbox.path(input)).unwrap(), before, "{command}: {output}");

                // Under its own name, the input may already fail by its extension.
                if output == symbolic {
                    assert!(message.contains("would overwrite"), "{command}: {input}: {message}");
                    assert_eq!(status, Some(2), "{command}: {input}");
                }
            }
            fs::remove_file(sandbox.path(&symbolic)).unwrap();
            fs::remove_file(sandbox.path(&hard)).unwrap();
        }
    }

    // The subcommands that write into a directory.
    fs::create_dir(sandbox.path("simulated")).unwrap();
    for name in ["script.otlp.jsonl", "script.dot", "script.svg", "script.jaeger.json"] {
        let (script, output) = (sandbox.path("own.sim"), sandbox.path("simulated").join(name));
        fs::write(&script, SCRIPT).unwrap();
        let _ = fs::remove_file(&output);
        symlink(&script, &output).unwrap();

        let (_, message) = sandbox.stderr(&["sim", "--script", "own.sim", "-o", "simulated"]);
        assert!(message.contains("would overwrite"), "{name}: {message}");
        assert_eq!(sandbox.read_text("own.sim"), SCRIPT);
        fs::remove_file(output).unwrap();
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_table_has_every_subcommand_with_an_output_and_an_input_medium_test() {
    let sandbox = Sandbox::new();
    let help = sandbox.stdout(&["--help"]);
    let listed = help.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let is_name = |word: &&str| !word.is_empty() && word.bytes().all(|it| it.is_ascii_lowercase());

    let mut count = 0;
    for name in listed.filter(is_name).filter(|name| !["help", "raftlens"].contains(name)) {
        let help = sandbox.stdout(&[name, "--help"]);
        // `demo` and `record` read no file, and `sim` has a case of its own.
        if help.contains("--output") && !["demo", "record", "sim"].contains(&name) {
            assert!(COMMANDS.iter().any(|(command, _)| command.starts_with(name)), "{name}");
            count += 1;
        }
    }
    assert!(count > 0);
}

#[test]
fn a_file_on_standard_input_is_an_input() {
    let sandbox = sandbox();
    let before = sandbox.read_text("run.json");

    let mut command = sandbox.command(&["slow", "-", "-o", "run.json"]);
    let output = command.stdin(File::open(sandbox.path("run.json")).unwrap()).output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(sandbox.read_text("run.json"), before);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn an_edit_keeps_the_text_the_link_the_mode_and_the_line_ends_medium_test() {
    let sandbox = sandbox();
    let fixable = "digraph {\n  // Agreed in review\n  serve -> audit;\n  load;\n}\n";
    for (name, text, command) in [
        ("a.mmd", MERMAID, "draw --chart OUT --trace calls.log -o OUT"),
        ("b.dot", DOT, "draw --chart OUT --trace calls.log -o OUT"),
        ("c.dot", fixable, "check OUT --source app --fix"),
        ("d.md", "# Calls\n\n```raftlens\ntrace = \"calls.log\"\n```\n", "draw OUT"),
    ] {
        let (text, link) = (text.replace('\n', "\r\n"), format!("link-{name}"));
        sandbox.write_text(name, &text);
        fs::set_permissions(sandbox.path(name), fs::Permissions::from_mode(0o640)).unwrap();
        symlink(name, sandbox.path(&link)).unwrap();

        let (_, message) = sandbox.stderr(&arguments(command, &link));
        let edited = sandbox.read_text(name);
        assert!(edited.len() > text.len(), "{command}: {message}");
        assert!(text.split_inclusive('\n').all(|line| edited.contains(line)), "{edited}");
        assert_eq!(edited.matches('\n').count(), edited.matches("\r\n").count(), "{command}");
        assert!(sandbox.path(&link).is_symlink(), "{command}");
        assert_eq!(sandbox.path(name).metadata().unwrap().permissions().mode() & 0o777, 0o640);
    }
}

#[test]
fn only_one_module_of_the_command_writes_files() {
    let writers = ["fs::write(", "File::create(", "OpenOptions", "write_atomically", "write_file("];
    let mut pending = vec![std::path::PathBuf::from("src")];
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            pending.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            continue;
        }

        let text = fs::read_to_string(&path).unwrap();
        let code = text.split("#[test]").next().unwrap();
        let writes = writers.iter().any(|writer| code.contains(writer));
        assert_eq!(writes, path.ends_with("output/file.rs"), "{}", path.display());
    }
}
