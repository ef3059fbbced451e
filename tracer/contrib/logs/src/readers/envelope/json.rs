//! Finds the log lines in a JSON value of any schema: a search response, or a record of a log shipper.
//!
//! An object is a program's own record, an envelope with a message field, or a container that is
//! searched further. The objects around a line give it their labels and their time.

use std::borrow::Cow;

use super::Context;
use super::document::{DocumentKind, Value};
use super::fields::{self, Fit, Metadata};
use super::labels::MAX_BYTES;
use crate::readers::syntax::json::JsonFields;
use crate::readers::syntax::line;

/// Maximum depth of the objects in which labels are looked for: `kubernetes.pod.name` has two.
const LABEL_DEPTH: usize = 3;
/// Docker splits a line into parts of this many bytes.
const DOCKER_PART_BYTES: usize = 16 << 10;

/// A text in a JSON value.
pub(super) struct Found<'a> {
    /// Its offset in the value's text, in bytes.
    pub(super) offset: usize,
    pub(super) text: Cow<'a, str>,
    pub(super) context: Context,
    pub(super) content: Content,
}

/// What was found.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    /// An object as the program wrote it.
    Record,
    /// One or more lines, which may have further envelopes.
    Lines,
    /// The start of a line.
    Part,
}

/// A search of JSON values.
pub(super) struct Search<'a> {
    pub(super) found: Vec<Found<'a>>,
    /// Whether it has passed over a Kubernetes resource.
    pub(super) has_resource: bool,
    /// The year of a time that has none.
    year: u64,
}

impl<'a> Search<'a> {
    pub(super) fn new(year: u64) -> Search<'a> {
        Search { found: Vec::new(), has_resource: false, year }
    }

    /// Searches a value. `columns` has the names of the cells, if it is a row of a table.
    pub(super) fn value(&mut self, value: Value<'a>, outer: &Context, columns: &[String]) {
        match value.kind() {
            DocumentKind::Object if is_api_object(value) => self.has_resource = true,
            DocumentKind::Object if is_record(value) => self.record(value, outer),
            DocumentKind::Object => self.object(value, outer),
            DocumentKind::Array if is_pair_list(value) => self.object(value, outer),
            DocumentKind::Array => self.array(value, outer, columns),
            DocumentKind::String if fields::looks_like_line(value.raw()) => {
                self.lines(value, outer.clone())
            }
            DocumentKind::String | DocumentKind::Literal => {}
        }
    }

    /// Takes a program's own record, to which a log shipper may have added labels.
    fn record(&mut self, record: Value<'a>, outer: &Context) {
        if record.raw().is_empty() {
            return;
        }

        let mut metadata = Metadata::new(self.year);
        if outer.labels.name().is_empty() {
            for field in record.children().filter(|field| is_added_label(*field)) {
                describe(&mut metadata, "", field.key(), field, LABEL_DEPTH);
            }
        }
        // A shipper that adds labels may also have renamed the time.
        if !metadata.labels.name().is_empty() {
            let times = record.children().filter(|field| fields::is_time(field.key()));
            times.for_each(|time| metadata.add("", time.key(), time.raw()));
        }

        let (text, context) = (record.compact(), metadata.within(outer));
        self.found.push(Found { offset: record.offset(), text, context, content: Content::Record });
    }

    fn object(&mut self, object: Value<'a>, outer: &Context) {
        let strings = named(object).filter(|(_, value)| value.kind() == DocumentKind::String);
        let rated = strings.filter_map(|(key, text)| Some((fields::fit(key, text.raw())?, text)));
        let message = rated.min_by_key(|(fit, _)| *fit);

        let mut metadata = Metadata::new(self.year);
        for (key, value) in named(object) {
            let is_message = message.is_some_and(|(_, text)| text.offset() == value.offset());
            if !is_message && !is_record(value) {
                describe(&mut metadata, "", key, value, LABEL_DEPTH);
            }
        }

        // A report of etcd-diagnosis has the metrics of each member beside its address.
        let endpoint = named(object).find(|(key, _)| *key == "endpoint");
        if let Some((_, url)) = endpoint
            && named(object).any(|(key, _)| key == "metrics")
        {
            metadata.add("", "instance", url.raw().rsplit("://").next().unwrap_or_default());
        }
        let context = metadata.within(outer);

        // A message that is no record may be the status of a response, beside its results.
        let before = self.found.len();
        if message.is_none_or(|(fit, _)| !matches!(fit, Fit::NameAndShape(_))) {
            self.members(object, &context, message.is_some());
        }
        let Some((_, message)) = message else { return };
        match &mut self.found[before..] {
            [] => self.lines(message, context),
            // A shipper that parses a record may move its message into the envelope.
            [Found { text, content: Content::Record, .. }] if !has_message(text) => {
                *text = format!("{{\"msg\":\"{}\",{}", message.raw(), &text[1..]).into();
            }
            _ => {}
        }
    }

    /// Searches the fields of an object that is no envelope itself, or only those with results.
    fn members(&mut self, object: Value<'a>, context: &Context, is_selective: bool) {
        let columns = object.children().find_map(|field| column_names(field.key(), field));
        let before = self.found.len();
        for (key, value) in named(object) {
            // Elasticsearch repeats the message of a hit.
            let is_copy = self.found.len() > before && matches!(key, "highlight" | "fields");
            let is_wanted = !is_selective || has_results(value, LABEL_DEPTH) || is_record(value);
            if !is_copy && is_wanted && value.kind() != DocumentKind::String {
                self.value(value, context, columns.as_deref().unwrap_or_default());
            }
        }
    }

    fn array(&mut self, array: Value<'a>, outer: &Context, columns: &[String]) {
        let Some(first) = array.children().next() else { return };
        if matches!(first.kind(), DocumentKind::Object | DocumentKind::Array) {
            return array.children().for_each(|item| self.value(item, outer, columns));
        }

        // A list of lines, of which only some begin a record.
        let is_line = |item: Value<'_>| fields::looks_like_line(item.raw());
        let is_string = |item: Value<'_>| item.kind() == DocumentKind::String;
        if columns.is_empty() && is_line(first) && array.children().all(is_string) {
            return array.children().for_each(|line| self.lines(line, outer.clone()));
        }

        self.row(array, outer, columns);
    }

    /// Searches a row of a table or, without column names, a time and a line as Loki lists them.
    fn row(&mut self, row: Value<'a>, outer: &Context, columns: &[String]) {
        /// A Unix time has at least this many digits.
        const TIME_DIGITS: usize = 10;

        let items: Vec<Value<'a>> = row.children().collect();
        let first = items.first().map_or("", |first| first.raw());
        let is_timed = first.bytes().take_while(u8::is_ascii_digit).count() >= TIME_DIGITS;
        let name = |at: usize| match columns.get(at) {
            Some(name) => name,
            None if is_timed && at == 1 => "line",
            None => "",
        };
        let cells: Vec<_> =
            items.iter().enumerate().map(|(at, item)| (name(at), item.raw())).collect();

        let Some((message, context)) = fields::read_row(&cells, outer, self.year) else { return };
        match items[message].kind() {
            DocumentKind::String => self.lines(items[message], context),
            _ => self.value(items[message], &context, &[]),
        }
    }

    pub(super) fn lines(&mut self, string: Value<'a>, context: Context) {
        let text = string.unescaped();
        let is_part =
            string.key() == "log" && text.len() == DOCKER_PART_BYTES && !text.ends_with('\n');
        let content = if is_part { Content::Part } else { Content::Lines };
        self.found.push(Found { offset: string.offset(), text, context, content });
    }
}

/// Adds a field of an envelope to its metadata, with the fields of nested objects down to `depth`.
pub(super) fn describe(
    metadata: &mut Metadata,
    parent: &str,
    key: &str,
    value: Value<'_>,
    depth: usize,
) {
    let is_container = matches!(value.kind(), DocumentKind::Object | DocumentKind::Array);
    if !is_container {
        return metadata.add(parent, key, value.raw());
    }
    // A pod's own labels and annotations describe its workload.
    if depth == 0 || parent.contains("kubernetes") && matches!(key, "labels" | "annotations") {
        return;
    }

    if value.kind() == DocumentKind::Object || is_pair_list(value) {
        return named(value)
            .for_each(|(name, field)| describe(metadata, key, name, field, depth - 1));
    }
    // Tags, or the single value that Elasticsearch puts into an array.
    for item in value.children().take_while(|item| item.kind() == DocumentKind::String) {
        metadata.add(parent, key, item.raw());
    }
}

/// Iterates over the fields of an object, or of a list of `{"key": …, "value": …}`.
fn named<'a>(value: Value<'a>) -> impl Iterator<Item = (&'a str, Value<'a>)> {
    let is_object = value.kind() == DocumentKind::Object;
    let fields = value.children().filter_map(move |child| match is_object {
        true => Some((child.key(), child)),
        false => pair(child),
    });

    // OTLP wraps each value in an object that names its type.
    let is_typed = |inner: &Value<'_>| inner.key() == "stringValue";
    fields.map(move |(key, value)| (key, value.children().next().filter(is_typed).unwrap_or(value)))
}

fn pair<'a>(item: Value<'a>) -> Option<(&'a str, Value<'a>)> {
    let is_pair = item.kind() == DocumentKind::Object && item.children().nth(2).is_none();
    let value = item.get("value").filter(|_| is_pair)?;
    let key = item.children().find(|field| matches!(field.key(), "key" | "field" | "name"))?;
    Some((key.raw(), value))
}

fn is_pair_list(value: Value<'_>) -> bool {
    value.kind() == DocumentKind::Array && value.children().next().and_then(pair).is_some()
}

fn has_message(record: &str) -> bool {
    JsonFields::new(record).any(|(key, _)| line::is_message(&key))
}

/// Returns whether a value has a list of objects or rows, down to `depth`.
fn has_results(value: Value<'_>, depth: usize) -> bool {
    let is_container =
        |item: Value<'_>| matches!(item.kind(), DocumentKind::Object | DocumentKind::Array);
    match value.kind() {
        DocumentKind::Array => {
            value.children().next().is_some_and(is_container) && !is_pair_list(value)
        }
        _ => depth > 0 && value.children().any(|field| has_results(field, depth - 1)),
    }
}

/// Returns the names in a field that lists the columns of a table.
pub(super) fn column_names(key: &str, field: Value<'_>) -> Option<Vec<String>> {
    if field.kind() != DocumentKind::Array || !matches!(key, "columns" | "fields" | "meta") {
        return None;
    }
    let name = |column: Value<'_>| column.get("name").unwrap_or(column).raw().to_owned();
    let names: Vec<String> = field.children().map(name).collect();
    names.iter().all(|name| name.len() <= MAX_BYTES).then_some(names)
}

/// Returns whether an object is a record of zap, klog, hclog, `tracing`, an audit log or OTLP.
pub(super) fn is_record(object: Value<'_>) -> bool {
    if object.kind() != DocumentKind::Object {
        return false;
    }

    let (mut has_level, mut has_target, mut message) = (false, false, None);
    for field in object.children() {
        match field.key() {
            "caller" | "auditID" | "@level" | "resourceSpans" | "resource_spans" => return true,
            "level" | "ts" => has_level = true,
            "target" => has_target = true,
            "msg" => message = Some(field),
            _ => {}
        }
    }
    // A supervisor logs the records of its child process as its own messages.
    let is_own = |message: Value<'_>| !fields::looks_like_line(message.raw());
    has_level && (has_target || message.is_some_and(is_own))
}

/// Returns whether a field of a program's own record names its source. Programs also use `host` and
/// `node` for the subject of a message, and klog does so with a `pod` that is an object.
fn is_added_label(field: Value<'_>) -> bool {
    const PREFIXES: [&str; 7] =
        ["kubernetes", "k8s", "pod_name", "container", "hostname", "host.", "_HOSTNAME"];

    match field.key() {
        "pod" => field.kind() == DocumentKind::String && !field.raw().contains('/'),
        "host" => field.kind() == DocumentKind::Object,
        key => PREFIXES.iter().any(|prefix| key.starts_with(prefix)),
    }
}

/// Returns whether an object is a Kubernetes resource. Events and pods quote the logs of others.
fn is_api_object(object: Value<'_>) -> bool {
    // The items of a list have no version.
    let has = |key| object.get(key).is_some();
    object.get("apiVersion").is_some_and(is_resource_version)
        || has("spec") && has("metadata")
        || has("lastTimestamp") && has("reason")
}

/// Returns whether the value of `apiVersion` is that of a resource, and not of an audit log.
pub(super) fn is_resource_version(version: Value<'_>) -> bool {
    !version.raw().starts_with("audit.k8s.io")
}
