//! Reads the records of hclog, the logger of Vault, Nomad and Consul.
//!
//! A text record is `TIME [LEVEL] module: message: key=value ...`. A JSON record is rewritten to that
//! form, so one message table serves both. Its keys are sorted, so a template must not rely on their order.

use std::borrow::Cow;
use std::fmt::Write as _;

use super::brackets::Pair;
use super::json::{JsonFields, quoted};

/// The keys whose JSON value is a Go `time.Duration`, in nanoseconds.
const DURATIONS: [&str; 4] = ["time", "duration", "latency", "timeout"];

/// Returns the text form of a JSON record, or `None` if hclog did not write it.
pub(crate) fn as_text(fields: &[Pair<'_>]) -> Option<String> {
    let get = |name| fields.iter().find(|(key, _)| key == name).map(|(_, value)| &**value);
    let message = get("@message")?;
    let level = get("@level")?.to_ascii_uppercase();
    let [time, module] = ["@timestamp", "@module"].map(|name| get(name).unwrap_or_default());
    let mut text = format!("{time} [{level}] {module}: {}:", message.trim_end());
    for (key, value) in fields.iter().filter(|(key, _)| !key.starts_with('@')) {
        let value = server(value).map_or(Cow::Borrowed(&**value), Cow::Owned);
        let is_number = !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit());
        let _ = match value.contains([' ', '"', '\n']) {
            true => write!(text, " {key}={value:?}"),
            false if is_number && DURATIONS.contains(&&**key) => write!(text, " {key}={value}ns"),
            false => write!(text, " {key}={value}"),
        };
    }
    Some(text)
}

/// Formats a `raft.Server` object as Go prints it: `{Voter n2 10.0.0.2:8300}`.
fn server(value: &str) -> Option<String> {
    let object = Some(value).filter(|value| value.starts_with('{'))?;
    let get = |name| JsonFields::new(object).find(|(key, _)| key == name).map(|(_, value)| value);
    let suffrage = if get("Suffrage")? == "0" { "Voter" } else { "Nonvoter" };
    Some(format!("{{{suffrage} {} {}}}", get("ID")?, get("Address")?))
}

/// Iterates over the `key=value` pairs of a text record.
pub(crate) fn pairs(text: &str) -> impl Iterator<Item = (&str, Cow<'_, str>)> {
    let mut rest = text;
    std::iter::from_fn(move || {
        let (before, after) = rest.split_once('=')?;
        let (value, length) = quoted(after).unwrap_or_else(|| {
            let value = after.split(char::is_whitespace).next().unwrap_or(after);
            (Cow::Borrowed(value), value.len())
        });
        rest = after.get(length..).unwrap_or_default();
        Some((before.rsplit(' ').next().unwrap_or(before), value))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_json_record_has_the_pairs_of_its_text_form() {
        let json = r#"{"@level":"warn","@message":"failed to contact","@module":"raft","@timestamp":"T","error":"a \"b\" c=d","peer":{"Suffrage":1,"ID":"n2","Address":"h:1"},"time":2500}"#;
        let text = as_text(&JsonFields::new(json).collect::<Vec<_>>()).unwrap();
        assert!(text.starts_with("T [WARN] raft: failed to contact: error="), "{text}");
        let expected =
            [("error", "a \"b\" c=d"), ("peer", "{Nonvoter n2 h:1}"), ("time", "2500ns")];
        assert_eq!(
            pairs(&text).collect::<Vec<_>>(),
            expected.map(|(key, value)| (key, value.into()))
        );
    }
}
