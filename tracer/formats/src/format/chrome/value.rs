//! Converts attribute values to and from plain JSON, which is readable in a viewer.
//!
//! A value that JSON cannot represent becomes an object with an OTLP type key:
//! `{"bytesValue":"aGk="}`. A map whose first key is such a type key is wrapped in `mapValue`.
//! Values nested deeper than [`MAX_NESTED`] become JSON strings, because OTLP needs four JSON
//! levels per map level and readers reject more than 128.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{ArcStr, Attribute, Value};
use serde::ser::{Serialize, SerializeMap, Serializer};

use crate::format::parse::interner::Values;
use crate::format::parse::json::Cursor;
use crate::format::parse::number::{digits, non_finite_name};

/// The integers that a JavaScript number holds exactly.
const MAX_EXACT: u64 = 1 << 53;

/// Maximum nesting depth of values, counted from `args`.
const MAX_NESTED: usize = 28;

const INT: &str = "intValue";
const DOUBLE: &str = "doubleValue";
const BYTES: &str = "bytesValue";
const MAP: &str = "mapValue";

fn is_typed(key: &str) -> bool {
    matches!(key, INT | DOUBLE | BYTES | MAP)
}

/// Writes a value.
pub(super) struct PlainJson<'a>(pub(super) &'a Value);

impl Serialize for PlainJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::Str(text) => serializer.serialize_str(text),
            Value::Bool(truth) => serializer.serialize_bool(*truth),
            Value::Int(number) if number.unsigned_abs() <= MAX_EXACT => {
                serializer.serialize_i64(*number)
            }
            Value::Int(number) => typed(serializer, INT, &number.to_string()),
            Value::Double(number) => match non_finite_name(*number) {
                Some(name) => typed(serializer, DOUBLE, name),
                None => serializer.serialize_f64(*number),
            },
            Value::Bytes(bytes) => typed(serializer, BYTES, &STANDARD.encode(&**bytes)),
            Value::Array(values) => serializer.collect_seq(values.iter().map(PlainJson)),
            Value::Map(entries) => PlainMap(entries).serialize(serializer),
        }
    }
}

fn typed<S: Serializer>(serializer: S, name: &str, text: &str) -> Result<S::Ok, S::Error> {
    let mut map = serializer.serialize_map(Some(1))?;
    map.serialize_entry(name, text)?;
    map.end()
}

/// Writes attributes as an object.
pub(super) struct PlainMap<'a>(pub(super) &'a [Attribute]);

impl Serialize for PlainMap<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if !self.0.first().is_some_and(|first| is_typed(&first.key)) {
            return Entries(self.0).serialize(serializer);
        }
        let mut map = serializer.serialize_map(Some(1))?;
        map.serialize_entry(MAP, &Entries(self.0))?;
        map.end()
    }
}

struct Entries<'a>(&'a [Attribute]);

impl Serialize for Entries<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|entry| (&*entry.key, PlainJson(&entry.value))))
    }
}

/// Parses a value at the given nesting depth. `null` becomes an empty string, as in OTLP.
pub(super) fn value(
    cursor: &mut Cursor<'_>,
    values: &mut Values<'_>,
    depth: usize,
) -> Parsed<Value> {
    match cursor.peek()? {
        b'"' | b'n' => cursor.shared_text(values.interner).map(Value::Str),
        b't' | b'f' => Ok(Value::Bool(cursor.truth()?.unwrap_or_default())),
        b'{' => object(cursor, values, depth),
        b'[' => {
            let mut list = Vec::new();
            cursor.list("a list", |cursor| {
                list.push(value(cursor, values, depth + 1)?);
                Ok(())
            })?;
            Ok(nested(list.into(), depth))
        }
        b'-' | b'0'..=b'9' => number(cursor),
        _ => Err(cursor.unexpected("a value")),
    }
}

fn number(cursor: &mut Cursor<'_>) -> Parsed<Value> {
    let bytes = cursor.number()?;
    if let Some(number) = digits(bytes).and_then(|number| i64::try_from(number).ok()) {
        return Ok(Value::Int(number));
    }
    let text = str::from_utf8(bytes).unwrap_or_default();
    match text.parse::<i64>() {
        // Only a double has a negative zero.
        Ok(number) if number != 0 => return Ok(Value::Int(number)),
        // A double would round it.
        _ if text.parse::<u64>().is_ok() => return Ok(Value::Str(text.into())),
        _ => {}
    }
    let number = text.parse::<f64>().ok().filter(|number| number.is_finite());
    let too_large = || Fault::syntax(cursor.at, "number out of range");
    number.map(Value::Double).ok_or_else(too_large)
}

fn object(cursor: &mut Cursor<'_>, values: &mut Values<'_>, depth: usize) -> Parsed<Value> {
    let mut entries = entries(cursor, values, depth, true)?;
    if entries.is_empty() {
        return Ok(entries.into());
    }
    Ok(untyped(&mut entries).unwrap_or_else(|| nested(entries.into(), depth)))
}

/// Parses the entries of an object. The first may be a map that was wrapped because its own first
/// key looks like a type key.
fn entries(
    cursor: &mut Cursor<'_>,
    values: &mut Values<'_>,
    depth: usize,
    may_wrap: bool,
) -> Parsed<Vec<Attribute>> {
    let first = values.scratch.len();
    cursor.object("an object", |cursor, key| {
        let is_wrapped = may_wrap && key == MAP.as_bytes() && values.scratch.len() == first;
        let value = match is_wrapped && cursor.peek()? == b'{' {
            true => nested(entries(cursor, values, depth + 1, false)?.into(), depth + 1),
            false => value(cursor, values, depth + 1)?,
        };
        push(cursor, values, key, value)
    })?;
    Ok(values.scratch.split_off(first))
}

/// Parses the remaining entries of a partly consumed object.
pub(super) fn more_entries(
    cursor: &mut Cursor<'_>,
    values: &mut Values<'_>,
) -> Parsed<Vec<Attribute>> {
    let first = values.scratch.len();
    while let Some(key) = cursor.next_key(false)? {
        let value = value(cursor, values, 1)?;
        push(cursor, values, &key, value)?;
    }
    Ok(values.scratch.split_off(first))
}

fn push(cursor: &Cursor<'_>, values: &mut Values<'_>, key: &[u8], value: Value) -> Parsed<()> {
    let key = values.interner.name(key);
    let key = key.ok_or_else(|| Fault::invalid(cursor.at, "a key that is not UTF-8"))?;
    values.scratch.push(Attribute { key, value });
    Ok(())
}

/// Returns a list or map, or its JSON string if it is the first level that is too deep.
fn nested(value: Value, depth: usize) -> Value {
    if depth != MAX_NESTED {
        return value;
    }
    let text = serde_json::to_string(&PlainJson(&value));
    Value::Str(text.unwrap_or_default().into())
}

/// Unwraps an object that is one of the typed forms.
fn untyped(entries: &mut Vec<Attribute>) -> Option<Value> {
    let [Attribute { key, value }] = &mut entries[..] else { return None };
    match (&**key, &*value) {
        (INT, Value::Str(text)) => text.parse().ok().map(Value::Int),
        (DOUBLE, Value::Str(text)) => text.parse().ok().map(Value::Double),
        (BYTES, Value::Str(text)) => STANDARD.decode(&**text).ok().map(Value::from),
        (MAP, Value::Map(_)) => entries.pop().map(|only| only.value),
        _ => None,
    }
}

/// Converts a scalar to an id string, so that quoted and unquoted numbers are equal.
pub(super) fn label(value: &Value) -> Option<ArcStr> {
    match value {
        Value::Str(text) => Some(ArcStr::clone(text)),
        Value::Int(number) => Some(number.to_string().into()),
        Value::Double(number) => Some(number.to_string().into()),
        Value::Bool(_) | Value::Bytes(_) | Value::Array(_) | Value::Map(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::builder::Builder;

    fn through(value: &Value) -> Value {
        // Terminate the text, since a number at its end could continue.
        let text = serde_json::to_string(&PlainJson(value)).expect("writes to memory") + "\n";
        let mut builder = Builder::default();
        super::value(&mut Cursor::new(text.as_bytes()), &mut builder.values(), 0).expect(&text)
    }

    fn map(entries: &[(&str, Value)]) -> Value {
        let entry =
            |(key, value): &(&str, Value)| Attribute { key: (*key).into(), value: value.clone() };
        entries.iter().map(entry).collect::<Vec<_>>().into()
    }

    #[test]
    fn maps_that_look_typed_stay_maps() {
        let text = |text: &str| Value::Str(text.into());
        let int = map(&[("intValue", text("5"))]);
        for value in [
            int.clone(),
            map(&[("mapValue", int.clone())]),
            map(&[("mapValue", int.clone()), ("x", int.clone())]),
            map(&[("x", int.clone()), ("mapValue", int)]),
            map(&[("mapValue", text("5"))]),
            map(&[("bytesValue", text("!"))]),
            map(&[]),
        ] {
            assert_eq!(through(&value), value);
        }
    }

    #[test]
    fn deeply_nested_values_become_strings() {
        let deep =
            |levels: usize| (0..levels).fold(Value::Bool(true), |inner, _| vec![inner].into());
        assert_eq!(through(&deep(MAX_NESTED)), deep(MAX_NESTED));
        let mut value = through(&deep(MAX_NESTED + 3));
        for _ in 0..MAX_NESTED {
            let Value::Array(mut values) = value else { panic!("{value:?}") };
            value = values.remove(0);
        }
        assert_eq!(value, Value::Str("[[[true]]]".into()));
    }

    #[test]
    fn non_json_values_get_a_type_key() {
        for value in [
            Value::Int(i64::MIN),
            Value::Int(i64::MAX),
            Value::Int(-3),
            Value::Double(2.0),
            Value::Double(-0.0),
            Value::Double(1e300),
            Value::Double(f64::NEG_INFINITY),
            vec![0_u8, 255].into(),
            vec![Value::Bool(true), Vec::<Value>::new().into()].into(),
        ] {
            assert_eq!(through(&value), value);
        }
    }
}
