//! The schema of a store's message table. The tables are the files in `stores/`; to support another
//! store, add one and list it in `matcher.rs`.

use std::collections::BTreeMap;

use raftlens_model::internal::store_step::StoreStep;
use raftlens_model::{NodeEvent, WaitState};
use serde::Deserialize;

/// The store-independent meaning of a message field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(u8)]
pub(crate) enum Field {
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
    /// The number of keys in the range of a read.
    Keys,
    /// The member that wrote the log, as the leader.
    Leader,
}

impl Field {
    /// Number of variants.
    pub(crate) const COUNT: usize = Field::Leader as usize + 1;
}

/// The kind of a node event: its span name, and the value of `log.event`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EventKind {
    /// An event that rules refer to by its variant.
    Standard(NodeEvent),
    /// An event that only the data files name.
    Named(&'static str),
}

impl EventKind {
    /// A process start. See [`strip_details`](crate::readers::strip_details).
    pub const STARTUP: EventKind = EventKind::Named("startup");
    /// The last line of a log, whatever its message. See [`strip_details`](crate::readers::strip_details).
    pub const LAST_LINE: EventKind = EventKind::Named("last line");
    /// The warnings of one template that no table has. See [`strip_details`](crate::readers::strip_details).
    pub const WARNING: EventKind = EventKind::Named("unrecognized warning");
    /// Two names of one member, in `log.peer` and `log.term`; the first may be [`SELF`](crate::readers::records::details::SELF).
    pub const ALIAS: EventKind = EventKind::Named("member alias");
    /// The events that only annotate a log.
    pub const ANNOTATIONS: [EventKind; 7] = [
        Self::STARTUP,
        Self::LAST_LINE,
        Self::WARNING,
        Self::ALIAS,
        Self::FAILED_REQUEST,
        Self::BECAME_FOLLOWER,
        Self::ONLY_VOTER,
    ];
    /// A node began to follow, whether or not it knows a leader.
    pub const BECAME_FOLLOWER: EventKind = EventKind::Named("became follower");
    /// A node states that its cluster has no other voter.
    pub const ONLY_VOTER: EventKind = EventKind::Named("only voter");
    /// A request that failed, and whose line has no duration or a short one.
    pub const FAILED_REQUEST: EventKind = EventKind::Named("failed request");

    /// Returns the kind with this name.
    pub fn new(name: &'static str) -> EventKind {
        NodeEvent::of(name).map_or(EventKind::Named(name), EventKind::Standard)
    }

    /// Returns whether it only states the role of its node, as a start does too.
    pub(crate) fn is_role(self) -> bool {
        self == Self::BECAME_FOLLOWER || self == Self::ONLY_VOTER
    }

    /// Returns its name.
    pub fn as_str(self) -> &'static str {
        match self {
            EventKind::Standard(event) => event.as_str(),
            EventKind::Named(name) => name,
        }
    }
}

impl From<NodeEvent> for EventKind {
    fn from(event: NodeEvent) -> Self {
        EventKind::Standard(event)
    }
}

impl PartialEq<NodeEvent> for EventKind {
    fn eq(&self, other: &NodeEvent) -> bool {
        *self == EventKind::Standard(*other)
    }
}

/// The meaning of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum MessageKind {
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
pub(crate) enum Kind {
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
pub(crate) struct Message {
    /// Its text, with field names in braces and `{_}` for ignored parts. It matches both text logs
    /// and the `msg` of JSON logs.
    pub(crate) template: String,
    event: Option<String>,
    request: Option<Kind>,
    step: Option<String>,
    line: Option<MessageKind>,
    /// A distinctive substring of its lines, if the template is too generic.
    pub(crate) marker: Option<String>,
    /// Whether the template must be the whole message.
    #[serde(default)]
    pub(crate) is_exact: bool,
    /// A substring that the line must also have; `name=value` matches a JSON field.
    pub(crate) requires: Option<String>,
    /// A label that distinguishes it from other messages of the same event.
    pub(crate) tag: Option<String>,
    /// A second event that the line stands for.
    pub(crate) also: Option<String>,
    /// Whether its peer is the node itself.
    #[serde(default)]
    pub(crate) is_about_self: bool,
    /// Whether a client of the Kubernetes API logs it, unless the log is known to be a server's.
    #[serde(default)]
    pub(crate) is_of_client: bool,
    /// The name of a timer that it starts.
    pub(crate) starts: Option<String>,
    /// The timer that gives the event its duration, and the milliseconds from which that is an event.
    pub(crate) stops: Option<(String, u64)>,
    /// Further values to take from anywhere in the line.
    #[serde(default)]
    pub(crate) captures: Vec<Capture>,
}

impl Message {
    /// Returns its meaning, or `None` if the table gives none.
    pub(crate) fn kind(&'static self) -> Option<MessageKind> {
        let event = self.event.as_deref().map(|name| MessageKind::Event(EventKind::new(name)));
        let step = self.step.as_deref().and_then(StoreStep::of).map(MessageKind::Step);
        event.or(step).or(self.request.map(MessageKind::Request)).or(self.line)
    }
}

/// A number that follows a known text.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Capture {
    pub(crate) field: Field,
    after: String,
    /// If given, the last such number before this text is taken, and otherwise the first.
    before: Option<String>,
}

impl Capture {
    /// Returns the number in `line`.
    pub(crate) fn find<'a>(&self, line: &'a str) -> Option<&'a str> {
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
pub(crate) struct Operation {
    /// The store's name for the operation.
    pub(crate) text: String,
    pub(crate) kind: Kind,
}

/// A step of an operation.
#[derive(Debug, Deserialize)]
#[serde(try_from = "StepRow")]
pub(crate) struct SchemaStep {
    /// The prefix of the step's text in the log, or the name of its field.
    pub(crate) text: String,
    /// The span name.
    pub(crate) name: String,
    /// The wait state during the step.
    pub(crate) state: WaitState,
    /// The unit of a duration that is logged without one.
    pub(crate) unit: String,
    /// Whether it is the sum of the queue wait and the snapshot wait.
    pub(crate) is_undivided: bool,
}

/// A [`SchemaStep`] as written. The state may be omitted if the name is that of a [`StoreStep`].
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

impl TryFrom<StepRow> for SchemaStep {
    type Error = String;

    fn try_from(
        StepRow { text, name, state, unit, is_undivided }: StepRow,
    ) -> Result<SchemaStep, String> {
        let state = match state {
            Some(label) => WaitState::ALL.iter().copied().find(|state| state.as_str() == label),
            None => StoreStep::of(&name).map(StoreStep::state),
        };
        let state = state.ok_or_else(|| format!("the step `{name}` has no known wait state"))?;
        Ok(SchemaStep { text, name, state, unit, is_undivided })
    }
}

/// A number embedded in a text field.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Number {
    /// The text that precedes the number.
    pub(crate) before: String,
    /// The attribute that it becomes.
    pub(crate) attribute: String,
}

/// A node event that a slow request implies.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ImpliedEvent {
    /// A substring of the request.
    pub(crate) text: String,
    pub(crate) event: String,
}

/// Releases that can be identified by the source file named in a line.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Release {
    pub(crate) caller: String,
    pub(crate) versions: String,
}

/// A tag for events whose line has one of some errors.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ErrorTag {
    pub(crate) tag: String,
    pub(crate) errors: Vec<String>,
}

/// The message table of a store.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Store {
    /// Its service name.
    pub(crate) name: String,
    /// Substrings that identify its lines, including irrelevant ones.
    pub(crate) signatures: Vec<String>,
    /// For a Raft library whose messages other stores log too: substrings of which its lines have one.
    pub(crate) claims: Vec<String>,
    /// The text before a numeric member id that makes it a name.
    pub(crate) id_prefix: String,
    /// Whether it logs with hclog; see `hclog.rs`.
    pub(crate) is_hclog: bool,
    pub(crate) error_tags: Vec<ErrorTag>,
    /// Slow request threshold in milliseconds, for logs that have every request.
    pub(crate) slow_from_ms: u64,
    /// Whether it uses the bracketed format; see `brackets.rs`.
    pub(crate) is_bracketed: bool,
    /// Whether a record may continue on lines that start with `name:`.
    pub(crate) has_continuation_lines: bool,
    /// Name prefix of its server spans.
    pub(crate) server_span_prefix: String,
    /// The meaning of its JSON or bracketed fields.
    pub(crate) fields: BTreeMap<String, Field>,
    /// Its messages. The first match wins.
    pub(crate) messages: Vec<Message>,
    /// The operations whose steps are logged. Unlisted ones are writes.
    pub(crate) operations: Vec<Operation>,
    /// Their steps.
    pub(crate) steps: Vec<SchemaStep>,
    /// Numbers to extract from responses and details.
    pub(crate) numbers: Vec<Number>,
    /// Substrings that mark a request as inherently expensive.
    pub(crate) expensive_requests: Vec<String>,
    /// Substrings that mark a request that runs until it is cancelled.
    pub(crate) long_running_requests: Vec<String>,
    pub(crate) implied_events: Vec<ImpliedEvent>,
    pub(crate) releases: Vec<Release>,
    /// Detail text that marks an operation as read-only, whatever its name.
    pub(crate) read_only_detail: String,
    /// Values of the prefix field that mark a request as read-only.
    pub(crate) read_prefixes: Vec<String>,
}
