//! The schema of a store's message table. The tables are the files in `stores/`; to support another
//! store, add one and list it in `matcher.rs`.

use std::collections::BTreeMap;

use serde::Deserialize;

use raftlens_model::{Happening, StoreStep, WaitState};

/// The store-independent meaning of a message field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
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
    /// The Raft term, the revision of a compaction, or the start timestamp of a transaction.
    Term,
    /// The version of the store.
    Version,
    /// `true` if the other member is a learner.
    Learner,
    /// The region id.
    Region,
    /// The duration, as a number of milliseconds.
    TookMilliseconds,
    /// Another name, id or address of the peer or, in a message without one, of the node itself.
    Alias,
    /// The address of the client.
    Client,
    /// The member that wrote the log, as the leader.
    Leader,
}

impl Field {
    /// Number of variants.
    pub(super) const COUNT: usize = Field::Leader as usize + 1;
}

/// The kind of a node event: its span name, and the value of `log.event`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EventKind {
    /// An event that rules refer to by its variant.
    Standard(Happening),
    /// An event that only the data files name.
    Named(&'static str),
}

impl EventKind {
    /// A process start. See [`strip_details`](super::strip_details).
    pub const STARTUP: EventKind = EventKind::Named("startup");
    /// The last line of a log, whatever its message. See [`strip_details`](super::strip_details).
    pub const LAST_LINE: EventKind = EventKind::Named("last line");
    /// The warnings of one template that no table has. See [`strip_details`](super::strip_details).
    pub const WARNING: EventKind = EventKind::Named("unrecognized warning");
    /// Two names of one member, in `log.peer` and `log.term`; the first may be [`SELF`](super::details::SELF).
    pub const ALIAS: EventKind = EventKind::Named("member alias");
    /// The events that only annotate a log.
    pub const ANNOTATIONS: [EventKind; 6] = [
        Self::STARTUP,
        Self::LAST_LINE,
        Self::WARNING,
        Self::ALIAS,
        Self::FAILED_REQUEST,
        Self::BECAME_FOLLOWER,
    ];
    /// A node began to follow, whether or not it knows a leader.
    pub const BECAME_FOLLOWER: EventKind = EventKind::Named("became follower");
    /// A request that failed, and whose line has no duration or a short one.
    pub const FAILED_REQUEST: EventKind = EventKind::Named("failed request");

    /// Returns the kind with this name.
    pub fn new(name: &'static str) -> EventKind {
        Happening::of(name).map_or(EventKind::Named(name), EventKind::Standard)
    }

    /// Returns its name.
    pub fn as_str(self) -> &'static str {
        match self {
            EventKind::Standard(event) => event.as_str(),
            EventKind::Named(name) => name,
        }
    }
}

impl From<Happening> for EventKind {
    fn from(event: Happening) -> Self {
        EventKind::Standard(event)
    }
}

impl PartialEq<Happening> for EventKind {
    fn eq(&self, other: &Happening) -> bool {
        *self == EventKind::Standard(*other)
    }
}

/// The meaning of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum MessageKind {
    /// The RPC handler's statistics for a request: duration and response.
    RpcStats,
    /// A slow read, with its waits in separate fields.
    Waits,
    /// A whole statement, with the field names of TiDB's slow log.
    Statement,
    /// The steps of an operation.
    Steps,
    /// One line of a multi-line request trace.
    Trace,
    /// An event of a Kubernetes audit log.
    Audit,
    /// Only the node's identity.
    Identity,
    /// The node's identity, logged while its process starts.
    Startup,
    /// A member joined the gossip pool. The first one after a process start is the node itself.
    GossipJoin,
    /// A slow request.
    #[serde(skip)]
    Request(Kind),
    /// One slow step of a read.
    #[serde(skip)]
    Step(StoreStep),
    /// A node event that may have blocked requests.
    #[serde(skip)]
    Event(EventKind),
}

/// The kind of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    Read,
    Write,
    /// The last phase of a write, in which each member applies the committed entry.
    Apply,
    /// A ReadIndex round, which waiting reads share.
    ReadRound,
}

/// A known log message. Exactly one of `event`, `request`, `step` and `line` gives its meaning.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Message {
    /// Its text, with field names in braces and `{_}` for ignored parts. It matches both text logs
    /// and the `msg` of JSON logs.
    pub(super) template: String,
    event: Option<String>,
    request: Option<Kind>,
    step: Option<String>,
    line: Option<MessageKind>,
    /// A distinctive substring of its lines, if the template is too generic.
    pub(super) marker: Option<String>,
    /// Whether the template must be the whole message.
    #[serde(default)]
    pub(super) is_exact: bool,
    /// A substring that the line must also have; `name=value` matches a JSON field.
    pub(super) requires: Option<String>,
    /// A label that distinguishes it from other messages of the same event.
    pub(super) tag: Option<String>,
    /// A second event that the line stands for.
    pub(super) also: Option<String>,
    /// Whether its peer is the node itself.
    #[serde(default)]
    pub(super) is_about_self: bool,
    /// Whether a client of the Kubernetes API logs it, unless the log is known to be a server's.
    #[serde(default)]
    pub(super) is_of_client: bool,
    /// The name of a timer that it starts.
    pub(super) starts: Option<String>,
    /// The timer that gives the event its duration, and the milliseconds from which that is an event.
    pub(super) stops: Option<(String, u64)>,
    /// Further values to take from anywhere in the line.
    #[serde(default)]
    pub(super) captures: Vec<Capture>,
}

impl Message {
    /// Returns its meaning, or `None` if the table gives none.
    pub(super) fn kind(&'static self) -> Option<MessageKind> {
        let event = self.event.as_deref().map(|name| MessageKind::Event(EventKind::new(name)));
        let step = self.step.as_deref().and_then(StoreStep::of).map(MessageKind::Step);
        event.or(step).or(self.request.map(MessageKind::Request)).or(self.line)
    }
}

/// A number that follows a known text.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Capture {
    pub(super) field: Field,
    after: String,
    /// If given, the last such number before this text is taken, and otherwise the first.
    before: Option<String>,
}

impl Capture {
    /// Returns the number in `line`.
    pub(super) fn find<'a>(&self, line: &'a str) -> Option<&'a str> {
        let (_, rest) = match &self.before {
            Some(end) => line.split_once(&**end)?.0.rsplit_once(&*self.after)?,
            None => line.split_once(&*self.after)?,
        };
        let rest = rest.trim_start_matches([':', '=', ' ']);
        rest.split(|character: char| !character.is_ascii_digit()).next()
    }
}

/// An operation whose steps are logged.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Operation {
    /// The store's name for the operation.
    pub(super) text: String,
    pub(super) kind: Kind,
}

/// A step of an operation.
#[derive(Debug, Deserialize)]
#[serde(try_from = "StepRow")]
pub(super) struct Step {
    /// The prefix of the step's text in the log, or the name of its field.
    pub(super) text: String,
    /// The span name.
    pub(super) name: String,
    /// The wait state during the step.
    pub(super) state: WaitState,
    /// The unit of a duration that is logged without one.
    pub(super) unit: String,
    /// Whether it is the sum of the queue wait and the snapshot wait.
    pub(super) is_undivided: bool,
}

/// A [`Step`] as written. The state may be omitted if the name is that of a [`StoreStep`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StepRow {
    text: String,
    name: String,
    state: Option<String>,
    #[serde(default)]
    unit: String,
    #[serde(default)]
    is_undivided: bool,
}

impl TryFrom<StepRow> for Step {
    type Error = String;

    fn try_from(
        StepRow { text, name, state, unit, is_undivided }: StepRow,
    ) -> Result<Step, String> {
        let state = match state {
            Some(label) => WaitState::ALL.iter().copied().find(|state| state.as_str() == label),
            None => StoreStep::of(&name).map(StoreStep::state),
        };
        let state = state.ok_or_else(|| format!("the step `{name}` has no known wait state"))?;
        Ok(Step { text, name, state, unit, is_undivided })
    }
}

/// A number embedded in a text field.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Number {
    /// The text that precedes the number.
    pub(super) before: String,
    /// The attribute that it becomes.
    pub(super) attribute: String,
}

/// A node event that a slow request implies.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ImpliedEvent {
    /// A substring of the request.
    pub(super) text: String,
    pub(super) event: String,
}

/// Releases that can be identified by the source file named in a line.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Release {
    pub(super) caller: String,
    pub(super) versions: String,
}

/// A tag for events whose line has one of some errors.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ErrorTag {
    pub(super) tag: String,
    pub(super) errors: Vec<String>,
}

/// The message table of a store.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Store {
    /// Its service name.
    pub(super) name: String,
    /// Substrings that identify its lines, including irrelevant ones.
    pub(super) signatures: Vec<String>,
    /// For a Raft library whose messages other stores log too: substrings of which its lines have one.
    pub(super) claims: Vec<String>,
    /// The text before a numeric member id that makes it a name.
    pub(super) id_prefix: String,
    /// Whether it logs with hclog; see `hclog.rs`.
    pub(super) is_hclog: bool,
    pub(super) error_tags: Vec<ErrorTag>,
    /// Slow request threshold in milliseconds, for logs that have every request.
    pub(super) slow_from_ms: u64,
    /// Whether it uses the bracketed format; see `brackets.rs`.
    pub(super) is_bracketed: bool,
    /// Whether a record may continue on lines that start with `name:`.
    pub(super) has_continuation_lines: bool,
    /// Name prefix of its server spans.
    pub(super) server_span_prefix: String,
    /// The meaning of its JSON or bracketed fields.
    pub(super) fields: BTreeMap<String, Field>,
    /// Its messages. The first match wins.
    pub(super) messages: Vec<Message>,
    /// The operations whose steps are logged. Unlisted ones are writes.
    pub(super) operations: Vec<Operation>,
    /// Their steps.
    pub(super) steps: Vec<Step>,
    /// Numbers to extract from responses and details.
    pub(super) numbers: Vec<Number>,
    /// Substrings that mark a request as inherently expensive.
    pub(super) expensive_requests: Vec<String>,
    /// Substrings that mark a request that runs until it is cancelled.
    pub(super) long_running_requests: Vec<String>,
    pub(super) implied_events: Vec<ImpliedEvent>,
    pub(super) releases: Vec<Release>,
    /// Detail text that marks an operation as read-only, whatever its name.
    pub(super) read_only_detail: String,
    /// Value of the prefix field that marks a request as read-only.
    pub(super) read_prefix: String,
}
