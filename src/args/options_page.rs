//! Generates `docs/options.md` from the clap definitions, and tests that the page is current.
//!
//! The page is a snapshot.

use clap::{Arg, Command, CommandFactory as _};

const PAGE: &str = "docs/options.md";

/// An option that this many subcommands have in the same form is listed once.
const MIN_SHARED: usize = 3;

/// The order of the sections.
const SUBCOMMANDS: [&str; 14] = [
    "slow",
    "explain",
    "cause",
    "diff",
    "draw",
    "view",
    "check",
    "mdbook",
    "record",
    "convert",
    "demo",
    "sim",
    "completions",
    "man",
];

/// Phrases of the help texts, with the pages that they link to.
const LINKS: [(&str, &str); 6] = [
    ("ClickHouse", "backends.md#clickhouse"),
    ("Raft convention", "spans.md"),
    ("this format", "formats.md"),
    ("TOML mapping", "mappings.md"),
    ("REDACTED", "commands.md#secrets"),
    ("sequence diagram", "pictures.md#the-sequence-diagram"),
];

/// Formats an option as it is typed, such as `-o, --output <FILE>`.
fn usage(argument: &Arg) -> String {
    let short = argument.get_short().filter(|_| argument.get_long().is_some());
    let short = short.map(|short| format!("-{short}, ")).unwrap_or_default();
    format!("`{short}{argument}`").replace('|', "\\|")
}

fn meaning(argument: &Arg) -> String {
    let help = argument.get_help().map(ToString::to_string).unwrap_or_default();
    let link = |text: String, (phrase, page): &(&str, &str)| {
        text.replacen(phrase, &format!("[{phrase}]({page})"), 1)
    };
    let mut text = LINKS.iter().fold(help.trim_end_matches('.').to_owned(), link);
    if argument.get_action().takes_values() {
        let values = argument.get_possible_values();
        let values: Vec<_> = values.iter().map(|value| format!("`{}`", value.get_name())).collect();
        if !values.is_empty() && !argument.is_hide_possible_values_set() {
            text += &format!(". Values: {}", values.join(", "));
        }
        if let [default] = argument.get_default_values() {
            text += &format!(". Default: `{}`", default.to_string_lossy());
        }
    }
    text
}

/// Returns the visible arguments of a subcommand, each as the first two cells of its row.
fn rows(subcommand: &Command) -> Vec<String> {
    let is_own = |argument: &&Arg| {
        !argument.is_hide_set() && !["help", "version"].contains(&argument.get_id().as_str())
    };
    let row = |argument: &Arg| format!("| {} | {} |", usage(argument), meaning(argument));
    subcommand.get_arguments().filter(is_own).map(row).collect()
}

fn page() -> String {
    let mut cli = crate::Cli::command().disable_help_subcommand(true);
    cli.build();
    assert_eq!(cli.get_subcommands().count(), SUBCOMMANDS.len());
    let sections =
        SUBCOMMANDS.map(|name| (name, cli.find_subcommand(name).map(rows).unwrap_or_default()));
    let mut shared = Vec::new();
    let mut own = String::new();
    for (name, rows) in &sections {
        own += &format!("\n## {name}\n\n| option | meaning |\n|---|---|\n");
        for row in rows {
            let users = sections.iter().filter(|(_, rows)| rows.contains(row));
            let users: Vec<&str> = users.map(|(name, _)| *name).collect();
            if users.len() < MIN_SHARED {
                own += &format!("{row}\n");
            } else if users[0] == *name {
                shared.push(format!("{row} {} |\n", users.join(", ")));
            }
        }
    }
    format!(
        "# All options\n\n\
         A subcommand has the shared options that name it, and those of its own table. \
         `raftlens COMMAND -h` lists the common options, and `--help` all of them.\n\n\
         ## Shared options\n\n| option | meaning | subcommands |\n|---|---|---|\n{}{own}",
        shared.concat()
    )
}

#[test]
fn the_page_matches_the_help_texts() {
    raftlens_test_support::snapshot::assert_snapshot(PAGE, &page());
}
