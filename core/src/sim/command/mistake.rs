//! Script errors, each with the line, the problem and the valid alternatives.

use crate::error::Error;
use crate::rules::UnknownRule;
use crate::sim::config::SimError;
use crate::sim::world::network::UnknownMessage;

/// An invalid script line.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("line {line}, `{text}`: {why}")]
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
    #[error("there is no command \"{name}\"; there are {known}")]
    UnknownCommand {
        /// The given name.
        name: String,
        /// The valid commands.
        known: &'static str,
    },
    /// An unknown keyword.
    #[error("\"{word}\" is no {what}; there are {known}")]
    UnknownWord {
        /// The given word.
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
        "{value} was written to {key} before: give each write its own value, or nobody can tell which \
         of them a read has seen"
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
    #[error("n{0} runs: `crash n{0}` first")]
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
    #[error("no {what} is called \"{name}\"; there are {known}")]
    UnknownName {
        /// The kind of name.
        what: &'static str,
        /// The given name.
        name: String,
        /// The defined names.
        known: String,
    },
    /// A duplicate name.
    #[error("\"{0}\" is the name of an earlier request: give this one another name")]
    NameTaken(String),
    /// A name on a command that has no response.
    #[error(
        "{0} has no answer, so it has no name: write, read, transfer, split, merge, put and remove have"
    )]
    LabelOfNothing(String),
    /// An unknown message type.
    #[error(transparent)]
    Message(#[from] UnknownMessage),
    /// An unknown rule.
    #[error(transparent)]
    Rule(#[from] UnknownRule),
    /// An invalid world configuration.
    #[error(transparent)]
    World(SimError),
    /// The node did not win the election.
    #[error("n{node} was not elected: {error}")]
    NoLeader {
        /// The node.
        node: u64,
        /// The cause.
        error: Error,
    },
    /// A command before `world`.
    #[error("there is no world yet: the first command is `world`")]
    NoWorld,
    /// A second `world`.
    #[error("there is a world already: a script has one")]
    SecondWorld,
}

fn known_regions(regions: u64) -> String {
    if regions == 1 { "r1 alone".to_owned() } else { format!("r1 to r{regions}") }
}
