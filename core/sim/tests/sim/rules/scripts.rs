//! Loads the scripts in `sim/scenarios` and their expectations for disabled rules.

use std::fs;
use std::path::PathBuf;

use raftlens_core::Rule;

pub(crate) fn folder() -> PathBuf {
    std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/sim/scenarios")
}

/// The name, path and text of every script.
pub(crate) fn scripts() -> Vec<(String, PathBuf, String)> {
    let files = fs::read_dir(folder()).expect("the scenarios");
    let mut scripts: Vec<_> = files
        .map(|file| file.expect("a file").path())
        .filter(|path| path.extension().is_none())
        .map(|path| {
            let name = path.file_name().expect("a name").to_string_lossy().into_owned();
            let text = fs::read_to_string(&path).expect("a script");
            (name, path, text)
        })
        .collect();
    scripts.sort();
    scripts
}

/// A script's expected result with some rules disabled.
pub(crate) struct Without<'a> {
    pub(crate) rules: Vec<Rule>,
    pub(crate) words: &'a str,
}

/// Lines such as `# Without T9: no answer` and `# Without M3, P2: not linearizable`.
pub(crate) fn without(text: &str) -> impl Iterator<Item = Without<'_>> {
    text.lines().filter_map(|line| line.strip_prefix("# Without ")).map(|line| {
        let (rules, words) = line.split_once(": ").expect("rules, and what they prevent");
        let rules = rules.split(", ").map(|rule| rule.parse().expect("a rule")).collect();
        Without { rules, words }
    })
}

/// The names of the scripts that fail without this rule alone.
pub(crate) fn for_rule(rule: Rule) -> Vec<String> {
    let shows = |text: &str| without(text).any(|without| without.rules == [rule]);
    scripts().into_iter().filter(|(.., text)| shows(text)).map(|(name, ..)| name).collect()
}
