//! Script errors, each with the line, the problem and the valid alternatives.

use raftlens_core::{Error, UnknownRule};

use crate::command::examples::{example, synonym};
use crate::command::settings::SETTINGS;
use crate::config::SimError;
use crate::world::network::UnknownMessage;

/// An invalid script line.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("line {line}, `{text}`: {why}{}", usage(text, why))]
pub struct PlayError {
    /// The line number, starting at 1.
    pub line: usize,
    /// The text of the line.
    pub text: String,
    /// The problem.
    pub why: Box<Mistake>,
}

/// The problem with a script line.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Mistake {
    /// An unknown command.
    #[error("{}", unknown("command", name, known))]
    UnknownCommand {
        /// The given name.
        name: String,
        /// The valid commands.
        known: &'static str,
    },
    /// An unknown keyword.
    #[error("{}", unknown(what, word, known))]
    UnknownWord {
        /// The given word; empty if it is missing.
        word: String,
        /// The expected kind of word.
        what: &'static str,
        /// The valid words.
        known: String,
    },
    /// An argument is missing.
    #[error("expected {0}")]
    Missing(&'static str),
    /// An extra argument.
    #[error("unexpected argument \"{0}\"")]
    Unexpected(String),
    /// A malformed argument.
    #[error("\"{word}\" is not {what}")]
    BadForm {
        /// The given word.
        word: String,
        /// The expected form, with an example.
        what: &'static str,
    },
    /// An unknown node.
    #[error("there is no node n{node}: the world has n1 to n{nodes}")]
    UnknownNode {
        /// The given node.
        node: u64,
        /// The number of nodes.
        nodes: u64,
    },
    /// A region that has never existed.
    #[error("there is no region r{region}: the world has had {}", known_regions(*regions))]
    UnknownRegion {
        /// The given region.
        region: u64,
        /// The number of regions created so far.
        regions: u64,
    },
    /// A duration without a unit.
    #[error("{0} has no unit: is it {0}ms, {0}us or {0}s?")]
    NoUnit(String),
    /// A value that was already written to this key.
    #[error(
        "{value} was written to {key} before: give each write its own value, so that the check can \
         tell which write a read saw"
    )]
    WrittenTwice {
        /// The key.
        key: String,
        /// The value.
        value: String,
    },
    /// An unknown client.
    #[error("there is no client {client}: the world has {clients} of them, from 0")]
    UnknownClient {
        /// The given client.
        client: usize,
        /// The number of clients.
        clients: usize,
    },
    /// The command needs a running node.
    #[error("n{0} is down: `restart n{0}` first")]
    Down(u64),
    /// The command needs a crashed node.
    #[error("n{0} is running: `crash n{0}` first")]
    Runs(u64),
    /// The node has no peer of the region.
    #[error("n{node} has no replica of region {region}")]
    NoReplica {
        /// The node.
        node: u64,
        /// The region.
        region: u64,
    },
    /// An unknown request or batch name.
    #[error("{}", unknown_name(what, name, known))]
    UnknownName {
        /// The kind of name.
        what: &'static str,
        /// The given name.
        name: String,
        /// The defined names.
        known: String,
    },
    /// A duplicate name.
    #[error("\"{0}\" is the label of an earlier line; choose another label")]
    NameTaken(String),
    /// A name on a command that has no response.
    #[error("`{0}` cannot have a label, because it has no result to wait for; remove the label")]
    LabelOfNothing(String),
    /// An unknown message type.
    #[error(transparent)]
    Message(#[from] UnknownMessage),
    /// An unknown rule.
    #[error(transparent)]
    Rule(#[from] UnknownRule),
    /// An invalid world configuration.
    #[error("{}", with_names(.0, false))]
    World(SimError),
    /// The same, in a line that names its settings as TiKV does.
    #[error("{}", with_names(.0, true))]
    TikvWorld(SimError),
    /// A malformed value of a setting of TiKV.
    #[error("`{key}`: {why}")]
    Setting {
        /// Its name.
        key: String,
        /// The problem.
        why: Box<Mistake>,
    },
    /// The file of `config=` cannot be used.
    #[error("{file}: {why}")]
    ConfigFile {
        /// The file, as the script names it.
        file: String,
        /// The problem.
        why: String,
    },
    /// `for` after a command that has no end.
    #[error("only a fault that lasts can have `for`; remove it")]
    NoLastingFault,
    /// The node did not win the election.
    #[error(
        "n{node} was not elected: {error}; it needs a majority that hears no leader, so try `transfer n{node}`"
    )]
    NoLeader {
        /// The node.
        node: u64,
        /// The cause.
        error: Error,
    },
    /// A command before `world`.
    #[error("the first command must be `world`")]
    NoWorld,
    /// A second `world`.
    #[error("a script has only one `world` line")]
    SecondWorld,
}

impl Mistake {
    /// Adds the number and the text of its line.
    pub(crate) fn at(self, line: usize, text: &str) -> PlayError {
        PlayError { line, text: text.trim().to_owned(), why: Box::new(self) }
    }
}

/// Returns the usual form of a command whose arguments are malformed.
fn usage(line: &str, why: &Mistake) -> String {
    use Mistake::*;

    match (why, example(line)) {
        (UnknownWord { .. } | Missing(_) | Unexpected(_) | BadForm { .. }, Some(example)) => {
            format!(" (example: `{example}`)")
        }
        _ => String::new(),
    }
}

fn known_regions(regions: u64) -> String {
    if regions == 1 { "only r1".to_owned() } else { format!("r1 to r{regions}") }
}

/// Says that `word` is none of the comma-separated `known` words.
fn unknown(what: &str, word: &str, known: &str) -> String {
    if word.is_empty() {
        return format!("the {what} is missing; expected {}", alternatives(known));
    }

    match nearest(word, known.split(", ")) {
        Some(nearest) => format!("unknown {what} \"{word}\"; did you mean \"{nearest}\"?"),
        None => format!("unknown {what} \"{word}\"; expected {}", alternatives(known)),
    }
}

fn unknown_name(what: &str, name: &str, known: &str) -> String {
    if known == "none" {
        return format!("unknown {what} \"{name}\"; no earlier line defines one");
    }
    unknown(what, name, known)
}

/// Turns `a, b, c` into `a, b or c`.
fn alternatives(known: &str) -> String {
    match known.rsplit_once(", ") {
        Some((others, last)) => format!("{others} or {last}"),
        None => known.to_owned(),
    }
}

/// Returns the known word of which `word` is probably a typo: at most one edit in three letters, as in
/// rustc's suggestions. The distance is the optimal string alignment, in which a swap is one edit.
pub(crate) fn nearest<'a>(
    word: &str,
    known: impl Iterator<Item = &'a str> + Clone,
) -> Option<&'a str> {
    let word = word.to_lowercase();

    // A synonym or an abbreviation, such as etcd's `MsgApp`, is more likely than a typo.
    let is_meant = |known: &&str| {
        synonym(&word) == Some(known) || word.len() >= 3 && known.to_lowercase().starts_with(&word)
    };
    if let Some(meant) = known.clone().find(is_meant) {
        return Some(meant);
    }

    let distances = known.map(|known| (strsim::osa_distance(&word, &known.to_lowercase()), known));
    let (distance, nearest) = distances.min_by_key(|(distance, _)| *distance)?;
    (distance <= word.chars().count().max(3) / 3).then_some(nearest)
}

/// Words an invalid configuration with the options of `world` in place of the fields of `Config`, or with their
/// names in TiKV.
fn with_names(error: &SimError, is_for_tikv: bool) -> String {
    let mut text = error.to_string();
    for setting in SETTINGS.iter().filter(|setting| !setting.field.is_empty()) {
        let name =
            if is_for_tikv && !setting.tikv.is_empty() { setting.tikv } else { setting.option };
        text = text.replace(setting.field, &format!("`{name}`"));
    }
    text
}
