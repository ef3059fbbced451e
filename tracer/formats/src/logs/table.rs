//! What the log of a store looks like, as a table: its messages, their fields, and the steps of its
//! requests. Another store is another [`Store`]; nothing else here knows one by name.

use raftlens_model::{Happening, StoreStep, WaitState};

/// What a field of a message tells, whatever the store calls it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Field {
    /// How long it took.
    Took,
    /// When it began.
    Start,
    /// When it ended.
    End,
    /// The kind of a request whose steps are told.
    Operation,
    /// What stands before the kind of a request.
    Prefix,
    /// What was asked for.
    Request,
    /// What came back.
    Response,
    /// Details of the operation, as text.
    Detail,
    /// The steps, each with its duration.
    Steps,
    /// What went wrong.
    Error,
    /// The member whose log it is.
    Member,
    /// The name of that member.
    Name,
    /// Another member that it is about.
    Peer,
    /// The term; of a compaction, the revision up to which old ones are removed.
    Term,
    /// The version of the store.
    Version,
    /// Whether another member only learns: `true`.
    Learner,
    /// The region that it is about.
    Region,
    /// How long it took, as a number of milliseconds.
    TookMilliseconds,
    /// The member whose log it is, which leads.
    Leader,
}

impl Field {
    /// How many there are.
    pub(super) const COUNT: usize = Field::Leader as usize + 1;
}

/// What a message tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tells {
    /// That a request took long.
    Request(Kind),
    /// How long a request took at the door, and what came back.
    Stats,
    /// That a request took long, and in fields of their own what it waited for.
    Waits(Kind),
    /// That one step of a request took long.
    Step(Kind, StoreStep),
    /// All of a statement, in fields with the names of TiDB's slow log.
    Statement,
    /// The steps of an operation.
    Steps,
    /// Something that may have held up requests.
    Happened(Happening),
    /// A part of a request that is told on several lines.
    Traced,
    /// Only whose log it is.
    Member,
}

/// What a request does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Read,
    Write,
    /// The last part of a write: every member applies what was agreed on.
    Apply,
    /// A round that finds the index which waiting reads must see.
    ReadRound,
}

/// A message.
pub(super) struct Message {
    /// Its text, with the names of fields in brackets where they stand; `{_}` for what is not needed.
    /// Both a message of text logs and the `msg` of JSON logs look so.
    pub(super) text: &'static str,
    /// What it tells.
    pub(super) tells: Tells,
    /// What only lines with it have, where its own text is too usual.
    pub(super) marker: Option<&'static str>,
}

/// An operation whose steps are told.
pub(super) struct Operation {
    /// What the store calls it.
    pub(super) text: &'static str,
    /// What it does.
    pub(super) kind: Kind,
}

/// A step of an operation.
#[derive(Debug)]
pub(super) struct Step {
    /// What the store calls it: how its text begins.
    pub(super) text: &'static str,
    /// What it is called in a trace.
    pub(super) name: &'static str,
    /// What the request waited for in it.
    pub(super) state: WaitState,
}

/// A number inside a field of text.
pub(super) struct Number {
    /// What stands before it.
    pub(super) before: &'static str,
    /// The attribute that it becomes.
    pub(super) attribute: &'static str,
}

/// A store.
pub(super) struct Store {
    /// What its lines have, also those that tell nothing here.
    pub(super) looks: &'static [&'static str],
    /// Its name.
    pub(super) name: &'static str,
    /// From how many nanoseconds on a request is slow, where the log has all of them.
    pub(super) slow_from_ns: u64,
    /// Its lines have everything in brackets, see `brackets.rs`.
    pub(super) is_in_brackets: bool,
    /// Its lines are long, and broken where people have copied them.
    pub(super) has_broken_lines: bool,
    /// How the names of the spans begin that its server makes of requests.
    pub(super) requests: &'static str,
    /// What its fields are called in JSON.
    pub(super) fields: &'static [(&'static str, Field)],
    /// Its messages. The first one that fits counts.
    pub(super) messages: &'static [Message],
    /// The operations whose steps are told. One that is not here is a write.
    pub(super) operations: &'static [Operation],
    /// Their steps.
    pub(super) steps: &'static [Step],
    /// Numbers in what came back and in details.
    pub(super) numbers: &'static [Number],
    /// Work that takes long by itself, by what its request has in it.
    pub(super) heavy: &'static [&'static str],
    /// What a request has that goes on until somebody ends it.
    pub(super) endless: &'static [&'static str],
    /// Work that shows in what happened to the node, by what its request has in it.
    pub(super) telling: &'static [(&'static str, Happening)],
    /// Releases that are known by the file of their source that a line names.
    pub(super) releases: &'static [(&'static str, &'static str)],
    /// What stands in a detail of an operation that only reads, whatever its name says.
    pub(super) read_only: &'static str,
    /// How a request begins that only reads, in the field before it.
    pub(super) read_prefix: &'static str,
}

impl Store {
    /// A store that logs nothing: what a table leaves out.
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
        telling: &[],
        releases: &[],
        read_only: "",
        read_prefix: "",
    };
}
