//! Finds the message, the time and the labels among the fields of a JSON object or a table row.

use raftlens_formats::internal::format::{LogTime, parse_time_field};

use super::Context;
use super::labels::{Labels, Name};
use super::prefix::begins_payload;

/// The names of the field that holds the line, the most literal copy first.
const MESSAGES: [&str; 20] = [
    "raw",
    "original",
    "log",
    "line",
    "textpayload",
    "message",
    "body",
    "logmessage",
    "logentry",
    "logline",
    "rawstring",
    "msg",
    "text",
    "content",
    "entry",
    "event",
    "jsonpayload",
    "payload",
    "record",
    "data",
];
/// The names of the field with the time at which the line was written.
const TIMES: [&str; 12] = [
    "ts",
    "time",
    "timestamp",
    "date",
    "datetime",
    "timeunixnano",
    "tsns",
    "eventtime",
    "realtimetimestamp",
    "timegenerated",
    "messagetime",
    "eventtimestamp",
];
/// The names of fields that hold several labels.
const LABEL_SETS: [&str; 7] =
    ["labels", "stream", "tags", "ddtags", "fields", "kubernetes", "resource"];
/// A text that is not longer than this, in bytes, may be only a timestamp.
const MAX_TIME_BYTES: usize = 40;

/// How well a field fits as the message; less is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fit {
    /// It has this of the usual names, and begins like a record.
    NameAndShape(usize),
    /// It has this of the usual names, as does the status message of a response.
    Name(usize),
    /// It begins like a record. The longest text is best.
    Shape(std::cmp::Reverse<usize>),
}

/// Rates a field as the message. JSON escapes in `text` do not matter.
pub(super) fn fit(key: &str, text: &str) -> Option<Fit> {
    match position(&MESSAGES, key) {
        Some(rank) if begins_payload(text) => Some(Fit::NameAndShape(rank)),
        Some(rank) => Some(Fit::Name(rank)),
        None if looks_like_line(text) && position(&LABEL_SETS, key).is_none() => {
            Some(Fit::Shape(std::cmp::Reverse(text.len())))
        }
        None => None,
    }
}

/// Returns whether a text is a record, and not only a time.
pub(super) fn looks_like_line(text: &str) -> bool {
    text.len() > MAX_TIME_BYTES && begins_payload(text)
}

/// Returns whether `key` is a usual name of the message.
pub(super) fn is_message(key: &str) -> bool {
    position(&MESSAGES, key).is_some()
}

/// Returns whether `key` is a usual name of the time.
pub(super) fn is_time(key: &str) -> bool {
    position(&TIMES, key).is_some()
}

/// Returns the JSON record whose fields a search has put into the columns of a row, if it has.
pub(super) fn parsed_record(cells: &[(&str, &str)], message: usize) -> Option<String> {
    let (caller, _) =
        cells.iter().find(|(key, text)| key.ends_with("caller") && !text.is_empty())?;
    let (parent, (_, message)) = (caller.strip_suffix("caller")?, cells.get(message)?);
    if begins_payload(message) {
        return None;
    }

    let own = cells.iter().filter_map(|(key, text)| Some((key.strip_prefix(parent)?, *text)));
    let filled = own.filter(|(_, text)| !text.is_empty()).chain([("msg", *message)]);
    let record: serde_json::Map<_, _> =
        filled.map(|(key, text)| (key.to_owned(), text.into())).collect();
    Some(serde_json::Value::from(record).to_string())
}

/// Looks up the last part of a key such as `_source.message`.
fn position(names: &[&str], key: &str) -> Option<usize> {
    let name = Name::new("", key.rsplit('.').next().unwrap_or(key));
    names.iter().position(|known| known.as_bytes() == name.as_bytes())
}

/// The labels and the time of one object or row.
pub(super) struct Metadata {
    pub(super) labels: Labels,
    time: Option<LogTime>,
    /// The year of a time that has none.
    year: u64,
}

impl Metadata {
    pub(super) fn new(year: u64) -> Metadata {
        Metadata { labels: Labels::default(), time: None, year }
    }

    /// Takes a field that is not the message. `parent` is the key of the nested object that has it.
    pub(super) fn add(&mut self, parent: &str, key: &str, value: &str) {
        let may_be_time = value.starts_with(|first: char| first.is_ascii_digit());
        if may_be_time && parent.is_empty() && (key.is_empty() || is_time(key)) {
            return self.add_time(value);
        }

        let is_set = value.starts_with('{')
            || value.contains(['=', ':']) && position(&LABEL_SETS, key).is_some();
        if is_set { self.labels.add_pairs(value) } else { self.labels.add(parent, key, value) }
    }

    /// Keeps the most precise time.
    fn add_time(&mut self, value: &str) {
        let times = self.time.into_iter().chain(parse_time_field(value, self.year));
        self.time = times.min_by_key(|time| time.resolution_ns);
    }

    /// Returns the context of what the object or row holds.
    pub(super) fn within(self, outer: &Context) -> Context {
        let mut context = outer.clone();
        context.labels.override_with(self.labels);
        context.time = self.time.or(context.time);
        context
    }
}

/// Returns the index of the message among the cells of a row, each after the name of its column, and
/// the context that the other cells give it.
pub(super) fn read_row(
    cells: &[(&str, &str)],
    outer: &Context,
    year: u64,
) -> Option<(usize, Context)> {
    let rated = cells.iter().enumerate();
    let (_, message) = rated.filter_map(|(at, (key, text))| Some((fit(key, text)?, at))).min()?;

    let mut metadata = Metadata::new(year);
    for (_, (key, text)) in cells.iter().enumerate().filter(|(at, _)| *at != message) {
        metadata.add("", key, text);
    }
    Some((message, metadata.within(outer)))
}
