//! Reads the resource attributes in `OTEL_RESOURCE_ATTRIBUTES` and `OTEL_SERVICE_NAME`.

use raftlens_model::conventions::SERVICE_NAME;

use crate::warn::warn;

const ATTRIBUTES: &str = "OTEL_RESOURCE_ATTRIBUTES";

/// Returns the attributes that the environment gives. A later one overrides an earlier one.
pub(crate) fn resource_attributes() -> Vec<(String, String)> {
    let variable = |name| std::env::var(name).unwrap_or_default();
    let mut attributes = parse(&variable(ATTRIBUTES));
    let name = Some(variable("OTEL_SERVICE_NAME")).filter(|name| !name.is_empty());
    attributes.extend(name.map(|name| (SERVICE_NAME.to_owned(), name)));
    attributes
}

/// Parses `key=value,key=value`, where both sides are percent-encoded.
fn parse(list: &str) -> Vec<(String, String)> {
    let entries = list.split(',').filter(|entry| !entry.trim().is_empty());
    let attributes = entries.filter_map(|entry| {
        let pair = entry.split_once('=').filter(|(key, _)| !key.trim().is_empty());
        if pair.is_none() {
            warn(&format!("{ATTRIBUTES} has {entry:?}, which is ignored: expected key=value"));
        }
        pair.map(|(key, value)| (percent_decode(key.trim()), percent_decode(value.trim())))
    });
    attributes.collect()
}

/// Decodes `%20` and the like. Any other `%` stays.
fn percent_decode(text: &str) -> String {
    let mut pieces = text.split('%');
    let mut bytes = pieces.next().unwrap_or_default().as_bytes().to_vec();
    for piece in pieces {
        let digits = piece.get(..2).filter(|digits| !digits.starts_with('+'));
        let byte = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok());
        bytes.push(byte.unwrap_or(b'%'));
        bytes.extend(&piece.as_bytes()[if byte.is_some() { 2 } else { 0 }..]);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_percent_decoded_and_invalid_entries_skipped() {
        let expected = [("team", "a b,é"), ("load", "5%"), ("query", "x=%é")];
        let parsed = parse("team=a%20b%2C%C3%A9, load = 5%,,junk,query=x=%é");
        assert_eq!(parsed, expected.map(|(key, value)| (key.to_owned(), value.to_owned())));
    }
}
