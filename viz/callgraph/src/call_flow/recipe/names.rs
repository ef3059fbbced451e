//! Locates the names in the text of a recipe, to report their lines and to rename them in place.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::aliases::ends_with;
use crate::call_flow::CallFlowError;
use crate::call_flow::entry::parse;
use crate::call_flow::snapshot::Rename;

/// A name of a node, and its bytes in the recipe with any quotes.
type Mention = (String, Range<usize>);

/// Returns the line of a byte, from 0.
pub(super) fn line_at(text: &str, offset: usize) -> usize {
    text.bytes().take(offset).filter(|byte| *byte == b'\n').count()
}

/// Returns the line of a top-level key, from 0; the first line if it is missing.
pub fn line_of_key(text: &str, key: &str) -> usize {
    let Ok(table) = DeTable::parse(text) else { return 0 };
    table
        .get_ref()
        .keys()
        .find(|known| known.get_ref() == key)
        .map_or(0, |key| line_at(text, key.span().start))
}

/// Returns the line of the name that `error` is about, from 0.
pub fn line_of_error(text: &str, error: &CallFlowError) -> usize {
    // An error names either a whole entry, or one name in it.
    let mut mentions = [entries(text), mentions(text)].concat();
    mentions.sort_by_key(|(_, range)| range.start);

    // These errors come from notes, groups and edges, which usually follow `show`.
    if matches!(
        error,
        CallFlowError::NotDrawn { .. }
            | CallFlowError::Ambiguous { .. }
            | CallFlowError::InTwoGroups { .. }
            | CallFlowError::NotQuotable { .. }
    ) {
        mentions.reverse();
    }
    mentions
        .iter()
        .find(|(name, _)| Some(name.as_str()) == error.name())
        .map_or(0, |(_, range)| line_at(text, range.start))
}

/// Returns the line of the first entry that is `name`, from 0.
pub fn line_of_name(text: &str, name: &str) -> usize {
    let entry = entries(text).into_iter().find(|(entry, _)| entry == name);
    entry.map_or(0, |(_, range)| line_at(text, range.start))
}

/// Returns the recipe with the new names, each qualified as the old one was. All else is kept.
pub fn renamed(text: &str, renames: &[Rename]) -> String {
    let mut fixed = text.to_owned();
    for (name, range) in mentions(text).into_iter().rev() {
        let function = name
            .trim_start_matches("closure in ")
            .trim_end_matches("::{closure}")
            .trim_end_matches("()");
        let mut candidates = renames.iter().filter_map(|rename| new_name(function, rename));
        if let (Some(new), None) = (candidates.next(), candidates.next()) {
            let new = name.replacen(function, &new, 1);
            fixed.replace_range(range.clone(), &text[range].replacen(&name, &new, 1));
        }
    }
    fixed
}

fn new_name(typed: &str, Rename { old, new, is_short_name_shared, .. }: &Rename) -> Option<String> {
    if !typed.contains("::") && ends_with(old, typed) {
        return new.rsplit("::").next().filter(|_| !is_short_name_shared).map(str::to_owned);
    }
    // `Queue::push` is not the free function `push`.
    let modules = typed
        .strip_suffix(old)
        .filter(|modules| ends_with(typed, old) && !modules.contains(char::is_uppercase))?;
    Some(format!("{modules}{new}"))
}

/// Returns the names of functions in the order of the text.
fn mentions(text: &str) -> Vec<Mention> {
    let conditions = condition_keys(text);
    let entries = entries(text).into_iter().filter(|entry| !conditions.contains(entry));
    entries.flat_map(|entry| split_entry(text, entry)).collect()
}

fn condition_keys(text: &str) -> Vec<Mention> {
    let Ok(table) = DeTable::parse(text) else { return Vec::new() };
    let Some(DeValue::Table(labels)) = table.get_ref().get("conditions").map(Spanned::get_ref)
    else {
        return Vec::new();
    };
    labels.keys().map(|code| (code.get_ref().to_string(), code.span())).collect()
}

/// Returns the strings that refer to the source, in the order of the text.
fn entries(text: &str) -> Vec<Mention> {
    let Ok(table) = DeTable::parse(text) else { return Vec::new() };
    let mut found = Vec::new();
    for (key, value) in table.get_ref() {
        match (&**key.get_ref(), value.get_ref()) {
            ("notes" | "names" | "conditions" | "frames" | "quote", DeValue::Table(notes)) => {
                found.extend(notes.keys().map(|name| (name.get_ref().to_string(), name.span())))
            }
            ("groups", DeValue::Table(groups)) => {
                groups.values().for_each(|names| add_strings(names, &mut found))
            }
            ("root" | "to" | "show" | "hide" | "expand" | "edges" | "hide-edges", _)
            | ("highlight" | "quote" | "number" | "branches", _) => add_strings(value, &mut found),
            _ => {}
        }
    }
    found.sort_by_key(|(_, range)| range.start);
    found
}

/// Splits an entry such as `commit > flush after swap` into its names.
fn split_entry(text: &str, (entry, range): Mention) -> Vec<Mention> {
    let written = parse(&entry);
    let names = written.iter().flat_map(|written| [Some(written.name), written.anchor()]).flatten();

    let mut start = range.start;
    let mut parts = Vec::new();
    for name in names {
        // A name with an escape sequence is not found, and stays as it is.
        let Some(offset) = text[start..range.end].find(name) else { break };
        parts.push((name.to_owned(), start + offset..start + offset + name.len()));
        start += offset + name.len();
    }
    parts
}

fn add_strings(value: &Spanned<DeValue<'_>>, found: &mut Vec<Mention>) {
    match value.get_ref() {
        DeValue::String(name) => found.push((name.to_string(), value.span())),
        DeValue::Array(items) => items.iter().for_each(|item| add_strings(item, found)),
        DeValue::Table(edge) => edge
            .iter()
            .filter(|(key, _)| key.get_ref() != "label")
            .for_each(|(_, end)| add_strings(end, found)),
        _ => {}
    }
}
