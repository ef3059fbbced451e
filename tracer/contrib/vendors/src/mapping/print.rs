//! Writes a mapping as TOML that parses to an equal mapping.

use std::fmt::{self, Write as _};

use raftlens_formats::internal::format::Unit;

use super::Mapping;
use super::rule::{Epoch, Field, Origin, Rule, RuleSection, Source, UNITS};

impl fmt::Display for Mapping {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut sections = Vec::from_iter(self.is_partial.then(|| "partial = true\n".to_owned()));
        for (section, rules) in [
            (RuleSection::Spans, &self.rules),
            (RuleSection::Hints, &self.hints),
            (RuleSection::Envelopes, &self.envelopes),
        ] {
            sections.extend(rules.iter().map(|rule| table(rule, section, self.is_partial)));
        }
        f.write_str(&sections.join("\n"))
    }
}

fn table(rule: &Rule, section: RuleSection, is_partial: bool) -> String {
    let flag = |is_set: bool| if is_set { "true".to_owned() } else { String::new() };
    let strings = |texts: &[String]| list(texts.iter().map(|text| quote(text)));
    let groups = Vec::from_iter(rule.required.iter().map(|group| strings(group)));
    let conditions = rule.conditions.iter().map(|(path, values)| (path, strings(values)));
    let mut entries = vec![
        ("path", if is_partial { String::new() } else { strings(&rule.paths) }),
        ("nested", flag(rule.is_nested)),
        // A single group would be read as a list of groups without the outer brackets.
        ("match", if groups.is_empty() { String::new() } else { array(&groups) }),
        ("unless", strings(&rule.excluded)),
        ("when", inline_table(conditions)),
        (
            "when_unit",
            inline_table(
                rule.unit_conditions.iter().map(|(path, unit)| (path, unit_name(*unit, 1))),
            ),
        ),
        ("fallback", flag(rule.is_fallback)),
        ("summary", flag(rule.is_summary)),
        ("skip", strings(&rule.skipped)),
        ("duration_unit", rule.duration_unit.map(|unit| unit_name(unit, 1)).unwrap_or_default()),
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
    lines.fold(format!("[[{}]]\n", section.key()), |text, line| text + &line)
}

/// Formats the alternative sources of a field.
pub fn sources(sources: &[Source]) -> String {
    list(sources.iter().map(source))
}

fn unit_name(unit: Unit, scale: u32) -> String {
    let name = UNITS.iter().find(|(known, _)| *known == unit).map_or("", |(_, name)| name);
    if scale == 1 { quote(name) } else { quote(&format!("{scale}{name}")) }
}

fn source(source: &Source) -> String {
    let mut options = Vec::new();
    options.extend(source.unit.map(|unit| format!("unit = {}", unit_name(unit, source.scale))));
    options.extend(source.epoch.as_ref().map(|epoch| match epoch {
        Epoch::Seconds(seconds) => format!("epoch = {seconds}"),
        Epoch::Path(path) => format!("epoch = {{ path = {} }}", quote(path)),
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
pub fn quote(text: &str) -> String {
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
