//! One table of a mapping.

use std::ops::{Index, IndexMut};

use raftlens_formats::internal::format::{Unit, normalize_key};

/// The `path` of the top-level records: lines, elements of the outermost array, or table rows.
pub const TOP_LEVEL: &str = ".";
/// The `path` of the elements of any nested array, and the `drop` pattern for all unmapped fields.
pub const ANY: &str = "*";
/// The field path of the key under which a record is stored.
pub const RECORD_KEY: &str = "$key";
/// The prefix of a hint's path that names a decoded attribute of the span.
pub const ATTRIBUTE_PREFIX: &str = "$attribute.";
/// Maximum length of a `path` in bytes, which bounds the time to match it.
pub const MAX_PATH_BYTES: usize = 1_024;

/// The kind of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RuleSection {
    /// Describes or rewrites a record.
    Spans,
    /// Guides the generic reader in a span.
    Hints,
    /// Guides the generic reader in an object that encloses spans.
    Envelopes,
}

impl RuleSection {
    /// Returns the TOML key.
    pub(crate) fn key(self) -> &'static str {
        match self {
            RuleSection::Spans => "spans",
            RuleSection::Hints => "hints",
            RuleSection::Envelopes => "envelopes",
        }
    }
}

/// A field of a span that a rule can map.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    TraceId,
    SpanId,
    ParentId,
    /// Any value by which other records of the list refer to this one, such as its name.
    Key,
    ParentKey,
    /// The zero-based position of the parent in the list.
    ParentIndex,
    /// The nesting depth, for records that follow their parent.
    Depth,
    Name,
    Start,
    End,
    Duration,
    Service,
    Kind,
    Status,
    StatusMessage,
}

impl Field {
    /// All fields with their TOML keys, in the order of their declaration.
    pub const ALL: [(Field, &str); 15] = [
        (Field::TraceId, "trace_id"),
        (Field::SpanId, "span_id"),
        (Field::ParentId, "parent_id"),
        (Field::Key, "key"),
        (Field::ParentKey, "parent_key"),
        (Field::ParentIndex, "parent_index"),
        (Field::Depth, "depth"),
        (Field::Name, "name"),
        (Field::Start, "start"),
        (Field::End, "end"),
        (Field::Duration, "duration"),
        (Field::Service, "service"),
        (Field::Kind, "kind"),
        (Field::Status, "status"),
        (Field::StatusMessage, "status_message"),
    ];
}

/// One value for each [`Field`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PerField<T>(pub [T; Field::ALL.len()]);

impl<T> Index<Field> for PerField<T> {
    type Output = T;

    fn index(&self, field: Field) -> &T {
        &self.0[field as usize]
    }
}

impl<T> IndexMut<Field> for PerField<T> {
    fn index_mut(&mut self, field: Field) -> &mut T {
        &mut self.0[field as usize]
    }
}

/// The description of one kind of record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rule {
    /// `path`: the keys under which the records are stored, at any depth.
    pub paths: Vec<String>,
    /// `match`: a record has at least one path of each group.
    pub required: Vec<Vec<String>>,
    /// `unless`: a record has none of these paths.
    pub excluded: Vec<String>,
    /// `when`: each path has one of the values.
    pub conditions: Vec<(String, Vec<String>)>,
    /// `when_unit`: each path has a numeric timestamp whose magnitude shows this unit.
    pub unit_conditions: Vec<(String, Unit)>,
    /// `nested`: the records are the steps of the enclosing record, and share one trace.
    pub is_nested: bool,
    /// The sources of each field; the first one that has a value is used.
    pub fields: PerField<Vec<Source>>,
    /// `attributes`: additional fields by their new name.
    pub attributes: Vec<(String, Vec<Source>)>,
    /// `rename`: old and new names of unmapped fields.
    pub renamed: Vec<(String, String)>,
    /// `inline`: objects, or arrays of objects, whose entries move to the top of the record.
    pub inlined: Vec<String>,
    /// `drop`: unmapped fields that do not become attributes.
    pub dropped: Vec<String>,
    /// `fallback`: the sources apply only if the common field names give no value.
    pub is_fallback: bool,
    /// `duration_unit`: the unit of a duration that states none.
    pub duration_unit: Option<Unit>,
    /// `skip`: the keys of an envelope that are not searched for spans.
    pub skipped: Vec<String>,
    /// `summary`: the envelope is not a span, even if it has a name and times.
    pub is_summary: bool,
}

impl Rule {
    /// Normalizes the paths of a hint, which match in any spelling.
    pub(super) fn normalize_paths(&mut self) {
        let normalize = |path: &mut String| *path = normalize_path(path);
        let lists = self.required.iter_mut().chain([
            &mut self.excluded,
            &mut self.dropped,
            &mut self.skipped,
        ]);
        lists.flatten().for_each(normalize);
        self.conditions.iter_mut().for_each(|(path, _)| normalize(path));
        self.unit_conditions.iter_mut().for_each(|(path, _)| normalize(path));
        for source in self.fields.0.iter_mut().flatten() {
            if let Origin::Path(path) = &mut source.origin {
                normalize(path);
            }
        }
    }

    /// Returns whether the rule has a source for `field`.
    pub fn maps(&self, field: Field) -> bool {
        !self.fields[field].is_empty()
    }
}

/// Normalizes each key of a path.
pub(super) fn normalize_path(path: &str) -> String {
    if path.starts_with(ATTRIBUTE_PREFIX) {
        return path.to_owned();
    }
    let keys = path.split('.').map(|key| if key == ANY { ANY.into() } else { normalize_key(key) });
    keys.collect::<Vec<_>>().join(".")
}

/// The location and the interpretation of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    pub origin: Origin,
    /// The unit of a numeric time.
    pub unit: Option<Unit>,
    /// The number of `unit`s in one count: 60 seconds for minutes.
    pub scale: u32,
    /// The zero point of a numeric timestamp, if that is not 1970.
    pub epoch: Option<Epoch>,
    /// Whether a start may be the time of logging; related spans then decide.
    pub may_be_end: bool,
    /// Replacements for values, by their text or by [`ANY`].
    pub values: Vec<(String, String)>,
}

impl Source {
    /// Returns a source that takes the value as it is.
    pub fn new(origin: Origin) -> Source {
        Source { origin, unit: None, scale: 1, epoch: None, may_be_end: false, values: Vec::new() }
    }
}

/// The location of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Keys and array indices, joined by dots.
    Path(String),
    /// Text with paths in braces, all of which must have a value.
    Template(String),
}

/// The zero point of a timestamp.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Epoch {
    /// Seconds since the Unix epoch.
    Seconds(i64),
    /// The start of the first dated span of the trace, if there is one.
    Trace,
    /// The timestamp at this path.
    Path(String),
}

/// The TOML name of each unit.
pub(crate) const UNITS: [(Unit, &str); 4] =
    [(Unit::Nanos, "ns"), (Unit::Micros, "us"), (Unit::Millis, "ms"), (Unit::Seconds, "s")];
