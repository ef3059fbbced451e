//! Finds the mistakes in a caller's mapping: entries that match nothing, or values of the wrong kind.

use std::cmp::Reverse;

use raftlens_formats::internal::format::scalars::number;
use raftlens_formats::internal::format::{Notice, Notices, abbreviate, timestamp};
use raftlens_model::redact::Redaction;
use raftlens_model::{Attribute, Value};

use super::rows::Rows;
use crate::generic::durations::stated;
use crate::mapping::print;
use crate::mapping::resolve::Resolved;
use crate::mapping::rule::{Field, PerField, Rule, TOP_LEVEL};

/// Maximum number of keys that a notice suggests.
const MAX_KEYS: usize = 12;
/// Maximum number of records, and of keys, from which they are chosen.
const SAMPLE: usize = 200;

/// The use of a mapping in the input so far.
#[derive(Default)]
pub(super) struct Usage {
    rules: Vec<RuleUsage>,
    /// The keys of the lists in the first chunk.
    lists: Vec<String>,
}

#[derive(Default)]
struct RuleUsage {
    /// The keys of the first records that the rule applied to. A root span has none for its parent.
    keys: Option<Vec<String>>,
    records: usize,
    fields: PerField<FieldUsage>,
    /// Whether each entry of [`other_entries`] has matched a record.
    others: Vec<bool>,
    /// Whether one of its spans failed.
    has_failure: bool,
}

#[derive(Default)]
enum FieldUsage {
    #[default]
    Missing,
    /// No value was usable; holds the first one.
    Invalid(String),
    Valid,
}

impl Usage {
    pub(super) fn begin_chunk(&mut self, rules: usize, rows: &Rows<'_>) {
        self.rules.resize_with(rules, RuleUsage::default);
        if self.lists.is_empty() {
            let keys = rows
                .lists
                .iter()
                .map(|list| if list.key.is_empty() { TOP_LEVEL } else { list.key });
            self.lists = keys.take(MAX_KEYS).map(abbreviate).collect();
        }
    }

    /// Records that the rule with this index applied to a record.
    pub(super) fn observe(&mut self, rule: usize, entries: &[Attribute], record: &Resolved<'_>) {
        let usage = &mut self.rules[rule];
        usage.records += 1;
        if usage.records <= SAMPLE {
            let keys = usage.keys.get_or_insert_default();
            for key in entries.iter().take(SAMPLE).map(|entry| abbreviate(&entry.key)) {
                if keys.len() < SAMPLE && !keys.contains(&key) {
                    keys.push(key);
                }
            }
        }
        for (field, _) in Field::ALL {
            let usage = &mut usage.fields[field];
            match (&*usage, record.get(field)) {
                (FieldUsage::Valid, _) | (_, None) => {}
                (_, Some(value)) if is_valid(field, value) => *usage = FieldUsage::Valid,
                (FieldUsage::Missing, Some(value)) => *usage = FieldUsage::Invalid(describe(value)),
                (FieldUsage::Invalid(_), _) => {}
            }
        }

        for (at, is_matched) in record.matched_entries().enumerate() {
            match usage.others.get_mut(at) {
                Some(has_matched) => *has_matched |= is_matched,
                None => usage.others.push(is_matched),
            }
        }
    }

    /// Records that the rule with this index gave a span that failed.
    pub(super) fn observe_failure(&mut self, rule: usize) {
        self.rules[rule].has_failure = true;
    }

    /// Adds a notice for each entry that gave no usable value.
    pub(super) fn report(self, rules: &[Rule], notices: &mut Notices) {
        for (rule, usage) in rules.iter().zip(self.rules) {
            let Some(keys) = usage.keys else {
                let paths = Vec::from_iter(rule.paths.iter().map(|path| print::quote(path)));
                let entry = format!("[[spans]] with path = {}", paths.join(", "));
                notices.add(Notice::UnusedMapping { entry, available: self.lists.clone() });
                continue;
            };
            for (field, key) in Field::ALL.into_iter().filter(|(field, _)| rule.maps(*field)) {
                let entry = format!("{key} = {}", print::sources(&rule.fields[field]));
                match &usage.fields[field] {
                    // An input without failures has no status messages.
                    FieldUsage::Missing if field != Field::StatusMessage || usage.has_failure => {
                        let available = closest(&keys, &print::sources(&rule.fields[field]));
                        notices.add(Notice::UnusedMapping { entry, available });
                    }
                    FieldUsage::Invalid(example) => {
                        notices.add(Notice::InvalidMappedValue { entry, example: example.clone() });
                    }
                    FieldUsage::Missing | FieldUsage::Valid => {}
                }
            }

            for (entry, _) in other_entries(rule).zip(usage.others).filter(|(_, used)| !used) {
                let available = closest(&keys, &entry);
                notices.add(Notice::UnusedMapping { entry, available });
            }
        }
    }
}

/// Prints the entries of `attributes`, `rename`, `inline` and `drop`, in the order of
/// [`Resolved::matched_entries`].
fn other_entries(rule: &Rule) -> impl Iterator<Item = String> {
    let attributes = rule.attributes.iter().map(|(key, sources)| {
        format!("attributes.{} = {}", print::quote(key), print::sources(sources))
    });
    let renamed = rule.renamed.iter().map(|(old, _)| format!("rename.{}", print::quote(old)));
    let inlined = rule.inlined.iter().map(|path| format!("inline = {}", print::quote(path)));
    let dropped = rule.dropped.iter().map(|key| format!("drop = {}", print::quote(key)));
    attributes.chain(renamed).chain(inlined).chain(dropped)
}

/// Returns up to [`MAX_KEYS`] keys. Of more, those that share the most character pairs with `wanted`.
fn closest(keys: &[String], wanted: &str) -> Vec<String> {
    let (mut keys, wanted) = (keys.to_vec(), wanted.to_ascii_lowercase());
    if keys.len() > MAX_KEYS {
        let is_shared = |pair: &&[u8]| memchr::memmem::find(wanted.as_bytes(), pair).is_some();
        let shared =
            |key: &String| key.to_ascii_lowercase().as_bytes().windows(2).filter(is_shared).count();
        keys.sort_by_key(|key| Reverse(shared(key)));
        keys.truncate(MAX_KEYS);
    }
    keys
}

fn is_valid(field: Field, value: &Value) -> bool {
    match field {
        Field::Start | Field::End => number(value).is_some() || timestamp(value).is_some(),
        Field::Duration => number(value).is_some() || stated(value).is_some(),
        // The generic reader understands structured ones.
        Field::Status | Field::StatusMessage | Field::Service | Field::Kind => true,
        _ => !matches!(value, Value::Map(_) | Value::Array(_)),
    }
}

fn describe(value: &Value) -> String {
    match value {
        Value::Map(entries) => {
            let keys = entries.iter().take(MAX_KEYS).map(|entry| abbreviate(&entry.key));
            format!("an object with the keys {}", keys.collect::<Vec<_>>().join(", "))
        }
        Value::Array(_) => "an array".to_owned(),
        Value::Str(text) => print::quote(&abbreviate(&Redaction::SECRETS.text(text))),
        _ => "a value of another type".to_owned(),
    }
}
