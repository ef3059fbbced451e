//! Writes a mapping as TOML that parses to an equal mapping.

use std::fmt::{self, Write as _};

use super::Mapping;
use super::rule::{Epoch, Field, Origin, Rule, Source, UNITS};

impl fmt::Display for Mapping {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut sections = Vec::from_iter(self.is_partial.then(|| "partial = true\n".to_owned()));
        sections.extend(self.rules.iter().map(|rule| table(rule, self.is_partial)));
        f.write_str(&sections.join("\n"))
    }
}

fn table(rule: &Rule, is_partial: bool) -> String {
    let strings = |texts: &[String]| list(texts.iter().map(|text| quote(text)));
    let groups = Vec::from_iter(rule.required.iter().map(|group| strings(group)));
    let conditions = rule.conditions.iter().map(|(path, values)| (path, strings(values)));
    let mut entries = vec![
        ("path", if is_partial { String::new() } else { strings(&rule.paths) }),
        ("nested", if rule.is_nested { "true".to_owned() } else { String::new() }),
        // A single group would be read as a list of groups without the outer brackets.
        ("match", if groups.is_empty() { String::new() } else { array(&groups) }),
        ("unless", strings(&rule.excluded)),
        ("when", inline_table(conditions)),
    ];
    entries.extend(Field::ALL.map(|(field, key)| (key, sources(&rule.fields[field]))));
    entries.extend([
        ("attributes", inline_table(rule.attributes.iter().map(|(key, all)| (key, sources(all))))),
        ("rename", inline_table(rule.renamed.iter().map(|(old, new)| (old, quote(new))))),
        ("inline", strings(&rule.inlined)),
        ("drop", strings(&rule.dropped)),
    ]);
    entries.retain(|(_, value)| !value.is_empty());
    let lines = entries.iter().map(|(key, value)| format!("{key} = {value}\n"));
    lines.fold("[[spans]]\n".to_owned(), |text, line| text + &line)
}

/// Formats the alternative sources of a field.
pub(crate) fn sources(sources: &[Source]) -> String {
    list(sources.iter().map(source))
}

fn source(source: &Source) -> String {
    let mut options = Vec::new();
    let unit = UNITS.iter().find(|(unit, _)| Some(*unit) == source.unit);
    options.extend(unit.map(|(_, name)| format!("unit = \"{name}\"")));
    options.extend(source.epoch.map(|epoch| match epoch {
        Epoch::Seconds(seconds) => format!("epoch = {seconds}"),
        Epoch::Trace => "epoch = \"trace\"".to_owned(),
    }));
    options.extend(source.may_be_end.then(|| "may_be_end = true".to_owned()));
    if !source.values.is_empty() {
        let values = inline_table(source.values.iter().map(|(old, new)| (old, quote(new))));
        options.push(format!("values = {values}"));
    }
    let origin = match &source.origin {
        Origin::Path(path) if options.is_empty() => return quote(path),
        Origin::Path(path) => format!("path = {}", quote(path)),
        Origin::Template(text) => format!("template = {}", quote(text)),
    };
    options.insert(0, origin);
    format!("{{ {} }}", options.join(", "))
}

/// Formats several values as an array, one value as itself, and none as an empty string.
fn list(values: impl Iterator<Item = String>) -> String {
    let values: Vec<String> = values.collect();
    if values.len() > 1 { array(&values) } else { values.concat() }
}

fn array(values: &[String]) -> String {
    format!("[{}]", values.join(", "))
}

fn inline_table<'a>(entries: impl Iterator<Item = (&'a String, String)>) -> String {
    let entries = Vec::from_iter(entries.map(|(key, value)| format!("{} = {value}", quote(key))));
    if entries.is_empty() { String::new() } else { format!("{{ {} }}", entries.join(", ")) }
}

/// Formats a TOML basic string. Keys come from the input, so line separators and bidirectional
/// controls are escaped too, and the result is safe for a terminal.
pub(crate) fn quote(text: &str) -> String {
    let mut quoted = String::from('"');
    for character in text.chars() {
        let is_layout = matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        match character {
            '"' | '\\' => quoted.extend(['\\', character]),
            _ if character.is_control() || is_layout => {
                // Writing to a string cannot fail.
                let _ = write!(quoted, "\\u{:04X}", u32::from(character));
            }
            _ => quoted.push(character),
        }
    }
    quoted + "\""
}
