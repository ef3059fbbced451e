//! Reads spans from YAML test fixtures: collector inputs and outputs, and recorded requests with
//! spans in their bodies.
//!
//! Each document is converted to JSON and passed to the reader for its kind. That uses the events of
//! saphyr, and not serde-saphyr: detection has only a prefix, and `convert --partial` keeps what precedes an error.

use raftlens_formats::internal::format::{Builder, Chunk, InputPrefix, Reader, known_kind};
use raftlens_model::internal::fault::{Fault, Parsed};
use saphyr_parser::{Event, Parser, ScalarStyle};

/// Returns whether the input is YAML that may contain spans.
pub(super) fn recognizes(input: &InputPrefix<'_>) -> bool {
    let line = input.text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii_end);
    let first = line.clone().find(|line| !line.is_empty() && line[0] != b'#' && *line != b"---");
    let has_key =
        first.is_some_and(|line| line.ends_with(b":") || line.windows(2).any(|pair| pair == b": "));
    // Box-drawing characters from a terminal would be parsed as part of keys and values.
    let is_framed = first.is_some_and(|line| matches!(line, [0xe2, 0x94 | 0x95, ..]));
    if input.is_json() || !has_key || is_framed {
        return false;
    }

    // Detection comes back here with the translation. An object or a list ends at the test above, but a
    // string is YAML again, and would be translated without end.
    let json = json_of(&characters(input.text)).text;
    json.starts_with(['{', '[']) && known_kind(json.as_bytes()).is_ok()
}

/// Reads all documents at the end of the input, because the parser is not incremental.
pub(super) struct Yaml;

impl Reader for Yaml {
    fn advance(&mut self, chunk: Chunk<'_>, _: &mut Builder, _: usize) -> (usize, Parsed<()>) {
        (0, Err(Fault::cut(chunk.bytes.len())))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        let json = json_of(&characters(rest.bytes));
        let text = json.text.as_bytes();
        let kind = known_kind(text).map_err(|error| Fault::invalid(0, error.to_string()))?;
        let mut reader = (kind.reader)(text);
        let (taken, outcome) =
            reader.advance(Chunk { bytes: text, before: 0 }, builder, usize::MAX);
        let outcome = match outcome {
            Err(fault) if fault.is_truncated() => {
                reader.end(Chunk { bytes: &text[taken..], before: taken }, builder)
            }
            outcome => outcome,
        };
        reader.finish(builder);
        // Invalid YAML yields truncated JSON. An offset into that JSON would be meaningless to the
        // user.
        json.fault.map_or_else(|| outcome.map_err(|fault| Box::new(Fault { at: 0, ..*fault })), Err)
    }
}

fn characters(text: &[u8]) -> std::borrow::Cow<'_, str> {
    String::from_utf8_lossy(text)
}

/// The JSON translation of YAML, up to the first syntax error.
struct Json {
    text: String,
    fault: Option<Box<Fault>>,
}

/// An unclosed sequence or mapping.
enum Open {
    List,
    /// A mapping, with the key whose value comes next.
    Object {
        key: Option<String>,
    },
}

fn json_of(yaml: &str) -> Json {
    let mut json = Json { text: String::new(), fault: None };
    let mut open: Vec<Open> = Vec::new();
    for event in Parser::new_from_str(yaml) {
        let (event, place) = match event {
            Ok((event, span)) => (Ok(event), span.start.index()),
            Err(error) => (Err(error.info().to_owned()), error.marker().index()),
        };
        if let Err(reason) = event.and_then(|event| add(event, &mut json.text, &mut open)) {
            // The parser counts characters, not bytes.
            let at = yaml.char_indices().nth(place).map_or(yaml.len(), |(at, _)| at);
            json.fault = Some(Fault::syntax(at, reason));
            break;
        }
    }
    json
}

fn add(event: Event<'_>, text: &mut String, open: &mut Vec<Open>) -> Result<(), String> {
    if let (Event::Scalar(scalar, ..), Some(Open::Object { key: key @ None })) =
        (&event, open.last_mut())
    {
        separate(text);
        text.push_str(&quoted(scalar));
        text.push(':');
        *key = Some(scalar.to_string());
        return Ok(());
    }
    let is_value = matches!(
        event,
        Event::Scalar(..) | Event::Alias(_) | Event::SequenceStart(..) | Event::MappingStart(..)
    );
    let mut key = None;
    if is_value {
        match open.last_mut() {
            Some(Open::Object { key: None }) => {
                return Err("a key is a list or an object, which JSON cannot have".to_owned());
            }
            Some(Open::Object { key: of_this }) => key = of_this.take(),
            _ => separate(text),
        }
    }
    match event {
        Event::DocumentEnd => text.push('\n'),
        Event::SequenceStart(..) => {
            text.push('[');
            open.push(Open::List);
        }
        Event::MappingStart(..) => {
            text.push('{');
            open.push(Open::Object { key: None });
        }
        Event::SequenceEnd | Event::MappingEnd => {
            let is_list = matches!(open.pop(), Some(Open::List));
            text.push(if is_list { ']' } else { '}' });
        }
        // Aliases are not expanded: a few lines could exhaust memory (the billion laughs attack).
        Event::Alias(_) => return Err("an alias is not read; write its value instead".to_owned()),
        Event::Scalar(scalar, style, ..) => {
            let is_plain = matches!(style, ScalarStyle::Plain);
            text.push_str(&value(&scalar, &key.unwrap_or_default(), is_plain));
        }
        _ => {}
    }
    Ok(())
}

fn separate(text: &mut String) {
    if !text.is_empty() && !text.ends_with(['{', '[', ':', '\n']) {
        text.push(',');
    }
}

/// Converts a scalar to JSON. An id stays a string even if it looks like a number.
fn value(scalar: &str, key: &str, is_plain: bool) -> String {
    let is_id = key.to_ascii_lowercase().ends_with("id");
    let is_number = || serde_json::from_str::<serde_json::Number>(scalar).is_ok();
    match scalar {
        _ if !is_plain => quoted(scalar),
        "" | "~" | "null" | "Null" | "NULL" => "null".to_owned(),
        "true" | "True" | "TRUE" => "true".to_owned(),
        "false" | "False" | "FALSE" => "false".to_owned(),
        _ if !is_id && is_number() => scalar.to_owned(),
        _ => quoted(scalar),
    }
}

fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn yaml_becomes_json() {
        let yaml = "# kept\na: 1\nspanId: 0012\nlist:\n  - x: \"2\"\n    y: ~\n  - [true, 'b']\nempty: {}\n---\nb: *a\n";
        let json = json_of(yaml);
        let expected = "{\"a\":1,\"spanId\":\"0012\",\"list\":[{\"x\":\"2\",\"y\":null},[true,\"b\"]],\"empty\":{}}\n";
        assert_eq!(json.text.split_inclusive('\n').next(), Some(expected));
    }

    #[test]
    fn a_scalar_is_no_trace() {
        for text in [
            "\"status: gone\"\n",
            "'a: b'",
            "> from: ann\n> to: bob\n",
            "|\n  a: b\n",
            "> a: b\n  c: d",
        ] {
            assert!(!recognizes(&InputPrefix::new(text.as_bytes())), "{text}");
        }
    }

    #[test]
    fn a_fault_has_its_position() {
        let json = json_of("a: 1\nb: [1, 2\nc: }\n");
        assert!(json.text.starts_with("{\"a\":1,\"b\":[1"), "{}", json.text);
        assert!(json.fault.is_some_and(|fault| fault.at > 4));
    }
}
