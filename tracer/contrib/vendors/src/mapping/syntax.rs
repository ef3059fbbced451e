//! Parses and validates a mapping file.

use std::str::FromStr;

use raftlens_formats::internal::format::Unit;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::Mapping;
use super::rule::{
    Epoch, Field, MAX_PATH_BYTES, Origin, Rule, RuleSection, Source, TOP_LEVEL, UNITS,
};

/// An error in a mapping file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {kind}")]
#[non_exhaustive]
pub struct MappingError {
    /// The 1-based line number.
    pub line: usize,
    /// The problem in that line.
    pub kind: MappingErrorKind,
}

/// The category of a [`MappingError`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MappingErrorKind {
    /// The file is not valid TOML; holds the parser's message.
    #[error("invalid TOML: {0}")]
    Syntax(String),
    /// A key that is not allowed in its table.
    #[error("unknown key `{key}`; expected one of: {}", expected.join(", "))]
    UnknownKey {
        /// The key as written.
        key: String,
        /// The keys that are allowed there.
        expected: Vec<&'static str>,
    },
    /// A value of the wrong type, or outside its range.
    #[error("`{key}` must be {expected}")]
    InvalidValue {
        /// The key of the value.
        key: String,
        /// A description of the valid values.
        expected: &'static str,
    },
    /// A key that is required, or that another key depends on, is absent.
    #[error("{subject} needs {missing}")]
    Missing {
        /// The key or table that is incomplete.
        subject: &'static str,
        /// The keys to add.
        missing: &'static str,
    },
}

/// The keys that select records, in any table.
const SELECTORS: [&str; 4] = ["match", "unless", "when", "when_unit"];
/// The keys of a `[[spans]]` table, other than those of [`Field`].
const SPAN_KEYS: [&str; 6] = ["path", "nested", "attributes", "rename", "inline", "drop"];
const HINT_KEYS: [&str; 12] = [
    "fallback",
    "trace_id",
    "span_id",
    "name",
    "start",
    "end",
    "duration",
    "duration_unit",
    "service",
    "kind",
    "status",
    "drop",
];
const ENVELOPE_KEYS: [&str; 4] = ["fallback", "trace_id", "skip", "summary"];
/// Fields that relate several records. A partial mapping sees one record at a time.
const RELATIONS: [Field; 4] = [Field::Key, Field::ParentKey, Field::ParentIndex, Field::Depth];

impl FromStr for Mapping {
    type Err = MappingError;

    fn from_str(text: &str) -> Result<Mapping, MappingError> {
        let document = DeTable::parse(text).map_err(|error| {
            let offset = error.span().map_or(0, |span| span.start);
            (offset, MappingErrorKind::Syntax(error.message().to_owned()))
        });
        document.and_then(|document| mapping(document.get_ref())).map_err(|(offset, kind)| {
            let line = 1 + text.bytes().take(offset).filter(|byte| *byte == b'\n').count();
            MappingError { line, kind }
        })
    }
}

/// A result whose error has a byte offset instead of a line.
type Checked<T> = Result<T, (usize, MappingErrorKind)>;

/// A TOML value with its key and its byte offset.
#[derive(Clone, Copy)]
struct Item<'a> {
    key: &'a str,
    value: &'a DeValue<'a>,
    offset: usize,
}

/// Returns the entries of a table in the order of the file.
fn items<'a>(table: &'a DeTable<'a>) -> Vec<Item<'a>> {
    let item =
        |(key, value): (&'a Spanned<std::borrow::Cow<'a, str>>, &'a Spanned<DeValue<'a>>)| Item {
            key: key.get_ref(),
            value: value.get_ref(),
            offset: key.span().start,
        };
    let mut items: Vec<_> = table.iter().map(item).collect();
    items.sort_by_key(|item| item.offset);
    items
}

impl<'a> Item<'a> {
    fn invalid<T>(self, expected: &'static str) -> Checked<T> {
        Err((self.offset, MappingErrorKind::InvalidValue { key: self.key.to_owned(), expected }))
    }

    fn unknown<T>(self, expected: Vec<&'static str>) -> Checked<T> {
        Err((self.offset, MappingErrorKind::UnknownKey { key: self.key.to_owned(), expected }))
    }

    fn missing<T>(self, subject: &'static str, missing: &'static str) -> Checked<T> {
        Err((self.offset, MappingErrorKind::Missing { subject, missing }))
    }

    /// Parses each element of an array; any other value is a list of one.
    fn list<T>(self, parse: impl Fn(Item<'a>) -> Checked<T>) -> Checked<Vec<T>> {
        let Some(array) = self.value.as_array() else { return Ok(vec![parse(self)?]) };
        if array.is_empty() {
            return self.invalid("a value or a non-empty array");
        }
        let element = |value: &'a Spanned<DeValue<'a>>| {
            parse(Item { value: value.get_ref(), offset: value.span().start, ..self })
        };
        array.iter().map(element).collect()
    }

    fn table(self) -> Checked<Vec<Item<'a>>> {
        self.value.as_table().map_or_else(|| self.invalid("a table"), |table| Ok(items(table)))
    }

    /// Parses a table with arbitrary keys.
    fn pairs<T>(self, parse: impl Fn(Item<'a>) -> Checked<T>) -> Checked<Vec<(String, T)>> {
        self.table()?.into_iter().map(|item| Ok((item.key.to_owned(), parse(item)?))).collect()
    }

    fn string(self) -> Checked<String> {
        self.value.as_str().map_or_else(|| self.invalid("a string"), |text| Ok(text.to_owned()))
    }

    fn boolean(self) -> Checked<bool> {
        self.value.as_bool().map_or_else(|| self.invalid("true or false"), Ok)
    }

    fn integer(self) -> Option<i64> {
        let integer = self.value.as_integer()?;
        i64::from_str_radix(integer.as_str(), integer.radix()).ok()
    }

    /// Returns the text of a string, an integer or a boolean.
    fn scalar(self) -> Checked<String> {
        let text = self.integer().map(|number| number.to_string());
        let text = text.or_else(|| self.value.as_bool().map(|flag| flag.to_string()));
        text.map_or_else(|| self.string(), Ok)
    }
}

fn mapping<'a>(document: &'a DeTable<'a>) -> Checked<Mapping> {
    let (items, mut mapping) = (items(document), Mapping::default());
    if let Some(item) = items.iter().find(|item| item.key == "partial") {
        mapping.is_partial = item.boolean()?;
    }
    let is_partial = mapping.is_partial;
    for item in items {
        let (section, rules) = match item.key {
            "partial" => continue,
            "spans" => (RuleSection::Spans, &mut mapping.rules),
            "hints" if is_partial => (RuleSection::Hints, &mut mapping.hints),
            "envelopes" if is_partial => (RuleSection::Envelopes, &mut mapping.envelopes),
            "hints" | "envelopes" => return item.missing("this table", "`partial = true`"),
            _ => return item.unknown(vec!["[[spans]]", "partial", "[[hints]]", "[[envelopes]]"]),
        };
        *rules = item.list(|table| rule(table, section, is_partial))?;
    }
    if mapping.rules.is_empty() && mapping.hints.is_empty() && mapping.envelopes.is_empty() {
        let missing = "a [[spans]] table";
        return Err((0, MappingErrorKind::Missing { subject: "a mapping", missing }));
    }
    mapping.index_hints();
    Ok(mapping)
}

/// Returns the keys that a table of this section may have.
fn allowed_keys(section: RuleSection) -> Vec<&'static str> {
    let keys = match section {
        RuleSection::Spans => [&Field::ALL.map(|(_, key)| key)[..], &SPAN_KEYS].concat(),
        RuleSection::Hints => HINT_KEYS.to_vec(),
        RuleSection::Envelopes => ENVELOPE_KEYS.to_vec(),
    };
    [&keys[..], &SELECTORS].concat()
}

fn rule(table: Item<'_>, section: RuleSection, is_partial: bool) -> Checked<Rule> {
    let mut rule = Rule { paths: vec![TOP_LEVEL.to_owned()], ..Rule::default() };
    let allowed = allowed_keys(section);
    for item in table.table()? {
        let field = Field::ALL.iter().find(|(_, key)| *key == item.key).map(|(field, _)| *field);
        let is_relation = field.is_some_and(|field| RELATIONS.contains(&field));
        match (item.key, field) {
            (key, _) if !allowed.contains(&key) => return item.unknown(allowed),
            (key, _) if is_partial && (is_relation || matches!(key, "path" | "nested")) => {
                return item.invalid("absent from a partial mapping");
            }
            (_, Some(field)) => {
                rule.fields[field] = item.list(|item| source(item, Some(field), section))?;
            }
            ("path", _) => rule.paths = item.list(record_path)?,
            ("nested", _) => rule.is_nested = item.boolean()?,
            ("match", _) => rule.required = item.list(|group| group.list(Item::string))?,
            ("unless", _) => rule.excluded = item.list(Item::string)?,
            ("when", _) => rule.conditions = item.pairs(|values| values.list(Item::scalar))?,
            ("attributes", _) => {
                rule.attributes = item.pairs(|all| all.list(|item| source(item, None, section)))?;
            }
            ("rename", _) => rule.renamed = item.pairs(Item::string)?,
            ("inline", _) => rule.inlined = item.list(Item::string)?,
            ("drop", _) => rule.dropped = item.list(Item::string)?,
            ("fallback", _) => rule.is_fallback = item.boolean()?,
            ("duration_unit", _) => rule.duration_unit = Some(unit(item)?),
            ("when_unit", _) => rule.unit_conditions = item.pairs(unit)?,
            ("skip", _) => rule.skipped = item.list(Item::string)?,
            ("summary", _) => rule.is_summary = item.boolean()?,
            _ => return item.unknown(allowed),
        }
    }
    if section != RuleSection::Spans {
        rule.normalize_paths();
    }
    let has_times = rule.maps(Field::Duration) || rule.maps(Field::Start) && rule.maps(Field::End);
    if is_partial && rule.required.is_empty() {
        table.missing("each table of a partial mapping", "`match`")
    } else if !is_partial && !has_times {
        table.missing("[[spans]]", "`duration`, or `start` and `end`")
    } else if !is_partial && rule.maps(Field::ParentId) && !rule.maps(Field::SpanId) {
        table.missing("`parent_id`", "`span_id`")
    } else if rule.maps(Field::ParentKey) && !rule.maps(Field::Key) {
        table.missing("`parent_key`", "`key`")
    } else {
        Ok(rule)
    }
}

fn record_path(item: Item<'_>) -> Checked<String> {
    let path = item.string()?;
    if path.len() > MAX_PATH_BYTES { item.invalid("at most 1024 bytes long") } else { Ok(path) }
}

/// Parses a source of `field`, or of an attribute.
fn source(item: Item<'_>, field: Option<Field>, section: RuleSection) -> Checked<Source> {
    if !item.value.is_table() {
        let path = item.string().or_else(|_| item.invalid("a path in quotes, or a table"))?;
        return Ok(Source::new(Origin::Path(path)));
    }
    let options: &[&'static str] = match field {
        Some(Field::Start | Field::End) if section == RuleSection::Hints => {
            &["path", "template", "unit"]
        }
        Some(Field::Start) => &["path", "template", "unit", "epoch", "may_be_end"],
        Some(Field::End) => &["path", "template", "unit", "epoch"],
        Some(Field::Duration) => &["path", "template", "unit"],
        _ => &["path", "template", "values"],
    };
    let (mut origins, mut source) = (Vec::new(), Source::new(Origin::Path(String::new())));
    for option in item.table()? {
        match option.key {
            key if !options.contains(&key) => return option.unknown(options.to_vec()),
            "path" => origins.push(Origin::Path(option.string()?)),
            "template" => origins.push(template(option)?),
            "unit" if section == RuleSection::Hints => source.unit = Some(unit(option)?),
            "unit" => {
                let (unit, scale) = scaled_unit(option)?;
                (source.unit, source.scale) = (Some(unit), scale);
            }
            "epoch" => source.epoch = Some(epoch(option)?),
            "may_be_end" => source.may_be_end = option.boolean()?,
            _ => source.values = option.pairs(|value| replacement(value, field))?,
        }
    }
    match (origins.pop(), origins.is_empty()) {
        _ if source.epoch.is_some() && source.unit.is_none() => item.missing("`epoch`", "`unit`"),
        (Some(origin), true) => Ok(Source { origin, ..source }),
        _ => item.invalid("a table with either `path` or `template`"),
    }
}

fn unit(item: Item<'_>) -> Checked<Unit> {
    match UNITS.iter().find(|(_, name)| item.value.as_str() == Some(name)) {
        Some((unit, _)) => Ok(*unit),
        None => item.invalid(r#""ns", "us", "ms" or "s""#),
    }
}

/// Parses a unit with an optional factor, such as `100ns`, to a base unit and a multiple of it.
fn scaled_unit(item: Item<'_>) -> Checked<(Unit, u32)> {
    let parse = |text: &str| {
        let (digits, name) =
            text.split_at(text.find(|character: char| !character.is_ascii_digit())?);
        let factor: u32 =
            if digits.is_empty() { 1 } else { digits.parse().ok().filter(|factor| *factor > 0)? };
        let (unit, scale) = match name {
            "min" => (Unit::Seconds, 60),
            "h" => (Unit::Seconds, 3_600),
            "d" => (Unit::Seconds, 86_400),
            _ => (UNITS.iter().find(|(_, known)| *known == name)?.0, 1),
        };
        Some((unit, factor.checked_mul(scale)?))
    };
    let expected = r#""ns", "us", "ms", "s", "min", "h" or "d", or a multiple such as "100ns""#;
    item.value.as_str().and_then(parse).map_or_else(|| item.invalid(expected), Ok)
}

fn template(item: Item<'_>) -> Checked<Origin> {
    let text = item.string()?;
    match text.split('{').skip(1).all(|part| part.contains('}')) {
        true => Ok(Origin::Template(text)),
        false => item.invalid("text with a `}` for each `{`"),
    }
}

fn epoch(item: Item<'_>) -> Checked<Epoch> {
    match (item.integer(), item.value.as_str()) {
        (Some(seconds), _) => Ok(Epoch::Seconds(seconds)),
        (_, Some("trace")) => Ok(Epoch::Trace),
        _ => match item.table().as_deref() {
            Ok([path]) if path.key == "path" => Ok(Epoch::Path(path.string()?)),
            _ => item.invalid(r#"seconds since 1970, "trace", or { path = "..." }"#),
        },
    }
}

/// Parses a value of a `values` table.
fn replacement(item: Item<'_>, field: Option<Field>) -> Checked<String> {
    let text = item.string()?;
    match (field, text.as_str()) {
        (Some(Field::Status), "ok" | "error" | "unset")
        | (Some(Field::Kind), "internal" | "server" | "client" | "producer" | "consumer") => {
            Ok(text)
        }
        (Some(Field::Status), _) => item.invalid(r#""ok", "error" or "unset""#),
        (Some(Field::Kind), _) => {
            item.invalid(r#""internal", "server", "client", "producer" or "consumer""#)
        }
        _ => Ok(text),
    }
}
