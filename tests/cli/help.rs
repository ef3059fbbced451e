//! Help, shell completions and man pages.

use std::fs;

use crate::program;

/// Returns the subcommands that `--help` lists: indented, and followed by two spaces.
fn subcommands() -> Vec<String> {
    let help = program::stdout(".", &["--help"]);
    let subcommand = |line: &str| {
        let word = line.strip_prefix("  ")?.split_whitespace().next()?.to_owned();
        word.chars().all(|character| character.is_ascii_lowercase()).then_some(word)
    };
    help.lines().filter_map(subcommand).collect()
}

#[test]
#[ignore = "medium: slow without optimization"]
fn help_is_short_and_has_an_example_for_each_subcommand_medium_test() {
    let help = program::stdout(".", &["--help"]);
    assert!(help.lines().count() < 50, "{help}");
    assert!(!help.contains("More:"), "a subcommand is in no group of src/args/help.rs:\n{help}");
    let subcommands = subcommands();
    for subcommand in ["draw", "explain", "demo", "completions"] {
        assert!(subcommands.iter().any(|known| known == subcommand), "{subcommand}: {help}");
    }
    for subcommand in subcommands {
        let help = program::stdout(".", &[&subcommand, "--help"]);
        assert!(help.contains(&format!("\n  raftlens {subcommand} ")), "no example: {help}");
        assert!(help.lines().count() < 90, "{help}");

        let short = program::stdout(".", &[&subcommand, "-h"]);
        assert!(short.contains(&format!("\n  raftlens {subcommand} ")), "no example: {short}");
        assert!(short.lines().count() <= 30, "{short}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn only_the_long_help_has_rare_options_medium_test() {
    for (subcommand, common, rare) in [
        ("slow", "--baseline", "--mask-sql"),
        ("draw", "--root", "--aspect"),
        ("draw", "--outline", "--depth"),
    ] {
        let [short, long] = ["-h", "--help"].map(|flag| program::stdout(".", &[subcommand, flag]));
        assert!(short.contains(common) && !short.contains(rare), "{short}");
        assert!(long.contains(common) && long.contains(rare), "{long}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn completions_and_man_pages_cover_every_subcommand_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let pages = directory.path().join("man1");
    program::stdout(".", &["man", pages.to_str().unwrap()]);
    assert!(fs::read_to_string(pages.join("raftlens.1")).unwrap().contains(".TH raftlens 1"));
    let scripts =
        ["bash", "zsh", "fish"].map(|shell| program::stdout(".", &["completions", shell]));
    for subcommand in subcommands() {
        let page = fs::read_to_string(pages.join(format!("raftlens-{subcommand}.1"))).unwrap();
        assert!(page.contains("SYNOPSIS"), "{page}");
        assert!(scripts.iter().all(|script| script.contains(&subcommand)), "{subcommand}");
    }
}
