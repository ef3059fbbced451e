//! Parses and validates a mapping file.

use std::str::FromStr;

use raftlens_model::sorting::Order as _;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::Mapping;
use super::rule::{Epoch, Field, MAX_PATH_BYTES, Origin, Rule, Source, TOP_LEVEL, UNITS};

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

/// The keys of a `[[spans]]` table, other than those of [`Field`].
const RULE_KEYS: [&str; 9] =
    ["path", "nested", "match", "unless", "when", "attributes", "rename", "inline", "drop"];
/// Fields that relate several records. A partial mapping sees one record at a time.
const RELATIONS: [Field; 4] = [Field::Key, Field::ParentKey, Field::ParentIndex, Field::Depth];

impl FromStr for Mapping {
    type Err = MappingError;

    fn from_str(text: &str) -> Result<Mapping, MappingError> {
        let text = text.trim_start_matches('\u{feff}');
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
    items.order_by_key(|item| item.offset);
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
    let (mut is_partial, mut spans) = (false, None);
    for item in items(document) {
        match item.key {
            "partial" => is_partial = item.boolean()?,
            "spans" => spans = Some(item),
            _ => return item.unknown(vec!["[[spans]]", "partial"]),
        }
    }
    let missing = MappingErrorKind::Missing { subject: "a mapping", missing: "a [[spans]] table" };
    let rules = spans.ok_or((0, missing))?.list(|table| rule(table, is_partial))?;
    Ok(Mapping { is_partial, rules })
}

fn rule(table: Item<'_>, is_partial: bool) -> Checked<Rule> {
    let mut rule = Rule { paths: vec![TOP_LEVEL.to_owned()], ..Rule::default() };
    for item in table.table()? {
        let field = Field::ALL.iter().find(|(_, key)| *key == item.key).map(|(field, _)| *field);
        let is_relation = field.is_some_and(|field| RELATIONS.contains(&field));
        if is_partial && (is_relation || matches!(item.key, "path" | "nested")) {
            return item.invalid("absent from a partial mapping");
        }
        match (item.key, field) {
            (_, Some(field)) => rule.fields[field] = item.list(|item| source(item, Some(field)))?,
            ("path", _) => rule.paths = item.list(record_path)?,
            ("nested", _) => rule.is_nested = item.boolean()?,
            ("match", _) => rule.required = item.list(|group| group.list(Item::string))?,
            ("unless", _) => rule.excluded = item.list(Item::string)?,
            ("when", _) => rule.conditions = item.pairs(|values| values.list(Item::scalar))?,
            ("attributes", _) => {
                rule.attributes = item.pairs(|sources| sources.list(|item| source(item, None)))?;
            }
            ("rename", _) => rule.renamed = item.pairs(Item::string)?,
            ("inline", _) => rule.inlined = item.list(Item::string)?,
            ("drop", _) => rule.dropped = item.list(Item::string)?,
            _ => {
                return item.unknown(
                    Field::ALL.map(|(_, key)| key).into_iter().chain(RULE_KEYS).collect(),
                );
            }
        }
    }
    let has_times = rule.maps(Field::Duration) || rule.maps(Field::Start) && rule.maps(Field::End);
    if is_partial && rule.required.is_empty() {
        table.missing("[[spans]] of a partial mapping", "`match`")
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
fn source(item: Item<'_>, field: Option<Field>) -> Checked<Source> {
    if !item.value.is_table() {
        let path = item.string().or_else(|_| item.invalid("a path in quotes, or a table"))?;
        return Ok(Source::new(Origin::Path(path)));
    }
    let options: &[&'static str] = match field {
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
            "unit" => match UNITS.iter().find(|(_, name)| option.value.as_str() == Some(name)) {
                Some((unit, _)) => source.unit = Some(*unit),
                None => return option.invalid(r#""ns", "us", "ms" or "s""#),
            },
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
        _ => item.invalid(r#"seconds since 1970, or "trace""#),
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
