//! Layout of the help: grouped subcommands and options, one line each, and an example per subcommand.
//!
//! The texts come from the clap definitions. `-h` shows the common options and `--help` all of them,
//! each with its first sentence. Man pages show the whole text.

use std::ffi::OsString;
use std::fmt::Write as _;

use clap::builder::Styles;
use clap::{Arg, ArgAction, Command};

/// Subcommands grouped by task, each with example arguments.
const SUBCOMMANDS: [(&str, &[(&str, &str)]); 5] = [
    (
        "Run the traced read path",
        &[("demo", "--output out"), ("sim", "--script examples/lease.sim -o run")],
    ),
    (
        "Draw call flows",
        &[
            ("draw", "traces.jaeger.json --heat p99 -o chart.svg"),
            ("check", "dot/ --source src --trace traces.otlp.jsonl"),
            ("mdbook", "supports html"),
        ],
    ),
    (
        "Inspect traces in Jaeger",
        &[
            ("convert", "traces.otlp.jsonl --slow -o slow.jaeger.json"),
            ("record", "-o traces.otlp.jsonl"),
        ],
    ),
    (
        "Debug slow reads",
        &[
            ("slow", "traces.otlp.jsonl --threshold 5ms"),
            ("explain", "traces.otlp.jsonl 4bf92f35"),
            ("diff", "before.otlp.jsonl after.otlp.jsonl -o diff.svg"),
            ("view", "traces.otlp.jsonl"),
            ("cause", "disk_sync"),
        ],
    ),
    (
        "Setup",
        &[
            ("completions", "bash > ~/.local/share/bash-completion/completions/raftlens"),
            ("man", "~/.local/share/man/man1"),
        ],
    ),
];

/// The options that `-h` shows, by their long names. A subcommand without a row has few, and shows all.
const COMMON_OPTIONS: [(&str, &[&str]); 10] = [
    ("slow", &["baseline", "since", "until", "threshold", "service", "output", "verbose", "json"]),
    ("explain", &["baseline", "threshold", "output", "verbose", "json"]),
    ("diff", &["root", "output", "verbose", "json"]),
    ("draw", &["source", "root", "show", "hide", "outline", "save-recipe", "output"]),
    ("view", &["baseline", "since", "until", "listen", "output"]),
    ("check", &["source", "trace", "fix", "json"]),
    ("mdbook", &[]),
    ("record", &["listen", "output", "for", "forward", "explain"]),
    ("convert", &["slow", "trace-id", "service", "output", "format", "jaeger"]),
    ("sim", &["script", "inject", "seeds", "faults", "output"]),
];

/// Which options the help of a subcommand lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Listed {
    Common,
    All,
}

impl Listed {
    /// Returns what a command line asks for. Clap's own long help takes three lines per option, so both
    /// flags print its short help, of differently configured commands.
    pub(crate) fn from_arguments(mut arguments: impl Iterator<Item = OsString>) -> Listed {
        if arguments.any(|argument| argument == "-h") { Listed::Common } else { Listed::All }
    }
}

/// Use cases of `draw` with their arguments, shown before its options.
const DRAW_USE_CASES: [(&str, &str); 4] = [
    ("the calls that ran", "spans.json -o flow.svg"),
    ("the same, explained by the source", "spans.json --source . -o flow.svg"),
    ("a structure chart of the source alone", "--source . --root main --style map -o map.svg"),
    ("a recipe, with your edits", "flow.toml"),
];

/// Help headings, assigned where each option is defined. The default is "Options".
pub(crate) const INPUT: &str = "Input";
pub(crate) const OUTPUT: &str = "Output";
pub(crate) const APPEARANCE: &str = "Appearance";
pub(crate) const FAULTS: &str = "Fault injection and scripts";
pub(crate) const IN_TRACE: &str = "In a trace";
pub(crate) const IN_SOURCE: &str = "In Rust source";
pub(crate) const IN_BOTH: &str = "In both";

/// Configures the command for short help.
pub(crate) fn short(command: Command, listed: Listed) -> Command {
    let subcommands: Vec<String> =
        command.get_subcommands().map(|subcommand| subcommand.get_name().to_owned()).collect();
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n{}\n{}\n{{options}}\n\n\
         See `raftlens COMMAND -h` for its common options and an example, and `--help` for all options.\n",
        groups(&command),
        heading("Options")
    );
    subcommands.iter().fold(command.help_template(template), |command, name| {
        command.mut_subcommand(name, |subcommand| short_subcommand(subcommand, listed))
    })
}

/// Lists the subcommands by group, with the first sentence of each.
fn groups(command: &Command) -> String {
    let mut text = String::new();
    let known = |name: &str| {
        SUBCOMMANDS
            .iter()
            .any(|(_, subcommands)| subcommands.iter().any(|(subcommand, _)| *subcommand == name))
    };
    let line = |text: &mut String, subcommand: &Command| {
        let about = subcommand.get_about().map(ToString::to_string).unwrap_or_default();
        let literal = *Styles::styled().get_literal();
        // Writing into a string cannot fail.
        let _ = writeln!(
            text,
            "  {literal}{:<12}{literal:#} {}",
            subcommand.get_name(),
            first_sentence(&about)
        );
    };
    for (group, subcommands) in SUBCOMMANDS {
        let _ = writeln!(text, "\n{}", heading(group));
        for subcommand in subcommands.iter().filter_map(|(name, _)| command.find_subcommand(name)) {
            line(&mut text, subcommand);
        }
    }
    let mut others =
        command.get_subcommands().filter(|subcommand| !known(subcommand.get_name())).peekable();
    if others.peek().is_some() {
        let _ = writeln!(text, "\n{}", heading("More"));
        others.for_each(|subcommand| line(&mut text, subcommand));
    }
    text
}

fn short_subcommand(subcommand: Command, listed: Listed) -> Command {
    let name = subcommand.get_name().to_owned();
    let common = COMMON_OPTIONS.iter().find(|(known, _)| *known == name);
    let common = common.filter(|_| listed == Listed::Common).map(|(_, options)| *options);

    let help = Arg::new("help").short('h').long("help").action(ArgAction::HelpShort);
    let subcommand = subcommand
        .mut_args(|option| short_option(option, common))
        .disable_help_flag(true)
        .arg(help.help("Print help; -h has the common options, and --help all"));

    // `draw` has too many uses for one example.
    if name == "draw" {
        return subcommand.help_template(format!(
            "{{about-with-newline}}\n{}{{usage-heading}} {{usage}}\n\n{{all-args}}",
            draw_use_cases()
        ));
    }

    let mut examples = SUBCOMMANDS.iter().flat_map(|(_, subcommands)| *subcommands);
    match examples.find(|(known, _)| *known == name) {
        Some((_, words)) => {
            subcommand.after_help(format!("{}\n  raftlens {name} {words}", heading("Example")))
        }
        None => subcommand,
    }
}

/// Formats the use cases of `draw`, one per line.
fn draw_use_cases() -> String {
    let command = |words: &str| format!("raftlens draw {words}");
    let width =
        DRAW_USE_CASES.iter().map(|(_, words)| command(words).len()).max().unwrap_or_default();
    let line = |(answer, words): &(&str, &str)| format!("  {:<width$}  {answer}\n", command(words));
    DRAW_USE_CASES.iter().map(line).chain(["\n".to_owned()]).collect()
}

/// Shortens an option's help to its first sentence. Given the `common` options, it hides any other.
fn short_option(option: Arg, common: Option<&[&str]>) -> Arg {
    let help = option.get_help().map(ToString::to_string).unwrap_or_default();

    // `--help` prints clap's short help too, so only this function may hide an option from that.
    let option = option.help(first_sentence(&help).to_owned()).hide_short_help(false);
    let Some(common) = common.filter(|_| !option.is_positional()) else { return option };

    // A few options need no headings.
    let is_rare = option.get_long().is_none_or(|long| !common.contains(&long));
    option.hide_short_help(is_rare).help_heading(None)
}

/// A heading in the style of clap's own.
fn heading(text: &str) -> String {
    let header = *Styles::styled().get_header();
    let colon = if text.ends_with('?') { "" } else { ":" };
    format!("{header}{text}{colon}{header:#}")
}

/// The first sentence of a text; the full stop in "e.g. 10s" does not end one.
fn first_sentence(text: &str) -> &str {
    let starts = |at: usize| text[at..].chars().next().is_some_and(|first| !first.is_lowercase());
    let mut stops = text.match_indices(". ").map(|(at, stop)| (at, at + stop.len()));
    let end = stops.find(|&(at, next)| starts(next) && !text[..at].ends_with("e.g"));
    end.map_or(text, |(at, _)| &text[..at]).trim_end_matches('.')
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_long_help_of_each_subcommand_has_every_visible_option() {
        let defined = crate::Cli::command();
        for subcommand in defined.get_subcommands().filter(|it| !it.is_hide_set()) {
            let name = subcommand.get_name();
            let command = short(crate::Cli::command(), Listed::All);
            let help = command.try_get_matches_from(["raftlens", name, "--help"]).unwrap_err();

            // The description of one option may name another, so only the start of a line counts.
            let help = help.to_string();
            let starts = help.lines().flat_map(|line| line.split_whitespace().take(2));
            let listed = Vec::from_iter(starts.filter_map(|it| it.split(['=', '[', '.']).next()));

            let options = subcommand.get_arguments().chain(defined.get_arguments());
            for long in options.filter(|it| !it.is_hide_set()).filter_map(Arg::get_long) {
                assert!(listed.contains(&format!("--{long}").as_str()), "{name}: --{long}");
            }
        }
    }

    #[test]
    fn first_sentence_ignores_abbreviations() {
        assert_eq!(first_sentence("One. Two."), "One");
        assert_eq!(first_sentence("End after a time, e.g. 10s."), "End after a time, e.g. 10s");
        assert_eq!(first_sentence("Either, e.g. 10 s. `-` is none."), "Either, e.g. 10 s");
        assert_eq!(first_sentence(""), "");
    }
}
