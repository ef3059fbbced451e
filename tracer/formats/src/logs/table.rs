//! The schema of a store's message table: messages, fields and request steps. To support another
//! store, add a [`Store`]; no other code here is store-specific.

use raftlens_model::{Happening, StoreStep, WaitState};

/// The store-independent meaning of a message field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Field {
    /// The duration.
    Took,
    /// The start time.
    Start,
    /// The end time.
    End,
    /// The operation of a traced request.
    Operation,
    /// The prefix before the kind of a request.
    Prefix,
    /// The request text.
    Request,
    /// The response text.
    Response,
    /// Details of the operation, as text.
    Detail,
    /// The steps, each with its duration.
    Steps,
    /// The error message.
    Error,
    /// The id of the member that wrote the log.
    Member,
    /// The name of that member.
    Name,
    /// Another member that the message refers to.
    Peer,
    /// The Raft term or, for a compaction, the compacted revision.
    Term,
    /// The version of the store.
    Version,
    /// `true` if the other member is a learner.
    Learner,
    /// The region id.
    Region,
    /// The duration, as a number of milliseconds.
    TookMilliseconds,
    /// The member that wrote the log, as the leader.
    Leader,
}

impl Field {
    /// Number of variants.
    pub(super) const COUNT: usize = Field::Leader as usize + 1;
}

/// The meaning of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MessageKind {
    /// A slow request.
    Request(Kind),
    /// The RPC handler's statistics for a request: duration and response.
    Stats,
    /// A slow request, with its waits in separate fields.
    Waits(Kind),
    /// One slow step of a request.
    Step(Kind, StoreStep),
    /// A whole statement, with the field names of TiDB's slow log.
    Statement,
    /// The steps of an operation.
    Steps,
    /// A node event that may have blocked requests.
    Happened(Happening),
    /// One line of a multi-line request trace.
    Traced,
    /// Only the node's identity.
    Member,
}

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Read,
    Write,
    /// The last phase of a write, in which each member applies the committed entry.
    Apply,
    /// A ReadIndex round, which waiting reads share.
    ReadRound,
}

/// A known log message.
pub(super) struct Message {
    /// Its template, with field names in braces and `{_}` for ignored parts. It matches both text
    /// logs and the `msg` of JSON logs.
    pub(super) text: &'static str,
    /// Its meaning.
    pub(super) tells: MessageKind,
    /// A distinctive substring of its lines, if the template is too generic.
    pub(super) marker: Option<&'static str>,
}

/// An operation whose steps are logged.
pub(super) struct Operation {
    /// The store's name for the operation.
    pub(super) text: &'static str,
    /// The kind of request.
    pub(super) kind: Kind,
}

/// A step of an operation.
#[derive(Debug)]
pub(super) struct Step {
    /// The prefix of the step's text in the log.
    pub(super) text: &'static str,
    /// The span name.
    pub(super) name: &'static str,
    /// The wait state during the step.
    pub(super) state: WaitState,
}

/// A number embedded in a text field.
pub(super) struct Number {
    /// The text that precedes the number.
    pub(super) before: &'static str,
    /// The attribute that it becomes.
    pub(super) attribute: &'static str,
}

/// The message table of a store.
pub(super) struct Store {
    /// Substrings that identify its lines, including irrelevant ones.
    pub(super) looks: &'static [&'static str],
    /// Its name.
    pub(super) name: &'static str,
    /// Slow request threshold in nanoseconds, for logs that have every request.
    pub(super) slow_from_ns: u64,
    /// Whether it uses the bracketed format; see `brackets.rs`.
    pub(super) is_in_brackets: bool,
    /// Whether its lines are so long that copies of them are often wrapped.
    pub(super) has_broken_lines: bool,
    /// Name prefix of its server spans.
    pub(super) requests: &'static str,
    /// Its JSON field names.
    pub(super) fields: &'static [(&'static str, Field)],
    /// Its messages. The first match wins.
    pub(super) messages: &'static [Message],
    /// The operations whose steps are logged. Unlisted ones are writes.
    pub(super) operations: &'static [Operation],
    /// Their steps.
    pub(super) steps: &'static [Step],
    /// Numbers to extract from responses and details.
    pub(super) numbers: &'static [Number],
    /// Substrings that mark a request as inherently expensive.
    pub(super) heavy: &'static [&'static str],
    /// Substrings that mark a request that runs until it is cancelled.
    pub(super) endless: &'static [&'static str],
    /// Substrings of a request that imply a node event.
    pub(super) implied_events: &'static [(&'static str, Happening)],
    /// Releases that can be identified by the source file named in a line.
    pub(super) releases: &'static [(&'static str, &'static str)],
    /// Detail text that marks an operation as read-only, whatever its name.
    pub(super) read_only: &'static str,
    /// Value of the prefix field that marks a request as read-only.
    pub(super) read_prefix: &'static str,
}

impl Store {
    /// An empty table, which supplies the defaults for the others.
    pub(super) const EMPTY: Store = Store {
        looks: &[],
        name: "",
        slow_from_ns: 0,
        is_in_brackets: false,
        has_broken_lines: false,
        requests: "",
        fields: &[],
        messages: &[],
        operations: &[],
        steps: &[],
        numbers: &[],
        heavy: &[],
        endless: &[],
        implied_events: &[],
        releases: &[],
        read_only: "",
        read_prefix: "",
    };
}
