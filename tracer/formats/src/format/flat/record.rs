//! An object whose fields are found by what they mean, however the program that printed it spells
//! them: `trace_id`, `traceID`, `TraceId` and `context: { trace_id }` are one.

use std::cell::Cell;

use raftlens_model::{Attribute, Value};

/// How deep fields are looked for.
const MAX_DEPTH: usize = 4;

/// A value in an object, at any depth.
pub(super) struct Field<'a> {
    /// The keys on the way to it in small letters, without what stands between words, joined by dots.
    pub(super) path: String,
    /// The last of them, as it is written.
    key: &'a str,
    pub(super) value: &'a Value,
    /// The entry of the object that it is in.
    entry: usize,
}

/// The fields of an object.
pub(super) struct Record<'a> {
    entries: &'a [Attribute],
    fields: Vec<Field<'a>>,
    /// The [marks](mark) of all fields: most that is asked for is not there.
    marks: u64,
    /// Whether something of an entry was asked for and found.
    is_used: Vec<Cell<bool>>,
}

impl<'a> Record<'a> {
    pub(super) fn new(entries: &'a [Attribute]) -> Self {
        let mut fields = Vec::new();
        // What begins so is of the database, and comes after a field of the same name.
        let is_of_database = |it: &Attribute| it.key.starts_with('_');
        for is_last in [false, true] {
            let next = entries.iter().enumerate().filter(|(_, it)| is_of_database(it) == is_last);
            for (entry, attribute) in next {
                add(&mut fields, plain(&attribute.key), attribute, (entry, 1));
            }
        }
        let marks = fields.iter().fold(0, |marks, field| marks | mark(&field.path));
        Record { entries, fields, marks, is_used: vec![Cell::new(false); entries.len()] }
    }

    fn find(&self, path: &str) -> Option<&Field<'a>> {
        let may_be_there = self.marks & mark(path) != 0;
        may_be_there.then(|| self.fields.iter().find(|field| field.path == path))?
    }

    /// All fields; they still count as not asked for.
    pub(super) fn fields(&self) -> &[Field<'a>] {
        &self.fields
    }

    /// The object itself.
    pub(super) fn entries(&self) -> &'a [Attribute] {
        self.entries
    }

    /// The name of a field as people find it in their file.
    pub(super) fn spelling(&self, field: &Field<'a>) -> String {
        match self.entries.get(field.entry).filter(|it| !std::ptr::eq(&it.value, field.value)) {
            Some(around) => format!("{}.{}", around.key, field.key),
            None => field.key.to_owned(),
        }
    }

    /// Whether there is a field of this name.
    pub(super) fn has(&self, path: &str) -> bool {
        self.find(path).is_some()
    }

    /// The value of a field; it still counts as not asked for, so what is around it is kept.
    pub(super) fn peek(&self, path: &str) -> Option<&'a Value> {
        self.find(path).map(|field| field.value)
    }

    /// Whether there is a field whose name `is_it` takes.
    pub(super) fn has_path(&self, is_it: impl Fn(&str) -> bool) -> bool {
        self.fields.iter().any(|field| is_it(&field.path))
    }

    /// The first of `paths` that is there and that `read` can make something of.
    pub(super) fn first<T>(
        &self,
        paths: &[&str],
        read: impl Fn(&'a Value) -> Option<T>,
    ) -> Option<T> {
        paths.iter().find_map(|path| {
            let field = self.find(path)?;
            let found = of_one(field.value, &read)?;
            self.is_used[field.entry].set(true);
            Some(found)
        })
    }

    /// Whether one of `paths` is there and as `is_it` says; it still counts as not asked for.
    pub(super) fn sees(&self, paths: &[&str], is_it: impl Fn(&'a Value) -> bool) -> bool {
        paths.iter().filter_map(|path| self.find(path)).any(|field| is_it(field.value))
    }

    /// The first field whose path `choose` takes, and that `read` can make something of.
    pub(super) fn of_path<P: Copy, T>(
        &self,
        choose: impl Fn(&str) -> Option<P>,
        read: impl Fn(&'a Value, P) -> Option<T>,
    ) -> Option<T> {
        self.fields.iter().find_map(|field| {
            let chosen = choose(&field.path)?;
            let found = of_one(field.value, |value| read(value, chosen))?;
            self.is_used[field.entry].set(true);
            Some(found)
        })
    }

    /// The same for a text that is not empty; a number is its digits.
    pub(super) fn text(&self, paths: &[&str]) -> Option<String> {
        self.first(paths, text_of).filter(|text| !text.is_empty())
    }

    /// The entries of the object of which nothing was asked for.
    pub(super) fn rest(&self) -> impl Iterator<Item = &'a Attribute> {
        self.entries
            .iter()
            .zip(&self.is_used)
            .filter(|(_, is_used)| !is_used.get())
            .map(|(it, _)| it)
    }
}

/// One of 64 bits for a path, by its length and its ends.
fn mark(path: &str) -> u64 {
    let letter = |letter: Option<&u8>| letter.copied().map_or(0, usize::from);
    let bytes = path.as_bytes();
    1 << ((bytes.len() * 5 + letter(bytes.first()) + 3 * letter(bytes.last())) % 64)
}

/// What `read` makes of a value, or of the only one in a list: Elasticsearch has such lists where it is
/// asked for `fields`.
fn of_one<'a, T>(value: &'a Value, read: impl Fn(&'a Value) -> Option<T>) -> Option<T> {
    let only = || match value {
        Value::Array(values) if values.len() == 1 => read(&values[0]),
        _ => in_union(value).and_then(&read),
    };
    read(value).or_else(only)
}

/// The value in `{"string": "a"}`: Avro's JSON names the type of whatever may be missing.
pub(super) fn in_union(value: &Value) -> Option<&Value> {
    let Value::Map(entries) = value else { return None };
    let [only] = &entries[..] else { return None };
    let is_record = matches!(only.value, Value::Map(_))
        && only.key.rsplit_once('.').is_some_and(|(_, name)| name.starts_with(char::is_uppercase));
    (is_record || matches!(&*only.key, "string" | "int" | "long" | "double" | "boolean"))
        .then_some(&only.value)
}

fn add<'a>(
    fields: &mut Vec<Field<'a>>,
    path: String,
    Attribute { key, value }: &'a Attribute,
    (entry, depth): (usize, usize),
) {
    if let Value::Map(inner) = value
        && depth < MAX_DEPTH
    {
        for attribute in inner.iter() {
            let path = format!("{path}.{}", plain(&attribute.key));
            add(fields, path, attribute, (entry, depth + 1));
        }
    }
    fields.push(Field { path, key, value, entry });
}

/// A key as all spellings of it have it.
pub(super) fn plain(key: &str) -> String {
    // Nearly all are, and every key of every span comes here.
    if key.is_ascii() {
        let mut plain = key.to_ascii_lowercase();
        plain.retain(|it| it.is_ascii_alphanumeric() || it == '.');
        return plain;
    }
    key.chars()
        .filter(|it| it.is_alphanumeric() || *it == '.')
        .flat_map(char::to_lowercase)
        .collect()
}

/// Whether a key is spelled `name` in one way or another.
pub(super) fn is_called(key: &str, name: &str) -> bool {
    // Few letters stand between words, and most keys differ by their length already.
    if key.len() < name.len() || key.len() > 2 * name.len() {
        return false;
    }
    let letters = key.bytes().filter(|it| it.is_ascii_alphanumeric());
    letters.map(|it| it.to_ascii_lowercase()).eq(name.bytes())
}

/// A text, or the digits of an integer.
pub(super) fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::Str(text) => Some(text.to_string()),
        _ => integer(value).map(|number| number.to_string()),
    }
}

/// An integer, also as `5.0`, which pandas makes of a column that lacks a value, or in quotes.
pub(super) fn integer(value: &Value) -> Option<i64> {
    /// Beyond, a double stands for several integers.
    const EXACT: f64 = 9_007_199_254_740_992.0;
    match value {
        Value::Int(number) => Some(*number),
        Value::Double(number) => {
            (number.fract() == 0.0 && number.abs() < EXACT).then_some(*number as i64)
        }
        Value::Str(text) => text.trim().parse().ok(),
        _ => None,
    }
}
