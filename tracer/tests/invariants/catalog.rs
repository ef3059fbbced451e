//! The catalog of causes is complete, with the entries of the contrib crates.

use raftlens_analysis::internal::prepare::defects::DefectKind;
use raftlens_analysis::internal::report::catalog::{entries, find, general_advice};
use raftlens_analysis::internal::results::FindingLabel;
use raftlens_tracer::analysis::Cause;

#[test]
fn every_label_has_one_entry_and_every_entry_a_label() {
    let defects = DefectKind::ALL.iter().map(|defect| defect.label());
    let causes = Cause::ALL.iter().map(|cause| cause.as_str());
    let others = FindingLabel::all().map(FindingLabel::as_str);
    let labels: Vec<&str> = causes.chain(others).chain(defects).collect();

    for label in &labels {
        assert_eq!(entries().filter(|entry| entry.label == *label).count(), 1, "{label}");
    }
    for entry in entries() {
        assert!(labels.contains(&&*entry.label), "nothing prints {}", entry.label);
    }
}

#[test]
fn advice_has_exactly_one_source() {
    for entry in entries() {
        let steps = entry.advice();
        assert!(!steps.is_empty(), "{} has no advice", entry.label);
        assert!(steps.iter().all(|step| !step.text.contains("{label}")), "{steps:?}");

        let is_repeated = entry.advice.is_some() && general_advice(&entry.label).is_some();
        assert!(!is_repeated, "{} repeats the advice of a detector", entry.label);
    }
}

#[test]
fn a_label_is_found_as_it_is_copied_or_typed() {
    let label = |name| find(name).map(|entry| entry.label.as_str());

    assert_eq!(label("cause[disk_sync]:"), Some("disk_sync"));
    assert_eq!(label("Concurrency-Limit"), Some("concurrency limit"));
    assert_eq!(label("repeated_calls"), Some("N+1"));
    assert_eq!(label("lock wait"), Some("lock wait"));
    assert_eq!(label("lock_wait"), Some("lock_wait"));
    assert_eq!(label("disk"), None);
}
