//! The catalog of causes: one entry for each label that a report can print.
//!
//! The TOML files here, and those of the contrib crates, say what a label means, what its evidence is, and how to confirm a fix. The
//! advice is not repeated there: it is read from the tables of the detectors, so an entry and a report
//! always agree. Only a label that reports print without advice has its own.

use std::sync::OnceLock;

use serde::Deserialize;

use crate::prepare::defects::DefectKind;
use crate::report::extensions;
use crate::results::cause::Cause;
use crate::results::finding::Pattern;
use crate::results::label::FindingLabel;

fn files() -> Vec<&'static str> {
    let others = [extensions::services().catalog(), include_str!("defects.toml")];
    [&[include_str!("stores.toml")], extensions::logs().catalogs(), &others].concat()
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    groups: Vec<CatalogGroup>,
}

/// The entries on one subject.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CatalogGroup {
    /// The subject, as a heading.
    pub title: String,
    /// The entries, those for traces first.
    pub entries: Vec<Entry>,
}

/// The description of one label.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// The label as reports print it.
    pub label: String,
    /// The meaning in a few words.
    pub summary: String,
    /// What happened, in full sentences.
    pub meaning: String,
    /// What shows it in traces, logs or metrics.
    pub evidence: String,
    /// What to do, if reports have no advice for this label.
    pub advice: Option<String>,
    /// What is true once it is fixed.
    pub confirm: String,
}

/// One step to take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Advice {
    /// The store that it applies to; `None` for any.
    pub store: Option<&'static str>,
    /// The step, as in the `help:` line of a report.
    pub text: &'static str,
}

/// Returns the whole catalog. A unit test ensures that its files are valid.
pub fn groups() -> &'static [CatalogGroup] {
    static GROUPS: OnceLock<Vec<CatalogGroup>> = OnceLock::new();
    GROUPS.get_or_init(|| {
        let files =
            files().into_iter().map(|text| toml::from_str::<File>(text).unwrap_or_default());

        let mut groups: Vec<CatalogGroup> = Vec::new();
        for group in files.flat_map(|file| file.groups) {
            match groups.iter_mut().find(|known| known.title == group.title) {
                Some(known) => known.entries.extend(group.entries),
                None => groups.push(group),
            }
        }
        groups
    })
}

/// Returns every entry, in the order of the catalog.
pub fn entries() -> impl Iterator<Item = &'static Entry> {
    groups().iter().flat_map(|group| &group.entries)
}

/// Returns the entry for a label, as a user may have copied or typed it: `cause[disk_sync]:`,
/// `Disk-Sync`, or the name of a pattern in JSON.
pub fn find(name: &str) -> Option<&'static Entry> {
    let name = name.trim().trim_end_matches(':');
    let name = name.strip_prefix("cause[").and_then(|rest| rest.strip_suffix(']')).unwrap_or(name);
    // `explain` labels one failed request `error`.
    let name = if name == "error" { FindingLabel::Errors.as_str() } else { name };
    let pattern = Pattern::ALL.iter().find(|pattern| pattern.as_str() == name);
    let name = pattern.map_or(name, |pattern| pattern.label());

    // `lock wait` and `lock_wait` are different entries, so the exact spelling comes first.
    let exact = entries().find(|entry| entry.label == name);
    exact.or_else(|| entries().find(|entry| normalize(&entry.label) == normalize(name)))
}

/// Returns the entries that contain a text: first those with it in their label, then in their summary,
/// their meaning, their evidence and their advice.
pub fn search(text: &str) -> Vec<&'static Entry> {
    let text = normalize(text);
    let rank = |entry: &'static Entry| {
        let fields =
            [&entry.label, &entry.summary, &entry.meaning, &entry.evidence].map(String::as_str);
        let advice = entry.advice().into_iter().map(|step| step.text);
        let position =
            fields.into_iter().chain(advice).position(|field| normalize(field).contains(&text))?;
        Some((position.min(fields.len()), entry))
    };

    let mut found: Vec<(usize, &'static Entry)> = entries().filter_map(rank).collect();
    found.sort_by_key(|(rank, _)| *rank);
    found.into_iter().map(|(_, entry)| entry).collect()
}

/// Returns the stores that have advice of their own.
pub fn stores() -> impl Iterator<Item = &'static str> {
    extensions::logs().stores().into_iter()
}

/// Returns the store with a name or a [short name](short_name), in any case.
pub fn store(name: &str) -> Option<&'static str> {
    let name = extensions::logs().store_of_product(name).unwrap_or(name);
    stores().find(|store| {
        store.eq_ignore_ascii_case(name) || short_name(store).eq_ignore_ascii_case(name)
    })
}

/// Returns the first word of a store's name, which needs no quotes in a command.
pub fn short_name(store: &str) -> &str {
    store.split([' ', '/']).next().unwrap_or(store)
}

fn normalize(text: &str) -> String {
    text.to_lowercase().replace(['_', '-'], " ")
}

impl Entry {
    /// Returns what to do in one store. The advice for any store applies only if it has none of its own.
    pub fn advice_for(&'static self, store: &'static str) -> Vec<Advice> {
        let mut steps: Vec<Advice> = Vec::new();
        for text in extensions::logs().advice_for(store, &self.label) {
            if steps.iter().all(|step| step.text != text) {
                steps.push(Advice { store: Some(store), text });
            }
        }
        if steps.is_empty() {
            steps.extend(self.advice().into_iter().filter(|step| step.store.is_none()));
        }
        steps
    }

    /// Returns what to do: first for any store or service, then for particular stores.
    pub fn advice(&'static self) -> Vec<Advice> {
        let general = general_advice(&self.label).or(self.advice.as_deref());
        let general = general.map(|text| (None, text));

        let mut steps: Vec<Advice> = Vec::new();
        for (store, text) in general.into_iter().chain(extensions::logs().advice(&self.label)) {
            if steps.iter().all(|step| step.text != text) {
                steps.push(Advice { store, text });
            }
        }

        // The sort is stable, so the steps of one store keep their order.
        steps.sort_by_key(|step| step.store.map(str::to_lowercase));
        steps
    }
}

/// Returns the advice that a report gives for a label, if it knows nothing about the store.
pub fn general_advice(label: &str) -> Option<&'static str> {
    if let Some(defect) = DefectKind::ALL.iter().find(|defect| defect.label() == label) {
        return Some(defect.help());
    }
    if let Some(cause) = Cause::parse(label) {
        return cause.own_advice();
    }
    extensions::services().usual_advice(FindingLabel::all().find(|known| known.as_str() == label)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_are_valid() {
        for text in files() {
            toml::from_str::<File>(text).unwrap();
        }
    }
}
