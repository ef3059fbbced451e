//! Applies a rule to one record: looks up its fields and writes them under the common field names.

use std::borrow::Cow;
use std::ptr;

use raftlens_formats::internal::format::scalars::number;
use raftlens_formats::internal::format::{
    FIRST_NS, Record, Unit, counted, integer, key_matches, read_single, text_of, timestamp,
};
use raftlens_model::{Attribute, Value};

use super::rule::{ANY, Epoch, Field, Origin, PerField, RECORD_KEY, Rule, Source, normalize_path};

/// The field name of a start in nanoseconds since the start of the trace. No producer uses it, so
/// it cannot be mistaken for a date.
pub const TRACE_OFFSET: &str = "raftlensoffset";

const SECOND_NS: u64 = 1_000_000_000;

/// An object that encloses records.
pub struct Scope<'a> {
    pub entries: &'a [Attribute],
    /// The key under which it, or its array, is stored.
    pub key: &'a str,
    /// The index of the scope that encloses it.
    pub parent: Option<usize>,
}

/// A record with its context.
#[derive(Clone, Copy, Default)]
pub struct Object<'a> {
    pub entries: &'a [Attribute],
    /// Its own key, if the enclosing object stores records by name.
    pub key: Option<&'a str>,
    /// All scopes of the input, and the index of the one that encloses the record.
    pub scopes: &'a [Scope<'a>],
    pub scope: Option<usize>,
}

impl<'a> Lookup<'a> for Object<'a> {
    /// After `../`, the nearest enclosing object that has the path is used.
    fn get(&self, path: &str) -> Option<Cow<'a, Value>> {
        let in_scopes = || {
            let path = path.strip_prefix("../")?.trim_start_matches("../");
            let mut scopes = std::iter::successors(self.scope, |at| self.scopes[*at].parent);
            scopes.find_map(|at| in_object(self.scopes[at].entries, path))
        };
        let own_key = || Some(Value::Str(self.key.filter(|_| path == RECORD_KEY)?.into()));
        let found = in_object(self.entries, path).or_else(in_scopes);
        found.map(Cow::Borrowed).or_else(|| own_key().map(Cow::Owned))
    }
}

impl<'a> Lookup<'a> for Record<'a> {
    /// `path` is normalized. After an array index, `*` stands for any key.
    fn get(&self, path: &str) -> Option<Cow<'a, Value>> {
        let in_array = || {
            let is_index = |pair: &[u8]| pair[0] == b'.' && pair[1].is_ascii_digit();
            let (array, rest) = path.split_at(path.as_bytes().windows(2).position(is_index)?);
            rest[1..].split('.').try_fold(self.peek(array)?, |value, key| match value {
                Value::Array(values) => values.get(key.parse::<usize>().ok()?),
                Value::Map(entries) => {
                    let is_key = |entry: &&Attribute| key == ANY || key_matches(&entry.key, key);
                    entries.iter().find(is_key).map(|entry| &entry.value)
                }
                _ => None,
            })
        };
        self.peek(path).or_else(in_array).map(Cow::Borrowed)
    }

    fn placeholder(&self, path: &str) -> Option<Cow<'a, Value>> {
        self.value(&normalize_path(path))
    }
}

/// A record in which the paths of a rule are looked up.
pub trait Lookup<'a> {
    /// Returns the value at `path`.
    fn get(&self, path: &str) -> Option<Cow<'a, Value>>;

    /// Returns the value for a path in a template.
    fn placeholder(&self, path: &str) -> Option<Cow<'a, Value>> {
        self.value(path)
    }

    /// Like `get`, but an empty string is no value.
    fn value(&self, path: &str) -> Option<Cow<'a, Value>> {
        self.get(path).filter(|value| value.as_str() != Some(""))
    }

    fn fill_template(&self, template: &str) -> Option<Value> {
        let mut parts = template.split('{');
        let mut text = parts.next()?.to_owned();
        for part in parts {
            let (path, literal) = part.split_once('}')?;
            text += &scalar_text(&*self.placeholder(path)?)?;
            text += literal;
        }
        Some(Value::Str(text.into()))
    }

    /// Returns the value of a source, after its replacements.
    fn evaluate(&self, source: &'a Source) -> Option<Found<'a>> {
        let value = match &source.origin {
            Origin::Path(path) => self.value(path)?,
            Origin::Template(template) => Cow::Owned(self.fill_template(template)?),
        };
        let original = if let Cow::Borrowed(original) = value { Some(original) } else { None };
        let replacement = |old: &str| source.values.iter().find(|(known, _)| known == old);
        let text = (!source.values.is_empty()).then(|| scalar_text(&value)).flatten();
        let value = match text.and_then(|text| replacement(&text).or_else(|| replacement(ANY))) {
            Some((_, new)) => Cow::Owned(Value::Str(new.into())),
            None => value,
        };
        let epoch_ns = match &source.epoch {
            Some(Epoch::Seconds(seconds)) => i128::from(*seconds) * i128::from(SECOND_NS),
            Some(Epoch::Path(path)) => timestamp(&*self.value(path)?)?.0.into(),
            Some(Epoch::Trace) | None => 0,
        };
        Some(Found { source, value, original, epoch_ns })
    }
}

/// Looks up a dotted path. Keys may contain dots themselves; an exact key wins.
fn in_object<'a>(entries: &'a [Attribute], path: &str) -> Option<&'a Value> {
    let nested = |entry: &'a Attribute| {
        in_value(&entry.value, path.strip_prefix(&*entry.key)?.strip_prefix('.')?)
    };
    let exact = entries.iter().find(|entry| &*entry.key == path).map(|entry| &entry.value);
    exact.or_else(|| path.contains('.').then(|| entries.iter().find_map(nested))?)
}

fn in_value<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    match (value, path.split_once('.')) {
        (Value::Map(entries), _) => in_object(entries, path),
        (Value::Array(values), None) => values.get(path.parse::<usize>().ok()?),
        (Value::Array(values), Some((index, rest))) => {
            in_value(values.get(index.parse::<usize>().ok()?)?, rest)
        }
        _ => None,
    }
}

/// Compares a text with a value of `when`, in which `?` stands for any one character.
fn fits(text: &str, pattern: &str) -> bool {
    let mut characters = text.chars();
    let is_next =
        |expected| characters.next().is_some_and(|found| expected == '?' || expected == found);
    pattern.chars().all(is_next) && characters.next().is_none()
}

fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::Bool(flag) => Some(flag.to_string()),
        Value::Double(number) => Some(number.to_string()),
        value => text_of(value),
    }
}

/// The value of a field in one record.
pub struct Found<'a> {
    pub source: &'a Source,
    pub value: Cow<'a, Value>,
    /// The value in the record, unless it was computed.
    original: Option<&'a Value>,
    /// The source's epoch in nanoseconds since 1970.
    epoch_ns: i128,
}

/// A record and the values of its mapped fields.
pub struct Resolved<'a> {
    pub rule: &'a Rule,
    object: Object<'a>,
    pub fields: PerField<Option<Found<'a>>>,
}

impl Rule {
    /// Returns whether a record satisfies `match`, `unless`, `when` and `when_unit`.
    pub fn matches<'a>(&self, object: &impl Lookup<'a>) -> bool {
        let has = |path: &String| object.get(path).is_some();
        let holds = |(path, values): &(String, Vec<String>)| {
            let text = object.get(path).and_then(|value| scalar_text(&value));
            text.is_some_and(|text| values.iter().any(|pattern| fits(&text, pattern)))
        };
        let has_unit = |(path, unit): &(String, Unit)| {
            let found = object.get(path).and_then(|value| read_single(&value, timestamp));
            found.is_some_and(|(_, found)| found == Some(*unit))
        };
        self.required.iter().all(|group| group.iter().any(has))
            && !self.excluded.iter().any(has)
            && self.conditions.iter().all(holds)
            && self.unit_conditions.iter().all(has_unit)
    }

    /// Looks up all mapped fields in a record.
    pub fn resolve<'a>(&'a self, object: Object<'a>) -> Resolved<'a> {
        let fields = Field::ALL.map(|(field, _)| {
            let found = || self.fields[field].iter().filter_map(|source| object.evaluate(source));
            // In a table with several kinds of rows, the durations of the other kinds are zero.
            let is_used =
                |found: &Found<'_>| field != Field::Duration || number(&found.value) != Some(0.0);
            found().find(is_used).or_else(|| found().next())
        });
        Resolved { rule: self, object, fields: PerField(fields) }
    }
}

/// Returns an entry of a translated record.
pub fn entry(key: &str, value: Value) -> Attribute {
    Attribute { key: key.into(), value }
}

impl<'a> Resolved<'a> {
    /// Returns the value of a field.
    pub fn get(&self, field: Field) -> Option<&Value> {
        self.fields[field].as_ref().map(|found| &*found.value)
    }

    /// Returns the value of a field as text.
    pub fn text(&self, field: Field) -> Option<String> {
        scalar_text(self.get(field)?)
    }

    /// Returns whether the record has a duration, or a start and an end.
    pub fn has_times(&self) -> bool {
        let has = |field| self.fields[field].is_some();
        has(Field::Duration) || has(Field::Start) && has(Field::End)
    }

    /// Translates the record for the generic reader, as a partial mapping does.
    pub fn translate(&self) -> Vec<Attribute> {
        let mut entries = Vec::new();
        for (field, key) in [
            (Field::TraceId, "trace_id"),
            (Field::SpanId, "span_id"),
            (Field::ParentId, "parent_span_id"),
            (Field::Name, "name"),
        ] {
            entries.extend(self.get(field).map(|value| entry(key, value.clone())));
        }
        self.push_details(&mut entries);
        entries.extend(self.unmapped(&[]).chain(self.attributes()).chain(self.inlined()));
        entries
    }

    /// Adds the times, service, kind and status under their common names.
    pub fn push_details(&self, entries: &mut Vec<Attribute>) {
        self.push_start_and_end(entries);
        if let Some(Found { source, value, .. }) = &self.fields[Field::Duration] {
            let unit = source.unit.filter(|_| number(value).is_some()).map_or("", Unit::name);
            entries.push(entry(&format!("duration{unit}"), scaled(value, source.scale)));
        }
        for (field, key) in [
            (Field::Service, "service.name"),
            (Field::Kind, "kind"),
            (Field::Status, "status"),
            (Field::StatusMessage, "status_message"),
        ] {
            entries.extend(self.get(field).map(|value| entry(key, value.clone())));
        }
    }

    fn push_start_and_end(&self, entries: &mut Vec<Attribute>) {
        let [start, end] = [Field::Start, Field::End].map(|field| self.fields[field].as_ref());
        // The end has the unit and the epoch of the start, unless it states its own.
        let with_unit = |found| {
            [Some(found), start]
                .into_iter()
                .flatten()
                .find(|found: &&Found<'_>| found.source.unit.is_some())
        };
        let exact_ns = |found| {
            let Source { unit, scale, .. } = *with_unit(found)?.source;
            let epoch_ns = if found.source.epoch.is_some() {
                found.epoch_ns
            } else {
                start.map_or(0, |start| start.epoch_ns)
            };
            timestamp_ns(&found.value, (unit?, scale), epoch_ns)
        };
        let as_int = |ns: u64| Value::Int(i64::try_from(ns).unwrap_or(i64::MAX));
        let offset = start.filter(|start| start.source.epoch == Some(Epoch::Trace));
        if let Some(offset_ns) = offset.and_then(exact_ns) {
            entries.push(entry(TRACE_OFFSET, as_int(offset_ns)));
            let duration_ns = end.and_then(exact_ns).and_then(|ns| ns.checked_sub(offset_ns));
            entries.extend(duration_ns.map(|ns| entry("duration_ns", as_int(ns))));
            return;
        }
        let may_be_end = start.is_some_and(|start| start.source.may_be_end);
        for (found, key) in [(start, if may_be_end { "timestamp" } else { "start" }), (end, "end")]
        {
            let Some(found) = found else { continue };
            // Seconds plus nanoseconds are the one numeric form whose unit is never inferred.
            let exact = exact_ns(found).map(|ns| {
                let parts = [("seconds", ns / SECOND_NS), ("nanos", ns % SECOND_NS)];
                Value::from(Vec::from(parts.map(|(key, part)| entry(key, as_int(part)))))
            });
            entries.push(entry(key, exact.unwrap_or_else(|| Value::clone(&found.value))));
        }
    }

    /// Returns the top-level entries that the rule neither uses nor drops, and those of the `kept`
    /// fields.
    pub fn unmapped(&self, kept: &[Field]) -> impl Iterator<Item = Attribute> {
        let rule = self.rule;
        let fields = Field::ALL.iter().filter(|(field, _)| !kept.contains(field));
        let mut used: Vec<&Value> =
            fields.filter_map(|(field, _)| self.fields[*field].as_ref()?.original).collect();
        used.extend(rule.attributes.iter().filter_map(|(_, all)| self.first(all)?.original));
        let is_left = move |entry: &&Attribute| {
            let is_entry = |key: &String| **key == *entry.key;
            !used.iter().any(|value| ptr::eq(*value, &entry.value))
                && !rule.inlined.iter().any(is_entry)
                && !rule.dropped.iter().any(|key| key == ANY || is_entry(key))
        };
        self.object.entries.iter().filter(is_left).map(|entry| {
            let renamed = rule.renamed.iter().find(|(old, _)| **old == *entry.key);
            let key = renamed.map_or_else(|| entry.key.clone(), |(_, new)| new.into());
            Attribute { key, value: entry.value.clone() }
        })
    }

    /// Returns the entries of the rule's `attributes`.
    pub fn attributes(&self) -> impl Iterator<Item = Attribute> {
        let attributes = self.rule.attributes.iter();
        attributes.filter_map(|(key, all)| Some(entry(key, self.first(all)?.value.into_owned())))
    }

    /// Returns the entries of the objects that the rule lists in `inline`.
    pub fn inlined(&self) -> impl Iterator<Item = Attribute> {
        let values =
            self.rule.inlined.iter().filter_map(|path| in_object(self.object.entries, path));
        let objects = values.flat_map(|value| match value {
            Value::Array(values) => values.as_slice(),
            value => std::slice::from_ref(value),
        });
        let entries = objects.flat_map(|object| match object {
            Value::Map(entries) => entries.as_slice(),
            _ => &[],
        });
        entries.cloned()
    }

    /// Returns whether each entry of `attributes`, `rename`, `inline` and `drop` matches this record.
    pub fn matched_entries(&self) -> impl Iterator<Item = bool> {
        let (rule, entries) = (self.rule, self.object.entries);
        let has_key = move |key: &str| entries.iter().any(|entry| *entry.key == *key);

        let attributes = rule.attributes.iter().map(|(_, sources)| self.first(sources).is_some());
        let renamed = rule.renamed.iter().map(move |(old, _)| has_key(old));
        let inlined = rule.inlined.iter().map(move |path| in_object(entries, path).is_some());
        let dropped = rule.dropped.iter().map(move |key| key == ANY || has_key(key));
        attributes.chain(renamed).chain(inlined).chain(dropped)
    }

    fn first(&self, sources: &'a [Source]) -> Option<Found<'a>> {
        sources.iter().find_map(|source| self.object.evaluate(source))
    }
}

/// Multiplies a number; any other value is returned as it is.
fn scaled(value: &Value, scale: u32) -> Value {
    let exact = || integer(value)?.checked_mul(scale.into()).map(Value::Int);
    let product = || exact().or_else(|| Some(Value::Double(number(value)? * f64::from(scale))));
    (scale != 1).then(product).flatten().unwrap_or_else(|| value.clone())
}

/// Converts a count of `scale` times `unit` to nanoseconds, and adds `epoch_ns`.
fn timestamp_ns(value: &Value, (unit, scale): (Unit, u32), epoch_ns: i128) -> Option<u64> {
    if let Some(integer) = integer(value) {
        let count_ns = unit.nanoseconds() * i128::from(scale);
        return u64::try_from(i128::from(integer).checked_mul(count_ns)?.checked_add(epoch_ns)?)
            .ok();
    }
    let in_unit = number(value)? * f64::from(scale) + epoch_ns as f64 / unit.nanoseconds() as f64;
    let ns = counted(&Value::Double(in_unit), unit)?;
    // A double of the magnitude of a date has only microsecond precision.
    let micros = (in_unit * unit.nanoseconds() as f64 / 1e3).round() as u64;
    if ns < FIRST_NS { Some(ns) } else { micros.checked_mul(1_000) }
}
