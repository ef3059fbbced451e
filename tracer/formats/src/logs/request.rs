//! A request as its lines tell it, and the rounds that found read indexes for reads.

use super::node::Event;
use super::table::{Field, Kind, Number, Step, Store};
use super::template::Values;
use super::time::parse_duration;
use super::{fields, moment_of};
use raftlens_model::{Attribute, Happening, StoreStep};

/// Two lines tell of one request if they agree so well on how long it took and when it ended.
const SAME_NS: u64 = 5_000_000;
/// So much longer may what stands at the door have seen a request: until the answer had left.
const DOOR_NS: u64 = 50_000_000;
/// Whoever got no answer for so long got none: etcd gives up then.
const GIVEN_UP_NS: u64 = 7_000_000_000;
/// So much of what was asked for is kept.
const TEXT_BYTES_MAX: usize = 400;

/// Which line tells a request: each may come once. The later ones know its times better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Teller {
    /// It took too long.
    Warning = 1,
    /// What was seen at the door.
    Door = 2,
    /// Its steps.
    Steps = 4,
}

/// A request.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) kind: Kind,
    /// What the store calls it, if a line said so.
    pub(super) operation: Option<String>,
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
    /// The lines that tell it.
    pub(super) lines: Vec<u64>,
    /// What was asked for.
    pub(super) request: Option<String>,
    pub(super) error: Option<String>,
    /// Numbers that were found in what was said of it.
    pub(super) numbers: Vec<Attribute>,
    /// Its steps with their nanoseconds, if they were told.
    pub(super) steps: Option<Vec<(&'static Step, u64)>>,
    /// When a write was applied on this node, if that took long.
    pub(super) applied: Option<(u64, u64)>,
    /// The lines that have told of it, as a set of [`Teller`]s.
    tellers: u8,
    /// The log tells each of its steps in its own words.
    pub(super) tells_steps: bool,
    /// How exactly its end is known.
    exact_to_ns: u64,
}

/// A round that found the index which reads had to see.
#[derive(Clone, Debug)]
pub(super) struct Round {
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
    pub(super) line: u64,
    pub(super) steps: Vec<(&'static Step, u64)>,
    pub(super) numbers: Vec<Attribute>,
}

impl Request {
    /// A request that a line tells as a whole.
    pub(super) fn of_whole(kind: Kind, event: &Event, values: &Values<'_>) -> Option<Request> {
        let store = event.store;
        let took_ns = parse_duration(values.get(Field::Took)?)?;
        let is_read = values.get(Field::Prefix).is_some_and(|it| it.starts_with(store.read_prefix));
        let response = values.get(Field::Response).unwrap_or_default();
        let error = values.get(Field::Error).or_else(|| response.strip_prefix("error:"));
        // An answer of HTTP has a number, which is an error from 500 on.
        let error = error.filter(|it| it.parse().map_or(true, |code: u32| code >= 500));
        Some(Request {
            kind: if is_read { Kind::Read } else { kind },
            operation: None,
            start_ns: event.at_ns.saturating_sub(took_ns),
            end_ns: event.at_ns,
            lines: vec![event.line],
            request: values.get(Field::Request).map(shortened),
            error: error.map(shortened),
            numbers: numbers_in(store.numbers, response),
            steps: None,
            applied: None,
            tellers: Teller::Warning as u8,
            tells_steps: false,
            exact_to_ns: event.exact_to_ns,
        })
    }

    /// A request as it was seen at the door: how long it took, and how large the answer was.
    pub(super) fn of_door(event: &Event, values: &Values<'_>) -> Option<Request> {
        let store = event.store;
        let took_ns = parse_duration(values.get(Field::Took)?)?;
        let name = values.get(Field::Operation)?;
        let known = store.operations.iter().find(|it| it.text == name);
        let request = values.get(Field::Request).map(shortened);
        let bytes: i64 = values.get(Field::Response).and_then(|it| it.parse().ok()).unwrap_or(-1);
        let end_ns = event.at_ns;
        let start_ns = moment_of(values, Field::Start).unwrap_or(end_ns.saturating_sub(took_ns));
        // Every answer has a head.
        let has_failed = bytes == 0 || took_ns >= GIVEN_UP_NS;
        let bytes = u64::try_from(bytes).ok().filter(|bytes| *bytes > 0);
        Some(Request {
            kind: known.map_or(Kind::Write, |it| it.kind),
            operation: name.rsplit('/').next().map(str::to_owned),
            start_ns,
            end_ns: start_ns.saturating_add(took_ns),
            lines: vec![event.line],
            request,
            error: has_failed.then(|| "no answer".to_owned()),
            numbers: bytes
                .map(|it| super::attributes::number("response.bytes", it))
                .into_iter()
                .collect(),
            steps: None,
            applied: None,
            tellers: Teller::Door as u8,
            tells_steps: false,
            exact_to_ns: event.exact_to_ns,
        })
    }

    /// A request with its waits, which a line tells in fields of their own.
    pub(super) fn of_waits(
        kind: Kind,
        waits: Vec<(&'static Step, u64)>,
        event: &Event,
        values: &Values<'_>,
    ) -> Option<Request> {
        let sum_ns = waits.iter().map(|(_, ns)| *ns).fold(0, u64::saturating_add);
        // The first versions do not say how long it took together.
        let stated_ns = values.get(Field::Took).and_then(parse_duration);
        let took_ns = stated_ns.or((!waits.is_empty()).then_some(sum_ns))?;
        let told = values.get(Field::Response).unwrap_or_default();
        Some(Request {
            kind,
            operation: values.get(Field::Operation).map(str::to_owned),
            start_ns: event.at_ns.saturating_sub(took_ns.max(sum_ns)),
            end_ns: event.at_ns,
            lines: vec![event.line],
            request: values.get(Field::Request).map(shortened),
            error: None,
            numbers: numbers_in(event.store.numbers, told),
            steps: Some(waits),
            tells_steps: true,
            applied: None,
            tellers: Teller::Steps as u8,
            exact_to_ns: event.exact_to_ns,
        })
    }

    /// Whether it takes long by itself, and says nothing of its node.
    pub(super) fn is_heavy(&self, store: &Store) -> bool {
        let text = self.request.as_deref().unwrap_or_default();
        store.heavy.iter().any(|work| text.contains(work))
    }

    /// Whether it ends only when somebody wants that, and says nothing by how long it takes.
    pub(super) fn is_endless(&self, store: &Store) -> bool {
        let text = self.request.as_deref().unwrap_or_default();
        store.endless.iter().any(|word| text.contains(word))
    }

    /// What happened to the node by this request.
    pub(super) fn tells(&self, store: &Store) -> Option<Happening> {
        let text = self.request.as_deref().unwrap_or_default();
        store.telling.iter().find(|(work, _)| text.contains(work)).map(|(_, what)| *what)
    }

    /// A request of which a line tells one step.
    pub(super) fn of_step(
        kind: Kind,
        step: StoreStep,
        event: &Event,
        values: &Values<'_>,
    ) -> Option<Request> {
        let took_ns = values.get(Field::Took).and_then(parse_duration)?;
        let known = event.store.steps.iter().find(|it| it.name == step.as_str())?;
        Request::of_waits(kind, vec![(known, took_ns)], event, values)
    }

    /// An operation whose steps a line tells.
    pub(super) fn of_steps(event: &Event, values: &Values<'_>) -> Option<Request> {
        let store = event.store;
        let took_ns = parse_duration(values.get(Field::Took)?)?;
        let operation = values.get(Field::Operation)?;
        let detail = values.get(Field::Detail).unwrap_or_default();
        let known = store.operations.iter().find(|it| it.text == operation);
        let is_read = detail.contains(store.read_only);
        let end_ns = moment_of(values, Field::End).unwrap_or(event.at_ns);
        // The start is written as exactly as the end, the duration always to the nanosecond.
        let start_ns = end_ns.saturating_sub(took_ns);
        let steps = fields::texts(values.get(Field::Steps).unwrap_or_default());
        let steps = steps.filter_map(|text| step_of(store, &text)).collect();
        Some(Request {
            kind: known.map_or(if is_read { Kind::Read } else { Kind::Write }, |it| it.kind),
            operation: Some(operation.to_owned()),
            start_ns,
            end_ns,
            lines: vec![event.line],
            request: (!detail.is_empty()).then(|| shortened(detail)),
            error: None,
            numbers: numbers_in(store.numbers, detail),
            steps: Some(steps),
            applied: None,
            tellers: Teller::Steps as u8,
            tells_steps: false,
            exact_to_ns: event.exact_to_ns,
        })
    }

    /// Whether `other` is another line's word for this request: one has the steps, another one what came
    /// back, and for a write one may say only how long applying it took.
    pub(super) fn is_same(&self, other: &Request) -> bool {
        if self.tellers & other.tellers != 0 {
            return false;
        }
        let about = SAME_NS.max(self.exact_to_ns.max(other.exact_to_ns).saturating_add(SAME_NS));
        match (self.kind, other.kind) {
            (Kind::Write, Kind::Apply) => self.has_applied(other, about),
            (Kind::Apply, Kind::Write) => other.has_applied(self, about),
            (one, two) if one == two => {
                let took = |it: &Request| it.end_ns.saturating_sub(it.start_ns);
                let apart_ns = self.end_ns.abs_diff(other.end_ns);
                let is_door = (self.tellers | other.tellers) & Teller::Door as u8 != 0;
                let begins_with = self.start_ns.abs_diff(other.start_ns) <= about;
                took(self).abs_diff(took(other)) <= SAME_NS && apart_ns <= about
                    || is_door && begins_with && apart_ns <= about.saturating_add(DOOR_NS)
            }
            _ => false,
        }
    }

    /// Whether `other` can be the last part of this write.
    fn has_applied(&self, other: &Request, about: u64) -> bool {
        let is_inside = other.start_ns.saturating_add(about) >= self.start_ns
            && other.end_ns <= self.end_ns.saturating_add(about);
        is_inside && self.end_ns.saturating_sub(other.end_ns) <= about.saturating_add(DOOR_NS)
    }

    /// Adds what another line says of it.
    pub(super) fn merge(&mut self, mut other: Request) {
        if (self.kind, other.kind) == (Kind::Apply, Kind::Write) {
            std::mem::swap(self, &mut other);
        }
        if other.kind == Kind::Apply && self.kind == Kind::Write {
            self.applied = Some((other.start_ns, other.end_ns));
        } else if other.tellers > self.tellers {
            // What was traced is exact, what was logged afterwards is not.
            (self.start_ns, self.end_ns) = (other.start_ns, other.end_ns);
        }
        self.applied = self.applied.or(other.applied);
        self.tellers |= other.tellers;
        self.steps = self.steps.take().or(other.steps);
        self.operation = self.operation.take().or(other.operation);
        self.error = self.error.take().or(other.error);
        self.request = self.request.take().or(other.request);
        self.lines.extend(other.lines);
        for number in other.numbers {
            if !self.numbers.iter().any(|it| it.key == number.key) {
                self.numbers.push(number);
            }
        }
    }

    /// The round that this was.
    pub(super) fn into_round(self) -> Round {
        Round {
            start_ns: self.start_ns,
            end_ns: self.end_ns,
            line: self.lines.first().copied().unwrap_or(0),
            steps: self.steps.unwrap_or_default(),
            numbers: self.numbers,
        }
    }
}

/// The beginning of a text, as much as is worth keeping.
pub(super) fn shortened(text: &str) -> String {
    let mut end = text.len().min(TEXT_BYTES_MAX);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text.get(..end).unwrap_or_default().trim().to_owned()
}

fn numbers_in(numbers: &[Number], text: &str) -> Vec<Attribute> {
    let number = |number: &Number| {
        // `size:` is no `req_size:`.
        let is_word = |at: &usize| {
            let before = text.get(..*at).and_then(|before| before.bytes().next_back());
            !before.is_some_and(|it| it.is_ascii_alphanumeric() || it == b'_')
        };
        let mut places = text.match_indices(number.before).map(|(at, _)| at);
        let rest = text.get(places.find(is_word)? + number.before.len()..)?;
        let digits = rest.find(|it: char| !it.is_ascii_digit()).unwrap_or(rest.len());
        let value = rest.get(..digits)?.parse().ok()?;
        Some(super::attributes::number(number.attribute, value))
    };
    numbers.iter().filter_map(number).collect()
}

/// A step such as `trace[7] 'read index received'  (duration: 769.9ms)`.
fn step_of(store: &'static Store, text: &str) -> Option<(&'static Step, u64)> {
    let (_, words) = text.split_once('\'')?;
    let step = store.steps.iter().find(|it| words.starts_with(it.text))?;
    let (_, took) = text.rsplit_once("(duration: ")?;
    Some((step, parse_duration(took.trim_end().strip_suffix(')')?)?))
}
