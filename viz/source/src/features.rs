//! Resolves the Cargo features of each crate of a source.

use std::collections::HashSet;

use super::manifest::Manifest;
use super::target_os::TargetOs;

/// The feature that conventionally enables all of a crate that has no default features.
const FULL: &str = "full";

/// A selection of Cargo features, with the meaning of cargo's options.
///
/// Code that a selection disables is not read. Without one, all code is read, and a call that depends
/// on a feature is labelled with it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Features {
    /// `--features`: each is `feature` or `package/feature`, or several with commas or spaces between.
    pub names: Vec<String>,
    /// `--all-features`.
    pub all: bool,
    /// `--no-default-features`.
    pub no_default: bool,
    /// `--target-os`. Without it, the code of all operating systems is read.
    pub target_os: Option<TargetOs>,
}

/// The features of one crate.
#[derive(Debug, Default)]
pub(super) struct EnabledFeatures {
    pub(super) names: HashSet<String>,
    /// Whether the user selected them, so that no other build is of interest.
    pub(super) is_selected: bool,
    pub(super) target_os: Option<TargetOs>,
}

/// A selected feature that no crate declares.
#[derive(Debug, thiserror::Error)]
#[error("no crate has the feature {name:?}; the features are: {}", if known.is_empty() { "none".to_owned() } else { known.join(", ") })]
pub(super) struct UnknownFeature {
    name: String,
    known: Vec<String>,
}

/// Enables the selected features of `crates` and all that they imply, as `cargo build --workspace` does.
pub(super) fn resolve(
    crates: &mut [&mut Manifest],
    selection: &Features,
) -> Result<(), UnknownFeature> {
    let is_selected = selection.all || selection.no_default || !selection.names.is_empty();
    let mut pending: Vec<(usize, String)> = Vec::new();
    for (index, manifest) in crates.iter_mut().enumerate() {
        manifest.enabled.is_selected = is_selected;
        manifest.enabled.target_os = selection.target_os;
        if !selection.no_default {
            pending.push((index, "default".to_owned()));
        }
        if selection.all {
            pending.extend(manifest.features.keys().map(|name| (index, name.clone())));
        }
        if !is_selected
            && manifest.features.get("default").is_none_or(Vec::is_empty)
            && manifest.features.contains_key(FULL)
        {
            pending.push((index, FULL.to_owned()));
        }
        pending.extend(manifest.dependency_features.iter().map(|entry| (index, entry.clone())));
    }

    let names = selection.names.iter().flat_map(|list| list.split([',', ' ']));
    for name in names.filter(|name| !name.is_empty()) {
        pending.extend(declarations(crates, name)?);
    }

    while let Some((index, entry)) = pending.pop() {
        if !crates[index].enabled.names.insert(entry.clone()) {
            continue;
        }
        let Some((dependency, feature)) = entry.split_once('/') else {
            let implied = crates[index].features.get(&entry).into_iter().flatten();
            pending.extend(implied.map(|entry| (index, entry.clone())));
            continue;
        };

        // `serde/std` enables the optional dependency `serde` too; `serde?/std` does not.
        pending.push((index, dependency.to_owned()));
        let name = dependency.trim_end_matches('?').replace('-', "_");
        let package = crates[index].renames.get(&name).unwrap_or(&name);
        for (other, manifest) in crates.iter().enumerate() {
            if manifest.package.as_ref() == Some(package) {
                pending.push((other, feature.to_owned()));
            }
        }
    }
    Ok(())
}

/// Returns the crates that have the feature `name`, each with its own name for it.
fn declarations(
    crates: &[&mut Manifest],
    name: &str,
) -> Result<Vec<(usize, String)>, UnknownFeature> {
    let (package, feature) = match name.split_once('/') {
        Some((package, feature)) => (Some(package), feature),
        None => (None, name),
    };

    let mut found = Vec::new();
    for (index, manifest) in crates.iter().enumerate() {
        let is_meant =
            package.is_none_or(|package| manifest.package == Some(package.replace('-', "_")));
        if is_meant && (manifest.features.contains_key(feature) || !manifest.exists) {
            found.push((index, feature.to_owned()));
        } else if package.is_some_and(|package| manifest.dependencies.contains(package)) {
            found.push((index, name.to_owned()));
        }
    }
    if found.is_empty() {
        let known: std::collections::BTreeSet<&String> =
            crates.iter().flat_map(|manifest| manifest.features.keys()).collect();
        return Err(UnknownFeature {
            name: name.to_owned(),
            known: known.into_iter().cloned().collect(),
        });
    }
    Ok(found)
}
