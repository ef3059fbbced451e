//! Requests assembled from log lines, and the ReadIndex rounds that served reads.

use std::borrow::Cow;

use raftlens_formats::internal::format::{moment_ns, parse_duration};
use raftlens_model::Attribute;
use raftlens_model::internal::store_step::StoreStep;
use raftlens_model::internal::text::byte_prefix;

use super::details::FROM_CLIENT;
use super::node::Entry;
use crate::readers::messages::schema::{EventKind, Field, Kind, Number, SchemaStep, Store};
use crate::readers::messages::services::ETCD;
use crate::readers::messages::template::Values;
use crate::readers::syntax::json;

/// Two lines describe one request if their durations and end times agree within this many
/// nanoseconds.
const SAME_NS: u64 = 5_000_000;
/// Extra nanoseconds that the RPC handler may measure for a request, until the response is sent.
const RPC_OVERHEAD_NS: u64 = 50_000_000;
/// A line that follows the end of its request by more nanoseconds shows a jump of the wall clock. A
/// member that stalls for longer has lost its leader: this is ten election timeouts.
const CLOCK_JUMP_NS: u64 = 10_000_000_000;
/// Maximum length of the request text that is kept, in bytes.
const TEXT_BYTES_MAX: usize = 400;

/// The kinds of line that describe a request, each at most once. Later variants have more accurate
/// times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LineKind {
    /// The slow request warning.
    Warning = 1,
    /// The RPC handler's request statistics.
    RpcStats = 2,
    /// The trace with its steps.
    Steps = 4,
}

/// A request, assembled from one or more log lines.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) kind: Kind,
    /// The store's name for the operation, if it was logged.
    pub(crate) operation: Option<String>,
    /// The name of a request without an operation, such as its HTTP method, if etcd's terms do not apply.
    pub(crate) verb: Option<String>,
    pub(crate) start_ns: u64,
    pub(crate) end_ns: u64,
    /// The numbers of the lines that describe it.
    pub(crate) lines: Vec<u64>,
    /// The request text.
    pub(crate) request: Option<String>,
    pub(crate) error: Option<String>,
    /// Numeric attributes extracted from its messages.
    pub(crate) numbers: Vec<Attribute>,
    /// Its steps with their durations in nanoseconds, if they were logged.
    pub(crate) steps: Option<Vec<(&'static SchemaStep, u64)>>,
    /// The interval in which this node applied a write, if that was slow.
    pub(crate) applied: Option<(u64, u64)>,
    /// Bit set of the [`LineKind`]s seen so far.
    line_kinds: u8,
    /// Whether the log names each of its steps.
    pub(crate) logs_steps: bool,
    /// Resolution of the end time, in nanoseconds.
    resolution_ns: u64,
}

/// A ReadIndex round.
#[derive(Clone, Debug)]
pub(crate) struct Round {
    pub(crate) start_ns: u64,
    pub(crate) end_ns: u64,
    pub(crate) line: u64,
    pub(crate) steps: Vec<(&'static SchemaStep, u64)>,
    pub(crate) numbers: Vec<Attribute>,
}

impl Round {
    /// Converts the round to a request of its own.
    pub(crate) fn into_request(self) -> Request {
        Request {
            kind: Kind::ReadRound,
            operation: None,
            verb: None,
            start_ns: self.start_ns,
            end_ns: self.end_ns,
            lines: vec![self.line],
            request: None,
            error: None,
            numbers: self.numbers,
            steps: Some(self.steps),
            applied: None,
            line_kinds: LineKind::Steps as u8,
            logs_steps: false,
            resolution_ns: 0,
        }
    }
}

/// Returns the verb of a request that one line describes. `prefix` is the word before its text.
fn verb(kind: Kind, prefix: &str, store: &Store) -> Option<String> {
    // Only in etcd is every read a `range`.
    if store.name == ETCD {
        return None;
    }
    if !prefix.is_empty() {
        return Some(shortened(prefix));
    }
    (kind == Kind::Read).then(|| "read".to_owned())
}

impl Request {
    /// Parses a request that one line describes in full.
    pub(crate) fn from_single_line(
        kind: Kind,
        entry: &Entry<'_>,
        values: &Values<'_>,
    ) -> Option<Request> {
        let store = entry.store;
        let took_ns = parse_duration(values.get(Field::Took)?)?;
        let prefix = values.get(Field::Prefix).unwrap_or_default();
        let is_read = store.read_prefixes.iter().any(|read| prefix.starts_with(read));
        let kind = if is_read { Kind::Read } else { kind };
        let response = values.get(Field::Response).unwrap_or_default();
        let error = values.get(Field::Error).or_else(|| response.strip_prefix("error:"));
        // An HTTP status is an error if it is 500 or above.
        // Go prints the absence of an error as `<nil>`.
        let error = error.filter(|text| !text.contains("<nil>"));
        let error = error.filter(|status| status.parse().map_or(true, |code: u32| code >= 500));
        Some(Request {
            kind,
            operation: None,
            verb: verb(kind, prefix, store),
            start_ns: entry.at_ns.saturating_sub(took_ns),
            end_ns: entry.at_ns,
            lines: vec![entry.line],
            request: values.get(Field::Request).map(|text| match values.get(Field::Client) {
                Some(client) => format!("{}{FROM_CLIENT}{client}", shortened(text)),
                None => shortened(text),
            }),
            error: error.map(shortened),
            numbers: numbers_in(&store.numbers, response),
            steps: None,
            applied: None,
            line_kinds: LineKind::Warning as u8,
            logs_steps: false,
            resolution_ns: entry.resolution_ns,
        })
    }

    /// Parses the RPC handler's statistics: the duration and the response size.
    pub(crate) fn from_rpc_stats(entry: &Entry<'_>, values: &Values<'_>) -> Option<Request> {
        let store = entry.store;
        let took_ns = parse_duration(values.get(Field::Took)?)?;
        let name = values.get(Field::Operation)?;
        let known = store.operations.iter().find(|known| known.text == name);
        let request = values.get(Field::Request).map(shortened);
        let bytes: i64 =
            values.get(Field::Response).and_then(|number| number.parse().ok()).unwrap_or(-1);

        // A duration omits the time in which the machine was suspended, and the logged start does not.
        let before_end_ns = entry.at_ns.saturating_sub(took_ns);
        let start_ns = values.get(Field::Start).and_then(moment_ns);
        let start_ns = start_ns
            .filter(|ns| ns.abs_diff(before_end_ns) <= CLOCK_JUMP_NS)
            .unwrap_or(before_end_ns);

        // Every response has a header, so an empty one is a failure. -1 means that it was not measured.
        let has_failed = bytes == 0;
        let bytes = u64::try_from(bytes).ok().filter(|bytes| *bytes > 0);

        // The count is that of the whole range, even if fewer keys were asked for.
        let is_partial = |text: &String| text.contains("limit:") || text.contains("count_only:");
        let keys = values.get(Field::Keys).and_then(|number| number.parse::<u64>().ok());
        let keys = keys.filter(|keys| *keys > 0 && !request.as_ref().is_some_and(is_partial));
        let numbers = [("response.bytes", bytes), ("engine.keys", keys)].into_iter();
        Some(Request {
            kind: known.map_or(Kind::Write, |known| known.kind),
            operation: name.rsplit('/').next().map(str::to_owned),
            verb: None,
            start_ns,
            end_ns: start_ns.saturating_add(took_ns),
            lines: vec![entry.line],
            request,
            error: has_failed.then(|| "no response".to_owned()),
            numbers: numbers
                .filter_map(|(key, value)| {
                    Some(raftlens_formats::internal::format::node_spans::number(key, value?))
                })
                .collect(),
            steps: None,
            applied: None,
            line_kinds: LineKind::RpcStats as u8,
            logs_steps: false,
            resolution_ns: entry.resolution_ns,
        })
    }

    /// Parses a request whose waits are logged as separate fields.
    pub(crate) fn from_waits(
        waits: Vec<(&'static SchemaStep, u64)>,
        entry: &Entry<'_>,
        values: &Values<'_>,
    ) -> Option<Request> {
        let sum_ns = waits.iter().map(|(_, ns)| *ns).fold(0, u64::saturating_add);
        // Early versions do not log the total duration.
        let stated_ns = values.get(Field::Took).and_then(parse_duration);
        let took_ns = stated_ns.or((!waits.is_empty()).then_some(sum_ns))?;
        let response = values.get(Field::Response).unwrap_or_default();
        Some(Request {
            kind: Kind::Read,
            operation: values.get(Field::Operation).map(str::to_owned),
            verb: None,
            start_ns: entry.at_ns.saturating_sub(took_ns.max(sum_ns)),
            end_ns: entry.at_ns,
            lines: vec![entry.line],
            request: values.get(Field::Request).map(shortened),
            error: None,
            numbers: numbers_in(&entry.store.numbers, response),
            steps: Some(waits),
            logs_steps: true,
            applied: None,
            line_kinds: LineKind::Steps as u8,
            resolution_ns: entry.resolution_ns,
        })
    }

    /// Returns whether the request is inherently expensive, and so no evidence about its node.
    pub(crate) fn is_expensive(&self, store: &Store) -> bool {
        let text = self.request.as_deref().unwrap_or_default();
        store.expensive_requests.iter().any(|work| text.contains(work))
    }

    /// Returns whether the request runs until it is cancelled, so that its duration is meaningless.
    pub(crate) fn is_long_running(&self, store: &Store) -> bool {
        let text = self.request.as_deref().unwrap_or_default();
        store.long_running_requests.iter().any(|word| text.contains(word))
    }

    /// Returns the node event that this request implies.
    pub(crate) fn implied_event(&self, store: &'static Store) -> Option<EventKind> {
        let text = self.request.as_deref().unwrap_or_default();
        let implied = store.implied_events.iter().find(|implied| text.contains(&implied.text))?;
        Some(EventKind::new(&implied.event))
    }

    /// Parses a request of which the line describes one step.
    pub(crate) fn from_step(
        step: StoreStep,
        entry: &Entry<'_>,
        values: &Values<'_>,
    ) -> Option<Request> {
        let took_ns = values.get(Field::Took).and_then(parse_duration)?;
        let known = entry.store.steps.iter().find(|known| known.name == step.as_str())?;
        Request::from_waits(vec![(known, took_ns)], entry, values)
    }

    /// Parses an operation with its steps.
    pub(crate) fn from_steps(entry: &Entry<'_>, values: &Values<'_>) -> Option<Request> {
        let store = entry.store;
        let took_ns = parse_duration(values.get(Field::Took)?)?;
        let operation = values.get(Field::Operation)?;
        let detail = values.get(Field::Detail).unwrap_or_default();
        let known = store.operations.iter().find(|known| known.text == operation);
        let is_read = detail.contains(&store.read_only_detail);
        let end_ns = values.get(Field::End).and_then(moment_ns).unwrap_or(entry.at_ns);
        // The start has the same resolution as the end, but the duration is always exact to the
        // nanosecond.
        let start_ns = end_ns.saturating_sub(took_ns);
        let mut steps = Cow::Borrowed(values.get(Field::Steps).unwrap_or_default());
        // A round is all that a pasted, indented record may have. The exports of indented requests
        // were released without their steps.
        if known.is_some_and(|known| known.kind == Kind::ReadRound) {
            steps = Cow::Owned(steps.replace(['\t', '\r', '\n'], " "));
        }
        let steps = json::texts(&steps).filter_map(|text| step_of(store, &text)).collect();
        Some(Request {
            kind: known.map_or(if is_read { Kind::Read } else { Kind::Write }, |known| known.kind),
            operation: Some(operation.to_owned()),
            verb: None,
            start_ns,
            end_ns,
            lines: vec![entry.line],
            request: (!detail.is_empty()).then(|| shortened(detail)),
            error: None,
            numbers: numbers_in(&store.numbers, detail),
            steps: Some(steps),
            applied: None,
            line_kinds: LineKind::Steps as u8,
            logs_steps: false,
            resolution_ns: entry.resolution_ns,
        })
    }

    /// Returns whether `other` describes the same request. One line may have the steps, another the
    /// response, and for a write a third only the apply time.
    pub(crate) fn is_same(&self, other: &Request) -> bool {
        if self.line_kinds & other.line_kinds != 0 {
            return false;
        }
        let about =
            SAME_NS.max(self.resolution_ns.max(other.resolution_ns).saturating_add(SAME_NS));
        match (self.kind, other.kind) {
            (Kind::Write, Kind::Apply) => self.has_applied(other, about),
            (Kind::Apply, Kind::Write) => other.has_applied(self, about),
            (one, two) if one == two => self.is_same_call(other, about),
            _ => false,
        }
    }

    /// Returns whether the line of an enclosing `outer` has the end and the duration of this request.
    pub(crate) fn is_timed_by(&self, outer: &Request) -> bool {
        self.kind != outer.kind
            && self.end_ns.abs_diff(outer.end_ns) <= SAME_NS
            && self.took_ns().abs_diff(outer.took_ns()) <= SAME_NS
    }

    /// Returns whether two lines of one kind of request agree, within `about` nanoseconds.
    fn is_same_call(&self, other: &Request, about: u64) -> bool {
        let is_same_key = self.key().zip(other.key()).map(|(one, two)| one == two);
        if is_same_key == Some(false) {
            return false;
        }

        // Each line measures until it is written, which on a stalled member is long after the previous one.
        let start_gap_ns = self.start_ns.abs_diff(other.start_ns);
        let end_gap_ns = self.end_ns.abs_diff(other.end_ns);
        let is_as_long = self.took_ns().abs_diff(other.took_ns()) <= SAME_NS;
        if is_same_key == Some(true) && (start_gap_ns <= about || other.is_late_trace_of(self)) {
            return true;
        }

        let has_rpc_stats = (self.line_kinds | other.line_kinds) & LineKind::RpcStats as u8 != 0;
        is_as_long && end_gap_ns <= about
            || has_rpc_stats
                && start_gap_ns <= about
                && end_gap_ns <= about.saturating_add(RPC_OVERHEAD_NS)
    }

    /// Returns whether this trace was written long after the `warning` of the same read. A stall also
    /// delays the warning, which then seems to start late, but its duration still covers the steps.
    fn is_late_trace_of(&self, warning: &Request) -> bool {
        let Some(steps) = &self.steps else { return false };
        let steps_ns = steps.iter().map(|(_, ns)| *ns).fold(0, u64::saturating_add);

        warning.line_kinds == LineKind::Warning as u8
            && (self.start_ns..self.end_ns).contains(&warning.end_ns)
            && (steps_ns..self.took_ns()).contains(&warning.took_ns())
    }

    /// Returns whether it is a read of etcd whose trace has not been read yet.
    pub(crate) fn lacks_steps(&self) -> bool {
        self.kind == Kind::Read && self.steps.is_none() && self.key().is_some()
    }

    fn took_ns(&self) -> u64 {
        self.end_ns.saturating_sub(self.start_ns)
    }

    /// Returns the first key of an etcd range request, unless its lines would escape it differently.
    fn key(&self) -> Option<&str> {
        let text = self.request.as_deref().filter(|text| !text.contains(" value_size:"))?;
        let between = |start, end| Some(text.strip_prefix(start)?.split_once(end)?.0);
        // Protobuf's text format omits an empty key, which the health check reads.
        let empty = || text.starts_with("limit:").then_some("");
        let key =
            between("key:\"", "\"").or_else(|| between("{range_begin:", "; ")).or_else(empty)?;
        key.bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"/-_.".contains(&byte))
            .then_some(key)
    }

    /// Returns whether `other` can be the apply phase of this write.
    fn has_applied(&self, other: &Request, about: u64) -> bool {
        let is_inside = other.start_ns.saturating_add(about) >= self.start_ns
            && other.end_ns <= self.end_ns.saturating_add(about);
        is_inside
            && self.end_ns.saturating_sub(other.end_ns) <= about.saturating_add(RPC_OVERHEAD_NS)
    }

    /// Merges another line's data into this request.
    pub(crate) fn merge(&mut self, mut other: Request) {
        if (self.kind, other.kind) == (Kind::Apply, Kind::Write) {
            std::mem::swap(self, &mut other);
        }
        if other.kind == Kind::Apply && self.kind == Kind::Write {
            self.applied = Some((other.start_ns, other.end_ns));
        } else if other.line_kinds > self.line_kinds {
            // Trace times are exact; those logged afterwards are not.
            (self.start_ns, self.end_ns) = (other.start_ns, other.end_ns);
        }
        self.applied = self.applied.or(other.applied);
        self.line_kinds |= other.line_kinds;
        self.steps = self.steps.take().or(other.steps);
        self.operation = self.operation.take().or(other.operation);
        self.error = self.error.take().or(other.error);
        self.request = self.request.take().or(other.request);
        self.lines.extend(other.lines);
        for number in other.numbers {
            if !self.numbers.iter().any(|attribute| attribute.key == number.key) {
                self.numbers.push(number);
            }
        }
    }

    /// Returns whether `part` is a single step of this request that was logged by itself.
    pub(crate) fn includes(&self, part: &Request) -> bool {
        let Some([(step, ns)]) = part.steps.as_deref() else { return false };
        self.steps
            .iter()
            .flatten()
            .any(|(own, own_ns)| own.name == step.name && own.text != step.text && own_ns == ns)
    }

    /// Converts this request to a ReadIndex round.
    pub(crate) fn into_round(self) -> Round {
        Round {
            start_ns: self.start_ns,
            end_ns: self.end_ns,
            line: self.lines.first().copied().unwrap_or(0),
            steps: self.steps.unwrap_or_default(),
            numbers: self.numbers,
        }
    }
}

/// Truncates `text` to the length that is kept.
pub(crate) fn shortened(text: &str) -> String {
    byte_prefix(text, TEXT_BYTES_MAX).trim().to_owned()
}

fn numbers_in(numbers: &'static [Number], text: &str) -> Vec<Attribute> {
    let number = |number: &'static Number| {
        // `size:` must not match `req_size:`.
        let is_word = |at: &usize| {
            let before = text.get(..*at).and_then(|before| before.bytes().next_back());
            !before.is_some_and(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        };
        let mut places = text.match_indices(&*number.before).map(|(at, _)| at);
        let rest = text.get(places.find(is_word)? + number.before.len()..)?;
        let digits = rest.find(|character: char| !character.is_ascii_digit()).unwrap_or(rest.len());
        let value = rest.get(..digits)?.parse().ok()?;
        Some(raftlens_formats::internal::format::node_spans::number(&number.attribute, value))
    };
    numbers.iter().filter_map(number).collect()
}

/// A step such as `trace[7] 'read index received'  (duration: 769.9ms)`.
fn step_of(store: &'static Store, text: &str) -> Option<(&'static SchemaStep, u64)> {
    let (_, words) = text.split_once('\'')?;
    let step = store.steps.iter().find(|known| words.starts_with(&known.text))?;
    let (_, took) = text.rsplit_once("(duration: ")?;
    Some((step, parse_duration(took.trim_end().strip_suffix(')')?)?))
}
